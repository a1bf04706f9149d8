//! Reasons for which the controller refuses a request, as messages and error codes.

use thalweg_config::TopicConfigError;
use thalweg_protocol::access::{AccessError, ScramHash};
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, ErrorCode, LeaderEpoch, PartitionIndex, TopicId,
    TopicName, TopicNameError, TopicPartition,
};

use crate::metadata::field::MetadataField;
use crate::metadata::image::PartitionEpoch;
use crate::metadata::replay_error::ReplayError;
use crate::metadata::tiering::CatalogName;

/// The result for each part of a request, in the same order.
pub type Each<T> = Vec<Result<T, Refusal>>;

/// A request that is invalid for the image. Nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(transparent)]
    Name(#[from] TopicNameError),
    /// A topic with this name exists.
    #[error("topic {name} exists already")]
    TopicExists { name: TopicName },
    /// The name is too similar to that of another topic, which the caller may have no right to
    /// know.
    #[error(
        "topic {name}: metrics would not distinguish it from an existing topic, because '.' and '_' are the same there"
    )]
    MetricName { name: TopicName },
    /// No topic has this name.
    #[error("there is no topic {name:?}")]
    UnknownTopic { name: String },
    /// No topic has this id.
    #[error("there is no topic with the id {id}")]
    UnknownTopicId { id: TopicId },
    #[error("topic {name}: names of this form are reserved for the trash; choose another name")]
    NameOfTrash { name: TopicName },
    /// The topic was restored or purged, or deleted anew, since the request was made.
    #[error("the topic with the id {id} is not in the trash; `thalweg trash list` shows what is")]
    NotInTrash { id: TopicId },
    /// A newer topic has the name under which a topic is to be restored.
    #[error(
        "another topic has the name {name} now: restore the deleted topic under another name, or displace the other topic"
    )]
    NameTaken { name: TopicName },
    #[error("topic {name} cannot be merged: {reason}")]
    Merge { name: TopicName, reason: String },
    #[error("topic {name}: no records are erased, because {reason}")]
    Erasure { name: TopicName, reason: &'static str },
    #[error("partition {partition}: no records are erased, because the leader epoch is over")]
    OutdatedErasure { partition: TopicPartition },
    #[error(
        "the erasures that have not ended name {has} ranges of offsets, and at most {max} are possible: try again once some have ended"
    )]
    TooManyErasures { has: usize, max: usize },
    /// The topic belongs to the brokers.
    #[error("topic {name} is internal: it cannot be {action}")]
    Internal {
        name: TopicName,
        /// The refused action as a participle: "deleted".
        action: &'static str,
    },
    /// The request would delete records of a protected topic.
    #[error(
        "topic {name} is protected, which forbids {action}: first lift the protection in a separate step, such as `thalweg topic alter {topic} --config deletion.protection=false`",
        topic = .name
    )]
    Protected {
        name: TopicName,
        /// The refused action as a gerund: "deleting it".
        action: &'static str,
    },
    /// The request would make a topic break a rule of the cluster.
    #[error("topic {name}: the cluster's rule {rule} does not allow {found}; {remedy}")]
    Rule { name: TopicName, rule: String, found: String, remedy: String },
    /// The number of partitions is out of range.
    #[error("topic {name}: {asked} partitions requested, the number must be from 1 to {max}")]
    Partitions { name: TopicName, asked: i32, max: i32 },
    /// The number of partitions cannot decrease.
    #[error("topic {name} has {has} partitions; the number cannot be reduced to {asked}")]
    Shrink { name: TopicName, has: usize, asked: i32 },
    /// The request must add partitions, but would not.
    #[error("topic {name} has {has} partitions already")]
    SamePartitions { name: TopicName, has: usize },
    /// The cluster has the maximum number of topics.
    #[error("topic {name}: there are {has} topics, and limits.topics_max allows {max}")]
    TooManyTopics { name: TopicName, has: usize, max: usize },
    /// The cluster would have too many partitions.
    #[error(
        "topic {name}: the cluster has {has} partitions; {asked} more would exceed its limit of {max} (limits.partitions_max)"
    )]
    TooManyPartitions { name: TopicName, asked: usize, has: usize, max: usize },
    /// The replication factor is out of range.
    #[error(
        "topic {name}: replication factor {asked} is not from 1 to {brokers}, the number of brokers that are not draining: start more, or ask for fewer replicas"
    )]
    ReplicationFactor { name: TopicName, asked: i16, brokers: usize },
    /// The cluster is being formed, and the topic needs brokers that have not joined yet.
    #[error(
        "topic {name} needs {factor} brokers, and only {brokers} of the {expected} in the controller's `join` list have joined: start the others and try again, or ask for fewer replicas"
    )]
    BrokersAwaited { name: TopicName, factor: i16, brokers: usize, expected: usize },
    /// The brokers that the request names for a partition cannot hold it.
    #[error("topic {name}, partition {partition}: {reason}")]
    Placement { name: TopicName, partition: PartitionIndex, reason: String },
    /// A move would change the number of replicas, and its request forbids that.
    #[error(
        "topic {name}, partition {partition}: the number of replicas would change from {has} to {asked}, which the request does not allow"
    )]
    OtherFactor { name: TopicName, partition: PartitionIndex, has: usize, asked: usize },
    /// A setting is unknown, out of range, repeated, or contradicts another one.
    #[error("topic {name}: {reason}")]
    Config {
        name: TopicName,
        /// The setting, its value, and the valid values.
        reason: TopicConfigError,
    },
    #[error("topic {name} is no mirror, so it needs no promotion")]
    NotMirror { name: TopicName },
    /// The broker belongs to another cluster.
    #[error("broker {broker} belongs to cluster {found}, this is cluster {expected}")]
    ForeignCluster {
        broker: BrokerId,
        /// The cluster of the metadata.
        expected: ClusterId,
        found: ClusterId,
    },
    #[error(
        "the broker to join runs with --temporary, so it accepts no other broker: start it with a data folder instead, and empty this broker's folder"
    )]
    TemporaryCluster,
    /// The broker's number is negative.
    #[error("broker id {broker} is negative; ids start at 0")]
    BrokerId { broker: BrokerId },
    /// The broker has not registered.
    #[error("broker {broker} is not registered")]
    UnknownBroker { broker: BrokerId },
    /// The broker must be drained, or stopped for good, before it is removed.
    #[error(
        "broker {broker} is live, at {addresses}: drain it with `thalweg cluster drain {broker}`, or stop it first; if it has just stopped, try again in a few seconds"
    )]
    LiveBroker { broker: BrokerId, addresses: String },
    #[error("broker {broker} cannot be drained: {reason}")]
    Drain { broker: BrokerId, reason: String },
    /// The cluster still needs the draining broker.
    #[error(
        "broker {broker} is not drained yet: {reason}; `thalweg cluster drain {broker}` waits until it is"
    )]
    NotDrained { broker: BrokerId, reason: String },
    #[error(
        "without broker {broker}, all brokers would be draining: add a broker, or run `thalweg cluster drain {draining} --cancel`"
    )]
    OnlyDrainingLeft { broker: BrokerId, draining: BrokerId },
    /// A setting of the cluster is unknown or repeated, or its value is invalid.
    #[error("cannot change the setting {name:?}: {reason}")]
    ClusterSetting { name: String, reason: String },
    /// A setting of a group is unknown or repeated, or its value is invalid.
    #[error("group {group:?}: {reason}")]
    GroupConfig { group: String, reason: String },
    /// The broker was removed from the cluster.
    #[error(
        "broker {broker} was removed from this cluster, and others have taken over its replicas: to join again as a new broker, start with an empty data folder and `--join`"
    )]
    RemovedBroker { broker: BrokerId },
    /// A broker does not support the records that the request needs.
    #[error(
        "broker {broker} runs release {release}, which does not support this: upgrade it first, or if it never comes back, run `thalweg cluster remove {broker}`"
    )]
    OldBroker { broker: BrokerId, release: String },
    /// The request needs records or calls of a higher metadata version.
    #[error(
        "this needs metadata version {needed}, but the cluster has version {found}: once all brokers run this release, raise it with `thalweg cluster upgrade`; no broker can be downgraded after that"
    )]
    NotUpgraded { found: u16, needed: u16 },
    /// The metadata version is raised only while all brokers run.
    #[error(
        "broker {broker} is fenced or stopping, and could not return with an earlier release: start it, or if it never comes back, run `thalweg cluster remove {broker}`"
    )]
    UpgradeWithout { broker: BrokerId },
    /// The brokers cannot be voters together.
    #[error("{reason}")]
    Voters { reason: String },
    /// The request comes from an earlier start of the broker.
    #[error("broker {broker}: epoch {found} is not the current one, {current}")]
    BrokerEpoch {
        broker: BrokerId,
        /// The epoch of its current start.
        current: BrokerEpoch,
        /// The epoch in the request.
        found: BrokerEpoch,
    },
    /// The directory does not belong to the broker.
    #[error("log directory {directory} is not registered for broker {broker}")]
    UnknownDirectory { broker: BrokerId, directory: DirectoryId },
    /// The broker has no replica of the partition, or the partition was deleted.
    #[error("broker {broker} has no replica of partition {partition}")]
    NotReplica { broker: BrokerId, partition: TopicPartition },
    /// The replica is in another directory.
    #[error(
        "partition {partition}: its replica on broker {broker} is in directory {current}, not {found}"
    )]
    DirectoryTaken {
        partition: TopicPartition,
        broker: BrokerId,
        /// The directory according to the metadata.
        current: DirectoryId,
        /// The directory in the request.
        found: DirectoryId,
    },
    /// The report of a new or lost replica names an earlier leader epoch.
    #[error(
        "partition {partition}: broker {broker} reports on its replica in leader epoch {found}, the current one is {current}"
    )]
    StaleReplica {
        partition: TopicPartition,
        broker: BrokerId,
        /// The epoch in the request.
        found: LeaderEpoch,
        /// The current epoch.
        current: LeaderEpoch,
    },
    /// The partition does not exist.
    #[error("there is no partition {partition}")]
    UnknownPartition { partition: TopicPartition },
    /// The proposal comes from a broker that does not lead the partition, or leads it in another
    /// epoch.
    #[error(
        "partition {partition}: broker {broker} proposes for leader epoch {found}; broker {leader} leads in epoch {current}"
    )]
    StaleLeader {
        partition: TopicPartition,
        /// The proposing broker.
        broker: BrokerId,
        /// The epoch in the proposal.
        found: LeaderEpoch,
        /// The current leader.
        leader: BrokerId,
        /// The current epoch.
        current: LeaderEpoch,
    },
    /// The proposal refers to an older state of the partition.
    #[error(
        "partition {partition}: proposal for partition epoch {found}, the current one is {current}"
    )]
    StalePartition {
        partition: TopicPartition,
        /// The epoch in the proposal.
        found: PartitionEpoch,
        /// The current epoch.
        current: PartitionEpoch,
    },
    /// The proposed ISR is invalid.
    #[error("partition {partition}: invalid in-sync set {isr:?}: {reason}")]
    Isr { partition: TopicPartition, isr: Vec<BrokerId>, reason: &'static str },
    /// No broker can accept a new partition.
    #[error(
        "topic {name}: every broker is fenced, about to stop, or without a log directory that has room; `thalweg cluster \
         status` shows which"
    )]
    NoBroker { name: TopicName },
    /// The broker's release is too old for this cluster.
    #[error(
        "broker {broker} (release {release}) supports metadata versions up to {found}, but the cluster uses {needed}: start a later release"
    )]
    OldRelease {
        broker: BrokerId,
        release: String,
        /// The newest version that it supports.
        found: u16,
        /// The cluster's version.
        needed: u16,
    },
    /// The log directory belongs to another broker.
    #[error(
        "log directory {directory} belongs to broker {owner}, not {broker}: set `node_id = {owner}`, or give this broker an empty directory if the data was copied"
    )]
    OthersDirectory {
        /// The broker that uses it now.
        broker: BrokerId,
        directory: DirectoryId,
        /// The broker that registered it first.
        owner: BrokerId,
    },
    /// No other replica has the records.
    #[error(
        "partition {partition}: broker {broker} has the last replica that may be elected; let another one catch up first"
    )]
    LastReplica { partition: TopicPartition, broker: BrokerId },
    /// Only an operator may give up a replica while few others have its records.
    #[error(
        "partition {partition}: its replica on broker {broker} is rebuilt only with a leader and at least {needed} other replicas in sync"
    )]
    TooFewCopies { partition: TopicPartition, broker: BrokerId, needed: usize },
    /// Without a leader it is unknown which replica has all records.
    #[error(
        "topic {name}: partition {partition} has no leader, and a replica to remove may be the only one with its last records: start its brokers first, or elect a leader"
    )]
    Leaderless { name: TopicName, partition: PartitionIndex },
    /// The replica cannot lead.
    #[error("{reason}")]
    Election {
        /// The reason, including the broker. The caller adds the partition.
        reason: String,
    },
    /// The request is from an earlier leader, or refers to an earlier head.
    #[error("partition {partition}: its head is not changed, because {reason}")]
    OutdatedHead { partition: TopicPartition, reason: &'static str },
    #[error("catalog {name} is outdated")]
    OutdatedCatalog { name: CatalogName },
    #[error("the store cannot be attached: {reason}")]
    Attach { reason: String },
    /// A name, credential, ACL or quota is invalid.
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error("user {user:?} exists already; `thalweg user password` sets a new password")]
    UserExists { user: String },
    #[error("there is no user {user:?} with a password; `thalweg user list` shows the users")]
    UnknownUser { user: String },
    #[error("user {user:?} has no credential for {hash}")]
    UnknownCredential { user: String, hash: ScramHash },
    #[error("user {user:?} needs a credential, and at most one for each hash")]
    Credentials { user: String },
    #[error("the password of user {user:?} was changed by somebody else meanwhile; try again")]
    PasswordChangedMeanwhile { user: String },
    #[error(
        "user {user:?} still has a former password, and can have only one: wait for its end, or end \
         it with `thalweg user password NAME --end-former`"
    )]
    FormerPasswordInUse { user: String },
    /// The cluster would have too many users, ACLs or quotas.
    #[error(
        "the cluster has {has} {what}, and this would exceed its limit of {max}: remove some first"
    )]
    AccessLimit { what: &'static str, has: usize, max: usize },
    #[error(
        "the request has {count} changes of users, ACLs and quotas: send at most {max} at once"
    )]
    TooManyEdits { count: usize, max: usize },
    #[error(
        "the request has {count} ACL filters, which would search too many ACLs: send at most {max} at once"
    )]
    TooManySearches { count: usize, max: usize },
    #[error(
        "the request would remove more than {max} ACLs: remove them in steps, with `thalweg acl remove` and narrower filters"
    )]
    TooManyAclsRemoved { max: usize },
    /// The controller's records contradict the image. This is a bug.
    #[error("internal error: the controller planned an invalid change: {0}")]
    Planned(#[from] ReplayError),
    /// The controller on another broker refused the request.
    #[error("{message}")]
    Forwarded {
        /// The error code, on which clients act.
        code: ErrorCode,
        /// The reason, for people.
        message: String,
    },
    /// All producer ids are used.
    #[error("no producer ids are left")]
    NoProducerIds,
}

impl Refusal {
    /// The error code, on which clients act.
    #[expect(clippy::too_many_lines, reason = "a flat table")]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Name(_) | Self::MetricName { .. } | Self::NameOfTrash { .. } => {
                ErrorCode::InvalidTopicName
            }
            Self::TopicExists { .. } | Self::NameTaken { .. } => ErrorCode::TopicExists,
            Self::NotInTrash { .. } | Self::UnknownTopic { .. } | Self::UnknownTopicId { .. } => {
                ErrorCode::UnknownTopic
            }
            Self::Partitions { .. } | Self::Shrink { .. } | Self::SamePartitions { .. } => {
                ErrorCode::InvalidPartitions
            }
            // Clients react in the same way to too many topics and too many partitions.
            Self::TooManyTopics { .. } | Self::TooManyPartitions { .. } => {
                ErrorCode::TooManyPartitions
            }
            Self::ReplicationFactor { .. } | Self::OtherFactor { .. } => {
                ErrorCode::InvalidReplicationFactor
            }
            Self::Protected { .. } => ErrorCode::TopicProtected,
            Self::Rule { .. } => ErrorCode::PolicyViolation,
            Self::TooManyErasures { .. } => ErrorCode::TooManyErasures,
            Self::NotMirror { .. } => ErrorCode::NotMirror,
            Self::Placement { .. } => ErrorCode::InvalidPlacement,
            Self::Config { .. } | Self::ClusterSetting { .. } | Self::GroupConfig { .. } => {
                ErrorCode::InvalidConfig
            }
            Self::Internal { .. }
            | Self::ForeignCluster { .. }
            | Self::TemporaryCluster
            | Self::BrokerId { .. }
            | Self::UnknownBroker { .. }
            | Self::LiveBroker { .. }
            | Self::Drain { .. }
            | Self::NotDrained { .. }
            | Self::OnlyDrainingLeft { .. }
            | Self::TooFewCopies { .. }
            | Self::RemovedBroker { .. }
            | Self::UpgradeWithout { .. }
            | Self::Voters { .. }
            | Self::BrokerEpoch { .. }
            | Self::UnknownDirectory { .. }
            | Self::NotReplica { .. }
            | Self::DirectoryTaken { .. }
            | Self::Isr { .. }
            | Self::OthersDirectory { .. }
            | Self::LastReplica { .. }
            | Self::Leaderless { .. }
            | Self::TooManyEdits { .. }
            | Self::TooManySearches { .. }
            | Self::TooManyAclsRemoved { .. }
            | Self::OutdatedCatalog { .. }
            | Self::Attach { .. }
            | Self::Merge { .. }
            | Self::Erasure { .. }
            | Self::Election { .. } => ErrorCode::InvalidRequest,
            Self::OldRelease { .. } | Self::OldBroker { .. } | Self::NotUpgraded { .. } => {
                ErrorCode::UnsupportedVersion
            }
            Self::NoBroker { .. } | Self::BrokersAwaited { .. } => ErrorCode::LeaderNotAvailable,
            Self::Access(error) => error.code(),
            Self::UserExists { .. } => ErrorCode::UserExists,
            Self::UnknownUser { .. } | Self::UnknownCredential { .. } => ErrorCode::UnknownUser,
            Self::Credentials { .. }
            | Self::PasswordChangedMeanwhile { .. }
            | Self::FormerPasswordInUse { .. } => ErrorCode::InvalidCredential,
            Self::AccessLimit { .. } => ErrorCode::AccessLimit,
            Self::Forwarded { code, .. } => *code,
            Self::UnknownPartition { .. } => ErrorCode::UnknownPartition,
            Self::StaleLeader { .. }
            | Self::StaleReplica { .. }
            | Self::OutdatedHead { .. }
            | Self::OutdatedErasure { .. } => ErrorCode::FencedLeaderEpoch,
            // The leader waits for the newer image and proposes again.
            Self::StalePartition { .. } => ErrorCode::UnknownLeaderEpoch,
            Self::NoProducerIds | Self::Planned(_) => ErrorCode::Internal,
        }
    }
}

/// Other brokers get only the code and the message, which is all that they need.
impl MetadataField for Refusal {
    const BYTES_MIN: usize = 6;

    fn encode(&self, writer: &mut Writer) {
        self.code().number().encode(writer);
        self.to_string().encode(writer);
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        let code = ErrorCode::from_number(reader.u16(what)?);
        Ok(Self::Forwarded { code, message: String::decode(reader, what)? })
    }
}
