//! Completes the settings of a topic that is to be protected, and finds protected topics.

use std::collections::BTreeMap;

use thalweg_client::admin::ConfigSource;
use thalweg_client::{Admin, AdminError, DescribedTopic, ErrorCode};
use thalweg_config::{
    Defaults, TopicOverrides, asks_for_protection, is_protected, missing_for_protection,
};

use super::settings::broker_settings;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;

type Settings = BTreeMap<String, String>;

/// The settings that a topic must set, too, if `configs` protect it, with the values in force.
/// `existing` names the topic, unless it is new.
///
/// Returns none if the caller may not read those values. The controller's refusal then names them.
pub async fn retention_to_keep(
    admin: &Admin,
    existing: Option<&str>,
    configs: &[(String, String)],
) -> Settings {
    let asked: Settings = configs.iter().cloned().collect();
    if !asks_for_protection(&asked) {
        return Settings::new();
    }
    let found = match existing {
        Some(name) => of_existing_topic(admin, name).await,
        None => of_new_topic(admin).await,
    };
    let Some((in_force, mut own)) = found else { return Settings::new() };
    own.extend(asked);
    missing_for_protection(&in_force, &own)
}

/// The settings in force, and those that the topic itself sets.
async fn of_existing_topic(admin: &Admin, name: &str) -> Option<(TopicOverrides, Settings)> {
    let topic = admin.describe_topic_metadata(name).await.ok();
    // A caller without the right to describe the settings gets none.
    let topic = topic.filter(|topic| !topic.configs.is_empty())?;
    let in_force = topic.configs.iter().map(|config| (config.key.clone(), config.value.clone()));
    Some((TopicOverrides::stored(in_force.collect()), own_settings(&topic)))
}

async fn of_new_topic(admin: &Admin) -> Option<(TopicOverrides, Settings)> {
    let applied = broker_settings(admin).await?;
    let entries = applied.iter().map(|setting| (setting.key.as_str(), setting.value.as_str()));
    Some((Defaults::from_entries(entries).topics, Settings::new()))
}

fn own_settings(topic: &DescribedTopic) -> Settings {
    let own = topic.configs.iter().filter(|config| config.source == ConfigSource::Topic);
    own.map(|config| (config.key.clone(), config.value.clone())).collect()
}

/// Tells the user about the result of [`retention_to_keep`].
pub(super) fn kept_retention_note(topic: &str, kept: &Settings) -> Option<String> {
    let settings: Vec<_> = kept.iter().map(|(key, value)| format!("{key}={value}")).collect();
    (!kept.is_empty()).then(|| {
        format!(
            "note: topic {topic} also gets {}, so that no new default can shorten its retention",
            settings.join(", ")
        )
    })
}

/// Whether the topic refuses deletions, as far as the caller may read its settings.
pub fn has_protection(topic: &DescribedTopic) -> bool {
    is_protected(&own_settings(topic))
}

/// Fails if a deletion of these topics would stop at a protected topic. It only spares the user a
/// needless question and a partial deletion, so it skips topics that the broker refuses to
/// describe.
pub async fn refuse_protected(admin: &Admin, names: &[String]) -> Result<(), Failure> {
    for topic in names {
        let described = match admin.describe_topic_metadata(topic).await {
            Err(error @ AdminError::Unreachable { .. }) => return Err(error.into()),
            described => described,
        };
        if described.is_ok_and(|described| has_protection(&described)) {
            let text = format!(
                "topic {topic} is protected, so nothing was deleted: first lift the protection with \
                 `thalweg topic alter {topic} --config deletion.protection=false`"
            );
            return Err(Failure::new(FailureKind::Refused(ErrorCode::TopicProtected), text));
        }
    }
    Ok(())
}
