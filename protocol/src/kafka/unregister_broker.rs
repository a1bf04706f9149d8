//! The removal of a broker from its cluster.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::BrokerId;

message! {
    /// Names the broker.
    pub struct UnregisterBrokerRequest {
        pub broker_id: BrokerId,
    }

    /// Whether the broker was removed.
    pub struct UnregisterBrokerResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
    }
}

impl Request for UnregisterBrokerRequest {
    const API: ApiKey = ApiKey::UnregisterBroker;
    type Response = UnregisterBrokerResponse;
}
