//! Adds access control entries.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};

message! {
    /// The entries; each succeeds or fails on its own.
    pub struct CreateAclsRequest {
        pub creations: Vec<AclCreation>,
    }

    /// One entry.
    pub struct AclCreation {
        pub resource_type: i8,
        pub resource_name: String,
        pub resource_pattern_type: i8 [1+] = 3,
        pub principal: String,
        pub host: String,
        pub operation: i8,
        pub permission_type: i8,
    }

    /// The results, in the order of the request.
    pub struct CreateAclsResponse {
        pub throttle_time_ms: i32,
        pub results: Vec<AclCreationResult>,
    }

    /// The result for one entry.
    pub struct AclCreationResult {
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
    }
}

impl Request for CreateAclsRequest {
    const API: ApiKey = ApiKey::CreateAcls;
    type Response = CreateAclsResponse;
}
