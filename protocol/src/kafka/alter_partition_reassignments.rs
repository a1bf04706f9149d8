//! Moves of partitions to other brokers.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{BrokerId, PartitionIndex};

message! {
    /// Starts or cancels moves.
    pub struct AlterPartitionReassignmentsRequest {
        pub timeout_ms: i32 = 60_000,
        pub allow_replication_factor_change: bool [1+] = true,
        pub topics: Vec<ReassignableTopic>,
    }

    /// The moves in one topic.
    pub struct ReassignableTopic {
        pub name: String,
        pub partitions: Vec<ReassignablePartition>,
    }

    /// The move of one partition.
    pub struct ReassignablePartition {
        pub partition_index: PartitionIndex,
        /// The brokers that it is to have; null cancels its move.
        pub replicas: Option<Vec<BrokerId>>,
    }

    /// The result for each partition.
    pub struct AlterPartitionReassignmentsResponse {
        pub throttle_time_ms: i32,
        /// As in the request.
        pub allow_replication_factor_change: bool [1+] = true,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub responses: Vec<ReassignedTopic>,
    }

    /// The results in one topic.
    pub struct ReassignedTopic {
        pub name: String,
        pub partitions: Vec<ReassignedPartition>,
    }

    /// Whether the move has started, or was cancelled.
    pub struct ReassignedPartition {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
    }
}

impl Request for AlterPartitionReassignmentsRequest {
    const API: ApiKey = ApiKey::AlterPartitionReassignments;
    type Response = AlterPartitionReassignmentsResponse;
}
