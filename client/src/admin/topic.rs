//! Topics to create or alter, and descriptions of topics.

use thalweg_protocol::mirror::{EPOCHS_SKIPPED, MIRROR_FIRST_EPOCH, MIRROR_SOURCE};
use thalweg_protocol::native::{CompactedPartition, ConfigChange, ConfigEntry};
use thalweg_protocol::{LeaderEpoch, Offset, TopicId};

/// The compaction state of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CompactionStatus {
    /// Whether a requested run has not ended yet.
    pub waits: bool,
    /// The number of successful runs since the broker started.
    pub runs: u64,
    /// All records below this offset were compacted.
    pub cleaned_end: Offset,
    /// The size of the compacted closed segments, in bytes.
    pub clean_bytes: u64,
    /// The size of the closed segments that were not compacted yet, in bytes.
    pub dirty_bytes: u64,
    /// The size of the segments that the last run replaced, in bytes.
    pub before_bytes: u64,
    /// The size of their replacements, in bytes.
    pub after_bytes: u64,
    /// The error of the last run; `None` if it succeeded.
    pub failure: Option<String>,
    /// The queue that has held the last run back, with the offset and the remedy, for people.
    pub hold: Option<String>,
}

impl CompactionStatus {
    pub(super) fn new(answer: CompactedPartition) -> Self {
        Self {
            waits: answer.waits,
            runs: answer.runs,
            cleaned_end: answer.cleaned_end,
            clean_bytes: answer.clean_bytes,
            dirty_bytes: answer.dirty_bytes,
            before_bytes: answer.before_bytes,
            after_bytes: answer.after_bytes,
            failure: answer.failure,
            hold: answer.hold,
        }
    }
}

/// A topic to create.
///
/// ```
/// use thalweg_client::NewTopic;
///
/// let topic = NewTopic::new("events").partitions(3).config("retention.ms", "86400000");
/// ```
#[derive(Clone, Debug)]
#[must_use = "`Admin::create_topic` creates the topic"]
pub struct NewTopic {
    pub(super) wire: thalweg_protocol::native::NewTopic,
}

impl NewTopic {
    /// A topic with the brokers' default settings.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            wire: thalweg_protocol::native::NewTopic {
                name: name.into(),
                partitions: -1,
                replication_factor: -1,
                configs: Vec::new(),
            },
        }
    }

    /// The number of partitions; default as configured on the brokers.
    pub const fn partitions(mut self, count: i32) -> Self {
        self.wire.partitions = count;
        self
    }

    /// The number of replicas of each partition; default as configured on the brokers.
    pub const fn replication_factor(mut self, count: i16) -> Self {
        self.wire.replication_factor = count;
        self
    }

    /// Sets an option that differs from the default, such as `retention.ms`.
    pub fn config(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.wire.configs.push(ConfigEntry { key: key.into(), value: value.into() });
        self
    }

    /// Makes the topic a read-only mirror of `source`, a text that identifies a topic of another
    /// cluster. `source_epoch_max` is the highest leader epoch of that topic, or -1. Needs the
    /// right to alter the cluster.
    pub fn mirror_of(self, source: impl Into<String>, source_epoch_max: LeaderEpoch) -> Self {
        let first_epoch = source_epoch_max.get().max(0).saturating_add(EPOCHS_SKIPPED);
        self.config(MIRROR_SOURCE, source).config(MIRROR_FIRST_EPOCH, first_epoch.to_string())
    }
}

/// Changes to a topic, applied all together or not at all.
///
/// ```
/// use thalweg_client::AlterTopic;
///
/// let change =
///     AlterTopic::new("events").partitions(6).set("retention.ms", "3600000").reset("durability");
/// ```
#[derive(Clone, Debug)]
#[must_use = "`Admin::alter_topic` applies the changes"]
pub struct AlterTopic {
    pub(super) wire: thalweg_protocol::native::AlterTopic,
}

impl AlterTopic {
    /// No changes yet to the topic `name`.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            wire: thalweg_protocol::native::AlterTopic {
                name: name.into(),
                partitions: None,
                configs: Vec::new(),
                replication_factor: None,
            },
        }
    }

    /// Sets the number of replicas of each partition. New ones copy the log from their leaders in
    /// the background; see [`Admin::describe_moves`](super::Admin::describe_moves).
    pub const fn replication_factor(mut self, count: i16) -> Self {
        self.wire.replication_factor = Some(count);
        self
    }

    /// Lets the number of replicas grow with the cluster, as for a topic that was created without a
    /// replication factor.
    pub const fn automatic_replication_factor(self) -> Self {
        self.replication_factor(thalweg_protocol::native::AlterTopic::AUTOMATIC_FACTOR)
    }

    /// Sets the number of partitions, which can only grow. Afterwards, many keys belong to other
    /// partitions.
    pub const fn partitions(mut self, count: i32) -> Self {
        self.wire.partitions = Some(count);
        self
    }

    /// Sets an option.
    pub fn set(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.wire.configs.push(ConfigChange { key: key.into(), value: Some(value.into()) });
        self
    }

    /// Resets an option to its default.
    pub fn reset(mut self, key: impl Into<String>) -> Self {
        self.wire.configs.push(ConfigChange { key: key.into(), value: None });
        self
    }
}

/// A newly created topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatedTopic {
    /// Its name.
    pub name: String,
    /// Its id; zero if the topic was only validated.
    pub id: TopicId,
    /// The number of partitions.
    pub partitions: i32,
    /// The number of replicas of each partition.
    pub replication_factor: i16,
}

/// A topic in the result of [`Admin::list_topics`](super::Admin::list_topics).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicListing {
    /// Its name.
    pub name: String,
    /// Its id.
    pub id: TopicId,
    /// Whether the topic is internal to the brokers.
    pub internal: bool,
    /// The number of partitions.
    pub partitions: usize,
    /// The number of replicas of the partition with the fewest. Moves do not raise it above the
    /// topic's factor.
    pub replication_factor: usize,
}
