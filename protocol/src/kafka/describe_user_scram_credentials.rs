//! Lists the users that have a password.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};

message! {
    /// The users; null or an empty list stands for all.
    pub struct DescribeUserScramCredentialsRequest {
        pub users: Option<Vec<UserName>>,
    }

    /// One user.
    pub struct UserName {
        pub name: String,
    }

    /// One result for each user.
    pub struct DescribeUserScramCredentialsResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub results: Vec<UserCredentials>,
    }

    /// The credentials of one user.
    pub struct UserCredentials {
        pub user: String,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub credential_infos: Vec<CredentialInfo>,
    }

    /// The public part of a credential.
    pub struct CredentialInfo {
        pub mechanism: i8,
        pub iterations: i32,
    }
}

impl Request for DescribeUserScramCredentialsRequest {
    const API: ApiKey = ApiKey::DescribeUserScramCredentials;
    type Response = DescribeUserScramCredentialsResponse;
}
