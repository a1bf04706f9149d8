//! Lists the resources that have settings.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};

message! {
    /// Asks for resources by type. Version 0 asks for subscriptions to metrics of clients.
    pub struct ListConfigResourcesRequest {
        /// 2: topics, 4: brokers, 8: their loggers, 16: subscriptions to metrics of clients, 32:
        /// groups. Empty: all types.
        pub resource_types: Vec<i8> [1+],
    }

    /// The resources.
    pub struct ListConfigResourcesResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub config_resources: Vec<ConfigResource>,
    }

    /// One resource.
    pub struct ConfigResource {
        pub resource_name: String,
        pub resource_type: i8 [1+] = 16,
    }
}

impl Request for ListConfigResourcesRequest {
    const API: ApiKey = ApiKey::ListConfigResources;
    type Response = ListConfigResourcesResponse;
}
