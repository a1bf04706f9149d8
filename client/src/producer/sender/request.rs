//! A produce request in flight, and its batches.

use thalweg_protocol::{LeaderEpoch, TopicId};

use super::super::sequence::BatchId;
use crate::clock::Instant;

/// A produce request in flight.
pub(super) struct InflightRequest {
    /// Increases with each request of the producer.
    pub(super) id: u64,
    pub(super) started_at: Instant,
    pub(super) bytes: usize,
    /// In the order of the request.
    pub(super) batches: Vec<RequestBatch>,
}

impl InflightRequest {
    /// Whether all its batches were moved to other leaders.
    pub(super) fn is_abandoned(&self) -> bool {
        self.batches.iter().all(|batch| batch.is_abandoned)
    }
}

/// A batch of a request.
pub(super) struct RequestBatch {
    pub(super) topic: TopicId,
    pub(super) queue: usize,
    pub(super) batch_id: BatchId,
    pub(super) epoch: LeaderEpoch,
    /// Whether the batch was moved to a new leader, so that this response does not matter.
    pub(super) is_abandoned: bool,
}
