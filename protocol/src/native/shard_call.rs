//! Calls between brokers: permits, markers and orphans of transactions; saves and dead letters of
//! queues.
//!
//! The bodies are opaque here. Brokers send them from metadata version 4 on.

use bytes::Bytes;

use super::wire::message;
use super::{Api, Request};

message! {
    /// Calls a shard on another broker, or a participant of a shard's transaction.
    pub struct ShardCallRequest {
        /// The call.
        pub body: Bytes,
    }

    /// The response of the other broker.
    pub struct ShardCallResponse {
        /// The reply.
        pub body: Bytes,
    }
}

impl Request for ShardCallRequest {
    const API: Api = Api::ShardCall;
    type Response = ShardCallResponse;
}
