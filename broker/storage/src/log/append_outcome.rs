//! The results of an append that are no failures.

use thalweg_protocol::{Offset, ProducerEpoch, TimestampMs, TransactionNumber};

use super::comparison::Repetition;
use crate::producer::{OpenTransaction, ProducerBatch};

/// The result of an append. If the batch needs a step, nothing was written: the caller takes that
/// step, and appends the batch again.
#[derive(Debug)]
pub enum AppendOutcome {
    /// The batch is in the log, perhaps since an earlier append.
    Appended(Appended),
    /// The batch is a duplicate whose offsets are no longer known. Its original is committed once
    /// the high watermark has reached `below`.
    Forgotten { below: Offset },
    /// An unknown producer seems to continue an older sequence, so the batch has to be marked as
    /// [resuming](super::CheckedBatch::resuming).
    NeedsConfirmation(ProducerBatch),
    /// A stored batch has the same sequences and another checksum, so the records have to be
    /// compared, without the lock of the log.
    NeedsComparison(Box<Repetition>),
    /// The batch would begin a transaction, so it has to be
    /// [permitted](super::CheckedBatch::permitted).
    NeedsPermit,
    /// An earlier epoch of the producer has left a transaction that no coordinator knows, which has
    /// to be [aborted](super::Log::abort_orphan).
    NeedsAbort(OpenTransaction),
}

impl AppendOutcome {
    /// The offsets of the batch, if it is in the log and they are known.
    pub fn appended(self) -> Option<Appended> {
        if let Self::Appended(appended) = self { Some(appended) } else { None }
    }
}

/// The offsets and the time that a batch got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the first record.
    pub base_offset: Offset,
    /// The offset of the last record.
    pub last_offset: Offset,
    /// The timestamp given to the records in a topic with `LogAppendTime`.
    pub log_append_time: Option<TimestampMs>,
    /// The batch is a duplicate, and the offsets are those of the original. It must be acknowledged
    /// like the original: once the high watermark has passed it.
    pub duplicate: bool,
}

/// The last marker of a producer after an append of a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendedMarker {
    /// Confirm the marker once the high watermark has passed this offset.
    pub offset: Offset,
    pub number: TransactionNumber,
    /// The producer's epoch in this log.
    pub epoch: ProducerEpoch,
    /// Nothing was written, because the log has a marker with that number or a higher one.
    pub duplicate: bool,
}
