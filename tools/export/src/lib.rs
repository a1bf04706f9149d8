//! Topics as Parquet files and Iceberg tables.

pub mod table;
