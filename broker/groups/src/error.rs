//! Reasons for which a coordinator refuses requests, with the codes on which clients act.

use thalweg_protocol::{ErrorCode, GroupEpoch, MemberEpoch, Offset, TopicPartition};

use crate::kind::GroupKind;
use crate::transaction::TransactionError;

/// Why a request to a shard was refused. Its group has not changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    /// The name is empty or too long.
    #[error("a group's name must have 1 to {max} bytes, this one has {found}")]
    InvalidGroup {
        /// The length of the name, in bytes.
        found: usize,
        max: usize,
    },
    /// A value is out of range.
    #[error("group {group:?}: {what}")]
    InvalidRequest {
        group: String,
        /// The problem, with the values.
        what: String,
    },
    /// The group does not exist.
    #[error("there is no group {group:?}")]
    UnknownGroup { group: String },
    /// The member is not in the group: it never joined, has left, or was fenced.
    #[error("group {group:?} has no member {member:?}; join again")]
    UnknownMember { group: String, member: String },
    /// The member cannot have this epoch.
    #[error(
        "group {group:?}: member {member:?} sent epoch {found}, but has epoch {current}; join again"
    )]
    FencedMemberEpoch {
        group: String,
        member: String,
        /// The request's epoch.
        found: MemberEpoch,
        /// The member's epoch.
        current: MemberEpoch,
    },
    /// The member's epoch has increased since.
    #[error(
        "group {group:?}: member {member:?} sent epoch {found}, but now has epoch {current}; \
         send a heartbeat and retry"
    )]
    StaleMemberEpoch {
        group: String,
        member: String,
        /// The request's epoch.
        found: MemberEpoch,
        /// The member's epoch.
        current: MemberEpoch,
    },
    /// The request requires a group without members.
    #[error("group {group:?} has members: {}", members.join(", "))]
    NotEmpty {
        group: String,
        /// Some of its members, with their clients.
        members: Vec<String>,
    },
    /// The group has the maximum number of members.
    #[error("group {group:?} has {members} members, which is groups.members_max")]
    GroupFull { group: String, members: usize },
    /// All groups together have the maximum number of members.
    #[error(
        "group {group:?}: the groups of this coordinator have {members} members, which is groups.members_all_max"
    )]
    TooManyMembers {
        group: String,
        /// The number of members in all groups.
        members: usize,
    },
    /// The coordinator has the maximum number of groups, and the user has its share of them.
    #[error(
        "cannot create group {group:?}: this coordinator has {groups} groups, and groups.groups_max \
         allows this user no more; none is unused long enough to make room, so delete groups with \
         `thalweg group prune`, or raise that setting"
    )]
    TooManyGroups { group: String, groups: usize },
    /// The commit metadata is too long.
    #[error("{name}: the commit metadata has {bytes} bytes, the maximum is {max}")]
    MetadataTooLarge {
        /// The partition, with its topic's name.
        name: String,
        bytes: usize,
        max: usize,
    },
    /// The pattern is not a regular expression, or too large.
    #[error("pattern {pattern:?}: {reason}")]
    InvalidPattern {
        /// The pattern, shortened for the message.
        pattern: String,
        reason: String,
    },
    /// Another live member has this instance id.
    #[error(
        "group {group:?}: instance {instance:?} is used by the live member {member:?}, \
         which is fenced {timeout_ms} ms after its last heartbeat"
    )]
    InstanceInUse {
        group: String,
        instance: String,
        /// The member that uses it.
        member: String,
        timeout_ms: u32,
    },
    /// The offset is above the log end.
    #[error("{name}: offset {offset} is beyond the end of the log, {log_end}")]
    OffsetBeyondEnd {
        name: String,
        offset: Offset,
        /// The log end offset.
        log_end: Offset,
    },
    /// The member does not own the partition.
    #[error(
        "{name}: member {member:?} does not own it in epoch {epoch}; the group has epoch {group_epoch}"
    )]
    NotOwned {
        name: String,
        member: String,
        /// The member's epoch.
        epoch: MemberEpoch,
        /// The group's epoch.
        group_epoch: GroupEpoch,
    },
    /// The topic does not exist.
    #[error("{topic_partition}: the topic does not exist")]
    UnknownTopic { topic_partition: TopicPartition },
    /// The topic has fewer partitions.
    #[error("{name}: the topic has no such partition")]
    UnknownPartition {
        /// The partition, with its topic's name.
        name: String,
    },
    /// The group has members that are subscribed to the topic.
    #[error("group {group:?} has members and is subscribed to topic {topic}; stop them first")]
    Subscribed { group: String, topic: String },
    /// A member of the other protocol can join a classic group only between rebalances.
    #[error("the classic members of group {group:?} are rebalancing; join again in a moment")]
    AwaitsRebalance { group: String },
    /// The group has members of the other protocol, and cannot have both kinds.
    #[error(
        "group {group:?} has members that use the {kind} protocol; stop them first: the protocols cannot share the group, because {reason}"
    )]
    Kind {
        group: String,
        reason: &'static str,
        /// The protocol of its members.
        kind: GroupKind,
    },
    /// A consumer has joined a queue, or a commit is not meant as a reset.
    #[error(
        "group {group:?} is a queue, which takes neither consumers nor commits; use a worker or a share consumer, or another group"
    )]
    IsQueue { group: String },
    #[error(
        "group {group:?} is no queue; `thalweg queue create` turns a group without members into a queue"
    )]
    NotQueue { group: String },
    #[error("there is no queue {group:?}; create it with `thalweg queue create`")]
    UnknownQueue { group: String },
    /// Consumers or workers of the group run in this cluster.
    #[error(
        "{name}: the group has made progress in this cluster, so its offset is not copied; `thalweg group delete-offsets` \
         makes it follow the source again"
    )]
    OwnOffset { name: String },
    /// A consumer must not take a position in a topic that is about to be replaced.
    #[error("{name}: another topic is about to take the name; ask again")]
    Held { name: String },
    #[error("group {group:?}: topic {topic} is being merged with a deleted topic; join again")]
    Merging { group: String, topic: String },
    /// A member's offset may be below the log start, which only the partition's leader knows.
    #[error("{name}: its leader has not named the log start; ask again")]
    UnknownLogStart { name: String },
    /// The hold has ended, or the metadata of this broker does not have it yet.
    #[error("group {group:?}: the coordinator does not know the merge's hold of the newer topic")]
    UnknownHold { group: String },
    /// Another copied commit was faster.
    #[error("{name}: the group's offset has changed since it was read; read it again")]
    OffsetReplaced { name: String },
    /// The classic members have no common protocol with this one.
    #[error("group {group:?}: {what}")]
    Protocols {
        group: String,
        /// The problem, with the names.
        what: String,
    },
    /// A classic member's session timeout is out of range.
    #[error(
        "group {group:?}: session timeout {found_ms} ms is not between {min_ms} and {max_ms} ms"
    )]
    SessionTimeout { group: String, found_ms: u32, min_ms: u32, max_ms: u32 },
    /// The members of a classic group must join again.
    #[error("group {group:?} is rebalancing; join again")]
    Rebalancing { group: String },
    /// The classic member is not in the current generation.
    #[error(
        "group {group:?}: member {member:?} sent generation {found}, but the group has generation \
         {current}; join again"
    )]
    WrongGeneration {
        group: String,
        member: String,
        /// The request's generation.
        found: GroupEpoch,
        /// The group's generation.
        current: GroupEpoch,
    },
    /// Another process has joined with the instance id of this classic member.
    #[error("group {group:?}: instance {instance:?} is now used by member {member:?}")]
    FencedInstance {
        group: String,
        instance: String,
        /// The member that uses it.
        member: String,
    },
    /// The subscriptions and assignments of all classic members are too large.
    #[error(
        "group {group:?}: the subscriptions and assignments of this coordinator have {bytes} bytes, \
         which is the maximum"
    )]
    TooManyBytes { group: String, bytes: usize },
    /// The reason lies in a transaction.
    #[error(transparent)]
    Transaction(#[from] TransactionError),
}

impl GroupError {
    /// The error code, on which clients act.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::InvalidGroup { .. } => ErrorCode::InvalidGroup,
            Self::InvalidRequest { .. } => ErrorCode::InvalidRequest,
            Self::OwnOffset { .. } | Self::OffsetReplaced { .. } => ErrorCode::OffsetConflict,
            Self::UnknownGroup { .. } | Self::UnknownQueue { .. } => ErrorCode::UnknownGroup,
            Self::UnknownMember { .. } => ErrorCode::UnknownMember,
            Self::FencedMemberEpoch { .. } => ErrorCode::FencedMemberEpoch,
            Self::WrongGeneration { .. } => ErrorCode::IllegalGeneration,
            Self::StaleMemberEpoch { .. } => ErrorCode::StaleMemberEpoch,
            Self::NotEmpty { .. } | Self::Subscribed { .. } => ErrorCode::GroupNotEmpty,
            Self::GroupFull { .. } | Self::TooManyMembers { .. } => ErrorCode::GroupFull,
            Self::TooManyGroups { .. } => ErrorCode::TooManyGroups,
            Self::MetadataTooLarge { .. } => ErrorCode::OffsetMetadataTooLarge,
            Self::InvalidPattern { .. } => ErrorCode::InvalidPattern,
            Self::InstanceInUse { .. } | Self::FencedInstance { .. } => ErrorCode::InstanceInUse,
            Self::OffsetBeyondEnd { .. } => ErrorCode::OffsetBeyondEnd,
            Self::NotOwned { .. } => ErrorCode::NotOwned,
            Self::UnknownTopic { .. } => ErrorCode::UnknownTopic,
            Self::UnknownPartition { .. } => ErrorCode::UnknownPartition,
            Self::AwaitsRebalance { .. } | Self::UnknownHold { .. } | Self::Merging { .. } => {
                ErrorCode::CoordinatorLoading
            }
            Self::Held { .. } | Self::UnknownLogStart { .. } => ErrorCode::UnstableOffsets,
            Self::Kind { .. }
            | Self::Protocols { .. }
            | Self::IsQueue { .. }
            | Self::NotQueue { .. } => ErrorCode::GroupKind,
            Self::SessionTimeout { .. } => ErrorCode::InvalidSessionTimeout,
            Self::Rebalancing { .. } => ErrorCode::RebalanceInProgress,
            Self::TooManyBytes { .. } => ErrorCode::Overloaded,
            Self::Transaction(error) => error.code(),
        }
    }
}
