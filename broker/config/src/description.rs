//! Describes settings for people: the values of one broker, the declarations for the manual's
//! reference, and the sample file with each description, range and default.

use std::fmt::Write;

use super::broker::{BrokerConfig, keys};
use super::defaults::Defaults;
use super::topic::TOPIC_KEYS;
use super::topic_extras::EXTRA_KEYS;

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

/// A setting of brokers, topics or groups.
#[derive(Clone, Debug)]
pub struct DeclaredSetting {
    pub name: String,
    /// Empty if the setting has no default.
    pub default: String,
    /// The allowed values, in words.
    pub allowed: String,
    pub doc: String,
}

impl DeclaredSetting {
    /// The settings in one section of a broker's file. The top level has an empty name.
    pub fn of_brokers(section: &str) -> Vec<Self> {
        let defaults = BrokerConfig::default();
        let keys = keys().into_iter().filter(|key| key.section == section);
        keys.map(|key| Self {
            name: key.path(),
            default: defaults.format_default(&key),
            allowed: key.allowed.words(),
            doc: key.doc.concat(),
        })
        .collect()
    }

    /// The topic settings that can have a default for all topics.
    pub fn of_topics() -> Vec<Self> {
        let settings = TOPIC_KEYS.iter().map(|key| Self {
            name: key.name.to_owned(),
            default: (key.default)(),
            allowed: key.allowed.to_owned(),
            doc: key.summary.to_owned(),
        });
        settings.collect()
    }

    /// The other topic settings.
    pub fn of_single_topics() -> Vec<Self> {
        let settings = EXTRA_KEYS.iter().map(|key| Self {
            name: key.name.to_owned(),
            default: key.default.unwrap_or_default().to_owned(),
            allowed: key.allowed(),
            doc: key.doc.to_owned(),
        });
        settings.collect()
    }
}

const HEAD: &str = "\
# Every setting of a Thalweg broker, with its default.
#
# A value comes from the command line (--set limits.connections_max=500), or else from the environment
# (THALWEG_LIMITS__CONNECTIONS_MAX=500, with two underscores for a dot), or else from this file, or else it is the
# default shown here. Unknown names are refused. Sizes can be written as 65536 or \"64KiB\", times as 1500 or
# \"1500ms\" or \"7d\".
";

const TOPIC_HEAD: &str = "
[topic_defaults]
# Topic settings that apply to topics without their own. In the environment, a single underscore stands for a dot
# here: THALWEG_TOPIC_DEFAULTS__RETENTION_MS=86400000.
# `thalweg cluster set topic_defaults.retention.ms=1d` overrides a value on all brokers at once.
";

/// The name and the subject of each section of a broker's own settings.
pub const SECTIONS: &[(&str, &str)] = &[
    ("tls", "Encryption for clients, between brokers and on the HTTP port."),
    ("access", "Logins and rights."),
    ("oidc", "Logins with tokens of an OIDC provider (OAUTHBEARER)."),
    ("audit", "The record of logins, denials and administrative changes."),
    ("limits", "Limits that protect the broker from its clients."),
    ("storage", "Disks, files, and the threads that maintain them."),
    ("tiering", "The store for the older records of tiered topics."),
    ("groups", "Consumer groups and their committed offsets."),
    ("transactions", "Transactions and the ids of their producers."),
    (
        "schema_registry",
        "The built-in schema registry, and another registry with whose schemas records are decoded.",
    ),
    ("log", "Log level and format."),
    ("metrics", "Limits on the number of metric series."),
];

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

    /// The text of `config/broker.toml`: every setting with its description and default, commented
    /// out. Only the recommended values are active.
    pub fn sample() -> String {
        let defaults = Self::default();
        let mut text = HEAD.to_owned();
        let mut section = "";
        for key in keys() {
            if key.section != section {
                section = key.section;
                let about = SECTIONS.iter().find(|(name, _)| *name == section);
                let about = about.map_or_default(|(_, about)| *about);
                push(&mut text, &format!("\n[{section}]\n# {about}\n"));
            }
            let value_text = defaults.format_default(&key);
            let value_text = if value_text.is_empty() { "\"\"".to_owned() } else { value_text };
            entry(&mut text, &key.doc.concat(), &key.allowed.words(), key.name, &value_text);
        }
        text.push_str(TOPIC_HEAD);
        for key in TOPIC_KEYS {
            let value = (key.default)();
            let plain = value.parse::<f64>().is_ok() || value == "true" || value == "false";
            let value_text = if plain { value } else { format!("{value:?}") };
            entry(&mut text, key.summary, key.allowed, key.name, &value_text);
        }
        text
    }
}

fn entry(text: &mut String, doc: &str, allowed: &str, name: &str, value_text: &str) {
    text.push('\n');
    push_comment(text, doc);
    push(text, &format!("# Allowed: {allowed}.\n# {name} = {value_text}\n"));
}

/// Wraps the words anew, so that the file does not depend on the line breaks of doc comments.
fn push_comment(text: &mut String, comment: &str) {
    const COLUMNS_MAX: usize = 100;
    text.push('#');
    let mut column = 1;
    for word in comment.split_whitespace() {
        let width = 1 + word.chars().count();
        if column + width > COLUMNS_MAX {
            text.push_str("\n#");
            column = 1;
        }
        text.extend([" ", word]);
        column += width;
    }
    text.push('\n');
}

fn push(text: &mut String, part: &str) {
    // Writing to a String cannot fail.
    let _ = text.write_str(part);
}
