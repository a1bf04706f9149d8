//! The thread that builds the key indexes of all replicas, so that a search by key need not scan.
//! It also completes their zone maps, which do the same for a search by time.
//!
//! Owns the order of the logs; `storage` does the work of a step, and knows which work is due, also
//! after a restart. Appends and searches never wait for an index: a search scans the records that
//! no index covers.
//!
//! A round offers a step to every log, and then further steps in turn to the logs that had work. So
//! a long backlog does not hold up the other logs, and an idle log costs one check in memory for
//! each round.
//!
//! Indexing pauses in a directory that is read-only or offline, or whose disk hangs. A log whose
//! step has failed is tried again after 30 intervals.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::TopicPartition;
use thalweg_runtime::{Clock, Monotonic, Tasks, set_thread_niceness};
use thalweg_storage::{KeyIndexOptions, KeyIndexStep};

use super::stoppable::{StopSignal, StoppableThread, StoppedByBroker};
use super::throttle::Throttle;
use crate::driver::table::PartitionTable;

/// The number of intervals for which a log is left out after a failed step.
const RETRY_AFTER_INTERVALS: u32 = 30;

/// The number of intervals without an append after which the rest of an active segment is indexed.
const QUIET_AFTER_INTERVALS: u32 = 6;

/// The thread's priority. It is not the lowest, because a truncation may wait for a lock that the
/// thread holds.
const NICENESS: i32 = 10;

/// The settings of the key indexer.
#[derive(Clone, Debug)]
pub struct KeyIndexerOptions {
    /// Limits the reads in all log directories together, or turns the indexer off.
    pub throttle: Arc<Throttle>,
    /// The time between the starts of two rounds.
    pub interval: Duration,
}

/// The handle of the thread; [`KeyIndexer::stop`] ends it.
#[derive(Debug)]
pub struct KeyIndexer {
    /// `None` if the indexer is off.
    thread: Option<StoppableThread>,
}

impl KeyIndexer {
    /// Starts the thread, unless the indexer is off. `tasks` reports a panic.
    pub fn start(
        options: KeyIndexerOptions,
        table: Arc<PartitionTable>,
        clock: Arc<dyn Clock>,
        tasks: &Tasks,
    ) -> io::Result<Self> {
        if options.throttle.is_off() {
            return Ok(Self { thread: None });
        }
        let index = KeyIndexOptions::default();
        let retry_at = HashMap::new();
        let run = move |signal| Rounds { options, index, table, clock, signal, retry_at }.run();
        Ok(Self { thread: Some(StoppableThread::start(tasks, "key indexer", run)?) })
    }

    /// Ends the thread after its current step.
    pub fn stop(self) {
        if let Some(thread) = self.thread {
            thread.stop();
        }
    }
}

struct Rounds {
    options: KeyIndexerOptions,
    index: KeyIndexOptions,
    table: Arc<PartitionTable>,
    clock: Arc<dyn Clock>,
    signal: StopSignal,
    /// The logs whose last step has failed.
    retry_at: HashMap<TopicPartition, Monotonic>,
}

impl Rounds {
    fn run(mut self) {
        if let Err(error) = set_thread_niceness(NICENESS) {
            tracing::debug!(%error, "the priority of the key indexer could not be lowered");
        }
        // The first round waits too, so that it does not compete with the start of the broker.
        let mut next = self.clock.now().plus(self.options.interval);
        while self.idle_until(next).is_ok() {
            next = self.clock.now().plus(self.options.interval);
            if self.round(next).is_err() {
                return;
            }
        }
    }

    fn idle_until(&self, time: Monotonic) -> Result<(), StoppedByBroker> {
        self.options.throttle.idle(time.since(self.clock.now()), |pause| self.signal.wait(pause))
    }

    /// Works until no log has work left, or until a turn ends after `end`.
    fn round(&mut self, end: Monotonic) -> Result<(), StoppedByBroker> {
        let now = self.clock.now();
        let quiet_ms = self.options.interval.saturating_mul(QUIET_AFTER_INTERVALS).as_millis();
        self.index.quiet_since = i64::try_from(quiet_ms).ok().map(|ms| self.clock.wall().plus(-ms));
        self.retry_at.retain(|_, retry_at| *retry_at > now);
        // Keep only ids. A turn may be long, and a deleted partition would keep its files on the
        // disk meanwhile.
        let mut due: Vec<_> =
            self.table.online().iter().map(|partition| partition.topic_partition()).collect();
        due.retain(|topic_partition| !self.retry_at.contains_key(topic_partition));
        loop {
            due = self.turn(due)?;
            if due.is_empty() || self.clock.now() >= end {
                return Ok(());
            }
        }
    }

    /// Offers one step to each log, and returns the logs that may have more work.
    fn turn(&mut self, logs: Vec<TopicPartition>) -> Result<Vec<TopicPartition>, StoppedByBroker> {
        let mut due = Vec::new();
        for topic_partition in logs {
            let Some(bytes_read) = self.step(topic_partition) else { continue };
            if !self.retry_at.contains_key(&topic_partition) {
                due.push(topic_partition);
            }
            self.signal.wait(self.options.throttle.spend(bytes_read, self.clock.now()))?;
        }
        Ok(due)
    }

    /// Returns the bytes that count against the limit; `None` if the log has no work, or its disk
    /// has no space.
    fn step(&mut self, topic_partition: TopicPartition) -> Option<u64> {
        let partition = self.table.get(topic_partition).ok()?;
        if partition.offline_reason().is_some() || partition.directory().hangs() {
            return None;
        }
        let metrics = partition.directory().metrics();
        let reader = partition.reader();
        // Times come first: their work is rare, and the keys of a busy log may never be finished.
        let step = match reader.index_times(&self.index) {
            Ok(KeyIndexStep::Idle) => {
                let step = reader.index_keys(partition.high_watermark(), &self.index);
                if let Ok(KeyIndexStep::Worked { bytes_read }) = step {
                    metrics.key_index_read_bytes.increment(bytes_read);
                }
                step
            }
            step => step,
        };
        match step {
            Ok(KeyIndexStep::Idle | KeyIndexStep::Paused) => None,
            Ok(KeyIndexStep::Worked { bytes_read }) => Some(bytes_read),
            Err(_) if partition.is_deleted() => None,
            Err(error) => {
                let retry_after = self.options.interval.saturating_mul(RETRY_AFTER_INTERVALS);
                self.retry_at.insert(topic_partition, self.clock.now().plus(retry_after));
                metrics.key_index_failures.increment(1);
                let is_new = partition.is_new_fault("indexing", &error);
                thalweg_runtime::warn_or_debug!(is_new, %partition, %error, ?retry_after, "keys or times cannot be indexed; searches scan these records");
                // The step may have failed after all of its reads.
                Some(self.index.run_bytes)
            }
        }
    }
}
