//! The settings of topics: their form in requests, their defaults, and the values that are
//! probably not meant.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use thalweg_client::admin::BrokerSetting;
use thalweg_client::{Admin, DescribedTopic};
use thalweg_config::{LikelySeconds, TopicOverrides};

use crate::failure::Failure;

pub const MINIMUM: &str = "min.insync.replicas";

/// Settings in a request, by name.
pub(crate) type Settings = BTreeMap<String, SettingValue>;

/// The value of a setting.
#[derive(Deserialize, JsonSchema)]
#[serde(untagged, expecting = "the value of a setting must be a text, a number or a boolean")]
pub(crate) enum SettingValue {
    Text(String),
    Number(serde_json::Number),
    Flag(bool),
}

/// Reads [`Settings`] as the pairs of texts that the broker takes.
pub(crate) fn pairs<'de, D: Deserializer<'de>>(json: D) -> Result<Vec<(String, String)>, D::Error> {
    let text = |value| match value {
        SettingValue::Text(text) => text,
        SettingValue::Number(number) => number.to_string(),
        SettingValue::Flag(flag) => flag.to_string(),
    };
    Ok(Settings::deserialize(json)?.into_iter().map(|(key, value)| (key, text(value))).collect())
}

/// The settings of any broker: all brokers apply the same defaults for deleting records.
pub(super) async fn broker_settings(admin: &Admin) -> Option<Vec<BrokerSetting>> {
    let overview = admin.overview().await.ok()?;
    let broker =
        overview.cluster.brokers.iter().find(|broker| !overview.silent.contains(&broker.id))?;
    admin.broker_settings(broker).await.ok()
}

/// Refuses numbers below 1, of which the protocol takes some for "unchanged" or "the default".
pub(super) fn check_counts(partitions: Option<i32>, replicas: Option<i16>) -> Result<(), Failure> {
    for (name, count) in
        [("partitions", partitions), ("replication_factor", replicas.map(i32::from))]
    {
        if let Some(count @ ..=0) = count {
            return Err(Failure::usage(format!("{name} is {count}; expected at least 1")));
        }
    }
    Ok(())
}

/// Refuses a setting in milliseconds whose value has no unit, and looks like seconds. The broker
/// must accept it, as Kafka does.
pub fn refuse_seconds(settings: &[(String, String)]) -> Result<(), Failure> {
    match settings.iter().find_map(|(key, value)| seconds_refusal(key, value)) {
        Some(refusal) => Err(Failure::usage(refusal)),
        None => Ok(()),
    }
}

/// The text with which [`refuse_seconds`] refuses this setting.
pub fn seconds_refusal(key: &str, value: &str) -> Option<String> {
    let likely = LikelySeconds::find(key, value)?;
    let is_valid = |value: &str| TopicOverrides::from_entries([(key, value)]).is_ok();
    // The settings that exist only in Kafka have no effect, and take no unit.
    let takes_no_unit = is_valid(value) && !is_valid(&format!("{}ms", value.trim()));
    (!takes_no_unit).then(|| likely.refusal())
}

/// The number of replicas that must be in sync for writes with `acks=all`.
pub fn insync_replicas_min(topic: &DescribedTopic) -> usize {
    configured_minimum(topic).min(topic.replication_factor())
}

/// A warning if `min.insync.replicas` asks for more copies than the topic can have.
pub(super) fn minimum_warning(topic: &DescribedTopic) -> Option<String> {
    let minimum = configured_minimum(topic);
    let replicas = topic.replication_factor();
    (minimum > replicas).then(|| {
        format!(
            "warning: {MINIMUM}={minimum} counts as {replicas}, the number of replicas of topic {topic}; \
             `thalweg topic alter {topic} --replication-factor {minimum}` adds more",
            topic = topic.name
        )
    })
}

/// A warning if the topic, as it is described before a change, would need all of its `replicas`
/// afterwards. Its minimum does not fall by itself, because that would weaken acknowledgements.
pub(super) fn no_spare_warning(topic: &DescribedTopic, replicas: usize) -> Option<String> {
    let is_lowered = (2..topic.replication_factor()).contains(&replicas);
    (is_lowered && configured_minimum(topic) >= replicas).then(|| {
        format!(
            "warning: with {replicas} replicas, {MINIMUM} asks for all of them, so writes to topic {topic} with acks=all stop \
             while one of its brokers is down; `thalweg topic alter {topic} --config {MINIMUM}={minimum}` leaves one to spare",
            topic = topic.name,
            minimum = replicas - 1
        )
    })
}

fn configured_minimum(topic: &DescribedTopic) -> usize {
    let minimum = topic.configs.iter().find(|config| config.key == MINIMUM);
    minimum.and_then(|config| config.value.parse().ok()).unwrap_or(1)
}
