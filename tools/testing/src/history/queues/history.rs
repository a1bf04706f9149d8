//! All that is known about one queue.

use std::time::Duration;

use super::attempt::Attempt;
use super::record::{QueuedRecord, RecordAt};

/// The settings, records, deliveries and dead letters of a queue. Each list may be in any order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueueHistory {
    /// Whether `share.ordering` is `key`.
    pub is_ordered: bool,
    /// `share.delivery.count.limit`; 0 is unlimited.
    pub attempts_max: u16,
    /// All records from the first offsets of the queue on.
    pub records: Vec<QueuedRecord>,
    /// The deliveries to all workers.
    pub attempts: Vec<Attempt>,
    /// The records of the dead-letter topic.
    pub dead_letters: Vec<DeadLetter>,
}

/// A dead letter. A record may have several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeadLetter {
    /// The position of the dead record.
    pub at: RecordAt,
    /// The time since the start of the history before which the letter was not stored, such as its
    /// timestamp.
    pub written: Duration,
}

impl QueueHistory {
    /// The empty history of a queue with these settings.
    pub fn new(is_ordered: bool, attempts_max: u16) -> Self {
        Self { is_ordered, attempts_max, ..Self::default() }
    }
}

impl DeadLetter {
    /// The letter of the record at a position.
    pub const fn new(at: RecordAt, written: Duration) -> Self {
        Self { at, written }
    }
}
