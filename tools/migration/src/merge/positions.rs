//! Decides where a group continues in one partition after a merge.
//!
//! One offset cannot say "the newer records are done, and some older records are not". Such a group
//! continues among the older records, and repeats the copies.

use thalweg_protocol::Offset;

use super::pair::BothLogs;

/// The position of a group in the merged partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MergedOffset {
    pub(super) offset: Offset,
    /// The number of newer offsets that the group has passed, and passes again.
    pub(super) repeated: u64,
}

impl BothLogs {
    /// A group's committed offset in the newer topic, unless it lies beyond the end. A consumer may
    /// have committed its position in the deleted topic under that name.
    pub(super) fn newer_position(&self, committed: Offset) -> Option<Offset> {
        (Offset::ZERO..=self.newer.log_end).contains(&committed).then_some(committed)
    }

    /// The offset of the first older record that a group with this committed offset still needs. An
    /// interrupted merge may have moved the offset among the copies.
    pub(super) fn older_position(&self, committed: Offset) -> Offset {
        committed.max(self.older.log_start).min(self.older.own_end)
    }

    pub(super) fn has_finished_older(&self, committed: Offset) -> bool {
        self.older_position(committed) >= self.older.records_end
    }

    /// The position for these committed offsets, of which each may be -1.
    pub(super) fn merged_offset(&self, older: Offset, newer: Offset) -> MergedOffset {
        let kept = if older < Offset::ZERO {
            self.older_position(older)
        } else {
            older.min(self.older.own_end)
        };
        match self.newer_position(newer) {
            Some(newer) if self.has_finished_older(older) => {
                MergedOffset { offset: self.older.own_end.plus(newer.get()), repeated: 0 }
            }
            Some(newer) => {
                let repeated = newer.since(self.newer.log_start).max(0).unsigned_abs();
                MergedOffset { offset: kept, repeated }
            }
            None => MergedOffset { offset: kept, repeated: 0 },
        }
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::native::MergeLog;

    use super::*;

    /// The older records are at 10 to 18, before a marker. The newer records are at 2 to 6.
    fn logs() -> BothLogs {
        let log = |log_start, records_end, end| {
            let [log_start, records_end, end] = [log_start, records_end, end].map(Offset::new);
            MergeLog {
                log_start,
                records_end,
                own_end: end,
                last_stable: end,
                log_end: end,
                hold: 0,
            }
        };
        BothLogs { older: log(10, 19, 20), newer: log(2, 7, 7) }
    }

    fn merged(older: i64, newer: i64) -> (i64, u64) {
        let merged = logs().merged_offset(Offset::new(older), Offset::new(newer));
        (merged.offset.get(), merged.repeated)
    }

    #[test]
    fn group_continues_among_the_copies_or_repeats_them() {
        for (older, newer, expected) in [
            (20, 5, (25, 0)),
            (19, 7, (27, 0)),
            (18, 5, (18, 3)),
            (3, 5, (3, 3)),
            (-1, 5, (10, 3)),
            (15, -1, (15, 0)),
            (20, 8, (20, 0)),
            (26, -1, (20, 0)),
        ] {
            assert_eq!(merged(older, newer), expected, "{older} and {newer}");
        }
    }

    #[test]
    fn nothing_is_skipped_and_a_repetition_changes_nothing() {
        for older in -1..=20 {
            for newer in -1..=9 {
                let (offset, repeated) = merged(older, newer);
                let is_done = |merged: i64| match merged {
                    10..19 => merged < older,
                    22.. => newer <= 7 && merged - 20 < newer,
                    _ => true,
                };
                assert!((0..offset).all(is_done), "{older} and {newer}");
                let done_copies = (offset.max(22)..27).filter(|merged| is_done(*merged)).count();
                assert_eq!(repeated, done_copies as u64, "{older} and {newer}");
                assert_eq!(merged(offset, newer), (offset, repeated), "{older} and {newer}");
            }
        }
    }
}
