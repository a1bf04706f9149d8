//! Applies a response to each batch of its request.
//!
//! Each result becomes a `ResponseForBatch` for the partition's state machine (`sequence.rs`). That
//! returns effects, which are executed here: resolve a batch as stored or failed, or queue it
//! again.

use std::sync::Arc;

use thalweg_protocol::native::{ApiError, ProduceResponse, ProducedPartition};
use thalweg_protocol::{ErrorCode, Offset, Retry};

use super::super::batch::{Batch, StoredAt};
use super::super::receipt::Delivered;
use super::super::sequence::{BatchEffect, BatchId, ResponseForBatch};
use super::broker::InflightRequest;
use super::{PartitionQueue, Sender};
use crate::clock::now;
use crate::error::{CallError, DeliveryError, RefusalDetail, SendError};

/// The details of a response for one batch, in addition to the verdict.
pub(super) enum BatchResult {
    Stored(StoredAt),
    Error(DeliveryError),
}

impl Sender {
    /// Handles the response to a request.
    pub(super) fn answered(
        &mut self,
        address: &Arc<str>,
        sent: &InflightRequest,
        answer: Result<Option<ProduceResponse>, CallError>,
    ) {
        if let Some(broker) = self.brokers.get_mut(address) {
            broker.requests_in_flight = broker.requests_in_flight.saturating_sub(1);
            broker.bytes_in_flight = broker.bytes_in_flight.saturating_sub(sent.bytes);
            broker.answered(now() - sent.started_at);
        }
        let batches = sent.batches.iter().filter(|batch| !batch.is_abandoned);
        self.accumulator.counters.answered(batches.clone().count());
        match answer {
            Ok(None) => {
                for batch in batches {
                    let result = BatchResult::Stored(StoredAt::UNKNOWN);
                    self.apply_verdict(
                        batch.queue,
                        batch.batch_id,
                        ResponseForBatch::Stored,
                        &result,
                    );
                }
            }
            Ok(Some(response)) => {
                self.router.pool().succeeded(address);
                if let Some(broker) = self.brokers.get_mut(address) {
                    broker.backoff.reset();
                }
                self.apply_response(sent, response);
            }
            Err(error) => self.request_failed(address, sent, &error),
        }
    }

    fn apply_response(&mut self, sent: &InflightRequest, response: ProduceResponse) {
        let mut answers = response.topics.into_iter().flat_map(|topic| {
            let id = topic.topic;
            topic.partitions.into_iter().map(move |one| (id, one))
        });
        for batch in &sent.batches {
            let queue = batch.queue;
            let batch_id = batch.batch_id;
            let asked = self.queues.get(&queue).map(|queue| queue.buffer.partition);
            match answers.next() {
                _ if batch.is_abandoned => {}
                Some((id, one)) if id == batch.topic && Some(one.partition) == asked => {
                    self.partition_answered(queue, batch_id, one);
                }
                _ => {
                    let message = "the response does not match the request".to_owned();
                    let error = ApiError::new(ErrorCode::Internal, message);
                    let result = BatchResult::Error(DeliveryError::refused(error));
                    self.apply_verdict(
                        queue,
                        batch_id,
                        ResponseForBatch::Again { uncertain: true },
                        &result,
                    );
                }
            }
        }
    }

    fn partition_answered(&mut self, queue: usize, batch_id: BatchId, one: ProducedPartition) {
        let Some(error) = one.error else {
            let stored =
                StoredAt { base_offset: one.base_offset, log_append_time: one.log_append_time };
            self.apply_verdict(
                queue,
                batch_id,
                ResponseForBatch::Stored,
                &BatchResult::Stored(stored),
            );
            return;
        };
        let verdict = verdict(error.code);
        if verdict == ResponseForBatch::Stored {
            self.apply_verdict(queue, batch_id, verdict, &BatchResult::Stored(StoredAt::UNKNOWN));
            return;
        }
        let mut has_new_leader = false;
        if let (Some(hint), Some(queue)) = (one.leader, self.queues.get(&queue)) {
            let topic = &queue.buffer.topic;
            let partition = queue.buffer.partition;
            has_new_leader = self.router.metadata().hint(topic, partition, hint);
        }
        if error.code.retry() == Retry::AfterRefresh && !has_new_leader {
            self.refresh.want();
        }
        let is_pausing = !has_new_leader && error.code != ErrorCode::BatchTooLarge;
        if let (Some(queue), true) = (self.queues.get_mut(&queue), is_pausing) {
            queue.pause(error.code);
        }
        let detail = one.refused_record.map(RefusalDetail::of_record);
        let result = BatchResult::Error(DeliveryError::Refused { error, detail });
        self.apply_verdict(queue, batch_id, verdict, &result);
    }

    /// Handles a request that failed as a whole, possibly with an unknown outcome.
    fn request_failed(&mut self, address: &Arc<str>, sent: &InflightRequest, error: &CallError) {
        self.router.pool().note_error(address, error);
        let verdict = match error.retry() {
            Retry::Later | Retry::AfterRefresh => ResponseForBatch::Again { uncertain: false },
            Retry::SameSequence => ResponseForBatch::Again { uncertain: true },
            Retry::Never => ResponseForBatch::Refused { fenced: false },
        };
        if matches!(verdict, ResponseForBatch::Again { .. }) {
            self.broker_failed(address, error);
        }
        let result = BatchResult::Error(DeliveryError::Call(error.clone()));
        for batch in sent.batches.iter().filter(|batch| !batch.is_abandoned) {
            self.apply_verdict(batch.queue, batch.batch_id, verdict, &result);
        }
    }

    /// Passes the verdict to the partition's batches and executes the effects.
    pub(super) fn apply_verdict(
        &mut self,
        index: usize,
        batch_id: BatchId,
        mut verdict: ResponseForBatch,
        result: &BatchResult,
    ) {
        let Some(queue) = self.queues.get_mut(&index) else {
            return;
        };
        match result {
            BatchResult::Stored(at) => {
                queue.is_acknowledged |= at.base_offset != Offset::NONE;
                queue.backoff.reset();
            }
            BatchResult::Error(error)
                if error.to_refusal().0.code == ErrorCode::BatchTooLarge
                    && !self.options.is_transactional()
                    && queue.lower_limit(batch_id) =>
            {
                verdict = ResponseForBatch::TooLarge;
                tracing::debug!(
                    topic = %queue.buffer.topic, partition = %queue.buffer.partition, %error,
                    "batch will be split"
                );
            }
            BatchResult::Error(error) => {
                if error.code() == Some(ErrorCode::StorageFull)
                    && let Some(timeout) = self.options.storage_full_timeout
                    && let Some(batch) = queue.inflight.get_mut(batch_id)
                    && batch.started_at + timeout <= now()
                {
                    verdict = ResponseForBatch::Refused { fenced: false };
                }
                queue.last_error = Some(error.clone());
                self.accumulator.counters.attempt_failed(error);
                tracing::debug!(
                    topic = %queue.buffer.topic, partition = %queue.buffer.partition, %error, ?verdict,
                    "batch not stored"
                );
            }
        }
        self.marked.push(index);
        let mut effects = Vec::new();
        queue.inflight.answered(batch_id, verdict, &mut effects);
        self.execute(index, effects, result);
    }

    pub(super) fn execute(
        &mut self,
        index: usize,
        effects: Vec<BatchEffect<Batch>>,
        result: &BatchResult,
    ) {
        let mut requeued = Vec::new();
        for effect in effects {
            match effect {
                BatchEffect::Requeue(batch) => requeued.push(batch),
                BatchEffect::Stored(batch) => {
                    let at = match result {
                        BatchResult::Stored(at) => *at,
                        BatchResult::Error(_) => StoredAt::UNKNOWN,
                    };
                    self.delivered(index, &batch, at);
                }
                BatchEffect::Failed { batch, maybe_stored } => {
                    let error = self.refusal(index, &batch, result, maybe_stored);
                    self.fail(index, &batch, error);
                }
                BatchEffect::Broken { batch, maybe_stored } => {
                    let error = self.sequence_error(index, &batch, result, maybe_stored);
                    self.fail(index, &batch, error);
                }
                BatchEffect::Lost(batch) => self.lost(index, &batch),
            }
        }
        self.requeue(index, requeued);
    }

    /// Puts batches before those that were requeued earlier: they are older.
    fn requeue(&mut self, index: usize, batches: Vec<Batch>) {
        if let Some(queue) = self.queues.get_mut(&index) {
            for batch in batches.into_iter().rev() {
                queue.requeued.push_front(batch);
            }
        }
    }

    fn lost(&mut self, index: usize, batch: &Batch) {
        let error = self.outcome_unknown(index, DeliveryError::EarlierBatchLost);
        self.fail(index, batch, error);
    }

    /// Executes the effects of an expired deadline.
    pub(super) fn execute_expired(&mut self, index: usize, effects: Vec<BatchEffect<Batch>>) {
        let mut requeued = Vec::new();
        for effect in effects {
            match effect {
                BatchEffect::Requeue(batch) => requeued.push(batch),
                BatchEffect::Lost(batch) => self.lost(index, &batch),
                BatchEffect::Failed { batch, maybe_stored }
                | BatchEffect::Broken { batch, maybe_stored } => {
                    let error = self.deadline_passed(index, &batch, maybe_stored);
                    self.fail(index, &batch, error);
                }
                BatchEffect::Stored(batch) => self.delivered(index, &batch, StoredAt::UNKNOWN),
            }
        }
        self.requeue(index, requeued);
    }

    fn delivered(&mut self, index: usize, batch: &Batch, at: StoredAt) {
        if let Some(queue) = self.queues.get(&index) {
            let delivered = Delivered {
                partition: queue.buffer.partition,
                offset: at.base_offset,
                timestamp: at.log_append_time,
            };
            self.accumulator.counters.stored(batch.records, batch.bytes.len());
            batch.outcome.resolve(Ok(delivered));
            batch.release(&queue.buffer, &self.accumulator);
        }
    }

    pub(super) fn fail(&mut self, index: usize, batch: &Batch, error: SendError) {
        self.fail_receipts(&batch.outcome, batch.records, error);
        if let Some(queue) = self.queues.get(&index) {
            batch.release(&queue.buffer, &self.accumulator);
        }
    }

    fn refusal(
        &self,
        index: usize,
        batch: &Batch,
        result: &BatchResult,
        maybe_stored: bool,
    ) -> SendError {
        let BatchResult::Error(error) = result else {
            return self.deadline_passed(index, batch, maybe_stored);
        };
        if batch.started_at + self.options.delivery_timeout <= now() {
            return self.deadline_passed(index, batch, maybe_stored);
        }
        if maybe_stored {
            return self.outcome_unknown(index, error.clone());
        }
        self.refused(index, batch.records, error)
    }

    /// The error of records that are certainly not stored.
    pub(super) fn refused(&self, index: usize, records: u32, error: &DeliveryError) -> SendError {
        let (topic, partition) = self.topic_partition(index);
        let (ApiError { code, message }, detail) = error.to_refusal();
        SendError::Refused { topic, partition, records, code, message, detail }
    }

    fn sequence_error(
        &self,
        index: usize,
        batch: &Batch,
        result: &BatchResult,
        maybe_stored: bool,
    ) -> SendError {
        let (BatchResult::Error(error), false) = (result, maybe_stored) else {
            return self.outcome_unknown(index, DeliveryError::OutOfSequence);
        };
        let (error, _) = error.to_refusal();
        let (topic, partition) = self.topic_partition(index);
        SendError::Refused {
            topic,
            partition,
            records: batch.records,
            code: error.code,
            detail: None,
            message: format!(
                "{}; the broker lacks records of this producer that it had acknowledged, or never had them",
                error.message
            ),
        }
    }

    fn outcome_unknown(&self, index: usize, reason: DeliveryError) -> SendError {
        let (topic, partition) = self.topic_partition(index);
        SendError::OutcomeUnknown { topic, partition, reason }
    }
}

impl PartitionQueue {
    /// Lowers the topic's batch limit because of a refused batch. Returns false if the batch has
    /// only one record: smaller batches would not help.
    fn lower_limit(&mut self, batch_id: BatchId) -> bool {
        let Some(batch) = self.inflight.get_mut(batch_id).filter(|batch| batch.records > 1) else {
            return false;
        };
        self.buffer.batch_limit.refused(batch.uncompressed_bytes);
        true
    }

    /// Pauses the partition after an error.
    fn pause(&mut self, code: ErrorCode) {
        let now = now();
        if self.retry_at.is_none_or(|at| at <= now) {
            let chance = fastrand::f64();
            let pause = if passes_soon(code) {
                self.backoff.soon(chance)
            } else {
                self.backoff.next(chance)
            };
            self.retry_at = Some(now + pause);
        }
    }
}

/// Whether the error usually ends within moments, as during a change of leaders.
fn passes_soon(code: ErrorCode) -> bool {
    code.retry() == Retry::AfterRefresh
        || matches!(
            code,
            ErrorCode::UnknownLeaderEpoch
                | ErrorCode::NotEnoughReplicas
                | ErrorCode::NotEnoughReplicasAfterAppend
        )
}

/// The verdict for an error code.
fn verdict(code: ErrorCode) -> ResponseForBatch {
    match code {
        // The batch is stored, but the broker has forgotten its offset.
        ErrorCode::DuplicateSequence => ResponseForBatch::Stored,
        ErrorCode::OutOfOrderSequence => ResponseForBatch::OutOfSequence,
        ErrorCode::UnknownProducer => ResponseForBatch::Unknown,
        ErrorCode::FencedProducerEpoch => ResponseForBatch::Refused { fenced: true },
        code => match code.retry() {
            Retry::Later | Retry::AfterRefresh => ResponseForBatch::Again { uncertain: false },
            Retry::SameSequence => ResponseForBatch::Again { uncertain: true },
            Retry::Never => ResponseForBatch::Refused { fenced: false },
        },
    }
}
