//! A group's committed offsets.

use super::wire::message;
use super::{Api, ApiError, GroupPartitions, Request};
use crate::{LeaderEpoch, MemberEpoch, Offset, PartitionIndex, TimestampMs, TopicId};

message! {
    /// Requests committed offsets. A partition fails with `UnstableOffsets` while a transaction may
    /// change its offset. A member gets the same errors for its epoch as when it commits.
    pub struct FetchOffsetsRequest {
        /// The group.
        pub group: String,
        /// The member that asks; empty without membership.
        pub member: String,
        /// The member's epoch; -1 without membership.
        pub epoch: MemberEpoch,
        /// The partitions; none: all that have an offset.
        pub topics: Option<Vec<GroupPartitions>>,
    }

    /// The offsets, in the order of the request. An unknown group has no offsets, which is no
    /// error. A negative offset that a Kafka client has committed counts as none.
    pub struct FetchOffsetsResponse {
        /// The topics.
        pub topics: Vec<TopicOffsets>,
    }

    /// The offsets of one topic.
    pub struct TopicOffsets {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<PartitionOffset>,
    }

    /// The offset of one partition.
    pub struct PartitionOffset {
        /// The partition.
        pub partition: PartitionIndex,
        /// Why there is no offset.
        pub error: Option<ApiError>,
        /// The committed offset, or -1.
        pub offset: Offset,
        /// The leader epoch of the last processed record, or -1.
        pub leader_epoch: LeaderEpoch,
        /// The commit metadata.
        pub metadata: String,
        /// When it was committed, by the broker's clock, or -1.
        pub commit_time: TimestampMs,
    }
}

impl Request for FetchOffsetsRequest {
    const API: Api = Api::FetchOffsets;
    type Response = FetchOffsetsResponse;
}
