//! The rules that a cluster has for the topics of a name or a prefix.
//!
//! A *topic rule* is a setting of the cluster. Its name says what it demands, and of which topics:
//!
//! ```text
//! space_limit.team-a.*=200GiB      the bytes of these topics together, on each disk
//! partitions.max.team-a.*=500      their partitions together
//! replicas.min.team-a.*=3          the replicas of each partition
//! retention.ms.max.team-a.*=7d     a bound, `max` or `min`, for a setting of each topic
//! ```
//!
//! This file only reads and prints rules. The controller and the brokers enforce them.

use std::fmt;

use thalweg_protocol::TopicName;
use thalweg_protocol::streams::is_repartition_name;
use thalweg_units::{ByteSize, Millis};

use super::setting::Raw;
use super::topic::{TOPIC_KEYS, TopicConfig, TopicKey};
use super::topic_values::{
    CleanupPolicy, Durability, SettingType, SettingUnit, StoredCompression, TimestampType,
};

const SPACE_LIMIT: &str = "space_limit";
const PARTITIONS_MAX: &str = "partitions.max";
const REPLICAS_MIN: &str = "replicas.min";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicRule {
    pub pattern: TopicPattern,
    pub demand: RuleDemand,
}

/// The name of a topic, or a prefix that ends with `*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicPattern(String);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleDemand {
    Space(SpaceLimit),
    PartitionsMax(usize),
    ReplicasMin(usize),
    Setting(SettingBound),
}

/// The bytes that topics may have together on each disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpaceLimit {
    Bytes(u64),
    /// From 1 to 100, of the capacity of the disk.
    Percent(u8),
}

/// The largest or the smallest value of a topic setting that is a whole number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SettingBound {
    pub key: &'static str,
    pub is_max: bool,
    /// Never negative.
    pub value: i64,
    unit: SettingUnit,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TopicRuleError {
    #[error(
        "expected a rule such as space_limit.PREFIX*, partitions.max.PREFIX*, replicas.min.PREFIX* or retention.ms.max.PREFIX*"
    )]
    Name,
    #[error("a rule ends with the name of a topic, with a prefix such as team-a.*, or with *")]
    Pattern,
    #[error("expected {0}")]
    Value(&'static str),
}

/// The part of a rule's name before the pattern.
#[derive(Clone, Copy)]
enum RuleKind {
    Space,
    PartitionsMax,
    ReplicasMin,
    Setting { key: &'static TopicKey, is_max: bool },
}

impl TopicRule {
    /// Whether the name of a cluster's setting begins like a rule.
    pub fn is_name(name: &str) -> bool {
        RuleKind::split(name).is_some()
    }

    pub fn parse(name: &str, value: &str) -> Result<Self, TopicRuleError> {
        let (kind, pattern) = RuleKind::split(name).ok_or(TopicRuleError::Name)?;
        let pattern = TopicPattern::parse(pattern).ok_or(TopicRuleError::Pattern)?;
        let demand = kind.read(value.trim()).ok_or(TopicRuleError::Value(kind.expected()))?;
        Ok(Self { pattern, demand })
    }

    /// The name of the cluster's setting.
    pub fn name(&self) -> String {
        let pattern = &self.pattern;
        match self.demand {
            RuleDemand::Space(_) => format!("{SPACE_LIMIT}.{pattern}"),
            RuleDemand::PartitionsMax(_) => format!("{PARTITIONS_MAX}.{pattern}"),
            RuleDemand::ReplicasMin(_) => format!("{REPLICAS_MIN}.{pattern}"),
            RuleDemand::Setting(SettingBound { key, is_max, .. }) => {
                format!("{key}.{}.{pattern}", if is_max { "max" } else { "min" })
            }
        }
    }

    /// The value in its one normal spelling.
    pub fn value(&self) -> String {
        match self.demand {
            RuleDemand::Space(SpaceLimit::Bytes(bytes)) => ByteSize::new(bytes).to_string(),
            RuleDemand::Space(SpaceLimit::Percent(percent)) => format!("{percent}%"),
            RuleDemand::PartitionsMax(count) | RuleDemand::ReplicasMin(count) => count.to_string(),
            RuleDemand::Setting(bound) => bound.with_unit(bound.value),
        }
    }

    /// Whether some topic would need a value that is above one rule and below the other.
    pub fn contradicts(&self, other: &Self) -> bool {
        let RuleDemand::Setting(own) = self.demand else { return false };
        let RuleDemand::Setting(others) = other.demand else { return false };
        own.key == others.key
            && own.is_max != others.is_max
            && !own.allows(others.value)
            && self.pattern.overlaps(&other.pattern)
    }
}

/// `NAME=VALUE`, as `thalweg cluster set` takes it.
impl fmt::Display for TopicRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name(), self.value())
    }
}

impl RuleKind {
    /// The kind of a rule's name, and the text of its pattern.
    fn split(name: &str) -> Option<(Self, &str)> {
        let of_setting = |key: &'static TopicKey| {
            let rest = after(name, key.name)?;
            let max = after(rest, "max").map(|rest| (Self::Setting { key, is_max: true }, rest));
            max.or_else(|| Some((Self::Setting { key, is_max: false }, after(rest, "min")?)))
        };
        let fixed = [
            (Self::Space, SPACE_LIMIT),
            (Self::PartitionsMax, PARTITIONS_MAX),
            (Self::ReplicasMin, REPLICAS_MIN),
        ];
        let is_number = |key: &&TopicKey| matches!(key.kind, SettingType::Int | SettingType::Long);
        let found = fixed.into_iter().find_map(|(kind, start)| Some((kind, after(name, start)?)));
        found.or_else(|| TOPIC_KEYS.iter().filter(is_number).find_map(of_setting))
    }

    fn read(self, text: &str) -> Option<RuleDemand> {
        match self {
            Self::Space => SpaceLimit::parse(text).map(RuleDemand::Space),
            Self::PartitionsMax => text.parse().ok().map(RuleDemand::PartitionsMax),
            Self::ReplicasMin => {
                text.parse().ok().filter(|count| *count > 0).map(RuleDemand::ReplicasMin)
            }
            Self::Setting { key, is_max } => {
                let normal = (key.normal)(&Raw::Loose(text.to_owned()))?;
                let value = normal.parse().ok().filter(|value| *value >= 0)?;
                let bound = SettingBound { key: key.name, is_max, value, unit: key.unit };
                Some(RuleDemand::Setting(bound))
            }
        }
    }

    const fn expected(self) -> &'static str {
        match self {
            Self::Space => "a size above 0 such as 200GiB, or a share of each disk from 1% to 100%",
            Self::PartitionsMax => "a number of partitions",
            Self::ReplicasMin => "a number of replicas, at least 1",
            Self::Setting { .. } => {
                "a value that the topic setting can have, such as 7d or 1MiB, and that is not negative"
            }
        }
    }
}

/// The rest of `name` after `start` and a dot. It is empty if `name` is only `start`.
fn after<'a>(name: &'a str, start: &str) -> Option<&'a str> {
    let rest = name.strip_prefix(start)?;
    if rest.is_empty() { Some(rest) } else { rest.strip_prefix('.') }
}

impl TopicPattern {
    fn parse(text: &str) -> Option<Self> {
        let name = text.strip_suffix('*').unwrap_or(text);
        (text == "*" || TopicName::new(name).is_ok()).then(|| Self(text.to_owned()))
    }

    /// The text with which all matching names begin. In a sorted list, they follow it directly.
    pub fn start(&self) -> &str {
        self.0.strip_suffix('*').unwrap_or(&self.0)
    }

    pub fn matches(&self, topic: &str) -> bool {
        self.0.strip_suffix('*').map_or_else(|| self.0 == topic, |start| topic.starts_with(start))
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.matches(other.start()) || other.matches(self.start())
    }
}

impl fmt::Display for TopicPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl SpaceLimit {
    fn parse(text: &str) -> Option<Self> {
        let Some(percent) = text.strip_suffix('%') else {
            let bytes = text.parse::<ByteSize>().ok()?.bytes();
            return (bytes > 0).then_some(Self::Bytes(bytes));
        };
        let percent = percent.trim_end().parse().ok()?;
        (1..=100).contains(&percent).then_some(Self::Percent(percent))
    }

    /// The limit on a disk whose logs may take `capacity` bytes.
    pub fn bytes_of(self, capacity: u64) -> u64 {
        match self {
            Self::Bytes(bytes) => bytes,
            Self::Percent(percent) => capacity / 100 * u64::from(percent),
        }
    }
}

impl SettingBound {
    /// The bounds that this bound puts on the topic with this name and these settings. They are
    /// none if its setting does not apply there. A compacted topic also closes its segments after
    /// half of `max.compaction.lag.ms`, which implies a second bound.
    pub fn for_topic(self, name: &str, config: &TopicConfig) -> Vec<Self> {
        let mut bounds = Vec::from_iter(self.applies_to(name, config).then_some(self));
        if self.key == "segment.ms" && !self.is_max && config.cleanup_policy.compacts() {
            let value = self.value.saturating_mul(2);
            bounds.push(Self { key: "max.compaction.lag.ms", value, ..self });
        }
        bounds
    }

    fn applies_to(self, name: &str, config: &TopicConfig) -> bool {
        let policy = config.cleanup_policy;
        // Streams deletes each record that it has processed, and a retention would delete the rest.
        let is_emptied_by_streams = policy == CleanupPolicy::Delete && is_repartition_name(name);
        let has_retention = policy != CleanupPolicy::Compact && !is_emptied_by_streams;
        match self.key {
            "retention.bytes" | "retention.ms" => has_retention,
            "local.retention.bytes" | "local.retention.ms" => {
                has_retention && config.remote_storage_enable
            }
            "delete.retention.ms" | "max.compaction.lag.ms" | "min.compaction.lag.ms" => {
                policy.compacts()
            }
            "message.timestamp.after.max.ms" | "message.timestamp.before.max.ms" => {
                config.message_timestamp_type == TimestampType::CreateTime
            }
            "compression.gzip.level" => config.compression_type == StoredCompression::Gzip,
            "compression.zstd.level" => config.compression_type == StoredCompression::Zstd,
            "flush.ms" => config.durability == Durability::Replicated,
            _ => true,
        }
    }

    /// The value in force of the bounded setting. No limit counts as [`i64::MAX`].
    pub fn value_in(self, config: &TopicConfig) -> i64 {
        const AS_RETENTION: i64 = -2;
        let number = |key| config.text(key).and_then(|text| text.parse::<i64>().ok()).unwrap_or(0);
        let total = self.key.strip_prefix("local.").unwrap_or(self.key);
        let value = number(self.key);
        if !["retention.bytes", "retention.ms"].contains(&total) {
            return value;
        }
        let value = if value == AS_RETENTION { number(total) } else { value };
        if value < 0 || config.cleanup_policy == CleanupPolicy::Nothing { i64::MAX } else { value }
    }

    pub const fn allows(self, value: i64) -> bool {
        if self.is_max { value <= self.value } else { value >= self.value }
    }

    /// The bound's own value or a result of [`value_in`](Self::value_in), for people.
    pub fn show(self, value: i64) -> String {
        if value == i64::MAX { "unlimited".to_owned() } else { self.with_unit(value) }
    }

    fn with_unit(self, value: i64) -> String {
        match (self.unit, u64::try_from(value)) {
            (SettingUnit::Bytes, Ok(bytes)) => ByteSize::new(bytes).to_string(),
            (SettingUnit::Ms, Ok(ms)) => Millis::new(ms).to_string(),
            _ => value.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TopicOverrides;

    fn rule(text: &str) -> Result<TopicRule, TopicRuleError> {
        let (name, value) = text.split_once('=').unwrap();
        TopicRule::parse(name, value)
    }

    #[test]
    fn rules_are_printed_in_a_form_that_reads_the_same() {
        for (text, normal) in [
            ("space_limit.team-a.*=1024MiB", "space_limit.team-a.*=1GiB"),
            ("space_limit.*= 30 %", "space_limit.*=30%"),
            ("partitions.max.clicks=0", "partitions.max.clicks=0"),
            ("replicas.min.a.max.*=3", "replicas.min.a.max.*=3"),
            ("retention.ms.max.min.*=168h", "retention.ms.max.min.*=7d"),
            ("max.message.bytes.max.*=1048588", "max.message.bytes.max.*=1048588B"),
            ("message.timestamp.after.max.ms.min.a=0", "message.timestamp.after.max.ms.min.a=0ms"),
            ("min.insync.replicas.min.*=2", "min.insync.replicas.min.*=2"),
        ] {
            assert_eq!(rule(text).unwrap().to_string(), normal);
            assert_eq!(rule(normal), rule(text));
        }
    }

    #[test]
    fn wrong_rules_say_which_part_is_wrong() {
        for text in ["retention.ms=1d", "cleanup.policy.max.*=1", "space_limits.a=1", "balance=on"]
        {
            assert_eq!(rule(text), Err(TopicRuleError::Name), "{text}");
        }
        for text in ["space_limit=1", "space_limit.a*b=1", "replicas.min.**=1", "flush.ms.max.=1"] {
            assert_eq!(rule(text), Err(TopicRuleError::Pattern), "{text}");
        }
        for text in [
            "space_limit.a=0",
            "space_limit.a=101%",
            "partitions.max.a=-1",
            "replicas.min.a=0",
            "retention.ms.max.a=-1",
            "segment.bytes.min.a=1d",
        ] {
            assert!(matches!(rule(text), Err(TopicRuleError::Value(_))), "{text}");
        }
    }

    #[test]
    fn bound_applies_only_where_its_setting_has_an_effect() {
        const COMPACT: (&str, &str) = ("cleanup.policy", "compact");
        const BOTH: (&str, &str) = ("cleanup.policy", "compact,delete");
        const DELETE: (&str, &str) = ("cleanup.policy", "delete");
        const TIERED: (&str, &str) = ("remote.storage.enable", "true");
        for (key, name, entry, applies) in [
            ("retention.ms", "t", COMPACT, false),
            ("retention.bytes", "t", COMPACT, false),
            ("retention.ms", "t", BOTH, true),
            ("retention.ms", "app-a-repartition", DELETE, false),
            ("retention.bytes", "app-a-subscription-response-topic", DELETE, false),
            ("retention.ms", "app-a-repartition", ("cleanup.policy", ""), true),
            ("segment.bytes", "app-a-repartition", DELETE, true),
            ("local.retention.ms", "t", DELETE, false),
            ("local.retention.ms", "t", TIERED, true),
            ("local.retention.bytes", "app-a-repartition", TIERED, false),
            ("delete.retention.ms", "t", DELETE, false),
            ("min.compaction.lag.ms", "t", BOTH, true),
            ("max.compaction.lag.ms", "t", COMPACT, true),
            ("message.timestamp.after.max.ms", "t", DELETE, true),
            (
                "message.timestamp.after.max.ms",
                "t",
                ("message.timestamp.type", "LogAppendTime"),
                false,
            ),
            ("compression.gzip.level", "t", ("compression.type", "gzip"), true),
            ("compression.zstd.level", "t", ("compression.type", "gzip"), false),
            ("flush.ms", "t", DELETE, false),
            ("flush.ms", "t", ("durability", "replicated"), true),
        ] {
            let value = if key == "segment.bytes" { 99 } else { 9 };
            let demand = rule(&format!("{key}.max.*={value}")).unwrap().demand;
            let RuleDemand::Setting(bound) = demand else { panic!("{key}") };
            let own = TopicOverrides::from_entries([entry]).unwrap();
            let config = TopicConfig::resolve(&TopicOverrides::new(), &own);
            assert_eq!(
                !bound.for_topic(name, &config).is_empty(),
                applies,
                "{key} {name} {entry:?}"
            );
        }
    }

    #[test]
    fn no_spelling_of_an_endless_retention_passes_a_bound() {
        for (text, entry, is_allowed) in [
            ("retention.ms.max.*=7d", ("retention.ms", "7d"), true),
            ("retention.ms.max.*=7d", ("retention.ms", "-1"), false),
            ("retention.ms.min.*=7d", ("retention.ms", "-1"), true),
            ("retention.ms.max.*=7d", ("cleanup.policy", ""), false),
            ("retention.bytes.max.*=1GiB", ("retention.bytes", "-2"), false),
            ("local.retention.ms.max.*=1d", ("retention.ms", "1d"), true),
            ("local.retention.ms.max.*=1d", ("retention.ms", "2d"), false),
            ("segment.bytes.min.*=1MiB", ("internal.segment.bytes", "100"), false),
        ] {
            let RuleDemand::Setting(bound) = rule(text).unwrap().demand else { panic!("{text}") };
            let own = TopicOverrides::from_entries([entry]).unwrap();
            let config = TopicConfig::resolve(&TopicOverrides::new(), &own);
            assert_eq!(bound.allows(bound.value_in(&config)), is_allowed, "{text} {entry:?}");
        }
    }
}
