//! Describes the rules, defaults and stop of a topic, also to users without rights on the cluster.

use std::collections::BTreeMap;

use thalweg_cluster::{Image, StopsInForce};
use thalweg_config::{
    Defaults, RuleDemand, SettingBound, TopicConfig, TopicOverrides, TopicRule, inherited_settings,
};
use thalweg_protocol::native::{
    ConfigEntry, DescribeTopicLimitsRequest, DescribeTopicLimitsResponse,
};

use super::{Authorized, Call, Checked, Guard, Operation, Resource, Started};

impl Call for DescribeTopicLimitsRequest {
    type Response = DescribeTopicLimitsResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Describe, Resource::Topic(&self.topic))
    }

    fn begin(self, Checked { services, .. }: Checked<Self>) -> Started<Self::Response> {
        let image = services.metadata.image();
        let applied = services.defaults();
        let defaults = applied.topics();
        let mut response = DescribeTopicLimitsResponse {
            rules: Vec::new(),
            stop: None,
            creation_configs: Vec::new(),
            inherited_configs: Vec::new(),
            defaults: all_values(&defaults),
            broker_defaults: all_values(&applied.broker.topics),
        };
        if let Some(topic) = image.topic_named(&self.topic) {
            let stops = StopsInForce::of(&image);
            response.rules = image.rules_of(topic).map(ToString::to_string).collect();
            response.stop = stops.holding_any(topic).map(|stop| stop.explanation(topic));
            return Started::Ready(Ok(response));
        }
        let rules = rules_for(&image, &self.topic);
        response.rules = rules.iter().map(ToString::to_string).collect();
        response.creation_configs = nearest_allowed(&defaults, &rules);
        if let Some(deleted) = image.trashed_named(&self.topic).next_back() {
            let inherited = inherited_settings(&defaults, &deleted.configs).into_iter();
            response.inherited_configs =
                inherited.map(|(key, value)| ConfigEntry { key, value }).collect();
        }
        Started::Ready(Ok(response))
    }
}

/// These defaults, and the built-in values of the other settings.
fn all_values(defaults: &TopicOverrides) -> Vec<ConfigEntry> {
    let defaults = Defaults { auto_create_topics: None, topics: defaults.clone() };
    let entry = |name: String| {
        let key = Defaults::topic_key(&name)?.to_owned();
        Some(ConfigEntry { key, value: defaults.value(&name)? })
    };
    Defaults::names().filter_map(entry).collect()
}

/// The rules for a new topic with this name.
pub(super) fn rules_for<'a>(image: &'a Image, topic: &str) -> Vec<&'a TopicRule> {
    image.settings().topic_rules().values().filter(|rule| rule.pattern.matches(topic)).collect()
}

/// The value of the strictest bound, for each default that breaks a rule.
pub(super) fn nearest_allowed(defaults: &TopicOverrides, rules: &[&TopicRule]) -> Vec<ConfigEntry> {
    let config = TopicConfig::resolve(defaults, &TopicOverrides::new());
    let mut strictest: BTreeMap<&str, SettingBound> = BTreeMap::new();
    for rule in rules {
        let RuleDemand::Setting(bound) = rule.demand else { continue };
        let chosen = strictest.get(bound.key).map(|earlier| earlier.value);
        if !bound.allows(chosen.unwrap_or_else(|| bound.value_in(&config))) {
            strictest.insert(bound.key, bound);
        }
    }
    let entry = |bound: SettingBound| ConfigEntry {
        key: bound.key.to_owned(),
        value: bound.show(bound.value),
    };
    strictest.into_values().map(entry).collect()
}
