//! Creates topics.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{BrokerId, PartitionIndex, TopicId};

message! {
    /// Describes the new topics.
    pub struct CreateTopicsRequest {
        pub topics: Vec<CreatableTopic>,
        pub timeout_ms: i32 = 60_000,
        pub validate_only: bool [1+],
    }

    /// A new topic.
    pub struct CreatableTopic {
        pub name: String,
        /// -1: the broker's default, or as many as `assignments`.
        pub num_partitions: i32,
        /// -1: the broker's default, or as in `assignments`.
        pub replication_factor: i16,
        /// Empty: the cluster chooses the brokers.
        pub assignments: Vec<ReplicaAssignment>,
        pub configs: Vec<CreatableConfig>,
    }

    /// The brokers of one partition, the preferred leader first.
    pub struct ReplicaAssignment {
        pub partition_index: PartitionIndex,
        pub broker_ids: Vec<BrokerId>,
    }

    /// A setting of the new topic.
    pub struct CreatableConfig {
        pub name: String,
        pub value: Option<String>,
    }

    /// The result for each topic.
    pub struct CreateTopicsResponse {
        pub throttle_time_ms: i32 [2+],
        pub topics: Vec<CreatedTopic>,
    }

    /// The result for one topic.
    pub struct CreatedTopic {
        pub name: String,
        pub topic_id: TopicId [7+],
        pub error_code: ErrorCode,
        pub error_message: Option<String> [1+],
        /// Why `configs` is null.
        pub topic_config_error_code: ErrorCode [5+, tag 0],
        pub num_partitions: i32 [5+] = -1,
        pub replication_factor: i16 [5+] = -1,
        pub configs: Option<Vec<CreatedConfig>> [5+],
    }

    /// A setting of the created topic.
    pub struct CreatedConfig {
        pub name: String,
        pub value: Option<String>,
        pub read_only: bool,
        /// 1: topic, 2: broker, 3: default of all brokers, 4: static, 5: default.
        pub config_source: i8 = -1,
        pub is_sensitive: bool,
    }
}

impl Request for CreateTopicsRequest {
    const API: ApiKey = ApiKey::CreateTopics;
    type Response = CreateTopicsResponse;
}
