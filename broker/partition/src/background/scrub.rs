//! The thread that slowly checks all synced records for damage, so that it is found before a reader
//! needs the records.
//!
//! One pass checks every partition, with a common limit on bytes per second for all log
//! directories. Damage is logged, counted and then repaired (`replication/healer.rs`). Appends
//! never wait for it.
//!
//! After a start, the scrub finishes the log of its stored [`ScrubBookmark`], and its passes begin
//! with the next log. So every log gets its turn, however often the broker restarts. The first pass
//! begins at once, because a restart forgets the damage that was found.
//!
//! Batches that a segment's checksum list lacks are compared with those of the other replicas. The
//! segment is *unconfirmed* until that succeeds, and is tried again between two passes.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use metrics::Gauge;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_runtime::{Clock, Monotonic, Tasks};
use thalweg_storage::{OtherReplicas, ScrubBookmark, ScrubPosition};

use super::stoppable::{StopSignal, StoppableThread, StoppedByBroker};
use super::throttle::Throttle;
use crate::driver::partition::Partition;
use crate::driver::table::PartitionTable;

/// Maximum number of bytes of one read.
const PIECE_BYTES_MAX: u64 = 1024 * 1024;

/// The shortest time between two writes of the bookmark.
const BOOKMARK_INTERVAL: Duration = Duration::from_secs(1);

/// The first pause before the other replicas are asked again. It doubles each time.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_mins(30);

/// From this pause on, unconfirmed batches are logged.
const LOG_AFTER: Duration = Duration::from_mins(1);

/// Asks the other replicas of a partition for their batches from an offset on. Blocks.
type Ask = Box<dyn Fn(TopicPartition, Offset) -> OtherReplicas + Send>;

/// The first unconfirmed segment of each partition.
type Unconfirmed = BTreeMap<TopicPartition, ScrubPosition>;

/// The settings of the scrub.
#[derive(Clone, Debug)]
pub struct ScrubOptions {
    /// Limits the speed, or turns the scrub off.
    pub throttle: Arc<Throttle>,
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
        table: Arc<PartitionTable>,
        clock: Arc<dyn Clock>,
        ask: Ask,
        last_pass: Gauge,
        tasks: &Tasks,
    ) -> io::Result<Self> {
        if options.throttle.is_off() {
            return Ok(Self { thread: None });
        }
        let stored = Cell::new((None, clock.now().plus(BOOKMARK_INTERVAL)));
        let run =
            move |signal| Passes { options, table, clock, ask, last_pass, signal, stored }.run();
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
    table: Arc<PartitionTable>,
    clock: Arc<dyn Clock>,
    ask: Ask,
    /// The end of the last pass, in seconds since 1970.
    last_pass: Gauge,
    signal: StopSignal,
    /// The bookmark that was written last, and the time before which no other is written.
    stored: Cell<(Option<ScrubBookmark>, Monotonic)>,
}

impl Passes {
    fn run(self) {
        let mut directories = self.table.directories().iter();
        let bookmark = directories.find_map(|directory| directory.dir().scrub_bookmark());
        if let Some(ScrubBookmark { partition, segment }) = bookmark {
            let from = Some(ScrubPosition::start_of(segment));
            // The pass ends with this log, and finds its unconfirmed segments again.
            if self.advance(partition, from, &mut Unconfirmed::new()).is_err() {
                return;
            }
        }
        while self.pass(bookmark.map(|it| it.partition)).is_ok() {}
    }

    /// Checks all logs in a circle, which ends with `last`. Then waits for the next pass.
    fn pass(&self, last: Option<TopicPartition>) -> Result<(), StoppedByBroker> {
        let began = self.clock.now();
        // Keep only ids. A pass may take days, and a deleted partition would keep its files on the
        // disk meanwhile.
        let mut logs: Vec<_> =
            self.table.online().iter().map(|partition| partition.topic_partition()).collect();
        logs.sort_unstable_by_key(|log| (Some(*log) <= last, *log));
        let mut unconfirmed = Unconfirmed::new();
        for log in logs {
            self.advance(log, None, &mut unconfirmed)?;
        }
        let wall_ms = u64::try_from(self.clock.wall().get()).unwrap_or_default();
        self.last_pass.set(Duration::from_millis(wall_ms));
        let left = || self.options.interval.saturating_sub(self.clock.now().since(began));
        let mut pause = FIRST_PAUSE;
        while !unconfirmed.is_empty() && pause < left() {
            self.idle(pause)?;
            unconfirmed = self.ask_again(&unconfirmed, pause >= LOG_AFTER)?;
            pause = pause.saturating_mul(2).min(PAUSE_MAX);
        }
        self.idle(left())
    }

    fn idle(&self, duration: Duration) -> Result<(), StoppedByBroker> {
        self.options.throttle.idle(duration, |pause| self.signal.wait(pause))
    }

    /// Checks one log of a pass, unless it has gone, and moves the bookmark along.
    fn advance(
        &self,
        log: TopicPartition,
        from: Option<ScrubPosition>,
        unconfirmed: &mut Unconfirmed,
    ) -> Result<(), StoppedByBroker> {
        let partition = self.table.get(log).ok().filter(|it| it.offline_reason().is_none());
        let Some(partition) = partition else { return Ok(()) };
        let move_bookmark = |segment| self.store(ScrubBookmark { partition: log, segment });
        self.scrub(&partition, from, unconfirmed, &move_bookmark)
    }

    /// Writes to every directory, because any of them may be missing at the next start.
    fn store(&self, bookmark: ScrubBookmark) {
        let (stored, next_write) = self.stored.get();
        let now = self.clock.now();
        if stored == Some(bookmark) || now < next_write {
            return;
        }
        self.stored.set((Some(bookmark), now.plus(BOOKMARK_INTERVAL)));
        let directories = self.table.directories().iter();
        for directory in directories.filter(|it| !it.dir().is_offline() && !it.hangs()) {
            if let Err(error) = directory.dir().write_scrub_bookmark(bookmark) {
                tracing::debug!(%error, "the position of the scrub could not be stored");
            }
        }
    }

    fn ask_again(
        &self,
        earlier: &Unconfirmed,
        warns: bool,
    ) -> Result<Unconfirmed, StoppedByBroker> {
        let mut unconfirmed = Unconfirmed::new();
        for partition in self.table.online() {
            let Some(&from) = earlier.get(&partition.topic_partition()) else { continue };
            self.scrub(&partition, Some(from), &mut unconfirmed, &|_| ())?;
            if warns && unconfirmed.contains_key(&partition.topic_partition()) {
                let is_new = partition.is_new_fault("scrub", &"unconfirmed batches");
                thalweg_runtime::warn_or_debug!(is_new, %partition, "no other replica confirms the batches that the checksum list lacks; see `thalweg cluster check`");
            }
        }
        Ok(unconfirmed)
    }

    /// Checks one log from `place` on, or from its start, and notes its first unconfirmed segment.
    /// `before_piece` gets the base offset of the segment.
    fn scrub(
        &self,
        partition: &Partition,
        mut place: Option<ScrubPosition>,
        unconfirmed: &mut Unconfirmed,
        before_piece: &dyn Fn(Offset),
    ) -> Result<(), StoppedByBroker> {
        let has_logged = Cell::new(false);
        let ask = |from: Offset| {
            let others = (self.ask)(partition.topic_partition(), from);
            if others.records.is_empty() && !others.is_incomplete && !has_logged.replace(true) {
                // This is usual after an upgrade or a crash, so it is no warning.
                tracing::info!(
                    %partition, %from,
                    "the scrub checks only the batches' own checksums: the checksum list lacks \
                     them, as is usual after a crash or an upgrade, and no other replica has them"
                );
            }
            others
        };
        let throttle = &self.options.throttle;
        let piece_bytes = (throttle.bytes_per_second() / 4).clamp(1, PIECE_BYTES_MAX);
        // Records that are appended meanwhile must not keep the scrub from the other logs.
        let mut bytes_left = partition.reader().bytes_on_disk();
        let mut disputed = None;
        loop {
            before_piece(place.map_or(Offset::ZERO, |place| place.segment()));
            let done = match partition.reader().scrub_with(place, piece_bytes, &ask) {
                Ok(done) => done,
                Err(error) => {
                    let is_new = partition.is_new_fault("scrub", &error);
                    thalweg_runtime::warn_or_debug!(is_new, %partition, %error, "cannot be scrubbed; tried again in the next pass");
                    return Ok(());
                }
            };
            partition.directory().metrics().scrubbed_bytes.increment(done.bytes);
            partition.repair_state().note_vote(done.is_outvoted);
            disputed = disputed.or(done.disputed);
            partition.report_new_damage();
            if let Some(segment) = done.unconfirmed {
                unconfirmed.entry(partition.topic_partition()).or_insert(segment);
            }
            let next = done.next;
            throttle.add_done(done.bytes);
            self.signal.wait(throttle.spend(done.bytes, self.clock.now()))?;
            bytes_left = bytes_left.saturating_sub(done.bytes);
            if next.is_none() || bytes_left == 0 {
                partition.repair_state().set_disputed(disputed);
                return Ok(());
            }
            place = next;
        }
    }
}
