//! Deletes the state of a share group in whole topics.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::TopicId;

message! {
    /// Names the topics.
    pub struct DeleteShareGroupOffsetsRequest {
        pub group_id: String,
        pub topics: Vec<DeleteShareTopic>,
    }

    /// One topic.
    pub struct DeleteShareTopic {
        pub topic_name: String,
    }

    /// The result for each topic.
    pub struct DeleteShareGroupOffsetsResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub responses: Vec<DeletedShareTopic>,
    }

    /// The result of one topic.
    pub struct DeletedShareTopic {
        pub topic_name: String,
        pub topic_id: TopicId,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
    }
}

impl Request for DeleteShareGroupOffsetsRequest {
    const API: ApiKey = ApiKey::DeleteShareGroupOffsets;
    type Response = DeleteShareGroupOffsetsResponse;
}
