//! The decision of a broker that topics take no more space on one of its disks.

use thalweg_protocol::{BrokerId, DirectoryId, TopicId};
use thalweg_units::readable_size;

use super::field::{fields, variants};

fields! {
    /// A *stop* refuses new records of some topics, and never deletes a record.
    pub struct SpaceStop {
        pub directory: DirectoryId,
        /// The path of the first directory on the same file system.
        pub path: String,
        pub cause: StopCause,
    }
}

variants! {
    pub enum StopCause {
        /// The topics of a `space_limit` have exceeded it. This also covers topics that are created
        /// later, and counts only while the setting has this value.
        Limit {
            /// The name of the setting.
            name: String,
            value: String,
        } = 1,
        /// A topic has taken more of the last space than it has left free. The figures are those
        /// at the beginning of the stop.
        Flood {
            topic: TopicId,
            growth_bytes: u64,
            free_bytes: u64,
        } = 2,
    }
}

impl SpaceStop {
    /// The reason why a topic takes no records.
    pub fn reason(&self, broker: BrokerId) -> String {
        let disk = format!("{} of broker {broker}", self.path);
        match &self.cause {
            StopCause::Limit { name, value } => {
                format!("the limit {name}={value} is reached on {disk}")
            }
            StopCause::Flood { growth_bytes, free_bytes, .. } => format!(
                "it has taken {} of the last space on {disk}, and only {} are left for other topics",
                readable_size(*growth_bytes),
                readable_size(*free_bytes)
            ),
        }
    }

    pub const fn remedy(&self) -> &'static str {
        match self.cause {
            StopCause::Limit { .. } => {
                "lower the retention, delete records, or raise the limit with `thalweg cluster set`"
            }
            StopCause::Flood { .. } => "lower its retention, delete records, or add space",
        }
    }

    /// The reason and the remedy in one line.
    pub fn explanation(&self, broker: BrokerId) -> String {
        format!("{}; {}", self.reason(broker), self.remedy())
    }

    /// The topic of a flood.
    pub const fn flooding_topic(&self) -> Option<TopicId> {
        match self.cause {
            StopCause::Flood { topic, .. } => Some(topic),
            StopCause::Limit { .. } => None,
        }
    }
}
