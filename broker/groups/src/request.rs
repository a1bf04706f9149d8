//! Requests to a shard and their responses, independent of the wire protocol.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_progress::{QueueFigures, SavedProgress};
use thalweg_protocol::native::DescribedProgress;
use thalweg_protocol::{
    GroupEpoch, LeaderEpoch, MemberEpoch, Offset, PartitionIndex, ProducerId, ProducerPair,
    TimestampMs, TopicId, TopicPartition, TransactionNumber,
};

use crate::classic::{ClassicHeartbeat, JoinGroup, Joined, LeaveGroup, SyncGroup, Synced};
use crate::client_info::ClientInfo;
use crate::error::GroupError;
use crate::kind::{GroupKind, MemberRole};
use crate::options::ClusterTopics;
use crate::partitions::Partitions;
use crate::queue::{ExportedSaves, QueueCall, QueueReply, QueueStart, QueueStarts, Save};
use crate::starts::{ClientConnection, LogRanges};
use crate::transaction::{
    ConnectionNumber, DescribedTransaction, MarkerConfirmation, TransactionFilter,
    TransactionOutcome, TransactionRequest,
};
use crate::viewer::Viewer;
use crate::watch::GroupReaders;

/// The state of a group, for both kinds. Kafka's names of a classic group's states are in the docs
/// of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupState {
    /// It has no members.
    Empty,
    /// It has changed, and its target is being computed; or its members must join again
    /// (`PreparingRebalance`).
    Assigning,
    /// Partitions are moving between owners; or the leader is assigning them
    /// (`CompletingRebalance`).
    Reconciling,
    /// Every member owns exactly its target.
    Stable,
}

/// The topics that a member wants to read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Subscription {
    /// Topics by name; they need not exist yet.
    pub names: Vec<String>,
    /// A regular expression that adds every topic whose whole name it matches.
    pub pattern: Option<String>,
}

/// A member's heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    pub group: String,
    /// The member's id, chosen by its client.
    pub member: String,
    pub instance: Option<String>,
    /// The epoch of the last response, or [`MemberEpoch::JOIN`], `LEAVE` or `LEAVE_FOR_A_WHILE`.
    pub epoch: MemberEpoch,
    /// 0 means the broker's default.
    pub session_timeout_ms: u32,
    /// 0 means the broker's default.
    pub drain_timeout_ms: u32,
    /// The subscription's topics by name; `None` if they have not changed.
    pub names: Option<Vec<String>>,
    /// The subscription's pattern; `None` if it has not changed, empty if there is none anymore.
    pub pattern: Option<String>,
    /// `None` leaves the choice to the other members, then to the broker.
    pub assignor: Option<String>,
    /// The partitions that the member reads now; `None` if they have not changed since its last
    /// report. Sent after each response with a target.
    pub owned: Option<Vec<TopicPartition>>,
    pub client: ClientInfo,
    pub viewer: Viewer,
}

impl Heartbeat {
    /// Whether it may change the subscription.
    pub(crate) const fn has_subscription(&self) -> bool {
        self.names.is_some() || self.pattern.is_some()
    }

    /// The subscription `before` this heartbeat, with its changes.
    pub(crate) fn subscription(&self, before: &Subscription) -> Subscription {
        let pattern = self.pattern.as_ref().or(before.pattern.as_ref());
        Subscription {
            names: self.names.as_ref().unwrap_or(&before.names).clone(),
            pattern: pattern.filter(|pattern| !pattern.is_empty()).cloned(),
        }
    }
}

/// The response to a heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeartbeatAnswer {
    /// The member's new epoch; unchanged if the member left.
    pub epoch: MemberEpoch,
    /// The time until the next heartbeat.
    pub heartbeat_interval_ms: u32,
    /// Whether the member owns exactly the partitions that it should. A share consumer that
    /// may be lent to another leader is never settled.
    pub is_settled: bool,
    /// All partitions that the member should own now; `None` if they have not changed. Repeated
    /// until `owned` contains the same.
    pub target: Option<Vec<AssignedTopic>>,
}

/// Partitions of one topic, with its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignedTopic {
    pub topic: TopicId,
    /// Its name; empty if the topic was deleted.
    pub name: String,
    /// Its partitions, in ascending order.
    pub partitions: Vec<PartitionIndex>,
}

/// Groups partitions by topic and adds the names, for members and descriptions.
pub(crate) fn by_topic(partitions: &Partitions, topics: &dyn ClusterTopics) -> Vec<AssignedTopic> {
    let named = |(topic, partitions)| AssignedTopic {
        topic,
        name: topics.name_of(topic).unwrap_or_default().to_owned(),
        partitions,
    };
    partitions.by_topic().map(named).collect()
}

/// Commits offsets. Each partition succeeds or fails separately.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    pub group: String,
    /// The member's id; empty for clients that are not members.
    pub member: String,
    /// The instance id of a static classic member.
    pub instance: Option<String>,
    /// The member's epoch, or the generation of a classic member; [`MemberEpoch::NONE`] for clients
    /// that are not members.
    pub epoch: MemberEpoch,
    /// Whether to refuse negative offsets, those beyond the log end, partitions that the member
    /// does not own, and a group with an empty name. Kafka's protocol has no such rules.
    pub is_strict: bool,
    pub items: Vec<CommitItem>,
}

/// Commits offsets that take effect only if their transaction commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionalCommit {
    pub commit: Commit,
    pub pair: ProducerPair,
    /// The number with which the transaction's coordinator has permitted writes to this shard.
    pub permit: TransactionNumber,
    pub connection: ConnectionNumber,
}

/// One offset to commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitItem {
    pub partition: TopicPartition,
    /// The offset of the next record to read.
    pub offset: Offset,
    /// The leader epoch of the last processed record, or -1.
    pub leader_epoch: LeaderEpoch,
    /// Commit metadata of the application.
    pub metadata: String,
}

/// Commits the offsets that a group has in another cluster. Each partition succeeds or fails
/// separately.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyOffsets {
    pub group: String,
    pub is_queue: bool,
    pub items: Vec<CopiedItem>,
}

/// One copied offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedItem {
    pub partition: TopicPartition,
    pub offset: Offset,
    pub metadata: String,
    /// The offset that the copier has read here, with its commit time; `None` if the group had
    /// none.
    pub replaces: Option<(Offset, TimestampMs)>,
    /// For a queue, a snapshot of its entries, whose start offset then counts instead of `offset`.
    pub save: Option<Save>,
}

impl CopyOffsets {
    /// The commit without a member that is checked in its place.
    pub fn as_commit(&self) -> Commit {
        let item = |item: &CopiedItem| CommitItem {
            partition: item.partition,
            offset: item.offset,
            leader_epoch: LeaderEpoch::UNCHECKED,
            metadata: item.metadata.clone(),
        };
        Commit {
            group: self.group.clone(),
            member: String::new(),
            instance: None,
            epoch: MemberEpoch::NONE,
            is_strict: true,
            items: self.items.iter().map(item).collect(),
        }
    }
}

/// Reads the positions of a group in both topics of a merge, after the changes that it names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeGroup {
    pub group: String,
    /// The topic in the trash.
    pub topic: TopicId,
    pub newer: TopicId,
    /// The number of the current hold, which each change needs; otherwise 0.
    pub hold: u64,
    /// Whether to fail if members of a consumer group read the newer topic.
    pub needs_no_members: bool,
    /// The new positions in the topic in the trash.
    pub positions: Vec<StoredPosition>,
}

/// The progress of a group or a queue in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredPosition {
    pub partition: PartitionIndex,
    /// The committed offset, or the start offset of a queue; -1 without a commit.
    pub offset: Offset,
    pub metadata: String,
    /// The newest snapshot of a queue, and its deltas.
    pub saves: Vec<Save>,
}

/// The response to a [`MergeGroup`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupInMerge {
    pub is_queue: bool,
    /// The number of members, if they read the newer topic; at least 1 after a recent commit there
    /// by a consumer that is no member.
    pub readers: usize,
    pub has_pending_offsets: bool,
    pub older: Vec<StoredPosition>,
    pub newer: Vec<StoredPosition>,
}

/// A result for each partition of a request, in its order.
pub type Each<T> = Vec<(TopicPartition, Result<T, GroupError>)>;

/// Fetches committed offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchOffsets {
    pub group: String,
    /// The member's id; empty for clients that are not members.
    pub member: String,
    /// The member's epoch; [`MemberEpoch::NONE`] for clients that are not members.
    pub epoch: MemberEpoch,
    /// `None` means all partitions with an offset.
    pub partitions: Option<Vec<TopicPartition>>,
    /// Whether a partition with pending offsets gets an error instead of its committed offset.
    pub requires_stable: bool,
    /// Whether the client takes all topics of one name for the same topic, as Kafka's clients do.
    /// In a topic that has replaced another topic, its group then begins at offset 0.
    pub follows_names: bool,
    /// `None` until the shard has [asked for them](ShardResponse::NeedsLogRanges).
    pub log_ranges: Option<LogRanges>,
}

/// The committed offset of a group in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The offset of the next record to read. Negative if there is none: -1, or what a Kafka client
    /// has committed.
    pub offset: Offset,
    /// The leader epoch of the last processed record, or -1. Descriptions also show
    /// [`LeaderEpoch::COPIED`].
    pub leader_epoch: LeaderEpoch,
    /// The metadata that was committed with it.
    pub metadata: String,
    /// The time of the commit by the broker's clock, or -1.
    pub commit_time: TimestampMs,
}

impl CommittedOffset {
    pub const NONE: Self = Self {
        offset: Offset::NONE,
        leader_epoch: LeaderEpoch::UNCHECKED,
        metadata: String::new(),
        commit_time: TimestampMs::NONE,
    };

    /// Whether it is an [empty entry](crate::offsets) instead of a commit.
    pub(crate) fn is_empty_entry(&self) -> bool {
        self.offset == Offset::NONE && self.leader_epoch == LeaderEpoch::UNCHECKED
    }
}

/// Deletes committed offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteOffsets {
    pub group: String,
    pub partitions: Vec<TopicPartition>,
}

/// A group that may be deleted to make room. The lowest value goes first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EvictableGroup {
    /// False if the group has run only once.
    pub is_established: bool,
    pub unused_since: TimestampMs,
    pub group: Arc<str>,
}

/// Selects the groups of a list. The default selects all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupFilter {
    /// An empty list means all states.
    pub states: Vec<GroupState>,
    /// Only the groups whose descriptions have an offset in this topic.
    pub topic: Option<String>,
}

/// One group in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedGroup {
    pub group: String,
    pub kind: GroupKind,
    pub state: GroupState,
    /// 0 if it never had members.
    pub epoch: GroupEpoch,
    /// The purpose of a classic group, such as `consumer`; empty for other groups.
    pub protocol_type: String,
    pub members: usize,
}

/// The description of one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedGroup {
    pub group: String,
    pub kind: GroupKind,
    pub state: GroupState,
    /// Increases when members, subscriptions or topics change.
    pub epoch: GroupEpoch,
    /// The assignor, or the protocol that the members of a classic group have chosen.
    pub assignor: String,
    /// The purpose of a classic group, such as `consumer`; empty for other groups.
    pub protocol_type: String,
    pub members: Vec<DescribedMember>,
    /// The partitions that the group reads or has read, by topic id and number.
    pub offsets: Vec<DescribedOffset>,
    /// Those topics of `offsets` that the group has left.
    pub former_topics: Vec<TopicId>,
    /// The time for which it has certainly had neither a member nor a commit; `None` while the
    /// clock is untrusted.
    pub unused_ms: Option<u64>,
    /// The number of reassignments since this coordinator loaded the group.
    pub rebalances: u64,
    /// The time for which partitions had no owner while the group had members, summed over all
    /// partitions since the group was loaded.
    pub stall_ms: u64,
    /// The number of offsets committed in the last minute.
    pub commits_per_minute: u64,
    pub readers: GroupReaders,
    /// The time at which a queue last finished a job.
    pub finish_time: Option<TimestampMs>,
    /// The topics to which members subscribe, and which do not exist.
    pub missing_topics: Vec<String>,
    /// How the group reads, once its lag is known.
    pub progress: Option<DescribedProgress>,
    /// The number of topics with offsets that are left out, because the caller may not describe
    /// them.
    pub hidden_topics: usize,
}

/// The description of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedMember {
    pub member: String,
    /// The instance id of a static member.
    pub instance: Option<String>,
    pub client: ClientInfo,
    /// The group's epoch when its assignment last changed.
    pub epoch: MemberEpoch,
    /// The time without a heartbeat after which it is fenced.
    pub session_timeout_ms: u32,
    /// The time since its last heartbeat.
    pub heartbeat_age_ms: u64,
    pub subscription: Subscription,
    /// The partitions that it owns, including revoked ones that it has not released yet.
    pub owned: Vec<AssignedTopic>,
    /// The partitions that it will own once the others have released them.
    pub target: Vec<AssignedTopic>,
    /// The bytes that a classic member has sent and received.
    pub classic: Option<ClassicBytes>,
}

/// The subscription and the assignment of a classic member, which are opaque to the broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicBytes {
    pub subscription: Bytes,
    pub assignment: Bytes,
}

/// The committed offset and the lag of a group in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedOffset {
    pub partition: TopicPartition,
    /// The topic's name; empty if the topic was deleted.
    pub topic: String,
    pub committed: CommittedOffset,
    /// The first readable offset, or -1 if this broker does not know it.
    pub log_start: Offset,
    /// The high watermark, or -1 if this broker does not know it.
    pub high_watermark: Offset,
    /// The number of records that are still to be read, or -1.
    pub lag_records: i64,
    /// The age of the next record to read: 0 at the end of the log, -1 if unknown.
    pub lag_ms: i64,
    /// The member that owns the partition; empty if it has no owner.
    pub owner: String,
    /// The progress of a queue.
    pub progress: Option<SavedProgress>,
    /// Whether the log may have been replaced since the queue's state was stored.
    pub is_outdated: bool,
    /// The unfinished records of a queue, once its lag is known.
    pub figures: Option<QueueFigures>,
}

/// A request to a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Heartbeat(Heartbeat),
    /// The heartbeat of a member of a queue, which has neither an instance nor a pattern.
    QueueHeartbeat(Heartbeat, MemberRole),
    StartQueue(Commit, QueueStart),
    /// The opens and saves of a leader.
    Queue(QueueCall),
    /// Lists the topics in which a group has offsets or subscriptions.
    Topics(String),
    ExportQueue(String),
    /// Lists the starts of all queues of the shard.
    ListQueueStarts,
    /// Asks how far the groups of the shard, other than the named group, have read these
    /// partitions.
    FindReadOffsets(String, Vec<TopicPartition>),
    Join(Box<JoinGroup>),
    Sync(SyncGroup),
    ClassicHeartbeat(ClassicHeartbeat),
    Leave(LeaveGroup),
    Commit(Commit),
    CopyOffsets(CopyOffsets),
    MergeGroup(MergeGroup),
    FetchOffsets(FetchOffsets),
    Describe(String),
    Delete(String),
    DeleteOffsets(DeleteOffsets),
    List(GroupFilter),
    /// A request about a transactional id.
    Transaction(String, TransactionRequest),
    ListTransactions(TransactionFilter),
    /// Asks whether a transaction of this shard lists each producer with its participant.
    CheckOrphans(Vec<(ProducerId, TopicPartition)>),
    /// Reports committed markers to their coordinator.
    Confirm(Vec<MarkerConfirmation>),
    CommitInTransaction(Box<TransactionalCommit>),
    /// Ends a transaction for the pending offsets of this shard.
    WriteMarker(TransactionOutcome),
    /// Lists the transactions that have had an offset pending here for at least this time.
    SuspectOrphans(Duration),
    /// Removes the pending offsets of a transaction that no shard lists.
    AbortOrphan(ProducerId, TransactionNumber),
    /// A request of this user. Its group or transactional id counts for the user, unless it counts
    /// for another user already.
    OfUser(Arc<str>, Box<Self>),
    /// A request that has come over this connection.
    OverConnection(ClientConnection, Box<Self>),
    /// Finds the group that would make room for a new group of this user.
    FindEvictable(Option<Arc<str>>),
    /// Deletes that group, unless it was used meanwhile.
    Evict(Option<Arc<str>>, EvictableGroup),
}

impl Request {
    /// Names the user of a request that may create or use a group or a transactional id.
    #[must_use]
    pub fn sent_by(self, user: &str) -> Self {
        use TransactionRequest::{End, Init};
        match self {
            Self::Heartbeat(_)
            | Self::QueueHeartbeat(..)
            | Self::StartQueue(..)
            | Self::Join(_)
            | Self::Commit(_)
            | Self::CopyOffsets(_)
            | Self::CommitInTransaction(_)
            | Self::Transaction(_, Init { .. } | End { .. }) => {
                Self::OfUser(user.into(), Box::new(self))
            }
            _ => self,
        }
    }

    /// Names the connection of a request that shows, or depends on, which connection a member uses.
    #[must_use]
    pub fn sent_over(self, connection: impl FnOnce() -> ClientConnection) -> Self {
        match self {
            Self::Heartbeat(_)
            | Self::Join(_)
            | Self::Sync(_)
            | Self::ClassicHeartbeat(_)
            | Self::FetchOffsets(_) => Self::OverConnection(connection(), Box::new(self)),
            Self::OfUser(user, request) => {
                Self::OfUser(user, Box::new(request.sent_over(connection)))
            }
            _ => self,
        }
    }

    /// The request without its user and its connection.
    pub fn bare(&self) -> &Self {
        match self {
            Self::OfUser(_, request) | Self::OverConnection(_, request) => request.bare(),
            _ => self,
        }
    }

    /// Whether the request creates its group if that does not exist.
    pub fn may_create_group(&self) -> bool {
        match self.bare() {
            Self::Heartbeat(beat) | Self::QueueHeartbeat(beat, _) => {
                beat.epoch == MemberEpoch::JOIN
            }
            Self::Commit(commit) => commit.member.is_empty(),
            Self::CommitInTransaction(request) => request.commit.member.is_empty(),
            Self::Join(_) | Self::StartQueue(..) | Self::CopyOffsets(_) => true,
            _ => false,
        }
    }

    /// The group or the transactional id of the request; empty if it concerns the whole shard.
    pub fn shard_key(&self) -> &str {
        match self {
            Self::Heartbeat(beat) | Self::QueueHeartbeat(beat, _) => &beat.group,
            Self::Queue(call) => &call.group,
            Self::Join(join) => &join.group,
            Self::Sync(sync) => &sync.group,
            Self::ClassicHeartbeat(beat) => &beat.group,
            Self::Leave(leave) => &leave.group,
            Self::Commit(commit) | Self::StartQueue(commit, _) => &commit.group,
            Self::CopyOffsets(copy) => &copy.group,
            Self::MergeGroup(merge) => &merge.group,
            Self::FetchOffsets(fetch) => &fetch.group,
            Self::Describe(name)
            | Self::Topics(name)
            | Self::ExportQueue(name)
            | Self::Delete(name)
            | Self::Transaction(name, _) => name,
            Self::DeleteOffsets(delete) => &delete.group,
            Self::CommitInTransaction(request) => &request.commit.group,
            Self::OfUser(_, request) | Self::OverConnection(_, request) => request.shard_key(),
            Self::Evict(_, evictable) => &evictable.group,
            Self::List(_)
            | Self::FindEvictable(_)
            | Self::ListTransactions(_)
            | Self::CheckOrphans(_)
            | Self::Confirm(_)
            | Self::WriteMarker(_)
            | Self::SuspectOrphans(_)
            | Self::ListQueueStarts
            | Self::FindReadOffsets(..)
            | Self::AbortOrphan(..) => "",
        }
    }

    /// Whether the response waits for other members, up to the timeouts that they have chosen.
    pub fn has_own_deadline(&self) -> bool {
        matches!(self.bare(), Self::Join(_) | Self::Sync(_))
    }
}

/// The number of a pending request within its shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PendingId(pub(crate) u64);

/// The response of a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardResponse {
    Heartbeat(HeartbeatAnswer),
    /// The response comes in a later round under this id. Never leaves the shard.
    Pending(PendingId),
    /// The id with which a new classic member must join again.
    MemberId(String),
    Joined(Joined),
    Synced(Synced),
    /// The classic member's session was extended.
    Renewed,
    /// One result for each member that leaves.
    Left(Vec<Result<(), GroupError>>),
    /// The response to commits and to deletions of offsets.
    Done(Each<()>),
    Offsets(Each<CommittedOffset>),
    /// The request for offsets must be repeated with the ranges of these logs.
    NeedsLogRanges(Vec<TopicPartition>),
    Evictable(Option<EvictableGroup>),
    Described(Box<DescribedGroup>),
    Deleted,
    Listed(Vec<ListedGroup>),
    /// The pair with which a producer continues after an init or an end.
    Producer(ProducerPair),
    /// Nothing has changed: the request must be repeated with an unused producer id.
    NeedsProducerId,
    /// The number of the open transaction.
    Permit(TransactionNumber),
    Transaction(Box<DescribedTransaction>),
    Transactions(Vec<DescribedTransaction>),
    /// Whether a transaction lists each suspected orphan, in the order of the request.
    Known(Vec<bool>),
    /// The response to confirmations.
    Noted,
    /// The number of the producer's last marker in this shard.
    Marked(TransactionNumber),
    Suspects(Vec<(ProducerId, TransactionNumber)>),
    /// Whether the orphan still had pending offsets.
    OrphanAborted(bool),
    Queue(QueueReply),
    Topics(Vec<TopicId>),
    Exported(Vec<ExportedSaves>),
    QueueStarts(Vec<QueueStarts>),
    /// Leaves out the partitions that no group reads. An offset may lie beyond the log end.
    ReadOffsets(Vec<(TopicPartition, Offset)>),
    InMerge(GroupInMerge),
}
