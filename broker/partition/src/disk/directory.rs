//! A log directory at runtime, with its flusher, its preparer and its metrics.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use thalweg_metrics::{DirectoryMetrics, DirectoryState, amount};
use thalweg_protocol::{ErrorCode, TopicId};
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_runtime::{Clock, Operations, RunningOperation};
use thalweg_storage::{DirState, JournalLimits, JournalMark, LogDir, WritePriority};

use super::flusher::{Flusher, SteppedFlusher};
use super::forecast::{Forecast, RecentGrowth};
use super::preparer::{Preparer, SteppedPreparer};
use super::shares::DiskShares;
use super::tick_list::TickList;
use crate::queue_holds::QueueHolds;

/// A write or a sync that takes longer than this counts as a problem of the disk.
const HANGS_AFTER: Duration = Duration::from_secs(2);

/// The background work of a directory, driven step by step in simulations.
#[derive(Debug)]
pub struct SteppedDirectory {
    pub flusher: SteppedFlusher,
    pub preparer: SteppedPreparer,
}

/// A log directory in use.
#[derive(Debug)]
pub struct Directory {
    dir: Arc<LogDir>,
    flusher: Flusher,
    preparer: Preparer,
    metrics: Arc<DirectoryMetrics>,
    forecast: arc_swap::ArcSwapOption<Forecast>,
    growth: arc_swap::ArcSwap<BTreeMap<TopicId, RecentGrowth>>,
    shares: DiskShares,
    /// Changes of logs, which write to the disk.
    changes: Operations,
    fault_log: LogRateLimiter,
    is_unconfirmed: AtomicBool,
    /// Whether the new copy of a damaged log may wait for its compaction.
    pub(crate) has_new_copies: AtomicBool,
    /// Whether a log under pressure cannot wait for the next round of compaction.
    pub(crate) wants_compaction: AtomicBool,
    /// Whether the local retention of tiered partitions waits for a check of their objects.
    pub(crate) awaits_object_checks: AtomicBool,
    /// Not set where no coordinator runs, so that no queue exists.
    pub(crate) queue_holds: OnceLock<Arc<QueueHolds>>,
    pub(crate) ticks: TickList,
}

impl Directory {
    /// Uses a flusher and a preparer that are already running.
    pub fn new(
        dir: Arc<LogDir>,
        flusher: Flusher,
        preparer: Preparer,
        metrics: Arc<DirectoryMetrics>,
    ) -> Self {
        Self {
            shares: DiskShares::new(Arc::clone(&dir)),
            dir,
            flusher,
            preparer,
            metrics,
            forecast: arc_swap::ArcSwapOption::empty(),
            growth: arc_swap::ArcSwap::default(),
            changes: Operations::default(),
            fault_log: LogRateLimiter::default(),
            is_unconfirmed: AtomicBool::new(false),
            has_new_copies: AtomicBool::new(false),
            wants_compaction: AtomicBool::new(false),
            awaits_object_checks: AtomicBool::new(false),
            queue_holds: OnceLock::new(),
            ticks: TickList::default(),
        }
    }

    /// For single-threaded simulations: background work is done only through the second value.
    pub fn stepped(
        dir: Arc<LogDir>,
        clock: Arc<dyn Clock>,
        metrics: Arc<DirectoryMetrics>,
    ) -> (Self, SteppedDirectory) {
        let (flusher, syncs) = Flusher::stepped(&dir, clock, Arc::clone(&metrics.syncs));
        let (preparer, prepares) = Preparer::stepped();
        let stepped = SteppedDirectory { flusher: syncs, preparer: prepares };
        (Self::new(dir, flusher, preparer, metrics), stepped)
    }

    /// Whether to log that `work` has failed. A fault of a disk affects all its partitions, so they
    /// share one line a minute for each cause.
    pub fn is_new_fault(&self, work: &str, error: &dyn Display) -> bool {
        self.fault_log.is_new_fault(work, error, self.flusher.now())
    }

    pub const fn dir(&self) -> &Arc<LogDir> {
        &self.dir
    }

    /// An *unconfirmed directory* was empty at a start that lacked a disk. It may be the mount
    /// point of that disk, so only an operator's order gives it a replica.
    pub fn is_unconfirmed(&self) -> bool {
        self.is_unconfirmed.load(Ordering::Acquire)
    }

    pub fn set_unconfirmed(&self, is_unconfirmed: bool) {
        self.is_unconfirmed.store(is_unconfirmed, Ordering::Release);
    }

    /// Whether a new replica with this priority may be created here.
    pub fn takes_replicas(&self, priority: WritePriority) -> bool {
        self.dir.admits(priority) && !self.is_unconfirmed()
    }

    /// The flusher, which syncs its logs.
    pub const fn flusher(&self) -> &Flusher {
        &self.flusher
    }

    /// Lets the flusher use a journal with these limits.
    pub fn allow_journal(&self, limits: JournalLimits) {
        self.flusher.allow_journal(&self.dir, limits);
    }

    /// See [`LogDir::erase_journal_below`].
    pub fn erase_journal_below(&self, mark: JournalMark) -> bool {
        let is_erased = self.dir.erase_journal_below(mark);
        if !is_erased {
            self.flusher.check_journal(&self.dir);
        }
        is_erased
    }

    /// The preparer, which preallocates blocks and creates segments for its logs.
    pub const fn preparer(&self) -> &Preparer {
        &self.preparer
    }

    /// Called before a log is locked for a change. The change ends when the result is dropped.
    pub(crate) fn begin_change(&self) -> RunningOperation<'_> {
        self.changes.begin()
    }

    /// Whether a write or a sync takes so long that other replicas should lead.
    pub fn hangs(&self) -> bool {
        self.waits_for() >= HANGS_AFTER
    }

    /// For how long the oldest write or sync has been running.
    pub fn waits_for(&self) -> Duration {
        let now = self.flusher.now();
        self.changes.running_for(now).max(self.flusher.hangs_for(now))
    }

    /// The bytes that each topic has appended since the last measurement of the space.
    pub const fn shares(&self) -> &DiskShares {
        &self.shares
    }

    pub const fn metrics(&self) -> &Arc<DirectoryMetrics> {
        &self.metrics
    }

    /// `None` unless the disk will soon be full.
    pub fn forecast(&self) -> Option<Arc<Forecast>> {
        self.forecast.load_full().filter(|_| self.dir.state() == DirState::Online)
    }

    pub fn set_forecast(&self, forecast: Option<Forecast>) {
        self.forecast.store(forecast.map(Arc::new));
    }

    pub fn growth_of(&self, topic: TopicId) -> RecentGrowth {
        self.growth.load().get(&topic).copied().unwrap_or_default()
    }

    pub fn set_growth(&self, growth: BTreeMap<TopicId, RecentGrowth>) {
        self.growth.store(Arc::new(growth));
    }

    /// Updates the metrics; `log_bytes` is the size of its logs.
    pub fn show(&self, log_bytes: u64) {
        self.metrics.log_bytes.set(amount(log_bytes));
        let full_in = self.forecast().map_or(Duration::ZERO, |forecast| forecast.full_in);
        self.metrics.full_in_seconds.set(full_in.as_secs_f64());
        self.metrics.pinned_bytes.set(amount(self.dir.pinned_bytes()));
        self.metrics.shared_syncs.absolute(self.dir.shared_syncs());
        let journal = &self.metrics.journal;
        let usage = self.dir.journal_usage();
        journal.size_bytes.set(amount(usage.size_bytes));
        journal.used_bytes.set(amount(usage.used_bytes));
        journal.waiting_logs.set(amount(usage.waiting_logs));
        journal.written_bytes.absolute(usage.written_bytes);
        journal.overflows.absolute(usage.overflows);
        self.metrics.set_state(match self.dir.state() {
            DirState::Online => DirectoryState::Online,
            DirState::ReadOnly { .. } => DirectoryState::ReadOnly,
            DirState::Offline { .. } => DirectoryState::Offline,
        });
        if let Some(space) = self.dir.last_space() {
            self.metrics.free_bytes.set(amount(space.free));
            self.metrics.size_bytes.set(amount(space.total));
        }
    }

    /// Whether it has no space even for the states of groups and queues.
    pub fn is_full_for_consumers(&self) -> bool {
        let state = self.dir.state();
        matches!(state, DirState::ReadOnly(shortage) if !shortage.admits(WritePriority::Coordinator))
    }

    /// The state's name, and the reason for it.
    pub fn state_in_words(&self) -> (&'static str, String) {
        state_in_words(&self.dir.state())
    }
}

/// The name of a directory's state and the reason for it, as all views of health show them.
pub fn state_in_words(state: &DirState) -> (&'static str, String) {
    match state {
        DirState::Online => ("online", String::new()),
        DirState::ReadOnly(shortage) if shortage.admits(WritePriority::Coordinator) => {
            ("read-only", format!("the disk is full: {shortage}; groups and queues go on"))
        }
        DirState::ReadOnly(shortage) => ("read-only", format!("the disk is full: {shortage}")),
        DirState::Offline { reason } => ("offline", reason.to_string()),
    }
}

/// The reason why no partition with this priority can be created on this broker; `None` if a
/// directory admits the partition.
pub fn refusal_of_all(
    directories: &[Arc<Directory>],
    priority: WritePriority,
) -> Option<(ErrorCode, String)> {
    let takes_some = directories.iter().any(|it| it.takes_replicas(priority));
    (!takes_some && !directories.is_empty()).then(|| no_directory(directories))
}

/// The reason why no directory accepts new partitions. If one is only full, the error code allows a
/// retry.
pub fn no_directory(directories: &[Arc<Directory>]) -> (ErrorCode, String) {
    let refusals: Vec<_> = directories.iter().filter_map(|it| it.dir().refusal()).collect();
    let is_full = refusals.iter().any(|refusal| refusal.code() == ErrorCode::StorageFull);
    let code = if is_full { ErrorCode::StorageFull } else { ErrorCode::StorageOffline };
    let mut reasons: Vec<_> = refusals.iter().map(ToString::to_string).collect();
    reasons.extend(directories.iter().filter(|it| it.is_unconfirmed()).map(|directory| {
        format!("{} may be a disk that is not mounted", directory.dir().path().display())
    }));
    (code, format!("no log directory takes new partitions: {}", reasons.join("; ")))
}
