//! Commits a group's offsets.

use super::wire::message;
use super::{Api, ApiError, Request, TransactionalWriter};
use crate::{LeaderEpoch, MemberEpoch, Offset, PartitionIndex, TopicId};

message! {
    /// Commits offsets; each partition succeeds or fails on its own.
    ///
    /// `UnknownMember`, `FencedMemberEpoch` and `StaleMemberEpoch` fail the request as a whole, and
    /// so does `GroupNotEmpty` for a commit without membership. A queue refuses it with
    /// `GroupKind`.
    ///
    /// If a partition is named twice, the last offset counts. The coordinator finds
    /// `OffsetBeyondEnd` only for partitions that it leads itself.
    pub struct CommitOffsetsRequest {
        /// The group.
        pub group: String,
        /// The member that commits; empty without membership.
        pub member: String,
        /// The member's epoch; -1 without membership.
        pub epoch: MemberEpoch,
        /// The topics.
        pub topics: Vec<CommitTopic>,
        /// The producer, if the offsets are to take effect with its open transaction.
        pub transaction: Option<TransactionalWriter>,
    }

    /// The offsets of one topic.
    pub struct CommitTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<CommitPartition>,
    }

    /// The offset of one partition.
    pub struct CommitPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// The offset of the next record to read: one after the last that was processed.
        pub offset: Offset,
        /// The leader epoch of the last processed record, or -1.
        pub leader_epoch: LeaderEpoch,
        /// Text chosen by the application, stored with the offset.
        pub metadata: String,
    }

    /// The results, in the order of the request. An offset without an error is as durable as
    /// `__consumer_offsets`, which is synced to disk.
    pub struct CommitOffsetsResponse {
        /// The topics.
        pub topics: Vec<GroupTopicResult>,
    }

    /// The results of one topic.
    pub struct GroupTopicResult {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<GroupPartitionResult>,
    }

    /// The result of one partition.
    pub struct GroupPartitionResult {
        /// The partition.
        pub partition: PartitionIndex,
        /// Why it failed.
        pub error: Option<ApiError>,
    }
}

impl Request for CommitOffsetsRequest {
    const API: Api = Api::CommitOffsets;
    type Response = CommitOffsetsResponse;
}
