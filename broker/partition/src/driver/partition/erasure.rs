//! Erases records: the leader binds the requested offsets to their leader epochs, and every replica
//! rewrites its segments. `replication/eraser.rs` drives the rewrites.

use std::ops::Range;

use thalweg_protocol::erasure::ErasedRange;
use thalweg_protocol::native::RangeToErase;
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_storage::{EpochTable, Log, RepairError, erase};

use super::Partition;
use crate::driver::erasure_state::ErasureState;
use crate::error::PartitionError;

impl Partition {
    pub const fn erasure(&self) -> &ErasureState {
        &self.erasure
    }

    /// False if the last batches of the log always have records that consumers get.
    pub fn may_end_without_records(&self) -> bool {
        self.reader.may_have_markers() || self.erasure.has_gaps()
    }

    /// The ranges for an order, and the epoch in which this broker leads. They name only committed
    /// records, so no later record gets one of their offsets in one of their epochs.
    pub fn ranges_to_erase(
        &self,
        requested: &[RangeToErase],
    ) -> Result<(Vec<ErasedRange>, LeaderEpoch), PartitionError> {
        let current = self.check_leads(LeaderEpoch::UNCHECKED)?;
        if !self.knows_high_watermark() {
            return Err(PartitionError::HighWatermarkUnknown { name: self.to_string() });
        }
        let high_watermark = self.high_watermark();
        let epochs = self.reader.epochs();
        let mut ranges = Vec::with_capacity(requested.len());
        for &RangeToErase { start, end, leader_epoch } in requested {
            if end > high_watermark {
                let name = self.to_string();
                let offset = end.plus(-1);
                let log_start = self.log_start();
                return Err(PartitionError::OutOfRange { name, offset, log_start, high_watermark });
            }
            if leader_epoch > current {
                return Err(self.wrong_epoch(leader_epoch, current));
            }
            if leader_epoch == LeaderEpoch::UNCHECKED {
                ranges.extend(split_by_epoch(start..end, &epochs, current));
            } else {
                ranges.push(ErasedRange {
                    start,
                    end,
                    leader_epoch,
                    includes_earlier_epochs: false,
                });
            }
        }
        // Only a follower truncates. So if the epoch still holds, the table is that of this
        // history.
        self.check_leads(current)?;
        Ok((ranges, current))
    }

    /// Rewrites the segment with the offset `at` without the records that
    /// [`set_erased`](thalweg_storage::LogReader::set_erased) names. Returns their number. Blocks
    /// on the disk.
    pub fn erase(&self, at: Offset, pace: &mut dyn FnMut(u64) -> bool) -> Result<u64, RepairError> {
        let with_log = |with: &mut dyn FnMut(&mut Log)| self.with_log(with);
        let erased = erase(&self.reader, &with_log, at, pace);
        // Also after an error, which may have occurred after the segment was replaced.
        self.erasure.note_change();
        self.waiters.wake_readers();
        erased
    }
}

/// The table lacks the epochs of offsets that are deleted or only in the store. Those are at most
/// the first epoch that it has.
fn split_by_epoch(
    offsets: Range<Offset>,
    epochs: &EpochTable,
    current: LeaderEpoch,
) -> Vec<ErasedRange> {
    let mut ranges = Vec::new();
    let mut end = offsets.end;
    for entry in epochs.entries().iter().rev() {
        let start = entry.start.max(offsets.start);
        if start < end {
            let leader_epoch = entry.epoch;
            ranges.push(ErasedRange { start, end, leader_epoch, includes_earlier_epochs: false });
            end = start;
        }
    }
    if offsets.start < end {
        let leader_epoch = epochs.entries().first().map_or(current, |first| first.epoch);
        let start = offsets.start;
        ranges.push(ErasedRange { start, end, leader_epoch, includes_earlier_epochs: true });
    }
    ranges
}
