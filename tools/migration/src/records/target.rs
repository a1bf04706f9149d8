//! The requests of planners to the mirrors, as calls of our client.

use std::sync::Arc;

use thalweg_client::{
    Admin, AdminError, BatchPosition, ErrorCode, LeaderEpoch, MirrorAppend, MirrorEnds,
    MirrorError, Offset, Retry, StoredBatches, TopicName,
};
use thalweg_operations::{Failure, failure};
use tokio::sync::Semaphore;

use crate::mirrors::Slot;
use crate::plan::TargetAnswer;

/// The result of one request.
#[derive(Debug)]
pub(super) enum Outcome {
    Appended(MirrorEnds),
    Answered(TargetAnswer),
    /// Another copier was first, or a new leader epoch.
    Overtaken,
    Promoted,
    /// The request will be refused again.
    Refused(String),
    Failed(String),
}

/// A request that concerns one partition only.
#[derive(Clone, Copy, Debug)]
pub(super) enum Single {
    Read(Offset),
    Delete(Offset),
}

pub(super) async fn append(
    admin: Admin,
    appends: Vec<(Slot, MirrorAppend)>,
) -> Vec<(Slot, Outcome)> {
    let (slots, appends): (Vec<_>, Vec<_>) = appends.into_iter().unzip();
    let outcome = |result| match result {
        Ok(ends) => Outcome::Appended(ends),
        Err(MirrorError::UnexpectedEnd { .. }) => Outcome::Overtaken,
        Err(MirrorError::NotMirror) => Outcome::Promoted,
        // A promotion begins a leader epoch, too, and the next append learns of the promotion.
        Err(MirrorError::Failed(error)) if error.code() == Some(ErrorCode::FencedLeaderEpoch) => {
            Outcome::Overtaken
        }
        Err(MirrorError::Failed(error)) if error.retry() == Retry::Never => {
            Outcome::Refused(format!("the target refuses the batches: {}", failure::reason(&error)))
        }
        Err(error) => Outcome::Failed(error.to_string()),
    };
    slots.into_iter().zip(admin.append_mirrored(&appends).await.into_iter().map(outcome)).collect()
}

/// Waits for one of the `turns`, so that thousands of partitions do not ask at once.
pub(super) async fn single(
    admin: Admin,
    turns: Arc<Semaphore>,
    name: TopicName,
    slot: Slot,
    request: Single,
) -> Vec<(Slot, Outcome)> {
    let _turn = turns.acquire().await;
    let topic = slot.at.topic;
    let partition = slot.at.partition;
    let result = match request {
        Single::Read(offset) => {
            let from =
                BatchPosition { topic, partition, offset, last_epoch: LeaderEpoch::UNCHECKED };
            admin.read_batches(name.as_str(), from, 1).await.map(|stored| match stored {
                StoredBatches::Read(batches) => Outcome::Answered(TargetAnswer::Read(batches)),
                StoredBatches::Gone => Outcome::Overtaken,
                StoredBatches::Damaged { .. } => Outcome::Refused(format!(
                    "the mirror's batch at offset {offset} is damaged; delete the mirror with \
                     `thalweg topic delete`, which lets the copier begin again"
                )),
            })
        }
        Single::Delete(before) => {
            let deleted = admin.delete_mirrored(&name, topic, partition, before).await;
            deleted.map(|_| Outcome::Answered(TargetAnswer::Deleted))
        }
    };
    let outcome = result.unwrap_or_else(|error| match error {
        AdminError::Refused { code, .. } if !code.is_retriable() => {
            Outcome::Refused(Failure::from(error).into_text())
        }
        error => Outcome::Failed(error.to_string()),
    });
    vec![(slot, outcome)]
}
