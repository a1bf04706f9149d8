//! The four requests about delegation tokens, which are short-lived credentials.

use bytes::Bytes;

use super::message::message;
use super::{ApiKey, ErrorCode, Request};

message! {
    /// A user who owns or may renew a token.
    pub struct TokenPrincipal {
        pub principal_type: String,
        pub principal_name: String,
    }

    /// Asks for a new token.
    pub struct CreateDelegationTokenRequest {
        pub owner_principal_type: Option<String> [3+],
        pub owner_principal_name: Option<String> [3+],
        pub renewers: Vec<TokenPrincipal>,
        pub max_lifetime_ms: i64,
    }

    /// The new token.
    pub struct CreateDelegationTokenResponse {
        pub error_code: ErrorCode,
        pub principal_type: String,
        pub principal_name: String,
        pub token_requester_principal_type: String [3+],
        pub token_requester_principal_name: String [3+],
        pub issue_timestamp_ms: i64,
        pub expiry_timestamp_ms: i64,
        pub max_timestamp_ms: i64,
        pub token_id: String,
        pub hmac: Bytes,
        pub throttle_time_ms: i32,
    }

    /// Extends the life of a token.
    pub struct RenewDelegationTokenRequest {
        pub hmac: Bytes,
        pub renew_period_ms: i64,
    }

    /// Shortens the life of a token.
    pub struct ExpireDelegationTokenRequest {
        pub hmac: Bytes,
        pub expiry_time_period_ms: i64,
    }

    /// The time at which the token now expires.
    pub struct TokenExpiryResponse {
        pub error_code: ErrorCode,
        pub expiry_timestamp_ms: i64,
        pub throttle_time_ms: i32,
    }

    /// Asks for the tokens of some owners, or of all.
    pub struct DescribeDelegationTokenRequest {
        pub owners: Option<Vec<TokenPrincipal>>,
    }

    /// The tokens.
    pub struct DescribeDelegationTokenResponse {
        pub error_code: ErrorCode,
        pub tokens: Vec<DescribedToken>,
        pub throttle_time_ms: i32,
    }

    /// One token.
    pub struct DescribedToken {
        pub principal_type: String,
        pub principal_name: String,
        pub token_requester_principal_type: String [3+],
        pub token_requester_principal_name: String [3+],
        pub issue_timestamp: i64,
        pub expiry_timestamp: i64,
        pub max_timestamp: i64,
        pub token_id: String,
        pub hmac: Bytes,
        pub renewers: Vec<TokenPrincipal>,
    }
}

impl Request for CreateDelegationTokenRequest {
    const API: ApiKey = ApiKey::CreateDelegationToken;
    type Response = CreateDelegationTokenResponse;
}

impl Request for RenewDelegationTokenRequest {
    const API: ApiKey = ApiKey::RenewDelegationToken;
    type Response = TokenExpiryResponse;
}

impl Request for ExpireDelegationTokenRequest {
    const API: ApiKey = ApiKey::ExpireDelegationToken;
    type Response = TokenExpiryResponse;
}

impl Request for DescribeDelegationTokenRequest {
    const API: ApiKey = ApiKey::DescribeDelegationToken;
    type Response = DescribeDelegationTokenResponse;
}
