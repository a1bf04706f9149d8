//! The interface of a log to the journal, which is in a lower layer.

use std::fmt::Debug;
use std::io;
use std::sync::Arc;

use thalweg_protocol::{Offset, TopicPartition};

use crate::segment::Segment;
use crate::sync::PendingSync;

pub(crate) trait JournaledLog: Debug + Send + Sync {
    fn partition(&self) -> TopicPartition;

    /// The bytes that are not on stable storage. `None` if a copy of them is not enough to make the
    /// log durable. Never blocks.
    fn tail(&self) -> Option<Tail>;

    /// Copies the bytes of a tail from memory or from the page cache; false if they are not there.
    /// Bytes that the kernel has evicted may have been lost on their way to the disk, which only a
    /// sync in place would report.
    fn read_tail(&self, tail: &Tail, target: &mut [u8]) -> bool;

    /// Syncs the log in its own files. A failure takes the directory offline.
    fn sync_in_place(self: Arc<Self>) -> io::Result<Offset>;
}

/// The last bytes of an active segment.
#[derive(Debug)]
pub(crate) struct Tail {
    pub(crate) segment: Arc<Segment>,
    pub(crate) position: u64,
    pub(crate) bytes: usize,
    /// The end to publish once the bytes are on stable storage.
    pub(crate) pending: PendingSync,
}
