//! Mirrors: the checks of their settings, and their promotion.
//!
//! Only a creation sets `mirror.source` and `mirror.first.epoch`. Only a promotion removes the
//! former and sets `mirror.end.epoch`. Otherwise a tool that manages settings could end a mirror,
//! or make a topic read-only.

use thalweg_config::{MirrorState, TopicConfigError, missing_for_protection};
use thalweg_protocol::mirror::{
    MIRROR_END_EPOCH, MIRROR_FIRST_EPOCH, MIRROR_SETTINGS, MIRROR_SOURCE,
};
use thalweg_protocol::{LeaderEpoch, TopicName};
use thalweg_safeguards::defects::{Defect, planted};

use super::partition_draft::raise_leader_epochs;
use super::{Refusal, Rules, TopicChange};
use crate::metadata::image::{Configs, Image, Topic};
use crate::metadata::record::{MetadataRecord, TopicConfigChanged};

/// Checks the settings of a new topic.
pub(super) fn check_new(name: &TopicName, configs: &Configs) -> Result<(), Refusal> {
    let has = |setting: &str| configs.contains_key(setting);
    if !MIRROR_SETTINGS.into_iter().any(has) {
        return Ok(());
    }
    if has(MIRROR_SOURCE) && has(MIRROR_FIRST_EPOCH) && !has(MIRROR_END_EPOCH) {
        return Ok(());
    }
    Err(refuse(
        name,
        format!(
            "a new mirror has {MIRROR_SOURCE} and {MIRROR_FIRST_EPOCH}, but no {MIRROR_END_EPOCH}: let `thalweg migrate` \
             create it, or leave these settings out"
        ),
    ))
}

/// Keeps the settings of a mirror in `altered`, the result of a request. Refuses a request that
/// names another value.
pub(super) fn keep_settings(
    topic: &Topic,
    asked: &TopicChange,
    mut altered: Configs,
) -> Result<Configs, Refusal> {
    if planted(Defect::AlterDropsMirror) {
        return Ok(altered);
    }
    for setting in MIRROR_SETTINGS {
        let old = topic.configs.get(setting);
        if altered.get(setting) != old && asked.configs.iter().any(|(key, _)| key == setting) {
            let reason = format!(
                "{setting} cannot be changed: `thalweg migrate` creates mirrors, and `thalweg migrate promote` ends them"
            );
            return Err(refuse(&topic.name, reason));
        }
        altered.extend(old.map(|value| (setting.to_owned(), value.clone())));
    }
    Ok(altered)
}

/// Ends a mirror and starts the same leader epoch in all its partitions, in one change. Returns
/// that epoch.
pub(crate) fn promote(
    image: &Image,
    name: &str,
    rules: &Rules,
) -> Result<(Vec<MetadataRecord>, LeaderEpoch), Refusal> {
    let topic =
        image.topic_named(name).ok_or_else(|| Refusal::UnknownTopic { name: name.to_owned() })?;
    match topic.mirror().state {
        MirrorState::Never | MirrorState::Held { .. } => {
            return Err(Refusal::NotMirror { name: topic.name.clone() });
        }
        MirrorState::Promoted { end_epoch } => return Ok((Vec::new(), end_epoch)),
        MirrorState::Mirror => {}
    }
    if image.tiering().is_awaiting(topic.id) {
        // The catalog may have an earlier promotion, or further records of the source.
        let reason = "a mirror cannot be promoted while it awaits the store: run `thalweg remote attach` first";
        return Err(refuse(&topic.name, reason.to_owned()));
    }
    let end_epoch = topic.highest_leader_epoch().max(topic.mirror().initial_epoch()).next();
    let changes = [
        (MIRROR_SOURCE.to_owned(), None),
        (MIRROR_END_EPOCH.to_owned(), Some(end_epoch.to_string())),
    ];
    // The protection of a mirror begins now, with the retention that is in force.
    let retention = missing_for_protection(&rules.topic_defaults, &topic.configs);
    let retention = retention.into_iter().map(|(key, value)| (key, Some(value)));
    let changes = retention.chain(changes).collect();
    let mut records = vec![TopicConfigChanged { topic: topic.id, changes }.into()];
    records.extend(raise_leader_epochs(topic, end_epoch));
    Ok((records, end_epoch))
}

fn refuse(name: &TopicName, reason: String) -> Refusal {
    Refusal::Config { name: name.clone(), reason: TopicConfigError::Together(reason) }
}
