//! The figures of a worker, for other tasks than the working one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::counter::SharedCount;

/// Reads the figures of a [`Worker`](crate::Worker) from any task. Cheap to clone.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct WorkerMetrics(pub(super) Arc<WorkerCounters>);

#[derive(Debug, Default)]
pub(super) struct WorkerCounters {
    pub(super) queue: String,
    pub(super) is_closed: AtomicBool,
    pub(super) received: SharedCount,
    pub(super) accepted: SharedCount,
    pub(super) released: SharedCount,
    pub(super) rejected: SharedCount,
    pub(super) returned: SharedCount,
    pub(super) lost: SharedCount,
}

/// The figures of a worker. The counts begin when it is built.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct WorkerStats {
    /// The jobs that were locked for this worker.
    pub received: u64,
    /// The jobs that it has accepted.
    pub accepted: u64,
    /// The jobs that it has released after a failed attempt.
    pub released: u64,
    /// The jobs that it has rejected.
    pub rejected: u64,
    /// The jobs that had lost their locks before their end, so that they may run again.
    pub lost: u64,
    /// The jobs that it holds now without a decision.
    pub held: usize,
}

impl WorkerMetrics {
    /// The name of the worker's queue.
    pub fn queue(&self) -> &str {
        &self.0.queue
    }

    /// Whether the worker has ended.
    pub fn is_closed(&self) -> bool {
        self.0.is_closed.load(Ordering::Relaxed)
    }

    /// The current figures.
    pub fn stats(&self) -> WorkerStats {
        let counters = &self.0;
        let accepted = counters.accepted.get();
        let released = counters.released.get();
        let rejected = counters.rejected.get();
        let decided = accepted + released + rejected + counters.returned.get();
        let received = counters.received.get();
        let held = usize::try_from(received.saturating_sub(decided)).unwrap_or(usize::MAX);
        WorkerStats { received, accepted, released, rejected, lost: counters.lost.get(), held }
    }
}
