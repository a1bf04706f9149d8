//! The end offsets of leader epochs.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{BrokerId, LeaderEpoch, Offset, PartitionIndex};

message! {
    /// Asks where epochs end, to find out where a log was truncated.
    pub struct OffsetForLeaderEpochRequest {
        /// -1 for consumers, -2 for tools.
        pub replica_id: BrokerId [3+] = -2,
        pub topics: Vec<EpochTopic>,
    }

    /// The partitions of one topic.
    pub struct EpochTopic {
        pub topic: String,
        pub partitions: Vec<EpochPartition>,
    }

    /// The epoch of interest in one partition.
    pub struct EpochPartition {
        pub partition: PartitionIndex,
        /// The epoch that the client knows, or -1.
        pub current_leader_epoch: LeaderEpoch [2+] = -1,
        pub leader_epoch: LeaderEpoch,
    }

    /// The end offsets.
    pub struct OffsetForLeaderEpochResponse {
        pub throttle_time_ms: i32 [2+],
        pub topics: Vec<EpochTopicResult>,
    }

    /// The results of one topic.
    pub struct EpochTopicResult {
        pub topic: String,
        pub partitions: Vec<EpochEndOffset>,
    }

    /// The largest epoch up to the one asked for, and where it ends.
    pub struct EpochEndOffset {
        pub error_code: ErrorCode,
        pub partition: PartitionIndex,
        pub leader_epoch: LeaderEpoch [1+] = -1,
        pub end_offset: Offset = -1,
    }
}

impl Request for OffsetForLeaderEpochRequest {
    const API: ApiKey = ApiKey::OffsetForLeaderEpoch;
    type Response = OffsetForLeaderEpochResponse;
}
