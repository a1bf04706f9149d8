//! Turns records into the rows of Parquet files, and compares stored rows with their records.
//!
//! `schemas` fetches the schema that a value names. The value then fills the `buffers` of its
//! columns, which the `writer` encodes a row group at a time. Each record becomes one whole row: if
//! its columns lack a part of the value, the row also has the value's bytes and the reason.

mod buffers;
mod builder;
mod comparison;
mod pending;
mod schemas;
#[cfg(test)]
mod tests;
mod writer;

pub use builder::{FinishedRows, Rows};
pub use comparison::{ExpectedRow, StoredRow, stored_rows};
pub use schemas::{RowsError, SchemaSource};
pub use writer::{ParquetFile, ParquetWriter};
