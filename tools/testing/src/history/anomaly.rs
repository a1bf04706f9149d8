//! Anomalies and their evidence.

use std::fmt;
use std::time::Duration;

use super::operation::{Reader, RecordId, TopicPartition};

/// A violation of the guarantees in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// The partition.
    pub partition: TopicPartition,
    /// The violation.
    pub evidence: Evidence,
}

/// The kind of an anomaly, with the records, offsets and times that show it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// An acknowledged record was never read.
    Lost {
        /// The record.
        record: RecordId,
        /// The acknowledged offset.
        offset: Option<i64>,
        /// The time of the acknowledgement.
        acknowledged: Duration,
        /// The record that was read at this offset.
        instead: Option<RecordId>,
    },
    /// A record is stored at two offsets.
    Duplicated {
        /// The record.
        record: RecordId,
        /// The offsets.
        offsets: [i64; 2],
    },
    /// Readers got different records at one offset.
    OffsetShared {
        /// The offset.
        offset: i64,
        /// The records.
        records: [RecordId; 2],
    },
    /// A record is stored at another offset than the acknowledged one.
    OffsetChanged {
        /// The record.
        record: RecordId,
        /// The acknowledged offset.
        acknowledged: i64,
        /// The offset at which it was read.
        read: i64,
    },
    /// Two records are stored in another order than they were sent.
    Reordered {
        /// The offset and the record that was sent later.
        first: (i64, RecordId),
        /// The offset and the record that was sent earlier.
        second: (i64, RecordId),
    },
    /// A record was read that was never sent to this partition, or whose sending failed.
    NeverWritten {
        /// The record.
        record: RecordId,
        /// The offset.
        offset: i64,
        /// Whether it was sent, but failed.
        failed: bool,
        /// The first reader of the record.
        reader: Reader,
        /// The time at which it was read.
        read: Duration,
    },
    /// A reader missed records that others got.
    Skipped {
        /// The reader.
        reader: Reader,
        /// The first missing offset and its record.
        first: (i64, RecordId),
        /// The number of missing records.
        count: usize,
        /// The offset that the reader got instead; `None` if it had reached the end of the log.
        next: Option<i64>,
        /// Whether one poll returned the records before and after the gap.
        is_within_poll: bool,
        /// The time of the poll.
        at: Duration,
    },
    /// A reader got an offset that is not above the one before.
    ReadBack {
        /// The reader.
        reader: Reader,
        /// The last offset that it had read.
        last: i64,
        /// The offset that it got next.
        offset: i64,
        /// The record at this offset.
        record: RecordId,
        /// Whether one poll returned both.
        is_within_poll: bool,
        /// The time of the poll.
        at: Duration,
    },
    /// A group's committed offset moved back.
    CommitMovedBack {
        /// The group.
        group: &'static str,
        /// The earlier offset, and when it was known to be committed.
        before: (i64, Duration),
        /// The later offset, and the start of the operation that returned it; -1 if nothing is
        /// committed any more.
        now: (i64, Duration),
    },
    /// A group has committed records that none of its members has read.
    CommittedUnread {
        /// The group.
        group: &'static str,
        /// The group's highest committed offset.
        committed: i64,
        /// The first unread offset and its record.
        first: (i64, RecordId),
        /// The number of unread records in a row.
        count: usize,
    },
}

impl Evidence {
    /// A short name of the anomaly's kind.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Lost { .. } => "lost",
            Self::Duplicated { .. } => "duplicated",
            Self::OffsetShared { .. } => "offset shared",
            Self::OffsetChanged { .. } => "offset changed",
            Self::Reordered { .. } => "reordered",
            Self::NeverWritten { .. } => "never written",
            Self::Skipped { is_within_poll: true, .. } => "skipped within a poll",
            Self::Skipped { .. } => "skipped between polls",
            Self::ReadBack { is_within_poll: true, .. } => "back within a poll",
            Self::ReadBack { .. } => "back between polls",
            Self::CommitMovedBack { .. } => "commit moved back",
            Self::CommittedUnread { .. } => "committed unread",
        }
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.partition, self.evidence)
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost { record, offset, acknowledged, instead } => {
                write!(f, "record {record} is lost: acknowledged after {}", Time(*acknowledged))?;
                match offset {
                    Some(offset) => write!(f, " at offset {offset}")?,
                    None => write!(f, " without an offset")?,
                }
                match instead {
                    Some(instead) => write!(f, ", where readers got {instead}"),
                    None => write!(f, ", never read"),
                }
            }
            Self::Duplicated { record, offsets: [first, second] } => {
                write!(f, "record {record} is stored twice, at offsets {first} and {second}")
            }
            Self::OffsetShared { offset, records: [one, other] } => {
                write!(f, "offset {offset} has two records: some readers got {one}, others {other}")
            }
            Self::OffsetChanged { record, acknowledged, read } => write!(
                f,
                "record {record} is stored at offset {read}, but was acknowledged at {acknowledged}"
            ),
            Self::Reordered { first, second } => write!(
                f,
                "records are reordered: {} at offset {} was sent after {} at offset {}",
                first.1, first.0, second.1, second.0
            ),
            Self::NeverWritten { record, offset, failed, reader, read } => {
                let why = if *failed { "although its sending failed" } else { "but never sent" };
                let at = Time(*read);
                write!(f, "{reader} got record {record} at offset {offset} after {at}, {why}")
            }
            Self::Skipped { reader, first, count, next, at, .. } => {
                let (offset, record) = first;
                write!(f, "{reader} missed {count} records from {record} at offset {offset} on: ")?;
                match next {
                    Some(next) => write!(f, "after {} it got offset {next}", Time(*at)),
                    None => write!(f, "it reached the end of the log after {}", Time(*at)),
                }
            }
            Self::ReadBack { reader, last, offset, record, at, .. } => write!(
                f,
                "{reader} got {record} at offset {offset} after {}, when it had read offset {last}",
                Time(*at)
            ),
            Self::CommitMovedBack { group, before, now } => write!(
                f,
                "the offset of group {group} moved back from {} (after {}) to {} (after {})",
                before.0,
                Time(before.1),
                now.0,
                Time(now.1)
            ),
            Self::CommittedUnread { group, committed, first: (offset, record), count } => write!(
                f,
                "group {group} has committed offset {committed}, but no member read {count} records from {record} at offset {offset} on"
            ),
        }
    }
}

/// Seconds since the start of the history.
pub(super) struct Time(pub(super) Duration);

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3} s", self.0.as_secs_f64())
    }
}
