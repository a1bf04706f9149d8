//! Calls between brokers: permits, markers and orphans of transactions; saves and dead letters of
//! queues; the schemas of validated topics.
//!
//! The bodies are opaque here.

use bytes::Bytes;

use super::wire::message;
use super::{Api, Request};

message! {
    /// Calls a shard on another broker, or a participant of a shard's transaction.
    ///
    /// A call and its reply begin with the same `u8`, their kind. A *pair* is a producer id (`i64`)
    /// with an epoch (`i16`), and a *participant* is a topic id with a partition (`i32`). A refusal
    /// is an error in the response header.
    ///
    /// Kind 1, *permit*, has the transactional id (`text`), a pair, whether to enlist (`bool`), and
    /// a list of participants. The reply is the transaction's number (`i32`).
    ///
    /// Kind 2, *write markers*, has the sending shard and its leader epoch (`i32` each), a pair,
    /// the number (`i32`), whether it commits (`bool`), and a list of participants. The reply lists
    /// each participant that has committed the marker, with the producer's last number (`i32`) and
    /// epoch (`i16`) there.
    ///
    /// Kind 3, *check orphans*, has a list of shards (`i32`), and a list of producer ids (`i64`)
    /// with a participant each. The reply is a list of `bool`: whether any of the shards knows that
    /// transaction.
    ///
    /// Kinds 4 to 7 serve queues: saves, dead letters, the topics of a group, and waking a leader.
    /// `broker/service/src/coordinator/messages.rs` declares their fields.
    ///
    /// Kind 8, *list schemas*, asks the leader of `_schemas` for the ids of the schemas that topics
    /// accept. `broker/registry/src/validation/listing.rs` declares its fields.
    ///
    /// Kind 9, *list queue starts*, has a list of shards (`i32`). The reply lists their queues: the
    /// name, the milliseconds until the queue counts as abandoned (`u64`), and a list of
    /// participants, each with its start offset (`i64`). It needs metadata version 9.
    ///
    /// Kind 10, *find read offsets*, has a list of shards (`i32`), the name of a group, and a list
    /// of participants. For each shard, the reply lists those that another group reads, each with
    /// the offset (`i64`) at which the furthest group has stopped, or the largest `i64` if a group
    /// may have gone further. It needs metadata version 9.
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
