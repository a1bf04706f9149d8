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

pub(crate) use options::ConsumeArgs;
