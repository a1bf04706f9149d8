//! The rules that apply to a topic, and whether it is stopped for lack of space.

use super::wire::message;
use super::{Api, ConfigEntry, Request};

message! {
    /// Asks any broker what limits a topic. The topic need not exist.
    ///
    /// Needs the right `describe` on the topic.
    pub struct DescribeTopicLimitsRequest {
        /// The topic's name.
        pub topic: String,
    }

    /// The limits of the topic.
    pub struct DescribeTopicLimitsResponse {
        /// The cluster's rules for its name, each as `NAME=VALUE`.
        pub rules: Vec<String>,
        /// Why partitions of the topic take no records, with the remedy.
        pub stop: Option<String>,
        /// Only if the topic does not exist: for each default that a rule forbids, the nearest
        /// value that the rules allow.
        pub creation_configs: Vec<ConfigEntry>,
        /// Only if the topic does not exist: the settings that an automatic creation takes from
        /// its namesake in the trash.
        pub inherited_configs: Vec<ConfigEntry> where version >= 1,
        /// The value that each setting has if the topic does not set it.
        pub defaults: Vec<ConfigEntry> where version >= 1,
        /// The value that each setting has if neither the topic nor the cluster sets it.
        pub broker_defaults: Vec<ConfigEntry> where version >= 1,
    }
}

impl Request for DescribeTopicLimitsRequest {
    const API: Api = Api::DescribeTopicLimits;
    type Response = DescribeTopicLimitsResponse;
}
