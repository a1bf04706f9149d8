//! A group's committed offsets.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{LeaderEpoch, MemberEpoch, Offset, PartitionIndex, TopicId};

message! {
    /// Asks for the offsets of one group, from version 8 on of any number of groups.
    pub struct OffsetFetchRequest {
        pub group_id: String [0-7],
        /// Null: all.
        pub topics: Option<Vec<OffsetFetchTopic>> [0-7, null 2+],
        pub groups: Vec<OffsetFetchGroup> [8+],
        /// Whether to fail while a transaction with offsets of the group is open.
        pub require_stable: bool [7+],
    }

    /// The partitions of one topic.
    pub struct OffsetFetchTopic {
        pub name: String [0-9],
        pub topic_id: TopicId [10+],
        pub partition_indexes: Vec<PartitionIndex>,
    }

    /// The partitions of interest to one group.
    pub struct OffsetFetchGroup {
        pub group_id: String,
        pub member_id: Option<String> [9+],
        pub member_epoch: MemberEpoch [9+] = -1,
        /// Null: all.
        pub topics: Option<Vec<OffsetFetchTopic>>,
    }

    /// The offsets of one group, from version 8 on of each group.
    pub struct OffsetFetchResponse {
        pub throttle_time_ms: i32 [3+],
        pub topics: Vec<FetchedTopicOffsets> [0-7],
        pub error_code: ErrorCode [2-7],
        pub groups: Vec<FetchedGroupOffsets> [8+],
    }

    /// The offsets of one topic.
    pub struct FetchedTopicOffsets {
        pub name: String [0-9],
        pub topic_id: TopicId [10+],
        pub partitions: Vec<FetchedOffset>,
    }

    /// The offset of one partition.
    pub struct FetchedOffset {
        pub partition_index: PartitionIndex,
        /// -1 if none was committed.
        pub committed_offset: Offset,
        pub committed_leader_epoch: LeaderEpoch [5+] = -1,
        pub metadata: Option<String>,
        pub error_code: ErrorCode,
    }

    /// The offsets of one group.
    pub struct FetchedGroupOffsets {
        pub group_id: String,
        pub topics: Vec<FetchedTopicOffsets>,
        pub error_code: ErrorCode,
    }
}

impl Request for OffsetFetchRequest {
    const API: ApiKey = ApiKey::OffsetFetch;
    type Response = OffsetFetchResponse;
}
