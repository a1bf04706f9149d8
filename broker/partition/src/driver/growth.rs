//! Notifies a follower's session of logs that have grown, so that a fetch does not look at all of its partitions.
//!
//! ```text
//!     append:   raise log end .... set flag; queue the partition unless it was set
//!     session:  clear flag .... read log end
//! ```
//!
//! Invariant: the session that clears the flag sees every append that found it set. So an idle partition costs nothing,
//! and the queue has at most one entry for each partition.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use thalweg_foundation::MutexExt;
use thalweg_protocol::TopicPartition;
use tokio::sync::Notify;

/// The partitions of one session that have changed.
#[derive(Debug, Default)]
pub struct Growth {
    grown: Mutex<Vec<TopicPartition>>,
    waiter: Notify,
}

impl Growth {
    /// Takes the partitions that have changed since the last call.
    pub fn take(&self) -> Vec<TopicPartition> {
        std::mem::take(&mut *self.grown.locked())
    }

    /// Wakes the task that waits, or the next one that does.
    pub fn wake(&self) {
        self.waiter.notify_one();
    }

    /// Waits for [`Growth::wake`], or until a partition has grown.
    pub async fn woken(&self) {
        self.waiter.notified().await;
    }
}

/// Registers one partition with a session.
#[derive(Debug)]
pub struct GrowthListener {
    at: TopicPartition,
    is_queued: AtomicBool,
    growth: Arc<Growth>,
}

impl GrowthListener {
    /// Notifies `growth` of changes of the partition `at`.
    pub const fn new(at: TopicPartition, growth: Arc<Growth>) -> Self {
        Self { at, is_queued: AtomicBool::new(false), growth }
    }

    /// Clears the flag; the session must read the log end afterwards. This is an atomic exchange instead of a store, so
    /// that the session sees the log end of an append that still found the flag set.
    pub fn take(&self) {
        self.is_queued.swap(false, Ordering::AcqRel);
    }

    /// The log's end or start has changed, or the replica's role.
    pub(crate) fn changed(&self) {
        if self.is_queued.swap(true, Ordering::AcqRel) {
            return;
        }
        self.growth.grown.locked().push(self.at);
        self.growth.wake();
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn partition_is_queued_once_until_it_is_taken() {
        let at = TopicPartition::new(TopicId::NONE, PartitionIndex::new(3));
        let growth = Arc::new(Growth::default());
        let listener = GrowthListener::new(at, Arc::clone(&growth));
        listener.changed();
        listener.changed();
        assert_eq!(growth.take(), [at]);
        listener.changed();
        assert!(growth.take().is_empty(), "the session has not looked yet");
        listener.take();
        listener.changed();
        assert_eq!(growth.take(), [at]);
    }
}
