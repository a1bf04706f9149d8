//! Readers: each has its own connection and its share of the partitions, and decodes every record.
//!
//! `read_once` reads existing records, and can verify their hash chains. `follow` runs beside the
//! writers, and measures latency by the [stamp](super::source) of each value, whose time counts
//! from `base`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thalweg_client::{ConsumeError, ConsumedBatch, Consumer, Offset, StartAt};
use thalweg_command::runtime::spawn;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use tokio::sync::watch;

use super::arrivals::Arrivals;
use super::chain::Checker;
use super::latency::Latencies;
use super::number::wide;
use super::outcome::Errors;
use super::plan::{Limit, Plan};
use super::stamp::Stamp;
use super::target::Target;

/// This many consecutive errors end a reader.
const FAILURES_MAX: u32 = 16;

#[derive(Clone, Debug)]
pub(super) enum Start {
    Beginning,
    /// By partition.
    Offsets(Arc<[Offset]>),
}

/// The result of one reader, or of several.
#[derive(Clone, Debug)]
pub(super) struct ReadOutcome {
    pub(super) records: u64,
    pub(super) bytes: u64,
    pub(super) time: Duration,
    /// The wait for each batch.
    pub(super) waits: Latencies,
    /// From sending a measured record until a reader has it.
    pub(super) arrivals: Latencies,
    pub(super) errors: Errors,
    pub(super) checker: Checker,
    consecutive_failures: u32,
}

impl ReadOutcome {
    pub(super) fn new() -> Self {
        Self {
            records: 0,
            bytes: 0,
            time: Duration::ZERO,
            waits: Latencies::new(),
            arrivals: Latencies::new(),
            errors: Errors::default(),
            checker: Checker::default(),
            consecutive_failures: 0,
        }
    }

    /// Adds the result of a concurrent reader.
    pub(super) fn add(&mut self, other: Self) {
        self.records += other.records;
        self.bytes += other.bytes;
        self.time = self.time.max(other.time);
        self.waits.add(&other.waits);
        self.arrivals.add(&other.arrivals);
        self.errors.add(other.errors);
        self.checker.add(other.checker);
    }

    fn failed(&mut self, error: &ConsumeError) {
        self.errors.read_failed(error);
        self.consecutive_failures += 1;
    }

    /// Decodes at most `left` records of a batch.
    fn read(&mut self, batch: &ConsumedBatch, checks: bool, left: u64) -> Result<(), ConsumeError> {
        let partition = batch.partition.get();
        let records = batch.records()?;
        let before = self.records;
        for record in &records {
            if self.records - before == left {
                break;
            }
            let value = record?.value.unwrap_or_default();
            self.records += 1;
            self.bytes += wide(value.len());
            if checks {
                self.checker.check(partition, value);
            }
        }
        self.consecutive_failures = 0;
        Ok(())
    }

    /// Decodes the records of this run in a batch, and measures when they arrived.
    fn read_stamped(
        &mut self,
        batch: &ConsumedBatch,
        base: Started,
        arrivals: &Arrivals,
    ) -> Result<(), ConsumeError> {
        let records = batch.records()?;
        let before = self.records;
        for record in &records {
            let value = record?.value.unwrap_or_default();
            let Some(stamp) = Stamp::read(value) else { continue };
            self.records += 1;
            self.bytes += wide(value.len());
            if !stamp.sent.is_zero() {
                self.arrivals.record(base.elapsed().saturating_sub(stamp.sent));
            }
            arrivals.add_for_writer(stamp.writer);
        }
        arrivals.add(self.records - before);
        self.consecutive_failures = 0;
        Ok(())
    }
}

/// The consumer of reader `index`, with every `plan.consumers`th partition.
pub(super) async fn consumer(
    plan: &Plan,
    target: &Target,
    index: usize,
    start: &Start,
    stop_at_end: bool,
) -> Result<Consumer, Failure> {
    let readers = plan.consumers;
    let own =
        (0..plan.partitions).zip(0_usize..).filter(|(_, position)| position % readers == index);
    let assigned = own.map(|(partition, position)| {
        let start = match start {
            Start::Beginning => StartAt::Earliest,
            Start::Offsets(offsets) => {
                StartAt::Offset(offsets.get(position).copied().unwrap_or(Offset::ZERO))
            }
        };
        (plan.topic.as_str(), partition, start)
    });
    let builder = target.client()?.consumer().assign(assigned);
    let builder = if stop_at_end { builder.stop_at_end() } else { builder };
    Ok(builder.build().await?)
}

/// One pass of all readers over the partitions.
#[derive(Clone)]
pub(super) struct Pass {
    pub(super) start: Start,
    pub(super) limit: Limit,
    /// Whether to check the hash chains.
    pub(super) checks: bool,
    /// Records read so far by all readers; the progress line shows it.
    pub(super) counted: Arc<AtomicU64>,
}

/// Reads to the present log end offsets, or to the limit.
pub(super) async fn read_once(
    plan: &Plan,
    target: &Target,
    pass: &Pass,
) -> Result<ReadOutcome, Failure> {
    let started = Started::now();
    let limit = pass.counted.load(Ordering::Relaxed).saturating_add(pass.limit.records);
    let mut readers = Vec::new();
    for index in 0..plan.consumers {
        let consumer = consumer(plan, target, index, &pass.start, true).await?;
        readers.push(spawn(read(consumer, pass.clone(), limit, started)));
    }
    let mut outcome = ReadOutcome::new();
    for reader in readers {
        let ended = reader.await;
        outcome.add(
            ended.map_err(|error| Failure::failed(format!("a reader ended too early: {error}")))?,
        );
    }
    Ok(outcome)
}

async fn read(mut consumer: Consumer, pass: Pass, limit: u64, started: Started) -> ReadOutcome {
    let mut outcome = ReadOutcome::new();
    loop {
        let requested = started.elapsed();
        let left = limit.saturating_sub(pass.counted.load(Ordering::Relaxed));
        let is_over = left == 0 || requested >= pass.limit.time;
        if is_over || outcome.consecutive_failures >= FAILURES_MAX {
            break;
        }
        let Some(batch) = consumer.next_batch().await else { break };
        outcome.waits.record(started.elapsed().saturating_sub(requested));
        let before = outcome.records;
        if let Err(error) = batch.and_then(|batch| outcome.read(&batch, pass.checks, left)) {
            outcome.failed(&error);
        }
        pass.counted.fetch_add(outcome.records - before, Ordering::Relaxed);
    }
    outcome.time = started.elapsed();
    outcome
}

/// Reads until the sender of `stop` is dropped, and counts the arrivals.
pub(super) async fn follow(
    mut consumer: Consumer,
    started: Started,
    base: Started,
    arrivals: Arc<Arrivals>,
    mut stop: watch::Receiver<bool>,
) -> (Consumer, ReadOutcome) {
    let mut outcome = ReadOutcome::new();
    while outcome.consecutive_failures < FAILURES_MAX {
        let batch = tokio::select! {
            batch = consumer.next_batch() => batch,
            _ = stop.changed() => break,
        };
        let Some(batch) = batch else { break };
        match batch.and_then(|batch| outcome.read_stamped(&batch, base, &arrivals)) {
            Ok(()) => outcome.time = started.elapsed(),
            Err(error) => outcome.failed(&error),
        }
    }
    (consumer, outcome)
}
