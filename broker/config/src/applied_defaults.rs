//! Combines the defaults of the cluster with those in the brokers' configurations.
//!
//! | the cluster sets it | the setting removes data | the value that applies |
//! |---|---|---|
//! | yes | | the cluster's |
//! | no | yes | of the values of all brokers, the value that removes the least |
//! | no | no | this broker's |
//!
//! A follower deletes what its leader has deleted, so the short retention of a single broker would
//! otherwise cost records on all brokers. A [`Disagreement`] puts such a difference into words.

use std::collections::BTreeMap;

use thalweg_protocol::BrokerId;

use super::defaults::Defaults;
use super::topic::{TOPIC_KEYS, TopicConfig};
use super::topic_description::TopicSources;
use super::topic_entries::TopicOverrides;
use super::topic_restrictions::CLEANUP_POLICY;
use super::topic_values::{CleanupPolicy, TopicValue};

/// The defaults that apply on one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AppliedDefaults {
    pub cluster: Defaults,
    /// The values that apply where the cluster has none.
    pub broker: Defaults,
}

impl AppliedDefaults {
    /// `own` is the configuration of this broker, and `reported` are those of all brokers.
    pub fn new(cluster: Defaults, own: &Defaults, reported: &[Defaults]) -> Self {
        let all: Vec<&Defaults> = reported.iter().chain([own]).collect();
        let mut topics = BTreeMap::clone(&own.topics);
        for key in keys_that_remove_data() {
            if all.iter().any(|defaults| defaults.topics.contains_key(key)) {
                topics.extend(removing_least(key, &all).map(|value| (key.to_owned(), value)));
            }
        }
        let topics = TopicOverrides::stored(topics);
        Self { cluster, broker: Defaults { auto_create_topics: own.auto_create_topics, topics } }
    }

    /// The defaults for topics, from both sources.
    pub fn topics(&self) -> TopicOverrides {
        let mut entries = BTreeMap::clone(&self.broker.topics);
        entries.extend(BTreeMap::clone(&self.cluster.topics));
        TopicOverrides::stored(entries)
    }

    /// Separates the defaults in `sources`, which come from [`Self::topics`], by their origin.
    pub fn attribute(&self, sources: TopicSources) -> TopicSources {
        let is_of_cluster = |(key, _): &(String, String)| self.cluster.topics.contains_key(key);
        let (cluster, mut broker): (BTreeMap<_, _>, BTreeMap<_, _>) =
            BTreeMap::clone(&sources.broker).into_iter().partition(is_of_cluster);
        let overridden = self.broker.topics.iter().filter(|(key, _)| cluster.contains_key(*key));
        broker.extend(overridden.map(|(key, value)| (key.clone(), value.clone())));
        let broker = TopicOverrides::stored(broker);
        let cluster = TopicOverrides::stored(cluster);
        TopicSources { broker, cluster, ..sources }
    }
}

fn keys_that_remove_data() -> impl Iterator<Item = &'static str> {
    TOPIC_KEYS.iter().filter(|key| key.removes_data).map(|key| key.name)
}

/// The value of the topic setting `key` that removes only what each of `all` would remove. `None`
/// if the setting removes nothing.
fn removing_least(key: &str, all: &[&Defaults]) -> Option<String> {
    if !keys_that_remove_data().any(|name| name == key) {
        return None;
    }
    let configs: Vec<TopicConfig> = all.iter().map(|defaults| defaults.resolve()).collect();
    if key == CLEANUP_POLICY {
        let policies = configs.iter().map(|config| config.cleanup_policy);
        return policies.reduce(common_policy).map(|policy| policy.text());
    }
    let limits = configs.iter().filter_map(|config| config.text(key)?.parse::<i64>().ok());
    let longest = limits.max_by_key(|limit| (*limit < 0, *limit));
    longest.map(|limit| limit.to_string())
}

fn common_policy(first: CleanupPolicy, second: CleanupPolicy) -> CleanupPolicy {
    match (first.deletes() && second.deletes(), first.compacts() && second.compacts()) {
        (true, true) => first,
        (true, false) => CleanupPolicy::Delete,
        (false, true) => CleanupPolicy::Compact,
        (false, false) => CleanupPolicy::Nothing,
    }
}

/// A default that the cluster does not set, and that has different values on its brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disagreement {
    /// The full name, such as `topic_defaults.retention.ms`.
    pub name: String,
    /// The brokers that have each value.
    pub values: BTreeMap<Option<String>, Vec<BrokerId>>,
    /// The value that all brokers use; `None` if each broker uses its own value.
    pub applied: Option<String>,
}

impl Disagreement {
    pub fn find(cluster: &Defaults, brokers: &BTreeMap<BrokerId, Defaults>) -> Vec<Self> {
        let decided = cluster.entries();
        let all = brokers.values().collect::<Vec<_>>();
        let disagreement = |name: String| {
            let mut values: BTreeMap<_, Vec<_>> = BTreeMap::new();
            for (broker, defaults) in brokers {
                values.entry(defaults.value(&name)).or_default().push(*broker);
            }
            (values.len() > 1).then(|| {
                let applied = Defaults::topic_key(&name).and_then(|it| removing_least(it, &all));
                Self { name, values, applied }
            })
        };
        let open = Defaults::names().filter(|name| !decided.contains_key(name));
        open.filter_map(disagreement).collect()
    }

    /// Names the setting, and the brokers with their values.
    pub fn difference(&self) -> String {
        let of_brokers = |(value, brokers): (&Option<String>, &Vec<BrokerId>)| {
            let noun = if brokers.len() == 1 { "broker" } else { "brokers" };
            let numbers: Vec<_> = brokers.iter().map(ToString::to_string).collect();
            let value = value.as_ref().map_or_else(|| "none".to_owned(), |it| format!("{it:?}"));
            format!("{value} on {noun} {}", numbers.join(", "))
        };
        let values: Vec<_> = self.values.iter().map(of_brokers).collect();
        format!("the brokers differ in {}: {}", self.name, values.join("; "))
    }

    /// The difference, its effect and the remedy.
    pub fn message(&self) -> String {
        let effect = self.applied.as_ref().map_or_else(
            || "Each broker uses its own value".to_owned(),
            |value| format!("All brokers use {value:?}, which removes the least"),
        );
        format!(
            "{}. {effect}. Make their configurations agree, or run \
             `thalweg cluster set {setting}=VALUE`",
            self.difference(),
            setting = self.name
        )
    }
}
