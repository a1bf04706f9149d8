//! The state of transactional ids.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{PartitionIndex, ProducerEpoch, ProducerId, TimestampMs};

message! {
    /// Names the transactional ids.
    pub struct DescribeTransactionsRequest {
        pub transactional_ids: Vec<String>,
    }

    /// The state of each transactional id.
    pub struct DescribeTransactionsResponse {
        pub throttle_time_ms: i32,
        pub transaction_states: Vec<DescribedTransaction>,
    }

    /// The state of one transactional id.
    pub struct DescribedTransaction {
        pub error_code: ErrorCode,
        pub transactional_id: String,
        pub transaction_state: String,
        pub transaction_timeout_ms: i32,
        /// -1 without an open transaction.
        pub transaction_start_time_ms: TimestampMs,
        pub producer_id: ProducerId,
        pub producer_epoch: ProducerEpoch,
        /// The partitions of the open transaction, or those that still lack their marker.
        pub topics: Vec<TransactionTopic>,
    }

    /// The partitions of one topic.
    pub struct TransactionTopic {
        pub topic: String,
        pub partitions: Vec<PartitionIndex>,
    }
}

impl Request for DescribeTransactionsRequest {
    const API: ApiKey = ApiKey::DescribeTransactions;
    type Response = DescribeTransactionsResponse;
}
