//! Estimates from two samples how long lagging replicas need to catch up.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{OfflineReplica, ReplicatedTopic};
use thalweg_client::{BrokerId, PartitionIndex, TopicId};

/// The lagging replicas of one broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct CatchUp {
    pub broker: i32,
    /// The number of replicas that are not in sync.
    pub replicas: usize,
    /// How many of them are offline, because their disk, folder or log is missing or unusable.
    pub offline_replicas: usize,
    /// The number of records that they lack.
    pub lag_records: u64,
    /// The estimated time until they have caught up; `None` while the lag does not shrink.
    pub remaining_ms: Option<u64>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Replica {
    broker: BrokerId,
    topic: TopicId,
    partition: PartitionIndex,
}

type Gaps = BTreeMap<Replica, u64>;

/// The lagging replicas of one broker, and the records that they lack in each sample.
#[derive(Default)]
struct Backlog {
    replicas: usize,
    records_before: u64,
    records_now: u64,
}

/// Compares two samples that were taken `between` apart.
pub(super) fn catch_up(
    first: &[ReplicatedTopic],
    second: &[ReplicatedTopic],
    between: Duration,
    offline: &[OfflineReplica],
) -> Vec<CatchUp> {
    let first = gaps(first);
    let second = gaps(second);
    let mut brokers: BTreeMap<BrokerId, Backlog> = BTreeMap::new();
    for (replica, gap) in &second {
        let backlog = brokers.entry(replica.broker).or_default();
        backlog.replicas += 1;
        backlog.records_before += first.get(replica).unwrap_or(gap);
        backlog.records_now += gap;
    }
    // Logs are copied one after the other, so include those that have caught up since the first
    // sample.
    for (replica, gap) in first.iter().filter(|(replica, _)| !second.contains_key(replica)) {
        if let Some(backlog) = brokers.get_mut(&replica.broker) {
            backlog.records_before += gap;
        }
    }
    let summary = |(broker, backlog): (BrokerId, Backlog)| CatchUp {
        broker: broker.get(),
        replicas: backlog.replicas,
        offline_replicas: offline.iter().filter(|it| it.broker == broker).count(),
        lag_records: backlog.records_now,
        remaining_ms: remaining_ms(backlog.records_before, backlog.records_now, between),
    };
    brokers.into_iter().map(summary).collect()
}

fn remaining_ms(before: u64, now: u64, between: Duration) -> Option<u64> {
    let copied = before.checked_sub(now).filter(|copied| *copied > 0)?;
    let between_ms = u64::try_from(between.as_millis()).ok()?;
    Some(now.saturating_mul(between_ms) / copied)
}

/// The number of records that each out-of-sync replica lacks.
fn gaps(topics: &[ReplicatedTopic]) -> Gaps {
    let mut gaps = Gaps::new();
    for topic in topics {
        for partition in &topic.partitions {
            for follower in partition.followers.iter().filter(|follower| !follower.in_sync) {
                // Count the whole log for a follower that has not fetched yet.
                let end = follower.log_end.get().max(0);
                let gap = u64::try_from(partition.log_end.get() - end).unwrap_or(0);
                let replica = Replica {
                    broker: follower.broker,
                    topic: topic.topic,
                    partition: partition.partition,
                };
                gaps.insert(replica, gap);
            }
        }
    }
    gaps
}

#[cfg(test)]
mod tests {
    use thalweg_client::admin::{FollowerProgress, ReplicatedPartition};
    use thalweg_client::{LeaderEpoch, Offset};

    use super::*;

    /// One partition with log end 1,000. Each follower is given as broker, log end, and whether it
    /// is in sync.
    fn look(followers: &[(i32, i64, bool)]) -> Vec<ReplicatedTopic> {
        let follower = |&(broker, end, in_sync): &(i32, i64, bool)| FollowerProgress {
            broker: BrokerId::new(broker),
            in_sync,
            log_end: Offset::new(end),
            behind_ms: 0,
        };
        let partition = ReplicatedPartition {
            partition: PartitionIndex::new(0),
            leader_epoch: LeaderEpoch::new(1),
            log_end: Offset::new(1000),
            followers: followers.iter().map(follower).collect(),
        };
        let topic = TopicId::NONE;
        let name = "events".to_owned();
        vec![ReplicatedTopic { topic, name, partitions: vec![partition] }]
    }

    #[test]
    fn remaining_time_follows_the_speed() {
        let first = look(&[(2, 200, false), (3, 1000, true)]);
        let second = look(&[(2, 600, false), (3, 1000, true)]);
        let found = catch_up(&first, &second, Duration::from_millis(500), &[]);
        let expected = CatchUp {
            broker: 2,
            replicas: 1,
            offline_replicas: 0,
            lag_records: 400,
            remaining_ms: Some(500),
        };
        assert_eq!(found, [expected]);
    }

    #[test]
    fn replicas_that_have_caught_up_show_the_speed() {
        let look = |ends: [(i64, bool); 2]| {
            let mut topics = look(&[(2, ends[0].0, ends[0].1)]);
            let mut next = look(&[(2, ends[1].0, ends[1].1)]).remove(0).partitions.remove(0);
            next.partition = PartitionIndex::new(1);
            topics[0].partitions.push(next);
            topics
        };
        let first = look([(0, false), (0, false)]);
        let second = look([(1000, true), (0, false)]);
        let found = catch_up(&first, &second, Duration::from_millis(500), &[]);
        assert_eq!((found[0].lag_records, found[0].remaining_ms), (1000, Some(500)));
    }

    #[test]
    fn replica_that_stands_still_has_no_remaining_time() {
        let look = look(&[(2, -1, false)]);
        let found = catch_up(&look, &look, Duration::from_millis(500), &[]);
        assert_eq!((found[0].lag_records, found[0].remaining_ms), (1000, None));
    }
}
