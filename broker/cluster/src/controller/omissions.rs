//! Keeps the records that a missing setting would delete.
//!
//! | what omits the setting | effect |
//! |---|---|
//! | the configuration of a broker | the former default is held (`metadata/cluster_settings.rs`) |
//! | a request that replaces all settings | the request is refused |
//! | the automatic creation of a topic | the topic inherits from its namesake in the trash |
//!
//! A configuration cannot show whether a value is intended, so a lower value is held like a missing
//! value.

use std::collections::BTreeSet;

use thalweg_config::{
    AppliedDefaults, Defaults, KafkaSetting, TopicConfig, TopicConfigError, TopicOverrides,
    inherited_settings, restricting_keys, restrictions,
};
use thalweg_protocol::BrokerId;

use super::plan::ControllerPlan;
use super::{NewTopic, Refusal, Rules, TopicChange};
use crate::metadata::cluster_settings::SettingEdit;
use crate::metadata::image::{Configs, Image, Topic};
use crate::metadata::record::SettingsChanged;

const CLEANUP_POLICY: &str = "cleanup.policy";

/// Holds the defaults by which the brokers' reports in `plan` keep less of an existing topic than
/// the defaults of `before`, and releases the others.
pub(super) fn hold_defaults(plan: &mut ControllerPlan, before: &Image) -> Result<(), Refusal> {
    let of_cluster = before.settings().defaults(BrokerId::NONE);
    let former_reports = reports(before);
    // Before the first report, the former defaults are not known.
    if former_reports.is_empty() {
        return Ok(());
    }
    let former = applied(&of_cluster.topics, &former_reports);
    let was_held = before.settings().held_defaults();
    let mut decided = Configs::clone(&of_cluster.topics);
    decided.retain(|key, _| !was_held.contains(&key.as_str()));
    let mut held = BTreeSet::new();
    for wanted in wanted_defaults(&decided, &reports(plan.image())) {
        let keeps_less = |trial: &Configs| any_keeps_less(own_settings(before), &former, trial);
        held.extend(restricting_keys(&former, &wanted, keeps_less));
    }
    let held = Vec::from_iter(held);
    if held == was_held {
        return Ok(());
    }
    let in_force = Defaults { auto_create_topics: None, topics: TopicOverrides::stored(former) };
    let edit = |key: &&str| {
        let name = Defaults::name_of(key);
        let value = in_force.value(&name).filter(|_| held.contains(key));
        SettingEdit { broker: BrokerId::NONE, name, value }
    };
    let keys: BTreeSet<&str> = held.iter().chain(&was_held).copied().collect();
    let edits = keys.iter().map(edit).chain([SettingEdit::held_defaults(&held)]).collect();
    plan.add(vec![SettingsChanged { edits }.into()])
}

fn reports(image: &Image) -> Vec<Defaults> {
    image.settings().reported_defaults().into_values().collect()
}

/// The defaults for topics that result from those of the cluster and from these reports.
fn applied(of_cluster: &Configs, reports: &[Defaults]) -> Configs {
    let topics = TopicOverrides::stored(of_cluster.clone());
    let cluster = Defaults { auto_create_topics: None, topics };
    let any = reports.first().cloned().unwrap_or_default();
    Configs::clone(&AppliedDefaults::new(cluster, &any, reports).topics())
}

/// The defaults that would apply without a hold, once for each cleanup policy that a broker has.
/// Brokers with different policies remove nothing, so a hold that waited for the last broker of a
/// rolling restart would no longer find the former policy.
fn wanted_defaults(decided: &Configs, reports: &[Defaults]) -> BTreeSet<Configs> {
    let common = applied(decided, reports);
    if decided.contains_key(CLEANUP_POLICY) || reports.is_empty() {
        return BTreeSet::from([common]);
    }
    let with_policy = |report: &Defaults| {
        let mut wanted = common.clone();
        wanted.remove(CLEANUP_POLICY);
        let policy = report.topics.get_key_value(CLEANUP_POLICY);
        wanted.extend(policy.map(|(key, value)| (key.clone(), value.clone())));
        wanted
    };
    reports.iter().map(with_policy).collect()
}

/// The settings of each topic that follows the defaults, also in the trash.
fn own_settings(image: &Image) -> impl Iterator<Item = &Configs> {
    image.topics().filter(|topic| !topic.internal).map(|topic| &*topic.configs)
}

/// Whether a topic with one of these settings keeps less under the defaults `trial` than under the
/// defaults `former`.
fn any_keeps_less<'a>(
    mut topics: impl Iterator<Item = &'a Configs>,
    former: &Configs,
    trial: &Configs,
) -> bool {
    let former = TopicOverrides::stored(former.clone());
    let trial = TopicOverrides::stored(trial.clone());
    topics.any(|own| {
        let before = TopicConfig::resolve(&former, own);
        !restrictions(&before, &TopicConfig::resolve(&trial, own)).is_empty()
    })
}

/// The edit that ends the holds of the defaults which a request sets or resets.
pub(super) fn end_holds(image: &Image, asked: &[SettingEdit]) -> Option<SettingEdit> {
    let held = image.settings().held_defaults();
    let is_named = |key: &str| asked.iter().any(|it| Defaults::topic_key(&it.name) == Some(key));
    let remaining: Vec<_> = held.iter().copied().filter(|key| !is_named(key)).collect();
    (remaining != held).then(|| SettingEdit::held_defaults(&remaining))
}

/// Refuses a request that replaces all settings of a topic, if `altered` keeps less because of the
/// settings that the request omits.
pub(super) fn check_replacement(
    topic: &Topic,
    asked: &TopicChange,
    altered: &Configs,
    rules: &Rules,
) -> Result<(), Refusal> {
    if !asked.replaces_configs {
        return Ok(());
    }
    let mut with_omitted = Configs::clone(&topic.configs);
    with_omitted.extend(altered.clone());
    let resolve = |own: &Configs| TopicConfig::resolve(&rules.topic_defaults, own);
    let before = resolve(&with_omitted);
    let keeps_less = |trial: &Configs| !restrictions(&before, &resolve(trial)).is_empty();
    let omitted = restricting_keys(&with_omitted, altered, keeps_less);
    if omitted.is_empty() {
        return Ok(());
    }
    let reason = TopicConfigError::Together(omission_reason(&omitted, &with_omitted, |key| key));
    Err(Refusal::Config { name: topic.name.clone(), reason })
}

/// Like `check_replacement`, for the cluster's defaults under Kafka's names. `edits` resets the
/// defaults that the request omits.
pub fn check_omitted_defaults(
    image: &Image,
    defaults: &AppliedDefaults,
    edits: &[SettingEdit],
) -> Result<(), Refusal> {
    let mut with_omitted = Configs::clone(&defaults.topics());
    let mut wanted = with_omitted.clone();
    for edit in edits {
        let Some(key) = Defaults::topic_key(&edit.name) else { continue };
        let entry = |value: &String| (key.to_owned(), value.clone());
        with_omitted.extend(edit.value.as_ref().map(entry));
        wanted.remove(key);
        wanted.extend(edit.value.as_ref().or(defaults.broker.topics.get(key)).map(entry));
    }
    // A topic without settings stands for those that this broker does not know yet.
    let plain = Configs::new();
    let topics = || own_settings(image).chain([&plain]);
    let keeps_less = |trial: &Configs| any_keeps_less(topics(), &with_omitted, trial);
    let omitted = restricting_keys(&with_omitted, &wanted, keeps_less);
    let Some(first) = omitted.first() else { return Ok(()) };
    let reason = omission_reason(&omitted, &with_omitted, KafkaSetting::name_of_default);
    Err(Refusal::ClusterSetting { name: Defaults::name_of(first), reason })
}

fn omission_reason(omitted: &[&str], values: &Configs, name_of: fn(&str) -> &str) -> String {
    let entry = |key: &&str| Some(format!("{}={}", name_of(key), values.get(*key)?));
    let entries: Vec<_> = omitted.iter().filter_map(entry).collect();
    format!(
        "the request replaces all settings and omits {}, so the default would keep fewer records: \
         set that value or a new value explicitly, or change single settings with \
         IncrementalAlterConfigs",
        entries.join(" and ")
    )
}

/// Adds to a topic that is created automatically the [settings](inherited_settings) of the newest
/// deleted topic of its name. The settings that it has already stay.
pub fn inherit_from_trash(image: &Image, defaults: &TopicOverrides, topic: &mut NewTopic) {
    let Some(deleted) = image.trashed_named(&topic.name).next_back() else { return };
    let mut inherited = inherited_settings(defaults, &deleted.configs);
    inherited.retain(|key, _| topic.configs.iter().all(|(given, _)| given != key));
    topic.configs.extend(inherited);
}
