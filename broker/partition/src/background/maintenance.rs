//! Periodic work on the logs. Each log directory has a thread for its free space, checkpoints and
//! retention, so that a slow disk delays no other. Ticks have their own, which waits for no disk.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use thalweg_runtime::{Clock, Monotonic, Tasks};

use super::emptying::{Emptying, retain_exactly};
use super::stoppable::{StopSignal, StoppableThread};
use crate::disk::directory::Directory;
use crate::driver::partition::Partition;
use crate::driver::table::PartitionTable;
use crate::queue_holds::QueueHolds;

/// How often free space and the lag of followers are checked.
const TICK: Duration = Duration::from_millis(500);

/// Fetches skip the checksums of records that were just written or verified, for between one and
/// two of these intervals.
const FRESH_FOR: Duration = Duration::from_secs(30);

/// The interval at which all deleted records are removed from the segments that they share with
/// other records. Each time, a log copies at most the rest of one segment.
const ERASURE_INTERVAL: Duration = Duration::from_hours(12);

/// The interval of checks for logs under pressure, whose producers soon wait for the freed bytes.
const RELIEF_INTERVAL: Duration = Duration::from_secs(1);

/// A log under pressure copies the rest of a segment if that frees this many thousandths of it.
const RELIEVING_SHARE_MIN: u64 = 10;

/// The intervals of periodic work.
#[derive(Clone, Copy, Debug)]
pub struct MaintenanceOptions {
    /// For writing recovery points and high watermarks.
    pub checkpoint_interval: Duration,
    /// For deleting segments by retention.
    pub retention_interval: Duration,
}

/// The handle of the threads; [`Maintenance::stop`] ends them.
#[derive(Debug)]
pub struct Maintenance {
    threads: Vec<StoppableThread>,
}

impl Maintenance {
    /// Starts the threads; `tasks` reports their panics.
    pub fn start(
        options: MaintenanceOptions,
        table: &Arc<PartitionTable>,
        clock: &Arc<dyn Clock>,
        tasks: &Tasks,
    ) -> std::io::Result<Self> {
        let ticked = Arc::clone(table);
        let ticks = Arc::clone(clock);
        let run = move |signal| tick(&ticked, &*ticks, &signal);
        let ticking = StoppableThread::start(tasks, "ticks", run)?;
        let mut threads = vec![ticking];
        for directory in table.directories() {
            let rounds = Rounds::new(options, table, directory, clock);
            let run = move |signal| rounds.run(&signal);
            threads.push(StoppableThread::start(tasks, "maintenance", run)?);
        }
        Ok(Self { threads })
    }

    pub fn stop(self) {
        for thread in self.threads {
            thread.stop();
        }
    }
}

/// Tells the partitions the time until the broker stops.
fn tick(table: &PartitionTable, clock: &dyn Clock, signal: &StopSignal) {
    let mut wait = TICK;
    while signal.wait(wait).is_ok() {
        let now = clock.now();
        let due = table.tick(now);
        wait = due.map_or(TICK, |due| due.since(clock.now()).min(TICK));
    }
}

/// The periodic work on one log directory.
pub(crate) struct Rounds {
    options: MaintenanceOptions,
    table: Arc<PartitionTable>,
    directory: Arc<Directory>,
    clock: Arc<dyn Clock>,
    emptying: Emptying,
    last_checkpoint: Monotonic,
    last_retention: Monotonic,
    last_relief: Monotonic,
    /// Whether the last check of the retention has lacked current settings.
    is_retention_held: bool,
    /// The time since which a check of the retention waits for a lookup of the queues.
    lookup_asked: Option<Monotonic>,
    /// By the clock's uptime. A broker may never run for a whole interval, so it begins with an
    /// erasure.
    next_erasure: Monotonic,
    last_freshness_expiry: Monotonic,
}

impl Rounds {
    pub(crate) fn new(
        options: MaintenanceOptions,
        table: &Arc<PartitionTable>,
        directory: &Arc<Directory>,
        clock: &Arc<dyn Clock>,
    ) -> Self {
        Self {
            options,
            table: Arc::clone(table),
            directory: Arc::clone(directory),
            clock: Arc::clone(clock),
            emptying: Emptying::default(),
            last_checkpoint: Monotonic::ZERO,
            last_retention: Monotonic::ZERO,
            last_relief: Monotonic::ZERO,
            is_retention_held: false,
            lookup_asked: None,
            next_erasure: Monotonic::ZERO,
            last_freshness_expiry: Monotonic::ZERO,
        }
    }

    fn run(mut self, signal: &StopSignal) {
        let tick = TICK.min(self.options.checkpoint_interval).min(self.options.retention_interval);
        while signal.wait(tick).is_ok() {
            self.round();
        }
    }

    /// Does the work that is due.
    pub(crate) fn round(&mut self) {
        let now = self.clock.now();
        self.directory.dir().check_space();
        self.emptying.round(&self.table, self.directory.dir(), &*self.clock);
        if now.since(self.last_checkpoint) >= self.options.checkpoint_interval {
            self.last_checkpoint = now;
            self.table.checkpoint(&self.directory);
        }
        let has_current_settings = self.table.has_current_settings();
        let resumes = self.is_retention_held && has_current_settings;
        let is_due = resumes || now.since(self.last_retention) >= self.options.retention_interval;
        if is_due && (!has_current_settings || self.has_new_lookup(now)) {
            self.last_retention = self.lookup_asked.take().unwrap_or(now);
            self.retain();
            self.is_retention_held = !has_current_settings || !self.table.has_current_settings();
        }
        if now.since(self.last_relief) >= RELIEF_INTERVAL {
            self.last_relief = now;
            self.relieve();
        }
        if now.since(self.last_freshness_expiry) >= FRESH_FOR {
            self.last_freshness_expiry = now;
            for partition in self.table.held_by(self.directory.dir().directory_id()) {
                partition.reader().expire_freshness();
            }
        }
    }

    /// Asks for a lookup of the queues once for each check of the retention. Returns whether the
    /// lookup has ended, or takes too long.
    fn has_new_lookup(&mut self, now: Monotonic) -> bool {
        let Some(holds) = self.directory.queue_holds.get() else { return true };
        let asked = *self.lookup_asked.get_or_insert_with(|| {
            holds.ask();
            now
        });
        holds.has_lookup_since(asked) || now.since(asked) >= QueueHolds::WAIT_MAX
    }

    /// Deletes the records that are past their retention, and begins to free the bytes of deleted
    /// records.
    fn retain(&mut self) {
        let uptime = self.clock.uptime();
        let erases = uptime >= self.next_erasure;
        if erases {
            self.next_erasure = uptime.plus(ERASURE_INTERVAL);
        }
        for partition in self.table.held_by(self.directory.dir().directory_id()) {
            self.clean(&partition);
            let is_erased = erases && partition.deleted_share().is_some();
            if is_erased || partition.has_overdue_bytes(&*self.clock) {
                self.emptying.begin(partition);
            }
        }
        self.table.note_appends(&self.directory);
    }

    /// Frees the space of the logs that are stopped, or near a stop. Their work is otherwise due
    /// only after further appends, which a stop refuses.
    fn relieve(&mut self) {
        let shares = self.directory.shares();
        if !shares.take_pressure_mark() {
            return;
        }
        let mut partitions = self.table.held_by(self.directory.dir().directory_id());
        partitions.retain(|partition| partition.is_under_pressure());
        if !partitions.is_empty() {
            shares.mark_pressure();
        }
        for partition in partitions {
            self.hurry_compaction(&partition);
            self.hurry_retention(partition);
        }
    }

    fn hurry_compaction(&self, partition: &Arc<Partition>) {
        let closes =
            partition.is_compacted() && partition.reader().active_bytes() > partition.slack_bytes();
        // The compactor reports the errors of a log that cannot roll.
        let is_closed = closes && partition.close_segment(self.clock.stamp(), true).is_ok();
        if is_closed || partition.is_compaction_urgent(&*self.clock) {
            self.directory.wants_compaction.store(true, Ordering::Release);
        }
    }

    /// Whole segments go first, because they need no copy.
    fn hurry_retention(&mut self, partition: Arc<Partition>) {
        if !partition.is_retention_urgent(&*self.clock) {
            return;
        }
        self.clean(&partition);
        if !partition.is_retention_urgent(&*self.clock) {
            return;
        }
        retain_exactly(&partition, &*self.clock);
        if partition.deleted_share() >= Some(RELIEVING_SHARE_MIN) {
            self.emptying.begin(partition);
        }
    }

    fn clean(&self, partition: &Partition) {
        match partition.clean(&*self.clock) {
            Ok(0) => {}
            Ok(segments) => tracing::info!(%partition, segments, "old segments deleted"),
            Err(error) => {
                let is_new = partition.is_new_fault("retention", &error);
                thalweg_runtime::warn_or_debug!(is_new, %partition, %error, "retention failed; trying again");
            }
        }
    }
}
