//! Commits the offsets that a group has in another cluster.

use std::collections::BTreeMap;

use bytes::Bytes;
use thalweg_protocol::native::{CopiedPartition, CopyOffsetsRequest};
use thalweg_protocol::{Offset, PartitionIndex, TimestampMs};

use super::groups::{commit_result, lookup_error};
use super::{Admin, name};
use crate::consumer::CommitError;

/// An offset for [`Admin::copy_group_offsets`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "`Admin::copy_group_offsets` commits the offset"]
pub struct CopiedOffset {
    topic: String,
    partition: PartitionIndex,
    offset: Offset,
    metadata: String,
    replaces: (Offset, TimestampMs),
    entries: Bytes,
    entries_end: Offset,
}

impl CopiedOffset {
    /// An offset for a partition in which the group has none yet.
    pub fn new(topic: impl Into<String>, partition: PartitionIndex, offset: Offset) -> Self {
        let replaces = (Offset::NONE, TimestampMs::NONE);
        Self {
            topic: topic.into(),
            partition,
            offset,
            metadata: String::new(),
            replaces,
            entries: Bytes::new(),
            entries_end: Offset::NONE,
        }
    }

    /// Sets the commit metadata.
    pub fn metadata(self, text: impl Into<String>) -> Self {
        Self { metadata: text.into(), ..self }
    }

    /// For a queue, adds the entries that [`Admin::export_queue`] has returned with the start
    /// offset, so that the queue does not repeat the finished records above that offset. They count
    /// up to `end`, below which both clusters have the same records. A cluster below metadata
    /// version 6 ignores them.
    pub fn entries(self, entries: Bytes, end: Offset) -> Self {
        Self { entries, entries_end: end, ..self }
    }

    /// Names the commit that it replaces, as [`Admin::group_offsets`] has returned it. Read that
    /// before the offset at the source, so that an older copy never replaces a newer one.
    pub const fn replacing(mut self, offset: Offset, time: TimestampMs) -> Self {
        self.replaces = (offset, time);
        self
    }
}

/// The offsets of groups that run in another cluster.
impl Admin {
    /// Commits offsets for a group without members. A partition fails with
    /// [`ErrorCode::OffsetConflict`](crate::ErrorCode::OffsetConflict) if it has another commit
    /// than its offset names, or a commit that was not copied. [`Self::group_offsets`] shows copied
    /// commits with [`LeaderEpoch::COPIED`](crate::LeaderEpoch::COPIED).
    pub async fn copy_group_offsets(
        &self,
        group: &str,
        offsets: impl IntoIterator<Item = CopiedOffset>,
    ) -> Result<(), CommitError> {
        self.copy_offsets(group, false, offsets.into_iter().collect()).await
    }

    /// Like [`Self::copy_group_offsets`], for the start offsets of a queue, which is created if it
    /// is missing. A partition also fails once a worker has received from it.
    pub async fn copy_queue_offsets(
        &self,
        group: &str,
        offsets: impl IntoIterator<Item = CopiedOffset>,
    ) -> Result<(), CommitError> {
        self.copy_offsets(group, true, offsets.into_iter().collect()).await
    }

    async fn copy_offsets(
        &self,
        group: &str,
        is_queue: bool,
        offsets: Vec<CopiedOffset>,
    ) -> Result<(), CommitError> {
        let operation = format!("copy offsets of group {group}");
        let count = offsets.len();
        if count == 0 {
            return Ok(());
        }
        let mut partitions = Vec::with_capacity(count);
        let mut names = BTreeMap::new();
        for CopiedOffset { topic, partition, offset, metadata, replaces, entries, entries_end } in
            offsets
        {
            let name = name(&topic).map_err(CommitError::Config)?;
            let topic = self.router.topic_id(&operation, &name).await.map_err(lookup_error)?;
            names.insert(topic, name);
            let (replaced_offset, replaced_time) = replaces;
            partitions.push(CopiedPartition {
                topic,
                partition,
                offset,
                metadata,
                replaced_offset,
                replaced_time,
                entries,
                entries_end,
            });
        }
        let request = CopyOffsetsRequest { group: group.to_owned(), is_queue, partitions };
        let answered = self
            .router
            .ask_coordinator(&operation, group, &request, |answer, _| Ok(answer.topics))
            .await;
        commit_result(group, answered, &names, count)
    }
}
