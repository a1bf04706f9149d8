//! A range of timestamps.

use crate::TimestampMs;
use crate::declare::described;

const EARLIEST: TimestampMs = TimestampMs::new(i64::MIN);
const LATEST: TimestampMs = TimestampMs::new(i64::MAX);

described! {
    /// The timestamps from `start` on and below `end`. The default contains all timestamps.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct TimeRange {
        /// The oldest timestamp in the range.
        pub start: TimestampMs,
        /// The first timestamp after the range. The largest `i64` stands for no end.
        pub end: TimestampMs,
    }
}

impl TimeRange {
    /// Every timestamp. It also stands for the times of records that are not known.
    pub const ALL: Self = Self { start: EARLIEST, end: LATEST };
    /// No timestamp.
    pub const EMPTY: Self = Self { start: LATEST, end: EARLIEST };

    /// A missing bound leaves that side open.
    pub fn new(start: Option<TimestampMs>, end: Option<TimestampMs>) -> Self {
        Self { start: start.unwrap_or(EARLIEST), end: end.unwrap_or(LATEST) }
    }

    /// The range of one timestamp.
    #[inline]
    pub const fn at(time: TimestampMs) -> Self {
        Self { start: time, end: TimestampMs::new(time.get().saturating_add(1)) }
    }

    /// Whether the timestamp lies in the range.
    #[inline]
    pub fn contains(self, time: TimestampMs) -> bool {
        self.start <= time && (time < self.end || self.end == LATEST)
    }

    /// Whether a timestamp lies in both ranges.
    pub fn overlaps(self, other: Self) -> bool {
        let common = self.intersection(other);
        common.contains(common.start)
    }

    /// The timestamps that lie in both ranges.
    #[must_use]
    pub fn intersection(self, other: Self) -> Self {
        Self { start: self.start.max(other.start), end: self.end.min(other.end) }
    }

    /// A range that covers both ranges, and the timestamps between them.
    #[must_use]
    #[inline]
    pub fn hull(self, other: Self) -> Self {
        Self { start: self.start.min(other.start), end: self.end.max(other.end) }
    }

    /// The same range without its lower bound.
    #[must_use]
    pub const fn without_start(self) -> Self {
        Self { start: EARLIEST, ..self }
    }
}

impl Default for TimeRange {
    fn default() -> Self {
        Self::ALL
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlap_agrees_with_containment_at_the_bounds() {
        let times = [i64::MIN, -1, 0, 1, i64::MAX - 2, i64::MAX].map(TimestampMs::new);
        for time in times {
            assert!(TimeRange::ALL.contains(time) && !TimeRange::EMPTY.contains(time));
            assert_eq!(TimeRange::EMPTY.hull(TimeRange::at(time)), TimeRange::at(time));
            for (start, end) in times.into_iter().flat_map(|start| times.map(|end| (start, end))) {
                let range = TimeRange { start, end };
                assert_eq!(range.overlaps(TimeRange::at(time)), range.contains(time), "{range:?}");
                assert!(!range.overlaps(TimeRange::EMPTY));
            }
        }
    }
}
