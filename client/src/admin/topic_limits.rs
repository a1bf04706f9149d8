//! The rules that apply to a topic, and its stop for lack of space.

use thalweg_protocol::native::{
    ConfigEntry, DescribeTopicLimitsRequest, DescribeTopicLimitsResponse,
};

use super::Admin;
use crate::error::AdminError;

/// The rules and the stop of a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicLimits {
    /// The cluster's rules for its name, such as `space_limit.team-a.*=200GiB`.
    pub rules: Vec<String>,
    /// Why partitions of the topic take no records, with the remedy. `None` unless it floods a disk
    /// or has reached a limit of bytes.
    pub stop: Option<String>,
    /// Only if the topic does not exist: for each default that a rule forbids, the name of the
    /// setting and the nearest value that the rules allow.
    pub creation_configs: Vec<(String, String)>,
    /// Only if the topic does not exist: the settings that an automatic creation takes from its
    /// namesake in the trash. Brokers of release 0.6.0 leave this and the following lists empty.
    pub inherited_configs: Vec<(String, String)>,
    /// The value that each setting has if the topic does not set it.
    pub defaults: Vec<(String, String)>,
    /// The value that each setting has if neither the topic nor the cluster sets it.
    pub broker_defaults: Vec<(String, String)>,
}

impl Admin {
    /// The limits of a topic, which need not exist. Needs only the right to describe that topic.
    pub async fn topic_limits(&self, topic: &str) -> Result<TopicLimits, AdminError> {
        let request = DescribeTopicLimitsRequest { topic: topic.to_owned() };
        let pairs = |entries: Vec<ConfigEntry>| -> Vec<(String, String)> {
            entries.into_iter().map(|entry| (entry.key, entry.value)).collect()
        };
        let limits = |response: DescribeTopicLimitsResponse, _| {
            Ok(TopicLimits {
                rules: response.rules,
                stop: response.stop,
                creation_configs: pairs(response.creation_configs),
                inherited_configs: pairs(response.inherited_configs),
                defaults: pairs(response.defaults),
                broker_defaults: pairs(response.broker_defaults),
            })
        };
        self.router
            .ask_cluster("describe the limits of a topic", self.any(), &request, limits)
            .await
    }
}
