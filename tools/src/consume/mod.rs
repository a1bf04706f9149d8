//! `thalweg consume`: prints records to standard output, and everything else to standard error.
//!
//! Owns how a record is printed, and reading as a member of a group. The output is flushed before
//! each wait for a record. In a group only the offsets of printed records are committed.

mod deadline;
mod format;
mod member;
mod options;
mod read;

pub(crate) use format::{Format, Printer};
pub(crate) use options::ConsumeArgs;
