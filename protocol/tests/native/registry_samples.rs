//! The values in the test vectors of the schema registry's messages, repeated in Rust.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{
    ApiError, CallRegistryRequest, CallRegistryResponse, RegistryLeader,
};

pub(crate) fn call_registry() -> (CallRegistryRequest, CallRegistryResponse) {
    (
        CallRegistryRequest {
            method: "PUT".into(),
            path: "/mode".into(),
            body: r#"{"mode":"IMPORT"}"#.into(),
        },
        CallRegistryResponse {
            status: 500,
            body: r#"{"error_code":50004,"message":"no"}"#.into(),
            error: Some(ApiError::new(ErrorCode::NotLeader, "no")),
            leader: Some(RegistryLeader { host: "b2".into(), port: 9092 }),
        },
    )
}
