//! Topic settings: applies the changes of a request, and checks each setting and their combination.

use std::collections::BTreeMap;

use thalweg_base::config::{
    Durability, ListEdit, TopicConfig, TopicConfigError, TopicFacts, TopicOverrides,
};
use thalweg_protocol::TopicName;

use super::topic_requests::SettingChange;
use super::{Refusal, Rules, TopicChange};
use crate::metadata::image::{Configs, MIN_INSYNC_REPLICAS, Topic};

const DURABILITY: &str = "durability";

/// Properties of the topic that its settings are checked against.
#[derive(Clone, Copy, Debug)]
pub(super) struct Owner {
    /// The number of replicas of each partition.
    pub(super) replicas: usize,
}

/// Whether a record of the topic is committed only after it was synced.
pub(super) fn waits_for_syncs(topic: &Topic, rules: &Rules) -> bool {
    let config = TopicConfig::resolve(&rules.topic_defaults, &topic.configs);
    config.durability == Durability::Synced
}

/// The change that stores this `min.insync.replicas`.
pub(super) fn minimum(minimum: usize) -> BTreeMap<String, Option<String>> {
    BTreeMap::from([(MIN_INSYNC_REPLICAS.to_owned(), Some(minimum.to_string()))])
}

/// The changes that store the settings which a topic must have, if it lacks any.
pub(super) fn missing(topic: &Topic, rules: &Rules) -> Option<BTreeMap<String, Option<String>>> {
    let stored = TopicOverrides::stored(&topic.configs);
    let complete = Owner::of(topic).complete(&stored, &rules.topic_defaults).ok()?;
    let changes = difference(&topic.configs, Configs::clone(&complete));
    (!changes.is_empty()).then_some(changes)
}

/// Checks and completes the settings of a new topic.
pub(super) fn of_new_topic(
    name: &TopicName,
    owner: Owner,
    given: &[(String, String)],
    rules: &Rules,
) -> Result<Configs, Refusal> {
    let given = given.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    let settings = TopicOverrides::from_entries(given).and_then(|settings| {
        owner.check(&owner.complete(&settings, &rules.topic_defaults)?, rules)
    });
    settings.map_err(|reason| Refusal::Config { name: name.clone(), reason })
}

/// The effective changes that a request makes to a topic's settings.
pub(super) fn changes(
    topic: &Topic,
    asked: &TopicChange,
    rules: &Rules,
) -> Result<BTreeMap<String, Option<String>>, Refusal> {
    let owner = Owner::of(topic);
    let before = if asked.replaces_configs {
        TopicOverrides::new()
    } else {
        TopicOverrides::stored(&topic.configs)
    };
    let after = apply(&before, &asked.configs, rules)
        .and_then(|settings| owner.check(&owner.complete(&settings, &rules.topic_defaults)?, rules))
        .map_err(|reason| Refusal::Config { name: topic.name.clone(), reason })?;
    Ok(difference(&topic.configs, after))
}

fn apply(
    settings: &TopicOverrides,
    changes: &[(String, SettingChange)],
    rules: &Rules,
) -> Result<TopicOverrides, TopicConfigError> {
    let mut values = Vec::with_capacity(changes.len());
    for (name, change) in changes {
        let edit = match change {
            SettingChange::Set { value } => {
                values.push((name.as_str(), Some(value.clone())));
                continue;
            }
            SettingChange::Reset => {
                values.push((name.as_str(), None));
                continue;
            }
            SettingChange::Append { values } => ListEdit::Append(values),
            SettingChange::Subtract { values } => ListEdit::Subtract(values),
        };
        let edited = settings.edited_list(name, &rules.topic_defaults, &edit)?;
        values.extend(edited.map(|value| (name.as_str(), Some(value))));
    }
    settings.with_changes(values.iter().map(|(name, value)| (*name, value.as_deref())))
}

/// The settings that the controller stores for a topic if its creator names none: see `Owner::complete`.
pub fn stored_defaults(replicas: usize, topic_defaults: &TopicOverrides) -> Configs {
    let completed = Owner { replicas }.complete(&TopicOverrides::new(), topic_defaults);
    completed.map(|settings| Configs::clone(&settings)).unwrap_or_default()
}

/// The changes from `before` to `after`.
fn difference(before: &Configs, after: Configs) -> BTreeMap<String, Option<String>> {
    let gone = before.keys().filter(|key| !after.contains_key(*key));
    let mut changes: BTreeMap<_, _> = gone.map(|key| (key.clone(), None)).collect();
    let set = after.into_iter().filter(|(key, value)| before.get(key) != Some(value));
    changes.extend(set.map(|(key, value)| (key, Some(value))));
    changes
}

impl Owner {
    fn of(topic: &Topic) -> Self {
        let first = topic.partitions.first();
        Self { replicas: first.map_or(1, |partition| partition.replicas.len()) }
    }

    /// Adds the settings that must not depend on the configuration of the broker that reads them, because they decide when
    /// a record is committed and who has it: `min.insync.replicas`, and `durability` if there are several replicas. A later
    /// change of the defaults then changes no topic without the checks of `topic alter`.
    ///
    /// The values are the broker's defaults for all topics, or else the minimum for this number of replicas.
    fn complete(
        self,
        settings: &TopicOverrides,
        topic_defaults: &TopicOverrides,
    ) -> Result<TopicOverrides, TopicConfigError> {
        let default = || Rules::insync_replicas_min(self.replicas).to_string();
        let minimum = topic_defaults.get(MIN_INSYNC_REPLICAS).cloned().unwrap_or_else(default);
        let defaults = TopicConfig::resolve(topic_defaults, &Configs::new());
        let durability = match defaults.durability {
            Durability::Synced => "synced",
            Durability::Replicated => "replicated",
        };
        let mut needed = vec![(MIN_INSYNC_REPLICAS, Some(minimum.as_str()))];
        if self.replicas > 1 {
            needed.push((DURABILITY, Some(durability)));
        }
        needed.retain(|(key, _)| !settings.contains_key(*key));
        settings.with_changes(needed)
    }

    /// Checks that the settings are compatible, and returns them.
    fn check(self, settings: &TopicOverrides, rules: &Rules) -> Result<Configs, TopicConfigError> {
        let facts = TopicFacts {
            replication_factor: i32::try_from(self.replicas).ok(),
            frame_bytes_max: rules.frame_bytes_max,
        };
        TopicConfig::resolve(&rules.topic_defaults, settings).check(&facts)?;
        Ok(Configs::clone(settings))
    }
}
