//! The two kinds of groups.

use std::fmt;

/// The protocol by which the members of a group share partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupKind {
    /// The broker assigns partitions. Includes groups that only commit offsets.
    Consumer,
    /// The members assign partitions among themselves, by Kafka's classic protocol.
    Classic,
}

impl fmt::Display for GroupKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Consumer => "consumer",
            Self::Classic => "classic",
        })
    }
}
