//! The thread that lets compaction, the key indexer and the scrub follow the load. It measures
//! their loads and backlogs, passes them to a [`Governor`] each, and applies the results to their
//! [throttles](Throttle), the metrics and the list of problems.
//!
//! | work | load | backlog |
//! |---|---|---|
//! | compaction | appends to compacted logs | their uncompacted bytes; segments to erase from |
//! | key index | all appends; twice if compaction rewrites them | the bytes that wait for a step |
//! | scrub | the stored bytes in each interval | its shortfall against that load |
//!
//! Never touches a disk, so it also reports work that is stuck in a long step.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use thalweg_config::StorageConfig;
use thalweg_metrics::{BackgroundMetrics, Metrics};
use thalweg_problems::Readiness;
use thalweg_runtime::{
    BackgroundWork, Clock, Governor, Monotonic, Tasks, WorkSample, scale_by_time,
};
use thalweg_storage::{AppendedBytes, KeyIndexOptions};
use thalweg_units::ByteSize;

use super::stoppable::{StopSignal, StoppableThread};
use super::throttle::Throttle;
use crate::driver::table::PartitionTable;

/// The bounds of the time between two steps, which follows the intervals of the works.
const STEP_MIN: Duration = Duration::from_millis(100);
const STEP_MAX: Duration = Duration::from_secs(10);

/// The logs are measured again after this time, after these bytes, and while compaction or the key
/// indexer is at work. So many idle logs cost little.
const MEASUREMENT_AGE_MAX: Duration = Duration::from_mins(1);
const UNMEASURED_BYTES_MAX: u64 = 64 << 10;

/// A short interval must not let the scrub take a disk from the clients.
const SCRUB_RATE_MAX_PER_DIRECTORY: u64 = 64 << 20;

/// The throttle of each work.
#[derive(Clone, Debug)]
pub struct Throttles {
    pub compaction: Arc<Throttle>,
    pub key_index: Arc<Throttle>,
    pub scrub: Arc<Throttle>,
}

/// The handle of the thread; [`Regulator::stop`] ends it.
#[derive(Debug)]
pub struct Regulator {
    thread: StoppableThread,
    throttles: Throttles,
}

impl Regulator {
    /// Starts the thread; `tasks` reports its panic.
    pub fn start(
        config: &StorageConfig,
        table: Arc<PartitionTable>,
        clock: Arc<dyn Clock>,
        metrics: &Metrics,
        readiness: Readiness,
        tasks: &Tasks,
    ) -> io::Result<Self> {
        let mut regulation = Regulation::new(config, table, metrics, readiness, clock.now());
        let throttles = regulation.throttles();
        let intervals = [config.key_index_interval_ms, config.compaction_check_interval_ms];
        let shortest = intervals.iter().map(|it| it.duration()).fold(STEP_MAX, Duration::min);
        let run = move |signal: StopSignal| {
            regulation.step(clock.now());
            while signal.wait(shortest.max(STEP_MIN)).is_ok() {
                regulation.step(clock.now());
            }
        };
        Ok(Self { thread: StoppableThread::start(tasks, "regulator", run)?, throttles })
    }

    pub const fn throttles(&self) -> &Throttles {
        &self.throttles
    }

    pub fn stop(self) {
        self.thread.stop();
    }
}

/// The state of the thread.
pub(crate) struct Regulation {
    table: Arc<PartitionTable>,
    readiness: Readiness,
    scrub_interval: Duration,
    compaction: RegulatedWork,
    key_index: RegulatedWork,
    scrub: RegulatedWork,
    last_step: Monotonic,
    /// As of the last step.
    appended: AppendTotals,
    sizes: Option<LogSizes>,
}

impl Regulation {
    pub(crate) fn new(
        config: &StorageConfig,
        table: Arc<PartitionTable>,
        metrics: &Metrics,
        readiness: Readiness,
        now: Monotonic,
    ) -> Self {
        let regulated = |work, fixed_rate: Option<ByteSize>, rate_max| {
            let governor = Governor::new(work, fixed_rate.map(ByteSize::bytes)).up_to(rate_max);
            RegulatedWork::new(governor, metrics.background(work))
        };
        let compaction_rate = config.compaction_bytes_per_second_max;
        let key_index_rate = config.key_index_bytes_per_second;
        let scrub_rate_max = SCRUB_RATE_MAX_PER_DIRECTORY * table.directories().len() as u64;
        Self {
            compaction: regulated(BackgroundWork::Compaction, compaction_rate, u64::MAX),
            key_index: regulated(BackgroundWork::KeyIndex, key_index_rate, u64::MAX),
            scrub: regulated(BackgroundWork::Scrub, config.scrub_bytes_per_second, scrub_rate_max),
            scrub_interval: config.scrub_interval_ms.duration(),
            last_step: now,
            appended: AppendTotals::of(&table),
            sizes: None,
            table,
            readiness,
        }
    }

    pub(crate) fn throttles(&self) -> Throttles {
        Throttles {
            compaction: Arc::clone(&self.compaction.throttle),
            key_index: Arc::clone(&self.key_index.throttle),
            scrub: Arc::clone(&self.scrub.throttle),
        }
    }

    pub(crate) fn step(&mut self, now: Monotonic) {
        let elapsed = now.since(std::mem::replace(&mut self.last_step, now));
        let before = std::mem::replace(&mut self.appended, AppendTotals::of(&self.table));
        let to_all = self.appended.all - before.all;
        let to_compacted = self.appended.compacted - before.compacted;
        let sizes = self.measure_logs(now);

        let uncompacted = sizes.uncompacted.saturating_sub(sizes.compaction_done);
        let backlog = uncompacted + self.compaction.throttle.unerased_bytes();
        self.compaction.observe(to_compacted, backlog, now, &self.readiness);
        self.key_index.observe(to_all + to_compacted, sizes.unindexed, now, &self.readiness);
        self.observe_scrub(scale_by_time(sizes.stored, elapsed, self.scrub_interval), now);
    }

    fn measure_logs(&mut self, now: Monotonic) -> LogSizes {
        let is_current = |sizes: &LogSizes| {
            sizes.unindexed == 0
                && self.appended.all - sizes.appended < UNMEASURED_BYTES_MAX
                && now.since(sizes.time) < MEASUREMENT_AGE_MAX
                && sizes.compaction_done == self.compaction.throttle.done_bytes()
        };
        let sizes = self.sizes.filter(is_current).unwrap_or_else(|| {
            let mut sizes =
                LogSizes::new(now, self.appended.all, self.compaction.throttle.done_bytes());
            let options = KeyIndexOptions::default();
            for partition in self.table.online() {
                let reader = partition.reader();
                sizes.stored += reader.bytes_on_disk();
                if partition.is_compacted() {
                    sizes.uncompacted += reader.uncompacted_bytes();
                }
                if !self.key_index.throttle.is_off() {
                    sizes.unindexed += reader.unindexed_bytes(partition.high_watermark(), &options);
                }
            }
            sizes
        });
        *self.sizes.insert(sizes)
    }

    /// `due_bytes` should have been checked since the last step.
    fn observe_scrub(&mut self, due_bytes: u64, now: Monotonic) {
        let RegulatedWork { governor, throttle, .. } = &self.scrub;
        let checked = throttle.done_bytes();
        throttle.remove_done(checked);
        let was_idle = throttle.take_was_idle();
        let shortfall = governor.backlog_bytes().saturating_add(due_bytes).saturating_sub(checked);
        let backlog_bytes = if was_idle { 0 } else { shortfall };
        let sample =
            WorkSample { arrived_bytes: due_bytes, backlog_bytes, rewritten_bytes: 0, was_idle };
        self.scrub.apply(sample, now, &self.readiness);
    }
}

struct RegulatedWork {
    governor: Governor,
    throttle: Arc<Throttle>,
    metrics: BackgroundMetrics,
}

impl RegulatedWork {
    fn new(governor: Governor, metrics: BackgroundMetrics) -> Self {
        metrics.show(&governor);
        Self { throttle: Arc::new(Throttle::new(governor.bytes_per_second())), governor, metrics }
    }

    fn observe(
        &mut self,
        arrived_bytes: u64,
        backlog_bytes: u64,
        now: Monotonic,
        readiness: &Readiness,
    ) {
        let was_idle = self.throttle.take_was_idle();
        let rewritten_bytes = self.throttle.take_rewritten();
        let sample = WorkSample { arrived_bytes, backlog_bytes, rewritten_bytes, was_idle };
        self.apply(sample, now, readiness);
    }

    fn apply(&mut self, sample: WorkSample, now: Monotonic, readiness: &Readiness) {
        if self.throttle.is_off() {
            return;
        }
        self.governor.observe(sample, now);
        self.throttle.set_bytes_per_second(self.governor.bytes_per_second());
        self.metrics.show(&self.governor);
        self.governor.report(readiness);
    }
}

/// The bytes that were appended since the start, in all log directories.
#[derive(Clone, Copy)]
struct AppendTotals {
    all: u64,
    compacted: u64,
}

impl AppendTotals {
    fn of(table: &PartitionTable) -> Self {
        let counts = || table.directories().iter().map(|it| it.dir().appended_bytes());
        Self {
            all: counts().map(AppendedBytes::to_all_logs).sum(),
            compacted: counts().map(AppendedBytes::to_compacted_logs).sum(),
        }
    }
}

/// A measurement of all logs, in bytes.
#[derive(Clone, Copy)]
struct LogSizes {
    time: Monotonic,
    /// The bytes that had been appended by then.
    appended: u64,
    /// The part of `uncompacted` that the runs in progress had done by then.
    compaction_done: u64,
    stored: u64,
    uncompacted: u64,
    unindexed: u64,
}

impl LogSizes {
    const fn new(time: Monotonic, appended: u64, compaction_done: u64) -> Self {
        Self { time, appended, compaction_done, stored: 0, uncompacted: 0, unindexed: 0 }
    }
}
