//! Fails the batches that cannot be delivered: their deadline has passed, their topic was deleted,
//! or their leader refuses this client.
//!
//! Each case visits the three places of a partition's batches: *in flight* (with sequences),
//! *requeued* (waiting for new sequences) and *gathered* (still in the buffer).

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use thalweg_protocol::{PartitionIndex, TopicId, TopicName};

use super::super::batch::Batch;
use super::super::buffer::{OpenBatch, PartitionBuffer};
use super::responses::BatchResult;
use super::{IDLE, Sender};
use crate::clock::{Instant, millis, now};
use crate::error::{DeliveryError, SendError};

/// The interval of deadline checks while batches are unresolved, and so the precision of deadlines.
pub(super) const SCAN: Duration = Duration::from_millis(100);

/// How long to ignore `UnknownTopic` for accepted records: a broker that is starting may not know
/// all its topics yet.
const MISSING_GRACE: Duration = Duration::from_secs(5);

impl Sender {
    /// Fails batches that are past their deadline or belong to deleted topics.
    pub(super) fn expire(&mut self, now: Instant) {
        let image = self.router.image();
        self.mark_all();
        let active: Vec<_> = self.active.iter().copied().collect();
        for index in active {
            self.expire_queue(index, now);
            let Some(queue) = self.queues.get_mut(&index) else {
                continue;
            };
            if !image.missing.contains(&queue.buffer.topic) {
                queue.missing_since = None;
            } else if now >= *queue.missing_since.get_or_insert(now) + MISSING_GRACE {
                self.topic_missing(index);
            }
        }
        self.next_expiry = now + if self.active.is_empty() { IDLE } else { SCAN };
    }

    fn expire_queue(&mut self, index: usize, now: Instant) {
        let timeout = self.options.delivery_timeout;
        let expired = |batch: &Batch| batch.started_at + timeout <= now;
        let mut late = Vec::new();
        let mut effects = Vec::new();
        if let Some(queue) = self.queues.get_mut(&index) {
            let tell =
                |batch: &Batch| late.push((batch.outcome.clone(), batch.records, batch.attempts));
            queue.inflight.expire(expired, tell, &mut effects);
        }
        for (outcome, records, attempts) in late {
            let error = self.deadline_error(index, attempts, millis(timeout).into(), true);
            self.fail_receipts(&outcome, records, error);
        }
        self.execute_expired(index, effects);
        while let Some(batch) = self.pop_requeued(index, expired) {
            let error = self.deadline_passed(index, &batch, false);
            self.fail(index, &batch, error);
        }
        while let Some(batch) = self.pop_gathered(index, |started_at| started_at + timeout <= now) {
            let error = self.deadline_error(index, 0, millis(timeout).into(), false);
            self.fail_gathered(index, &batch, error);
        }
    }

    /// Fails the batches that wait for a leader at which TLS or the login has failed for good.
    pub(super) fn fail_ready(&mut self, address: &Arc<str>, refusal: &DeliveryError) {
        // The last turn may have been before a change of leaders.
        self.assign_to_leaders(now());
        let ready = self.brokers.get_mut(address).map(|broker| std::mem::take(&mut broker.ready));
        for index in ready.unwrap_or_default() {
            let mut effects = Vec::new();
            if let Some(queue) = self.queues.get_mut(&index) {
                // Requests in flight to a former leader get their own outcome.
                if queue.inflight.in_flight() > 0 {
                    self.mark(index);
                    continue;
                }
                queue.inflight.expire(|_| true, |_| {}, &mut effects);
            }
            self.execute(index, effects, &BatchResult::Error(refusal.clone()));
            while let Some(batch) = self.pop_requeued(index, |_| true) {
                let error = self.refused(index, batch.records, refusal);
                self.fail(index, &batch, error);
            }
            while let Some(batch) = self.pop_gathered(index, |_| true) {
                let records = batch.builder.record_count().unsigned_abs();
                let error = self.refused(index, records, refusal);
                self.fail_gathered(index, &batch, error);
            }
            self.mark(index);
        }
    }

    fn pop_requeued(&mut self, index: usize, expired: impl Fn(&Batch) -> bool) -> Option<Batch> {
        let queue = self.queues.get_mut(&index)?;
        queue.requeued.pop_front_if(|batch| expired(batch))
    }

    fn pop_gathered(
        &mut self,
        index: usize,
        expired: impl Fn(Instant) -> bool,
    ) -> Option<OpenBatch> {
        let buffer = &self.queues.get(&index)?.buffer;
        buffer.oldest().filter(|started_at| expired(*started_at))?;
        buffer.take()
    }

    pub(super) fn fail_gathered(&mut self, index: usize, batch: &OpenBatch, error: SendError) {
        let records = batch.builder.record_count().unsigned_abs();
        self.fail_receipts(&batch.outcome, records, error);
        self.accumulator.memory.release(batch.reserved_bytes);
        if let Some(queue) = self.queues.get(&index) {
            queue.buffer.backlog.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Fails the remaining records of a topic that the brokers still report as unknown.
    fn topic_missing(&mut self, index: usize) {
        let Some(queue) = self.queues.get(&index) else {
            return;
        };
        let topic = queue.buffer.topic.clone();
        let id = queue.buffer.topic_id;
        let buffers = self.accumulator.remove_topic(&topic, id);
        self.end_queues(&buffers, &SendError::UnknownTopic { topic: topic.to_string() });
    }

    /// Fails the remaining records of a topic that was deleted and created again.
    pub(super) fn topic_replaced(&mut self, topic: &TopicName, id: TopicId) {
        let buffers = self.accumulator.remove_topic(topic, id);
        self.end_queues(&buffers, &SendError::TopicReplaced { topic: topic.to_string() });
    }

    /// Fails the records of topics that `send` found to be replaced.
    pub(super) fn end_replaced(&mut self) {
        for buffer in self.accumulator.take_replaced() {
            let error = SendError::TopicReplaced { topic: buffer.topic.to_string() };
            self.end_queues(&[buffer], &error);
        }
    }

    /// Ends the queues of all partitions of a topic, including idle ones. A remaining queue could
    /// assign the same sequences as the next queue of the partition. New queues need a new epoch,
    /// because their sequences start at 0 again.
    fn end_queues(&mut self, buffers: &[Arc<PartitionBuffer>], error: &SendError) {
        if buffers.is_empty() {
            return;
        }
        // Include records that were appended until the topic was removed.
        self.take_changed(now());
        for buffer in buffers {
            buffer.close();
            self.end_queue(buffer.index, error);
        }
        self.identity.invalidate();
    }

    fn end_queue(&mut self, index: usize, error: &SendError) {
        while let Some(batch) = self.pop_gathered(index, |_| true) {
            self.fail_gathered(index, &batch, error.clone());
        }
        while let Some(batch) = self.pop_requeued(index, |_| true) {
            self.fail(index, &batch, error.clone());
        }
        self.active.remove(&index);
        let queue = self.queues.remove(&index);
        for batch in queue.iter().flat_map(|queue| queue.inflight.batches()) {
            self.fail_receipts(&batch.outcome, batch.records, error.clone());
            self.accumulator.memory.release(batch.reserved_bytes);
        }
    }

    pub(super) fn deadline_passed(
        &self,
        index: usize,
        batch: &Batch,
        maybe_stored: bool,
    ) -> SendError {
        let waited_ms = u64::from(millis(now() - batch.started_at));
        self.deadline_error(index, batch.attempts, waited_ms, maybe_stored)
    }

    fn deadline_error(
        &self,
        index: usize,
        attempts: u32,
        waited_ms: u64,
        maybe_stored: bool,
    ) -> SendError {
        let (topic, partition) = self.topic_partition(index);
        let of_queue = self.queues.get(&index).and_then(|queue| queue.last_error.as_ref());
        let last = match of_queue.or(self.last_error.as_ref()).cloned() {
            last if self.lacks_leader(index) => {
                DeliveryError::NoLeader { last: last.map(Box::new) }
            }
            Some(last) => last,
            None if maybe_stored => DeliveryError::NoAcknowledgement,
            None => DeliveryError::NoResponse,
        };
        SendError::DeadlinePassed { topic, partition, attempts, waited_ms, maybe_stored, last }
    }

    /// Whether the metadata lists the partition of a queue without a leader.
    fn lacks_leader(&self, index: usize) -> bool {
        let Some(buffer) = self.queues.get(&index).map(|queue| &queue.buffer) else { return false };
        let image = self.router.image();
        let leadership =
            image.topics.get(&buffer.topic).and_then(|topic| topic.leadership(buffer.partition));
        leadership.is_some_and(|known| image.address(known.leader).is_none())
    }

    /// The topic and partition of a queue, for errors.
    pub(super) fn topic_partition(&self, index: usize) -> (String, PartitionIndex) {
        match self.queues.get(&index) {
            Some(queue) => (queue.buffer.topic.to_string(), queue.buffer.partition),
            None => (String::new(), PartitionIndex::new(-1)),
        }
    }
}
