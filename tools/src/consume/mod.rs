//! `thalweg consume`: prints records to standard output, and everything else to standard error.
//!
//! Owns how a record is printed, and reading as a member of a group. The output is flushed before
//! each wait for a record. In a group only the records that the reader of the output has taken are
//! committed. The command fails unless it has printed all records that it was asked for.

mod deadline;
mod format;
mod handover;
mod member;
mod options;
mod read;
mod unread;

pub(crate) use format::{CsvArgs, Format, Printer};
pub(crate) use options::ConsumeArgs;
pub(crate) use unread::{HELD_BACK_HINT, transaction_wait};
