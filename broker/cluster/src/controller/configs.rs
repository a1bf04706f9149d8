//! Topic settings: applies the changes of a request, and checks each setting and their combination.

use std::collections::BTreeMap;

use thalweg_config::{
    Durability, ListEdit, REMOTE_STORAGE_ENABLE, TopicConfig, TopicConfigError, TopicOverrides,
    TopicSources, omitted_validation,
};
use thalweg_protocol::TopicName;

use super::topic_requests::SettingChange;
use super::topic_settings::{
    DURABILITY, FLUSH_MESSAGES, TopicSettings, is_replicated_without_origin,
};
use super::{NewTopic, Refusal, Rules, TopicChange};
use crate::metadata::image::{Configs, Image, Topic};
use crate::metadata::record::{MetadataRecord, TopicConfigChanged};

const OMITTED_TIERING: &str = "the request replaces all settings and omits remote.storage.enable, which would \
     delete the records that are only in the store: add remote.storage.enable=true, or change single settings with \
     IncrementalAlterConfigs or `thalweg topic alter`";

/// The new values of settings; `None` restores the default.
type Values<'a> = Vec<(&'a str, Option<String>)>;

/// Properties of the topic and its cluster that the settings depend on.
#[derive(Clone, Copy, Debug)]
struct TopicFacts<'a> {
    name: &'a TopicName,
    internal: bool,
    /// The number of replicas of each partition, after the request.
    replicas: usize,
    /// The length of the longest list of replicas, which exceeds `replicas` during a move.
    longest: usize,
    /// The highest `min.insync.replicas` that may come into force.
    minimum_max: usize,
    tiering: TieringBefore,
}

/// The tiering of a topic before a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TieringBefore {
    Off,
    On,
    /// The topic gets no leaders until the store is attached.
    AwaitsStore,
}

/// Whether a record of the topic is committed only after it was synced.
pub(super) fn waits_for_syncs(topic: &Topic, rules: &Rules) -> bool {
    let config = TopicConfig::resolve(&rules.topic_defaults, &topic.configs);
    config.durability == Durability::Synced
}

/// Checks the settings of a new topic, and returns them as they are stored.
pub(super) fn of_new_topic(
    name: &TopicName,
    replicas: usize,
    asked: &NewTopic,
    rules: &Rules,
) -> Result<Configs, Refusal> {
    let internal = asked.internal;
    let values = asked.configs.iter().map(|(key, value)| (key.as_str(), Some(value.clone())));
    let settings = TopicSettings::new(&rules.topic_defaults, internal);
    let facts = TopicFacts {
        name,
        internal,
        replicas,
        longest: replicas,
        minimum_max: replicas,
        tiering: TieringBefore::Off,
    };
    let values: Values<'_> = values.collect();
    let by_default = TopicConfig::resolve(&TopicOverrides::new(), &rules.topic_defaults);
    let takes_default = values.iter().all(|(key, _)| *key != REMOTE_STORAGE_ENABLE);
    if !by_default.remote_storage_enable || !takes_default || internal {
        return facts.change(settings, &values, rules);
    }
    // The default makes each topic tiered that is not compacted, even if the topic is then refused.
    // A trial without tiering shows whether it is compacted.
    let compacts = |configs: &Configs| {
        TopicConfig::resolve(&rules.topic_defaults, configs).cleanup_policy.compacts()
    };
    match facts.change(settings.clone(), &values, rules) {
        Ok(configs) if compacts(&configs) => Ok(configs),
        _ => {
            let tiering = [(REMOTE_STORAGE_ENABLE, Some(true.to_string()))];
            facts.change(settings, &[values.as_slice(), &tiering].concat(), rules)
        }
    }
}

/// Checks the settings that `topic` has after a request which gives it the replicas of `after`, and
/// returns them as they are stored.
pub(super) fn altered(
    image: &Image,
    topic: &Topic,
    after: &Topic,
    asked: &TopicChange,
    rules: &Rules,
) -> Result<Configs, Refusal> {
    let internal = topic.internal;
    // Writes must go on while partitions lack replicas. `raise_minimum` does the rest.
    let replicas = after.replication_factor();
    let mut minimum_max = replicas.min(after.replicas_min().max(topic.insync_replicas_min()));
    if internal {
        // Groups must go on while new replicas catch up.
        let in_sync = topic.partitions.iter().map(|partition| partition.isr.len()).min();
        minimum_max = minimum_max.min(in_sync.unwrap_or(1).max(topic.insync_replicas_min()));
    }
    let longest = after.partitions.iter().map(|it| it.replicas.len()).max().unwrap_or(1);
    let tiering = if image.tiering().is_awaiting(topic.id) {
        TieringBefore::AwaitsStore
    } else if topic.is_tiered() {
        TieringBefore::On
    } else {
        TieringBefore::Off
    };
    let name = &topic.name;
    let facts = TopicFacts { name, internal, replicas, longest, minimum_max, tiering };
    if tiering == TieringBefore::On && omits_tiering(asked) {
        return Err(facts.refuse(TopicConfigError::Together(OMITTED_TIERING.to_owned())));
    }
    let settings = if asked.replaces_configs {
        TopicSettings::new(&rules.topic_defaults, internal)
    } else {
        TopicSettings::of(topic, &rules.topic_defaults)
    };
    let mut values =
        new_values(&settings.sources, &asked.configs).map_err(|it| facts.refuse(it))?;
    // An earlier release may have stored `flush.messages` as `durability=replicated`. Reset that,
    // too, or the topic would not wait for syncs again after a reset of `flush.messages`.
    if is_replicated_without_origin(topic) && values.iter().any(|(name, _)| *name == FLUSH_MESSAGES)
    {
        values.insert(0, (DURABILITY, None));
    }
    let mut configs = facts.change(settings, &values, rules)?;
    if asked.replaces_configs {
        configs.extend(omitted_validation(&topic.configs, &configs));
    }
    Ok(configs)
}

/// Whether the request replaces all settings, and has no value for tiering. Tools repeat the
/// settings that they know, so a repeated consent shows no wish to delete records.
fn omits_tiering(asked: &TopicChange) -> bool {
    let mut given = asked.configs.iter().filter(|(_, change)| change.text().is_some());
    asked.replaces_configs && given.all(|(name, _)| name != REMOTE_STORAGE_ENABLE)
}

/// The record that changes the stored settings of `topic` to `after`; `None` if they are the same.
pub(super) fn record(topic: &Topic, after: &Configs) -> Option<MetadataRecord> {
    let gone = topic.configs.keys().filter(|key| !after.contains_key(*key));
    let mut changes: BTreeMap<_, _> = gone.map(|key| (key.clone(), None)).collect();
    let set = after.iter().filter(|(key, value)| topic.configs.get(*key) != Some(*value));
    changes.extend(set.map(|(key, value)| (key.clone(), Some(value.clone()))));
    (!changes.is_empty()).then(|| TopicConfigChanged { topic: topic.id, changes }.into())
}

fn new_values<'a>(
    sources: &TopicSources,
    changes: &'a [(String, SettingChange)],
) -> Result<Values<'a>, TopicConfigError> {
    let mut new_values = Vec::with_capacity(changes.len());
    for (name, change) in changes {
        let edited = |edit| sources.own.edited_list(name, &sources.broker, &edit);
        let value = match change {
            SettingChange::Set { value } => Some(value.clone()),
            SettingChange::Reset => None,
            SettingChange::Append { values } => Some(edited(ListEdit::Append(values))?),
            SettingChange::Subtract { values } => Some(edited(ListEdit::Subtract(values))?),
        };
        new_values.push((name.as_str(), value));
    }
    Ok(new_values)
}

impl TopicFacts<'_> {
    /// Applies `values`, checks the result, and returns it as it is stored.
    fn change(
        self,
        mut settings: TopicSettings,
        values: &[(&str, Option<String>)],
        rules: &Rules,
    ) -> Result<Configs, Refusal> {
        let changes = values.iter().map(|(name, value)| (*name, value.as_deref()));
        let sources = &mut settings.sources;
        sources.own = sources.own.with_changes(changes).map_err(|reason| self.refuse(reason))?;
        // A setting that is reset gets today's default.
        sources.kept.retain(|kept, _| values.iter().all(|(name, _)| name != kept));
        settings.keep_defaults(self.replicas);
        // The default minimum follows the factor, but the replicas of a move must also agree on the
        // durability.
        settings.keep_defaults(self.longest);
        let config = settings.sources.resolve();
        self.check_tiering_switch(&config, rules)?;
        config.check().map_err(|reason| self.refuse(reason))?;
        Ok(settings.to_stored(self.minimum_max))
    }

    /// Checks that tiering may be switched on or off, if `config` does so.
    fn check_tiering_switch(self, config: &TopicConfig, rules: &Rules) -> Result<(), Refusal> {
        let reason = match (self.tiering, config.remote_storage_enable) {
            (TieringBefore::Off, true) if self.internal => "an internal topic cannot be tiered",
            (TieringBefore::Off, true) if !rules.has_store => {
                "remote.storage.enable=true needs a store, but the controller has no tiering.url: set it on all brokers"
            }
            (TieringBefore::AwaitsStore, false) => {
                "tiering cannot be switched off while the topic awaits the store: run `thalweg remote attach` first"
            }
            (TieringBefore::On, false) if !config.remote_log_delete_on_disable => {
                "switching remote.storage.enable off deletes the records that are only in the store: confirm that with \
                 remote.log.delete.on.disable=true, or stop only the uploads with remote.log.copy.disable=true"
            }
            _ => return Ok(()),
        };
        Err(self.refuse(TopicConfigError::Together(reason.to_owned())))
    }

    fn refuse(self, reason: TopicConfigError) -> Refusal {
        Refusal::Config { name: self.name.clone(), reason }
    }
}
