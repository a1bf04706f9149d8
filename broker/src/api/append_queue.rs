//! Collects the small batches of requests that a connection has received together, so that each log gets one write.
//!
//! The connection flushes its queue before it begins another kind of request, and before it waits for anything. So the queue
//! holds no more than one turn of the connection, no batch waits for a timer, and each partition keeps the order of arrival.

use std::sync::{Arc, Mutex};

use thalweg_foundation::MutexExt;
use thalweg_protocol::{LeaderEpoch, TimestampMs};
use thalweg_storage::CheckedBatch;
use tokio::sync::oneshot;

use crate::partition::{AppendAttempt, Partition, PartitionError, append_together};

/// Has the result of [`Partition::try_append`] once the queue is flushed.
pub(super) type QueuedResult = oneshot::Receiver<Result<AppendAttempt, PartitionError>>;

/// The queue of one connection. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct AppendQueue {
    batches: Arc<Mutex<Vec<QueuedBatch>>>,
}

#[derive(Debug)]
struct QueuedBatch {
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    batch: CheckedBatch,
    received: TimestampMs,
    result: oneshot::Sender<Result<AppendAttempt, PartitionError>>,
}

impl AppendQueue {
    pub(crate) fn is_empty(&self) -> bool {
        self.batches.locked().is_empty()
    }

    /// Queues a batch whose producer waits for its commit.
    pub fn push(
        &self,
        partition: &Arc<Partition>,
        leader_epoch: LeaderEpoch,
        batch: CheckedBatch,
        received: TimestampMs,
    ) -> QueuedResult {
        let ((result, receiver), partition) = (oneshot::channel(), Arc::clone(partition));
        self.batches.locked().push(QueuedBatch {
            partition,
            leader_epoch,
            batch,
            received,
            result,
        });
        receiver
    }

    /// Appends all batches.
    pub fn flush(&self) {
        let mut batches = std::mem::take(&mut *self.batches.locked());
        // A stable sort, which keeps the order within each partition.
        batches.sort_by_key(|queued| queued.partition.at());
        let mut left = batches.into_iter();
        append_together(|| {
            while let Some(first) = left.as_slice().first() {
                let results = append_first(first, left.as_slice());
                for (result, queued) in results.into_iter().zip(&mut left) {
                    // Fails if the connection has ended.
                    drop(queued.result.send(result));
                }
            }
        });
    }
}

/// Appends the first batch of `batches`, together with the next batches if they form a run.
fn append_first(
    first: &QueuedBatch,
    batches: &[QueuedBatch],
) -> Vec<Result<AppendAttempt, PartitionError>> {
    let QueuedBatch { partition, leader_epoch, batch, received, .. } = first;
    let is_alike = |it: &&QueuedBatch| {
        Arc::ptr_eq(&it.partition, partition) && it.leader_epoch == *leader_epoch
    };
    let alike: Vec<_> = batches.iter().take_while(is_alike).map(|it| &it.batch).collect();
    // After an error, each batch tries by itself and gets its own error.
    if alike.len() > 1
        && let Ok(run) = partition.append_run(&alike, *leader_epoch, *received)
        && !run.is_empty()
    {
        return run.into_iter().map(|accepted| Ok(AppendAttempt::Accepted(accepted))).collect();
    }
    vec![partition.try_append(batch, *leader_epoch, true, *received)]
}
