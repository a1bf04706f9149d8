//! The records in the topics of a queue.

use std::fmt;
use std::time::Duration;

use crate::history::operation::{RecordId, TopicPartition};

/// The position of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[non_exhaustive]
pub struct RecordAt {
    /// The partition.
    pub partition: TopicPartition,
    /// The offset.
    pub offset: i64,
}

/// A record that was stored in a topic of the queue.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueuedRecord {
    /// Its position.
    pub at: RecordAt,
    /// Its content.
    pub id: RecordId,
    /// Its key. Records without a key have no order.
    pub key: Option<Vec<u8>>,
    /// The time before which it must not be delivered, since the start of the history.
    pub due: Duration,
    /// Whether the queue must deliver it.
    pub state: RecordState,
}

/// Whether a queue must deliver a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecordState {
    /// It must be accepted, or become a dead letter.
    Kept,
    /// Retention or compaction may have removed it, so it need not be delivered.
    Removed,
    /// Its transaction has aborted, so a queue with `read_committed` must not deliver it.
    Aborted,
}

impl RecordAt {
    /// An offset of a partition.
    pub const fn new(partition: TopicPartition, offset: i64) -> Self {
        Self { partition, offset }
    }
}

impl QueuedRecord {
    /// A kept record without a delay.
    pub fn new(at: RecordAt, id: RecordId, key: Option<&[u8]>) -> Self {
        Self { at, id, key: key.map(<[u8]>::to_vec), due: Duration::ZERO, state: RecordState::Kept }
    }
}

impl fmt::Display for RecordAt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} of {}", self.offset, self.partition)
    }
}
