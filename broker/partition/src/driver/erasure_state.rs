//! The state of one replica's erasures, which the parts of a broker share.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use thalweg_protocol::native::ErasureWait;
use thalweg_safeguards::MutexExt;

/// Why a copy has not confirmed its order, and the same for people.
pub type ExplainedWait = (ErasureWait, String);

#[derive(Debug, Default)]
pub struct ErasureState {
    changes: AtomicU64,
    settled_store: AtomicU64,
    has_gaps: AtomicBool,
    replica_wait: Mutex<Option<ExplainedWait>>,
    store_wait: Mutex<Option<ExplainedWait>>,
}

impl ErasureState {
    /// Rises after records were erased. Batches that were read earlier may still have them. An
    /// erasure from before this replica was opened counts, too.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::Acquire)
    }

    pub(crate) fn note_change(&self) {
        self.changes.fetch_add(1, Ordering::AcqRel);
    }

    /// Notes that this broker gets no record of the order with this number from the store any more.
    pub fn settle_store(&self, number: u64) {
        // Also for a known number: a follower may have become the leader, and read the store.
        self.note_change();
        self.settled_store.fetch_max(number, Ordering::AcqRel);
    }

    pub fn settled_store(&self) -> u64 {
        self.settled_store.load(Ordering::Acquire)
    }

    /// Whether records of the partition were erased at any time.
    pub(crate) fn has_gaps(&self) -> bool {
        self.has_gaps.load(Ordering::Acquire)
    }

    pub fn note_gaps(&self) {
        if !self.has_gaps.swap(true, Ordering::AcqRel) {
            self.note_change();
        }
    }

    pub fn replica_wait(&self) -> Option<ExplainedWait> {
        self.replica_wait.locked().clone()
    }

    pub fn set_replica_wait(&self, wait: Option<ExplainedWait>) {
        *self.replica_wait.locked() = wait;
    }

    /// Only a leader knows this.
    pub fn store_wait(&self) -> Option<ExplainedWait> {
        self.store_wait.locked().clone()
    }

    pub fn set_store_wait(&self, wait: Option<ExplainedWait>) {
        *self.store_wait.locked() = wait;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_erasures_count_as_one_change() {
        let state = ErasureState::default();
        state.note_gaps();
        state.note_gaps();
        assert_eq!(state.changes(), 1);
    }
}
