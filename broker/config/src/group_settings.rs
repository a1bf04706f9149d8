//! The settings of one group, which the metadata stores. All but one apply to queues, and most
//! have Kafka's names.
//!
//! A setting that is not stored has Kafka's default, on which the queues of earlier releases and
//! the queues that are copied from Kafka rely. Some of these defaults skip or drop jobs, so the
//! broker stores [safer values](GroupSettings::of_new_queue) whenever it creates a queue.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use thalweg_protocol::{Isolation, TopicName};
use thalweg_units::Millis;

use super::description::DeclaredSetting;
use super::nearest::nearest;
use super::topic_description::{DescribedSetting, SettingSource};
use super::topic_values::SettingType::{self, Boolean, Int, Text};

pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
pub const DEAD_LETTER_COPY: &str = "errors.deadletterqueue.copy.record.enable";
pub const DEAD_LETTER_ENABLE: &str = "errors.deadletterqueue.enable";
pub const QUEUE_AUTO_CREATED: &str = "share.auto.created";
pub const QUEUE_OFFSET_RESET: &str = "share.auto.offset.reset";
pub const QUEUE_PAUSED: &str = "share.paused";
const ISOLATION: &str = "share.isolation.level";
const BACKOFF: &str = "share.retry.backoff.ms";

/// A value of [`QUEUE_OFFSET_RESET`] that leaders take for `earliest`. When a share consumer
/// creates the queue, its coordinator leaves out the records that another group may have processed.
pub const EARLIEST_UNLESS_READ: &str = "earliest_unless_read";

/// The longest name of a topic.
const TOPIC_BYTES_MAX: usize = 249;

const HOUR_MS: u64 = 3_600_000;
const BACKOFF_MS: RangeInclusive<u64> = 0..=7 * 24 * HOUR_MS;
/// The longest name or value that is accepted, or repeated in an error.
const TEXT_BYTES_MAX: usize = 255;

/// The offset at which a queue begins in a topic for which it has no start offsets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OffsetReset {
    Earliest,
    #[default]
    Latest,
    /// The first record that is at most this old.
    ByDuration(Duration),
}

/// The settings of a group that are in force.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct GroupSettings {
    pub offset_reset: OffsetReset,
    pub reads_committed: bool,
    pub lock_duration: Duration,
    pub allows_renewal: bool,
    /// The most deliveries of a record; 0 is unlimited.
    pub attempts_max: u16,
    /// The most locked records in a partition.
    pub locks_max: u16,
    pub orders_by_key: bool,
    pub is_paused: bool,
    pub backoff: Duration,
    pub backoff_max: Duration,
    pub dead_letter_topic: Option<TopicName>,
    pub copies_dead_records: bool,
    /// Otherwise the dead jobs of a queue with a dead-letter topic stay in the queue.
    pub writes_letters: bool,
    /// Whether a share consumer has created the queue by joining it.
    pub is_auto_created: bool,
    pub session_timeout: Duration,
    pub heartbeat_interval: Duration,
    /// Whether the members of a consumer group get their offset even if it is below the log start.
    pub wants_out_of_range_error: bool,
}

/// One setting. `apply` returns the value as it is stored, or the values that it expects.
struct Key {
    name: &'static str,
    kind: SettingType,
    default: &'static str,
    apply: fn(&mut GroupSettings, &str) -> Result<String, String>,
    doc: &'static str,
}

/// The settings ordered by name.
#[rustfmt::skip]
const KEYS: &[Key] = &[
    Key { name: "consumer.offset.out.of.range", kind: Text, default: "continue",
        apply: |group, text| switch(text, ["continue", "error"], &mut group.wants_out_of_range_error),
        doc: "For consumer groups: whether a member whose offset is below the log start continues there, or gets Kafka's error and applies auto.offset.reset." },
    Key { name: DEAD_LETTER_COPY, kind: Boolean, default: "false",
        apply: |group, text| switch(text, ["false", "true"], &mut group.copies_dead_records),
        doc: "Whether a dead letter has the key, the value and the headers of its record. A new queue gets true." },
    Key { name: DEAD_LETTER_ENABLE, kind: Boolean, default: "true",
        apply: |group, text| switch(text, ["false", "true"], &mut group.writes_letters),
        doc: "With false, dead jobs stay in the queue instead of going to its dead-letter topic. A new queue gets false if its creator may not write to that topic. Naming a topic resets it." },
    Key { name: DEAD_LETTER_TOPIC, kind: Text, default: "",
        apply: |group, text| topic(text, &mut group.dead_letter_topic),
        doc: "The topic for records that are rejected or out of attempts. Without a topic, they are dropped. A new queue gets dlq.GROUP." },
    Key { name: "share.assignment.interval.ms", kind: Int, default: "1000",
        apply: |_, text| time(text, &(0..=HOUR_MS), &mut Duration::default()),
        doc: "Without effect: each heartbeat returns the member's current partitions." },
    Key { name: QUEUE_AUTO_CREATED, kind: Boolean, default: "false",
        apply: |group, text| switch(text, ["false", "true"], &mut group.is_auto_created),
        doc: "Whether a share consumer has created the queue by joining it. Retention and compaction wait for such a queue only until its workers have been gone for seven days." },
    Key { name: QUEUE_OFFSET_RESET, kind: Text, default: "latest",
        apply: |group, text| offset_reset(text, &mut group.offset_reset),
        doc: "Where the queue begins in a topic without start offsets: earliest, latest, or a time ago such as by_duration:PT1H. A new queue gets earliest. If a share consumer creates it, it gets earliest_unless_read, and leaves out the records that another group may have processed." },
    Key { name: "share.delivery.count.limit", kind: Int, default: "5",
        apply: |group, text| count(text, &(0..=32_767), &mut group.attempts_max),
        doc: "The most deliveries of a record. 0 is unlimited, so that a key never skips a failing record." },
    Key { name: "share.heartbeat.interval.ms", kind: Int, default: "5000",
        apply: |group, text| time(text, &(100..=HOUR_MS), &mut group.heartbeat_interval),
        doc: "The time between the heartbeats of a member; at most a third of the session timeout applies. Share consumers with several leaders send them at least every 2 s." },
    Key { name: ISOLATION, kind: Text, default: "read_uncommitted",
        apply: |group, text| switch(text, ["read_uncommitted", "read_committed"], &mut group.reads_committed),
        doc: "With read_committed, aborted records are skipped, and all records wait behind an open transaction. A new queue gets read_committed." },
    Key { name: "share.ordering", kind: Text, default: "none",
        apply: |group, text| switch(text, ["none", "key"], &mut group.orders_by_key),
        doc: "With key, a record is delivered only when all earlier records of its key in the partition are finished." },
    Key { name: "share.partition.max.record.locks", kind: Int, default: "2000",
        apply: |group, text| count(text, &(1..=20_000), &mut group.locks_max),
        doc: "The most records of one partition that are locked at a time." },
    Key { name: QUEUE_PAUSED, kind: Boolean, default: "false",
        apply: |group, text| switch(text, ["false", "true"], &mut group.is_paused),
        doc: "Whether the queue delivers no records. Workers stay connected, and finish the records that they have." },
    Key { name: "share.record.lock.duration.ms", kind: Int, default: "30000",
        apply: |group, text| time(text, &(1_000..=12 * HOUR_MS), &mut group.lock_duration),
        doc: "The time in which a worker must acknowledge a record or renew its lock." },
    Key { name: "share.renew.acknowledge.enable", kind: Boolean, default: "true",
        apply: |group, text| switch(text, ["false", "true"], &mut group.allows_renewal),
        doc: "Whether workers may renew their locks." },
    Key { name: "share.retry.backoff.max.ms", kind: Int, default: "900000",
        apply: |group, text| time(text, &BACKOFF_MS, &mut group.backoff_max),
        doc: "The longest back-off." },
    Key { name: BACKOFF, kind: Int, default: "0",
        apply: |group, text| time(text, &BACKOFF_MS, &mut group.backoff),
        doc: "The delay after the first failed attempt. It doubles with each attempt, and up to 10 % are added. A new queue gets 1000." },
    Key { name: "share.session.timeout.ms", kind: Int, default: "45000",
        apply: |group, text| time(text, &(1_000..=HOUR_MS), &mut group.session_timeout),
        doc: "The time without a heartbeat after which a member is removed, within the broker's limits for sessions." },
];

impl Default for GroupSettings {
    fn default() -> Self {
        Self::of(&BTreeMap::new())
    }
}

impl GroupSettings {
    /// The settings of a group with these stored values. Ignores those of a later release.
    pub fn of(stored: &BTreeMap<String, String>) -> Self {
        let mut settings = Self {
            offset_reset: OffsetReset::Latest,
            reads_committed: false,
            lock_duration: Duration::ZERO,
            allows_renewal: false,
            attempts_max: 0,
            locks_max: 0,
            orders_by_key: false,
            is_paused: false,
            backoff: Duration::ZERO,
            backoff_max: Duration::ZERO,
            dead_letter_topic: None,
            copies_dead_records: false,
            writes_letters: false,
            is_auto_created: false,
            session_timeout: Duration::ZERO,
            heartbeat_interval: Duration::ZERO,
            wants_out_of_range_error: false,
        };
        for key in KEYS {
            let set = stored.get(key.name).and_then(|text| (key.apply)(&mut settings, text).ok());
            if set.is_none() {
                (key.apply)(&mut settings, key.default).expect("every default is valid");
            }
        }
        settings
    }

    /// The values that a new queue gets where its name has none, so that it skips and drops no job.
    pub fn of_new_queue(group: &str) -> BTreeMap<String, String> {
        let values = [
            (QUEUE_OFFSET_RESET, "earliest"),
            (ISOLATION, "read_committed"),
            (BACKOFF, "1000"),
            (DEAD_LETTER_TOPIC, &Self::default_letter_topic(group)),
            (DEAD_LETTER_COPY, "true"),
        ];
        values.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    /// `dlq.GROUP`, with a hyphen for each character that the name of a topic cannot have.
    pub fn default_letter_topic(group: &str) -> String {
        let is_allowed = |it: char| it.is_ascii_alphanumeric() || matches!(it, '.' | '_' | '-');
        let allowed = group.chars().map(|it| if is_allowed(it) { it } else { '-' });
        "dlq.".chars().chain(allowed).take(TOPIC_BYTES_MAX).collect()
    }

    /// Whether only metadata version 9 and later have this setting or value.
    pub fn needs_safe_defaults(name: &str, value: Option<&str>) -> bool {
        matches!(name, QUEUE_AUTO_CREATED | DEAD_LETTER_ENABLE)
            || name == QUEUE_OFFSET_RESET && value == Some(EARLIEST_UNLESS_READ)
    }

    pub const fn isolation(&self) -> Isolation {
        if self.reads_committed { Isolation::ReadCommitted } else { Isolation::ReadUncommitted }
    }

    pub fn names() -> impl Iterator<Item = &'static str> {
        KEYS.iter().map(|key| key.name)
    }

    pub fn declared() -> Vec<DeclaredSetting> {
        let declared = |key: &Key| DeclaredSetting {
            name: key.name.to_owned(),
            default: key.default.to_owned(),
            allowed: (key.apply)(&mut Self::default(), "?").expect_err("no setting allows `?`"),
            doc: key.doc.to_owned(),
        };
        KEYS.iter().map(declared).collect()
    }

    /// Checks a setting, and returns its value as it is stored. `None` stands for the default.
    pub fn check(name: &str, text: Option<&str>) -> Result<Option<String>, String> {
        let Some(key) = KEYS.iter().find(|key| key.name == name) else {
            if name == "consumer.session.timeout.ms" {
                return Err(format!(
                    "{name} cannot be set for one group; set groups.consumer_session_timeout_ms \
                     (Kafka's group.consumer.session.timeout.ms) in each broker's configuration, \
                     and restart it"
                ));
            }
            let name = shortened(name);
            // A setting of queues does nothing for a consumer group or for Kafka Streams.
            let is_for_other_groups = name.starts_with("consumer.") || name.starts_with("streams.");
            let candidates = Self::names()
                .filter(|known| !is_for_other_groups || known.starts_with("consumer."));
            return Err(match nearest(name, candidates) {
                Some(known) => format!("there is no setting {name:?}; did you mean {known}?"),
                None => format!(
                    "there is no setting {name:?}; queues have settings such as share.ordering, and \
                     consumer groups have consumer.offset.out.of.range"
                ),
            });
        };
        let check = |text: &str| {
            let stored = if text.len() > TEXT_BYTES_MAX {
                Err(format!("at most {TEXT_BYTES_MAX} bytes"))
            } else {
                (key.apply)(&mut Self::default(), text.trim())
            };
            stored.map_err(|valid| format!("{name}: expected {valid}, not {:?}", shortened(text)))
        };
        text.map(check).transpose()
    }

    /// All settings of a group with these stored values, by name. A value that the group sets has
    /// the source [`SettingSource::Topic`], which stands for the resource itself.
    pub fn describe(stored: &BTreeMap<String, String>) -> Vec<DescribedSetting> {
        let described = |key: &Key| {
            let own = stored.get(key.name);
            let default = key.default.to_owned();
            DescribedSetting {
                key: key.name,
                value: own.unwrap_or(&default).clone(),
                source: own.map_or(SettingSource::Default, |_| SettingSource::Topic),
                fallbacks: Vec::from_iter(own.map(|_| (SettingSource::Default, default))),
                kind: key.kind,
                doc: key.doc,
            }
        };
        KEYS.iter().map(described).collect()
    }
}

fn shortened(text: &str) -> &str {
    text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX)).0
}

fn switch(text: &str, [off, on]: [&str; 2], target: &mut bool) -> Result<String, String> {
    let word = text.to_ascii_lowercase();
    if word != off && word != on {
        return Err(format!("{off} or {on}"));
    }
    *target = word == on;
    Ok(word)
}

fn count(text: &str, range: &RangeInclusive<u16>, target: &mut u16) -> Result<String, String> {
    let expected = || format!("a number from {} to {}", range.start(), range.end());
    *target = text.parse().ok().filter(|it| range.contains(it)).ok_or_else(expected)?;
    Ok(target.to_string())
}

fn time(text: &str, range: &RangeInclusive<u64>, target: &mut Duration) -> Result<String, String> {
    let expected = || format!("a time from {} to {} ms, such as 30s", range.start(), range.end());
    let time = text.parse::<Millis>().ok().filter(|it| range.contains(&it.ms()));
    *target = time.ok_or_else(expected)?.duration();
    Ok(target.as_millis().to_string())
}

fn topic(text: &str, target: &mut Option<TopicName>) -> Result<String, String> {
    let expected = || "the name of a topic that does not begin with two underscores".to_owned();
    let name = || TopicName::new(text).ok().filter(|_| !text.starts_with("__"));
    *target = (!text.is_empty()).then(|| name().ok_or_else(expected)).transpose()?;
    Ok(text.to_owned())
}

fn offset_reset(text: &str, target: &mut OffsetReset) -> Result<String, String> {
    let expected = || "earliest, latest, or a time ago such as by_duration:P1DT12H".to_owned();
    *target = match text {
        "earliest" | EARLIEST_UNLESS_READ => OffsetReset::Earliest,
        "latest" => OffsetReset::Latest,
        _ => {
            let duration = text.strip_prefix("by_duration:").and_then(iso_duration);
            OffsetReset::ByDuration(duration.ok_or_else(expected)?)
        }
    };
    Ok(text.to_owned())
}

/// Parses `PnDTnHnMn.nS`, the part of ISO 8601 that Kafka accepts.
fn iso_duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase();
    let amounts = text.strip_prefix('P').filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (days, time) = amounts.split_once('T').unwrap_or((amounts, ""));
    let sum = |mut rest: &str, units: &[(char, u32)]| {
        let mut sum = Duration::ZERO;
        for (unit, seconds) in units {
            let Some((amount, after)) = rest.split_once(*unit) else { continue };
            let amount = Duration::try_from_secs_f64(amount.parse().ok()?).ok()?;
            sum = sum.checked_add(amount.checked_mul(*seconds)?)?;
            rest = after;
        }
        rest.is_empty().then_some(sum)
    };
    sum(days, &[('D', 86_400)])?.checked_add(sum(time, &[('H', 3_600), ('M', 60), ('S', 1)])?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_stored_in_normal_form() {
        let check = |name, text| GroupSettings::check(name, Some(text));
        assert_eq!(check("share.record.lock.duration.ms", "2min"), Ok(Some("120000".to_owned())));
        assert_eq!(check("share.ordering", " KEY"), Ok(Some("key".to_owned())));
        for (name, text, hint) in [
            ("share.record.lock.duration.ms", "999", "from 1000 to 43200000 ms"),
            ("share.delivery.count.limit", "-1", "from 0 to 32767"),
            ("share.orderin", "key", "did you mean share.ordering?"),
            ("consumer.session.timeout.ms", "50000", "set groups.consumer_session_timeout_ms"),
            ("consumer.heartbeat.interval.ms", "1000", "consumer groups have"),
            ("streams.session.timeout.ms", "50000", "consumer groups have"),
            ("consumer.offset.out.of.rang", "error", "did you mean consumer.offset.out.of.range?"),
            (DEAD_LETTER_TOPIC, "__consumer_offsets", "two underscores"),
            ("share.auto.offset.reset", "by_duration:1h", "by_duration:P1DT12H"),
        ] {
            let error = check(name, text).unwrap_err();
            assert!(error.contains(hint), "{error}");
        }
    }

    #[test]
    fn new_queue_of_any_name_gets_valid_settings() {
        for group in ["mailers", "käufer / 1", &"x".repeat(255)] {
            for (key, value) in GroupSettings::of_new_queue(group) {
                assert_eq!(GroupSettings::check(&key, Some(&value)), Ok(Some(value)), "{group}");
            }
        }
        assert_eq!(GroupSettings::default_letter_topic("käufer 1"), "dlq.k-ufer-1");
    }

    #[test]
    fn durations_have_the_form_of_iso_8601() {
        let ms = |text| iso_duration(text).map(|it| it.as_millis());
        assert_eq!(ms("P1DT1H1M1.5S"), Some(90_061_500));
        assert_eq!(ms("pt5m"), Some(300_000));
        for bad in ["P", "PT", "P1M", "PT-1S", "PT1S1H", "PT1e99H", "1D"] {
            assert_eq!(ms(bad), None, "{bad}");
        }
    }
}
