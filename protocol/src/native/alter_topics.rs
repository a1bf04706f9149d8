//! Adds partitions and replicas to topics and changes their settings.

use super::wire::message;
use super::{Api, Request, TopicResult};

message! {
    /// Adds partitions, and changes settings and the replication factor. The changes of one topic
    /// are applied all together or not at all.
    ///
    /// A new factor starts moves, which go on after the response.
    pub struct AlterTopicsRequest {
        /// The topics.
        pub topics: Vec<AlterTopic>,
        /// Check only; change nothing.
        pub validate_only: bool,
    }

    /// The changes to one topic.
    pub struct AlterTopic {
        /// Its name.
        pub name: String,
        /// The new number of partitions; it can only grow.
        pub partitions: Option<i32>,
        /// Settings to change.
        pub configs: Vec<ConfigChange>,
        /// The new number of replicas of each partition. -1 lets it grow with the cluster.
        pub replication_factor: Option<i16>,
    }

    /// One setting to change.
    pub struct ConfigChange {
        /// Its name.
        pub key: String,
        /// Its new value; none resets it to the default.
        pub value: Option<String>,
    }

    /// The results, in the order of the request.
    pub struct AlterTopicsResponse {
        /// The topics.
        pub topics: Vec<TopicResult>,
    }
}

impl AlterTopic {
    /// The replication factor that grows with the cluster.
    pub const AUTOMATIC_FACTOR: i16 = -1;
}

impl Request for AlterTopicsRequest {
    const API: Api = Api::AlterTopics;
    type Response = AlterTopicsResponse;
}
