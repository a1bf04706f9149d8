//! The producers of a benchmark. Each sends at full speed, at a fixed rate, or one record at a
//! time, until its limit of records or time.
//!
//! Only some records, the *samples*, have their latency measured. If the run has readers or is
//! verified, each value begins with a [stamp](super::source). Its time is zero in a record that is
//! no sample.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thalweg_client::{Producer, SendError};
use thalweg_command::runtime::spawn;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use tokio::runtime::Handle;

use super::arrivals::{ArrivalWaiter, Arrivals};
use super::chain::WrittenChain;
use super::collect::{Samples, collect};
use super::number::wide;
use super::outcome::{Errors, WorkloadOutcome};
use super::payload::Payload;
use super::plan::{Limit, Plan};
use super::schedule::{Schedule, wait_until};
use super::source::RecordGenerator;
use super::target::Target;
use crate::system::disable_timer_slack;

/// This many consecutive failures end a writer.
const FAILURES_MAX: u32 = 16;

const DELIVERY_TIME_MAX: Duration = Duration::from_secs(30);

/// All writers of a run, for warm-up and measurement.
pub(super) struct Writers {
    writers: Vec<Writer>,
    sent: Arc<AtomicU64>,
}

struct Writer {
    index: usize,
    producer: Producer,
    source: RecordGenerator,
    record_bytes: u64,
    sample_every: u64,
    send_many: u64,
    schedule: Option<Schedule>,
    one_at_a_time: bool,
    /// Set if the writer waits until a reader has each record.
    arrivals: Option<ArrivalWaiter>,
    /// The time that stamps count from, the same in warm-up and measurement.
    base: Started,
    /// Shared by all writers, for the progress line.
    sent: Arc<AtomicU64>,
}

impl Writers {
    pub(super) async fn new(
        plan: &Plan,
        target: &Target,
        payload: &Payload,
        arrivals: Option<&Arrivals>,
        base: Started,
    ) -> Result<Self, Failure> {
        let sent = Arc::new(AtomicU64::new(0));
        let mut writers = Vec::new();
        for index in 0..plan.producers {
            let schedule = |rate| Schedule::new(rate, wide(index), wide(plan.producers));
            writers.push(Writer {
                index,
                producer: producer(plan, target).await?,
                source: RecordGenerator::new(plan, payload, index),
                record_bytes: wide(plan.record_bytes),
                sample_every: plan.sample_every(),
                send_many: plan.send_many,
                schedule: plan.rate.map(schedule),
                one_at_a_time: plan.one_at_a_time,
                arrivals: arrivals.and_then(|arrivals| arrivals.waiter(index)),
                base,
                sent: Arc::clone(&sent),
            });
        }
        Ok(Self { writers, sent })
    }

    /// The number of sent records, for the progress line.
    pub(super) fn sent(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.sent)
    }

    /// The ends of all chains.
    pub(super) fn ends(&self) -> Vec<WrittenChain> {
        self.writers.iter().flat_map(|writer| writer.source.ends()).collect()
    }

    /// Writes until the limit, then waits for all acknowledgements.
    pub(super) async fn run(&mut self, limit: Limit) -> Result<WorkloadOutcome, Failure> {
        let started = Started::now();
        let writers = wide(self.writers.len());
        let mut tasks = Vec::new();
        for writer in std::mem::take(&mut self.writers) {
            let limit = limit.part(wide(writer.index), writers);
            tasks.push(spawn(writer.run(limit, started)));
        }
        let mut outcome = WorkloadOutcome::new();
        for task in tasks {
            let ended = task.await;
            let (writer, part) = ended
                .map_err(|error| Failure::failed(format!("a writer ended too early: {error}")))?;
            outcome.add(part);
            self.writers.push(writer);
        }
        Ok(outcome)
    }
}

async fn producer(plan: &Plan, target: &Target) -> Result<Producer, Failure> {
    let mut builder = target
        .client()?
        .producer()
        // The records of a cancelled run must not load the next run.
        .discard_on_drop()
        .acks(plan.acks)
        .compression(plan.compression)
        .batch_bytes(plan.batch_bytes)
        .send_timeout(plan.timeout)
        .delivery_timeout(DELIVERY_TIME_MAX);
    if let Some(linger) = plan.linger {
        builder = builder.linger(linger);
    }
    Ok(builder.build().await?)
}

/// The counts of one writer.
struct Tally {
    sent: u64,
    errors: Errors,
    consecutive_failures: u32,
}

impl Tally {
    const fn is_over(&self, limit: Limit) -> bool {
        self.sent >= limit.records || self.consecutive_failures >= FAILURES_MAX
    }

    fn failed(&mut self, error: &SendError) {
        self.errors.send_failed(error);
        self.consecutive_failures += 1;
    }

    const fn sent(&mut self, records: u64) {
        self.sent += records;
        self.consecutive_failures = 0;
    }
}

impl Writer {
    async fn run(mut self, limit: Limit, started: Started) -> (Self, WorkloadOutcome) {
        let (samples, collecting) = collect(started);
        let mut outcome = WorkloadOutcome::new();
        let mut tally = Tally { sent: 0, errors: Errors::default(), consecutive_failures: 0 };
        if self.one_at_a_time {
            self.write_one_by_one(limit, started, &mut tally, &mut outcome).await;
        } else if let Some(schedule) = self.schedule {
            (self, tally) = self.write_at_rate(limit, started, schedule, &samples, tally).await;
        } else {
            self.write_at_full_speed(limit, started, &samples, &mut tally).await;
        }
        drop(samples);
        let flushed = self.producer.flush().await;
        outcome.time = started.elapsed();
        if let Err(error) = &flushed {
            outcome.undelivered = error.records_failed;
            tally.errors.delivery_failed(error);
        }
        outcome.records = tally.sent.saturating_sub(outcome.undelivered);
        outcome.bytes = outcome.records * self.record_bytes;
        outcome.errors = tally.errors;
        if let Ok(latencies) = collecting.await {
            outcome.latencies.add(&latencies);
        }
        (self, outcome)
    }

    /// Measures a sample of the records, and yields to other tasks with each sample.
    async fn write_at_full_speed(
        &mut self,
        limit: Limit,
        started: Started,
        samples: &Samples,
        tally: &mut Tally,
    ) {
        let stamps_from = self.stamps_from(started);
        let mut next_sample = 0;
        while !tally.is_over(limit) {
            if tally.sent < next_sample && self.send_many > 1 {
                self.send_many(next_sample.min(limit.records) - tally.sent, tally).await;
                continue;
            }
            if tally.sent < next_sample {
                match self.producer.send(self.source.record(Duration::ZERO)).await {
                    Ok(receipt) => {
                        drop(receipt);
                        tally.sent(1);
                    }
                    Err(error) => tally.failed(&error),
                }
                continue;
            }
            let since = started.elapsed();
            if since >= limit.time {
                break;
            }
            match self.producer.send(self.source.record(stamps_from + since)).await {
                Ok(receipt) => {
                    tally.sent(1);
                    drop(samples.send((since, receipt)).await);
                }
                Err(error) => tally.failed(&error),
            }
            // A random distance, so that samples are taken at all positions in a batch.
            next_sample = tally.sent + fastrand::u64(0..2 * self.sample_every);
            // Count the records up to the next sample in advance, so that they need no atomic
            // operation.
            self.sent.fetch_add(next_sample - tally.sent + 1, Ordering::Relaxed);
            tokio::task::yield_now().await;
        }
    }

    /// Sends at most `left` records in one call.
    async fn send_many(&mut self, left: u64, tally: &mut Tally) {
        let count = usize::try_from(left.min(self.send_many)).unwrap_or(usize::MAX);
        match self.producer.send_all(self.source.records(count)).await {
            Ok(receipts) => tally.sent(receipts.records()),
            Err(refusal) => {
                tally.sent += refusal.receipts.records();
                tally.failed(&refusal.error);
            }
        }
    }

    /// Waits for each acknowledgement, and for the schedule if there is one.
    async fn write_one_by_one(
        &mut self,
        limit: Limit,
        started: Started,
        tally: &mut Tally,
        outcome: &mut WorkloadOutcome,
    ) {
        let stamps_from = self.stamps_from(started);
        while !tally.is_over(limit) {
            let since = match self.schedule {
                None => started.elapsed(),
                Some(schedule) => {
                    let due = schedule.due(tally.sent);
                    let early = due.saturating_sub(started.elapsed());
                    if !early.is_zero() {
                        tokio::time::sleep(early).await;
                    }
                    due
                }
            };
            if since >= limit.time {
                break;
            }
            let sent = self.producer.send(self.source.record(stamps_from + since)).await;
            let acknowledged = match sent {
                Ok(receipt) => receipt.await,
                Err(error) => {
                    tally.failed(&error);
                    continue;
                }
            };
            tally.sent(1);
            self.sent.fetch_add(1, Ordering::Relaxed);
            // The final flush reports failed ones.
            if acknowledged.is_ok() {
                outcome.latencies.record(started.elapsed().saturating_sub(since));
                if let Some(arrivals) = &mut self.arrivals {
                    arrivals.next().await;
                }
            }
        }
    }

    /// Sends each record when it is due. Uses a blocking thread, because Tokio's timers are only
    /// precise to a millisecond.
    async fn write_at_rate(
        mut self,
        limit: Limit,
        started: Started,
        schedule: Schedule,
        samples: &Samples,
        mut tally: Tally,
    ) -> (Self, Tally) {
        let samples = samples.clone();
        let runtime = Handle::current();
        let writing = tokio::task::spawn_blocking(move || {
            disable_timer_slack();
            let stamps_from = self.stamps_from(started);
            while !tally.is_over(limit) {
                let due = schedule.due(tally.sent);
                if due >= limit.time {
                    break;
                }
                wait_until(started, due);
                self.send_from_thread(&runtime, (due, stamps_from), &samples, &mut tally);
            }
            (self, tally)
        });
        match writing.await {
            Ok(done) => done,
            Err(error) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                // The task was cancelled because the runtime is shutting down, which will drop this
                // task as well.
                Err(_) => std::future::pending().await,
            },
        }
    }

    fn send_from_thread(
        &mut self,
        runtime: &Handle,
        (due, stamps_from): (Duration, Duration),
        samples: &Samples,
        tally: &mut Tally,
    ) {
        let is_sample = tally.sent.is_multiple_of(self.sample_every);
        let stamp = if is_sample { stamps_from + due } else { Duration::ZERO };
        let record = self.source.record(stamp);
        let sent = match self.producer.try_send(&record) {
            Ok(Some(receipt)) => Ok(receipt),
            Ok(None) => runtime.block_on(self.producer.send(record)),
            Err(error) => Err(error),
        };
        match sent {
            Ok(receipt) => {
                tally.sent(1);
                self.sent.fetch_add(1, Ordering::Relaxed);
                if is_sample {
                    drop(samples.blocking_send((due, receipt)));
                }
            }
            Err(error) => tally.failed(&error),
        }
    }

    /// The time from `base` until `started`. Adding it turns a time within the warm-up or the
    /// measurement into the time of a stamp.
    fn stamps_from(&self, started: Started) -> Duration {
        self.base.elapsed().saturating_sub(started.elapsed())
    }
}
