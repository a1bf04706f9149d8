//! Copies the rows of data files into a new file that has the table's current columns.
//!
//! Columns are matched by their ids at every depth. A column that a file lacks is null, and a
//! narrower type is widened. So files of any two schemas of a table can be merged.

use std::collections::HashMap;
use std::fmt::Display;
use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::{
    Array, ArrayRef, BooleanArray, ListArray, MapArray, RecordBatch, StructArray, new_null_array,
};
use arrow_cast::{CastOptions, cast_with_options};
use arrow_schema::{ArrowError, DataType, Field, Fields};
use arrow_select::filter::filter_record_batch;
use bytes::Bytes;
use iceberg::spec::DataFile;
use parquet::arrow::PARQUET_FIELD_ID_META_KEY;
use thalweg_operations::failure::Failure;
use tokio::task::spawn_blocking;

use crate::rows::{ParquetFile, ParquetWriter};
use crate::table::{Table, batches};

/// A data file in memory that is being written.
pub(super) struct RewrittenFile {
    writer: ParquetWriter,
}

impl RewrittenFile {
    /// `source_bytes` is the size of all files that will be copied.
    pub(super) fn new(table: &Table, source_bytes: u64) -> Result<Self, Failure> {
        let mut writer = ParquetWriter::new(Arc::clone(table.schema()))?;
        // The copy may be a little larger, because it has other pages and more columns.
        writer.reserve(usize::try_from(source_bytes + source_bytes / 8).unwrap_or(0));
        Ok(Self { writer })
    }

    /// Adds the rows of `source`, except those with the sorted indexes `left_out`.
    pub(super) async fn copy(
        mut self,
        table: &Table,
        source: &DataFile,
        left_out: Vec<usize>,
    ) -> Result<Self, Failure> {
        let bytes = table.read(source.file_path()).await?;
        let source = source.clone();
        let copy = move || self.write(&source, bytes, &left_out).map(|()| self);
        spawn_blocking(copy).await.map_err(Failure::from_error)?
    }

    pub(super) async fn finish(self) -> Result<ParquetFile, Failure> {
        spawn_blocking(|| self.writer.finish()).await.map_err(Failure::from_error)?
    }

    fn write(
        &mut self,
        source: &DataFile,
        bytes: Bytes,
        left_out: &[usize],
    ) -> Result<(), Failure> {
        let schema = self.writer.arrow_schema();
        let failed = |error: ArrowError| unreadable(source, error);
        let mut rows = 0;
        for batch in batches(bytes, None).map_err(failed)? {
            let stored = StructArray::from(batch.map_err(failed)?);
            let indexes = rows..rows + stored.len();
            rows = indexes.end;
            let mut batch: RecordBatch =
                with_fields(&stored, schema.fields()).map_err(failed)?.into();
            if !left_out.is_empty() {
                let is_kept = |index| Some(left_out.binary_search(&index).is_err());
                let kept: BooleanArray = indexes.map(is_kept).collect();
                batch = filter_record_batch(&batch, &kept).map_err(failed)?;
            }
            self.writer.write(&batch)?;
        }
        // The source is deleted later, so this is the last chance to notice a wrong file.
        let expected = source.record_count();
        if rows as u64 != expected {
            return Err(unreadable(source, format!("it has {rows} rows instead of {expected}")));
        }
        Ok(())
    }
}

pub(super) fn unreadable(file: &DataFile, cause: impl Display) -> Failure {
    Failure::failed(format!("cannot read the rows of {}: {cause}", file.file_path()))
}

fn with_fields(stored: &StructArray, fields: &Fields) -> Result<StructArray, ArrowError> {
    let mut unused: HashMap<_, _> =
        stored.fields().iter().map(|field| column_id(field)).zip(stored.columns()).collect();
    let mut columns = Vec::new();
    for field in fields {
        columns.push(match unused.remove(&column_id(field)) {
            Some(column) => with_type(column, field.data_type())?,
            None => new_null_array(field.data_type(), stored.len()),
        });
    }
    if !unused.is_empty() {
        return Err(ArrowError::SchemaError("it has a column that the table lacks".to_owned()));
    }
    StructArray::try_new(fields.clone(), columns, stored.nulls().cloned())
}

fn with_type(stored: &ArrayRef, wanted: &DataType) -> Result<ArrayRef, ArrowError> {
    let nulls = stored.nulls().cloned();
    Ok(match (stored.data_type(), wanted) {
        (DataType::Struct(_), DataType::Struct(fields)) => {
            Arc::new(with_fields(stored.as_struct(), fields)?)
        }
        (DataType::List(_), DataType::List(element)) => {
            let list = stored.as_list::<i32>();
            let elements = with_type(list.values(), element.data_type())?;
            let offsets = list.offsets().clone();
            Arc::new(ListArray::try_new(Arc::clone(element), offsets, elements, nulls)?)
        }
        (DataType::Map(..), DataType::Map(entry, is_sorted)) => {
            let map = stored.as_map();
            let entries: ArrayRef = Arc::new(map.entries().clone());
            let entries = with_type(&entries, entry.data_type())?.as_struct().clone();
            let offsets = map.offsets().clone();
            Arc::new(MapArray::try_new(Arc::clone(entry), offsets, entries, nulls, *is_sorted)?)
        }
        // A "safe" cast would turn a value that does not fit into null.
        _ => cast_with_options(
            stored,
            wanted,
            &CastOptions { safe: false, ..CastOptions::default() },
        )?,
    })
}

fn column_id(field: &Field) -> Option<&String> {
    field.metadata().get(PARQUET_FIELD_ID_META_KEY)
}
