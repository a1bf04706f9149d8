//! Finds the leaders of partitions that have no replica on this broker.

use std::fmt::Debug;

use thalweg_protocol::{BrokerId, LeaderEpoch, TopicPartition};

/// A partition on other brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Elsewhere {
    /// `<topic>:<partition>`, for messages.
    pub name: String,
    /// Its leader; [`BrokerId::NONE`] if it has none.
    pub leader: BrokerId,
    pub epoch: LeaderEpoch,
}

/// Finds the leader of a partition in this broker's metadata.
pub trait Placement: Debug + Send + Sync + 'static {
    /// `None` if there is no such partition.
    fn find(&self, at: TopicPartition) -> Option<Elsewhere>;
}
