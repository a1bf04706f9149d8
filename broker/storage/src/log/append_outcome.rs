//! The results of an append that are no failures.

use thalweg_protocol::{Offset, TimestampMs};

use super::repetition::Repetition;

/// The result of an append. Except for the first variant nothing was written: the caller takes a step that is too slow
/// for the lock of the log, and appends the batch again.
#[derive(Debug)]
pub enum AppendOutcome {
    /// The batch is in the log, perhaps since an earlier append.
    Appended(Appended),
    /// A stored batch has the same sequences and another checksum, so the records have to be compared.
    NeedsComparison(Box<Repetition>),
}

impl AppendOutcome {
    /// The offsets of the batch, if it is in the log.
    pub fn appended(self) -> Option<Appended> {
        if let Self::Appended(appended) = self { Some(appended) } else { None }
    }
}

/// The offsets and the time that a batch got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the first record; [`Offset::NONE`] for a duplicate whose original offset is no longer known.
    pub base_offset: Offset,
    /// The offset of the last record. For a duplicate whose original offset is no longer known, an upper bound.
    pub last_offset: Offset,
    /// The timestamp given to the records in a topic with `LogAppendTime`.
    pub log_append_time: Option<TimestampMs>,
    /// The batch is a duplicate, and the offsets are those of the original. It must be acknowledged like the original:
    /// once the high watermark has passed it.
    pub duplicate: bool,
}
