//! The position of a group in one log, and the problems that its lag alone does not show.
//!
//! Pure. The broker's metrics and all tools take their findings from here.
//!
//! ```text
//!     deleted | records | markers | open transaction, later records | not written
//!             ^ log start         ^ last stable offset              ^ high watermark
//!                       ^ end of the stable records
//! ```

use std::time::Duration;

use thalweg_protocol::Offset;

/// After this time without a member and without a commit, a group leaves the metrics and the
/// default lists, and may be deleted to make room for a new group.
pub const LONG_UNUSED: Duration = Duration::from_hours(7 * 24);

/// The committed offset of a group, and the ends of the log. Unknown offsets are [`Offset::NONE`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupPosition {
    /// [`Offset::NONE`] if the group has committed nothing.
    pub committed: Offset,
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// The offsets from [`Self::next_offset`] to the last record that a consumer can get; negative
    /// if unknown.
    pub lag_records: i64,
    pub last_stable: Offset,
    /// The last stable offset without the markers and aborted records just below it, which no
    /// consumer gets.
    pub stable_records_end: Offset,
}

impl GroupPosition {
    /// The offset at which the group continues.
    pub fn next_offset(&self) -> Offset {
        self.committed.max(self.log_start)
    }

    /// The offsets that were deleted before the group committed them. Markers count too, because
    /// the log no longer tells them from records. A group without an offset has missed nothing: it
    /// has not begun.
    pub fn deleted_records(&self) -> i64 {
        if self.committed == Offset::NONE { 0 } else { self.log_start.since(self.committed).max(0) }
    }

    /// Like `deleted_records`, but 0 instead of 1. A single offset is probably only a marker,
    /// because a group that has read a whole transaction stands at its marker.
    pub fn likely_deleted_records(&self) -> i64 {
        Some(self.deleted_records()).filter(|count| *count > 1).unwrap_or(0)
    }

    /// Whether the log has never reached the committed offset, or has lost its end since the
    /// commit.
    pub fn is_beyond_end(&self) -> bool {
        self.high_watermark != Offset::NONE && self.committed > self.high_watermark
    }

    /// Whether the group has read all records before an open transaction, and none after its start.
    pub fn is_held(&self) -> bool {
        self.lags_with_open_transaction()
            && (self.stable_records_end..=self.last_stable).contains(&self.next_offset())
    }

    /// Whether the group is after the start of an open transaction. Its members either read
    /// uncommitted records, or were reset to that offset and wait.
    pub fn is_in_transaction(&self) -> bool {
        self.lags_with_open_transaction() && self.next_offset() > self.last_stable
    }

    fn lags_with_open_transaction(&self) -> bool {
        let is_known = self.last_stable != Offset::NONE && self.stable_records_end != Offset::NONE;
        is_known && self.lag_records > 0 && self.last_stable < self.high_watermark
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A log from 100 to 200. A marker is at 149, and an open transaction begins at 150.
    fn at(committed: i64) -> GroupPosition {
        GroupPosition {
            committed: Offset::new(committed),
            log_start: Offset::new(100),
            high_watermark: Offset::new(200),
            lag_records: (200 - committed.max(100)).max(0),
            last_stable: Offset::new(150),
            stable_records_end: Offset::new(149),
        }
    }

    fn findings(it: GroupPosition) -> (i64, bool, bool, bool) {
        (it.deleted_records(), it.is_held(), it.is_in_transaction(), it.is_beyond_end())
    }

    #[test]
    fn findings_at_each_boundary() {
        for (committed, expected) in [
            (-1, (0, false, false, false)),
            (0, (100, false, false, false)),
            (99, (1, false, false, false)),
            (100, (0, false, false, false)),
            (148, (0, false, false, false)),
            (149, (0, true, false, false)),
            (150, (0, true, false, false)),
            (151, (0, false, true, false)),
            (200, (0, false, false, false)),
            (201, (0, false, false, true)),
        ] {
            assert_eq!(findings(at(committed)), expected, "{committed}");
        }
    }

    #[test]
    fn single_deleted_offset_is_likely_a_marker() {
        assert_eq!([98, 99].map(|committed| at(committed).likely_deleted_records()), [2, 0]);
    }

    #[test]
    fn transaction_at_the_log_start_holds_a_new_group() {
        let start = Offset::new(100);
        assert!(
            GroupPosition { last_stable: start, stable_records_end: start, ..at(-1) }.is_held()
        );
    }

    #[test]
    fn unknown_ends_give_no_finding() {
        let unknown = GroupPosition {
            log_start: Offset::NONE,
            high_watermark: Offset::NONE,
            last_stable: Offset::NONE,
            stable_records_end: Offset::NONE,
            ..at(150)
        };
        assert_eq!(findings(unknown), (0, false, false, false));
        assert!(!GroupPosition { stable_records_end: Offset::NONE, ..at(120) }.is_held());
    }
}
