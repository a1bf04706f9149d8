//! Combines a topic's settings with the broker's defaults, and checks the result.

use std::collections::BTreeMap;

use thalweg_safeguards::RetentionLimits;

use super::error::TopicConfigError;
use super::topic::{DURABILITY, SEGMENT_BYTES_MIN, TopicConfig};
use super::topic_entries::TopicOverrides;
use super::topic_extras::{FLUSH_MESSAGES, INTERNAL_SEGMENT_BYTES, TIMESTAMP_DIFFERENCE};
use super::topic_mirror::{MirrorSettings, MirrorState};
use super::topic_validation::SchemaValidation;
use super::topic_values::Durability;

impl TopicConfig {
    /// The effective settings of a topic: its own, or the broker's, or the defaults. Never fails,
    /// so that topics of other releases can always be opened.
    pub fn resolve(broker: &TopicOverrides, own: &BTreeMap<String, String>) -> Self {
        let mut config = Self::default();
        config.apply(broker);
        // A default that changes later must neither begin nor end the tiering of a topic.
        config.remote_storage_enable = false;
        config.apply(own);
        config
    }

    /// Whether `retention.ms` is the built-in value, or a longer value of these `defaults`. Such a
    /// value proves no decision about this topic, even where the topic has it: its protection
    /// stores the default, and Kafka's sample files have the built-in value.
    pub fn has_default_retention(&self, defaults: &TopicOverrides) -> bool {
        let built_in_ms = Self::default().retention_ms;
        let default_ms = Self::resolve(defaults, &BTreeMap::new()).retention_ms;
        self.retention_ms == built_in_ms || self.retention_ms == default_ms.max(built_in_ms)
    }

    /// The values of the settings that decide which records are kept, by name.
    pub fn retention(&self) -> BTreeMap<String, String> {
        let keys = ["cleanup.policy", "retention.bytes", "retention.ms"].into_iter();
        keys.filter_map(|key| Some((key.to_owned(), self.text(key)?))).collect()
    }

    /// The limits that these settings ask for. A mirror applies them only after its promotion.
    pub fn retention_limits(&self) -> RetentionLimits {
        let deletes = self.cleanup_policy.deletes();
        RetentionLimits {
            ms: (deletes && self.retention_ms >= 0).then_some(self.retention_ms),
            bytes: u64::try_from(self.retention_bytes).ok().filter(|_| deletes),
        }
    }

    pub fn is_mirror(&self) -> bool {
        self.mirror.state == MirrorState::Mirror
    }

    /// Applies `entries`, including those of Kafka's settings that stand for others. The topic's
    /// own entries come last.
    pub(crate) fn apply(&mut self, entries: &BTreeMap<String, String>) {
        self.overlay(entries);
        self.mirror = MirrorSettings::of(entries);
        self.validation = SchemaValidation::of(entries);
        let number = |name: &str| entries.get(name)?.trim().parse::<i64>().ok();
        if let Some(messages) = number(FLUSH_MESSAGES)
            && !entries.contains_key(DURABILITY)
        {
            self.durability = Durability::of_flush_messages(messages);
        }
        if let Some(difference_ms) = number(TIMESTAMP_DIFFERENCE) {
            let sets_no_limit = |name| number(name).is_none_or(|ms| ms == i64::MAX);
            if sets_no_limit("message.timestamp.before.max.ms") {
                self.message_timestamp_before_max_ms = difference_ms;
            }
            if sets_no_limit("message.timestamp.after.max.ms") {
                self.message_timestamp_after_max_ms = difference_ms;
            }
        }
        let segment_bytes = number(INTERNAL_SEGMENT_BYTES).filter(|it| *it >= SEGMENT_BYTES_MIN);
        if let Some(bytes) = segment_bytes.and_then(|bytes| u32::try_from(bytes).ok()) {
            self.segment_bytes = bytes;
        }
    }

    /// Checks that the settings are compatible with each other. Called before a topic is created or
    /// changed.
    pub fn check(&self) -> Result<(), TopicConfigError> {
        let min = self.min_compaction_lag_ms;
        let max = self.max_compaction_lag_ms;
        if min > max {
            return Err(TopicConfigError::Together(format!(
                "min.compaction.lag.ms is {min}, more than max.compaction.lag.ms, {max}: records would have to \
                 be removed before they may be",
            )));
        }
        if self.remote_storage_enable { self.check_tiering() } else { Ok(()) }
    }

    fn check_tiering(&self) -> Result<(), TopicConfigError> {
        if self.cleanup_policy.compacts() {
            return Err(TopicConfigError::Together(
                "remote.storage.enable=true cannot be combined with a cleanup.policy that includes compact, because records \
                 in the store never change: set cleanup.policy=delete, or leave the topic untiered"
                    .to_owned(),
            ));
        }
        for (name, local, total) in [
            ("retention.bytes", self.local_retention_bytes, self.retention_bytes),
            ("retention.ms", self.local_retention_ms, self.retention_ms),
        ] {
            if total >= 0 && (local == -1 || local > total) {
                return Err(TopicConfigError::Together(format!(
                    "local.{name} is {local}, which keeps more than {name}, {total}: lower local.{name}, or set it to -2",
                )));
            }
        }
        Ok(())
    }
}
