//! Accepts the options of Kafka's scripts, kcat and rpk, such as `--bootstrap-server` and `-t`.
//!
//! A *habit* is such an option. `table.rs` lists each habit with its meaning, and `translation.rs`
//! rewrites the command line before clap reads it. So the commands and their help know no habits.
//!
//! Invariant: a command line that is valid without habits stays as it is.

mod habit;
mod table;
#[cfg(test)]
mod tests;
mod translation;

pub(crate) use translation::{arguments_of, translate};
