//! The decision of a broker that topics take no more space on one of its disks.

use thalweg_protocol::text::shell_word;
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
        pub topics: Option<StopTopics> = since 9 else None,
    }

    /// The facts about a stop's topics that only the broker with the disk has.
    pub struct StopTopics {
        /// The flood, or the topic of the limit that has the most bytes on the disk.
        pub largest: TopicId,
        /// Whether that topic has unfinished jobs or dead letters of a queue.
        pub has_jobs: bool,
        /// The recently written topics for which a flood is stopped. If some of them need the disk
        /// for their `min.insync.replicas`, only those are listed.
        pub protected: Vec<TopicId>,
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
        /// The disk is read-only, so its followers copy into the reserve. From metadata version 9.
        Full = 3,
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
            StopCause::Full => format!("too few in-sync replicas have space, and {disk} is full"),
        }
    }

    /// The step that ends the stop of any kind of topic, and deletes nothing.
    pub fn remedy(&self) -> String {
        match &self.cause {
            StopCause::Limit { name, .. } => {
                let setting = shell_word(&format!("{name}=SIZE"));
                format!("raise the limit with `thalweg cluster set {setting}`")
            }
            StopCause::Flood { .. } | StopCause::Full => "add space".to_owned(),
        }
    }

    /// The reason and that step in one line.
    pub fn explanation(&self, broker: BrokerId) -> String {
        format!("{}; {}", self.reason(broker), self.remedy())
    }

    /// Whether `stops` have this stop, possibly with older facts about its topics.
    pub fn is_among(&self, stops: &[Self]) -> bool {
        stops.iter().any(|stop| stop.directory == self.directory && stop.cause == self.cause)
    }

    /// The topic of a flood.
    pub const fn flooding_topic(&self) -> Option<TopicId> {
        match self.cause {
            StopCause::Flood { topic, .. } => Some(topic),
            StopCause::Limit { .. } | StopCause::Full => None,
        }
    }
}
