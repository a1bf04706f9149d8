//! Lists access control entries.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};

message! {
    /// A filter; null matches everything.
    pub struct DescribeAclsRequest {
        pub resource_type_filter: i8,
        pub resource_name_filter: Option<String>,
        pub pattern_type_filter: i8 [1+] = 3,
        pub principal_filter: Option<String>,
        pub host_filter: Option<String>,
        pub operation: i8,
        pub permission_type: i8,
    }

    /// The entries by resource.
    pub struct DescribeAclsResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub resources: Vec<AclResource>,
    }

    /// The entries of one resource.
    pub struct AclResource {
        pub resource_type: i8,
        pub resource_name: String,
        pub pattern_type: i8 [1+] = 3,
        pub acls: Vec<AclDescription>,
    }

    /// One entry.
    pub struct AclDescription {
        pub principal: String,
        pub host: String,
        pub operation: i8,
        pub permission_type: i8,
    }
}

impl Request for DescribeAclsRequest {
    const API: ApiKey = ApiKey::DescribeAcls;
    type Response = DescribeAclsResponse;
    // kafka-go sends the empty list of tagged fields twice, which Kafka ignores.
    const EXTRA_BYTES_MAX: usize = 1;
}
