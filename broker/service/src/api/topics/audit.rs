//! Describes the changes of topics for the audit log.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_cluster::{
    Configs, CreatedTopic, Image, NewTopic, SettingChange, TopicChange, TopicSettings,
};
use thalweg_config::{AppliedDefaults, DescribedSetting, SettingSource};

use crate::api::audit::{AuditedEffect, Intent, listed};
use crate::api::{Operation, Resource};

pub(super) fn creation(topic: &NewTopic, is_automatic: bool) -> Intent {
    Intent::new(Operation::Create, Resource::Topic(&topic.name), creating(is_automatic).to_owned())
}

const fn creating(is_automatic: bool) -> &'static str {
    if is_automatic {
        "create the topic automatically (auto_create_topics)"
    } else {
        "create the topic"
    }
}

pub(super) fn created(
    before: &Image,
    topic: &CreatedTopic,
    is_automatic: bool,
    defaults: &AppliedDefaults,
) -> AuditedEffect {
    let CreatedTopic { partitions, replication_factor, configs, .. } = topic;
    let shape = format!("partitions={partitions}, replication_factor={replication_factor}");
    let own = own_settings(configs, usize::try_from(*replication_factor).unwrap_or(1), defaults);
    let action = creating(is_automatic);
    let deleted = before.trashed_named(topic.name.as_str()).next_back().filter(|_| is_automatic);
    let source = deleted.map_or_default(|deleted| {
        format!(
            "; it inherits partitions and settings from the deleted topic of its name (id={}), \
             unlike a topic that is created explicitly",
            deleted.id
        )
    });
    AuditedEffect::StoredAs(vec![format!("{action} with {shape} and the settings {own}{source}")])
}

/// Names all that is needed to create the topic again.
pub(super) fn deletion(before: &Image, name: &str, defaults: &AppliedDefaults) -> Intent {
    let was = before.topic_named(name).map(|topic| {
        let replicas = topic.replication_factor();
        format!(
            " (was id={}, partitions={}, replication_factor={replicas}, with the settings {})",
            topic.id,
            topic.partitions.len(),
            own_settings(&topic.configs, replicas, defaults),
        )
    });
    let detail = format!("delete the topic{}", was.unwrap_or_default());
    Intent::new(Operation::Delete, Resource::Topic(name), detail)
}

/// The settings that do not come from a default, as a list.
fn own_settings(stored: &Configs, replicas: usize, defaults: &AppliedDefaults) -> String {
    let all = settings(stored, replicas, defaults);
    let own = all.values().filter(|setting| setting.source == SettingSource::Topic);
    listed(own.map(|setting| format!("{}={:?}", setting.key, setting.value)))
}

pub(super) fn alteration(change: &TopicChange) -> Intent {
    let mut parts = Vec::new();
    parts.extend(change.partitions.map(|count| format!("set partitions to {count}")));
    parts.extend(
        change.replication_factor.map(|factor| format!("set replication_factor to {factor}")),
    );
    let operation = if parts.is_empty() { Operation::AlterConfigs } else { Operation::Alter };
    parts.extend(change.replaces_configs.then(|| "set all settings to the default".to_owned()));
    parts.extend(change.configs.iter().map(|(key, change)| match change {
        SettingChange::Set { value } => format!("set {key} to {value:?}"),
        SettingChange::Reset => format!("set {key} to the default"),
        SettingChange::Append { values } => format!("append {values:?} to {key}"),
        SettingChange::Subtract { values } => format!("subtract {values:?} from {key}"),
    }));
    Intent::new(operation, Resource::Topic(&change.name), parts.join("; "))
}

/// Compares only the parts that the change names: another request may have changed the rest
/// meanwhile.
pub(super) fn altered(
    before: &Image,
    after: &Image,
    change: &TopicChange,
    defaults: &AppliedDefaults,
) -> AuditedEffect {
    let Some((old, new)) = before.topic_named(&change.name).zip(after.topic_named(&change.name))
    else {
        return AuditedEffect::Stored;
    };
    let counts = [
        ("partitions", change.partitions.is_some(), old.partitions.len(), new.partitions.len()),
        (
            "replication_factor",
            change.replication_factor.is_some(),
            old.replication_factor(),
            new.replication_factor(),
        ),
    ];
    let counts = counts.into_iter().filter(|(_, is_named, old, new)| *is_named && old != new);
    let counts = counts.map(|(name, _, old, new)| format!("set {name} to {new} (was {old})"));
    let old = settings(&old.configs, old.replication_factor(), defaults);
    let new = settings(&new.configs, new.replication_factor(), defaults);
    let is_named = |key: &&str| {
        change.replaces_configs || change.configs.iter().any(|(named, _)| named == key)
    };
    let keys: BTreeSet<&str> = old.keys().chain(new.keys()).copied().filter(is_named).collect();
    let settings = keys.into_iter().filter_map(|key| {
        let old = shown(old.get(key));
        let new = shown(new.get(key));
        (old != new).then(|| format!("set {key} to {new} (was {old})"))
    });
    AuditedEffect::StoredAs(counts.chain(settings).collect())
}

/// The settings that are in force with this stored configuration, by name.
fn settings(
    stored: &Configs,
    replicas: usize,
    defaults: &AppliedDefaults,
) -> BTreeMap<&'static str, DescribedSetting> {
    let described = TopicSettings::sources_of_stored(stored, replicas, defaults).describe();
    described.into_iter().map(|setting| (setting.key, setting)).collect()
}

fn shown(setting: Option<&DescribedSetting>) -> String {
    match setting {
        Some(DescribedSetting { value, source: SettingSource::Topic, .. }) => format!("{value:?}"),
        Some(DescribedSetting { value, .. }) => format!("the default {value:?}"),
        None => "the default".to_owned(),
    }
}
