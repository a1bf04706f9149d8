//! Describes the settings of a topic: values, their sources and types.

use std::collections::BTreeMap;

use super::topic::{TOPIC_KEYS, TopicConfig, TopicKey};
use super::topic_entries::TopicOverrides;
use super::topic_kafka::{Class, KAFKA_KEYS, KafkaKey};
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
    pub doc: String,
}

impl TopicConfig {
    /// All settings with values and sources, and those that only Kafka has if the topic sets them. Ordered by name.
    pub fn describe(
        broker: &TopicOverrides,
        own: &BTreeMap<String, String>,
    ) -> Vec<DescribedSetting> {
        let mut described = Self::describe_with_kafkas(broker, own);
        let is_ours = |name| TOPIC_KEYS.iter().any(|key| key.name == name);
        described.retain(|setting| is_ours(setting.key) || own.contains_key(setting.key));
        described
    }

    /// Like [`describe`](Self::describe), with all settings that only Kafka has.
    pub fn describe_with_kafkas(
        broker: &TopicOverrides,
        own: &BTreeMap<String, String>,
    ) -> Vec<DescribedSetting> {
        let config = Self::resolve(broker, own);
        let ours = TOPIC_KEYS.iter().map(|key| describe_ours(key, &config, broker, own));
        let mut described: Vec<_> = ours.collect();
        let kafkas = KAFKA_KEYS.iter().map(|key| describe_kafkas(key, &described, own));
        let kafkas: Vec<_> = kafkas.collect();
        described.extend(kafkas);
        described.sort_by_key(|setting| setting.key);
        described
    }
}

fn describe_ours(
    key: &TopicKey,
    config: &TopicConfig,
    broker: &TopicOverrides,
    own: &BTreeMap<String, String>,
) -> DescribedSetting {
    let of_broker = broker.get(key.name).map(|value| (SettingSource::Broker, value.clone()));
    let default = (SettingSource::Default, (key.default)());
    let mut fallbacks: Vec<_> = of_broker.into_iter().chain([default]).collect();
    let source =
        if own.contains_key(key.name) { SettingSource::Topic } else { fallbacks.remove(0).0 };
    DescribedSetting {
        key: key.name,
        value: config.text(key.name).unwrap_or_default(),
        source,
        fallbacks,
        kind: key.kind,
        doc: key.doc.concat().trim().to_owned(),
    }
}

/// Describes one of Kafka's settings. `ours` contains the settings that it may be another name of.
fn describe_kafkas(
    key: &KafkaKey,
    ours: &[DescribedSetting],
    own: &BTreeMap<String, String>,
) -> DescribedSetting {
    let default = (SettingSource::Default, key.default.to_owned());
    // The value that applies, and those that would apply without it.
    let values: Vec<_> = if let Class::Same { other, values } = key.class {
        let translate = |value: &String| {
            let found = values.iter().find(|(_, there)| there == value);
            found.map_or(key.default, |(here, _)| *here).to_owned()
        };
        let other = ours.iter().filter(|setting| setting.key == other);
        let all = other
            .flat_map(|it| [(it.source, it.value.clone())].into_iter().chain(it.fallbacks.clone()));
        all.map(|(source, value)| (source, translate(&value))).collect()
    } else {
        let of_topic = own.get(key.name).map(|value| (SettingSource::Topic, value.clone()));
        of_topic.into_iter().chain([default.clone()]).collect()
    };
    let mut fallbacks = values.into_iter();
    let (source, value) = fallbacks.next().unwrap_or(default);
    DescribedSetting {
        key: key.name,
        value,
        source,
        fallbacks: fallbacks.collect(),
        kind: key.kind,
        doc: key.doc.to_owned(),
    }
}
