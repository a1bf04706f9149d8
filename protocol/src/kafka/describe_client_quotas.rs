//! Lists quotas.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::access::QuotaValue;

message! {
    /// A filter for entities.
    pub struct DescribeClientQuotasRequest {
        pub components: Vec<QuotaComponent>,
        /// Whether to leave out entities that have further parts.
        pub strict: bool,
    }

    /// A condition for one part of an entity.
    pub struct QuotaComponent {
        pub entity_type: String,
        /// 0: the name in `match`; 1: the default; 2: any name, and the default.
        pub match_type: i8,
        pub r#match: Option<String>,
    }

    /// The entities with their quotas; null after an error.
    pub struct DescribeClientQuotasResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub entries: Option<Vec<DescribedEntity>>,
    }

    /// The quotas of one entity.
    pub struct DescribedEntity {
        pub entity: Vec<EntityPart>,
        pub values: Vec<DescribedValue>,
    }

    /// One part of an entity; a null name stands for the default.
    pub struct EntityPart {
        pub entity_type: String,
        pub entity_name: Option<String>,
    }

    /// One quota.
    pub struct DescribedValue {
        pub key: String,
        pub value: QuotaValue,
    }
}

impl Request for DescribeClientQuotasRequest {
    const API: ApiKey = ApiKey::DescribeClientQuotas;
    type Response = DescribeClientQuotasResponse;
}
