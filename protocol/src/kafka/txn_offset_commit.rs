//! Commits a group's offsets as part of a transaction.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId};

message! {
    /// Stores offsets that take effect when the transaction commits. From version 5 on, it also
    /// adds the group to the transaction.
    pub struct TxnOffsetCommitRequest {
        pub transactional_id: String,
        pub group_id: String,
        pub producer_id: ProducerId,
        pub producer_epoch: ProducerEpoch,
        /// The generation or the member epoch; -1 from outside of the group.
        pub generation_id_or_member_epoch: i32 [3+] = -1,
        pub member_id: String [3+],
        pub group_instance_id: Option<String> [3+],
        pub topics: Vec<TxnCommitTopic>,
    }

    /// The offsets of one topic.
    pub struct TxnCommitTopic {
        pub name: String,
        pub partitions: Vec<TxnCommitPartition>,
    }

    /// The offset of one partition.
    pub struct TxnCommitPartition {
        pub partition_index: PartitionIndex,
        pub committed_offset: Offset,
        /// The epoch of the last processed record, or -1.
        pub committed_leader_epoch: LeaderEpoch [2+] = -1,
        pub committed_metadata: Option<String>,
    }

    /// The result for each partition.
    pub struct TxnOffsetCommitResponse {
        pub throttle_time_ms: i32,
        pub topics: Vec<TxnCommittedTopic>,
    }

    /// The results of one topic.
    pub struct TxnCommittedTopic {
        pub name: String,
        pub partitions: Vec<TxnCommittedPartition>,
    }

    /// The result of one partition.
    pub struct TxnCommittedPartition {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
    }
}

impl Request for TxnOffsetCommitRequest {
    const API: ApiKey = ApiKey::TxnOffsetCommit;
    type Response = TxnOffsetCommitResponse;
}
