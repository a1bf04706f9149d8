//! One round of SASL authentication.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::access::Secret;

message! {
    /// The bytes of the client.
    pub struct SaslAuthenticateRequest {
        pub auth_bytes: Secret,
    }

    /// The bytes of the broker.
    pub struct SaslAuthenticateResponse {
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub auth_bytes: Secret,
        pub session_lifetime_ms: i64 [1+],
    }
}

impl Request for SaslAuthenticateRequest {
    const API: ApiKey = ApiKey::SaslAuthenticate;
    type Response = SaslAuthenticateResponse;
}
