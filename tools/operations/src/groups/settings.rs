//! The settings of a queue, as its description shows them.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_client::admin::GroupSetting;
use thalweg_config::{DEAD_LETTER_TOPIC, GroupSettings};
use tokio::time::timeout;

/// The time for the settings. A description is useful without them.
const SETTINGS_MAX: Duration = Duration::from_secs(5);

/// All settings of a queue, by name.
#[derive(Clone, Debug)]
pub struct QueueSettings(pub Vec<QueueSetting>);

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct QueueSetting {
    pub key: String,
    pub value: String,
    /// `default` or `group`.
    pub source: &'static str,
    pub doc: String,
}

impl QueueSettings {
    pub fn of(all: Vec<GroupSetting>) -> Self {
        Self(all.into_iter().map(QueueSetting::of).collect())
    }

    /// The error is a sentence that says why the settings are not shown, for example for lack of
    /// rights.
    pub async fn find(admin: &Admin, group: &str) -> Result<Self, String> {
        let reason = match timeout(SETTINGS_MAX, admin.group_settings(group)).await {
            Ok(Ok(settings)) => {
                return Ok(Self::of(settings));
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no answer within {SETTINGS_MAX:?}"),
        };
        Err(format!("the settings are not known: {reason}"))
    }

    /// The settings that were set for the queue.
    pub fn changed(&self) -> impl Iterator<Item = &QueueSetting> {
        self.0.iter().filter(|setting| !setting.is_default())
    }

    /// The values of [`Self::changed`], by key.
    pub fn changed_values(&self) -> BTreeMap<String, String> {
        self.changed().map(|setting| (setting.key.clone(), setting.value.clone())).collect()
    }

    /// The values that apply, including the defaults.
    pub fn effective(&self) -> GroupSettings {
        GroupSettings::of(&self.changed_values())
    }

    /// `None` if the queue drops its dead records.
    pub fn dead_letter_topic(&self) -> Option<&str> {
        let setting = self.changed().find(|setting| setting.key == DEAD_LETTER_TOPIC)?;
        Some(setting.value.as_str()).filter(|topic| !topic.is_empty())
    }
}

impl QueueSetting {
    fn of(GroupSetting { key, value, is_default, doc, .. }: GroupSetting) -> Self {
        Self { key, value, source: if is_default { "default" } else { "group" }, doc }
    }

    pub fn is_default(&self) -> bool {
        self.source == "default"
    }
}
