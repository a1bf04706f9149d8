//! The transactional ids that a broker coordinates.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::ProducerId;

message! {
    /// Lists the ids that pass all filters. An empty filter passes every id.
    pub struct ListTransactionsRequest {
        pub state_filters: Vec<String>,
        pub producer_id_filters: Vec<ProducerId>,
        /// Only transactions that have run for more milliseconds; negative for all.
        pub duration_filter: i64 [1+] = -1,
        /// A regular expression for the whole id.
        pub transactional_id_pattern: Option<String> [2+],
    }

    /// The transactional ids.
    pub struct ListTransactionsResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        /// The state filters that name no state.
        pub unknown_state_filters: Vec<String>,
        pub transaction_states: Vec<ListedTransaction>,
    }

    /// One transactional id.
    pub struct ListedTransaction {
        pub transactional_id: String,
        pub producer_id: ProducerId,
        pub transaction_state: String,
    }
}

impl Request for ListTransactionsRequest {
    const API: ApiKey = ApiKey::ListTransactions;
    type Response = ListTransactionsResponse;
}
