//! The log end, the synced end and the recovery point of a log.
//!
//! ```text
//!     append:   batch visible .... log end raised
//!     sync:     log end taken ....................... files synced .... synced end raised
//!                                                                       to what was taken
//!     truncation:               synced end lowered .... log end lowered .... done;
//!                               syncs before that publish nothing
//! ```
//!
//! Owns the coordination of three threads. The writer raises the log end after a batch is visible.
//! The flusher publishes the log end that it loaded before its sync. A truncation invalidates every
//! sync that runs at any time during it: a sync that began between the two lowerings would
//! otherwise raise the synced end again.
//!
//! Invariants: everything below the synced end is on stable storage, perhaps only in the journal;
//! everything below the recovery point is on stable storage in the log's own files.

use thalweg_protocol::Offset;

use super::primitives::{AtomicI64, Mutex, MutexGuard, Ordering, PoisonError};

#[derive(Debug)]
pub(crate) struct LogEnds {
    log_end: AtomicI64,
    synced_end: AtomicI64,
    recovery_point: AtomicI64,
    truncations: Mutex<Truncations>,
}

/// Counts truncations, to detect one during a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Truncations {
    /// Incremented when a truncation begins and when it ends.
    steps: u64,
    is_truncating: bool,
}

/// The end that a running sync may publish when it is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PendingSync {
    pub(crate) end: Offset,
    truncations: Truncations,
}

impl LogEnds {
    /// The ends of a log that is completely synced.
    pub(crate) fn of_synced(end: Offset) -> Self {
        Self::new(end, end, end)
    }

    /// The arguments must not fall.
    pub(crate) fn new(recovery_point: Offset, synced_end: Offset, log_end: Offset) -> Self {
        Self {
            log_end: AtomicI64::new(log_end.get()),
            synced_end: AtomicI64::new(synced_end.get()),
            recovery_point: AtomicI64::new(recovery_point.get()),
            truncations: Mutex::new(Truncations { steps: 0, is_truncating: false }),
        }
    }

    /// The offset after the last record.
    pub(crate) fn log_end(&self) -> Offset {
        Offset::new(self.log_end.load(Ordering::Acquire))
    }

    /// The offset after the last record that is on stable storage.
    pub(crate) fn synced_end(&self) -> Offset {
        Offset::new(self.synced_end.load(Ordering::Acquire))
    }

    /// The offset after the last record that was synced in place.
    pub(crate) fn recovery_point(&self) -> Offset {
        Offset::new(self.recovery_point.load(Ordering::Acquire))
    }

    /// Sets the log end, as the last step of an append or a truncation. A reader that sees this end
    /// finds everything below it.
    pub(crate) fn publish(&self, end: Offset) {
        self.log_end.store(end.get(), Ordering::Release);
    }

    /// The first step of a sync. The sync covers what is below the current log end.
    pub(crate) fn begin_sync(&self) -> PendingSync {
        let truncations = *self.truncations();
        PendingSync { end: self.log_end(), truncations }
    }

    /// The last step of a sync in place. Returns the log end at its start, or less if the log was
    /// truncated meanwhile.
    pub(crate) fn finish_sync(&self, pending: PendingSync) -> Offset {
        self.raise(pending, &[&self.synced_end, &self.recovery_point])
    }

    /// Like [`finish_sync`](Self::finish_sync), after a sync of the journal.
    pub(crate) fn finish_copy(&self, pending: PendingSync) -> Offset {
        self.raise(pending, &[&self.synced_end])
    }

    fn raise(&self, pending: PendingSync, ends: &[&AtomicI64]) -> Offset {
        let unchanged = self.truncations();
        // After a truncation, other batches may have taken the same offsets.
        if *unchanged == pending.truncations && !pending.truncations.is_truncating {
            for end in ends {
                end.fetch_max(pending.end.get(), Ordering::AcqRel);
            }
        }
        drop(unchanged);
        pending.end.min(self.synced_end())
    }

    /// A counter that changes when a truncation begins or ends. If it is unchanged, what was read
    /// below the log end is still valid.
    pub(crate) fn truncation_steps(&self) -> u64 {
        self.truncations().steps
    }

    /// The first step of a truncation to `end`: lowers the synced end and invalidates running
    /// syncs.
    pub(crate) fn begin_truncation(&self, end: Offset) {
        let mut truncations = self.truncations();
        *truncations = Truncations { steps: truncations.steps + 1, is_truncating: true };
        self.recovery_point.fetch_min(end.get(), Ordering::AcqRel);
        self.synced_end.fetch_min(end.get(), Ordering::AcqRel);
    }

    /// The last step of a truncation, even a failed one. Syncs that begin from now on can publish
    /// again.
    pub(crate) fn end_truncation(&self) {
        let mut truncations = self.truncations();
        *truncations = Truncations { steps: truncations.steps + 1, is_truncating: false };
    }

    pub(crate) fn is_truncating(&self) -> bool {
        self.truncations().is_truncating
    }

    fn truncations(&self) -> MutexGuard<'_, Truncations> {
        // Replaced as a whole, so a panic cannot leave it inconsistent.
        self.truncations.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
