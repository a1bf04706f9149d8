//! Looks up offsets by time.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{BrokerId, LeaderEpoch, Offset, PartitionIndex};

message! {
    /// Looks up one offset in each partition.
    pub struct ListOffsetsRequest {
        /// -1 for consumers.
        pub replica_id: BrokerId,
        /// 0: all records, 1: only those of committed transactions.
        pub isolation_level: i8 [2+],
        pub topics: Vec<ListOffsetsTopic>,
        pub timeout_ms: i32 [10+],
    }

    /// The lookups in one topic.
    pub struct ListOffsetsTopic {
        pub name: String,
        pub partitions: Vec<ListOffsetsPartition>,
    }

    /// The lookup in one partition.
    pub struct ListOffsetsPartition {
        pub partition_index: PartitionIndex,
        pub current_leader_epoch: LeaderEpoch [4+] = -1,
        /// The first record at or after this time, or one of: -1 log end, -2 log start, -3 record
        /// with the largest timestamp, -4 start of the local log, -5 and -6 for tiered storage.
        pub timestamp: i64,
        /// Ignored: a response has at most one offset.
        pub max_num_offsets: i32 [0-0] = 1,
    }

    /// The offsets.
    pub struct ListOffsetsResponse {
        pub throttle_time_ms: i32 [2+],
        pub topics: Vec<ListedTopic>,
    }

    /// The offsets of one topic.
    pub struct ListedTopic {
        pub name: String,
        pub partitions: Vec<ListedPartition>,
    }

    /// The offset in one partition.
    pub struct ListedPartition {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
        /// Empty if there is no such record.
        pub old_style_offsets: Vec<Offset> [0-0],
        /// -1 for the ends of the log.
        pub timestamp: i64 [1+] = -1,
        /// -1 if there is no such record.
        pub offset: Offset [1+] = -1,
        pub leader_epoch: LeaderEpoch [4+] = -1,
    }
}

impl Request for ListOffsetsRequest {
    const API: ApiKey = ApiKey::ListOffsets;
    type Response = ListOffsetsResponse;
}
