//! The thread that compacts logs: chooses the next log, limits the speed, and records the results.
//!
//! Owns the order (requested logs, then those that lack space, then the largest dirty share), the
//! memory, and the state of each compacted log. `storage` does the work of a run. A log whose run
//! fails is unchanged. It is tried again later, or at once on request, and holds up no other.
//!
//! Parallel runs never divide the memory, because each further pass rewrites a log from its start.
//! A run waits until it gets all that it needs, or all that there is.

mod asked;
mod progress;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::Duration;

use thalweg_metrics::CompactionMetrics;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_runtime::{Clock, Monotonic, Tasks, parallel_for_each, set_thread_niceness};
use thalweg_safeguards::MutexExt;
use thalweg_storage::{CompactionError, CompactionRequest, CompactionStats};

pub use self::asked::{CompactionHold, CompactorHandle, Standing};
use self::asked::{CompactorShared, KeyMemory};
use self::progress::RunProgress;
use super::throttle::Throttle;
use crate::driver::partition::Partition;
use crate::driver::partition::cleanup::prepare_expiry;
use crate::driver::table::PartitionTable;
use crate::queue_holds::{QueueHolds, TopicHold};

/// The pause before a log whose run failed is tried again.
const RETRY_AFTER: Duration = Duration::from_mins(5);

/// That pause if a stopped topic lacked space: it may take no records until a run has freed some.
const RETRY_STOPPED_AFTER: Duration = Duration::from_secs(5);

/// How long a requested run waits until the segment that it has closed is synced and committed.
const STABLE_WITHIN: Duration = Duration::from_secs(10);

/// The interval of checks during that wait, and the pause before an interrupted run begins again.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The interval of checks while a run waits for a lookup of the queues.
const LOOKUP_POLL_INTERVAL: Duration = Duration::from_millis(1);

const HOLDS_UNKNOWN: &str = "a shard of __consumer_offsets does not answer, so it is not known \
     which records are unfinished jobs of queues; see `thalweg cluster check`, and try again";

/// The interval at which the thread looks for new copies of damaged logs.
const LOOK_FOR_COPIES: Duration = Duration::from_millis(500);

/// After a start, each round reads about this much to find the tombstones of compacted segments.
const TOMBSTONE_SCAN_BYTES: u64 = 256 << 20;

/// Logs are compacted in parallel: one for each disk, or for this many cores if that is more.
const CORES_PER_RUN: usize = 8;

/// The priority of the runs. It is not the lowest, because they briefly take the writer's lock.
const NICENESS: i32 = 10;

#[derive(Clone, Copy, Debug)]
pub struct CompactorOptions {
    /// The time between the starts of two rounds, each of which compacts the logs that are due.
    pub interval: Duration,
    /// The memory limit for the maps of keys of all runs, in bytes.
    pub memory_bytes_max: usize,
    /// The cores that the broker may use, at least 1.
    pub cores: usize,
}

/// The handle of the thread; [`Compactor::stop`] ends it.
#[derive(Debug)]
pub struct Compactor {
    handle: CompactorHandle,
    thread: Option<JoinHandle<()>>,
}

impl Compactor {
    /// Starts the thread; `threads` reports its panic. `throttle` limits the bytes that all runs
    /// read and write.
    pub fn start(
        options: CompactorOptions,
        throttle: Arc<Throttle>,
        table: Arc<PartitionTable>,
        clock: Arc<dyn Clock>,
        metrics: Arc<CompactionMetrics>,
        threads: &Tasks,
    ) -> std::io::Result<Self> {
        let shared = Arc::new(CompactorShared::default());
        let handle = CompactorHandle { shared: Arc::clone(&shared) };
        let worker = Worker { options, throttle, table, clock, metrics, shared };
        let thread = threads.spawn_thread("compaction", move || worker.run())?;
        Ok(Self { handle, thread: Some(thread) })
    }

    /// Starts no thread, and does not limit the speed.
    pub fn stepped(
        options: CompactorOptions,
        table: Arc<PartitionTable>,
        clock: Arc<dyn Clock>,
        metrics: Arc<CompactionMetrics>,
    ) -> SteppedCompactor {
        SteppedCompactor(Worker {
            options,
            throttle: Arc::new(Throttle::new(u64::MAX)),
            table,
            clock,
            metrics,
            shared: Arc::new(CompactorShared::default()),
        })
    }

    /// A handle for requests.
    pub fn handle(&self) -> CompactorHandle {
        self.handle.clone()
    }

    /// Ends the thread. A run in progress stops after its current batch.
    pub fn stop(mut self) {
        self.handle.shared.state.locked().stopped = true;
        self.handle.shared.changed.notify_all();
        if let Some(thread) = self.thread.take() {
            // A panic was counted and logged already.
            drop(thread.join());
        }
    }
}

/// Compacts logs on the caller's thread, for simulations.
pub struct SteppedCompactor(Worker);

impl SteppedCompactor {
    /// Compacts the logs that are due, and returns them.
    pub fn run(&self) -> Vec<TopicPartition> {
        let mut due = self.0.due();
        due.retain(|_| self.0.table.has_current_settings());
        for partition in &due {
            self.0.compact(partition, false);
        }
        due.iter().map(|partition| partition.topic_partition()).collect()
    }
}

/// The state of the thread.
struct Worker {
    options: CompactorOptions,
    throttle: Arc<Throttle>,
    table: Arc<PartitionTable>,
    clock: Arc<dyn Clock>,
    metrics: Arc<CompactionMetrics>,
    shared: Arc<CompactorShared>,
}

impl Worker {
    fn run(self) {
        // The threads of parallel runs inherit the priority.
        if let Err(error) = set_thread_niceness(NICENESS) {
            tracing::debug!(%error, "the priority of compaction could not be lowered");
        }
        let CompactorOptions { interval, cores, .. } = self.options;
        let runs_max = self.table.directories().len().max(cores / CORES_PER_RUN).clamp(1, cores);
        let mut pause = interval;
        while self.throttle.idle(pause, |pause| self.wait_for_round(pause)) {
            let began = self.clock.now();
            self.serve_asked();
            let mut due = self.due();
            while !due.is_empty()
                && self.table.has_current_settings()
                && self.shared.wait(Duration::ZERO, false)
            {
                due = self.compact_until_asked(&due, runs_max);
                self.serve_asked();
                if self.is_hurried() {
                    due = self.due();
                }
            }
            pause = interval.saturating_sub(self.clock.now().since(began));
        }
    }

    /// Whether a log has become urgent since [`due`](Self::due) has listed the logs.
    fn is_hurried(&self) -> bool {
        self.table.directories().iter().any(|it| it.wants_compaction.load(Ordering::Acquire))
    }

    /// Compacts up to `runs_max` logs at a time. Begins no run after a request or a stop, without
    /// current settings, or ahead of an urgent log. Returns the logs that are left then.
    fn compact_until_asked(&self, due: &[Arc<Partition>], runs_max: usize) -> Vec<Arc<Partition>> {
        let mut by_directory: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for partition in due {
            by_directory.entry(partition.dir().directory_id()).or_default().push(partition);
        }
        let lists: Vec<_> = by_directory.into_values().collect();
        // Each run needs space for its new segment, so no disk takes the runs of the others.
        let runs_per_disk = (runs_max / self.table.directories().len().max(1)).max(1);
        let runs = (runs_per_disk * lists.len()).min(runs_max).min(due.len());
        let compact = |partition: &&Arc<Partition>| {
            let Some(memory) = self.wait_for_memory(partition, runs) else {
                return Some(Arc::clone(partition));
            };
            self.compact_within(partition, false, None, memory.bytes());
            None
        };
        let left =
            parallel_for_each(&lists, runs, |list| parallel_for_each(list, runs_per_disk, compact));
        left.into_iter().flatten().flatten().collect()
    }

    /// The memory for the keys of one of `runs` parallel runs; `None` if no run may begin.
    fn wait_for_memory(&self, partition: &Partition, runs: usize) -> Option<KeyMemory<'_>> {
        if self.is_hurried() && !partition.is_compaction_urgent(&*self.clock) {
            return None;
        }
        let bytes_max = self.options.memory_bytes_max;
        while !self.shared.is_asked_or_stopped() && self.table.has_current_settings() {
            // The log may have grown during the wait.
            let plan = partition.plan_compaction(&*self.clock).unwrap_or_default();
            // The run plans again, and may find a further segment that was synced meanwhile. The
            // memory of a small plan alone would then mean thousands of passes.
            let bytes = plan.memory_bytes().clamp(bytes_max / runs.max(1), bytes_max);
            if let Some(memory) = self.shared.take_memory(bytes, bytes_max) {
                return Some(memory);
            }
            self.shared.wait_for_memory(bytes, bytes_max, LOOK_FOR_COPIES);
        }
        None
    }

    /// Waits for the time `left`, or for a request. Returns false after a stop.
    fn wait_for_round(&self, mut left: Duration) -> bool {
        while self.shared.wait(left.min(LOOK_FOR_COPIES), self.table.has_current_settings()) {
            self.compact_new_copies();
            left = left.saturating_sub(LOOK_FOR_COPIES);
            let is_asked = !self.shared.state.locked().asked.is_empty() || self.is_hurried();
            if left.is_zero() || is_asked && self.table.has_current_settings() {
                return true;
            }
        }
        false
    }

    /// Compacts the new copy of a damaged log at once. Its source may still have records that this
    /// replica had removed, and readers must not get them back.
    fn compact_new_copies(&self) {
        let directories = self.table.directories().iter();
        let with_copies =
            directories.filter(|directory| directory.has_new_copies.swap(false, Ordering::AcqRel));
        for partition in
            with_copies.flat_map(|directory| self.table.held_by(directory.dir().directory_id()))
        {
            // The replaced log was compacted up to `end`, which is 0 without a new copy.
            let end = partition.repair_state().replaced_cleaned_end();
            let is_ready = end > Offset::ZERO
                && end <= partition.high_watermark().min(partition.tombstones_kept_from())
                && self.clock.trusted_time().is_some()
                && self.table.has_current_settings();
            if !is_ready {
                partition.directory().has_new_copies.fetch_or(end > Offset::ZERO, Ordering::AcqRel);
                continue;
            }
            partition.repair_state().clear_replaced_cleaned_end();
            if partition.is_compacted() {
                self.make_stable(&partition);
                // A requested run ignores the minimum lag. The second run removes tombstones that
                // expire at once.
                let is_asked = !partition.has_minimum_lag();
                self.compact(&partition, is_asked);
                self.compact(&partition, is_asked);
            }
        }
    }

    /// Runs the requested compactions. They stay requested while the settings are not current.
    fn serve_asked(&self) {
        while self.table.has_current_settings()
            && let Some((topic_partition, end)) = self.shared.next_asked()
        {
            match self.table.get(topic_partition) {
                Ok(partition) => {
                    self.make_stable(&partition);
                    self.compact_within(&partition, true, end, self.options.memory_bytes_max);
                }
                Err(error) => self.note(topic_partition, |log| {
                    log.is_asked = false;
                    log.failure = Some(error.to_string());
                }),
            }
        }
    }

    /// The partitions that are due: the urgent ones, and then by descending dirty share.
    fn due(&self) -> Vec<Arc<Partition>> {
        for directory in self.table.directories() {
            directory.wants_compaction.store(false, Ordering::Release);
        }
        let now = self.clock.now();
        let mut online = self.table.online();
        online.retain(|partition| partition.is_compacted());
        self.end_waits_for_space(&online, now);
        self.forget_others(&online);
        let mut due = Vec::new();
        let mut scanned = 0;
        for partition in online {
            partition.with_log(&mut |log| {
                prepare_expiry(log, &*self.clock);
            });
            if let Err(error) = partition.close_segment(self.clock.stamp(), false) {
                let is_new = partition.is_new_fault("rolling", &error);
                thalweg_runtime::warn_or_debug!(is_new, %partition, %error, "no segment closed for compaction");
            }
            scanned +=
                partition.reader().scan_tombstones(TOMBSTONE_SCAN_BYTES.saturating_sub(scanned));
            let Some(plan) = partition.plan_compaction(&*self.clock) else { continue };
            let known = self
                .shared
                .state
                .locked()
                .logs
                .get(&partition.topic_partition())
                .cloned()
                .unwrap_or_default();
            let topic = partition.topic();
            let number = partition.topic_partition().partition;
            self.metrics.show(&topic, number, plan.dirty_ppm(), known.failure.is_some());
            let has_due_tombstone = plan.has_due_tombstone_below(partition.tombstones_kept_from())
                && self.clock.expiry_time().is_some();
            let is_urgent = partition.is_compaction_urgent(&*self.clock);
            if (plan.is_due || has_due_tombstone || is_urgent) && now >= known.retry_at {
                due.push(((is_urgent, plan.dirty_ppm()), partition));
            }
        }
        due.sort_by_key(|(rank, _)| std::cmp::Reverse(*rank));
        due.into_iter().map(|(_, partition)| partition).collect()
    }

    /// Lets a run that found its disk full be repeated as soon as there is space. A run that has
    /// filled the disk itself keeps its pause, because it would do so again.
    fn end_waits_for_space(&self, online: &[Arc<Partition>], now: Monotonic) {
        let mut state = self.shared.state.locked();
        for partition in online.iter().filter(|partition| !partition.dir().is_full()) {
            if let Some(log) =
                state.logs.get_mut(&partition.topic_partition()).filter(|log| log.lacked_space)
            {
                log.retry_at = now;
            }
        }
    }

    /// Drops the state and the metrics of all logs but these.
    fn forget_others(&self, online: &[Arc<Partition>]) {
        let there: BTreeSet<_> =
            online.iter().map(|partition| partition.topic_partition()).collect();
        self.shared
            .state
            .locked()
            .logs
            .retain(|topic_partition, _| there.contains(topic_partition));
        let named = online
            .iter()
            .map(|partition| (partition.topic(), partition.topic_partition().partition))
            .collect();
        self.metrics.keep(&named);
    }

    /// Closes the active segment and waits until it is synced and committed, so that the run
    /// includes everything written before the request.
    fn make_stable(&self, partition: &Arc<Partition>) {
        let end = partition.reader().log_end();
        if let Err(error) = partition.close_segment(self.clock.stamp(), true) {
            let is_new = partition.is_new_fault("rolling", &error);
            thalweg_runtime::warn_or_debug!(is_new, %partition, %error, "no segment closed for compaction");
            return;
        }
        let begun = self.clock.now();
        let is_stable =
            || partition.reader().recovery_point().min(partition.high_watermark()) >= end;
        while !is_stable()
            && self.clock.now().since(begun) < STABLE_WITHIN
            && self.shared.wait(POLL_INTERVAL, false)
        {}
    }

    fn compact(&self, partition: &Arc<Partition>, is_asked: bool) {
        self.compact_within(partition, is_asked, None, self.options.memory_bytes_max);
    }

    /// Runs one throttled compaction, and records its result. `is_asked` marks a requested run,
    /// which may have an `end`.
    fn compact_within(
        &self,
        partition: &Arc<Partition>,
        is_asked: bool,
        end: Option<Offset>,
        memory_bytes_max: usize,
    ) {
        let topic_partition = partition.topic_partition();
        let begun = self.clock.now();
        let expiry_time = self.clock.expiry_time();
        if expiry_time.is_none() && partition.has_minimum_lag() && !is_asked {
            // Only the clock tells which records are old enough.
            return;
        }
        let request = partition.compaction_request(expiry_time, self.clock.stamp());
        let Some(first_held) = self.wait_for_holds(partition) else {
            return self.note(topic_partition, |log| {
                if is_asked {
                    log.is_asked = false;
                    log.failure = Some(HOLDS_UNKNOWN.to_owned());
                }
            });
        };
        let is_held = first_held < request.high_watermark;
        let hold = is_held.then(|| blocking_hold(partition, &request, first_held)).flatten();
        self.note(topic_partition, |log| log.hold = hold);
        let high_watermark = request.high_watermark.min(first_held);
        let mut request =
            CompactionRequest { high_watermark, memory_bytes_max, is_asked, ..request };
        let Some(rules) = partition.settings().log.compaction else {
            return self.note(topic_partition, |log| log.is_asked = false);
        };
        let plan = partition.reader().plan_compaction(&rules, &request);
        let is_urgent = plan.dirty_bytes > partition.slack_bytes();
        if is_urgent {
            // A demanded run ignores the minimum lag, so it must end where this plan ends.
            request = CompactionRequest { high_watermark: plan.end, is_asked: true, ..request };
        }
        let has_work = plan.is_due || plan.has_due_tombstone_below(first_held) || is_urgent;
        if is_held && !has_work && !is_asked {
            return;
        }
        let mut progress = RunProgress::new(&self.throttle, &plan);
        let mut pace = |bytes: u64| {
            // The run would find that out itself, but only after it has read all keys.
            if !rules.may_continue_under(partition.settings().log.compaction) {
                return false;
            }
            let pause = progress.advance(bytes, &*self.clock);
            pause.is_none_or(|pause| self.shared.wait(pause, false))
        };
        self.note(topic_partition, |log| log.lacked_space = partition.dir().is_full());
        let outcome = partition.compact_keeping(expiry_time.is_none(), &request, end, &mut pace);
        drop(progress);
        self.record(partition, outcome, is_asked, end, self.clock.now().since(begun));
    }

    /// The first offset that a queue holds; `None` if that is not known. Only a lookup that begins
    /// from now on knows the queues of all records so far.
    fn wait_for_holds(&self, partition: &Partition) -> Option<Offset> {
        let holds = partition.directory().queue_holds.get();
        if let Some(holds) = holds.filter(|_| partition.settings().may_have_jobs) {
            let asked = self.clock.now();
            holds.ask();
            while !holds.has_lookup_since(asked) {
                let is_late = self.clock.now().since(asked) >= QueueHolds::WAIT_MAX;
                if is_late || !self.shared.wait(LOOKUP_POLL_INTERVAL, false) {
                    return None;
                }
            }
        }
        partition.first_held()
    }

    /// Records the outcome of a run, and decides whether and when the run is repeated.
    fn record(
        &self,
        partition: &Partition,
        outcome: Result<CompactionStats, CompactionError>,
        is_asked: bool,
        end: Option<Offset>,
        took: Duration,
    ) {
        let topic_partition = partition.topic_partition();
        match outcome {
            Ok(stats) => {
                self.metrics.ran(took);
                self.metrics.read_bytes.increment(stats.read_bytes);
                self.metrics.before_bytes.increment(stats.before_bytes);
                self.metrics.after_bytes.increment(stats.after_bytes);
                self.metrics.removed_records.increment(stats.removed_records);
                log_result(partition, &stats, took);
                self.note(topic_partition, |log| {
                    *log = Standing {
                        runs: log.runs + 1,
                        before_bytes: stats.before_bytes,
                        after_bytes: stats.after_bytes,
                        hold: log.hold.take(),
                        ..Standing::default()
                    };
                });
            }
            Err(CompactionError::Interrupted) if is_asked => {
                let mut state = self.shared.state.locked();
                if state.logs.entry(topic_partition).or_default().begins_again() {
                    tracing::debug!(%partition, "compaction begins again: the log was truncated meanwhile");
                    state.ask(topic_partition, end);
                    drop(state);
                    self.shared.wait(POLL_INTERVAL, false);
                } else {
                    drop(state);
                    self.metrics.failed();
                    tracing::warn!(%partition, "compaction was interrupted each time that it began");
                }
            }
            Err(CompactionError::SettingsUnconfirmed) if is_asked => {
                self.shared.state.locked().ask(topic_partition, end);
            }
            Err(error) if error.is_passing() => {
                self.note(topic_partition, |log| log.is_asked = false);
            }
            Err(error) => {
                self.metrics.failed();
                let is_new = partition.is_new_fault("compaction", &error);
                let retry_after = pause_after(&error, partition.is_stopped());
                thalweg_runtime::warn_or_debug!(is_new, %partition, %error, ?retry_after, "compaction failed");
                let retry_at = self.clock.now().plus(retry_after);
                self.note(topic_partition, |log| {
                    log.is_asked = false;
                    log.interruptions = 0;
                    log.failure = Some(error.to_string());
                    log.retry_at = retry_at;
                });
            }
        }
    }

    fn note(&self, topic_partition: TopicPartition, change: impl FnOnce(&mut Standing)) {
        change(self.shared.state.locked().logs.entry(topic_partition).or_default());
    }
}

/// The hold from `first_held` on, if a requested run would do more without it. Jobs in the active
/// segment, or in segments that are compacted already, block nothing.
fn blocking_hold(
    partition: &Partition,
    request: &CompactionRequest,
    first_held: Offset,
) -> Option<CompactionHold> {
    let rules = partition.settings().log.compaction?;
    let work_below = |high_watermark| {
        let request = CompactionRequest { high_watermark, is_asked: true, ..*request };
        let plan = partition.reader().plan_compaction(&rules, &request);
        (plan.dirty_bytes, plan.has_due_tombstone_below(high_watermark))
    };
    if work_below(first_held) == work_below(request.high_watermark) {
        return None;
    }
    let TopicPartition { topic, partition: index } = partition.topic_partition();
    let holds = partition.directory().queue_holds.get().and_then(|holds| holds.newest());
    let of_topic = holds.as_ref().and_then(|holds| holds.get(&topic));
    let first = of_topic.into_iter().flatten().min_by_key(|hold| hold.start_in(index));
    Some(CompactionHold {
        queue: first.map(|hold| hold.queue.clone()),
        start: first_held.max(partition.log_start()),
        is_for_letters: first.is_some_and(TopicHold::is_for_letters),
    })
}

fn pause_after(error: &CompactionError, is_stopped: bool) -> Duration {
    if is_stopped && error.lacks_space() { RETRY_STOPPED_AFTER } else { RETRY_AFTER }
}

fn log_result(partition: &Partition, stats: &CompactionStats, took: Duration) {
    if stats.groups > 0 {
        let CompactionStats { passes, before_bytes, after_bytes, removed_records, .. } = *stats;
        tracing::info!(
            %partition, passes, before_bytes, after_bytes, removed_records, ?took, "log compacted"
        );
    }
}

#[cfg(test)]
mod tests {
    use thalweg_storage::LogError;

    use super::*;

    #[test]
    fn only_a_stopped_topic_without_space_is_retried_soon() {
        let full =
            CompactionError::Log(LogError::StorageFull { action: "write", path: "log".into() });
        let damaged =
            CompactionError::Corrupt { path: "log".into(), position: 0, reason: String::new() };
        assert_eq!(pause_after(&full, true), RETRY_STOPPED_AFTER);
        assert_eq!(pause_after(&full, false), RETRY_AFTER);
        assert_eq!(pause_after(&damaged, true), RETRY_AFTER);
    }
}
