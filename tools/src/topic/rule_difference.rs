//! Computes the changes that give a cluster the rules of a file, and checks the file's topics
//! against those rules. Pure.
//!
//! The rules are set first, so that they judge the file's own topics. The controller cannot check
//! that in advance, because it knows only the rules in force. So this file repeats its check as far
//! as the values are known, and like the controller it judges only what changes.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use thalweg_client::admin::{AlterCluster, ClusterSetting, TopicListing};
use thalweg_config::{Defaults, RuleDemand, SettingBound, TopicConfig, TopicRule};

use super::difference::Difference;

/// The changes to rules.
#[derive(Default)]
pub(super) struct RuleDifference {
    pub(super) changes: Vec<RuleChange>,
    /// The further rules for the patterns of the file. They stay.
    pub(super) unlisted: Vec<TopicRule>,
    /// The defaults for topics that are the same on all brokers, by their full names.
    defaults: BTreeMap<String, String>,
}

/// A rule that is new, or gets another value.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct RuleChange {
    /// Its name among the settings of the cluster, such as `partitions.max.team-a.*`.
    pub(super) key: String,
    pub(super) before: Option<String>,
    pub(super) after: String,
    #[serde(skip)]
    rule: TopicRule,
}

impl RuleDifference {
    /// Compares the file's rules with the settings of the cluster.
    pub(super) fn of(wanted: &[TopicRule], settings: &[ClusterSetting]) -> Self {
        let values = settings.iter().filter_map(|it| Some((&it.key, it.value.as_ref()?)));
        let rules = values.clone().filter_map(|(key, value)| TopicRule::parse(key, value).ok());
        let mut stored: BTreeMap<_, _> = rules.map(|rule| (rule.name(), rule)).collect();
        let change = |rule: &TopicRule| {
            let before = stored.remove(&rule.name());
            (before.as_ref() != Some(rule)).then(|| RuleChange {
                key: rule.name(),
                before: before.map(|before| before.value()),
                after: rule.value(),
                rule: rule.clone(),
            })
        };
        let changes = wanted.iter().filter_map(change).collect();
        let is_related = |rule: &TopicRule| wanted.iter().any(|it| it.pattern == rule.pattern);
        let unlisted = stored.into_values().filter(is_related).collect();
        let defaults = values.filter(|(key, _)| Defaults::is_name(key));
        let defaults = defaults.map(|(key, value)| (key.clone(), value.clone())).collect();
        Self { changes, unlisted, defaults }
    }

    pub(super) fn request(&self) -> AlterCluster {
        self.changes.iter().fold(AlterCluster::new(), |all, it| all.set(&it.key, &it.after))
    }

    /// Whether the file replaces a rule by which the controller still judges this topic.
    pub(super) fn replaces_rule_of(&self, topic: &str) -> bool {
        self.changes.iter().any(|it| it.before.is_some() && it.rule.pattern.matches(topic))
    }

    /// A sentence for each changing topic that a changing rule would refuse by itself.
    pub(super) fn refusals(&self, changed: &[&Difference]) -> Vec<String> {
        let mut refusals = Vec::new();
        for RuleChange { rule, .. } in &self.changes {
            for topic in changed.iter().filter(|topic| rule.pattern.matches(&topic.topic)) {
                let found = match rule.demand {
                    RuleDemand::ReplicasMin(min) => too_few_replicas(topic, min),
                    RuleDemand::Setting(bound) => self.beyond(bound, topic),
                    RuleDemand::PartitionsMax(_) | RuleDemand::Space(_) => None,
                };
                refusals.extend(found.map(|found| {
                    format!("topic {} would break the file's rule {rule} with {found}", topic.topic)
                }));
            }
        }
        refusals
    }

    /// The value of a setting of the topic that is known, and beyond the bound.
    fn beyond(&self, bound: SettingBound, topic: &Difference) -> Option<String> {
        let defaults = self.defaults.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let defaults = Defaults::from_entries(defaults).topics;
        let config = TopicConfig::resolve(&defaults, &topic.wanted.configs);
        bound.for_topic(&topic.topic, &config).into_iter().find_map(|bound| {
            let is_set = topic.changed_configs().iter().any(|(key, _)| key == bound.key);
            let has_default =
                self.defaults.keys().any(|name| Defaults::topic_key(name) == Some(bound.key));
            let is_known = is_set || topic.is_new && has_default;
            let value = bound.value_in(&config);
            let source = if is_set { "" } else { "the default " };
            let found = || format!("{source}{}={}", bound.key, bound.show(value));
            (is_known && !bound.allows(value)).then(found)
        })
    }
}

/// A sentence for each of the file's `rules` that the new partitions would break together. The
/// controller checks only one topic at a time. A topic with the default number counts as one
/// partition.
pub(super) fn too_many_partitions(
    rules: &[TopicRule],
    changed: &[&Difference],
    new_letter_topics: &BTreeSet<&str>,
    known: &[TopicListing],
) -> Vec<String> {
    let mut growing: BTreeMap<_, _> = new_letter_topics.iter().map(|name| (*name, 1)).collect();
    for topic in changed.iter().filter(|topic| topic.is_new || topic.adds_partitions()) {
        let wanted = topic.wanted.partitions.and_then(|count| usize::try_from(count).ok());
        growing.insert(&topic.topic, wanted.unwrap_or(1));
    }
    let existing = known.iter().filter(|topic| !topic.internal);
    let mut counts: BTreeMap<_, _> =
        existing.map(|topic| (topic.name.as_str(), topic.partitions)).collect();
    counts.extend(growing.clone());
    let refusal = |rule: &TopicRule| {
        let RuleDemand::PartitionsMax(max) = rule.demand else { return None };
        let matching = counts.iter().filter(|(name, _)| rule.pattern.matches(name));
        let count: usize = matching.map(|(_, count)| count).sum();
        let grows = growing.keys().any(|name| rule.pattern.matches(name));
        (grows && count > max).then(|| {
            format!("the topics would break the file's rule {rule} with {count} partitions in all")
        })
    };
    rules.iter().filter_map(refusal).collect()
}

/// More replicas are always welcome, so only the controller judges an existing topic.
fn too_few_replicas(topic: &Difference, min: usize) -> Option<String> {
    let count = usize::try_from(topic.wanted.replication_factor?).ok()?;
    (topic.is_new && count < min).then(|| format!("a replication factor of {count}"))
}
