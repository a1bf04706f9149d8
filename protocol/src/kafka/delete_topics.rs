//! Deletes topics.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::TopicId;

message! {
    /// Names the topics.
    pub struct DeleteTopicsRequest {
        pub topics: Vec<DeletableTopic> [6+],
        pub topic_names: Vec<String> [0-5],
        pub timeout_ms: i32,
    }

    /// A topic by its name, or by its id if there is no name.
    pub struct DeletableTopic {
        pub name: Option<String>,
        pub topic_id: TopicId,
    }

    /// The result for each topic.
    pub struct DeleteTopicsResponse {
        pub throttle_time_ms: i32 [1+],
        pub responses: Vec<DeletedTopic>,
    }

    /// The result for one topic.
    pub struct DeletedTopic {
        pub name: Option<String> [0+, null 6+],
        pub topic_id: TopicId [6+],
        pub error_code: ErrorCode,
        pub error_message: Option<String> [5+],
    }
}

impl Request for DeleteTopicsRequest {
    const API: ApiKey = ApiKey::DeleteTopics;
    type Response = DeleteTopicsResponse;
}
