//! The operations of a history.

use std::fmt;
use std::time::Duration;

/// An operation of a producer, a consumer or a group in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The partition.
    pub partition: TopicPartition,
    /// The time of the call since the start of the history.
    pub start: Duration,
    /// The time of its result. If that is unknown, the operation may take effect later.
    pub end: Duration,
    /// The operation and its result.
    pub action: Action,
}

/// An operation and its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// A producer sends a record. The result is its offset, or `None` if the broker did not know it
    /// any more.
    Send {
        /// The record.
        record: RecordId,
        /// The result.
        outcome: Outcome<Option<i64>>,
    },
    /// A reader begins at an offset: with its first assignment, after a rebalance or after a seek.
    Begin {
        /// The reader.
        reader: Reader,
        /// The offset of the next record to read.
        offset: i64,
    },
    /// A reader gets records with their offsets, in this order.
    Poll {
        /// The reader.
        reader: Reader,
        /// The records.
        records: Vec<(i64, RecordId)>,
    },
    /// A reader has reached the end of the log. It must have got every record that was acknowledged
    /// before the start of this operation.
    ReachEnd {
        /// The reader.
        reader: Reader,
    },
    /// A member commits the offset of the next record to read. A group begins at offset 0 and never
    /// commits a lower offset than before.
    Commit {
        /// The group.
        group: &'static str,
        /// The offset.
        offset: i64,
        /// The result.
        outcome: Outcome<()>,
    },
    /// A broker returns the offset that a group has committed, as of the start of this operation or
    /// later.
    FetchCommitted {
        /// The group.
        group: &'static str,
        /// The offset, or `None` if nothing is committed.
        offset: Option<i64>,
    },
}

/// The result of an operation that changes something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome<T> {
    /// It took effect once.
    Ok(T),
    /// It has no effect, and never will.
    Failed,
    /// It took effect, or may still do so, at most once.
    Unknown,
}

/// A partition of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct TopicPartition {
    /// The topic.
    pub topic: &'static str,
    /// The partition.
    pub partition: i32,
}

/// Identifies a record. Each one is sent once, and a producer's numbers increase with each call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RecordId {
    /// The producer.
    pub producer: u32,
    /// The number of the record in the order of the producer's calls.
    pub number: u32,
}

/// A consumer, with or without a group. A member that joins again is another reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Reader {
    /// The group of which it is a member.
    pub group: Option<&'static str>,
    /// Distinguishes readers.
    pub number: u32,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let start = self.start.as_secs_f64();
        let end = self.end.as_secs_f64();
        write!(f, "{start:9.3} to {end:9.3} s  {}  {}", self.partition, self.action)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Send { record, outcome } => write!(f, "send {record}: {outcome:?}"),
            Self::Begin { reader, offset } => write!(f, "{reader} begins at {offset}"),
            Self::Poll { reader, records } => {
                let offset = |record: Option<&(i64, RecordId)>| record.map_or(-1, |it| it.0);
                let first = offset(records.first());
                let last = offset(records.last());
                write!(f, "{reader} gets {} records from {first} to {last}", records.len())
            }
            Self::ReachEnd { reader } => write!(f, "{reader} reaches the end"),
            Self::Commit { group, offset, outcome } => {
                write!(f, "group {group} commits {offset}: {outcome:?}")
            }
            Self::FetchCommitted { group, offset } => {
                write!(f, "group {group} has committed {offset:?}")
            }
        }
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.topic, self.partition)
    }
}

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.producer, self.number)
    }
}

impl fmt::Display for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.group {
            Some(group) => write!(f, "member {} of group {group}", self.number),
            None => write!(f, "reader {}", self.number),
        }
    }
}
