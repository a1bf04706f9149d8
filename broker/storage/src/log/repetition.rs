//! A batch that repeats the sequence numbers of a stored one, until `comparison.rs` has compared
//! their records.

use thalweg_protocol::batch::BatchHeader;

use super::checked_batch::CheckedBatch;
use crate::read::LogReader;

/// A batch that has the sequence numbers of a stored one, but another checksum.
#[derive(Debug)]
pub struct Repetition {
    pub(super) sent: CheckedBatch,
    pub(super) stored: BatchHeader,
    pub(super) log: LogReader,
}

impl Repetition {
    pub(super) const fn new(sent: CheckedBatch, stored: BatchHeader, log: LogReader) -> Self {
        Self { sent, stored, log }
    }
}
