//! Sets and removes the credentials of users.

use bytes::Bytes;

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::access::Secret;

message! {
    /// The changes; those of one user succeed or fail together.
    pub struct AlterUserScramCredentialsRequest {
        pub deletions: Vec<CredentialDeletion>,
        pub upsertions: Vec<CredentialUpsertion>,
    }

    /// Removes one credential.
    pub struct CredentialDeletion {
        pub name: String,
        pub mechanism: i8,
    }

    /// Adds or replaces one credential.
    pub struct CredentialUpsertion {
        pub name: String,
        pub mechanism: i8,
        pub iterations: i32,
        pub salt: Bytes,
        pub salted_password: Secret,
    }

    /// One result for each user.
    pub struct AlterUserScramCredentialsResponse {
        pub throttle_time_ms: i32,
        pub results: Vec<AlteredUser>,
    }

    /// The result for one user.
    pub struct AlteredUser {
        pub user: String,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
    }
}

impl Request for AlterUserScramCredentialsRequest {
    const API: ApiKey = ApiKey::AlterUserScramCredentials;
    type Response = AlterUserScramCredentialsResponse;
    // librdkafka sends one byte after the tagged fields, which Kafka ignores.
    const EXTRA_BYTES_MAX: usize = 1;
}
