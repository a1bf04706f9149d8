//! Creates a queue, or resets its start offsets.

use super::wire::message;
use super::{Api, CommitTopic, GroupTopicResult, Request};

message! {
    /// Creates a queue, turns a group without members into a queue, or resets a queue. Send it to
    /// the coordinator. Each partition succeeds or fails on its own.
    ///
    /// Needs the right `read` on the group and on the topics.
    pub struct StartQueueRequest {
        /// The queue.
        pub group: String,
        /// Whether to replace the offsets and the state of an existing queue without members.
        /// Otherwise the group is created or turned into a queue, and keeps the offsets that it
        /// has.
        pub is_reset: bool,
        /// The start offsets.
        pub topics: Vec<CommitTopic>,
    }

    /// The results, in the order of the request.
    pub struct StartQueueResponse {
        /// The topics.
        pub topics: Vec<GroupTopicResult>,
    }
}

impl Request for StartQueueRequest {
    const API: Api = Api::StartQueue;
    type Response = StartQueueResponse;
}
