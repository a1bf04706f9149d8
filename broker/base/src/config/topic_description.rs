//! Describes the settings of a topic: values, their sources and types.

use std::collections::BTreeMap;

use super::topic::{DURABILITY, TOPIC_KEYS, TopicConfig, TopicKey};
use super::topic_entries::TopicOverrides;
use super::topic_kafka::{FLUSH_MESSAGES, KAFKA_KEYS, KafkaKey};
use super::topic_values::SettingType;

/// The source of a topic setting's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingSource {
    /// It is not set anywhere.
    Default,
    /// The broker's `[topic_defaults]`.
    Broker,
    /// The topic itself.
    Topic,
}

/// The description of one topic setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedSetting {
    pub key: &'static str,
    /// Its value in the format of Kafka's tools.
    pub value: String,
    pub source: SettingSource,
    /// The values that apply if those before them are reset. The last one is the default, unless `value` is.
    pub fallbacks: Vec<(SettingSource, String)>,
    pub kind: SettingType,
    /// The text that explains it.
    pub doc: &'static str,
}

/// All sources of a topic's settings. A later field takes precedence over an earlier one.
#[derive(Clone, Debug, Default)]
pub struct TopicSources {
    /// The broker's `[topic_defaults]`.
    pub broker: TopicOverrides,
    /// Defaults that the topic keeps when those of the broker change.
    pub kept: BTreeMap<String, String>,
    /// The settings that were set for the topic.
    pub own: TopicOverrides,
}

impl TopicSources {
    /// The effective settings.
    pub fn resolve(&self) -> TopicConfig {
        let mut config = TopicConfig::resolve(&self.broker, &self.kept);
        config.apply(&self.own);
        config
    }

    /// All settings with their effective values in normal form, and those that only Kafka has if the topic sets them. Ordered by
    /// name.
    pub fn describe(&self) -> Vec<DescribedSetting> {
        self.describe_with(|key| self.own.contains_key(key.name), &self.own.normalized())
    }

    /// Like [`describe`](Self::describe), with all settings that Kafka 4 lists. The topic's own values are as they were
    /// written, because tools compare them with their files.
    pub fn describe_for_kafka(&self) -> Vec<DescribedSetting> {
        let is_listed = |key: &KafkaKey| key.default.is_some() || self.own.contains_key(key.name);
        self.describe_with(is_listed, &self.own)
    }

    fn describe_with(
        &self,
        is_listed: impl Fn(&KafkaKey) -> bool,
        own: &TopicOverrides,
    ) -> Vec<DescribedSetting> {
        let config = self.resolve();
        let ours = TOPIC_KEYS.iter().map(|key| self.describe_ours(key, &config));
        let kafkas = KAFKA_KEYS.iter().filter(|key| is_listed(key));
        let kafkas = kafkas.map(|key| self.describe_kafkas(key, &config));
        let mut described: Vec<_> = ours.chain(kafkas).collect();
        for setting in &mut described {
            if let Some(value) = own.get(setting.key) {
                setting.value.clone_from(value);
            }
        }
        described.sort_by_key(|setting| setting.key);
        described
    }

    fn describe_ours(&self, key: &TopicKey, config: &TopicConfig) -> DescribedSetting {
        let value = config.text(key.name).unwrap_or_default();
        let of_broker = self.of_broker(key.name).map(|it| (SettingSource::Broker, it.clone()));
        let default = || (SettingSource::Default, (key.default)());
        let (source, fallbacks) = if self.own.contains_key(key.name) {
            (SettingSource::Topic, of_broker.into_iter().chain([default()]).collect())
        } else if of_broker.is_some_and(|(_, of_broker)| of_broker == value) {
            (SettingSource::Broker, vec![default()])
        } else {
            (SettingSource::Default, Vec::new())
        };
        DescribedSetting {
            key: key.name,
            value,
            source,
            fallbacks,
            kind: key.kind,
            doc: key.summary.trim(),
        }
    }

    fn describe_kafkas(&self, key: &KafkaKey, config: &TopicConfig) -> DescribedSetting {
        let mut described = DescribedSetting {
            key: key.name,
            value: key.default.unwrap_or_default().to_owned(),
            source: SettingSource::Default,
            fallbacks: Vec::new(),
            kind: key.kind(),
            doc: key.doc,
        };
        if self.own.contains_key(key.name) {
            described.source = SettingSource::Topic;
            described.fallbacks.extend(key.default.map(|it| (SettingSource::Default, it.into())));
        } else if key.name == FLUSH_MESSAGES {
            described.value = config.durability.flush_messages().to_string();
            if self.of_broker(DURABILITY).is_some() && !self.own.contains_key(DURABILITY) {
                described.source = SettingSource::Broker;
            }
        }
        described
    }

    /// The broker's default, unless the topic keeps another.
    fn of_broker(&self, name: &str) -> Option<&String> {
        self.broker.get(name).filter(|value| self.kept.get(name).is_none_or(|kept| kept == *value))
    }
}
