//! The two topics of a merge, and the requests about their partitions.

use std::cell::Cell;

use bytes::Bytes;
use thalweg_client::{Admin, AdminError};
use thalweg_operations::topics::{MergeEffects, merge_effects};
use thalweg_operations::{Failure, FailureKind};
use thalweg_protocol::batch::{Batch, BatchReader};
use thalweg_protocol::native::{
    MergeAction, MergeLog, MergePartitionRequest, MergePartitionResponse, MergeStep,
    MergeTopicRequest,
};
use thalweg_protocol::{BrokerId, Offset, PartitionIndex, TopicId};
use thalweg_verdicts::{Finding, Subject, Verdict};

/// The most partitions or groups on which a merge works at a time.
pub(super) const PARALLEL_MAX: usize = 8;

/// The work of a merge at this moment. The numbers count records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MergeStage {
    Checking(u64),
    Copying(u64),
    Verifying(u64),
    StoppingWrites,
    MovingOffsets,
    Finishing,
}

pub(super) struct MergedPair<'a> {
    pub(super) admin: &'a Admin,
    pub(super) name: String,
    pub(super) deleted: TopicId,
    pub(super) newer: TopicId,
    pub(super) partitions: Vec<PartitionIndex>,
    pub(super) report: &'a dyn Fn(MergeStage),
}

/// One partition of either topic.
pub(super) struct MergedLog<'a> {
    pair: &'a MergedPair<'a>,
    topic: TopicId,
    partition: PartitionIndex,
    /// The broker that has answered last.
    leader: Cell<BrokerId>,
}

/// The offsets of the same partition in both topics.
#[derive(Clone, Copy, Debug)]
pub(super) struct BothLogs {
    pub(super) older: MergeLog,
    pub(super) newer: MergeLog,
}

impl MergedPair<'_> {
    /// Returns the number of the current hold, or 0.
    pub(super) async fn step(&self, step: MergeStep, hold: u64) -> Result<u64, Failure> {
        let request = MergeTopicRequest { topic: self.deleted, newer: self.newer, step, hold };
        Ok(self.admin.merge_topic(request).await?.hold)
    }

    /// The effects of the deleted topic's settings on the newer topic.
    pub(super) async fn effects(&self) -> Result<MergeEffects, Failure> {
        let step = MergeStep::Check;
        let request = MergeTopicRequest { topic: self.deleted, newer: self.newer, step, hold: 0 };
        let deleted = self.admin.merge_topic(request).await?;
        let settings = deleted.settings.into_iter().map(|it| (it.key, it.value)).collect();
        merge_effects(self.admin, &self.name, &settings, deleted.replicas.into()).await
    }

    pub(super) fn log(&self, topic: TopicId, partition: PartitionIndex) -> MergedLog<'_> {
        MergedLog { pair: self, topic, partition, leader: Cell::new(BrokerId::NONE) }
    }

    pub(super) async fn describe(&self, partition: PartitionIndex) -> Result<BothLogs, Failure> {
        let older = self.log(self.deleted, partition).describe().await?;
        let newer = self.log(self.newer, partition).describe().await?;
        Ok(BothLogs { older, newer })
    }

    pub(super) fn subject(&self, partition: PartitionIndex) -> Subject {
        Subject::Partition { topic: self.name.clone(), partition: partition.get().unsigned_abs() }
    }

    /// The failure for findings that refuse the merge.
    pub(super) fn refusal(&self, findings: impl IntoIterator<Item = Finding>) -> Failure {
        let ruling = findings.into_iter().collect::<Verdict>().rule(&[]);
        let text = format!("topic {} is not merged: {}", self.name, ruling.refusals.join("\n"));
        Failure::new(FailureKind::Conflict, text).with_codes(ruling.codes)
    }
}

impl MergedLog<'_> {
    pub(super) async fn describe(&self) -> Result<MergeLog, Failure> {
        let response = self.ask(self.request(MergeAction::Describe)).await?;
        response.log.ok_or_else(|| self.unreadable("the response lacks the offsets"))
    }

    /// The client ids of the Kafka connections that read the newer topic at this log's leader.
    pub(super) async fn readers(&self) -> Result<Vec<String>, Failure> {
        Ok(self.ask(self.request(MergeAction::Describe)).await?.readers)
    }

    /// At least one batch, of which the first has the offset. Aborted batches have no records.
    pub(super) async fn read(&self, offset: Offset) -> Result<Vec<Batch>, Failure> {
        let request = MergePartitionRequest { offset, ..self.request(MergeAction::Read) };
        let bytes = self.ask(request).await?.batches;
        let batches: Result<Vec<_>, _> = BatchReader::new(bytes).collect();
        let batches = batches.map_err(|error| self.unreadable(error))?;
        if end_of(&batches) <= offset {
            return Err(self.unreadable(format_args!("the response lacks offset {offset}")));
        }
        Ok(batches)
    }

    pub(super) async fn check(&self, batches: Bytes) -> Result<(), AdminError> {
        self.ask(MergePartitionRequest { batches, ..self.request(MergeAction::Check) })
            .await
            .map(drop)
    }

    /// Appends to a log that ends at `offset`, so that it ends at `end`.
    pub(super) async fn append(
        &self,
        offset: Offset,
        batches: Bytes,
        end: Offset,
    ) -> Result<(), AdminError> {
        let request =
            MergePartitionRequest { offset, end, batches, ..self.request(MergeAction::Append) };
        self.ask(request).await.map(drop)
    }

    pub(super) fn unreadable(&self, cause: impl std::fmt::Display) -> Failure {
        Failure::failed(format!("cannot read {}: {cause}", self.pair.subject(self.partition)))
    }

    fn request(&self, action: MergeAction) -> MergePartitionRequest {
        MergePartitionRequest {
            topic: self.topic,
            partition: self.partition,
            newer: self.pair.newer,
            action,
            offset: Offset::NONE,
            end: Offset::NONE,
            batches: Bytes::new(),
        }
    }

    async fn ask(
        &self,
        request: MergePartitionRequest,
    ) -> Result<MergePartitionResponse, AdminError> {
        let response = self.pair.admin.merge_partition(self.leader.get(), request).await?;
        self.leader.set(response.leader);
        Ok(response)
    }
}

/// The offset after the last batch; -1 without a batch.
pub(super) fn end_of(batches: &[Batch]) -> Offset {
    batches.last().map_or(Offset::NONE, |batch| batch.header.next_offset())
}
