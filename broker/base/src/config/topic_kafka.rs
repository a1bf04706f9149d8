//! The topic settings that only Kafka has. Its clients and tools may use them, as far as their promises are kept.

use super::error::TopicConfigError;
use super::topic_values::SettingType;

/// The treatment of a setting.
#[derive(Clone, Copy, Debug)]
pub(super) enum Class {
    /// Another setting has the same meaning and is stored instead. Pairs of a value here and the value there.
    Same { other: &'static str, values: &'static [(&'static str, &'static str)] },
    /// Nobody can tell the difference: stored and shown, without effect. Numbers must be in this range.
    Harmless { min: i64, max: i64 },
    /// Thalweg does not have the feature. Only the default is accepted; the text says why.
    Unsupported(&'static str),
}

/// One of Kafka's settings.
#[derive(Debug)]
pub(super) struct KafkaKey {
    pub(super) name: &'static str,
    pub(super) kind: SettingType,
    /// Kafka's default.
    pub(super) default: &'static str,
    pub(super) class: Class,
    pub(super) doc: &'static str,
}

const LONG_MAX: &str = "9223372036854775807";
const NO_TIERS: &str = "all records stay on the disks of the brokers";

/// The settings ordered by name.
#[rustfmt::skip]
pub(super) const KAFKA_KEYS: &[KafkaKey] = &[
    harmless("compression.lz4.level", SettingType::Int, "9", (1, 17), "Without effect: Thalweg compresses lz4 at its fastest level."),
    harmless("file.delete.delay.ms", SettingType::Long, "60000", (0, i64::MAX), "Without effect: a deleted segment frees its space once nobody reads it."),
    KafkaKey {
        name: "flush.messages",
        kind: SettingType::Long,
        default: LONG_MAX,
        class: Class::Same { other: "durability", values: &[("1", "synced"), (LONG_MAX, "replicated")] },
        doc: "Another name of durability: 1 means synced, 9223372036854775807 means replicated.",
    },
    harmless("follower.replication.throttled.replicas", SettingType::List, "", (0, 0), "Without effect: in-sync replicas are never slowed down."),
    harmless("leader.replication.throttled.replicas", SettingType::List, "", (0, 0), "Without effect: in-sync replicas are never slowed down."),
    unsupported("local.retention.bytes", SettingType::Long, "-2", NO_TIERS),
    unsupported("local.retention.ms", SettingType::Long, "-2", NO_TIERS),
    unsupported("remote.log.copy.disable", SettingType::Boolean, "false", NO_TIERS),
    unsupported("remote.log.delete.on.disable", SettingType::Boolean, "false", NO_TIERS),
    unsupported("remote.storage.enable", SettingType::Boolean, "false", NO_TIERS),
    harmless("segment.index.bytes", SettingType::Int, "10485760", (4, 2_147_483_647), "Without effect: indexes grow with their segments."),
    harmless("segment.jitter.ms", SettingType::Long, "0", (0, i64::MAX), "Without effect: a segment is closed when segment.ms or segment.bytes is reached."),
];

const fn harmless(
    name: &'static str,
    kind: SettingType,
    default: &'static str,
    (min, max): (i64, i64),
    doc: &'static str,
) -> KafkaKey {
    KafkaKey { name, kind, default, class: Class::Harmless { min, max }, doc }
}

const fn unsupported(
    name: &'static str,
    kind: SettingType,
    default: &'static str,
    reason: &'static str,
) -> KafkaKey {
    let doc = "Tiered storage, which Thalweg does not have. Only the default is accepted.";
    KafkaKey { name, kind, default, class: Class::Unsupported(reason), doc }
}

impl KafkaKey {
    pub(super) fn find(name: &str) -> Option<&'static Self> {
        KAFKA_KEYS.iter().find(|key| key.name == name)
    }

    /// The setting under which a value is stored.
    pub(super) const fn stored_as(&self) -> &'static str {
        match self.class {
            Class::Same { other, .. } => other,
            Class::Harmless { .. } | Class::Unsupported(_) => self.name,
        }
    }

    /// Checks a value, and returns it as it is stored.
    pub(super) fn read(&self, value: &str) -> Result<String, TopicConfigError> {
        let text = value.trim();
        let (stored, allowed) = match self.class {
            Class::Same { other, values } => {
                let found = values.iter().find(|(here, _)| *here == text);
                let allowed =
                    values.iter().map(|(here, there)| format!("{here} for {other}={there}"));
                let allowed = allowed.collect::<Vec<_>>().join(" or ");
                (found.map(|(_, there)| (*there).to_owned()), allowed)
            }
            Class::Harmless { .. } if self.kind == SettingType::List => return Ok(text.to_owned()),
            Class::Harmless { min, max } => {
                let is_valid = text.parse().is_ok_and(|number: i64| (min..=max).contains(&number));
                (is_valid.then(|| text.to_owned()), format!("a whole number from {min} to {max}"))
            }
            Class::Unsupported(reason) => {
                let is_default = text.eq_ignore_ascii_case(self.default);
                (is_default.then(|| self.default.to_owned()), format!("{}: {reason}", self.default))
            }
        };
        stored.ok_or_else(|| TopicConfigError::Value {
            key: self.name,
            found: format!("{value:?}"),
            allowed,
        })
    }
}
