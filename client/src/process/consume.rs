//! Processes the records of a consumer: back-pressure, revocations and the stop.
//!
//! The consumer is read even while all handlers are busy, so that no partition waits behind the
//! records of another one, and group events arrive. Only memory pauses a partition.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use thalweg_protocol::Offset;
use tokio::time::{Sleep, sleep};

use super::backlog::Order;
use super::builder::Process;
use super::calls::{HandlerResult, TimeSlice};
use super::error::{HandlerError, ProcessError};
use super::failure::letter_producer;
use super::runner::{HandlerRunner, RunnerOptions};
use super::stop::StopSignal;
use crate::consumer::{ConsumedRecord, Consumer, ConsumerProgress, Event, GroupEvent};
use crate::error::{ConfigError, ConsumeError};

/// Records of a drained partition start only during the drain timeout divided by this, so that
/// they have time to end.
const STARTING_SHARE: u32 = 3;

impl Consumer {
    /// Runs a handler for each record, and commits the finished records.
    ///
    /// ```no_run
    /// # async fn bill(_: &thalweg_client::ConsumedRecord) -> std::io::Result<()> { Ok(()) }
    /// # async fn example(client: thalweg_client::Client)
    /// #     -> Result<(), Box<dyn std::error::Error>> {
    /// use thalweg_client::{Order, shutdown_signal};
    ///
    /// let consumer = client.consumer().group("billing").subscribe(["orders"]).build().await?;
    /// let process = consumer.process().concurrency(32).ordered_by(Order::Key);
    /// process.until(shutdown_signal()).run(async |order| Ok(bill(&order).await?)).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// A revocation waits for the handlers of its partitions up to the
    /// [drain timeout](crate::ConsumerBuilder::drain_timeout). Those of a lost partition are
    /// cancelled at once. Once the waiting records exceed
    /// [`prefetch_bytes_max`](crate::ConsumerBuilder::prefetch_bytes_max), each partition with more
    /// than its share of them pauses; so they need at most twice that memory.
    pub fn process<'a>(self) -> Process<'a, Self> {
        let drain_timeout = self.drain_timeout();
        Process::new(self, drain_timeout)
    }
}

impl Process<'_, Consumer> {
    /// The most handlers that run at a time, from 1, the default, to 100,000.
    pub const fn concurrency(mut self, handlers: usize) -> Self {
        self.concurrency = handlers;
        self
    }

    /// The records that run one at a time; by default those of each partition.
    pub const fn ordered_by(mut self, order: Order) -> Self {
        self.order = order;
        self
    }

    /// Runs until the stop, the end of the records, or an error. Then it waits for the handlers,
    /// commits, and closes the consumer. An outage of the brokers does not end the run.
    pub async fn run<F>(self, handler: impl FnMut(ConsumedRecord) -> F) -> Result<(), ProcessError>
    where
        F: Future<Output = Result<(), HandlerError>>,
    {
        self.check()?;
        let Self { source: consumer, concurrency, order, drain_timeout, policy, stop } = self;
        if consumer.commits_manually() {
            let reason = "`process` commits the finished records by itself";
            return Err(ConfigError::Ignored { option: "manual_commit", reason }.into());
        }
        consumer.want_events();
        let send_letter = letter_producer(consumer.client().clone());
        let metrics = consumer.metrics();
        let options = RunnerOptions { concurrency, order, policy, send_letter, metrics };
        let mut run = ConsumerRun {
            runner: HandlerRunner::new(options, handler),
            consumer,
            stop,
            drain_timeout,
            assignments: Vec::new(),
            paused: BTreeMap::new(),
            draining: BTreeMap::new(),
            stop_deadline: None,
        };
        while poll_fn(|context| run.poll(context)).await == Turn::More {
            tokio::task::yield_now().await;
        }
        let ConsumerRun { mut runner, mut consumer, .. } = run;
        let error = runner.error.take();
        drop(runner);
        // If it is unfinished, its `Work` has said so.
        consumer.mark_current_done();
        let closed = consumer.close().await;
        match (error, closed) {
            (Some(error), _) => Err(error),
            (None, Err(error)) if !error.is_partition_lost() => Err(error.into()),
            (None, _) => Ok(()),
        }
    }
}

#[derive(PartialEq, Eq)]
enum Turn {
    /// There is more to do, after other tasks have had their turn.
    More,
    Last,
}

/// The reason why reading has stopped for now.
#[derive(PartialEq, Eq)]
enum InputState {
    HasMore,
    Waiting,
    Ended,
}

/// All maps and lists are by buffer slot.
struct ConsumerRun<'a, H, F> {
    /// Dropped before the consumer, so that no handler outlives its membership.
    runner: HandlerRunner<'a, H, F>,
    consumer: Consumer,
    stop: StopSignal<'a>,
    drain_timeout: Duration,
    /// The assignments from which the runner has its records.
    assignments: Vec<Option<Arc<ConsumerProgress>>>,
    /// The size of its open records at which each paused partition resumes.
    paused: BTreeMap<usize, usize>,
    /// The time until which each drained partition may start records.
    draining: BTreeMap<usize, Pin<Box<Sleep>>>,
    /// Set once the run is ending.
    stop_deadline: Option<Pin<Box<Sleep>>>,
}

impl<H, F> ConsumerRun<'_, H, F>
where
    H: FnMut(ConsumedRecord) -> F,
    F: Future<Output = HandlerResult>,
{
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Turn> {
        self.watch_stop(context);
        let mut input = self.read(context);
        self.watch_stop(context);
        self.draining.retain(|slot, deadline| {
            let is_over = deadline.as_mut().poll(context).is_ready();
            if is_over {
                self.runner.backlog.truncate(*slot, Offset::ZERO);
            }
            !is_over
        });
        let is_settled = self.runner.advance(context);
        if self.resume() {
            input = InputState::HasMore;
        }
        let open = self.runner.backlog.count();
        if open == 0 && (self.stop_deadline.is_some() || input == InputState::Ended) {
            return Poll::Ready(Turn::Last);
        }
        if self.stop_deadline.as_mut().is_some_and(|end| end.as_mut().poll(context).is_ready()) {
            tracing::warn!(
                records = open,
                "the drain timeout has expired: cancelling the handlers"
            );
            return Poll::Ready(Turn::Last);
        }
        if is_settled && input != InputState::HasMore {
            return Poll::Pending;
        }
        Poll::Ready(Turn::More)
    }

    fn watch_stop(&mut self, context: &mut Context<'_>) {
        if self.stop_deadline.is_none()
            && (self.runner.error.is_some() || self.stop.has_come(context))
        {
            self.stop_deadline = Some(Box::pin(sleep(self.drain_timeout)));
            for slot in 0..self.assignments.len() {
                self.drain(slot);
            }
        }
    }

    fn read(&mut self, context: &mut Context<'_>) -> InputState {
        let mut slice = TimeSlice::begin();
        loop {
            match self.consumer.poll_event(context) {
                Poll::Pending => return InputState::Waiting,
                Poll::Ready(None) => return InputState::Ended,
                Poll::Ready(Some(Ok(Event::Record(record)))) => self.take(record, context),
                Poll::Ready(Some(Ok(Event::Group(event)))) => self.handle_event(&event),
                Poll::Ready(Some(Err(error @ ConsumeError::Unreachable { .. }))) => {
                    tracing::warn!(%error, "cannot read; retrying");
                }
                Poll::Ready(Some(Err(error))) => {
                    self.runner.error.get_or_insert(error.into());
                }
            }
            if !slice.allows_more() || self.runner.error.is_some() && self.stop_deadline.is_none() {
                return InputState::HasMore;
            }
        }
    }

    fn take(&mut self, record: ConsumedRecord, context: &mut Context<'_>) {
        let (slot, assignment) = self.consumer.current_assignment();
        let known = self.assignments.get(slot).and_then(Option::as_ref);
        if !known.is_some_and(|known| Arc::ptr_eq(known, assignment)) {
            let assignment = Arc::clone(assignment);
            self.set_assignment(slot, Some(assignment));
        }
        if self.stop_deadline.is_some() || self.runner.backlog.partition(slot).end.is_some() {
            // Left unfinished, or else the next call would mark it as done.
            drop(self.consumer.begin_current(&record));
            return self.consumer.set_paused(slot, true);
        }
        self.runner.offer(
            record,
            slot,
            |record| Some(self.consumer.begin_current(record)),
            context,
        );
        let bytes_max = self.consumer.prefetch_bytes_max();
        if self.runner.backlog.bytes() > bytes_max {
            let bytes = self.runner.backlog.partition(slot).bytes;
            if bytes > bytes_max / self.consumer.slot_count() {
                self.consumer.set_paused(slot, true);
                self.paused.insert(slot, bytes / 2);
            }
        }
    }

    /// Resumes the partitions that have worked off half of their records. False if there is none.
    fn resume(&mut self) -> bool {
        let before = self.paused.len();
        self.paused.retain(|slot, bytes| {
            let is_due = self.runner.backlog.partition(*slot).bytes <= *bytes;
            if is_due {
                self.consumer.set_paused(*slot, false);
            }
            !is_due
        });
        self.paused.len() < before
    }

    /// Reads the state of each assignment, because the event may be out of date.
    fn handle_event(&mut self, event: &GroupEvent) {
        if let GroupEvent::Assigned { .. } = event {
            return;
        }
        if let GroupEvent::OffsetOutOfRange { partition, wanted, next } = event {
            tracing::warn!(%partition, %wanted, %next, "the log lacks the next offset; moving on");
        }
        for slot in 0..self.assignments.len() {
            match self.assignments.get(slot).and_then(Option::as_ref) {
                Some(assignment) if assignment.is_released() => self.set_assignment(slot, None),
                Some(assignment) if assignment.is_over() => self.drain(slot),
                _ => {}
            }
        }
    }

    fn drain(&mut self, slot: usize) {
        self.runner.drain(slot);
        self.paused.remove(&slot);
        let starting = self.drain_timeout / STARTING_SHARE;
        self.draining.entry(slot).or_insert_with(|| Box::pin(sleep(starting)));
    }

    /// Cancels what is left of the partition's earlier assignment.
    fn set_assignment(&mut self, slot: usize, assignment: Option<Arc<ConsumerProgress>>) {
        let handlers = self.runner.cancel(slot);
        if handlers > 0 {
            tracing::warn!(handlers, "cancelled the handlers of a partition that was lost");
        }
        self.paused.remove(&slot);
        self.draining.remove(&slot);
        self.assignments.resize(self.assignments.len().max(slot + 1), None);
        if let Some(known) = self.assignments.get_mut(slot) {
            *known = assignment;
        }
    }
}
