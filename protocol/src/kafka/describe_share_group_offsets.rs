//! Returns the start offsets and the lag of share groups.

use bytes::Bytes;

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{LeaderEpoch, Offset, PartitionIndex, TopicId};

message! {
    /// Names the groups.
    pub struct DescribeShareGroupOffsetsRequest {
        pub groups: Vec<ShareOffsetsGroup>,
        /// Only Thalweg has this field, and Kafka ignores it. With it, a request about all topics
        /// of one group gets the entries instead of the lag.
        pub with_entries: bool [0+, tag 10000],
    }

    /// One group.
    pub struct ShareOffsetsGroup {
        pub group_id: String,
        /// Null for all topics of the group.
        pub topics: Option<Vec<ShareOffsetsTopic>>,
    }

    /// The partitions of one topic.
    pub struct ShareOffsetsTopic {
        pub topic_name: String,
        pub partitions: Vec<PartitionIndex>,
    }

    /// The offsets of each group.
    pub struct DescribeShareGroupOffsetsResponse {
        pub throttle_time_ms: i32,
        pub groups: Vec<DescribedShareOffsets>,
    }

    /// The offsets of one group.
    pub struct DescribedShareOffsets {
        pub group_id: String,
        pub topics: Vec<DescribedShareTopic>,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
    }

    /// The offsets in one topic.
    pub struct DescribedShareTopic {
        pub topic_name: String,
        pub topic_id: TopicId,
        pub partitions: Vec<DescribedSharePartition>,
    }

    /// The start offset in one partition, or -1.
    pub struct DescribedSharePartition {
        pub partition_index: PartitionIndex,
        pub start_offset: Offset,
        pub leader_epoch: LeaderEpoch,
        pub lag: i64 [1+] = -1,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        /// Only Thalweg has this field: the entries as in the native `ExportQueue`.
        pub entries: Option<Bytes> [0+, tag 10000],
    }
}

impl Request for DescribeShareGroupOffsetsRequest {
    const API: ApiKey = ApiKey::DescribeShareGroupOffsets;
    type Response = DescribeShareGroupOffsetsResponse;
}
