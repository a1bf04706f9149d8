//! Sends due batches, grouped into requests by leader.
//!
//! A batch is due when it is full, or has *lingered* long enough for more records; until then it is
//! *open*. A *dispatch round* takes at most one batch from each ready partition of a broker. Rounds
//! repeat until nothing is due, or the limits of requests and bytes in flight are reached.
//!
//! While a broker has a *backlog*, an open batch *grows* until its partition has no batch in
//! flight. Sent earlier, its records would wait just as long at the broker, but in many small
//! batches, each of which costs the broker a write.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::native::{Acks, ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::{LeaderEpoch, Sequence, TopicId};

use super::super::accumulator::Accumulator;
use super::super::batch::Batch;
use super::super::buffer::ReadyBatch;
use super::super::sequence::{BatchId, ProducerIdentity};
use super::broker::{InflightRequest, RequestBatch};
use super::{Event, PartitionQueue, Sender};
use crate::clock::{Instant, now};
use crate::connection::{Connection, EncodedResponseBody};
use crate::error::{CallError, DeliveryError};
use crate::pool::Lane;

/// How long a batch that is not full waits while others are in flight, without a linger option.
const NATURAL_LINGER: Duration = Duration::from_millis(5);

/// The limit of requests in flight to one broker. More would only queue there.
const REQUESTS_MAX: usize = 32;

/// The maximum size of the records in one request, in bytes; a single larger batch is allowed.
const REQUEST_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Reserved space in a frame for everything but records, in bytes.
const FRAME_OVERHEAD_BYTES: usize = 64 * 1024;

/// The next step for a partition.
enum NextStep {
    Send(SelectedBatch),
    /// Waits until then for more records.
    Linger(Instant),
    /// Waits for more records until its batches in flight have responses, or the backlog ends.
    Grow,
    /// Has nothing to send until it changes.
    Wait,
}

/// A batch selected for a request.
struct SelectedBatch {
    queue: usize,
    topic: TopicId,
    epoch: LeaderEpoch,
    batch_id: BatchId,
    bytes: Bytes,
}

impl Sender {
    /// Sends all due batches.
    pub(super) fn dispatch(&mut self, now: Instant) {
        self.assign_to_leaders(now);
        let addresses: Vec<_> = self.brokers.keys().cloned().collect();
        for address in addresses {
            self.dispatch_to(&address, now);
        }
        if let Some((retry_at, _)) = self.paused.first() {
            self.wake_at = self.wake_at.min(*retry_at);
        }
    }

    /// Whether a new open batch may be due before the next turn. Otherwise the sender does not wake
    /// for that batch, which saves a wake-up for each record if there are many partitions.
    pub(super) fn awaits_open_batches(&self) -> bool {
        let is_idle =
            |address| self.brokers.get(address).is_none_or(|it| it.requests_in_flight == 0);
        let linger = match self.options.linger {
            // The batch may need a leader or a connection first, so never overlook it for long.
            Some(linger) => linger.min(NATURAL_LINGER),
            None if self.leaders_from.brokers.values().any(is_idle) => return true,
            None => NATURAL_LINGER,
        };
        self.wake_at > self.turn_began + linger
    }

    fn dispatch_to(&mut self, address: &Arc<str>, now: Instant) {
        let Some(broker) = self.brokers.get_mut(address) else {
            return;
        };
        broker.judge_backlog(self.accumulator.memory.is_filling());
        if broker.ready.is_empty() && broker.lingering.is_empty() {
            return;
        }
        if let Some(retry_at) = broker.retry_at.filter(|at| *at > now) {
            self.wake_at = self.wake_at.min(retry_at);
            if broker.is_unreachable {
                self.refresh.want();
            }
            return;
        }
        let Some(connection) = self.router.pool().live(address, Lane::Produce) else {
            if !broker.connecting {
                broker.connecting = true;
                broker.connect_begun = Some(now);
                self.connect(address.clone());
            }
            return;
        };
        broker.round_trip = connection.round_trip();
        let requests_max = requests_max(&connection);
        let is_memory_awaited = self.accumulator.memory.has_waiters();
        if let Some(at) =
            broker.next_request_at(requests_max).filter(|at| *at > now && !is_memory_awaited)
        {
            self.wake_at = self.wake_at.min(at);
            return;
        }
        // Without a linger option, the open batches of a broker leave together. If each batch had
        // its own time, a thousand partitions would send a steady stream of tiny requests.
        let is_due = |(_, index): &(Instant, usize)| {
            let ready = self.queues.get(index).map(|queue| queue.buffer.ready());
            matches!(ready, Some(ReadyBatch::Open(since)) if since + NATURAL_LINGER <= now)
        };
        let mut sends_open = self.options.linger.is_none()
            && (broker.requests_in_flight == 0
                || broker.lingering.range(..=(now, usize::MAX)).any(is_due));
        let ends_all_lingering = sends_open || is_memory_awaited;
        broker.end_linger(if ends_all_lingering { None } else { Some(now) });
        loop {
            let round = self.select(address, &connection, requests_max, sends_open, now);
            if round.is_empty() {
                break;
            }
            self.send_round(address, &connection, round);
            sends_open = false;
            // The connection has just closed and would refuse the same batches forever. They wait
            // for the next connection.
            let failed = self.brokers.get(address).and_then(|broker| broker.retry_at);
            if let Some(retry_at) = failed.filter(|at| *at > now) {
                self.wake_at = self.wake_at.min(retry_at);
                return;
            }
        }
        let lingering = self.brokers.get(address).and_then(|broker| broker.lingering.first());
        if let Some((due_at, _)) = lingering {
            self.wake_at = self.wake_at.min(*due_at);
        }
    }

    fn connect(&self, address: Arc<str>) {
        let router = self.router.clone();
        self.events.push(Box::pin(async move {
            let connected = router.pool().connection(&address, Lane::Produce).await;
            let failure = connected.err();
            Event::Connected { address, failure }
        }));
    }

    pub(super) fn connected(&mut self, address: &Arc<str>, failure: Option<CallError>) {
        if let Some(broker) = self.brokers.get_mut(address) {
            broker.connecting = false;
        }
        if let Some(error) = failure {
            self.broker_failed(address, &error);
            if let Some(refusal) = error.final_refusal() {
                let refusal = DeliveryError::Refused { error: refusal, detail: error.detail() };
                self.fail_ready(address, &refusal);
            }
        }
    }

    /// Selects one batch of each partition that may send one.
    fn select(
        &mut self,
        address: &Arc<str>,
        connection: &Connection,
        requests_max: usize,
        sends_open: bool,
        now: Instant,
    ) -> Vec<SelectedBatch> {
        let mut round = Vec::new();
        let bytes_max =
            usize::try_from(connection.hello().bytes_in_flight_max).unwrap_or(usize::MAX).max(1);
        let Some(broker) = self.brokers.get_mut(address) else {
            return round;
        };
        let mut bytes = broker.bytes_in_flight;
        if broker.requests_in_flight >= requests_max {
            return round;
        }
        let mut ready = std::mem::take(&mut broker.ready);
        let mut lingering = std::mem::take(&mut broker.lingering);
        let mut growing = std::mem::take(&mut broker.growing);
        let has_backlog = broker.has_backlog;
        let mut served = broker.served;
        let first = served;
        // Returns whether the partition stays ready.
        let mut try_select = |index: &usize| {
            if bytes >= bytes_max {
                return true;
            }
            match self.next_step(*index, sends_open, has_backlog, now) {
                NextStep::Send(selected) => {
                    bytes += selected.bytes.len();
                    round.push(selected);
                    if bytes >= bytes_max {
                        served = *index + 1;
                    }
                    true
                }
                NextStep::Linger(due_at) => {
                    let queue = self.queues.get_mut(index);
                    if let Some(old) = queue.and_then(|queue| queue.lingers_until.replace(due_at)) {
                        lingering.remove(&(old, *index));
                    }
                    lingering.insert((due_at, *index));
                    false
                }
                NextStep::Grow => {
                    growing.insert(*index);
                    false
                }
                NextStep::Wait => false,
            }
        };
        // Begin where the last full round has stopped, and wrap around, so that no partition
        // starves.
        let mut from_first = ready.split_off(&first);
        from_first.retain(&mut try_select);
        ready.retain(&mut try_select);
        ready.append(&mut from_first);
        if let Some(broker) = self.brokers.get_mut(address) {
            broker.ready = ready;
            broker.served = served;
            broker.lingering = lingering;
            broker.growing = growing;
        }
        round
    }

    /// The partition's next batch, if it is due: one to send again, or a new one.
    fn next_step(
        &mut self,
        index: usize,
        sends_open: bool,
        has_backlog: bool,
        now: Instant,
    ) -> NextStep {
        let linger = self.options.linger;
        let is_memory_awaited = self.accumulator.memory.has_waiters();
        let counters = &self.accumulator.counters;
        let Some(queue) = self.queues.get_mut(&index) else {
            return NextStep::Wait;
        };
        if let Some(retry_at) = queue.retry_at.filter(|at| *at > now) {
            self.paused.insert((retry_at, index));
            return NextStep::Wait;
        }
        queue.retry_at = None;
        let Some((topic, epoch)) = queue.leader else {
            return NextStep::Wait;
        };
        let send = |batch: Option<(BatchId, Bytes)>| match batch {
            Some((batch_id, bytes)) => {
                NextStep::Send(SelectedBatch { queue: index, topic, epoch, batch_id, bytes })
            }
            None => NextStep::Wait,
        };
        if let Some(batch_id) = queue.inflight.next_resend() {
            counters.retried();
            return send(queue.resend(batch_id));
        }
        if queue.requeued.is_empty() {
            match queue.buffer.ready() {
                ReadyBatch::Nothing => return NextStep::Wait,
                ReadyBatch::Full => {}
                // Also while a task waits for memory: the batch in flight will release some.
                ReadyBatch::Open(_) if has_backlog && queue.inflight.in_flight() > 0 => {
                    return NextStep::Grow;
                }
                ReadyBatch::Open(since) => {
                    let due_at = match linger {
                        _ if is_memory_awaited => since,
                        None if sends_open => since,
                        None => since + NATURAL_LINGER,
                        Some(linger) => since + linger,
                    };
                    if due_at > now {
                        return NextStep::Linger(due_at);
                    }
                }
            }
        }
        if queue.inflight.needs_identity() && !self.identity.assign(queue) {
            return NextStep::Wait;
        }
        if !queue.inflight.can_admit() {
            return NextStep::Wait;
        }
        // Parts of a batch that was never sent do not count as retries.
        if queue.requeued.front().is_some_and(|batch| batch.attempts > 0) {
            counters.retried();
        }
        send(queue.admit(&self.accumulator))
    }

    /// Groups the batches into as few requests as their sizes allow, and sends them.
    fn send_round(
        &mut self,
        address: &Arc<str>,
        connection: &Arc<Connection>,
        round: Vec<SelectedBatch>,
    ) {
        let frame_bytes_max = usize::try_from(connection.hello().frame_bytes_max)
            .unwrap_or(usize::MAX)
            .saturating_sub(FRAME_OVERHEAD_BYTES);
        let bytes_max = REQUEST_BYTES_MAX.min(frame_bytes_max);
        let mut request: Vec<SelectedBatch> = Vec::new();
        let mut bytes = 0;
        for selected in round {
            if !request.is_empty() && bytes + selected.bytes.len() > bytes_max {
                self.send(address, connection, std::mem::take(&mut request));
                bytes = 0;
            }
            bytes += selected.bytes.len();
            request.push(selected);
        }
        self.send(address, connection, request);
    }

    fn send(
        &mut self,
        address: &Arc<str>,
        connection: &Arc<Connection>,
        selected: Vec<SelectedBatch>,
    ) {
        let started_at = now();
        let id = self.next_id;
        self.next_id += 1;
        let batches = selected.iter().map(|selected| RequestBatch {
            topic: selected.topic,
            queue: selected.queue,
            batch_id: selected.batch_id,
            epoch: selected.epoch,
            is_abandoned: false,
        });
        let sent = InflightRequest {
            id,
            started_at,
            bytes: selected.iter().map(|selected| selected.bytes.len()).sum(),
            batches: batches.collect(),
        };
        let request = self.request(selected, connection);
        let answered = request.acks != Acks::None;
        let timeout = self.router.options().request_timeout;
        if let Some(broker) = self.brokers.get_mut(address) {
            broker.requests_in_flight += 1;
            broker.bytes_in_flight += sent.bytes;
            broker.last_request = Some(started_at);
        }
        self.accumulator.counters.sent(sent.batches.len());
        // By then all batches of the request have failed, so its loss changes no order.
        let wait_max = self.options.delivery_timeout;
        match connection.begin(&request, wait_max, timeout, answered) {
            Ok(pending) => {
                let batches = sent.batches.len();
                let span = tracing::debug_span!("produce", %address, batches, bytes = sent.bytes);
                if let Some(broker) = self.brokers.get_mut(address) {
                    broker.sent.push(sent);
                }
                let connection = connection.clone();
                let address = address.clone();
                let answering = async move {
                    let answer = if answered {
                        pending
                            .body()
                            .await
                            .and_then(EncodedResponseBody::decode::<ProduceRequest>)
                            .map(Some)
                    } else {
                        pending.written().await.map(|()| None)
                    };
                    drop(connection);
                    Event::Answered { address, id, answer }
                };
                self.events.push(Box::pin(tracing::Instrument::instrument(answering, span)));
            }
            Err(error) => self.answered(address, &sent, Err(error)),
        }
    }

    fn request(&self, selected: Vec<SelectedBatch>, connection: &Connection) -> ProduceRequest {
        let acks = self.acks(&selected, connection);
        let mut topics: Vec<ProduceTopic> = Vec::new();
        for selected in selected {
            let Some(queue) = self.queues.get(&selected.queue) else {
                continue;
            };
            let partition = ProducePartition {
                partition: queue.buffer.partition,
                leader_epoch: selected.epoch,
                records: selected.bytes,
            };
            match topics.last_mut() {
                Some(last) if last.topic == selected.topic => last.partitions.push(partition),
                _ => {
                    topics
                        .push(ProduceTopic { topic: selected.topic, partitions: vec![partition] });
                }
            }
        }
        ProduceRequest { acks, topics, transactional_id: self.options.transactional_id.clone() }
    }

    /// Without acknowledgements, records would be lost unnoticed if they exceed the topic's limit,
    /// or if the client lacks the right to write. So ask for a response to a request with a large
    /// batch, and, where brokers have logins, with the first batch of a partition.
    fn acks(&self, selected: &[SelectedBatch], connection: &Connection) -> Acks {
        let has_logins = || connection.hello().login_mechanisms().next().is_some();
        let may_be_refused = |batch: &SelectedBatch| {
            self.queues.get(&batch.queue).is_some_and(|queue| {
                batch.bytes.len() > queue.buffer.batch_limit.bytes()
                    || (!queue.is_acknowledged && has_logins())
            })
        };
        match self.options.acks {
            Acks::None if selected.iter().any(may_be_refused) => Acks::Leader,
            acks => acks,
        }
    }

    /// Pauses a broker after a failure and refreshes the metadata.
    pub(super) fn broker_failed(&mut self, address: &Arc<str>, error: &CallError) {
        let last = self.last_error.insert(DeliveryError::Call(error.clone()));
        self.accumulator.counters.attempt_failed(last);
        self.refresh.want();
        let now = now();
        if let Some(broker) = self.brokers.get_mut(address) {
            broker.is_unreachable =
                !matches!(error, CallError::Refused { .. } | CallError::Busy { .. });
            // Requests that fail together count as one failure.
            if broker.retry_at.is_none_or(|at| at <= now) {
                broker.retry_at = Some(now + broker.backoff.next(fastrand::f64()));
            }
        }
    }
}

/// The limit of requests in flight on a connection: half of what the broker allows, to leave the
/// rest to other requests.
fn requests_max(connection: &Connection) -> usize {
    let allowed = usize::try_from(connection.hello().requests_in_flight_max / 2);
    allowed.unwrap_or(usize::MAX).clamp(1, REQUESTS_MAX)
}

impl PartitionQueue {
    fn resend(&mut self, batch_id: BatchId) -> Option<(BatchId, Bytes)> {
        let batch = self.inflight.resent(batch_id)?;
        batch.attempts += 1;
        Some((batch_id, batch.bytes.clone()))
    }

    /// Puts the partition's next batch in flight.
    fn admit(&mut self, accumulator: &Accumulator) -> Option<(BatchId, Bytes)> {
        self.split_next(accumulator);
        let batch_id = if let Some(batch) = self.requeued.pop_front() {
            let records = i32::try_from(batch.records).unwrap_or(i32::MAX);
            let make = |identity, first| batch.renumber(identity, first);
            self.inflight.admit(records, make)
        } else {
            let batch = self.buffer.take()?;
            let records = batch.builder.record_count();
            let make = |identity, first| Batch::finish(batch, identity, first, accumulator);
            self.inflight.admit(records, make)
        };
        let batch = self.inflight.get_mut(batch_id)?;
        batch.attempts += 1;
        Some((batch_id, batch.bytes.clone()))
    }

    /// Splits the next batch if the topic is known to refuse its size.
    fn split_next(&mut self, accumulator: &Accumulator) {
        let bytes_max = self.buffer.batch_limit.bytes();
        let is_above =
            |batch: &mut Batch| batch.uncompressed_bytes > bytes_max && batch.records > 1;
        let next = if self.requeued.is_empty() {
            let buffered = self.buffer.take_above(bytes_max);
            buffered.map(|batch| {
                Batch::finish(batch, ProducerIdentity::NONE, Sequence::NONE, accumulator)
            })
        } else {
            self.requeued.pop_front_if(is_above)
        };
        let Some(next) = next else { return };
        let parts = next.split(bytes_max, accumulator);
        self.buffer.backlog.fetch_add(parts.len() - 1, Ordering::Relaxed);
        for part in parts.into_iter().rev() {
            self.requeued.push_front(part);
        }
    }
}
