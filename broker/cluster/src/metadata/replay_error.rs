//! Errors when applying a record to an image.

use thalweg_protocol::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, LeaderEpoch, PartitionIndex, ProducerId,
    TopicId, TopicName, TopicPartition,
};
use thalweg_safeguards::invariants::Violation;

use super::image::PartitionEpoch;
use super::record::METADATA_VERSION;
use super::tiering::CatalogName;

/// Why a record does not fit the image before it: the controller has a bug, or a later release
/// wrote the record.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    #[error("cluster {new} cannot be created: the metadata is cluster {old}'s")]
    ClusterExists {
        /// The cluster of the image.
        old: ClusterId,
        /// The cluster of the record.
        new: ClusterId,
    },
    /// A later release wrote the cluster's records.
    #[error(
        "the metadata has version {found}, this release knows 1 to {METADATA_VERSION}: start the later release"
    )]
    Version { found: u16 },
    #[error("{record}: broker {broker} never registered")]
    UnknownBroker { record: &'static str, broker: BrokerId },
    /// The broker's epoch does not increase.
    #[error("broker {broker}: epoch {new} does not follow {old}")]
    BrokerEpoch {
        broker: BrokerId,
        /// The largest epoch so far.
        old: BrokerEpoch,
        /// The record's epoch.
        new: BrokerEpoch,
    },
    #[error("ErasureConfirmed: partition {partition} has no order")]
    NoErasure { partition: TopicPartition },
    #[error("{record}: there is no topic {topic}")]
    UnknownTopic {
        /// The kind of record.
        record: &'static str,
        topic: TopicId,
    },
    /// A topic with this id or name exists.
    #[error("topic {name} ({topic}) exists")]
    TopicExists { topic: TopicId, name: TopicName },
    #[error("{record}: there is no partition {partition}")]
    UnknownPartition {
        /// The kind of record.
        record: &'static str,
        partition: TopicPartition,
    },
    /// The partitions are not numbered consecutively.
    #[error("topic {topic}: partition {found} where {expected} should follow")]
    Gap { topic: TopicId, expected: usize, found: PartitionIndex },
    /// Leader, in-sync set and replicas contradict each other.
    #[error(
        "partition {partition}: leader {leader}, in-sync set {isr:?} and replicas {replicas:?} contradict each other"
    )]
    Replicas {
        partition: TopicPartition,
        leader: BrokerId,
        isr: Vec<BrokerId>,
        replicas: Vec<BrokerId>,
    },
    /// A partition's epochs do not increase.
    #[error(
        "partition {partition}: epochs {new_leader}/{new} (leader/partition) do not follow {old_leader}/{old}"
    )]
    PartitionEpochs {
        partition: TopicPartition,
        /// The leader epoch so far.
        old_leader: LeaderEpoch,
        /// The partition epoch so far.
        old: PartitionEpoch,
        /// The record's leader epoch.
        new_leader: LeaderEpoch,
        /// The record's partition epoch.
        new: PartitionEpoch,
    },
    /// The broker holds no replica of the partition.
    #[error("partition {partition}: broker {broker} has no replica of it")]
    NotReplica {
        partition: TopicPartition,
        /// The broker.
        broker: BrokerId,
    },
    /// The replica is in another directory.
    #[error(
        "partition {partition}: its replica on broker {broker} is in directory {old}, not {new}"
    )]
    DirectoryTaken {
        partition: TopicPartition,
        broker: BrokerId,
        /// The directory so far.
        old: DirectoryId,
        /// The record's directory.
        new: DirectoryId,
    },
    /// The number of the recovery does not increase.
    #[error("recovery {new} of the cluster does not follow {old}")]
    Recovery {
        /// The number of recoveries so far.
        old: u32,
        /// The record's number.
        new: u32,
    },
    #[error("catalog {name} was never begun")]
    UnknownCatalog { name: CatalogName },
    /// A planned change would violate an invariant. Stored records never cause this.
    #[error(transparent)]
    Invariant(#[from] Violation),
    /// These producer ids are reserved already.
    #[error("producer ids up to {new} cannot be reserved: those up to {old} are")]
    ProducerIds {
        /// The first free id so far.
        old: ProducerId,
        /// The record's first free id.
        new: ProducerId,
    },
    /// These producer ids are not reserved, or do not lie above all ids with an owner.
    #[error("producer ids from {first} to {end} cannot be granted to a user")]
    ProducerGrant { first: ProducerId, end: ProducerId },
}

impl ReplayError {
    /// Whether a later release wrote the record, so that this broker cannot decide whether it fits.
    pub(crate) const fn is_unreadable(&self) -> bool {
        matches!(self, Self::Version { found } if *found > METADATA_VERSION)
    }
}
