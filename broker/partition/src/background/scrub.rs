//! The thread that slowly checks all synced records for damage, so that it is found before a reader
//! needs the records.
//!
//! One pass checks every partition, with a common limit on bytes per second for all log
//! directories. Damage is logged, counted and then repaired (`replication/healer.rs`). Appends
//! never wait for it.
//!
//! Batches that a segment's checksum list lacks are compared with those of the other replicas. The
//! segment is *unconfirmed* until that succeeds, and is tried again between two passes.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use metrics::Gauge;
use thalweg_base::{Clock, Tasks};
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_storage::{OtherReplicas, ScrubPosition};

use super::stoppable::{Stop, StopSignal, StoppableThread, time_at_rate};
use crate::driver::partition::Partition;
use crate::driver::table::Table;

/// Maximum number of bytes of one read.
const PIECE_BYTES_MAX: u64 = 1024 * 1024;

/// The first pause before the other replicas are asked again. It doubles each time.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_mins(30);

/// From this pause on, unconfirmed batches are logged.
const PATIENCE: Duration = Duration::from_mins(1);

/// Asks the other replicas of a partition for their batches from an offset on. Blocks.
type Ask = Box<dyn Fn(TopicPartition, Offset) -> OtherReplicas + Send>;

/// The first unconfirmed segment of each partition.
type Unconfirmed = BTreeMap<TopicPartition, ScrubPosition>;

/// The settings of the scrub.
#[derive(Clone, Copy, Debug)]
pub struct ScrubOptions {
    /// The speed limit; 0 turns the scrub off.
    pub bytes_per_second: u64,
    /// The time between the starts of two passes.
    pub interval: Duration,
}

/// The handle of the thread; [`Scrub::stop`] ends it.
#[derive(Debug)]
pub struct Scrub {
    /// `None` if the scrub is off.
    thread: Option<StoppableThread>,
}

impl Scrub {
    /// Starts the thread, unless the scrub is off. `last_pass` is set to the end of each pass;
    /// `tasks` reports a panic.
    pub fn start(
        options: ScrubOptions,
        table: Arc<Table>,
        clock: Arc<dyn Clock>,
        ask: Ask,
        last_pass: Gauge,
        tasks: &Tasks,
    ) -> io::Result<Self> {
        if options.bytes_per_second == 0 {
            return Ok(Self { thread: None });
        }
        let run = move |signal| Passes { options, table, clock, ask, last_pass, signal }.run();
        Ok(Self { thread: Some(StoppableThread::start(tasks, "scrub", run)?) })
    }

    pub fn stop(self) {
        if let Some(thread) = self.thread {
            thread.stop();
        }
    }
}

struct Passes {
    options: ScrubOptions,
    table: Arc<Table>,
    clock: Arc<dyn Clock>,
    ask: Ask,
    /// The end of the last pass, in seconds since 1970.
    last_pass: Gauge,
    signal: StopSignal,
}

impl Passes {
    fn run(self) {
        while self.pass().is_ok() {}
    }

    fn pass(&self) -> Result<(), Stop> {
        let began = self.clock.now();
        let mut partitions = self.table.online();
        partitions.sort_unstable_by_key(|partition| partition.at());
        let mut unconfirmed = Unconfirmed::new();
        for partition in partitions {
            self.scrub(&partition, None, &mut unconfirmed)?;
        }
        let wall_ms = u64::try_from(self.clock.wall().get()).unwrap_or_default();
        self.last_pass.set(Duration::from_millis(wall_ms));
        let left = || self.options.interval.saturating_sub(self.clock.now().since(began));
        let mut pause = FIRST_PAUSE;
        while !unconfirmed.is_empty() && pause < left() {
            self.signal.wait(pause)?;
            unconfirmed = self.ask_again(&unconfirmed, pause >= PATIENCE)?;
            pause = pause.saturating_mul(2).min(PAUSE_MAX);
        }
        self.signal.wait(left())
    }

    fn ask_again(&self, earlier: &Unconfirmed, warns: bool) -> Result<Unconfirmed, Stop> {
        let mut unconfirmed = Unconfirmed::new();
        for partition in self.table.online() {
            let Some(&from) = earlier.get(&partition.at()) else { continue };
            self.scrub(&partition, Some(from), &mut unconfirmed)?;
            if warns && unconfirmed.contains_key(&partition.at()) {
                let is_new = partition.is_new_fault("scrub", &"unconfirmed batches");
                thalweg_base::warn_or_debug!(is_new, %partition, "no other replica confirms the batches that the checksum list lacks; see `thalweg cluster check`");
            }
        }
        Ok(unconfirmed)
    }

    /// Checks one log from `place` on, or from its start, and notes its first unconfirmed segment.
    fn scrub(
        &self,
        partition: &Partition,
        mut place: Option<ScrubPosition>,
        unconfirmed: &mut Unconfirmed,
    ) -> Result<(), Stop> {
        let has_logged = Cell::new(false);
        let ask = |from: Offset| {
            let others = (self.ask)(partition.at(), from);
            if others.records.is_empty() && !others.is_incomplete && !has_logged.replace(true) {
                // This is usual after an upgrade or a crash, so it is no warning.
                tracing::info!(
                    %partition, %from,
                    "misplaced batches cannot be ruled out: neither the checksum list nor another \
                     replica has these batches, so only their own checksums are checked"
                );
            }
            others
        };
        let rate = self.options.bytes_per_second;
        let piece_bytes = (rate / 4).clamp(1, PIECE_BYTES_MAX);
        // Records that are appended meanwhile must not keep the scrub from the other logs.
        let mut bytes_left = partition.reader().bytes_on_disk();
        let mut disputed = None;
        loop {
            let done = match partition.reader().scrub_with(place, piece_bytes, &ask) {
                Ok(done) => done,
                Err(error) => {
                    let is_new = partition.is_new_fault("scrub", &error);
                    thalweg_base::warn_or_debug!(is_new, %partition, %error, "cannot be scrubbed; tried again in the next pass");
                    return Ok(());
                }
            };
            partition.directory().metrics().scrubbed_bytes.increment(done.bytes);
            partition.repair_state().note_vote(done.is_outvoted);
            disputed = disputed.or(done.disputed);
            partition.report_new_damage();
            if let Some(segment) = done.unconfirmed {
                unconfirmed.entry(partition.at()).or_insert(segment);
            }
            let next = done.next;
            self.signal.wait(time_at_rate(done.bytes, rate))?;
            bytes_left = bytes_left.saturating_sub(done.bytes);
            if next.is_none() || bytes_left == 0 {
                partition.repair_state().set_disputed(disputed);
                return Ok(());
            }
            place = next;
        }
    }
}
