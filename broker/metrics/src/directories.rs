//! Metrics of log directories: space, syncs, recovery.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use metrics::{Counter, Gauge};

use super::histogram::Histogram;
use super::journal::JournalMetrics;
use super::names;
use super::registry::{Registry, amount};

/// One log directory.
#[derive(Debug)]
pub struct DirectoryMetrics {
    /// The free space of its disk.
    pub free_bytes: Gauge,
    /// The size of its disk.
    pub size_bytes: Gauge,
    /// With less free space it rejects writes.
    pub free_bytes_min: Gauge,
    pub log_bytes: Gauge,
    /// Removed by retention or by deleting records.
    pub removed_segments: Counter,
    /// Deleted segments that readers still use.
    pub pinned_bytes: Gauge,
    pub scrubbed_bytes: Counter,
    pub key_index_read_bytes: Counter,
    pub key_index_failures: Counter,
    pub shared_syncs: Counter,
    /// Appends that had to preallocate blocks or create a segment's file themselves.
    pub made_in_append: Counter,
    pub syncs: Arc<SyncMetrics>,
    pub journal: JournalMetrics,
    pub recovery: Arc<RecoveryMetrics>,
    states: [(DirectoryState, Gauge); 3],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DirectoryState {
    Online,
    /// Its disk is nearly full.
    ReadOnly,
    /// Its disk has failed.
    Offline,
}

impl DirectoryState {
    pub const fn label(self) -> &'static str {
        match self {
            Self::Online => "online",
            Self::ReadOnly => "read_only",
            Self::Offline => "offline",
        }
    }
}

#[derive(Debug)]
pub struct SyncMetrics {
    syncs: Counter,
    failures: Counter,
    seconds: Histogram,
    logs: Histogram,
    queue: Gauge,
}

#[derive(Debug)]
pub struct RecoveryMetrics {
    /// Logs opened after an unclean stop.
    pub logs: Counter,
    /// The time to open all logs.
    pub seconds: Gauge,
    /// Truncated above the recovery point, and kept in `.cut` files.
    pub cut_bytes: Counter,
    /// Damaged ranges found below the recovery point.
    pub corrupt_ranges: Counter,
}

impl DirectoryMetrics {
    pub(super) fn new(registry: &Registry, path: &Path) -> Self {
        let directory = path.display().to_string();
        let labels = [directory.as_str()];
        let gauge = |metric| registry.gauge(metric, &labels);
        let state = |state: DirectoryState| {
            (state, registry.gauge(names::DIRECTORY_STATE, &[&directory, state.label()]))
        };
        let metrics = Self {
            free_bytes: gauge(names::DIRECTORY_FREE),
            size_bytes: gauge(names::DIRECTORY_SIZE),
            free_bytes_min: gauge(names::DIRECTORY_FREE_MIN),
            log_bytes: gauge(names::DIRECTORY_LOGS),
            removed_segments: registry.counter(names::REMOVED_SEGMENTS, &labels),
            pinned_bytes: gauge(names::PINNED_BYTES),
            scrubbed_bytes: registry.counter(names::SCRUBBED_BYTES, &labels),
            key_index_read_bytes: registry.counter(names::KEY_INDEX_READ_BYTES, &labels),
            key_index_failures: registry.counter(names::KEY_INDEX_FAILURES, &labels),
            shared_syncs: registry.counter(names::SHARED_SYNCS, &labels),
            made_in_append: registry.counter(names::MADE_IN_APPEND, &labels),
            syncs: Arc::new(SyncMetrics {
                syncs: registry.counter(names::SYNCS, &labels),
                failures: registry.counter(names::SYNC_FAILURES, &labels),
                seconds: registry.histogram(names::SYNC_SECONDS, &labels),
                logs: registry.histogram(names::SYNC_LOGS, &labels),
                queue: gauge(names::SYNC_QUEUE),
            }),
            journal: JournalMetrics::new(registry, &labels),
            recovery: Arc::new(RecoveryMetrics {
                logs: registry.counter(names::RECOVERED_LOGS, &labels),
                seconds: gauge(names::RECOVERY_SECONDS),
                cut_bytes: registry.counter(names::CUT_BYTES, &labels),
                corrupt_ranges: registry.counter(names::CORRUPT_RANGES, &labels),
            }),
            states: [
                state(DirectoryState::Online),
                state(DirectoryState::ReadOnly),
                state(DirectoryState::Offline),
            ],
        };
        metrics.set_state(DirectoryState::Online);
        metrics
    }

    pub fn set_state(&self, now: DirectoryState) {
        for (state, gauge) in &self.states {
            gauge.set(u8::from(*state == now));
        }
    }
}

impl RecoveryMetrics {
    /// A log was opened; `was_clean` is whether the last stop was clean.
    pub fn opened(&self, was_clean: bool, truncated_bytes: u64, bad_ranges: usize) {
        self.logs.increment(u64::from(!was_clean));
        self.cut_bytes.increment(truncated_bytes);
        self.corrupt_ranges.increment(u64::try_from(bad_ranges).unwrap_or(u64::MAX));
    }
}

impl SyncMetrics {
    /// The first log of a group of `logs` was synced or failed.
    pub fn grouped(&self, logs: usize) {
        self.syncs.increment(1);
        self.logs.record(u64::try_from(logs).unwrap_or(u64::MAX));
    }

    /// A whole group was synced in `time`.
    pub fn took(&self, time: Duration) {
        self.seconds.record_time(time);
    }

    /// The number of logs in one lane that wait for a sync, or are being synced, has changed.
    pub fn queued(&self, before: usize, now: usize) {
        if before != now {
            let count = |logs: usize| amount(u64::try_from(logs).unwrap_or(u64::MAX));
            self.queue.increment(count(now) - count(before));
        }
    }

    pub fn failed(&self) {
        self.failures.increment(1);
    }
}
