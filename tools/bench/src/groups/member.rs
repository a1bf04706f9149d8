//! Group members: consumers of one topic, each with its own connections.

use std::time::Duration;

use futures_util::future::try_join_all;
use thalweg_client::{Consumer, ConsumerBuilder};
use thalweg_operations::failure::Failure;

use super::broker::{GroupBroker, wait_until};

/// Long, so that fetches from empty partitions cause almost no load.
const FETCH_WAIT: Duration = Duration::from_mins(1);

pub(super) fn builder(
    broker: &GroupBroker,
    group: &str,
    topic: &str,
) -> Result<ConsumerBuilder, Failure> {
    let consumer = broker.client()?.consumer().group(group).subscribe([topic]).manual_commit();
    Ok(consumer.fetch_wait_max(FETCH_WAIT))
}

/// Joins `members` to each of `groups` groups, and waits until each owns its share of the topic's
/// `partitions`.
pub(super) async fn stable(
    broker: &GroupBroker,
    topic: &str,
    (groups, members): (usize, usize),
    partitions: usize,
) -> Result<Vec<Consumer>, Failure> {
    let mut joining = Vec::new();
    for group in 0..groups {
        for _ in 0..members {
            joining.push(builder(broker, &group_name(group), topic)?.build());
        }
    }
    let mut consumers = try_join_all(joining).await?;
    let least = partitions / members;
    let most = partitions.div_ceil(members);
    wait_until("the groups are stable", async || {
        // A consumer releases revoked partitions only while it is polled.
        for consumer in &mut consumers {
            let _ = tokio::time::timeout(Duration::ZERO, consumer.next_event()).await;
        }
        let shares = consumers.iter().map(|it| it.assignment().len());
        let owned: usize = consumers.iter().map(|it| it.assignment().len()).sum();
        Ok(owned == groups * partitions
            && shares.into_iter().all(|share| share >= least && share <= most))
    })
    .await?;
    Ok(consumers)
}

pub(super) fn group_name(number: usize) -> String {
    format!("group-{number}")
}
