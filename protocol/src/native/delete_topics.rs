//! Deletes topics.

use super::wire::message;
use super::{Api, ApiError, Request};

message! {
    /// Requests the deletion of topics and their records; each succeeds or fails on its own. A
    /// later topic of the same name has another id. A topic whose `trash.ms` is not 0 can be
    /// restored for a while.
    pub struct DeleteTopicsRequest {
        /// Their names.
        pub names: Vec<String>,
    }

    /// The results, in the order of the request.
    ///
    /// The responding broker no longer serves the partitions. The other brokers follow shortly
    /// after; records that they acknowledge until then are deleted, too.
    pub struct DeleteTopicsResponse {
        /// The topics.
        pub topics: Vec<TopicResult>,
    }

    /// The result for one topic.
    pub struct TopicResult {
        /// Its name.
        pub name: String,
        /// Why it failed.
        pub error: Option<ApiError>,
    }
}

impl Request for DeleteTopicsRequest {
    const API: Api = Api::DeleteTopics;
    type Response = DeleteTopicsResponse;
}
