//! Settings, offsets and sizes of topics.

use super::wire::message;
use super::{Api, ApiError, Request};
use crate::declare::enumeration;
use crate::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

enumeration! {
    /// The origin of an option's value.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ConfigSource as u8 {
        /// The built-in default.
        0 => Default,
        /// The topic's own configuration.
        1 => Topic,
        /// The broker's configuration. In version 2 also the cluster's defaults.
        2 => Broker,
        /// The cluster's defaults; from version 3 on.
        3 => Cluster,
    }
}

message! {
    /// Requests descriptions of topics.
    pub struct DescribeTopicsRequest {
        /// Topics by name; none: all topics.
        pub names: Option<Vec<String>>,
    }

    /// The requested topics. Offsets and sizes are those of the responding broker; -1 if it has no
    /// replica.
    pub struct DescribeTopicsResponse {
        /// The topics.
        pub topics: Vec<DescribedTopic>,
    }

    /// One topic.
    pub struct DescribedTopic {
        /// Why there is no description.
        pub error: Option<ApiError>,
        /// Its name.
        pub name: String,
        /// Its id; zero if there is no such topic.
        pub id: TopicId,
        /// Whether only brokers may write to it.
        pub internal: bool,
        /// Its partitions, in order.
        pub partitions: Vec<DescribedPartition>,
        /// Every setting, by name.
        pub configs: Vec<DescribedConfig>,
        /// Its replication factor; none with an error. Partitions have more replicas while they
        /// move, and fewer while brokers are missing.
        pub factor: Option<ReplicationFactor>,
    }

    /// The number of replicas that each partition of a topic is to have.
    #[derive(Copy)]
    pub struct ReplicationFactor {
        /// The number.
        pub replicas: u16,
        /// Whether it grows with the cluster.
        pub is_automatic: bool,
    }

    /// One partition. Offsets and sizes are those of the responding broker; -1 if it has no
    /// replica.
    pub struct DescribedPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// Why the responding broker does not know the log: it has no replica, or the directory is
        /// offline.
        pub error: Option<ApiError>,
        /// Its leader, or -1.
        pub leader: BrokerId,
        /// The leader's epoch.
        pub leader_epoch: LeaderEpoch,
        /// The brokers with a replica, the preferred leader first.
        pub replicas: Vec<BrokerId>,
        /// The brokers whose replicas are in sync.
        pub isr: Vec<BrokerId>,
        /// The first offset that can be read.
        pub log_start: Offset,
        /// Consumers read below it.
        pub high_watermark: Offset,
        /// The offset of the next record.
        pub log_end: Offset,
        /// The log's size on disk, in bytes.
        pub log_bytes: i64,
        /// Replicas that are not in sync but have all committed records: they can be elected if no
        /// in-sync replica is alive.
        pub eligible: Vec<BrokerId>,
        /// Its move, if it has one. `replicas` then lists the former and the new brokers.
        pub moving: Option<ReplicaMove>,
        /// Whether an operator has placed it, so that the balancer does not move it to even out
        /// the load.
        pub is_pinned: bool,
        /// Whether the log has had a transaction, so that markers may take some of its offsets.
        pub may_have_markers: bool where version >= 3,
    }

    /// The move of a partition to other brokers.
    pub struct ReplicaMove {
        /// The brokers with a replica before the move.
        pub from: Vec<BrokerId>,
        /// The brokers with a replica after the move.
        pub to: Vec<BrokerId>,
    }

    /// One setting.
    pub struct DescribedConfig {
        /// Its name.
        pub key: String,
        /// Its value as text.
        pub value: String,
        /// Where the value comes from.
        pub source: ConfigSource,
        /// A sentence about the setting; empty in an answer with more than 100 topics, and in
        /// other very large answers.
        pub doc: String,
    }
}

impl DescribedTopic {
    /// The number of replicas that each partition is to have, also from a broker that does not
    /// report [`factor`](Self::factor).
    pub fn replication_factor(&self) -> usize {
        let longest = || self.partitions.iter().map(|it| it.replicas.len()).max().unwrap_or(1);
        self.factor.map_or_else(longest, |factor| factor.replicas.into())
    }
}

impl Request for DescribeTopicsRequest {
    const API: Api = Api::DescribeTopics;
    type Response = DescribeTopicsResponse;
}
