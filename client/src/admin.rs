//! The types for operators and their tools: the arguments and results of [`Admin`]'s methods for
//! topics, offsets, groups, transactions, access and the cluster.

mod access;
mod backup;
mod clients;
mod cluster;
mod copied_offsets;
mod creation;
mod disk_moves;
mod disks;
mod erasure;
mod erasure_causes;
mod group_details;
mod group_lag;
mod group_progress;
mod groups;
pub(crate) mod handle;
mod invalid_records;
mod job_states;
mod jobs;
mod log_level;
mod lost_locks;
mod membership;
mod merge;
mod mirrors;
mod moves;
mod overview;
pub(crate) mod queues;
mod registry;
mod remote;
mod replica_compaction;
pub(crate) mod topic;
mod topic_limits;
mod transactions;
mod trash;

use std::collections::HashMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use thalweg_protocol::native::{
    AlterTopicsRequest, ApiError, CompactTopic, CompactTopicsRequest, DeleteRecordsPartition,
    DeleteRecordsRequest, DeleteRecordsTopic, DescribeClusterRequest, DescribeClusterResponse,
    DescribeTopicsRequest, DescribedTopic, LeaderEpochPartition, LeaderEpochRequest,
    LeaderEpochTopic, MetadataRequest, OffsetQuery, TopicMetadata, TopicResult,
};
use thalweg_protocol::{
    ErrorCode, Isolation, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName,
};

pub use thalweg_protocol::native::{
    AccessChange, BalancerState, BlockedMove, CheckClusterResponse as ClusterCheck, ClusterSetting,
    ConfigSource, DescribeClusterResponse as ClusterDescription, DescribeMovesResponse as Moves,
    DescribedBroker, DescribedConfig, DescribedCredential, DescribedDirectory, DescribedDrain,
    DescribedGroup, DescribedMember, DescribedMove, DescribedOffset, DescribedTopicOffsets,
    DescribedTransaction, DescribedUser, DescribedVoter, Elected, EpochEnd,
    ExplainAccessResponse as AccessDecision, Finding, FollowerProgress, GroupCoordinator,
    GroupKind, GroupState, GroupSubscription, LastCopy, ListedGroup, ListenerSecurity,
    MissingShard, MovedPartition, RebuildReplicasResponse as Rebuild,
    RemoveBrokerResponse as BrokerRemoval, ReplicaMove, ReplicatedPartition, ReplicatedTopic,
    SecurityStatusResponse as SecurityStatus, SeenClient, SeenDenial, StrayId, StrayReplica,
    TransactionState, TransactionTopic, UpgradeClusterResponse as ClusterUpgrade,
    VotersResponse as Voters,
};
pub use thalweg_protocol::{BrokerEpoch, ClusterId, DirectoryId, ProducerEpoch, ProducerId};

pub use access::{AccessListing, AlteredAccess, BrokerSecurity, RotatedPassword};
pub use backup::{BatchPosition, StoredBatches};
pub use clients::{ClientListing, ClientQuery, ClientRefusal, ClientUsage, ListedClient};
pub use cluster::{LeaderChoice, OfflineReplica};
pub use copied_offsets::CopiedOffset;
pub use disk_moves::{DiskDrain, DiskMove, DiskMoves};
pub use disks::{DiskContent, TopicSpace};
pub use erasure::{
    AwaitedCopy, ErasureRange, ErasureStatus, Leftover, OpenErasure, PartitionErasure,
};
pub use erasure_causes::{ErasureWait, LeftoverKind};
pub use group_details::{GroupDetails, QueuePartition};
pub use group_lag::StableEnd;
pub use group_progress::{GroupProgress, PartitionProgress};
pub use groups::{GroupListing, PlannedReset, ResetTo};
pub(crate) use handle::Admin;
pub use invalid_records::InvalidRecords;
pub use job_states::{JobOutcome, JobState, QueueLimit};
pub use jobs::{JobChange, JobList, JobQuery, LetterRef, UnfinishedJob};
pub use log_level::BrokerLogLevel;
pub use lost_locks::LostLocks;
pub use membership::VoterChoice;
pub use mirrors::{MirrorAppend, MirrorEnds, MirrorError};
pub use moves::{AlterCluster, PartitionMove};
pub use overview::{
    BrokerClock, BrokerDiagnostics, BrokerSetting, ClusterOverview, ClusterProblem, ClusterProblems,
};
pub use queues::{GroupSetting, QueueEntries};
pub use registry::RegistryResponse;
pub use remote::{
    AttachRemote, BrokerStore, HiddenOffsets, PartitionTiers, RemoteAttachment, RemoteCatalog,
    RemoteDamage, RemoteStatus, RemoteSweep, RemoteVerification, ReplacedOffsets, StoredCatalog,
    StoredCatalogs,
};
use topic::AlterTopic;
pub use topic::{CompactionStatus, TopicListing};
pub use topic_limits::TopicLimits;
pub use transactions::TransactionListing;
pub use trash::{DeleteTopic, DeletedTopic, RestoreTopic, TrashedTopic};

pub use crate::attendance::VoterAttendance;
use crate::client::Client;
use crate::error::{AdminError, ConfigError};
use crate::metadata::CachedTopic;
use crate::record::Partition;
use crate::router::{ListedOffset, Router, TargetBroker, only};

/// The most topics that a listing describes in one request, so that the response stays small.
const DESCRIBED_MAX: usize = 500;

impl Client {
    /// Administration of topics, groups and the cluster.
    pub fn admin(&self) -> Admin {
        Admin::new(Arc::clone(self.router()))
    }
}

impl From<&Admin> for Client {
    /// The client whose connections and options the handle shares.
    fn from(admin: &Admin) -> Self {
        Self::new(Arc::clone(&admin.router))
    }
}

impl Admin {
    pub(crate) const fn new(router: Arc<Router>) -> Self {
        Self { router, among: None }
    }

    /// An admin that sends questions only to the brokers at these addresses.
    fn among(&self, addresses: Vec<Arc<str>>) -> Self {
        Self { router: Arc::clone(&self.router), among: Some(addresses.into()) }
    }

    /// The target of a question that any broker can answer.
    fn any(&self) -> TargetBroker<'_> {
        self.among.as_deref().map_or(TargetBroker::Any, TargetBroker::Among)
    }

    /// Changes a topic's options, partitions or replicas.
    pub async fn alter_topic(&self, change: AlterTopic) -> Result<(), AdminError> {
        self.alter(change, false).await
    }

    /// Checks whether [`Self::alter_topic`] would succeed, without changing the topic.
    pub async fn validate_alter(&self, change: AlterTopic) -> Result<(), AdminError> {
        self.alter(change, true).await
    }

    async fn alter(&self, change: AlterTopic, validate_only: bool) -> Result<(), AdminError> {
        let name = change.wire.name.clone();
        let operation = format!("alter topic {name}");
        let request = AlterTopicsRequest { topics: vec![change.wire], validate_only };
        self.router
            .ask_cluster(&operation, TargetBroker::Controller, &request, |answer, _| {
                final_if_full(succeeded(only(answer.topics)?))
            })
            .await
            .map_err(|error| error.about_topic(&name))?
            .map_err(|error| AdminError::refused(&operation, error))
    }

    /// Describes a topic: partitions with offsets and sizes, options with their origin.
    pub async fn describe_topic(&self, name: &str) -> Result<DescribedTopic, AdminError> {
        let mut topic = self.describe_topic_metadata(name).await?;
        let request = DescribeTopicsRequest { names: Some(vec![name.to_owned()]) };
        self.ask_leaders(&request, std::slice::from_mut(&mut topic)).await;
        Ok(topic)
    }

    /// Like [`Self::describe_topic`], but asks only one broker, whose offsets and sizes may be old
    /// or unknown. Producers and consumers that this client creates afterwards know the described
    /// partitions, even if the topic has just grown or was created again.
    pub async fn describe_topic_metadata(&self, name: &str) -> Result<DescribedTopic, AdminError> {
        self.ask_about_topic(name).await
    }

    fn ask_about_topic<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<DescribedTopic, AdminError>> {
        Box::pin(async move {
            let operation = format!("describe topic {name}");
            let request = DescribeTopicsRequest { names: Some(vec![name.to_owned()]) };
            let topic = self
                .router
                .ask_cluster(&operation, self.any(), &request, |answer, _| {
                    let topic = only(answer.topics)?;
                    topic.error.clone().map_or(Ok(topic), Err)
                })
                .await
                .map_err(|error| error.about_topic(name))?;
            let seen = self.router.image().version;
            if self.routes_differently(&topic) {
                // If the refresh fails, the periodic refresh follows.
                let _ = self.router.refresh(seen).await;
            }
            Ok(topic)
        })
    }

    /// Whether this client's metadata has another topic of that name, or fewer partitions.
    #[doc(hidden)]
    pub fn routes_differently(&self, topic: &DescribedTopic) -> bool {
        self.router.image().topics.get(topic.name.as_str()).is_some_and(|cached| {
            cached.id != topic.id || cached.partitions.len() < topic.partitions.len()
        })
    }

    /// An admin that sends questions only to the brokers at the bootstrap addresses.
    #[doc(hidden)]
    #[must_use]
    pub fn at_bootstrap(&self) -> Self {
        self.among(self.router.options().bootstrap.iter().map(|it| it.as_str().into()).collect())
    }

    /// Describes these topics as [`Self::describe_topic`] does, in the given order, with one
    /// request for many topics. Fails if any of them cannot be described.
    pub async fn describe_named_topics(
        &self,
        names: &[String],
    ) -> Result<Vec<DescribedTopic>, AdminError> {
        self.ask_about_named_topics(names).await
    }

    fn ask_about_named_topics<'a>(
        &'a self,
        names: &'a [String],
    ) -> BoxFuture<'a, Result<Vec<DescribedTopic>, AdminError>> {
        Box::pin(async move {
            let mut described = Vec::with_capacity(names.len());
            for names in names.chunks(DESCRIBED_MAX) {
                let request = DescribeTopicsRequest { names: Some(names.to_vec()) };
                let mut topics = self
                    .router
                    .ask_cluster("describe topics", self.any(), &request, |it, _| Ok(it.topics))
                    .await?;
                self.ask_leaders(&request, &mut topics).await;
                let topics = topics.into_iter().filter(|topic| topic.error.is_none());
                let mut by_name: HashMap<_, _> = topics.map(|it| (it.name.clone(), it)).collect();
                for name in names {
                    // The request for one topic retries, and names the topic in its error.
                    described.push(match by_name.remove(name) {
                        Some(topic) => topic,
                        None => self.describe_topic(name).await?,
                    });
                }
            }
            Ok(described)
        })
    }

    /// Describes all topics, sorted by name.
    pub async fn describe_topics(&self) -> Result<Vec<DescribedTopic>, AdminError> {
        self.ask_about_all_topics().await
    }

    fn ask_about_all_topics(&self) -> BoxFuture<'_, Result<Vec<DescribedTopic>, AdminError>> {
        Box::pin(async move {
            let request = DescribeTopicsRequest { names: None };
            let mut topics = self
                .router
                .ask_cluster("describe all topics", self.any(), &request, |answer, _| {
                    Ok(answer.topics)
                })
                .await?;
            self.ask_leaders(&request, &mut topics).await;
            topics.sort_by(|one, other| one.name.cmp(&other.name));
            Ok(topics)
        })
    }

    /// Lists all topics, sorted by name.
    pub async fn list_topics(&self) -> Result<Vec<TopicListing>, AdminError> {
        self.collect_listings().await
    }

    fn collect_listings(&self) -> BoxFuture<'_, Result<Vec<TopicListing>, AdminError>> {
        Box::pin(async move {
            let request = MetadataRequest { names: None, ids: Vec::new() };
            let topics = self
                .router
                .ask_cluster("list topics", self.any(), &request, |answer, _| Ok(answer.topics))
                .await?;
            let (moving, settled): (Vec<_>, Vec<_>) =
                topics.into_iter().partition(may_overcount_replicas);
            let mut listed: Vec<_> = moving.into_iter().map(listing).collect();
            for topics in listed.chunks_mut(DESCRIBED_MAX) {
                self.limit_to_factors(topics).await?;
            }
            listed.extend(settled.into_iter().map(listing));
            listed.sort_by(|one, other| one.name.cmp(&other.name));
            Ok(listed)
        })
    }

    /// Lowers each number of replicas to the topic's factor, which only its description has.
    async fn limit_to_factors(&self, topics: &mut [TopicListing]) -> Result<(), AdminError> {
        let names = topics.iter().map(|topic| topic.name.clone()).collect();
        let request = DescribeTopicsRequest { names: Some(names) };
        let described = self
            .router
            .ask_cluster("list topics", self.any(), &request, |answer, _| Ok(answer.topics))
            .await?;
        for topic in topics {
            // The topic may have been deleted meanwhile.
            if let Some(found) =
                described.iter().find(|found| found.id == topic.id && found.error.is_none())
            {
                topic.replication_factor = topic.replication_factor.min(found.replication_factor());
            }
        }
        Ok(())
    }

    /// Looks up an offset of one partition by time, or an end of its log.
    pub async fn list_offset(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
        query: OffsetQuery,
    ) -> Result<ListedOffset, AdminError> {
        let topic = name(topic)?;
        self.router.list_offset(&topic, partition.into().0, query, Isolation::ReadUncommitted).await
    }

    /// Looks up offsets of all partitions of a topic by time, or the ends of their logs.
    pub async fn list_offsets(
        &self,
        topic: &str,
        query: OffsetQuery,
    ) -> Result<Vec<ListedOffset>, AdminError> {
        let described = self.describe_topic_metadata(topic).await?.partitions;
        let partitions: Vec<_> = described.into_iter().map(|it| it.partition).collect();
        let topic = name(topic)?;
        self.router.list_offsets(&topic, &partitions, query, Isolation::ReadUncommitted).await
    }

    /// Deletes all records below `before`; [`Offset::NONE`] stands for all committed records.
    /// Returns the new log start offset.
    pub async fn delete_records(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
        before: impl Into<Offset>,
    ) -> Result<Offset, AdminError> {
        self.delete_below(&name(topic)?, None, partition.into().0, before.into()).await
    }

    /// With an id, it deletes only in that topic, and does not wait for the topic to appear.
    fn delete_below<'a>(
        &'a self,
        topic: &'a TopicName,
        id: Option<TopicId>,
        partition: PartitionIndex,
        before: Offset,
    ) -> BoxFuture<'a, Result<Offset, AdminError>> {
        Box::pin(async move {
            let operation =
                format!("delete records below {before} in partition {partition} of topic {topic}");
            let make = |topic: &CachedTopic, _| DeleteRecordsRequest {
                topics: vec![DeleteRecordsTopic {
                    topic: id.unwrap_or(topic.id),
                    partitions: vec![DeleteRecordsPartition { partition, before }],
                }],
            };
            let asked = self.router.ask_leader(&operation, topic, partition, make, |answer| {
                let deleted = only(only(answer.topics)?.partitions)?;
                match deleted.error {
                    Some(error) if id.is_some() && error.code == ErrorCode::UnknownTopic => {
                        Ok(Err(error))
                    }
                    error => error.map_or(Ok(Ok(deleted.log_start)), Err),
                }
            });
            asked.await?.map_err(|error| AdminError::refused(&operation, error))
        })
    }

    /// Requests a compaction run at a partition's leader. Returns the current state at once; the
    /// run continues until [`waits`](CompactionStatus::waits) is false. Followers need
    /// [`compact_replica`](Self::compact_replica).
    pub async fn compact(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
    ) -> Result<CompactionStatus, AdminError> {
        self.ask_compaction(topic, partition.into().0, true).await
    }

    /// The compaction state of a partition.
    pub async fn compaction_status(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
    ) -> Result<CompactionStatus, AdminError> {
        self.ask_compaction(topic, partition.into().0, false).await
    }

    fn ask_compaction<'a>(
        &'a self,
        topic: &'a str,
        partition: PartitionIndex,
        run: bool,
    ) -> BoxFuture<'a, Result<CompactionStatus, AdminError>> {
        Box::pin(async move {
            let topic = name(topic)?;
            let what = if run { "compact" } else { "get the compaction state of" };
            let operation = format!("{what} partition {partition} of topic {topic}");
            let make = |topic: &CachedTopic, _| CompactTopicsRequest {
                topics: vec![CompactTopic { topic: topic.id, partitions: vec![partition] }],
                run,
                end: None,
            };
            self.router
                .ask_leader(&operation, &topic, partition, make, |answer| {
                    let mut compacted = only(only(answer.topics)?.partitions)?;
                    compacted.error.take().map_or_else(|| Ok(CompactionStatus::new(compacted)), Err)
                })
                .await
        })
    }

    /// The end offset of `epoch`, or of the largest epoch below it; `None` if there is none.
    pub async fn epoch_end(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
        epoch: LeaderEpoch,
    ) -> Result<Option<EpochEnd>, AdminError> {
        let topic = name(topic)?;
        let partition = partition.into().0;
        let operation =
            format!("find the end of epoch {epoch} in partition {partition} of topic {topic}");
        let make = |topic: &CachedTopic, leader_epoch| LeaderEpochRequest {
            topics: vec![LeaderEpochTopic {
                topic: topic.id,
                partitions: vec![LeaderEpochPartition { partition, leader_epoch, wanted: epoch }],
            }],
        };
        self.router
            .ask_leader(&operation, &topic, partition, make, |answer| {
                let end = only(only(answer.topics)?.partitions)?;
                end.error.map_or(Ok(end.found), Err)
            })
            .await
    }

    /// Describes the brokers and their problems. A broker knows only its own log directories:
    /// [`Admin::overview`] asks all brokers.
    pub async fn describe_cluster(&self) -> Result<DescribeClusterResponse, AdminError> {
        let request = DescribeClusterRequest {};
        self.router
            .ask_cluster("describe the cluster", self.any(), &request, |answer, _| Ok(answer))
            .await
    }
}

fn name(topic: &str) -> Result<TopicName, ConfigError> {
    Ok(TopicName::new(topic)?)
}

fn succeeded(topic: TopicResult) -> Result<(), ApiError> {
    topic.error.map_or(Ok(()), Err)
}

/// Makes a full disk a final error: an operator has to free space first. The router may retry the
/// outer error, but passes the inner result on.
fn final_if_full<T>(result: Result<T, ApiError>) -> Result<Result<T, ApiError>, ApiError> {
    match result {
        Err(error) if error.code == ErrorCode::StorageFull => Ok(Err(error)),
        other => other.map(Ok),
    }
}

/// Whether even the shortest list of replicas may exceed the topic's replication factor. A move
/// adds replicas until all are in sync, so this needs a replica out of sync in every partition.
fn may_overcount_replicas(topic: &TopicMetadata) -> bool {
    topic.partitions.iter().all(|partition| partition.replicas.len() > partition.isr.len().max(1))
}

fn listing(topic: TopicMetadata) -> TopicListing {
    let replicas = topic.partitions.iter().map(|partition| partition.replicas.len()).min();
    TopicListing {
        name: topic.name,
        id: topic.id,
        internal: topic.internal,
        partitions: topic.partitions.len(),
        replication_factor: replicas.unwrap_or(0),
    }
}
