//! Committed offsets in the public API, and the errors of commits.

use std::fmt;

use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName};

use super::consumed::ConsumedRecord;
use crate::error::{AdminError, CallError, ConfigError, RefusalDetail};
use crate::record::Partition;

/// An offset to commit: the offset of the next record to read.
///
/// ```
/// use thalweg_client::{CommitOffset, Offset};
///
/// let next = CommitOffset::new("events", 0, Offset::new(43)).metadata("batch 17");
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "`Consumer::commit_offsets` commits it"]
pub struct CommitOffset {
    pub(crate) topic: String,
    pub(crate) partition: PartitionIndex,
    pub(crate) offset: Offset,
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) metadata: String,
}

impl CommitOffset {
    /// Commits `offset`: reading continues there.
    pub fn new(
        topic: impl Into<String>,
        partition: impl Into<Partition>,
        offset: impl Into<Offset>,
    ) -> Self {
        Self {
            topic: topic.into(),
            partition: partition.into().0,
            offset: offset.into(),
            leader_epoch: LeaderEpoch::UNCHECKED,
            metadata: String::new(),
        }
    }

    /// Commits `record` as done: reading continues after it.
    pub fn after(record: &ConsumedRecord) -> Self {
        Self {
            topic: record.topic.to_string(),
            partition: record.partition,
            offset: record.offset.next(),
            leader_epoch: record.leader_epoch,
            metadata: String::new(),
        }
    }

    /// The leader epoch of the last finished record. With it, a later reader detects that the log
    /// was truncated.
    pub const fn leader_epoch(mut self, epoch: LeaderEpoch) -> Self {
        self.leader_epoch = epoch;
        self
    }

    /// Text to store with the offset.
    pub fn metadata(mut self, metadata: impl Into<String>) -> Self {
        self.metadata = metadata.into();
        self
    }
}

/// An offset that a group has committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The topic's name.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    /// The offset of the next record to read.
    pub offset: Offset,
    /// The leader epoch of the last finished record, or -1.
    pub leader_epoch: LeaderEpoch,
    /// The text that was committed with the offset.
    pub metadata: String,
    /// The time of the commit, by the broker's clock.
    pub time: TimestampMs,
}

/// A partition whose offset was not committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCommit {
    /// The partition.
    pub partition: GroupPartition,
    /// The broker's error code.
    pub code: ErrorCode,
    /// The broker's message.
    pub message: String,
}

/// An error of a commit.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CommitError {
    /// The consumer's options name no group.
    #[error("this consumer has no group to commit to: name one with `group`")]
    NoGroup,
    /// The topic name is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The member was removed from the group, or has lost a partition after it read the offset. It
    /// rejoins automatically; records whose offsets were not committed are read again.
    #[error("group {group}: the member lost its partition before the commit: {message}")]
    NotMember {
        /// The group.
        group: String,
        /// The broker's message.
        message: String,
    },
    /// A [`Work`](crate::Work) was dropped without being finished. Its partition is committed up to
    /// that record, and no further.
    #[error(
        "the work on offset {offset} of {partition} was dropped, so no later record is committed: begin that record again, or seek back to it"
    )]
    Abandoned {
        /// The partition.
        partition: GroupPartition,
        /// The offset of the record.
        offset: Offset,
    },
    /// A transaction would have covered a record whose [`Work`](crate::Work) is not finished.
    #[error(
        "the work on offset {offset} of {partition} is not finished: finish it before the commit"
    )]
    Unfinished {
        /// The partition.
        partition: GroupPartition,
        /// The offset of the record.
        offset: Offset,
    },
    /// An offset lies below the committed one. Nothing was committed.
    #[error(
        "offset {offset} would move the group back from {committed} in {partition}: seek there first"
    )]
    MovesBack {
        /// The partition.
        partition: GroupPartition,
        /// The offset that was to be committed.
        offset: Offset,
        /// The committed offset.
        committed: Offset,
    },
    /// Some partitions were refused; the offsets of the others are committed.
    #[error(
        "group {group}: {} of {of} offsets were not committed; first: {}: {} ({})",
        failed.len(), first(failed).partition, first(failed).message, first(failed).code
    )]
    Partitions {
        /// The group.
        group: String,
        /// The refused partitions; at least one.
        failed: Vec<FailedCommit>,
        /// The number of offsets in the request.
        of: usize,
    },
    /// The broker refused the request as a whole.
    #[error("group {group}: cannot commit: {message} ({code})")]
    Refused {
        /// The group.
        group: String,
        /// The broker's error code.
        code: ErrorCode,
        /// The broker's message.
        message: String,
        /// The fact that the code does not tell, if there is one.
        detail: Option<RefusalDetail>,
    },
    /// No coordinator responded before the deadline. The offsets may have been committed or not.
    #[error("group {group}: not committed within {waited_ms} ms; last: {last}")]
    Unreachable {
        /// The group.
        group: String,
        /// How long the commit was retried, in milliseconds.
        waited_ms: u64,
        /// The last failure.
        last: CallError,
    },
    /// The topic of an offset was not found.
    #[error(transparent)]
    Lookup(AdminError),
    /// The consumer is closed.
    #[error("the consumer is closed: nothing was committed")]
    Closed,
}

/// The first refused partition, for error messages.
fn first(failed: &[FailedCommit]) -> &FailedCommit {
    #[expect(clippy::indexing_slicing, reason = "the error is created with at least one")]
    &failed[0]
}

impl CommitError {
    /// The fact that the error code does not tell, if there is one.
    pub fn detail(&self) -> Option<RefusalDetail> {
        match self {
            Self::Refused { detail, .. } => detail.clone(),
            Self::Unreachable { last, .. } => last.detail(),
            Self::Lookup(error) => error.detail(),
            _ => None,
        }
    }

    /// The broker's error code, if a broker refused the commit.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::Partitions { failed, .. } => failed.first().map(|one| one.code),
            Self::Unreachable { last, .. } => last.code(),
            Self::Lookup(error) => error.code(),
            Self::NotMember { .. } => Some(ErrorCode::UnknownMember),
            Self::NoGroup
            | Self::Config(_)
            | Self::Abandoned { .. }
            | Self::Unfinished { .. }
            | Self::MovesBack { .. }
            | Self::Closed => None,
        }
    }

    /// Whether the commit failed only because the member no longer owns a partition. The consumer
    /// goes on, and the partition's next owner reads the records again.
    pub fn is_partition_lost(&self) -> bool {
        match self {
            Self::NotMember { .. } => true,
            Self::Partitions { failed, .. } => {
                failed.iter().all(|one| one.code == ErrorCode::NotOwned)
            }
            _ => false,
        }
    }

    /// Whether the program may go on, because a later commit may succeed without any change.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::NotMember { .. } | Self::Unreachable { .. } => true,
            Self::Partitions { failed, .. } => {
                failed.iter().all(|one| one.code == ErrorCode::NotOwned || one.code.is_retriable())
            }
            Self::Lookup(error) => error.is_temporary(),
            _ => false,
        }
    }
}

/// A partition, by the name of its topic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupPartition {
    /// The topic's name.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
}

/// `<topic>/<partition>`. Programs may store this text, so it never changes.
impl fmt::Display for GroupPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.topic, self.partition)
    }
}
