//! Commits a group's offsets.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{LeaderEpoch, Offset, PartitionIndex, TopicId};

message! {
    /// Commits offsets, as a member or from outside of an empty group.
    pub struct OffsetCommitRequest {
        pub group_id: String,
        /// -1 from outside of the group.
        pub generation_id_or_member_epoch: i32 [1+] = -1,
        pub member_id: String [1+],
        pub group_instance_id: Option<String> [7+],
        /// Ignored: the retention is a setting of the broker.
        pub retention_time_ms: i64 [2-4] = -1,
        pub topics: Vec<CommitTopic>,
    }

    /// The offsets of one topic.
    pub struct CommitTopic {
        pub name: String [0-9],
        pub topic_id: TopicId [10+],
        pub partitions: Vec<CommitPartition>,
    }

    /// The offset of one partition.
    pub struct CommitPartition {
        pub partition_index: PartitionIndex,
        pub committed_offset: Offset,
        /// The epoch of the last processed record, or -1.
        pub committed_leader_epoch: LeaderEpoch [6+] = -1,
        /// Ignored: the broker's clock dates a commit.
        pub commit_timestamp: i64 [1-1] = -1,
        pub committed_metadata: Option<String>,
    }

    /// The result for each partition.
    pub struct OffsetCommitResponse {
        pub throttle_time_ms: i32 [3+],
        pub topics: Vec<CommittedTopic>,
    }

    /// The results of one topic.
    pub struct CommittedTopic {
        pub name: String [0-9],
        pub topic_id: TopicId [10+],
        pub partitions: Vec<CommittedPartition>,
    }

    /// The result of one partition.
    pub struct CommittedPartition {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
    }
}

impl Request for OffsetCommitRequest {
    const API: ApiKey = ApiKey::OffsetCommit;
    type Response = OffsetCommitResponse;
}
