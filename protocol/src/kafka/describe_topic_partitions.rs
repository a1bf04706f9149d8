//! The partitions of topics, in pages.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};

message! {
    /// Asks for one page.
    pub struct DescribeTopicPartitionsRequest {
        /// Empty: all topics.
        pub topics: Vec<NamedTopic>,
        pub response_partition_limit: i32 = 2_000,
        /// Null: the first page.
        pub cursor: Option<Cursor>,
    }

    /// One topic.
    pub struct NamedTopic {
        pub name: String,
    }

    /// The first partition of a page.
    pub struct Cursor {
        pub topic_name: String,
        pub partition_index: PartitionIndex,
    }

    /// One page, with the topics in the order of their names.
    pub struct DescribeTopicPartitionsResponse {
        pub throttle_time_ms: i32,
        pub topics: Vec<DescribedTopic>,
        /// Null on the last page.
        pub next_cursor: Option<Cursor>,
    }

    /// A topic with those of its partitions that are on the page.
    pub struct DescribedTopic {
        pub error_code: ErrorCode,
        pub name: Option<String>,
        pub topic_id: TopicId,
        pub is_internal: bool,
        pub partitions: Vec<DescribedPartition>,
        /// A bit for each allowed operation.
        pub topic_authorized_operations: i32 = -2_147_483_648,
    }

    /// One partition.
    pub struct DescribedPartition {
        pub error_code: ErrorCode,
        pub partition_index: PartitionIndex,
        pub leader_id: BrokerId,
        pub leader_epoch: LeaderEpoch = -1,
        pub replica_nodes: Vec<BrokerId>,
        pub isr_nodes: Vec<BrokerId>,
        pub eligible_leader_replicas: Option<Vec<BrokerId>>,
        pub last_known_elr: Option<Vec<BrokerId>>,
        pub offline_replicas: Vec<BrokerId>,
    }
}

impl Request for DescribeTopicPartitionsRequest {
    const API: ApiKey = ApiKey::DescribeTopicPartitions;
    type Response = DescribeTopicPartitionsResponse;
}
