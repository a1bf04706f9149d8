//! Sends the appends, reads and deletions that planners ask for to the target cluster, and sorts
//! the results into `MirrorAppendOutcome`s.

use std::ops::Range;
use std::sync::Arc;

use thalweg_client::admin::{BatchPosition, MirrorAppend, MirrorEnds, MirrorError, StoredBatches};
use thalweg_client::{Admin, AdminError, ErrorCode, LeaderEpoch, Offset, Retry, TopicName};
use thalweg_operations::migration::{MigrationState, Skipped};
use thalweg_operations::{Failure, failure};
use thalweg_protocol::TopicPartition;
use tokio::sync::{Mutex, Semaphore};

use crate::context::Context;
use crate::mirrors::PlannerSlot;
use crate::plan::TargetAnswer;

/// The result of one request.
#[derive(Debug)]
pub(super) enum MirrorAppendOutcome {
    Appended(MirrorEnds),
    Answered(TargetAnswer),
    /// The planner's view is outdated: another copier was first, or the leader epoch has changed.
    Overtaken,
    /// The topic is no mirror any more.
    Promoted,
    /// The request will be refused again.
    Refused(String),
    /// A later attempt may succeed.
    Failed(String),
}

/// A request that concerns one partition only.
#[derive(Clone, Copy, Debug)]
pub(super) enum Single {
    Read(Offset),
    Delete(Offset),
}

/// Offsets that the source has deleted before they were copied.
pub(super) struct Gap {
    pub(super) topic: TopicName,
    pub(super) topic_partition: TopicPartition,
    pub(super) offsets: Range<Offset>,
}

async fn store_gaps(
    context: &Context,
    state: &Mutex<MigrationState>,
    gaps: &[Gap],
) -> Result<(), Failure> {
    if gaps.is_empty() {
        return Ok(());
    }
    let mut state = state.lock().await;
    state.refresh(&context.admin).await?;
    let mut changes = Vec::new();
    for gap in gaps {
        context.notes.warn_of_gap(gap.topic.as_str());
        changes.push(Skipped::change(
            &state,
            context.source.cluster_id(),
            gap.topic_partition,
            &gap.offsets,
        ));
    }
    state.store(&context.admin, changes).await
}

/// Stores the gaps first, because a mirror that has passed a gap shows no sign of it.
pub(super) async fn append(
    context: Arc<Context>,
    state: Arc<Mutex<MigrationState>>,
    gaps: Vec<Gap>,
    appends: Vec<(PlannerSlot, MirrorAppend)>,
) -> Vec<(PlannerSlot, MirrorAppendOutcome)> {
    let (slots, appends): (Vec<_>, Vec<_>) = appends.into_iter().unzip();
    match store_gaps(&context, &state, &gaps).await {
        Ok(()) => {}
        Err(cause) if cause.kind().is_retriable() => {
            let text = cause.into_advised_text();
            return slots
                .into_iter()
                .map(|slot| (slot, MirrorAppendOutcome::Failed(text.clone())))
                .collect();
        }
        // Append despite a final error, such as a missing right. During a wait, the source would
        // delete still more records.
        Err(cause) => context.notes.warn(&cause.into_advised_text()),
    }
    let admin = &context.admin;
    let outcome = |result| match result {
        Ok(ends) => MirrorAppendOutcome::Appended(ends),
        Err(MirrorError::UnexpectedEnd { .. }) => MirrorAppendOutcome::Overtaken,
        Err(MirrorError::NotMirror) => MirrorAppendOutcome::Promoted,
        // A promotion begins a leader epoch, too, and the next append learns of the promotion.
        Err(MirrorError::Failed(error)) if error.code() == Some(ErrorCode::FencedLeaderEpoch) => {
            MirrorAppendOutcome::Overtaken
        }
        Err(MirrorError::Failed(error)) if error.retry() == Retry::Never => {
            MirrorAppendOutcome::Refused(format!(
                "the target refuses the batches: {}",
                failure::reason(&error)
            ))
        }
        Err(error) => MirrorAppendOutcome::Failed(error.to_string()),
    };
    slots.into_iter().zip(admin.append_mirrored(&appends).await.into_iter().map(outcome)).collect()
}

/// Waits for one of the `turns`, so that thousands of partitions do not ask at once.
pub(super) async fn single(
    admin: Admin,
    turns: Arc<Semaphore>,
    name: TopicName,
    slot: PlannerSlot,
    request: Single,
) -> Vec<(PlannerSlot, MirrorAppendOutcome)> {
    let _turn = turns.acquire().await;
    let topic = slot.topic_partition.topic;
    let partition = slot.topic_partition.partition;
    let result = match request {
        Single::Read(offset) => {
            let from =
                BatchPosition { topic, partition, offset, last_epoch: LeaderEpoch::UNCHECKED };
            admin.read_batches(name.as_str(), from, 1).await.map(|stored| match stored {
                StoredBatches::Read(batches) => {
                    MirrorAppendOutcome::Answered(TargetAnswer::Read(batches))
                }
                StoredBatches::Gone => MirrorAppendOutcome::Overtaken,
                StoredBatches::Damaged { .. } => MirrorAppendOutcome::Refused(format!(
                    "the mirror's batch at offset {offset} is damaged; delete the mirror with \
                     `thalweg topic delete`, which lets the copier begin again"
                )),
            })
        }
        Single::Delete(before) => {
            let deleted = admin.delete_mirrored(&name, topic, partition, before).await;
            deleted.map(|_| MirrorAppendOutcome::Answered(TargetAnswer::Deleted))
        }
    };
    let outcome = result.unwrap_or_else(|error| match error {
        AdminError::Refused { code, .. } if !code.is_retriable() => {
            MirrorAppendOutcome::Refused(Failure::from(error).into_text())
        }
        error => MirrorAppendOutcome::Failed(error.to_string()),
    });
    vec![(slot, outcome)]
}
