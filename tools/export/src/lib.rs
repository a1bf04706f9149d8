//! Topics as Parquet files and Iceberg tables: the commands of `thalweg export`.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! ```text
//!     cli -> run, verify, status, erase, file, catalog_server
//!            -> positions, maintenance -> table        the files and commits of Iceberg
//!            -> rows -> columns                        from records and schemas to Parquet
//! ```
//!
//! The exporter is a client. It is a program of its own, so that the broker does not compile
//! Apache's crates. Each committed record that it has read is exactly one row, whatever is killed,
//! and however many exporters run.

mod catalog_server;
mod cli;
pub mod columns;
mod destination;
mod erase;
pub mod file;
pub mod maintenance;
mod positions;
#[cfg(test)]
mod reference;
mod registry;
pub mod rows;
pub mod run;
mod spinner;
mod status;
pub mod table;
mod verify;

pub use cli::{definition, run_program};
pub use positions::{GapCause, TableGap};
