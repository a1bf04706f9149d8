//! Syncs the logs of one directory, in the order that [`GroupCommit`](thalweg_storage::GroupCommit)
//! decides.
//!
//! There are two lanes: one for `synced` topics, whose producers wait, and one for `replicated`
//! topics, whose larger syncs must not delay them. The second lane also has the replicas of
//! `replicated` topics that must sync to join the ISR: after a restart there may be many.
//!
//! A lane runs one round of syncs at a time; appends meanwhile join the next round. The synced end
//! of each log is published as soon as its own sync has ended. After a failed sync the directory is
//! offline, and no further log is synced.
//!
//! A round of the first lane copies small tails to the directory's journal, and syncs only the
//! other logs in place, in their own files. `flusher/write_back.rs` syncs the journaled logs in
//! place later.
//!
//! After a change of a topic's durability, its log may be in both lanes. Each sync first clears the
//! log's `Announced` flag, so it also covers bytes that were announced to the other lane.
//!
//! `flusher/threads.rs` runs the rounds in a broker, `flusher/stepped.rs` in simulations and tests.

mod burst;
mod lane;
mod stepped;
mod threads;
mod write_back;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use thalweg_metrics::SyncMetrics;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_runtime::{Clock, Monotonic};
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::{FlushLimits, JournalLimits, LogDir, SyncResult, Urgency, sync_by_journal};

pub use self::burst::append_together;
use self::lane::{FIRST_SLEEP_MAX, Lane};
pub use self::stepped::{DueSync, SteppedFlusher, WrittenSync};
pub use self::threads::FlusherThreads;
use self::write_back::WriteBackAlarm;
use super::announced::SyncUrgency;
use super::sync_target::SyncTarget;

/// Requests syncs for the logs of one directory. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Flusher {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    /// Logs whose bytes a request may be waiting for.
    urgent: Lane,
    /// Logs for which no request waits.
    background: Lane,
    write_back: WriteBackAlarm,
    clock: Arc<dyn Clock>,
    limits: FlushLimits,
    metrics: Arc<SyncMetrics>,
}

impl Flusher {
    /// Announces that `partition` has unsynced bytes.
    pub(crate) fn dirty<T: SyncTarget + 'static>(&self, partition: &Arc<T>) {
        let urgency = partition.urgency();
        let (level, bytes) = match urgency {
            Urgency::Now => (SyncUrgency::Now, 0),
            Urgency::Within(_) => (SyncUrgency::Later, partition.reader().unsynced_bytes()),
        };
        let is_newly_announced = partition.announced().raise(level);
        if !is_newly_announced && bytes < self.shared.limits.bytes_max {
            return;
        }
        let now = self.shared.clock.now().get();
        let Shared { urgent, background, .. } = &*self.shared;
        let lane = if partition.is_awaited() { urgent } else { background };
        let mut state = lane.state.locked();
        let log_end = partition.reader().log_end();
        let due = state.commit.appended(partition.topic_partition(), log_end, bytes, urgency, now);
        let before = state.partitions.len();
        state.partitions.entry(partition.topic_partition()).or_insert_with(|| partition.clone());
        self.shared.metrics.queued(before, state.partitions.len());
        let Some(until) = state.sleeps_until.filter(|until| due < *until) else { return };
        // Defer the wake-up only if the thread soon wakes by itself: the caller's further appends
        // may hang on another disk.
        let may_defer = std::ptr::eq(lane, urgent) && until <= now + FIRST_SLEEP_MAX;
        if !(may_defer && burst::defer_wake(&self.shared)) {
            lane.wake_thread(state);
        }
    }

    /// Has the journal of `dir` created, unless it exists.
    pub(crate) fn allow_journal(&self, dir: &LogDir, limits: JournalLimits) {
        dir.allow_journal(limits);
        self.shared.write_back.check(dir);
    }

    /// Wakes the write-back if the journal of `dir` has new work.
    pub(crate) fn check_journal(&self, dir: &LogDir) {
        self.shared.write_back.check(dir);
    }

    /// How long ago a running round last finished a sync, in the lane where this is longer.
    pub(crate) fn hangs_for(&self, now: Monotonic) -> Duration {
        let [urgent, background] =
            self.shared.lanes().map(|lane| lane.state.locked().round.hangs_for(now));
        urgent.max(background)
    }

    /// The median duration of the recent syncs for which requests wait; `None` if there were too
    /// few.
    pub fn sync_median(&self) -> Option<Duration> {
        self.shared.urgent.state.locked().round.sync_median(self.now())
    }

    pub(crate) fn now(&self) -> Monotonic {
        self.shared.clock.now()
    }

    pub(crate) fn stamp(&self) -> thalweg_protocol::TimestampMs {
        self.shared.clock.stamp()
    }

    /// Removes a closed or deleted partition. The result of a sync in progress is ignored for it.
    pub fn forget(&self, partition: TopicPartition) {
        for lane in self.shared.lanes() {
            let mut state = lane.state.locked();
            state.commit.removed(&partition);
            let before = state.partitions.len();
            state.partitions.remove(&partition);
            self.shared.metrics.queued(before, state.partitions.len());
        }
    }
}

impl Shared {
    fn new(clock: Arc<dyn Clock>, metrics: Arc<SyncMetrics>) -> Arc<Self> {
        let limits = FlushLimits::default();
        let urgent = Lane::new(limits);
        let background = Lane::new(limits);
        Arc::new(Self {
            urgent,
            background,
            write_back: WriteBackAlarm::default(),
            clock,
            limits,
            metrics,
        })
    }

    const fn urgent(&self) -> &Lane {
        &self.urgent
    }

    const fn background(&self) -> &Lane {
        &self.background
    }

    const fn lanes(&self) -> [&Lane; 2] {
        [&self.urgent, &self.background]
    }

    /// Fails all waiting requests, because no log will be synced again.
    fn abandon(&self) {
        for lane in self.lanes() {
            for partition in lane.state.locked().abandoned(&self.metrics) {
                partition.fail_waiting();
            }
        }
    }

    /// Handles a failure of the journal's background work.
    fn write_back_failed(&self) {
        self.metrics.failed();
        self.abandon();
    }

    /// Syncs the logs of a round through the journal as far as possible, and passes their results
    /// to `done`. Returns the logs that have to be synced in place.
    fn sync_small_tails<'a>(
        &self,
        lane: &Lane,
        dir: &LogDir,
        round: &'a [Arc<dyn SyncTarget>],
        mut done: impl FnMut(&dyn SyncTarget, io::Result<Offset>),
    ) -> Vec<&'a dyn SyncTarget> {
        let mut left = round.iter().map(|partition| &**partition);
        if !std::ptr::eq(lane, self.urgent()) {
            // No request waits for these logs, so their bytes are written only once.
            return left.collect();
        }
        // Clear the flags before the journal reads the log ends: later appends are announced again.
        left.clone().for_each(|partition| partition.announced().take());
        let mut in_place = Vec::new();
        while left.len() > 0 {
            // After an error the directory is offline, and the syncs in place report that.
            let Ok(ends) = sync_by_journal(dir, left.clone().map(SyncTarget::reader)) else {
                break;
            };
            for (end, partition) in ends.into_iter().zip(&mut left) {
                match end {
                    Some(end) => done(partition, Ok(end)),
                    None => in_place.push(partition),
                }
            }
            self.write_back.check(dir);
        }
        in_place.extend(left);
        in_place
    }

    /// Publishes the result of a sync. A failure takes the directory offline for good.
    fn finish(
        &self,
        lane: &Lane,
        dir: &LogDir,
        partition: &dyn SyncTarget,
        result: &io::Result<Offset>,
    ) {
        let mut is_offline = dir.is_offline();
        if planted(Defect::RetryFailedSync) {
            is_offline = false;
        }
        let outcome = match result {
            // The directory has failed meanwhile, for example in a write, so acknowledge nothing.
            Ok(_) if is_offline => SyncResult::Failed,
            Ok(_) => SyncResult::Synced,
            Err(error) => {
                self.metrics.failed();
                dir.failed(&format!("sync of {partition}"), error);
                SyncResult::Failed
            }
        };
        let topic_partition = partition.topic_partition();
        let mut state = lane.state.locked();
        // If a replica was removed during its sync, another one of the same partition may exist,
        // with its own sync in progress.
        let known = state.partitions.get(&topic_partition);
        let is_known = known.is_some_and(|known| std::ptr::addr_eq(Arc::as_ptr(known), partition));
        let is_published =
            is_known && !state.commit.finished([(topic_partition, outcome)]).is_empty();
        let has_failed = state.commit.has_failed();
        // The log may already be due again without a new announcement, because it has many unsynced
        // bytes.
        if is_known && !state.commit.is_dirty(&topic_partition) {
            let before = state.partitions.len();
            state.partitions.remove(&topic_partition);
            self.metrics.queued(before, state.partitions.len());
        }
        state.round.done(&self.metrics, &*self.clock);
        drop(state);
        let is_durable = outcome == SyncResult::Synced && !has_failed;
        assert!(is_durable || !is_published, "nothing is published after a failed sync");
        if has_failed {
            // The directory is offline, so no further round will start or succeed. Also fail the
            // requests that have joined in the meantime.
            self.abandon();
        }
        match result {
            Ok(end) if is_published => partition.synced(*end),
            _ => partition.fail_waiting(),
        }
    }
}

/// Syncs the partition's log in place, and returns its synced end.
fn sync_one(partition: &dyn SyncTarget) -> io::Result<Offset> {
    // Clear the flag before the sync reads the log end: later appends are announced again.
    partition.announced().take();
    if planted(Defect::RetryFailedSync) {
        return partition.reader().sync().or_else(|_| partition.reader().sync());
    }
    partition.reader().sync()
}
