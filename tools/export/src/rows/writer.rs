//! Encodes a Parquet file in memory, and describes it for a table's manifest.

use std::collections::HashMap;
use std::fmt::Display;
use std::mem;
use std::sync::Arc;

use arrow_array::RecordBatch;
use bytes::Bytes;
use iceberg::arrow::schema_to_arrow_schema;
use iceberg::spec::{
    DataContentType, DataFile, DataFileBuilder, DataFileFormat, Datum, PrimitiveType, SchemaRef,
};
use parquet::arrow::arrow_writer::{ArrowWriter, ArrowWriterOptions};
use parquet::basic::{Compression, Type as PhysicalType, ZstdLevel};
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData};
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use thalweg_operations::Failure;

/// The encoded size at which a row group ends.
const ROW_GROUP_BYTES: usize = 8 * 1024 * 1024;

/// A column with more distinct values gains little from a dictionary, which costs a hash for each.
const DICTIONARY_BYTES_MAX: usize = 64 * 1024;

/// About the memory that the footer needs for each column of each row group.
const CHUNK_BYTES: usize = 1024;

pub struct ParquetWriter {
    schema: SchemaRef,
    arrow_schema: arrow_schema::SchemaRef,
    /// Is boxed for its size.
    writer: Box<ArrowWriter<Vec<u8>>>,
}

pub struct ParquetFile {
    pub bytes: Bytes,
    pub rows: u64,
    /// Has all that a manifest says about the file, except its path.
    description: DataFileBuilder,
}

impl ParquetWriter {
    pub fn new(schema: SchemaRef) -> Result<Self, Failure> {
        let arrow_schema = Arc::new(schema_to_arrow_schema(&schema).map_err(cannot_encode)?);
        let properties = WriterProperties::builder()
            .set_compression(Compression::ZSTD(ZstdLevel::default()))
            .set_max_row_group_bytes(Some(ROW_GROUP_BYTES))
            .set_dictionary_page_size_limit(DICTIONARY_BYTES_MAX)
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .build();
        let options =
            ArrowWriterOptions::new().with_properties(properties).with_skip_arrow_metadata(true);
        let writer =
            ArrowWriter::try_new_with_options(Vec::new(), Arc::clone(&arrow_schema), options);
        Ok(Self { schema, arrow_schema, writer: writer.map_err(cannot_encode)?.into() })
    }

    pub(super) const fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    /// The schema that each batch must have.
    pub fn arrow_schema(&self) -> arrow_schema::SchemaRef {
        Arc::clone(&self.arrow_schema)
    }

    /// Makes room for a file of this size. A buffer that grows would need twice the memory.
    pub fn reserve(&mut self, bytes: usize) {
        self.writer.inner_mut().reserve(bytes);
    }

    pub fn write(&mut self, batch: &RecordBatch) -> Result<(), Failure> {
        self.writer.write(batch).map_err(cannot_encode)
    }

    pub(super) fn end_row_group(&mut self) -> Result<(), Failure> {
        self.writer.flush().map_err(cannot_encode)
    }

    pub fn bytes_held(&self) -> usize {
        let groups = self.writer.flushed_row_groups();
        let chunks = groups.first().map_or(0, |group| groups.len() * group.num_columns());
        self.writer.bytes_written() + self.writer.memory_size() + chunks * CHUNK_BYTES
    }

    /// Removes the bytes that are complete. The finished file then has only the others.
    pub(super) fn take_bytes(&mut self) -> Vec<u8> {
        mem::take(self.writer.inner_mut())
    }

    pub fn finish(mut self) -> Result<ParquetFile, Failure> {
        let footer = self.writer.finish().map_err(cannot_encode)?;
        let rows = footer.file_metadata().num_rows().cast_unsigned();
        let mut description = self.describe_columns(&footer);
        description
            .content(DataContentType::Data)
            .file_format(DataFileFormat::Parquet)
            .record_count(rows)
            .file_size_in_bytes(self.writer.bytes_written() as u64);
        Ok(ParquetFile { bytes: self.take_bytes().into(), rows, description })
    }

    /// The counts and bounds of the columns outside of lists and maps, by which readers skip files.
    fn describe_columns(&self, footer: &ParquetMetaData) -> DataFileBuilder {
        let mut values = HashMap::new();
        let mut nulls = HashMap::new();
        let mut lower = HashMap::new();
        let mut upper = HashMap::new();
        let columns = footer.file_metadata().schema_descr().columns().iter().enumerate();
        for (position, column) in columns.filter(|(_, column)| column.max_rep_level() == 0) {
            let id = column.self_type().get_basic_info().id();
            let chunks = || footer.row_groups().iter().map(|group| group.column(position));
            values
                .insert(id, chunks().map(|chunk| chunk.num_values().cast_unsigned()).sum::<u64>());
            let null_count: Option<u64> = chunks().map(null_count).sum();
            nulls.extend(null_count.map(|count| (id, count)));
            let field = self.schema.field_by_id(id);
            let Some(kind) = field.and_then(|field| field.field_type.as_primitive_type()) else {
                continue;
            };
            let ranges: Option<Vec<_>> =
                chunks().filter(|chunk| has_values(chunk)).map(|it| range(it, kind)).collect();
            let joined =
                ranges.unwrap_or_default().into_iter().reduce(|[min, max], [low, high]| {
                    [if low < min { low } else { min }, if high > max { high } else { max }]
                });
            if let Some([min, max]) = joined {
                lower.insert(id, min);
                upper.insert(id, max);
            }
        }
        let mut description = DataFileBuilder::default();
        description.value_counts(values).null_value_counts(nulls);
        description.lower_bounds(lower).upper_bounds(upper);
        description
    }
}

impl ParquetFile {
    pub fn data_file(&self, path: String) -> DataFile {
        self.description.clone().file_path(path).build().expect("only the path was missing")
    }
}

fn null_count(chunk: &ColumnChunkMetaData) -> Option<u64> {
    chunk.statistics()?.null_count_opt()
}

fn has_values(chunk: &ColumnChunkMetaData) -> bool {
    null_count(chunk) != Some(chunk.num_values().cast_unsigned())
}

/// Floats get no bounds, because these leave out NaN, which engines take for the highest number.
fn range(chunk: &ColumnChunkMetaData, kind: &PrimitiveType) -> Option<[Datum; 2]> {
    if matches!(kind, PrimitiveType::Float | PrimitiveType::Double) {
        return None;
    }
    let statistics = chunk.statistics()?;
    let bound = |bytes: &[u8]| {
        let mut bytes = bytes.to_vec();
        // Parquet's small decimals are little-endian integers, and Iceberg's are big-endian.
        if matches!(kind, PrimitiveType::Decimal { .. })
            && chunk.column_type() != PhysicalType::FIXED_LEN_BYTE_ARRAY
        {
            bytes.reverse();
        }
        Datum::try_from_bytes(&bytes, kind.clone()).ok()
    };
    Some([bound(statistics.min_bytes_opt()?)?, bound(statistics.max_bytes_opt()?)?])
}

pub(super) fn cannot_encode(error: impl Display) -> Failure {
    Failure::failed(format!("cannot encode the rows as Parquet: {error}"))
}
