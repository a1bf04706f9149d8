//! The defaults for topics: stores what brokers report, and makes topics follow the cluster's.
//!
//! Brokers resolve most defaults themselves. Only `min.insync.replicas` and `durability` are stored
//! with each topic, so a change of the cluster's value must change those topics in the same entry.

use std::collections::BTreeSet;

use thalweg_config::{Defaults, TopicConfig};
use thalweg_protocol::{BrokerEpoch, BrokerId};

use super::brokers::check_epoch;
use super::plan::ControllerPlan;
use super::topic_settings::{DURABILITY, TopicSettings};
use super::{Refusal, Rules, SettingChange, TopicChange, configs, omissions, replicas};
use crate::metadata::cluster_settings::SettingEdit;
use crate::metadata::image::{Configs, Image, MIN_INSYNC_REPLICAS, Topic};
use crate::metadata::record::{MetadataRecord, SettingsChanged};

/// Replaces a broker's report of its configuration. Returns no record if nothing changes.
pub(crate) fn report_defaults(
    image: &Image,
    broker: BrokerId,
    epoch: BrokerEpoch,
    reported: &Configs,
) -> Result<Vec<MetadataRecord>, Refusal> {
    check_epoch(image, broker, epoch)?;
    let stored = image.settings().defaults(broker).entries();
    let names: BTreeSet<&String> = stored.keys().chain(reported.keys()).collect();
    let has_changed =
        |name: &&String| Defaults::is_name(name) && stored.get(*name) != reported.get(*name);
    let edit = |name: &String| SettingEdit {
        broker,
        name: name.clone(),
        value: reported.get(name).cloned(),
    };
    let edits: Vec<_> = names.into_iter().filter(has_changed).map(edit).collect();
    let mut plan = ControllerPlan::on(image);
    if !edits.is_empty() {
        plan.add(vec![SettingsChanged { edits }.into()])?;
        omissions::hold_defaults(&mut plan, image)?;
    }
    Ok(plan.into_records())
}

/// Checks the cluster's defaults, which `plan` may have changed since `before`, and adds their
/// effects on topics. `rules` has the defaults of the controller's configuration.
pub(super) fn follow(
    plan: &mut ControllerPlan,
    before: &Image,
    rules: &Rules,
) -> Result<(), Refusal> {
    let of_cluster = |image: &Image| image.settings().defaults(BrokerId::NONE).topics;
    let former = of_cluster(before);
    let current = of_cluster(plan.image());
    if former == current {
        return Ok(());
    }
    let old = rules.with_defaults_of(before);
    let new = rules.with_defaults_of(plan.image());
    check_combinations(before, &old, &new)?;
    let changed = [MIN_INSYNC_REPLICAS, DURABILITY].into_iter();
    let changed: Vec<&str> = changed.filter(|key| former.get(*key) != current.get(*key)).collect();
    if changed.is_empty() {
        return Ok(());
    }
    let mut records = Vec::new();
    for topic in before.topics() {
        records.extend(renew_kept_defaults(before, topic, &changed, &old, &new)?);
    }
    plan.add(records)?;
    // A topic with one replica stores no durability, so only the default shows that it changes.
    plan.change_partitions(
        |partition| changed.contains(&DURABILITY) && !partition.awaits_sync,
        |_, topic, draft| {
            if configs::waits_for_syncs(topic, &new) && !configs::waits_for_syncs(topic, &old) {
                draft.await_sync();
            }
        },
    )
}

/// Refuses defaults that begin to contradict each other, or the settings of a topic.
fn check_combinations(image: &Image, old: &Rules, new: &Rules) -> Result<(), Refusal> {
    let contradiction = |own: &Configs| {
        let check = |rules: &Rules| TopicConfig::resolve(&rules.topic_defaults, own).check();
        check(new).err().filter(|_| check(old).is_ok())
    };
    if let Some(reason) = contradiction(&Configs::new()) {
        let name = "topic_defaults".to_owned();
        return Err(Refusal::ClusterSetting { name, reason: reason.to_string() });
    }
    image.topics().filter(|topic| !topic.internal).try_for_each(|topic| {
        let refuse = |reason| Err(Refusal::Config { name: topic.name.clone(), reason });
        contradiction(&topic.configs).map_or(Ok(()), refuse)
    })
}

/// Resets those of the `changed` settings that the topic does not set, as `topic alter` would.
fn renew_kept_defaults(
    image: &Image,
    topic: &Topic,
    changed: &[&str],
    old: &Rules,
    new: &Rules,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let kept = TopicSettings::of(topic, &old.topic_defaults).sources.kept;
    let resets = changed.iter().filter(|key| kept.contains_key(**key));
    let resets: Vec<_> = resets.map(|key| ((*key).to_owned(), SettingChange::Reset)).collect();
    if resets.is_empty() {
        return Ok(Vec::new());
    }
    let change = TopicChange { configs: resets, ..TopicChange::default() };
    let stored = configs::altered(image, topic, topic, &change, new)?;
    Ok(replicas::reconfigure(topic, stored, new))
}
