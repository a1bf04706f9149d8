//! The description of a group together with the figures that only a queue has.

use thalweg_protocol::native::{DescribedGroup, DescribedQueue, DescribedQueuePartition};
use thalweg_protocol::{Offset, PartitionIndex, TopicId};

/// The description of a group of any kind.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupDetails {
    /// The group. A queue has the kind of a consumer group, whose members own nothing; its committed
    /// offsets are its start offsets, and its lag is the number of its unfinished records.
    pub group: DescribedGroup,
    /// For a queue, the figures of the partitions whose lag is known.
    pub queue: Option<Vec<QueuePartition>>,
}

/// The unfinished records of a queue in one partition. They add up to its lag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueuePartition {
    /// The topic's id.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// No record from this offset on has been delivered.
    pub end: Offset,
    /// Records that a worker can get now.
    pub ready: u64,
    /// Records on which workers are working.
    pub locked: u64,
    /// Records that wait for their back-off or their time of delivery.
    pub delayed: u64,
    /// Records behind an earlier record of their key, or behind an open transaction. An estimate
    /// while a key has more waiting records than the broker caches.
    pub waiting: u64,
    /// Records whose dead letters are not written yet.
    pub dead: u64,
}

impl GroupDetails {
    /// Takes the group's figures from those of a response, if it is a queue.
    pub(super) fn new(group: DescribedGroup, queues: &[DescribedQueue]) -> Self {
        let partition = |it: &DescribedQueuePartition| {
            let DescribedQueuePartition {
                topic,
                partition,
                end,
                ready,
                locked,
                delayed,
                waiting,
                dead,
            } = *it;
            QueuePartition { topic, partition, end, ready, locked, delayed, waiting, dead }
        };
        let queue = queues.iter().find(|queue| queue.group == group.group);
        Self { group, queue: queue.map(|queue| queue.partitions.iter().map(partition).collect()) }
    }
}
