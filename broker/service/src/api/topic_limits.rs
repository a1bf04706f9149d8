//! Describes the rules and the stop of a topic, also to users who may not describe the cluster.

use std::collections::BTreeMap;

use thalweg_cluster::{Image, StopsInForce};
use thalweg_config::{RuleDemand, SettingBound, TopicConfig, TopicOverrides, TopicRule};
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
        let Some(topic) = image.topic_named(&self.topic) else {
            let rules = rules_for(&image, &self.topic);
            return Started::Ready(Ok(DescribeTopicLimitsResponse {
                rules: rules.iter().map(ToString::to_string).collect(),
                stop: None,
                creation_configs: nearest_allowed(&services.defaults().topics(), &rules),
            }));
        };
        let stops = StopsInForce::of(&image);
        Started::Ready(Ok(DescribeTopicLimitsResponse {
            rules: image.rules_of(topic).map(ToString::to_string).collect(),
            stop: stops.holding_any(topic).map(|stop| stop.explanation(topic)),
            creation_configs: Vec::new(),
        }))
    }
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
