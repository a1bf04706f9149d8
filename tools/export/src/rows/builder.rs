//! The rows of one table between two commits.

use std::mem;
use std::sync::Arc;

use iceberg::spec::SchemaRef;
use thalweg_operations::Failure;
use thalweg_protocol::PartitionIndex;
use thalweg_protocol::batch::RecordRef;

use super::comparison::{ExpectedRow, expected_rows};
use super::pending::{Growth, PendingRows, RowFacts, ValueReading};
use super::schemas::{RowsError, SchemaSource, TopicSchemas};
use super::writer::{ParquetFile, ParquetWriter};
use crate::columns::Columns;

pub struct Rows {
    schemas: TopicSchemas,
    pending: PendingRows,
    /// Holds only whole row groups, because an open one costs memory for each column.
    writer: Option<ParquetWriter>,
    /// The files that have ended because the columns have changed.
    files: Vec<ParquetFile>,
    count: u64,
    undecoded: u64,
    /// The rows whose schema the registry lacks.
    unknown: u64,
    first_error: Option<String>,
}

pub struct FinishedRows {
    /// Several only if the columns have changed between row groups.
    pub files: Vec<ParquetFile>,
    /// Has the columns of all files.
    pub schema: SchemaRef,
    pub rows: u64,
    /// The rows with an error.
    pub undecoded: u64,
    pub first_error: Option<String>,
    /// Whether most rows name a schema, and the registry has none of them.
    pub has_other_registry: bool,
}

impl Rows {
    pub fn new(topic: &str, columns: Columns, source: &SchemaSource) -> Self {
        Self {
            schemas: TopicSchemas::new(topic, source),
            pending: PendingRows::new(columns, Growth::Always),
            writer: None,
            files: Vec::new(),
            count: 0,
            undecoded: 0,
            unknown: 0,
            first_error: None,
        }
    }

    /// Rows that become exactly one file. It has the columns of all versions of the topic's
    /// subject, and of its first row group.
    pub(crate) async fn for_one_file(
        topic: &str,
        source: &SchemaSource,
    ) -> Result<Self, RowsError> {
        let mut rows = Self::new(topic, Columns::new(), source);
        rows.pending = PendingRows::new(Columns::new(), Growth::UntilEncoded);
        rows.schemas.add_versions(topic, &mut rows.pending).await?;
        Ok(rows)
    }

    /// Waits only for a new schema. After [`RowsError::Unavailable`] or a cancellation, the record
    /// has no row.
    pub async fn push(
        &mut self,
        partition: PartitionIndex,
        record: &RecordRef<'_>,
        history: i32,
    ) -> Result<(), RowsError> {
        let error = self.add(partition, record, history, None).await?;
        self.count += 1;
        self.undecoded += u64::from(error.is_some());
        if self.first_error.is_none() {
            self.first_error = error;
        }
        if self.pending.is_full() {
            self.encode()?;
        }
        Ok(())
    }

    /// Returns the row's error.
    async fn add(
        &mut self,
        partition: PartitionIndex,
        record: &RecordRef<'_>,
        history: i32,
        stored_id: Option<u32>,
    ) -> Result<Option<String>, RowsError> {
        let value = self.schemas.name(record, stored_id);
        let mut reading = ValueReading::WithoutSchema;
        if let Some(value) = &value {
            if self.schemas.must_fetch(value, record.timestamp) {
                Box::pin(self.schemas.fetch(value)).await?;
            }
            let is_missing = self.schemas.is_missing(value);
            reading = self.schemas.reading(value, &mut self.pending);
            self.unknown += u64::from(is_missing && matches!(reading, ValueReading::Refused(_)));
        }
        let has_schema = !matches!(reading, ValueReading::WithoutSchema);
        let schema_id = value.as_ref().and_then(|value| value.schema_id).filter(|_| has_schema);
        let error = self.pending.begin_row(&reading);
        let facts = RowFacts { partition, history, has_schema, schema_id, error: error.as_deref() };
        Ok(self.pending.end_row(record, &facts))
    }

    /// The number of rows since the last [`Self::finish`].
    pub const fn count(&self) -> u64 {
        self.count
    }

    pub fn bytes_held(&self) -> usize {
        self.pending.bytes() + self.bytes_encoded()
    }

    pub fn bytes_encoded(&self) -> usize {
        let ended: usize = self.files.iter().map(|file| file.bytes.len()).sum();
        ended + self.writer.as_ref().map_or(0, ParquetWriter::bytes_held)
    }

    /// Compresses the rows that are not encoded yet.
    pub fn encode(&mut self) -> Result<(), Failure> {
        for buffers in self.pending.take() {
            let schema = buffers.schema();
            if let Some(ended) = self.writer.take_if(|it| !Arc::ptr_eq(it.schema(), schema)) {
                self.files.push(ended.finish()?);
            }
            let writer = match &mut self.writer {
                Some(writer) => writer,
                none @ None => none.insert(ParquetWriter::new(Arc::clone(schema))?),
            };
            writer.write(&buffers.into_batch()?)?;
            writer.end_row_group()?;
        }
        Ok(())
    }

    /// Removes the beginning of the one file, so that it needs no memory.
    pub(crate) fn take_encoded(&mut self) -> Vec<u8> {
        self.writer.as_mut().map_or_default(ParquetWriter::take_bytes)
    }

    /// Removes all rows. The columns and the schemas stay for the next rows.
    pub fn finish(&mut self) -> Result<FinishedRows, Failure> {
        self.encode()?;
        let schema = self.pending.columns().schema();
        if self.writer.is_none() && self.pending.is_for_one_file() {
            self.writer = Some(ParquetWriter::new(Arc::clone(&schema))?);
        }
        self.files.extend(self.writer.take().map(ParquetWriter::finish).transpose()?);
        let is_mostly_unknown = 2 * mem::take(&mut self.unknown) > self.count;
        Ok(FinishedRows {
            first_error: self.first_error.take(),
            has_other_registry: is_mostly_unknown && !self.schemas.has_found_any(),
            files: mem::take(&mut self.files),
            schema,
            rows: mem::take(&mut self.count),
            undecoded: mem::take(&mut self.undecoded),
        })
    }

    /// The row that each of the records gives, for a comparison. Keeps none of these rows.
    /// `stored_id` gives the `schema_id` of the stored row at an offset.
    pub async fn expected(
        &mut self,
        partition: PartitionIndex,
        records: &[RecordRef<'_>],
        stored_id: impl Fn(i64) -> Option<u32>,
    ) -> Result<Vec<ExpectedRow>, RowsError> {
        // An earlier call may have failed half way.
        self.pending.take();
        let mut expected = Vec::with_capacity(records.len());
        for (position, record) in records.iter().enumerate() {
            self.add(partition, record, 0, stored_id(record.offset.get())).await?;
            if self.pending.is_full() || position + 1 == records.len() {
                for buffers in self.pending.take() {
                    let rows = expected_rows(&buffers.into_batch()?, &records[expected.len()..])?;
                    expected.extend(rows);
                }
            }
        }
        Ok(expected)
    }
}
