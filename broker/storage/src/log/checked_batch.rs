//! A producer's batch that was validated and is ready to append.

use bytes::Bytes;
use thalweg_protocol::TimeRange;
use thalweg_protocol::TransactionNumber;
use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::batch::ValidBatch;

use crate::log_dir::WritePriority;
use crate::producer::{Continuation, ProducerBatch, TransactionMembership, producer_batch};

/// A batch that has passed [`check_produced`](thalweg_protocol::batch::check_produced), with its
/// header.
#[derive(Clone, Debug)]
pub struct CheckedBatch {
    header: BatchHeader,
    bytes: Bytes,
    continuation: Continuation,
    permit: Option<TransactionNumber>,
    /// The stored batch that is known to have the same records.
    original: Option<BatchHeader>,
    priority: WritePriority,
    /// The timestamps of the records, if the check has reported them.
    times: Option<TimeRange>,
}

impl CheckedBatch {
    /// `bytes` are exactly one validated batch, and `header` is its header.
    ///
    /// # Panics
    /// If `header` does not describe exactly `bytes`.
    pub fn new(header: BatchHeader, bytes: Bytes) -> Self {
        assert_eq!(header.total_bytes(), bytes.len(), "a checked batch is exactly its bytes");
        Self {
            header,
            bytes,
            continuation: Continuation::Never,
            permit: None,
            original: None,
            priority: WritePriority::Ordinary,
            times: None,
        }
    }

    /// Like [`Self::new`], with all that the check has found.
    pub fn of(valid: ValidBatch, bytes: Bytes) -> Self {
        Self { times: Some(valid.times), ..Self::new(valid.header, bytes) }
    }

    pub(super) const fn times(&self) -> Option<TimeRange> {
        self.times
    }

    /// The batch, with a priority that lets [`Log::append`](crate::Log::append) store it on a full
    /// disk.
    #[must_use]
    pub fn with_priority(self, priority: WritePriority) -> Self {
        Self { priority, ..self }
    }

    pub const fn priority(&self) -> WritePriority {
        self.priority
    }

    /// The batch of a producer that continues its sequence after a pause, however long, like those
    /// of Kafka.
    #[must_use]
    pub fn continuing(self) -> Self {
        Self { continuation: Continuation::AfterDiscard, ..self }
    }

    /// The batch of a producer that may continue at any sequence, because no earlier batch is
    /// missing.
    #[must_use]
    pub fn resuming(self) -> Self {
        Self { continuation: Continuation::Always, ..self }
    }

    /// The batch, admitted by the coordinator to the transaction with this number.
    #[must_use]
    pub fn permitted(self, number: TransactionNumber) -> Self {
        Self { permit: Some(number), ..self }
    }

    /// The batch, known to have the same records as `original` in the log.
    pub(super) fn repeating(self, original: BatchHeader) -> Self {
        Self { original: Some(original), ..self }
    }

    pub(super) const fn original(&self) -> Option<BatchHeader> {
        self.original
    }

    pub const fn continuation(&self) -> Continuation {
        self.continuation
    }

    /// The producer and the sequence numbers, unless the producer is not idempotent.
    pub fn producer(&self) -> Option<ProducerBatch> {
        let batch = producer_batch(&self.header)?;
        let permit = self.permit.filter(|_| batch.membership != TransactionMembership::Plain);
        let membership = permit.map_or(batch.membership, TransactionMembership::Permitted);
        Some(ProducerBatch { continuation: self.continuation, membership, ..batch })
    }

    pub const fn header(&self) -> &BatchHeader {
        &self.header
    }

    pub const fn bytes(&self) -> &Bytes {
        &self.bytes
    }
}
