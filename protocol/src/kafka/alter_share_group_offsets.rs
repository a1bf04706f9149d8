//! Resets a share group to new start offsets.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{Offset, PartitionIndex, TopicId};

message! {
    /// The new start offsets.
    pub struct AlterShareGroupOffsetsRequest {
        pub group_id: String,
        pub topics: Vec<AlterShareTopic>,
    }

    /// The partitions of one topic.
    pub struct AlterShareTopic {
        pub topic_name: String,
        pub partitions: Vec<AlterSharePartition>,
    }

    /// One partition.
    pub struct AlterSharePartition {
        pub partition_index: PartitionIndex,
        pub start_offset: Offset,
    }

    /// The result for each partition.
    pub struct AlterShareGroupOffsetsResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub responses: Vec<AlteredShareTopic>,
    }

    /// The results of one topic.
    pub struct AlteredShareTopic {
        pub topic_name: String,
        pub topic_id: TopicId,
        pub partitions: Vec<AlteredSharePartition>,
    }

    /// The result of one partition.
    pub struct AlteredSharePartition {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
    }
}

impl Request for AlterShareGroupOffsetsRequest {
    const API: ApiKey = ApiKey::AlterShareGroupOffsets;
    type Response = AlterShareGroupOffsetsResponse;
}
