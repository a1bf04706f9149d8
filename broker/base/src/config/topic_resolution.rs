//! Combines a topic's settings with the broker's defaults, and checks the result.

use std::collections::BTreeMap;

use super::broker::BrokerConfig;
use super::error::TopicConfigError;
use super::topic::{TopicConfig, TopicFacts};
use super::topic_entries::TopicOverrides;

impl TopicConfig {
    /// The effective settings of a topic: its own, or the broker's, or the defaults. Never fails, so that topics of
    /// other releases can always be opened.
    pub fn resolve(broker: &TopicOverrides, own: &BTreeMap<String, String>) -> Self {
        let mut config = Self::default();
        config.overlay(broker);
        config.overlay(own);
        config
    }

    /// Checks the settings in a request for a topic: names, values, and their combination.
    pub fn check_entries(
        broker: &BrokerConfig,
        own: &BTreeMap<String, String>,
        replication_factor: Option<i32>,
    ) -> Result<(), TopicConfigError> {
        let entries = own.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let own = TopicOverrides::from_entries(entries)?;
        let frame_bytes_max = broker.limits.frame_bytes_max.bytes();
        Self::resolve(&broker.topic_defaults, &own)
            .check(&TopicFacts { replication_factor, frame_bytes_max })
    }

    /// Checks that the settings are compatible with each other and with the broker. Called before a topic is created or
    /// changed.
    pub fn check(&self, facts: &TopicFacts) -> Result<(), TopicConfigError> {
        super::validate::topic(self, facts)
    }
}
