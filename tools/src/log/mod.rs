//! `thalweg log`: inspects log files without a running broker, and never changes them.
//!
//! Owns the decoding of all files that a broker writes, and of Kafka's segments and indexes, and
//! checks that would take too long at the start of a broker. Never opens a file for writing, takes
//! no lock, and uses no data with a wrong checksum.

mod checkpoints;
mod command;
mod dump;
mod files;
pub(crate) mod findings;
mod indexes;
pub(crate) mod item;
mod key_index;
mod metadata;
mod partition;
mod producers;
mod segment;
mod transactions;
mod verify;

pub(crate) use command::LogCommand;
