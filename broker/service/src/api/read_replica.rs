//! Reading in the consumer's rack: a leader in another rack names a follower in that rack, and the
//! follower serves the consumer.
//!
//! The leader names only a healthy in-sync follower that has the offset and that no move is about
//! to remove, and only while it has contact with the controller. Only the leader reports an offset
//! as out of range, so a follower never makes a consumer reset its position.

use std::cell::LazyCell;

use thalweg_cluster::{Image, Partition, Replica, is_healthy};
use thalweg_protocol::{BrokerId, Offset, TopicPartition};

use super::Services;

/// Where a consumer is.
#[derive(Clone, Copy, Debug)]
pub(super) struct Location<'a> {
    pub(super) rack: &'a str,
    /// The listener through which it reaches the brokers.
    pub(super) listener: &'a str,
}

/// The part of this broker in the fetch of a consumer that names its rack.
#[derive(Debug)]
pub(super) enum Routing {
    /// It serves the partitions that it leads.
    Leader,
    /// It is in the consumer's rack, and also serves the partitions that it follows.
    Local,
    /// It is in another rack, and names a follower for the partitions at these places in the
    /// request.
    Redirect(Vec<(usize, BrokerId)>),
}

/// Decides who serves the `positions` of a fetch.
pub(super) fn route(
    services: &Services,
    consumer: Location<'_>,
    mut positions: impl Iterator<Item = (TopicPartition, Offset)>,
) -> Routing {
    let image = services.metadata.image();
    let me = services.table.me();
    // Without a current lease, a follower may have left the ISR unnoticed.
    let is_current = LazyCell::new(|| services.lease.is_current());
    if consumer.is_near(&image, me) {
        let follows = positions.any(|(topic_partition, _)| {
            image.partition(topic_partition).is_some_and(|it| it.leader != me)
        });
        return if follows && *is_current { Routing::Local } else { Routing::Leader };
    }
    let redirect = |(place, (topic_partition, offset))| {
        let mut candidates =
            consumer.candidates(&image, image.partition(topic_partition)?).peekable();
        candidates.peek().filter(|_| *is_current)?;
        Some((
            place,
            services.table.get(topic_partition).ok()?.choose_read_replica(candidates, offset)?,
        ))
    };
    Routing::Redirect(positions.enumerate().filter_map(redirect).collect())
}

impl Location<'_> {
    /// Whether the broker is in the consumer's rack, and has its listener.
    fn is_near(self, image: &Image, broker: BrokerId) -> bool {
        image.broker(broker).is_some_and(|broker| {
            broker.rack.as_deref() == Some(self.rack) && broker.endpoint(self.listener).is_some()
        })
    }

    /// The brokers of the healthy in-sync replicas near the consumer, unless a move is about to
    /// remove them.
    fn candidates(self, image: &Image, partition: &Partition) -> impl Iterator<Item = BrokerId> {
        let is_candidate = move |replica: &&Replica| {
            partition.isr.contains(&replica.broker)
                && self.is_near(image, replica.broker)
                && is_healthy(image, replica)
                && !partition.is_leaving(replica.broker)
        };
        partition.replicas.iter().filter(is_candidate).map(|replica| replica.broker)
    }
}
