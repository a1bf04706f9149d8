//! Judges topics by the cluster's [rules](TopicRule).
//!
//! A request is refused only for what it changes, so a topic that is older than a rule keeps
//! working, and can be changed in other ways. A restore under the former name changes nothing that
//! a rule judges. Backups, attachments and the balancer's moves never come here.

use thalweg_config::{RuleDemand, SettingBound, TopicConfig, TopicOverrides, TopicRule};
use thalweg_protocol::TopicId;

use super::{Refusal, Rules};
use crate::metadata::image::{Image, MIN_INSYNC_REPLICAS, Topic};

/// The way in which a topic breaks a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Breach {
    /// The rule's demand, or a demand that the rule implies.
    pub(crate) demand: RuleDemand,
    /// The value that the demand bounds.
    value: i64,
    /// That value in words: "a replication factor of 1".
    pub(crate) found: String,
}

/// The ways in which a topic of this image breaks the rule. `defaults` are those in force.
pub(crate) fn breaches(
    image: &Image,
    topic: &Topic,
    rule: &TopicRule,
    defaults: &TopicOverrides,
) -> Vec<Breach> {
    let demand = rule.demand;
    let counted =
        |count: usize, found| Breach { demand, value: count.try_into().unwrap_or(i64::MAX), found };
    match demand {
        // The brokers enforce it: see `space/`.
        RuleDemand::Space(_) => Vec::new(),
        RuleDemand::PartitionsMax(max) => {
            let topics = image.topics.matching(&rule.pattern).filter(|topic| topic.is_user_topic());
            let count = topics.map(|topic| topic.partitions.len()).sum();
            let breach = || counted(count, format!("{count} partitions in all"));
            Vec::from_iter((count > max).then(breach))
        }
        RuleDemand::ReplicasMin(min) => {
            let count = topic.replication_factor();
            let breach = || counted(count, format!("a replication factor of {count}"));
            Vec::from_iter((count < min).then(breach))
        }
        RuleDemand::Setting(bound) => {
            let config = TopicConfig::resolve(defaults, &topic.configs);
            let breach = |bound: SettingBound| {
                let value = bound.value_in(&config);
                (!bound.allows(value)).then(|| Breach {
                    demand: RuleDemand::Setting(bound),
                    value,
                    found: format!("{}={}", bound.key, bound.show(value)),
                })
            };
            let bounds = bound.for_topic(topic.public_name().as_str(), &config);
            bounds.into_iter().filter_map(breach).collect()
        }
    }
}

/// Checks a topic that a request has created, changed or renamed between these images.
pub(super) fn check_change(
    before: &Image,
    after: &Image,
    id: TopicId,
    rules: &Rules,
) -> Result<(), Refusal> {
    let Some(topic) = after.topic(id) else { return Ok(()) };
    let defaults = &rules.topic_defaults;
    for rule in after.rules_of(topic) {
        let former = before.topic(id);
        let former = former.filter(|former| rule.pattern.matches(former.public_name().as_str()));
        let adds_partitions = former.is_none_or(|it| it.partitions.len() < topic.partitions.len());
        if matches!(rule.demand, RuleDemand::PartitionsMax(_)) && !adds_partitions {
            continue;
        }
        for new in breaches(after, topic, rule, defaults) {
            // More copies are always welcome, even if they are still too few.
            let is_tolerated = |old: &Breach| {
                let has_more_copies = copies_min(rule).is_some() && old.value < new.value;
                old.demand == new.demand && (old.value == new.value || has_more_copies)
            };
            let old = former.map(|former| breaches(before, former, rule, defaults));
            if !old.iter().flatten().any(is_tolerated) {
                return Err(refusal(topic, rule, new.demand, new.found));
            }
        }
    }
    Ok(())
}

/// Checks an operator's move that leaves a partition with `replicas` instead of `former` replicas.
/// The topic's factor and its `min.insync.replicas` follow when the move finishes.
pub(super) fn check_move(
    image: &Image,
    topic: &Topic,
    former: usize,
    replicas: usize,
) -> Result<(), Refusal> {
    if replicas >= former {
        return Ok(());
    }
    let is_broken = |rule: &&TopicRule| copies_min(rule).is_some_and(|min| replicas < min);
    match image.rules_of(topic).find(is_broken) {
        Some(rule) => {
            Err(refusal(topic, rule, rule.demand, format!("a replication factor of {replicas}")))
        }
        None => Ok(()),
    }
}

/// The number of replicas that the rule needs, if it asks for copies.
fn copies_min(rule: &TopicRule) -> Option<usize> {
    match rule.demand {
        RuleDemand::ReplicasMin(min) => Some(min),
        RuleDemand::Setting(bound) if bound.key == MIN_INSYNC_REPLICAS && !bound.is_max => {
            usize::try_from(bound.value).ok()
        }
        _ => None,
    }
}

fn refusal(topic: &Topic, rule: &TopicRule, demand: RuleDemand, found: String) -> Refusal {
    let remedy = match demand {
        RuleDemand::PartitionsMax(_) | RuleDemand::Space(_) => {
            "ask for fewer partitions, or delete other topics".to_owned()
        }
        RuleDemand::ReplicasMin(min) => format!("ask for at least {min} replicas"),
        RuleDemand::Setting(bound) => {
            let side = if bound.is_max { "most" } else { "least" };
            format!("set {} to at {side} {}", bound.key, bound.show(bound.value))
        }
    };
    Refusal::Rule { name: topic.name.clone(), rule: rule.to_string(), found, remedy }
}
