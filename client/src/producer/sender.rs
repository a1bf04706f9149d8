//! The producer's background task: takes due batches, sends them to the leaders and handles the
//! responses.
//!
//! Owns the queue of every partition, the requests in flight to each broker, and the producer's
//! identity. A single loop: requests, connects and metadata refreshes run as futures and return as
//! events. Never holds a lock across an await.
//!
//! Invariants: an unresolved batch is in exactly one place (buffered, requeued or in flight); every
//! batch is resolved by its delivery deadline or when the producer ends; a partition has one queue
//! at a time, whose batches go to the topic with one id.

mod broker;
mod dispatch;
mod ending;
mod expiry;
mod failover;
mod identity;
mod responses;
mod schedule;

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::{FuturesUnordered, StreamExt};
use thalweg_protocol::native::{InitProducerResponse, ProduceResponse};
use thalweg_protocol::{LeaderEpoch, ProducerPair, TopicId};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep_until;
use tokio_util::sync::CancellationToken;

use self::broker::SenderBroker;
use super::accumulator::Accumulator;
use super::batch::Batch;
use super::buffer::PartitionBuffer;
use super::options::ProducerOptions;
use super::receipt::{BatchOutcome, all_done};
use super::sequence::{InflightBatches, ProducerIdentity};
use crate::clock::{Instant, now};
use crate::error::{AdminError, CallError, DeliveryError, FlushError, SendError};
use crate::metadata::CachedMetadata;
use crate::retry::Backoff;
use crate::router::{Refresh, RefreshStep, Router};

/// A command from the producer's handle.
pub(super) enum SenderCommand {
    /// Close all open batches and return the outcomes of all undelivered ones.
    Flush(oneshot::Sender<Vec<Arc<BatchOutcome>>>),
    /// Start all sequences again, under the pair of the next transaction.
    BeginTransaction(ProducerPair, oneshot::Sender<()>),
}

/// The outcome of an asynchronous operation.
enum Event {
    Answered { address: Arc<str>, id: u64, answer: Result<Option<ProduceResponse>, CallError> },
    Connected { address: Arc<str>, failure: Option<CallError> },
    Refreshed(Result<(), CallError>),
    Identified(Result<InitProducerResponse, AdminError>),
}

/// The sender's state of one partition.
struct PartitionQueue {
    buffer: Arc<PartitionBuffer>,
    inflight: InflightBatches<Batch>,
    /// Batches that need new sequences. They go before buffered ones.
    requeued: VecDeque<Batch>,
    /// The identity of the current or last sequences.
    identity: Option<ProducerIdentity>,
    backoff: Backoff,
    retry_at: Option<Instant>,
    /// The time of its entry in [`SenderBroker::lingering`], if there is one.
    lingers_until: Option<Instant>,
    /// The topic id and leader epoch for requests to the leader.
    leader: Option<(TopicId, LeaderEpoch)>,
    /// Since when the brokers report the topic as unknown.
    missing_since: Option<Instant>,
    /// Whether a broker has acknowledged a batch, which shows that this client may write here.
    is_acknowledged: bool,
    last_error: Option<DeliveryError>,
}

/// Failures since the last flush.
#[derive(Debug, Default)]
pub(super) struct Failures(Mutex<Option<FlushError>>);

impl Failures {
    pub(super) fn add(&self, records: u32, error: &SendError) {
        FlushError::add(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner), records, error);
    }

    pub(super) fn take(&self) -> Option<FlushError> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

pub(super) struct Sender {
    router: Arc<Router>,
    options: ProducerOptions,
    accumulator: Arc<Accumulator>,
    failures: Arc<Failures>,
    commands: mpsc::Receiver<SenderCommand>,
    stop: CancellationToken,
    queues: HashMap<usize, PartitionQueue>,
    /// Partitions with batches to send or in flight.
    active: BTreeSet<usize>,
    /// Partitions that changed since the last turn.
    marked: Vec<usize>,
    /// Partitions that are paused after an error, and until when.
    paused: BTreeSet<(Instant, usize)>,
    /// The metadata by which the partitions were assigned to brokers.
    leaders_from: Arc<CachedMetadata>,
    brokers: HashMap<Arc<str>, SenderBroker>,
    /// The number of the next request.
    next_id: u64,
    events: FuturesUnordered<BoxFuture<'static, Event>>,
    identity: identity::IdentityState,
    refresh: Refresh,
    next_expiry: Instant,
    turn_began: Instant,
    /// The latest time of the next turn.
    wake_at: Instant,
    /// The failures since the last line of the log.
    unlogged: Option<FlushError>,
    next_log: Instant,
    last_error: Option<DeliveryError>,
}

/// The longest wait when nothing is due.
const IDLE: Duration = Duration::from_mins(1);

impl Sender {
    pub(super) fn new(
        router: Arc<Router>,
        options: ProducerOptions,
        accumulator: Arc<Accumulator>,
        failures: Arc<Failures>,
        commands: mpsc::Receiver<SenderCommand>,
        stop: CancellationToken,
    ) -> Self {
        let started_at = now();
        Self {
            identity: identity::IdentityState::new(options.is_idempotent()),
            refresh: router.refreshing_from(started_at),
            router,
            options,
            accumulator,
            failures,
            commands,
            stop,
            queues: HashMap::new(),
            active: BTreeSet::new(),
            marked: Vec::new(),
            paused: BTreeSet::new(),
            leaders_from: Arc::default(),
            brokers: HashMap::new(),
            next_id: 0,
            events: FuturesUnordered::new(),
            next_expiry: started_at + IDLE,
            turn_began: started_at,
            wake_at: started_at,
            unlogged: None,
            next_log: started_at,
            last_error: None,
        }
    }

    /// Runs until the producer's last handle is dropped, and its remaining batches are resolved.
    pub(super) async fn run(mut self) {
        let accumulator = self.accumulator.clone();
        let stop = self.stop.clone();
        let mut stopped = pin!(stop.cancelled());
        let mut remaining = None;
        let mut timer = pin!(sleep_until(self.wake_at));
        loop {
            self.work();
            // Setting a timer takes a lock and may wake another thread. A timer that is too early
            // costs only a needless turn, so it is kept.
            if self.wake_at < timer.deadline() || timer.deadline() <= self.turn_began {
                timer.as_mut().reset(self.wake_at);
            }
            tokio::select! {
                () = stopped.as_mut(), if remaining.is_none() => {
                    if self.options.discards_on_drop {
                        break;
                    }
                    remaining = Some(Box::pin(all_done(self.seal())));
                }
                Some(()) = OptionFuture::from(remaining.as_mut()) => break,
                () = accumulator.wake.notified() => {}
                () = accumulator.opened.notified(), if self.awaits_open_batches() => {}
                Some(event) = self.events.next(), if !self.events.is_empty() => {
                    self.handle(event);
                    // Handle all available events in one turn.
                    while let Some(Some(event)) = futures_util::FutureExt::now_or_never(self.events.next()) {
                        self.handle(event);
                    }
                }
                Some(command) = self.commands.recv() => self.handle_command(command),
                () = timer.as_mut() => {}
            }
        }
    }

    /// Does everything that is possible without waiting.
    fn work(&mut self) {
        let now = now();
        self.turn_began = now;
        self.wake_at = now + IDLE;
        self.take_changed(now);
        self.end_replaced();
        if now >= self.next_expiry {
            self.expire(now);
        }
        self.dispatch(now);
        self.watch_silence(now);
        self.identify();
        self.refresh(now);
        self.log_failures_when_due(now);
        self.wake_at = self.wake_at.min(self.next_expiry);
        if !self.marked.is_empty() {
            // This turn itself caused changes, such as a failed request or a replaced topic.
            self.wake_at = now;
        }
    }

    fn take_changed(&mut self, now: Instant) {
        for buffer in self.accumulator.take_changed() {
            let index = buffer.index;
            self.active.insert(index);
            self.mark(index);
            let soon = self.options.delivery_timeout.min(10 * expiry::SCAN);
            self.next_expiry = self.next_expiry.min(now + soon);
            let options = &self.options;
            let router = &self.router;
            self.queues.entry(index).or_insert_with(|| PartitionQueue {
                buffer,
                inflight: InflightBatches::new(options.is_idempotent(), options.in_flight_max),
                requeued: VecDeque::new(),
                identity: None,
                backoff: router.backoff(),
                retry_at: None,
                lingers_until: None,
                leader: None,
                missing_since: None,
                is_acknowledged: false,
                last_error: None,
            });
        }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Answered { address, id, answer } => {
                let broker = self.brokers.get_mut(&address);
                match broker.and_then(|broker| broker.take_sent(id)) {
                    Some(sent) => self.answered(&address, &sent, answer),
                    // The batches were moved to a new leader, but the response shows that the
                    // broker works.
                    None if answer.is_ok() => self.router.pool().succeeded(&address),
                    None => {}
                }
            }
            Event::Connected { address, failure } => self.connected(&address, failure),
            Event::Refreshed(outcome) => self.refreshed(outcome),
            Event::Identified(outcome) => self.identified(outcome),
        }
    }

    fn handle_command(&mut self, command: SenderCommand) {
        match command {
            SenderCommand::Flush(reply) => {
                // The caller may have stopped waiting.
                let _ = reply.send(self.seal());
            }
            SenderCommand::BeginTransaction(pair, reply) => {
                self.adopt(ProducerIdentity { producer: pair.id, epoch: pair.epoch });
                let _ = reply.send(());
            }
        }
    }

    /// Closes all open batches. Returns the outcomes of all unresolved batches.
    fn seal(&mut self) -> Vec<Arc<BatchOutcome>> {
        self.take_changed(now());
        let mut outcomes = Vec::new();
        for queue in self.active.iter().filter_map(|index| self.queues.get(index)) {
            outcomes.extend(queue.buffer.seal());
            let numbered = queue.inflight.batches().chain(&queue.requeued);
            outcomes.extend(numbered.map(|batch| batch.outcome.clone()));
        }
        self.mark_all();
        outcomes
    }

    /// Refreshes the metadata if it is old or a leader is unknown.
    fn refresh(&mut self, now: Instant) {
        let image = self.router.image();
        match self.refresh.turn(image.refreshed, now) {
            RefreshStep::Ask => {
                let router = self.router.clone();
                let seen = image.version;
                let asked = async move { Event::Refreshed(router.refresh(seen).await) };
                self.events.push(Box::pin(asked));
            }
            RefreshStep::Sleep { until } => self.wake_at = self.wake_at.min(until),
            RefreshStep::Wait => {}
        }
    }

    fn refreshed(&mut self, outcome: Result<(), CallError>) {
        self.refresh.answered(&outcome, now(), fastrand::f64());
        self.mark_all();
        match outcome {
            Ok(()) => {
                self.end_pauses();
                let image = self.router.image();
                for (topic, id) in self.accumulator.known_topics() {
                    let Some(known) = image.topics.get(&topic) else {
                        continue;
                    };
                    if known.id == id {
                        self.accumulator.update_topic(known);
                    } else {
                        self.topic_replaced(&topic, id);
                    }
                }
            }
            Err(error) => self.last_error = Some(DeliveryError::Call(error)),
        }
    }

    /// Ends the pause of unreachable brokers that have responded meanwhile.
    fn end_pauses(&mut self) {
        for (address, broker) in &mut self.brokers {
            if broker.is_unreachable && self.router.pool().is_back(address) {
                broker.is_unreachable = false;
                broker.retry_at = None;
            }
        }
    }
}

#[cfg(test)]
mod tests;
