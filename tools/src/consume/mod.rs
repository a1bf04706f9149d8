//! `thalweg consume`: prints records to standard output, and everything else to standard error.
//!
//! Owns where reading starts and ends, and how a record is printed. The output is flushed before each wait for a record. In a
//! group only the offsets of printed records are committed.

mod format;
mod last;
mod member;
mod options;
mod read;
mod start;

pub(crate) use format::{Encoding, Format, JsonRecord, Printer};
pub(crate) use options::{ConsumeArgs, IsolationName};
pub(crate) use start::{EndBefore, StartFrom};
