//! Commits or aborts a transaction.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{ProducerEpoch, ProducerId};

message! {
    /// Ends the open transaction. From version 5 on, it also raises the producer's epoch.
    pub struct EndTxnRequest {
        pub transactional_id: String,
        pub producer_id: ProducerId,
        pub producer_epoch: ProducerEpoch,
        /// False for an abort.
        pub committed: bool,
    }

    /// The result, with the producer id and the epoch for the next transaction.
    pub struct EndTxnResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub producer_id: ProducerId [5+] = -1,
        pub producer_epoch: ProducerEpoch [5+] = -1,
    }
}

impl Request for EndTxnRequest {
    const API: ApiKey = ApiKey::EndTxn;
    type Response = EndTxnResponse;
}
