//! Sets and removes quotas.

use super::describe_client_quotas::EntityPart;
use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::access::QuotaValue;

message! {
    /// The changes; those of one entity succeed or fail together.
    pub struct AlterClientQuotasRequest {
        pub entries: Vec<AlterEntity>,
        pub validate_only: bool,
    }

    /// The changes to one entity.
    pub struct AlterEntity {
        pub entity: Vec<EntityPart>,
        pub ops: Vec<QuotaChange>,
    }

    /// Sets or removes one quota.
    pub struct QuotaChange {
        pub key: String,
        pub value: QuotaValue,
        pub remove: bool,
    }

    /// The results.
    pub struct AlterClientQuotasResponse {
        pub throttle_time_ms: i32,
        pub entries: Vec<AlteredEntity>,
    }

    /// The result for one entity.
    pub struct AlteredEntity {
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub entity: Vec<EntityPart>,
    }
}

impl Request for AlterClientQuotasRequest {
    const API: ApiKey = ApiKey::AlterClientQuotas;
    type Response = AlterClientQuotasResponse;
}
