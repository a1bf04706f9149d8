//! A record that a queue has delivered, its receipt, and the verdict on it.

use std::time::Duration;

use thalweg_protocol::batch::{BatchError, BatchReader, Record};
use thalweg_protocol::native::{self, ReceivedPartition};
use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};

use crate::consumer::ConsumedRecord;

/// The bytes of a reason that the broker keeps.
const REASON_BYTES_MAX: usize = 1_024;

/// A record that is locked for its receiver.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Delivery {
    /// The record.
    pub record: Record,
    /// Names the record and this attempt.
    pub receipt: LockReceipt,
    /// The remaining time of the lock when the call returned.
    pub lock: Duration,
}

impl Delivery {
    /// The record in the form in which a consumer returns it, and the receipt.
    pub fn into_parts(self) -> (ConsumedRecord, LockReceipt) {
        let Self { record: Record { offset, timestamp, key, value, headers }, receipt, .. } = self;
        let topic = receipt.topic.clone();
        let partition = receipt.partition;
        let leader_epoch = receipt.leader_epoch;
        let record = ConsumedRecord {
            topic,
            partition,
            offset,
            leader_epoch,
            timestamp,
            key,
            value,
            headers,
        };
        (record, receipt)
    }
}

/// Names one delivery of a record. Its holder may acknowledge the record, from any process and also
/// after a change of the leader, but not after a reset of the queue. As text it needs no escaping
/// in a URL.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct LockReceipt {
    /// The topic's name.
    pub topic: TopicName,
    /// The topic's id.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The offset of the record.
    pub offset: Offset,
    /// The number of the delivery, from 1.
    pub attempt: u16,
    /// The leader epoch of the record.
    pub leader_epoch: LeaderEpoch,
    /// Changes with each reset of the queue.
    pub(super) generation: Option<u32>,
}

/// A text that is no [`LockReceipt`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the receipt is malformed; pass it exactly as the queue has returned it")]
#[non_exhaustive]
pub struct InvalidReceipt;

impl InvalidReceipt {
    /// Always false: the same text fails again.
    pub const fn is_temporary(&self) -> bool {
        false
    }
}

/// The decision of a worker about a record that it has locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Verdict {
    /// The record is finished.
    Accept,
    /// The attempt has failed. The record is delivered again after the back-off, unless this was
    /// its last attempt.
    Release,
    /// The record cannot succeed, and becomes a dead letter.
    Reject,
    /// The worker needs more time: the lock begins again.
    Renew,
    /// The worker has not begun. The record is available at once, even after its last attempt.
    Return,
}

impl Verdict {
    const fn on_the_wire(self) -> native::Verdict {
        match self {
            Self::Accept => native::Verdict::Accept,
            Self::Release => native::Verdict::Release,
            Self::Reject => native::Verdict::Reject,
            Self::Renew => native::Verdict::Renew,
            Self::Return => native::Verdict::Return,
        }
    }
}

/// The verdict on one delivery.
#[derive(Clone, Debug)]
#[must_use = "`Queue::acknowledge` sends the acknowledgement"]
pub struct Acknowledgement {
    pub(super) topic: TopicName,
    pub(super) wire: native::Acknowledgement,
}

impl Acknowledgement {
    /// An acknowledgement without a reason, and with the back-off of the queue.
    pub fn new(receipt: &LockReceipt, verdict: Verdict) -> Self {
        let LockReceipt { topic_id: topic, partition, offset, attempt, leader_epoch, .. } =
            *receipt;
        let delay_ms = None;
        let reason = String::new();
        let wire = native::Acknowledgement {
            topic,
            partition,
            offset,
            attempt,
            leader_epoch,
            verdict: verdict.on_the_wire(),
            delay_ms,
            reason,
            generation: receipt.generation,
        };
        Self { topic: receipt.topic.clone(), wire }
    }

    /// For a release, sets the time until the next attempt instead of the back-off.
    pub fn delay(mut self, delay: Duration) -> Self {
        self.wire.delay_ms = Some(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX));
        self
    }

    /// For a release or a rejection, sets the text of the dead letter. Its first 1,024 bytes count.
    pub fn reason(mut self, reason: impl Into<String>) -> Self {
        self.wire.reason = reason.into();
        self.wire.reason.truncate(self.wire.reason.floor_char_boundary(REASON_BYTES_MAX));
        self
    }
}

/// The records that a leader has returned for a partition of `topic`.
pub(super) fn deliveries(
    topic: &TopicName,
    received: ReceivedPartition,
    lock: Duration,
) -> Result<Vec<Delivery>, BatchError> {
    let ReceivedPartition { topic: topic_id, partition, records, acquired, generation, .. } =
        received;
    let mut deliveries = Vec::new();
    for batch in BatchReader::new(records) {
        let batch = batch?;
        batch.verify_checksum()?;
        for record in batch.records()? {
            let record = record?;
            let offset = record.offset;
            let range = acquired.get(acquired.partition_point(|range| range.last < offset));
            let Some(range) = range.filter(|range| range.first <= offset) else { continue };
            let topic = topic.clone();
            let attempt = range.attempt;
            let leader_epoch = range.leader_epoch;
            let receipt = LockReceipt {
                topic,
                topic_id,
                partition,
                offset,
                attempt,
                leader_epoch,
                generation,
            };
            deliveries.push(Delivery { record, receipt, lock });
        }
    }
    Ok(deliveries)
}
