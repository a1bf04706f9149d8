//! Failover: batches sent to an unresponsive leader move to its successor.
//!
//! When a response takes much longer than usual, the sender asks *other* brokers for metadata.
//! Batches are moved only if that names another leader in a later epoch, or does not list the
//! broker any more. They count as sent with an unknown outcome, so they go to the new leader with
//! the same sequences and in order. A leader that is only slow keeps its batches.

use std::sync::Arc;

use super::super::sequence::ResponseForBatch;
use super::Sender;
use super::responses::BatchResult;
use crate::clock::{Instant, millis};
use crate::error::{CallError, DeliveryError};
use crate::latency::ask_again_after;
use crate::metadata::CachedMetadata;
use crate::router::LedPartition;

impl Sender {
    /// Looks for brokers whose response is overdue.
    pub(super) fn watch_silence(&mut self, now: Instant) {
        let mut silent = Vec::new();
        for (address, broker) in &mut self.brokers {
            let Some(since) = broker.awaiting_since() else {
                continue;
            };
            let overdue_at = since + broker.latency.overdue_after();
            if now < overdue_at {
                broker.ask_again_at = None;
                self.wake_at = self.wake_at.min(overdue_at);
                continue;
            }
            if !self.router.knows_others(address) {
                continue;
            }
            if broker.ask_again_at.is_none_or(|at| at <= now) {
                broker.ask_again_at = Some(now + ask_again_after(now - since));
                self.router.pool().suspect(address);
                self.refresh.want();
            }
            if let Some(ask_again_at) = broker.ask_again_at {
                self.wake_at = self.wake_at.min(ask_again_at);
            }
            silent.push((address.clone(), since));
        }
        let image = self.router.image();
        for (address, since) in silent {
            let silent_ms = millis(now - since);
            self.move_batches(&address, &image, silent_ms);
        }
    }

    /// Takes back the batches of an unresponsive broker that is no longer the leader.
    fn move_batches(&mut self, address: &Arc<str>, image: &CachedMetadata, silent_ms: u32) {
        let Some(broker) = self.brokers.get_mut(address) else {
            return;
        };
        let is_gone = image.is_delisted(address);
        let mut abandoned = Vec::new();
        for batch in broker.sent.iter_mut().flat_map(|sent| &mut sent.batches) {
            let Some(queue) = self.queues.get(&batch.queue).filter(|_| !batch.is_abandoned) else {
                continue;
            };
            let partition = queue.buffer.partition;
            let led = LedPartition { topic: batch.topic, partition, epoch: batch.epoch };
            if is_gone || image.has_moved(&led, address) {
                batch.is_abandoned = true;
                abandoned.push((batch.queue, batch.batch_id));
            }
        }
        if abandoned.is_empty() {
            return;
        }
        // A late response does not matter any more.
        for sent in broker.sent.extract_if(.., |sent| sent.is_abandoned()) {
            broker.requests_in_flight = broker.requests_in_flight.saturating_sub(1);
            broker.bytes_in_flight = broker.bytes_in_flight.saturating_sub(sent.bytes);
        }
        self.accumulator.counters.answered(abandoned.len());
        tracing::debug!(%address, silent_ms, batches = abandoned.len(), "batches moved from an unresponsive leader");
        let waited_ms = u64::from(silent_ms);
        let error = CallError::TimedOut { address: address.to_string(), api: "Produce", waited_ms };
        let result = BatchResult::Error(DeliveryError::Call(error));
        for (queue, batch_id) in abandoned {
            self.apply_verdict(
                queue,
                batch_id,
                ResponseForBatch::Again { uncertain: true },
                &result,
            );
        }
    }
}
