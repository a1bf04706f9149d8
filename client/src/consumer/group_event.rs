//! Events of a consumer group.

use std::time::Duration;

use thalweg_protocol::{Offset, PartitionIndex, TopicName};

use super::commit::{CommitError, GroupPartition};

/// A newly assigned partition and the offset at which reading starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignedPartition {
    /// The topic's name.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    /// The offset of the first record to return.
    pub offset: Offset,
    /// Whether the group had committed this offset. Otherwise the start policy chose it.
    pub committed: bool,
}

/// An event in the consumer's group.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum GroupEvent {
    /// These partitions were assigned, in addition to the ones that the consumer reads already.
    Assigned {
        /// The partitions.
        partitions: Vec<AssignedPartition>,
    },
    /// These partitions will move to other members. The consumer returns no more records of them;
    /// work in progress can still be finished and committed. They are released at the next call of
    /// [`Consumer::next_event`](crate::Consumer::next_event) (or `next`) once their
    /// [`Work`](crate::Work) has ended, or when the drain timeout expires. With manual commits,
    /// finished work must be committed, too.
    Revoking {
        /// The partitions.
        partitions: Vec<GroupPartition>,
        /// The time that the application has to finish: the drain timeout.
        within: Duration,
    },
    /// These partitions were released. Other members can read them now.
    Revoked {
        /// The partitions.
        partitions: Vec<GroupPartition>,
        /// False if the drain timeout expired while records were in progress: those are read again.
        in_time: bool,
    },
    /// The member was fenced, or lost contact with the coordinator for a whole session. Other
    /// members may read these partitions already, and records whose offsets were not committed are
    /// read again. The consumer rejoins automatically.
    Lost {
        /// The partitions.
        partitions: Vec<GroupPartition>,
        /// The cause.
        reason: String,
    },
    /// The application has not asked for records for longer than `max_poll_interval`. The member
    /// leaves, so that others read its partitions, and rejoins at the application's next call.
    PollOverdue {
        /// The time since the application's last call.
        waited: Duration,
    },
    /// The log does not hold the next offset to read: retention deleted the record, or the log was
    /// truncated. The consumer continues as [`OnOutOfRange`](crate::OnOutOfRange) says.
    OffsetOutOfRange {
        /// The partition.
        partition: GroupPartition,
        /// The offset that was to be read next.
        wanted: Offset,
        /// The offset at which reading continues. If it is higher, the records in between are
        /// missing.
        next: Offset,
    },
    /// An automatic commit failed. The next one includes its offsets.
    CommitFailed {
        /// The cause.
        error: CommitError,
    },
}

/// An item returned by [`Consumer::next_event`](crate::Consumer::next_event).
#[derive(Clone, Debug)]
pub enum Event {
    /// A record.
    Record(crate::ConsumedRecord),
    /// An event in the group.
    Group(GroupEvent),
}
