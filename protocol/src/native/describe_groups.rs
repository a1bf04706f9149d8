//! Descriptions of groups: members, owned partitions, lag.

use super::wire::message;
use super::{Api, ApiError, AssignedTopic, GroupKind, GroupState, GroupSubscription, Request};
use crate::declare::enumeration;
use crate::{GroupEpoch, LeaderEpoch, MemberEpoch, Offset, PartitionIndex, TimestampMs, TopicId};

enumeration! {
    /// The cause for which a queue does not deliver due records of a partition.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    #[non_exhaustive]
    pub enum QueueLimit as u8 {
        /// The queue is paused.
        1 => Paused,
        /// `share.partition.max.record.locks` records are locked.
        2 => Locks,
        /// The partition has the most delayed, locked and retried records, or keys with unfinished
        /// records.
        3 => Entries,
        /// The queues at the partition's leader have used up their memory for such records.
        4 => Memory,
        /// The saved queues at the coordinator have used up their memory.
        5 => SavedState,
        /// The records are in a store that does not respond.
        6 => Store,
        /// The next record is damaged.
        7 => Damage,
    }
}

impl QueueLimit {
    /// All limits of this release.
    pub const ALL: &[Self] = &[
        Self::Paused,
        Self::Locks,
        Self::Entries,
        Self::Memory,
        Self::SavedState,
        Self::Store,
        Self::Damage,
    ];

    /// The name in JSON and in metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Paused => "paused",
            Self::Locks => "locks",
            Self::Entries => "entries",
            Self::Memory => "memory",
            Self::SavedState => "saved-state",
            Self::Store => "store",
            Self::Damage => "damage",
        }
    }
}

message! {
    /// Requests the members, assignment, offsets and lag of groups. Name each group once.
    pub struct DescribeGroupsRequest {
        /// The groups.
        pub groups: Vec<String>,
    }

    /// The groups, in the order of the request.
    ///
    /// A group reads the partitions that have an offset, an owner or a future owner. If it has ever
    /// had members, it also reads the other partitions of these topics, which may have been added
    /// while it was down. If nothing is committed, the lag counts from the first record.
    pub struct DescribeGroupsResponse {
        /// The groups.
        pub groups: Vec<DescribedGroup>,
        /// The figures of those groups that are queues. On the wire, their kind is `Consumer`.
        pub queues: Vec<DescribedQueue>,
        /// The groups and queues whose descriptions leave out topics.
        pub filtered: Vec<FilteredGroup>,
        /// The usage of each group that has a description.
        pub usage: Vec<GroupUsage>,
    }

    /// How a group is used, and its parts that nobody uses.
    pub struct GroupUsage {
        /// The group.
        pub group: String,
        /// The topics that the group has left. Its description has their offsets until they expire,
        /// but they are no part of its lag.
        pub former_topics: Vec<TopicId>,
        /// The time for which the group has had neither a member nor a commit, in milliseconds;
        /// absent while the coordinator does not trust its clock.
        pub unused_ms: Option<u64>,
        /// The purpose of a classic group, such as `consumer` or `connect`; empty for other groups.
        pub protocol_type: String,
        /// The topics to which members subscribe, and which do not exist.
        pub missing_topics: Vec<String>,
        /// How the group reads.
        pub progress: Option<DescribedProgress>,
    }

    /// How a group reads, as its coordinator has watched it since it took over the group. All times
    /// are in milliseconds.
    pub struct DescribedProgress {
        /// The usual time that a record waits for its commit; absent until the group has shown it.
        pub commit_interval_ms: Option<u64>,
        /// The age up to which uncommitted records are normal for this group.
        pub delay_limit_ms: u64,
        /// The time for which the group has had no reader; absent while it has a reader.
        pub absent_ms: Option<u64>,
        /// The usual time between two runs, while the group keeps to a schedule.
        pub usual_pause_ms: Option<u64>,
        /// The time since the last commit, delivery or acknowledgement of a reader that is no
        /// member; absent if the group has had a member since.
        pub direct_age_ms: Option<u64>,
        /// The times in a row that all members were replaced without progress; 0 below three.
        pub restarts: u32,
        /// The time from the first to the last of these restarts.
        pub restarting_ms: u64,
        /// The steady growth of the lag in records an hour, which may be 0 or negative; absent
        /// while it is not known.
        pub growth_per_hour: Option<i64>,
        /// The records that have arrived in partitions without an offset since the members joined.
        pub uncommitted_records: u64,
        /// The partitions that the group reads, without its former topics.
        pub partitions: Vec<DescribedPartitionProgress>,
    }

    /// How a group reads one partition.
    pub struct DescribedPartitionProgress {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The lag. Without an offset, it counts only the records that have certainly arrived after
        /// the reader began, and is absent if there are none or the group has never committed.
        pub lag_records: Option<u64>,
        /// The age of the oldest of these records.
        pub lag_ms: Option<u64>,
        /// The time from the arrival of records to their commit, by the coordinator's clock.
        pub delay_ms: Option<u64>,
        /// The time without progress, if it is too long for this group.
        pub stuck_ms: Option<u64>,
        /// The recent writes, in records an hour.
        pub written_per_hour: u64,
    }

    /// A group or queue with topics that the caller may not describe.
    pub struct FilteredGroup {
        /// The group.
        pub group: String,
        /// The number of these topics.
        pub hidden_topics: u32,
    }

    /// The figures of one queue.
    pub struct DescribedQueue {
        /// The queue.
        pub group: String,
        /// The partitions whose lag is known.
        pub partitions: Vec<DescribedQueuePartition>,
    }

    /// The unfinished records of a queue in one partition. They add up to its lag.
    pub struct DescribedQueuePartition {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// No record from this offset on has been delivered.
        pub end: Offset,
        /// Records that a worker can acquire, including those from `end` on.
        pub ready: u64,
        /// Records on which workers are working.
        pub locked: u64,
        /// Records that wait for their back-off or their time of delivery.
        pub delayed: u64,
        /// Records behind an earlier record of their key, an open transaction, or a limit.
        pub waiting: u64,
        /// Records whose dead letters are not written yet.
        pub dead: u64,
        /// The limit that holds up records.
        pub limit: Option<QueueLimit>,
        /// Those of the waiting records that the limit holds up.
        pub limited: u64,
        /// Those of the ready records that lie beyond the leader's look ahead.
        pub unexamined: u64,
        /// The jobs that were finished as dead and not redriven, since the last reset.
        pub dead_jobs: u64,
        /// The unfinished jobs that retention has deleted, since the last reset.
        pub lost_jobs: u64,
        /// The time for which the oldest due job has waited for a worker, in milliseconds.
        pub due_age_ms: Option<u64>,
    }

    /// One group.
    pub struct DescribedGroup {
        /// Why there is no description.
        pub error: Option<ApiError>,
        /// The group.
        pub group: String,
        /// The protocol by which its members share partitions.
        pub kind: GroupKind,
        /// Its state.
        pub state: GroupState,
        /// Raised when members, subscriptions or topics change.
        pub epoch: GroupEpoch,
        /// The assignor, such as `sticky`.
        pub assignor: String,
        /// Its members, sorted by id.
        pub members: Vec<DescribedMember>,
        /// Its offsets and assigned partitions, sorted by topic name.
        pub offsets: Vec<DescribedTopicOffsets>,
        /// The number of rebalances since this coordinator took over the group.
        pub rebalances: u64,
        /// The total time in which partitions had no owner although the group had members, in
        /// milliseconds, over the same period.
        pub stall_ms: u64,
        /// The number of offsets committed during the last minute. A queue counts the saves that
        /// finish records.
        pub commits_per_minute: u64,
    }

    /// One member.
    pub struct DescribedMember {
        /// Its id.
        pub member: String,
        /// Its instance name, for a static member.
        pub instance: Option<String>,
        /// The client's name, from its handshake.
        pub client_name: String,
        /// The client's address.
        pub host: String,
        /// The group's epoch when its assignment last changed.
        pub epoch: MemberEpoch,
        /// Its session timeout, in milliseconds.
        pub session_timeout_ms: u32,
        /// The time since its last heartbeat, in milliseconds.
        pub heartbeat_age_ms: u64,
        /// The topics that it subscribes to.
        pub subscription: GroupSubscription,
        /// The partitions that it owns.
        pub owned: Vec<AssignedTopic>,
        /// The partitions that it will own after the rebalance.
        pub target: Vec<AssignedTopic>,
    }

    /// A group's progress in one topic.
    pub struct DescribedTopicOffsets {
        /// The topic.
        pub topic: TopicId,
        /// Its name.
        pub name: String,
        /// The partitions that the group reads.
        pub partitions: Vec<DescribedOffset>,
    }

    /// A group's progress in one partition.
    pub struct DescribedOffset {
        /// The partition.
        pub partition: PartitionIndex,
        /// The offset of the next record to read, or -1 if none was committed.
        pub committed: Offset,
        /// The leader epoch of the last processed record, or -1.
        pub leader_epoch: LeaderEpoch,
        /// The first offset that can be read; -1 if the responding broker does not know it.
        pub log_start: Offset,
        /// Consumers read below it; -1 if the responding broker does not know it.
        pub high_watermark: Offset,
        /// The number of records that are not read yet; -1 if unknown.
        pub lag_records: i64,
        /// The age of the next record to read, in milliseconds: 0 at the end, -1 if unknown.
        pub lag_ms: i64,
        /// The member that owns the partition; empty if there is none.
        pub owner: String,
        /// The commit metadata.
        pub metadata: String,
        /// When it was committed, by the broker's clock, or -1.
        pub commit_time: TimestampMs,
    }
}

impl Request for DescribeGroupsRequest {
    const API: Api = Api::DescribeGroups;
    type Response = DescribeGroupsResponse;
}
