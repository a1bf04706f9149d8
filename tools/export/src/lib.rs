//! Topics as Parquet files and Iceberg tables.
