//! Sums up the lag of a group.

use std::fmt;
use std::time::Duration;

use thalweg_client::Offset;
use thalweg_client::admin::{DescribedGroup, DescribedOffset};

use super::offsets::topics;
use crate::values;

/// The lag of a group in all partitions that it reads.
#[derive(Clone, Copy, Debug)]
pub struct Lag {
    /// The sum over the partitions with a known lag.
    pub records: i64,
    /// The number of partitions, without those that lack a position.
    pub partitions: usize,
    /// Whether the group has partitions, but a position in none of them.
    pub lacks_positions: bool,
    /// The number of partitions with an unknown lag.
    pub unknown: usize,
    /// The age of the oldest unread record, if it is known for all partitions.
    pub ms: Option<i64>,
}

impl Lag {
    pub fn of(group: &DescribedGroup) -> Self {
        let mut all: Vec<_> = topics(group).flat_map(|topic| &topic.partitions).collect();
        let has_partitions = !all.is_empty();
        all.retain(|partition| !lacks_position(partition));
        let ages = all.iter().map(|partition| Some(partition.lag_ms).filter(|ms| *ms >= 0));
        let ages: Option<Vec<i64>> = ages.collect();
        Self {
            records: all.iter().map(|it| it.lag_records.max(0)).sum(),
            partitions: all.len(),
            lacks_positions: has_partitions && all.is_empty(),
            unknown: all.iter().filter(|it| it.lag_records < 0).count(),
            ms: ages.map(|ages| ages.into_iter().max().unwrap_or(0)),
        }
    }
}

/// Whether the lag is unknown only because the group has no offset in the partition.
fn lacks_position(it: &DescribedOffset) -> bool {
    it.lag_records < 0 && it.committed == Offset::NONE && it.high_watermark != Offset::NONE
}

impl fmt::Display for Lag {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.lacks_positions {
            return write!(out, "lag not known, because nothing is committed");
        }
        let records = values::count(self.records, "record");
        if self.unknown > 0 {
            let unknown = self.unknown;
            let all = values::count(self.partitions, "partition");
            return write!(out, "lag at least {records}; not known for {unknown} of {all}");
        }
        write!(out, "lag {records}")?;
        // Producers choose the timestamps, so the age may be far more than the group's delay.
        let age = self.ms.filter(|_| self.records > 0).map(behind);
        age.map_or(Ok(()), |age| write!(out, "; the oldest has a timestamp of {age} ago"))
    }
}

/// Formats the age of the next unread record.
pub fn behind(ms: i64) -> String {
    u64::try_from(ms).map_or_else(|_| "-".to_owned(), |ms| values::age(Duration::from_millis(ms)))
}

#[cfg(test)]
mod tests {
    use thalweg_client::admin::{DescribedTopicOffsets, GroupKind, GroupState};
    use thalweg_client::{GroupEpoch, LeaderEpoch, PartitionIndex, TimestampMs, TopicId};

    use super::*;

    /// The summary for these partitions, each given as its committed offset, its lag in records and
    /// its lag in milliseconds.
    fn said(partitions: &[(i64, i64, i64)]) -> String {
        let offset = |&(committed, lag_records, lag_ms): &(i64, i64, i64)| DescribedOffset {
            partition: PartitionIndex::new(0),
            committed: Offset::new(committed),
            leader_epoch: LeaderEpoch::FIRST,
            log_start: Offset::ZERO,
            high_watermark: Offset::ZERO,
            lag_records,
            lag_ms,
            owner: String::new(),
            metadata: String::new(),
            commit_time: TimestampMs::NONE,
        };
        let partitions = partitions.iter().map(offset).collect();
        let group = DescribedGroup {
            error: None,
            group: "alerts".to_owned(),
            kind: GroupKind::Consumer,
            state: GroupState::Empty,
            epoch: GroupEpoch::new(1),
            assignor: String::new(),
            members: Vec::new(),
            offsets: vec![DescribedTopicOffsets {
                topic: TopicId::NONE,
                name: "events".to_owned(),
                partitions,
            }],
            rebalances: 0,
            stall_ms: 0,
            commits_per_minute: 0,
        };
        Lag::of(&group).to_string()
    }

    #[test]
    fn unknown_lag_is_never_zero() {
        assert_eq!(
            said(&[(5, 0, 0), (-1, 3, 2000)]),
            "lag 3 records; the oldest has a timestamp of 2.0 s ago"
        );
        assert_eq!(said(&[(5, 0, 0)]), "lag 0 records");
        assert_eq!(said(&[(5, 0, 0), (7, 3, -1)]), "lag 3 records");
        assert_eq!(said(&[(5, 0, 0), (-1, -1, -1)]), "lag 0 records");
        assert_eq!(said(&[(-1, -1, -1)]), "lag not known, because nothing is committed");
        let unknown = said(&[(5, 2, 10), (7, -1, -1)]);
        assert_eq!(unknown, "lag at least 2 records; not known for 1 of 2 partitions");
    }
}
