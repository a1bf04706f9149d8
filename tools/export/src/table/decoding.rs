//! Reads a Parquet file in batches of a bounded size.

use arrow_schema::ArrowError;
use bytes::Bytes;
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::{ParquetRecordBatchReader, ParquetRecordBatchReaderBuilder};
use parquet::file::metadata::{ColumnChunkMetaData, RowGroupMetaData};

/// The average size of a decoded batch. A small file may decode to gigabytes.
const BATCH_BYTES: i64 = 2 << 20;
const BATCH_ROWS_MAX: usize = 1024;

/// Reads the columns with these paths, or all columns.
pub(crate) fn batches(
    file: Bytes,
    paths: Option<&[&str]>,
) -> Result<ParquetRecordBatchReader, ArrowError> {
    let reader = ParquetRecordBatchReaderBuilder::try_new(file)?;
    let columns = paths.map_or_else(ProjectionMask::all, |paths| {
        ProjectionMask::columns(reader.parquet_schema(), paths.iter().copied())
    });
    let row_bytes = reader.metadata().row_groups().iter().map(row_bytes).max().unwrap_or(0);
    let rows = usize::try_from(BATCH_BYTES / row_bytes.max(1)).unwrap_or(1);
    Ok(reader.with_projection(columns).with_batch_size(rows.clamp(1, BATCH_ROWS_MAX)).build()?)
}

/// The average size of a decoded row. The encoded size would count a repeated value only once.
fn row_bytes(group: &RowGroupMetaData) -> i64 {
    let decoded = |column: &ColumnChunkMetaData| {
        let offsets_or_numbers = column.num_values().saturating_mul(8);
        offsets_or_numbers.saturating_add(column.unencoded_byte_array_data_bytes().unwrap_or(0))
    };
    group.columns().iter().map(decoded).fold(0, i64::saturating_add) / group.num_rows().max(1)
}
