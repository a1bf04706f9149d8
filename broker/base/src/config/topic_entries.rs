//! Explicitly set topic settings as checked text, the form in which the metadata log stores them.

use std::collections::BTreeMap;
use std::ops::Deref;

use super::error::TopicConfigError;
use super::nearest::nearest;
use super::setting::{Raw, Refused};
use super::topic::{TOPIC_KEYS, TopicKey};
use super::topic_kafka::KafkaKey;
use super::topic_values::SettingType;

/// Settings of older releases of Kafka that have another name now.
const ALTERNATIVES: &[(&str, &str)] =
    &[("message.timestamp.difference.max.ms", "message.timestamp.before.max.ms")];

/// The explicitly set settings of a topic, or of the broker for all topics. Names are known and values within their
/// ranges, in the format of Kafka's tools. Contains no defaults. A topic may also set what only Kafka has.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopicOverrides {
    entries: BTreeMap<String, String>,
}

impl TopicOverrides {
    pub const fn new() -> Self {
        Self { entries: BTreeMap::new() }
    }

    /// Checks each setting separately. [`super::TopicConfig::check`] checks their combination.
    pub fn from_entries<'a>(
        entries: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, TopicConfigError> {
        Self::new().with_changes(entries.into_iter().map(|(name, value)| (name, Some(value))))
    }

    /// Wraps settings from the metadata log. Names and values that this release does not know are kept without effect,
    /// so that a later release still finds them.
    pub fn stored(entries: &BTreeMap<String, String>) -> Self {
        Self { entries: entries.clone() }
    }

    /// Applies all `changes` or none, and returns the result. `None` removes a setting, so that its default applies.
    pub fn with_changes<'a>(
        &self,
        changes: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
    ) -> Result<Self, TopicConfigError> {
        let mut changed = self.clone();
        let mut seen = Vec::new();
        for (name, value) in changes {
            let Some(value) = value else {
                // This also removes settings that this release does not know.
                if changed.entries.remove(name).is_none() {
                    let stored_as = find(name)?.stored_as();
                    // Otherwise this would undo a change of the same setting under its other name.
                    if seen.contains(&stored_as) {
                        return Err(TopicConfigError::Twice(stored_as));
                    }
                    changed.entries.remove(stored_as);
                }
                continue;
            };
            let key = find(name)?;
            if seen.contains(&key.stored_as()) {
                return Err(TopicConfigError::Twice(key.stored_as()));
            }
            seen.push(key.stored_as());
            let value = key.read(value)?;
            changed.entries.insert(key.stored_as().to_owned(), value);
        }
        Ok(changed)
    }

    /// The list `name` after `edit` has changed it, or `None` if that makes no difference. A list that is not set here
    /// begins with its default; `broker` has those of the broker.
    pub fn edited_list(
        &self,
        name: &str,
        broker: &Self,
        edit: &ListEdit<'_>,
    ) -> Result<Option<String>, TopicConfigError> {
        let key = find(name)?;
        if key.kind() != SettingType::List {
            return Err(TopicConfigError::NotList(key.stored_as()));
        }
        let current = self.get(name).or_else(|| broker.get(name)).cloned();
        let current = current.unwrap_or_else(|| key.default());
        let words = |text| str::split(text, ',').map(str::trim).filter(|word| !word.is_empty());
        let before: Vec<&str> = words(&current).collect();
        let mut after = before.clone();
        match edit {
            ListEdit::Append(more) => {
                for word in words(more) {
                    if !after.contains(&word) {
                        after.push(word);
                    }
                }
            }
            ListEdit::Subtract(fewer) => after.retain(|word| !words(fewer).any(|it| it == *word)),
        }
        Ok((after != before).then(|| after.join(",")))
    }

    /// Sets one of the broker's defaults for topics.
    pub(super) fn set(&mut self, name: &str, raw: &Raw) -> Result<(), Refused> {
        let Ok(Named::Ours(key)) = find(name) else { return Err(Refused::Unknown) };
        let value = (key.normal)(raw).ok_or_else(|| Refused::Value(key.allowed.to_owned()))?;
        self.entries.insert(key.name.to_owned(), value);
        Ok(())
    }
}

/// A change of a setting that is a list. Values are separated by commas.
#[derive(Clone, Copy, Debug)]
pub enum ListEdit<'a> {
    /// Adds the values that the list does not contain yet.
    Append(&'a str),
    Subtract(&'a str),
}

/// The settings ordered by name.
impl Deref for TopicOverrides {
    type Target = BTreeMap<String, String>;

    fn deref(&self) -> &Self::Target {
        &self.entries
    }
}

/// The declaration of a setting.
#[derive(Clone, Copy)]
enum Named {
    Ours(&'static TopicKey),
    Kafkas(&'static KafkaKey),
}

impl Named {
    /// The name under which the value is stored.
    const fn stored_as(self) -> &'static str {
        match self {
            Self::Ours(key) => key.name,
            Self::Kafkas(key) => key.stored_as(),
        }
    }

    const fn kind(self) -> SettingType {
        match self {
            Self::Ours(key) => key.kind,
            Self::Kafkas(key) => key.kind,
        }
    }

    fn default(self) -> String {
        match self {
            Self::Ours(key) => (key.default)(),
            Self::Kafkas(key) => key.default.to_owned(),
        }
    }

    /// Checks a value, and returns it as it is stored.
    fn read(self, value: &str) -> Result<String, TopicConfigError> {
        match self {
            Self::Ours(key) => {
                let raw = Raw::Loose(value.to_owned());
                (key.normal)(&raw).ok_or_else(|| TopicConfigError::Value {
                    key: key.name,
                    found: raw.format_value(),
                    allowed: key.allowed.to_owned(),
                })
            }
            Self::Kafkas(key) => key.read(value),
        }
    }
}

fn find(name: &str) -> Result<Named, TopicConfigError> {
    let ours = TOPIC_KEYS.iter().find(|key| key.name == name).map(Named::Ours);
    let found = ours.or_else(|| KafkaKey::find(name).map(Named::Kafkas));
    found.ok_or_else(|| TopicConfigError::Unknown {
        key: name.to_owned(),
        nearest: ALTERNATIVES
            .iter()
            .find(|(older, _)| *older == name)
            .map(|(_, ours)| *ours)
            .or_else(|| nearest(name, TOPIC_KEYS.iter().map(|key| key.name))),
    })
}
