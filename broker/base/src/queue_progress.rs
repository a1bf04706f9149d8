//! The progress of a queue in one log, and the figures that follow from it. Pure.
//!
//! ```text
//!     finished | finished and unfinished records | not scanned
//!              ^ start offset                    ^ end          ^ high watermark
//! ```

use std::iter::Sum;

use thalweg_protocol::native::Wire;
use thalweg_protocol::{Offset, TimestampMs, encode_struct};

use crate::group_position::GroupPosition;

/// The unfinished records below `end`, as the newest save has counted them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueProgress {
    /// The offset up to which the log is scanned.
    pub end: Offset,
    pub available: u64,
    pub locked: u64,
    pub delayed: u64,
    /// The records behind an earlier record of their key. An estimate while a list is incomplete.
    pub waiting: u64,
    pub dead: u64,
    /// The earliest due time of the delayed records, or -1.
    pub due_min: TimestampMs,
}

encode_struct! {
    Wire: QueueProgress {
        end: Offset,
        available: u64,
        locked: u64,
        delayed: u64,
        waiting: u64,
        dead: u64,
        due_min: TimestampMs,
    }
}

/// All unfinished records of a queue, by their state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueFigures {
    /// Available records, and those that are not scanned yet.
    pub ready: u64,
    pub locked: u64,
    pub delayed: u64,
    /// Records behind their key, or behind an open transaction.
    pub waiting: u64,
    pub dead: u64,
}

impl QueueProgress {
    /// The progress of a queue that has scanned nothing after its start offset.
    pub const fn at(end: Offset) -> Self {
        let due_min = TimestampMs::NONE;
        Self { end, available: 0, locked: 0, delayed: 0, waiting: 0, dead: 0, due_min }
    }

    /// Adds the records from `end` on. `position` is that of the start offset.
    pub fn figures(
        &self,
        position: &GroupPosition,
        reads_committed: bool,
        wall: TimestampMs,
    ) -> QueueFigures {
        let next = position.next_offset();
        // Retention may have passed all scanned records since the save.
        let saved = if self.end > next { *self } else { Self::at(next) };
        let after_end = |offset: Offset| offset.since(saved.end).max(0).unsigned_abs();
        let unscanned = after_end(next.plus(position.lag_records));
        let is_held = reads_committed && position.stable_records_end != Offset::NONE;
        let stable = after_end(position.stable_records_end).min(unscanned);
        let readable = if is_held { stable } else { unscanned };
        // Without workers nothing is saved, and an autoscaler must still see that work is due.
        let due = if saved.due_min <= wall { saved.delayed } else { 0 };
        QueueFigures {
            ready: saved.available + due + readable,
            locked: saved.locked,
            delayed: saved.delayed - due,
            waiting: saved.waiting + unscanned - readable,
            dead: saved.dead,
        }
    }
}

impl QueueFigures {
    /// The names of the states, in the order of [`Self::counts`].
    pub const STATES: [&str; 5] = ["ready", "locked", "delayed", "waiting", "dead"];

    pub const fn counts(&self) -> [u64; 5] {
        [self.ready, self.locked, self.delayed, self.waiting, self.dead]
    }

    /// The number of unfinished records.
    pub fn lag_records(&self) -> i64 {
        i64::try_from(self.counts().iter().sum::<u64>()).unwrap_or(i64::MAX)
    }
}

impl Sum for QueueFigures {
    fn sum<I: Iterator<Item = Self>>(figures: I) -> Self {
        figures.fold(Self::default(), |sum, it| Self {
            ready: sum.ready + it.ready,
            locked: sum.locked + it.locked,
            delayed: sum.delayed + it.delayed,
            waiting: sum.waiting + it.waiting,
            dead: sum.dead + it.dead,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A queue from 10 to 50 in a log that ends at 100, with an open transaction from 80 on.
    fn figures(log_start: i64, reads_committed: bool, wall: i64) -> [u64; 5] {
        let (end, due_min) = (Offset::new(50), TimestampMs::new(1_000));
        let progress = QueueProgress {
            end,
            available: 1,
            locked: 2,
            delayed: 3,
            waiting: 4,
            dead: 5,
            due_min,
        };
        let position = GroupPosition {
            committed: Offset::new(10),
            log_start: Offset::new(log_start),
            high_watermark: Offset::new(100),
            lag_records: 100 - log_start.max(10),
            last_stable: Offset::new(80),
            stable_records_end: Offset::new(80),
        };
        progress.figures(&position, reads_committed, TimestampMs::new(wall)).counts()
    }

    #[test]
    fn figures_add_unscanned_and_due_records() {
        assert_eq!(figures(0, false, 999), [51, 2, 3, 4, 5]);
        assert_eq!(figures(0, false, 1_000), [54, 2, 0, 4, 5]);
        assert_eq!(figures(0, true, 999), [31, 2, 3, 24, 5]);
        assert_eq!(figures(60, false, 999), [40, 0, 0, 0, 0]);
    }
}
