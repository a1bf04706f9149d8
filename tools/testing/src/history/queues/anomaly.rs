//! The anomalies of queues.

use std::fmt;
use std::time::Duration;

use super::record::RecordAt;
use crate::history::anomaly::Time;
use crate::history::operation::RecordId;

/// A violation of the guarantees of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum QueueAnomaly {
    /// A record is neither accepted nor a dead letter.
    Unfinished {
        /// The record.
        at: RecordAt,
        /// The number of its deliveries.
        deliveries: usize,
    },
    /// All earlier records of a key are finished, but neither this record nor a later one was ever
    /// delivered.
    Starved {
        /// The record.
        at: RecordAt,
        /// The number of records that wait behind it.
        waiting: usize,
    },
    /// A record was delivered after its acceptance, its rejection or the release of its last
    /// attempt was confirmed.
    Resurrected {
        /// The record.
        at: RecordAt,
        /// The time of the confirmation.
        confirmed: Duration,
        /// The time of the request that has returned the record again.
        requested: Duration,
    },
    /// A record was delivered before its due time, or before the end of the delay of a release.
    Early {
        /// The record.
        at: RecordAt,
        /// The time of the delivery.
        received: Duration,
        /// The due time.
        due: Duration,
    },
    /// A record of an aborted transaction was delivered.
    Aborted {
        /// The record.
        at: RecordAt,
    },
    /// A worker has got something that is not stored at that position.
    NeverStored {
        /// The position.
        at: RecordAt,
        /// The content that the worker has got.
        id: RecordId,
    },
    /// Two deliveries of a record have the same number.
    Uncounted {
        /// The record.
        at: RecordAt,
        /// The number of both attempts.
        number: u16,
    },
    /// A record was delivered before an earlier record of its key was finished.
    OutOfOrder {
        /// The record.
        at: RecordAt,
        /// The offset of the earlier record.
        earlier: i64,
        /// The time of the delivery.
        received: Duration,
    },
    /// A record was delivered while a worker had the lock of that record, or with key order of a
    /// record with its key.
    LockedTwice {
        /// The record.
        at: RecordAt,
        /// The offset of the other lock.
        other: i64,
        /// The time of the delivery.
        received: Duration,
    },
}

impl QueueAnomaly {
    /// A short name of the anomaly's kind.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Unfinished { .. } => "unfinished",
            Self::Starved { .. } => "starved",
            Self::Resurrected { .. } => "resurrected",
            Self::Early { .. } => "early",
            Self::Aborted { .. } => "aborted",
            Self::NeverStored { .. } => "never stored",
            Self::Uncounted { .. } => "uncounted",
            Self::OutOfOrder { .. } => "out of order",
            Self::LockedTwice { .. } => "locked twice",
        }
    }
}

impl fmt::Display for QueueAnomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Unfinished { at, deliveries } => {
                write!(f, "{at} is neither accepted nor dead; deliveries: {deliveries}")
            }
            Self::Starved { at, waiting } => {
                write!(f, "the key of {at} is starved; further records that wait: {waiting}")
            }
            Self::Resurrected { at, confirmed, requested } => write!(
                f,
                "{at} is delivered after it was finished: confirmed after {}, requested after {}",
                Time(confirmed),
                Time(requested)
            ),
            Self::Early { at, received, due } => {
                write!(f, "{at} is delivered after {}, but due after {}", Time(received), Time(due))
            }
            Self::Aborted { at } => write!(f, "{at} is delivered, but its transaction has aborted"),
            Self::NeverStored { at, id } => {
                write!(f, "{at} is delivered as record {id}, which is not stored there")
            }
            Self::Uncounted { at, number } => {
                write!(f, "{at} is delivered twice as attempt {number}")
            }
            Self::OutOfOrder { at, earlier, received } => {
                write!(f, "{at} overtakes offset {earlier} of its key after {}", Time(received))
            }
            Self::LockedTwice { at, other, received } => write!(
                f,
                "{at} is delivered after {}, while a worker has the lock of offset {other}",
                Time(received)
            ),
        }
    }
}
