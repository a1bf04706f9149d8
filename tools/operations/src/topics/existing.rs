//! Decides whether an existing topic may stand in for a requested one.
//!
//! A producer may have created the topic first, with the defaults. A setup script that succeeded
//! then would leave its records to a retention that it has not asked for.

use std::collections::BTreeMap;

use thalweg_client::DescribedTopic;
use thalweg_client::admin::ConfigSource;
use thalweg_config::{
    SchemaValidation, TopicConfig, TopicOverrides, ValidationAction, asks_for_protection,
    restrictions,
};

use crate::values::shell_word;
use crate::{Failure, FailureKind};

type Settings = BTreeMap<String, String>;

/// Fails if the topic keeps less than `requested`, or lacks the requested compaction, protection or
/// validation. Returns a warning if the user may not read its settings.
pub(super) fn check_existing(
    described: &DescribedTopic,
    requested: &[(String, String)],
) -> Result<Option<String>, Failure> {
    let topic = &described.name;
    if described.configs.is_empty() && !requested.is_empty() {
        return Ok(Some(format!(
            "warning: topic {topic} may lack the requested settings: this user may not read them"
        )));
    }
    let mut in_force = Settings::new();
    let mut own = Settings::new();
    for config in &described.configs {
        in_force.insert(config.key.clone(), config.value.clone());
        if config.source == ConfigSource::Topic {
            own.insert(config.key.clone(), config.value.clone());
        }
    }
    let lacking = requested.iter().filter(|setting| lacks(&in_force, &own, setting));
    let lacking: Vec<_> = lacking.map(|(key, value)| format!("{key}={value}")).collect();
    if lacking.is_empty() {
        return Ok(None);
    }
    // A part of the settings might keep less than both the topic and the request.
    let option = |(key, value): &(String, String)| {
        format!("--config {}={}", shell_word(key), shell_word(value))
    };
    let options = requested.iter().map(option).collect::<Vec<_>>().join(" ");
    let text = format!("topic {topic} exists already, but without {}", lacking.join(", "));
    Err(Failure::new(FailureKind::Conflict, text)
        .with_hint(format!("`thalweg topic alter {topic} {options}` changes it")))
}

/// Whether records would be safer with this setting.
fn lacks(in_force: &Settings, own: &Settings, setting: &(String, String)) -> bool {
    let changed = |settings: &Settings| {
        let mut settings = settings.clone();
        settings.extend([setting.clone()]);
        settings
    };
    let actual = TopicConfig::resolve(&TopicOverrides::new(), in_force);
    let wanted = TopicConfig::resolve(&TopicOverrides::new(), &changed(in_force));
    let wanted_own = changed(own);
    !restrictions(&wanted, &actual).is_empty()
        || (wanted.cleanup_policy.compacts() && !actual.cleanup_policy.compacts())
        || (asks_for_protection(&wanted_own) && !asks_for_protection(own))
        || validates_less(SchemaValidation::of(own), SchemaValidation::of(&wanted_own))
}

fn validates_less(actual: Option<SchemaValidation>, wanted: Option<SchemaValidation>) -> bool {
    let Some(wanted) = wanted else { return false };
    let Some(actual) = actual else { return true };
    (wanted.key.is_some() && actual.key.is_none())
        || (wanted.value.is_some() && actual.value.is_none())
        || (wanted.action == ValidationAction::Reject && actual.action == ValidationAction::Count)
}
