//! Changes of the levels of a cluster's features.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};

message! {
    /// Sets levels.
    pub struct UpdateFeaturesRequest {
        pub timeout_ms: i32 = 60_000,
        pub feature_updates: Vec<FeatureUpdate>,
        pub validate_only: bool [1+],
    }

    /// The wanted level of one feature.
    pub struct FeatureUpdate {
        pub feature: String,
        /// Below 1: the feature is to be disabled.
        pub max_version_level: i16,
        pub allow_downgrade: bool [0-0],
        /// 1: an upgrade, 2: a downgrade without loss, 3: any downgrade.
        pub upgrade_type: i8 [1+] = 1,
    }

    /// The result of the whole request.
    pub struct UpdateFeaturesResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub results: Vec<UpdatedFeature> [0-1],
    }

    /// The result for one feature.
    pub struct UpdatedFeature {
        pub feature: String,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
    }
}

impl Request for UpdateFeaturesRequest {
    const API: ApiKey = ApiKey::UpdateFeatures;
    type Response = UpdateFeaturesResponse;
}
