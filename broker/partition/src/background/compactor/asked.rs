//! Requested compactions, the state of each compacted log, and the memory of the runs. The
//! compactor's threads share them with each other and with its callers.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use thalweg_protocol::{Offset, TopicPartition};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::MutexExt;
use thalweg_storage::CompactionError;

/// Maximum number of times that a requested run is started. A log from which records are deleted
/// again and again would otherwise interrupt each run and delay all other logs.
const BEGINNINGS_MAX: u32 = 10;

/// The state of one compacted log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// Whether a requested run has not ended yet.
    pub is_asked: bool,
    /// The number of successful runs since the broker started.
    pub runs: u64,
    /// Size of the segments that the last run replaced.
    pub before_bytes: u64,
    /// Size of the segments that replaced them.
    pub after_bytes: u64,
    /// The reason why the last run failed.
    pub failure: Option<String>,
    /// The hold that has kept the last run from a part of its work.
    pub hold: Option<CompactionHold>,
    /// The log is not tried again before this time.
    pub(super) retry_at: Monotonic,
    /// Whether the last run began on a full disk.
    pub(super) lacked_space: bool,
    /// How often the requested run was interrupted.
    pub(super) interruptions: u32,
}

/// The [hold](crate::QueueHolds) at which a run has stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompactionHold {
    /// The queue that is furthest behind; `None` if the newest lookup does not name it.
    pub queue: Option<String>,
    /// The first held offset.
    pub start: Offset,
    /// Whether the records are dead letters, and not jobs.
    pub is_for_letters: bool,
}

impl Standing {
    /// Counts an interruption of the requested run; returns whether to restart it.
    pub(super) fn begins_again(&mut self) -> bool {
        self.interruptions += 1;
        if self.interruptions < BEGINNINGS_MAX {
            return true;
        }
        self.interruptions = 0;
        self.is_asked = false;
        self.failure = Some(format!(
            "given up: {} each of the {BEGINNINGS_MAX} times that the run began",
            CompactionError::Interrupted
        ));
        false
    }
}

/// Requests compactions. Cheap to clone.
#[derive(Clone, Debug)]
pub struct CompactorHandle {
    pub(super) shared: Arc<CompactorShared>,
}

#[derive(Debug, Default)]
pub(super) struct CompactorShared {
    /// Each change is a single step, so a panic elsewhere leaves a consistent state.
    pub(super) state: Mutex<CompactorState>,
    pub(super) changed: Condvar,
}

#[derive(Debug, Default)]
pub(super) struct CompactorState {
    pub(super) stopped: bool,
    /// The requested partitions, each with the offset at which its run ends, if it has one.
    pub(super) asked: BTreeMap<TopicPartition, Option<Offset>>,
    pub(super) logs: HashMap<TopicPartition, Standing>,
    /// The memory for keys that parallel runs hold, in bytes.
    taken_memory: usize,
}

impl CompactorState {
    /// Two requests share the run that goes further.
    pub(super) fn ask(&mut self, topic_partition: TopicPartition, end: Option<Offset>) {
        let known = self.asked.entry(topic_partition).or_insert(end);
        *known = known.zip(end).map(|(known, end)| known.max(end));
    }
}

/// The memory of one run, which returns when this is dropped.
pub(super) struct KeyMemory<'a> {
    shared: &'a CompactorShared,
    bytes: usize,
}

impl KeyMemory<'_> {
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }
}

impl Drop for KeyMemory<'_> {
    fn drop(&mut self) {
        self.shared.state.locked().taken_memory -= self.bytes;
        self.shared.changed.notify_all();
    }
}

impl CompactorHandle {
    /// Requests a run for a partition in the table. No record from `end` on replaces another.
    pub fn ask(&self, topic_partition: TopicPartition, end: Option<Offset>) {
        self.shared.state.locked().ask(topic_partition, end);
        self.shared.changed.notify_all();
    }

    /// The state of a partition's log.
    pub fn standing(&self, topic_partition: TopicPartition) -> Standing {
        let state = self.shared.state.locked();
        let mut log = state.logs.get(&topic_partition).cloned().unwrap_or_default();
        // The end of a run does not answer a request that has arrived during that run.
        log.is_asked |= state.asked.contains_key(&topic_partition);
        log
    }
}

impl CompactorShared {
    /// Waits up to `duration` for a stop, with `or_asked` also for a request. Returns false after a
    /// stop.
    pub(super) fn wait(&self, duration: Duration, or_asked: bool) -> bool {
        let quiet =
            |state: &mut CompactorState| !(state.stopped || (or_asked && !state.asked.is_empty()));
        let waited = self.changed.wait_timeout_while(self.state.locked(), duration, quiet);
        let (state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        !state.stopped
    }

    /// `None` if the runs would hold more than `bytes_max` together.
    pub(super) fn take_memory(&self, bytes: usize, bytes_max: usize) -> Option<KeyMemory<'_>> {
        let mut state = self.state.locked();
        if bytes > bytes_max - state.taken_memory {
            return None;
        }
        state.taken_memory += bytes;
        Some(KeyMemory { shared: self, bytes })
    }

    /// Waits up to `duration` for free memory, a request or a stop.
    pub(super) fn wait_for_memory(&self, bytes: usize, bytes_max: usize, duration: Duration) {
        let waits = |state: &mut CompactorState| {
            bytes > bytes_max - state.taken_memory && !state.stopped && state.asked.is_empty()
        };
        drop(self.changed.wait_timeout_while(self.state.locked(), duration, waits));
    }

    pub(super) fn is_asked_or_stopped(&self) -> bool {
        let state = self.state.locked();
        state.stopped || !state.asked.is_empty()
    }

    /// Takes a request. Its log counts as asked until the run ends.
    pub(super) fn next_asked(&self) -> Option<(TopicPartition, Option<Offset>)> {
        let mut state = self.state.locked();
        if state.stopped {
            return None;
        }
        let (topic_partition, end) = state.asked.pop_first()?;
        state.logs.entry(topic_partition).or_default().is_asked = true;
        Some((topic_partition, end))
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn interrupted_run_is_given_up() {
        let mut log = Standing { is_asked: true, ..Standing::default() };
        for _ in 1..BEGINNINGS_MAX {
            assert!(log.begins_again() && log.is_asked && log.failure.is_none());
        }
        assert!(!log.begins_again() && !log.is_asked);
        assert!(log.failure.is_some_and(|reason| reason.contains("given up")));
    }

    #[test]
    fn request_during_a_run_outlasts_that_run() {
        let handle = CompactorHandle { shared: Arc::default() };
        let topic_partition =
            TopicPartition::new(TopicId::from_bytes([7; 16]), PartitionIndex::new(0));
        let end_run =
            || handle.shared.state.locked().logs.insert(topic_partition, Standing::default());
        handle.ask(topic_partition, None);
        handle.ask(topic_partition, Some(Offset::new(7)));
        end_run();
        assert!(handle.standing(topic_partition).is_asked);
        assert_eq!(handle.shared.next_asked(), Some((topic_partition, None)));
        assert!(handle.standing(topic_partition).is_asked);
        end_run();
        assert!(!handle.standing(topic_partition).is_asked);
    }
}
