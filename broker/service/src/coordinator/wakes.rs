//! Wakes the leaders of queues that have work without a worker.
//!
//! A leader does not know which queues read its partitions, and an idle queue has no timer. The
//! coordinator has the saved state of each queue, so it finds that work, also after a restart of
//! the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use thalweg_groups::Name;
use thalweg_protocol::{BrokerId, TopicPartition};
use tokio::time::timeout;

use super::calls::Calls;
use super::messages::ShardCall;

/// The time for all wake-ups of a round. The next round repeats those that are still needed.
const ROUND_MAX: Duration = Duration::from_secs(1);

/// The calls in flight to one leader.
const CALLS_MAX: usize = 16;

pub(super) async fn wake_leaders(calls: &Calls, wakes: Vec<(Name, TopicPartition)>) {
    let image = calls.router.image();
    let mut by_leader = BTreeMap::<BrokerId, BTreeMap<Name, Vec<TopicPartition>>>::new();
    for (group, topic_partition) in wakes {
        if let Some(entry) =
            image.partition(topic_partition).filter(|it| it.leader != BrokerId::NONE)
        {
            by_leader
                .entry(entry.leader)
                .or_default()
                .entry(group)
                .or_default()
                .push(topic_partition);
        }
    }
    // A leader that does not respond delays no other leader.
    let round = stream::iter(by_leader).for_each_concurrent(None, |(leader, queues)| {
        stream::iter(queues).for_each_concurrent(CALLS_MAX, move |(group, partitions)| async move {
            let call = ShardCall::Wake { group: group.to_string(), partitions };
            drop(calls.call(leader, call, ROUND_MAX).await);
            // A call to this broker does not wait, and its wake-up must be taken before the channel
            // is full.
            tokio::task::yield_now().await;
        })
    });
    let _ = timeout(ROUND_MAX, round).await;
}
