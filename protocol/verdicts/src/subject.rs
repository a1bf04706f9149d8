//! The subjects of findings.

use std::fmt;
use std::ops::Range;

/// The records, the group or the setting that a finding is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// All that the step touches.
    Everything,
    Topic(String),
    Partition {
        topic: String,
        partition: u32,
    },
    Records {
        topic: String,
        partition: u32,
        offsets: Range<i64>,
    },
    /// A consumer group or a queue.
    Group(String),
    /// A setting, a schema or an ACL, in the words that the message uses for it.
    Other(String),
}

impl Subject {
    /// All records of a partition from `start` on, however many there are.
    pub const fn records_from(topic: String, partition: u32, start: i64) -> Self {
        Self::Records { topic, partition, offsets: start..i64::MAX }
    }

    /// Whether the subject contains this record. A finding about a group or a setting names no
    /// record.
    pub fn names_record(&self, record_topic: &str, record_partition: u32, offset: i64) -> bool {
        match self {
            Self::Everything => true,
            Self::Topic(topic) => topic == record_topic,
            Self::Partition { topic, partition } => {
                topic == record_topic && *partition == record_partition
            }
            Self::Records { topic, partition, offsets } => {
                topic == record_topic && *partition == record_partition && offsets.contains(&offset)
            }
            Self::Group(_) | Self::Other(_) => false,
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everything => formatter.write_str("everything"),
            Self::Topic(name) | Self::Group(name) | Self::Other(name) => formatter.write_str(name),
            Self::Partition { topic, partition } => write!(formatter, "{topic}:{partition}"),
            Self::Records { topic, partition, offsets } if offsets.end == i64::MAX => {
                write!(formatter, "{topic}:{partition} from offset {}", offsets.start)
            }
            Self::Records { topic, partition, offsets } => {
                let last = offsets.end.saturating_sub(1);
                write!(formatter, "{topic}:{partition} from offset {} to {last}", offsets.start)
            }
        }
    }
}
