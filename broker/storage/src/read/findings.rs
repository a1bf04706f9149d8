//! Reports the damage and the losses that recovery, reads and scrubs have found in a log.

use std::sync::atomic::Ordering;

use thalweg_protocol::Offset;
use thalweg_protocol::batch::BatchHeader;

use super::reader::LogReader;
use crate::segment::{BadRange, Segment};

impl LogReader {
    /// Whether recovery found the end of the log complete; see
    /// [`RecoveryReport::is_complete`](crate::RecoveryReport::is_complete).
    pub fn was_complete(&self) -> bool {
        self.shared.recovery.was_complete.load(Ordering::Acquire)
    }

    /// Whether recovery truncated bytes at the end of the log.
    pub fn was_truncated(&self) -> bool {
        self.shared.recovery.was_truncated.load(Ordering::Acquire)
    }

    /// The ranges that are known to be damaged, without those that were deleted or truncated. One
    /// atomic load in a log that never had damage.
    pub fn bad_ranges(&self) -> Vec<BadRange> {
        self.ranges_of(|segment| segment.bad().all())
    }

    /// The damaged range that reaches the log end, if there is one.
    pub fn damaged_tail(&self) -> Option<BadRange> {
        self.bad_ranges().into_iter().find(|range| range.next_good >= self.log_end())
    }

    /// The damaged ranges that reads, scrubs and compaction have found since the last call.
    pub fn take_new_bad_ranges(&self) -> Vec<BadRange> {
        self.ranges_of(|segment| segment.bad().take_unreported())
    }

    /// The damaged ranges whose batches the state of the producers lacks. Until they are repaired,
    /// the log may refuse a valid sequence or accept a duplicate. One atomic load in a log that
    /// never had damage.
    pub fn skipped_damage(&self) -> Vec<BadRange> {
        let mut ranges = self.bad_ranges();
        ranges.retain(|range| self.shared.producers.skipped.has_mark_in(*range));
        ranges
    }

    /// The end of the last range that a batch marked as lost when the log was opened.
    pub fn recovered_lost_end(&self) -> Option<Offset> {
        self.shared.recovery.lost_end.get().copied()
    }

    /// The missing records at the start of a log whose folder had no file that records the log
    /// start (`StartMark`). Releases up to 0.3.0 deleted segments before they stored the log start,
    /// so these records may be deleted or lost. They count as damaged until the leader has decided.
    pub fn unexplained_gap(&self) -> Option<BadRange> {
        if !self.shared.recovery.has_unexplained_gap.load(Ordering::Acquire) {
            return None;
        }
        let segments = self.segments();
        // A repair replaces the empty segment.
        segments.get(0).filter(|first| first.visible() == 0)?.bad().containing(self.local_start())
    }

    /// The batches that are unreadable only because their leader epoch is disputed. Meanwhile the
    /// table of epochs must not decide which records a replica keeps.
    pub fn disputed_batches(&self) -> Vec<BatchHeader> {
        let with_damage = |range: BadRange| {
            let disputed = self.segment_of(range.from)?.bad().disputed();
            disputed.into_iter().find(|batch| batch.base_offset == range.from)
        };
        self.bad_ranges().into_iter().filter_map(with_damage).collect()
    }

    fn ranges_of(&self, ranges: impl Fn(&Segment) -> Vec<BadRange>) -> Vec<BadRange> {
        let mut found = Vec::new();
        if !self.shared.partition_dir.has_had_damage.load(Ordering::Acquire) {
            return found;
        }
        let log_start = self.local_start();
        let log_end = self.log_end();
        let segments = self.segments();
        for (place, segment) in segments.as_slice().iter().enumerate() {
            let end_offset = segments.end_of(place, log_end);
            let is_in_log =
                |range: &BadRange| range.next_good > log_start && range.from < end_offset;
            found.extend(ranges(segment).into_iter().filter(is_in_log));
        }
        found
    }
}
