//! A record in progress.

use std::fmt;
use std::sync::Arc;

use super::commit::GroupPartition;
use super::consumed::ConsumedRecord;
use super::progress::ConsumerProgress;
use super::shared::ConsumerShared;
use super::unfinished::WorkId;

/// A record in progress, from [`Committer::begin`](crate::Committer::begin). No commit covers it
/// before [`finish`](Self::finish), and a revocation of its partition waits for it up to the drain
/// timeout. Closing the consumer waits for it up to the close timeout. Once the member has lost the
/// partition, the work has no effect on commits.
///
/// Dropping it abandons the record: the partition's commits stay before it, a warning is logged,
/// and commits report [`CommitError::Abandoned`](crate::CommitError::Abandoned). To go on, begin
/// the record again, or seek back to it.
#[must_use = "`finish` marks the record as done"]
pub struct Work {
    partition: GroupPartition,
    /// `None` if the record holds back no commit.
    registered: Option<(Arc<ConsumerProgress>, WorkId)>,
    shared: Arc<ConsumerShared>,
    when_dropped: WhenDropped,
}

/// The state of a record after the end of its [`Work`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WhenDropped {
    Finished,
    Abandoned,
    /// The record is left to the partition's next owner on purpose.
    Unmarked,
}

impl Work {
    pub(super) fn begin(
        shared: &Arc<ConsumerShared>,
        progress: Option<Arc<ConsumerProgress>>,
        record: &ConsumedRecord,
        when_dropped: WhenDropped,
    ) -> Self {
        let id = progress.as_ref().and_then(|progress| progress.begin_work(record.offset));
        Self {
            partition: GroupPartition { topic: record.topic.clone(), partition: record.partition },
            registered: progress.zip(id),
            shared: Arc::clone(shared),
            when_dropped,
        }
    }

    /// Marks the record as done.
    pub fn finish(mut self) {
        self.when_dropped = WhenDropped::Finished;
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        let Some((progress, id)) = self.registered.take() else { return };
        let mut unfinished = progress.unfinished();
        if !unfinished.end(id) {
            return;
        }
        match self.when_dropped {
            WhenDropped::Finished => {}
            WhenDropped::Abandoned => unfinished.add_abandoned(id.offset),
            WhenDropped::Unmarked => unfinished.add_unmarked(id.offset),
        }
        drop(unfinished);
        if progress.is_over() {
            self.shared.released.notify_one();
        } else if self.when_dropped == WhenDropped::Abandoned {
            self.shared.counters.abandoned.add(1);
            tracing::warn!(
                partition = %self.partition,
                offset = %id.offset,
                "work was dropped without `finish`: the partition's commits stay before its record"
            );
        }
    }
}

impl fmt::Debug for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Work")
            .field("partition", &self.partition)
            .field("offset", &self.registered.as_ref().map(|(_, id)| id.offset))
            .finish_non_exhaustive()
    }
}
