//! The fetch buffer behind its lock, and the notifications between the consumer's tasks.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, watch};

use super::fetch_buffer::{FetchBuffer, PartitionState};
use crate::counter::SharedCount;

/// The counts of [`ConsumerStats`](crate::ConsumerStats).
#[derive(Debug, Default)]
pub(crate) struct ConsumerCounters {
    pub(crate) records: SharedCount,
    pub(crate) handler_failures: SharedCount,
    pub(crate) dead_letters: SharedCount,
    pub(crate) failed_commits: SharedCount,
    pub(crate) abandoned: SharedCount,
}

/// State that the handle, the fetcher and the group's task share.
#[derive(Debug)]
pub(crate) struct ConsumerShared {
    buffer: Mutex<FetchBuffer>,
    /// Wakes the fetcher: memory became free, or a partition restarts.
    pub(crate) wake: Notify,
    /// Wakes the group's task: the application has released a partition.
    pub(crate) released: Notify,
    /// Whether a member reads the partitions that it was given, or knows that it gets none.
    pub(crate) is_assigned: watch::Sender<bool>,
    pub(crate) counters: ConsumerCounters,
    /// How often the application has asked for records.
    polls: AtomicU64,
    /// Whether the application has taken a record through `Stream`.
    is_stream: AtomicBool,
}

impl ConsumerShared {
    pub(crate) fn new(partitions: Vec<PartitionState>) -> Self {
        let mut buffer = FetchBuffer::default();
        buffer.partitions = partitions;
        Self {
            buffer: Mutex::new(buffer),
            wake: Notify::new(),
            released: Notify::new(),
            is_assigned: watch::Sender::new(false),
            counters: ConsumerCounters::default(),
            polls: AtomicU64::new(0),
            is_stream: AtomicBool::new(false),
        }
    }

    /// Counts a call of the handle, the only writer.
    pub(crate) fn polled(&self) {
        self.polls.store(self.polls.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
    }

    pub(crate) fn polls(&self) -> u64 {
        self.polls.load(Ordering::Relaxed)
    }

    pub(crate) fn note_stream(&self) {
        self.is_stream.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_stream(&self) -> bool {
        self.is_stream.load(Ordering::Relaxed)
    }

    pub(crate) fn buffer(&self) -> MutexGuard<'_, FetchBuffer> {
        // Every change leaves the buffer consistent, so a panic elsewhere does no harm.
        self.buffer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
