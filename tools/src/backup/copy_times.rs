//! When a backup got its records. A client cannot ask when a record was appended, but the append
//! came before the copy. So these times show which records retention can have deleted.
//!
//! ```text
//!     40 41 42 43 44 45 46 | 47 48 49 | 50 51 |
//!                   by Monday    by 9:00   by 9:41
//! ```
//!
//! Invariant: dropping an entry only makes records younger.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use thalweg_protocol::TopicPartition;

/// A partition has about this many entries within its retention. The error of their times is then
/// half of the tenth that `losses.rs` tolerates.
const PERIODS_PER_RETENTION: i64 = 20;

/// For each partition, offsets with the time by which the backup had all earlier records.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct CopyTimes(BTreeMap<String, BTreeMap<i64, i64>>);

impl CopyTimes {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The time by which the backup had the records below `end`. Earlier releases store no times.
    pub(super) fn copied_by(&self, partition: TopicPartition, end: i64) -> Option<i64> {
        self.0.get(&partition.to_string())?.range(end..).next().map(|(_, time)| *time)
    }

    /// Adds a partition that has `offsets` now. Its older records keep their `former` times.
    pub(super) fn add(
        &mut self,
        former: Option<&Self>,
        partition: TopicPartition,
        offsets: Range<i64>,
        retention_ms: i64,
        now: i64,
    ) {
        if offsets.is_empty() {
            return;
        }
        let key = partition.to_string();
        let mut times = former.and_then(|former| former.0.get(&key)).cloned().unwrap_or_default();
        times.retain(|end, _| offsets.contains(&end.saturating_sub(1)));
        if !times.contains_key(&offsets.end) {
            let period_ms = (retention_ms / PERIODS_PER_RETENTION).max(1);
            times.retain(|_, time| *time / period_ms < now / period_ms);
            times.insert(offsets.end, now);
        }
        self.0.insert(key, times);
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{PartitionIndex, TopicId};

    use super::*;

    const PARTITION: TopicPartition = TopicPartition::new(TopicId::NONE, PartitionIndex::new(0));
    const RETENTION_MS: i64 = 2_000;

    fn after(former: &CopyTimes, offsets: Range<i64>, now: i64) -> CopyTimes {
        let mut times = CopyTimes::default();
        times.add(Some(former), PARTITION, offsets, RETENTION_MS, now);
        times
    }

    /// Each run copies one record, and its offset equals the time of the run.
    #[test]
    fn frequent_runs_leave_few_times_that_are_never_early() {
        let mut times = CopyTimes::default();
        for now in 0..5_000 {
            times = after(&times, (now - RETENTION_MS).max(0)..now + 1, now);
        }
        for offset in 3_000..5_000 {
            let copied = times.copied_by(PARTITION, offset + 1).unwrap();
            assert!((offset..offset + 100).contains(&copied), "{offset} by {copied}");
        }
        assert!(times.0.values().all(|times| times.len() <= 21), "{times:?}");
    }

    #[test]
    fn idle_log_keeps_its_time_and_shortened_log_does_not() {
        let first = after(&CopyTimes::default(), 0..9, 100);
        assert_eq!(after(&first, 0..9, 900).copied_by(PARTITION, 9), Some(100));
        assert_eq!(after(&first, 0..5, 900).copied_by(PARTITION, 5), Some(900));
        assert_eq!(first.copied_by(PARTITION, 10), None);
    }
}
