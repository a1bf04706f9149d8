//! Removes access control entries.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};

message! {
    /// The filters; each succeeds or fails on its own.
    pub struct DeleteAclsRequest {
        pub filters: Vec<DeleteAclsFilter>,
    }

    /// A filter; null matches everything.
    pub struct DeleteAclsFilter {
        pub resource_type_filter: i8,
        pub resource_name_filter: Option<String>,
        pub pattern_type_filter: i8 [1+] = 3,
        pub principal_filter: Option<String>,
        pub host_filter: Option<String>,
        pub operation: i8,
        pub permission_type: i8,
    }

    /// The results, in the order of the request.
    pub struct DeleteAclsResponse {
        pub throttle_time_ms: i32,
        pub filter_results: Vec<DeleteAclsFilterResult>,
    }

    /// The result for one filter.
    pub struct DeleteAclsFilterResult {
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub matching_acls: Vec<DeletedAcl>,
    }

    /// An entry that a filter has matched.
    pub struct DeletedAcl {
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub resource_type: i8,
        pub resource_name: String,
        pub pattern_type: i8 [1+] = 3,
        pub principal: String,
        pub host: String,
        pub operation: i8,
        pub permission_type: i8,
    }
}

impl Request for DeleteAclsRequest {
    const API: ApiKey = ApiKey::DeleteAcls;
    type Response = DeleteAclsResponse;
}
