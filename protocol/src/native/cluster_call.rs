//! Calls between brokers: heartbeats, forwarded requests, metadata, and messages between voters.
//!
//! The bodies are opaque here; their format depends on the version of the cluster's metadata.

use bytes::Bytes;

use super::wire::message;
use super::{Api, Request};

/// The maximum body size of a call or its response, in bytes.
pub const CLUSTER_CALL_BYTES_MAX: usize = 16 * 1024 * 1024;

message! {
    /// A heartbeat, a forwarded request, a question about metadata, or a message between voters.
    /// The form of the bodies depends on the metadata version.
    ///
    /// Call 30 (*announce*) carries the caller's broker id and endpoints, and reply 30 a list of
    /// broker ids with their endpoints. It is sent on a connection for joining, which a broker
    /// answers before it is registered.
    ///
    /// Call 11 (*measure loss*) has no fields. Reply 15 carries a list of broker ids, each with the
    /// percentage (`u32`) of round trips to that broker that lost a packet.
    pub struct ClusterCallRequest {
        /// The call, at most 16 MiB.
        pub body: Bytes,
    }

    /// The response of the other broker.
    pub struct ClusterCallResponse {
        /// The reply, at most 16 MiB.
        pub body: Bytes,
    }
}

impl Request for ClusterCallRequest {
    const API: Api = Api::ClusterCall;
    type Response = ClusterCallResponse;
}
