//! The requests to create, change and delete topics, and the result of a creation.

use thalweg_protocol::{BrokerId, PartitionIndex, TimestampMs, TopicId, TopicName};

use crate::metadata::field::{fields, variants};
use crate::metadata::image::Configs;

/// The internal topic for groups and their offsets. Only brokers create it, write to it and change
/// it.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

fields! {
    #[derive(Default)]
    pub struct NewTopic {
        pub name: String,
        /// The number of partitions; `None` means the default, or that `replicas` decides.
        pub partitions: Option<i32>,
        /// The number of replicas of each partition; `None` means the default, or that `replicas`
        /// decides.
        pub replication_factor: Option<i16>,
        /// The brokers of each partition, the preferred leader first. If empty, the controller
        /// chooses them.
        pub replicas: Vec<(PartitionIndex, Vec<BrokerId>)>,
        /// Settings that differ from the defaults.
        pub configs: Vec<(String, String)>,
        /// Whether it belongs to the brokers.
        pub internal: bool,
        /// Whether its name must not differ from others only in `.` and `_`. Kafka's metrics would
        /// not distinguish them.
        pub needs_metric_name: bool,
        /// The time of the request, unless the clock of its broker may be wrong.
        pub created: Option<TimestampMs> = since 7 else None,
    }

    /// A topic that was created, or would be.
    pub struct CreatedTopic {
        /// Its id; [`TopicId::NONE`] if the request was only validated.
        pub id: TopicId,
        pub name: TopicName,
        pub partitions: i32,
        pub replication_factor: i16,
        /// The settings that are stored with it.
        pub configs: Configs,
    }

    /// Changes to one topic, applied atomically.
    #[derive(Default)]
    pub struct TopicChange {
        pub name: String,
        /// The new number of partitions, which can only increase.
        pub partitions: Option<i32>,
        /// Whether a number of partitions that the topic already has is refused.
        pub must_grow: bool,
        /// The brokers of each additional partition, the preferred leader first. If empty, the
        /// controller chooses them.
        pub new_replicas: Vec<Vec<BrokerId>>,
        /// The new number of replicas of each partition.
        pub replication_factor: Option<i16>,
        pub configs: Vec<(String, SettingChange)>,
        /// Whether settings that `configs` does not name return to their defaults.
        pub replaces_configs: bool,
    }
}

variants! {
    /// How a request names a topic.
    pub enum TopicSelector {
        Name {
            name: String,
        } = 1,
        /// Excludes a topic that was deleted and created again.
        Id {
            id: TopicId,
        } = 2,
    }
}

variants! {
    /// The change of one setting. Changes of lists are applied to the value that the topic has when
    /// the controller plans them, so that concurrent ones do not undo each other.
    pub enum SettingChange {
        Set {
            value: String,
        } = 1,
        /// Restores the default.
        Reset = 2,
        /// Adds values, separated by commas, to a list. Those that it contains already change
        /// nothing.
        Append {
            values: String,
        } = 3,
        /// Removes values, separated by commas, from a list.
        Subtract {
            values: String,
        } = 4,
    }
}

impl SettingChange {
    /// The text that the request contains.
    pub fn text(&self) -> Option<&String> {
        match self {
            Self::Set { value } => Some(value),
            Self::Append { values } | Self::Subtract { values } => Some(values),
            Self::Reset => None,
        }
    }
}

/// A new value; `None` restores the default.
impl From<Option<String>> for SettingChange {
    fn from(value: Option<String>) -> Self {
        value.map_or(Self::Reset, |value| Self::Set { value })
    }
}
