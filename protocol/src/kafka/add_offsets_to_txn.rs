//! Adds a group to a transaction, for producers whose offset commits do not add it.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{ProducerEpoch, ProducerId};

message! {
    /// Names the group whose offsets the transaction is going to commit.
    pub struct AddOffsetsToTxnRequest {
        pub transactional_id: String,
        pub producer_id: ProducerId,
        pub producer_epoch: ProducerEpoch,
        pub group_id: String,
    }

    /// Whether the group was added.
    pub struct AddOffsetsToTxnResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
    }
}

impl Request for AddOffsetsToTxnRequest {
    const API: ApiKey = ApiKey::AddOffsetsToTxn;
    type Response = AddOffsetsToTxnResponse;
}
