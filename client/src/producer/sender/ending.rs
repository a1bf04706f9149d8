//! Accounts for the records that end without an acknowledgement: counts them, logs them, and fails
//! those that remain when the sender ends.

use std::time::Duration;

use super::super::receipt::BatchOutcome;
use super::Sender;
use crate::clock::Instant;
use crate::error::{DeliveryError, FlushError, SendError};

/// The shortest time between two lines about failed records.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

impl Sender {
    /// Fails the receipts of a batch. Does nothing if its deadline has passed in flight before.
    pub(super) fn fail_receipts(&mut self, outcome: &BatchOutcome, records: u32, error: SendError) {
        if !outcome.is_resolved() {
            self.accumulator.counters.failed(records);
            self.failures.add(records, &error);
            FlushError::add(&mut self.unlogged, records, &error);
            outcome.resolve(Err(error));
        }
    }

    pub(super) fn log_failures_when_due(&mut self, now: Instant) {
        if self.unlogged.is_none() {
            return;
        }
        if now < self.next_log {
            self.wake_at = self.wake_at.min(self.next_log);
            return;
        }
        self.next_log = now + LOG_INTERVAL;
        self.log_failures("records were not delivered");
    }

    fn log_failures(&mut self, message: &str) {
        let Some(FlushError { records_failed: records, first, .. }) = self.unlogged.take() else {
            return;
        };
        if self.options.discards_on_drop {
            tracing::debug!(records, %first, "{message}");
        } else {
            tracing::warn!(records, %first, "{message}");
        }
    }
}

/// Runs at the end of the task, and also if the runtime ends under it.
impl Drop for Sender {
    fn drop(&mut self) {
        self.log_failures("records were not delivered");
        for buffer in self.accumulator.close() {
            while let Some(batch) = buffer.take() {
                let records = batch.builder.record_count().unsigned_abs();
                self.fail_receipts(&batch.outcome, records, SendError::Closed);
            }
        }
        for queue in std::mem::take(&mut self.queues).into_values() {
            for batch in queue.inflight.batches() {
                let error = SendError::OutcomeUnknown {
                    topic: queue.buffer.topic.to_string(),
                    partition: queue.buffer.partition,
                    reason: DeliveryError::ProducerEnded,
                };
                self.fail_receipts(&batch.outcome, batch.records, error);
            }
            for batch in &queue.requeued {
                self.fail_receipts(&batch.outcome, batch.records, SendError::Closed);
            }
        }
        self.log_failures(
            "the producer ended before these records were delivered; await `Producer::close` \
             before the runtime ends",
        );
    }
}
