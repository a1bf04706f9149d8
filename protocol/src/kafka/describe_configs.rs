//! The settings of topics and brokers.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};

message! {
    /// Names the resources.
    pub struct DescribeConfigsRequest {
        pub resources: Vec<DescribeConfigsResource>,
        pub include_synonyms: bool [1+],
        pub include_documentation: bool [3+],
    }

    /// A topic or broker.
    pub struct DescribeConfigsResource {
        /// 2: topic, 4: broker.
        pub resource_type: i8,
        pub resource_name: String,
        /// Null: all.
        pub configuration_keys: Option<Vec<String>>,
    }

    /// The settings of each resource.
    pub struct DescribeConfigsResponse {
        pub throttle_time_ms: i32,
        pub results: Vec<DescribedResource>,
    }

    /// The settings of one resource.
    pub struct DescribedResource {
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub resource_type: i8,
        pub resource_name: String,
        pub configs: Vec<DescribedConfig>,
    }

    /// One setting.
    pub struct DescribedConfig {
        pub name: String,
        pub value: Option<String>,
        pub read_only: bool,
        pub is_default: bool [0-0],
        /// 1: topic, 2: broker, 3: default of all brokers, 4: static, 5: default.
        pub config_source: i8 [1+] = -1,
        pub is_sensitive: bool,
        pub synonyms: Vec<ConfigSynonym> [1+],
        /// 1: bool, 2: string, 3: int, 4: short, 5: long, 6: double, 7: list, 8: class,
        /// 9: password.
        pub config_type: i8 [3+],
        pub documentation: Option<String> [3+],
    }

    /// A value that applies if those before it are reset.
    pub struct ConfigSynonym {
        pub name: String,
        pub value: Option<String>,
        /// As `config_source`.
        pub source: i8,
    }
}

impl Request for DescribeConfigsRequest {
    const API: ApiKey = ApiKey::DescribeConfigs;
    type Response = DescribeConfigsResponse;
}
