//! Identifiers of brokers, topics, partitions and producers.

use std::borrow::Borrow;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use uuid::Uuid;

/// Declares a newtype over an integer: constructor, accessor, `Display`.
///
/// ```
/// thalweg_protocol::number! {
///     /// The place of a shelf, counted from 0.
///     Shelf(u32)
/// }
/// assert_eq!(Shelf::new(7).get(), 7);
/// assert_eq!(Shelf::new(7).to_string(), "7");
/// ```
#[macro_export]
macro_rules! number {
    ($(#[$meta:meta])* $name:ident($inner:ty)) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name($inner);

        impl $name {
            /// Wraps the number as on the wire or on disk.
            pub const fn new(number: $inner) -> Self {
                Self(number)
            }

            /// The number as on the wire or on disk.
            pub const fn get(self) -> $inner {
                self.0
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                std::fmt::Display::fmt(&self.0, f)
            }
        }
    };
}

/// Declares a newtype over a UUID: random, from bytes, hyphenated `Display` and `FromStr`.
macro_rules! unique {
    ($(#[$meta:meta])* $name:ident) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Uuid);

        impl $name {
            /// "No id": all bits zero.
            pub const NONE: Self = Self(Uuid::nil());

            /// A new random id.
            pub fn random() -> Self {
                Self(Uuid::new_v4())
            }

            /// Creates the id from its 16 bytes on the wire.
            pub const fn from_bytes(bytes: [u8; 16]) -> Self {
                Self(Uuid::from_bytes(bytes))
            }

            /// The 16 bytes on the wire.
            pub const fn as_bytes(&self) -> &[u8; 16] {
                self.0.as_bytes()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.hyphenated().fmt(f)
            }
        }

        impl FromStr for $name {
            type Err = uuid::Error;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                Uuid::parse_str(text).map(Self)
            }
        }
    };
}

number! {
    /// A broker's id in its cluster, assigned by the operator; never negative.
    BrokerId(i32)
}

impl BrokerId {
    /// "No broker", for example for a partition without a leader.
    pub const NONE: Self = Self(-1);
}

number! {
    /// Increases with every start of a broker.
    BrokerEpoch(i64)
}

number! {
    /// A partition's number within its topic, counted from 0.
    PartitionIndex(i32)
}

number! {
    /// Identifies an idempotent producer; unique in a cluster.
    ProducerId(i64)
}

impl ProducerId {
    /// For batches without idempotence.
    pub const NONE: Self = Self(-1);
}

number! {
    /// Increases when a producer with the same id starts again, and fences the former one.
    ProducerEpoch(i16)
}

impl ProducerEpoch {
    /// For batches without idempotence.
    pub const NONE: Self = Self(-1);
}

number! {
    /// Increases when a group's members, their subscriptions or the subscribed topics change.
    GroupEpoch(i32)
}

number! {
    /// The group epoch that a member has applied. Requests with an outdated one are refused.
    MemberEpoch(i32)
}

impl MemberEpoch {
    /// Joins or rejoins the group.
    pub const JOIN: Self = Self(0);
    /// Leaves the group for good.
    pub const LEAVE: Self = Self(-1);
    /// Leaves temporarily: a static member's partitions stay reserved for its session timeout.
    pub const LEAVE_FOR_A_WHILE: Self = Self(-2);
    /// For requests without a membership.
    pub const NONE: Self = Self(-1);
}

unique! {
    /// Identifies a topic. A topic that is deleted and created again has a new id.
    TopicId
}

unique! {
    /// Identifies a log directory, so that a missing disk is detected.
    DirectoryId
}

unique! {
    /// Identifies a cluster, so that a data folder of another cluster is detected.
    ClusterId
}

unique! {
    /// Identifies a group's member; text on the wire.
    MemberId
}

/// One partition of one topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    /// The topic.
    pub topic: TopicId,
    /// The partition within it.
    pub partition: PartitionIndex,
}

impl TopicPartition {
    /// Partition `partition` of topic `topic`.
    pub const fn new(topic: TopicId, partition: PartitionIndex) -> Self {
        Self { topic, partition }
    }
}

/// `<topic id>-<partition>`, which is also the name of the partition's folder.
impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// A topic's name: 1 to 249 of the characters `a-z A-Z 0-9 . _ -`, and neither `.` nor `..`.
///
/// The same rule as Kafka's, so that names are valid in both protocols. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicName(Arc<str>);

/// The reason why a text is not a valid topic name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TopicNameError {
    /// The text is empty.
    #[error("a topic name cannot be empty")]
    Empty,
    /// The text is too long.
    #[error("a topic name has at most 249 characters, this one has {0}")]
    TooLong(usize),
    /// The text is `.` or `..`.
    #[error("a topic cannot be named {0:?}")]
    Dots(String),
    /// The text has an invalid character.
    #[error("topic name {name:?} has the character {found:?}; allowed are a-z A-Z 0-9 . _ -")]
    Character {
        /// The text.
        name: String,
        /// The first invalid character.
        found: char,
    },
}

impl TopicNameError {
    /// Always false: the same name fails again.
    pub const fn is_temporary(&self) -> bool {
        false
    }
}

impl TopicName {
    /// The maximum length in characters.
    pub const CHARS_MAX: usize = 249;

    /// Validates `text` as a topic name.
    pub fn new(text: &str) -> Result<Self, TopicNameError> {
        if text.is_empty() {
            return Err(TopicNameError::Empty);
        }
        if text.len() > Self::CHARS_MAX {
            return Err(TopicNameError::TooLong(text.chars().count()));
        }
        if text == "." || text == ".." {
            return Err(TopicNameError::Dots(text.to_owned()));
        }
        let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
        match text.chars().find(|c| !allowed(*c)) {
            Some(found) => Err(TopicNameError::Character { name: text.to_owned(), found }),
            None => Ok(Self(text.into())),
        }
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for TopicName {
    type Err = TopicNameError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::new(text)
    }
}

/// Names are ordered and hashed like their texts.
impl Borrow<str> for TopicName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl AsRef<str> for TopicName {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_names_follow_the_rule() {
        for good in ["a", "events", "a.b_c-9", &"x".repeat(249)] {
            assert_eq!(TopicName::new(good).unwrap().as_str(), good);
        }
        assert_eq!(TopicName::new(""), Err(TopicNameError::Empty));
        assert_eq!(TopicName::new(&"x".repeat(250)), Err(TopicNameError::TooLong(250)));
        assert_eq!(TopicName::new(".."), Err(TopicNameError::Dots("..".to_owned())));
        assert_eq!(
            TopicName::new("a/b"),
            Err(TopicNameError::Character { name: "a/b".to_owned(), found: '/' })
        );
    }

    #[test]
    fn ids_read_back_from_their_text() {
        let id = TopicId::random();
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_ne!(id, TopicId::random());
    }
}
