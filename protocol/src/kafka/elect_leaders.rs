//! Elections that an operator requests.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::PartitionIndex;

message! {
    /// Asks for one kind of election.
    pub struct ElectLeadersRequest {
        /// 0: the preferred replica, 1: any live replica of a partition without a leader.
        pub election_type: i8 [1+],
        /// Null: all partitions that need the election.
        pub topic_partitions: Option<Vec<ElectionTopic>>,
        pub timeout_ms: i32 = 60_000,
    }

    /// The partitions of one topic.
    pub struct ElectionTopic {
        pub topic: String,
        pub partitions: Vec<PartitionIndex>,
    }

    /// The result for each partition.
    pub struct ElectLeadersResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode [1+],
        pub replica_election_results: Vec<ElectedTopic>,
    }

    /// The results in one topic.
    pub struct ElectedTopic {
        pub topic: String,
        pub partition_result: Vec<ElectedPartition>,
    }

    /// The result of one election.
    pub struct ElectedPartition {
        pub partition_id: PartitionIndex,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
    }
}

impl Request for ElectLeadersRequest {
    const API: ApiKey = ApiKey::ElectLeaders;
    type Response = ElectLeadersResponse;
}
