//! Describes the settings of a broker for people.

use super::broker::{BrokerConfig, keys};
use super::defaults::Defaults;
use super::topic::TOPIC_KEYS;

/// The value that a broker's configuration has for one setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfiguredSetting {
    /// The full name.
    pub key: String,
    /// Empty if the setting is not set. A password is hidden.
    pub value: String,
    pub is_default: bool,
    pub doc: String,
}

impl BrokerConfig {
    /// All settings, in the order of the sample file.
    pub fn describe(&self) -> Vec<ConfiguredSetting> {
        let built_in = Self::default();
        let own = keys().into_iter().map(|key| {
            let value = self.format_default(&key);
            let unquoted = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
            ConfiguredSetting {
                key: key.path(),
                value: unquoted.unwrap_or(&value).to_owned(),
                is_default: value == built_in.format_default(&key),
                doc: key.doc.concat().trim().to_owned(),
            }
        });
        let defaults = Defaults::of_broker(self);
        let for_topics = TOPIC_KEYS.iter().map(|key| {
            let name = Defaults::name_of(key.name);
            let value = defaults.value(&name);
            ConfiguredSetting {
                is_default: value == Defaults::default().value(&name),
                key: name,
                value: value.unwrap_or_default(),
                doc: key.summary.trim().to_owned(),
            }
        });
        own.chain(for_topics).collect()
    }
}
