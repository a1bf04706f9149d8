//! Positions in a partition: offsets, epochs, sequences, timestamps.

use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

/// The position of a record in its partition, starting at 0; offsets only increase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Offset(i64);

impl Offset {
    /// The first offset of every partition.
    pub const ZERO: Self = Self(0);
    /// "No offset", for example for an empty log or a time after the last record.
    pub const NONE: Self = Self(-1);

    /// Wraps the number as on the wire and on disk.
    pub const fn new(number: i64) -> Self {
        Self(number)
    }

    /// The number as on the wire and on disk.
    pub const fn get(self) -> i64 {
        self.0
    }

    /// The next offset; saturates at the maximum.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The offset `count` further; saturates at the maximum.
    #[must_use]
    pub const fn plus(self, count: i64) -> Self {
        Self(self.0.saturating_add(count))
    }

    /// The number of offsets from `earlier` (inclusive) to this one (exclusive); negative if
    /// `earlier` is larger.
    pub const fn since(self, earlier: Self) -> i64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl fmt::Display for Offset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Increases whenever a partition gets a leader, and fences earlier leaders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LeaderEpoch(i32);

impl LeaderEpoch {
    /// The epoch of a partition's first leader.
    pub const FIRST: Self = Self(0);
    /// In requests: the epoch is not checked.
    pub const UNCHECKED: Self = Self(-1);
    /// In the description of a group: the offset was copied from another cluster, and no consumer
    /// has committed here since.
    pub const COPIED: Self = Self(-3);

    /// Wraps the number as on the wire and on disk.
    pub const fn new(number: i32) -> Self {
        Self(number)
    }

    /// The number as on the wire and on disk.
    pub const fn get(self) -> i32 {
        self.0
    }

    /// The epoch after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for LeaderEpoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The number of an idempotent producer's record in a partition: from 0 to `i32::MAX`, then from 0
/// again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Sequence(i32);

impl Sequence {
    /// The first sequence of a producer in a partition.
    pub const FIRST: Self = Self(0);
    /// For batches without idempotence.
    pub const NONE: Self = Self(-1);

    /// Wraps the number as on the wire and on disk.
    pub const fn new(number: i32) -> Self {
        Self(number)
    }

    /// The number as on the wire and on disk.
    pub const fn get(self) -> i32 {
        self.0
    }

    /// The sequence `count` records further, wrapping from `i32::MAX` to 0.
    #[must_use]
    pub const fn plus(self, count: i32) -> Self {
        match self.0.checked_add(count) {
            Some(sum) => Self(sum),
            // `i32::MAX` is followed by 0: subtract the records before the wrap.
            None => Self(count - (i32::MAX - self.0) - 1),
        }
    }
}

impl fmt::Display for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A wall-clock time in milliseconds since 1970 (UTC). Never used for ordering.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimestampMs(i64);

impl TimestampMs {
    /// "No timestamp".
    pub const NONE: Self = Self(-1);

    /// Wraps the number as on the wire and on disk.
    pub const fn new(number: i64) -> Self {
        Self(number)
    }

    /// The number as on the wire and on disk.
    pub const fn get(self) -> i64 {
        self.0
    }

    /// The time `ms` later; saturates at the maximum.
    #[must_use]
    pub const fn plus(self, ms: i64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    /// The milliseconds from `earlier` to this time.
    pub const fn since(self, earlier: Self) -> i64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl fmt::Display for TimestampMs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl From<i64> for TimestampMs {
    fn from(ms: i64) -> Self {
        Self(ms)
    }
}

/// Rounds down to milliseconds; saturates at the limits.
impl From<SystemTime> for TimestampMs {
    fn from(time: SystemTime) -> Self {
        Self(match time.duration_since(UNIX_EPOCH) {
            Ok(since) => i64::try_from(since.as_millis()).unwrap_or(i64::MAX),
            Err(before) => {
                // Round down: the millisecond starts before `time`.
                let ms = before.duration().as_nanos().div_ceil(1_000_000);
                i64::try_from(ms).map_or(i64::MIN, |ms| -ms)
            }
        })
    }
}

impl From<i64> for Offset {
    fn from(number: i64) -> Self {
        Self(number)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn system_times_round_down_to_milliseconds() {
        let at = |nanos| UNIX_EPOCH + Duration::from_nanos(nanos);
        assert_eq!(TimestampMs::from(at(1_999_999)), TimestampMs::new(1));
        assert_eq!(TimestampMs::from(UNIX_EPOCH - Duration::from_nanos(1)), TimestampMs::new(-1));
        assert_eq!(TimestampMs::from(UNIX_EPOCH - Duration::from_millis(5)), TimestampMs::new(-5));
    }

    #[test]
    fn sequences_wrap_to_zero() {
        assert_eq!(Sequence::new(i32::MAX).plus(1), Sequence::FIRST);
        assert_eq!(Sequence::new(i32::MAX - 1).plus(3), Sequence::new(1));
        assert_eq!(Sequence::new(5).plus(10), Sequence::new(15));
    }
}
