//! A fourth broker joins, and the balancer gives it its share.

use std::time::Duration;

use serde::Serialize;
use thalweg_client::{Admin, BrokerId, DescribedTopic};
use thalweg_operations::failure::Failure;
use tokio::time::{interval, timeout};

use super::flow::Flow;
use super::nodes::{BROKERS, Nodes, id};
use super::view::View;
use crate::publish::TOPIC;

/// Time limit for all moves; a healthy cluster needs much less.
const WAIT_MAX: Duration = Duration::from_mins(1);

/// The part of the topic that one broker has.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(super) struct Share {
    pub(super) broker: i32,
    pub(super) replicas: usize,
    pub(super) leaders: usize,
}

impl Share {
    fn of(topic: &DescribedTopic, broker: BrokerId) -> Self {
        let partitions = || topic.partitions.iter();
        Self {
            broker: broker.get(),
            replicas: partitions().filter(|it| it.replicas.contains(&broker)).count(),
            leaders: partitions().filter(|it| it.leader == broker).count(),
        }
    }
}

/// Starts one more broker, and waits until all brokers have equal shares. Returns `None` on a
/// timeout.
pub(super) async fn grow(
    nodes: &mut Nodes,
    admin: &Admin,
    view: &View,
    flow: &Flow,
) -> Result<Option<Vec<Share>>, Failure> {
    nodes.start_one(BROKERS).await?;
    let mut ticks = interval(Duration::from_millis(100));
    let balancing = async {
        loop {
            ticks.tick().await;
            let Ok(topic) = admin.describe_topic(TOPIC).await else { continue };
            view.cluster(&topic);
            view.flow(flow);
            let shares: Vec<_> = (0..=BROKERS).map(|place| Share::of(&topic, id(place))).collect();
            // A partition has one more replica during its move.
            let has_moved = topic.partitions.iter().all(|it| it.replicas.len() == BROKERS);
            if has_moved && is_even(&shares, |it| it.replicas) && is_even(&shares, |it| it.leaders)
            {
                return shares;
            }
        }
    };
    Ok(timeout(WAIT_MAX, balancing).await.ok())
}

/// Whether the counts of any two brokers differ by at most one.
fn is_even(shares: &[Share], count: fn(&Share) -> usize) -> bool {
    shares.iter().all(|one| shares.iter().all(|other| count(one) <= count(other) + 1))
}
