//! The native protocol: the preface, the headers, and one file for each pair of messages.
//!
//! Owns the wire format of every message, as specified in `docs/formats/native-protocol.md` and
//! pinned by golden files in `tests/golden/native`. Knows no sockets: [`crate::frame`] splits the
//! frames.
//!
//! `docs/formats/native-messages.md` is generated from the declarations and their doc comments, so
//! these also address the authors of clients in other languages.

mod access;
mod alter_access;
mod alter_topics;
mod api;
mod append_mirrored;
mod attach_remote;
mod authenticate;
mod broker_settings;
mod call_registry;
mod change_jobs;
mod check_cluster;
mod cluster_call;
mod cluster_settings;
mod commit_offsets;
mod compact_topics;
mod copy_offsets;
mod create_topics;
mod delete_groups;
mod delete_offsets;
mod delete_records;
mod delete_topics;
mod describe_access;
mod describe_cluster;
mod describe_disks;
mod describe_groups;
mod describe_invalid_records;
mod describe_lost_locks;
mod describe_moves;
mod describe_remote;
mod describe_replicas;
mod describe_tiers;
mod describe_topic_limits;
mod describe_topics;
mod describe_transaction;
mod diagnostics;
mod disk_moves;
mod drain_broker;
mod elect_leaders;
mod end_transaction;
mod erasure;
mod explain_access;
mod export_access;
mod export_commits;
mod export_queue;
mod fetch;
mod fetch_offsets;
mod find_coordinator;
mod find_records;
mod former_password;
mod group_heartbeat;
mod group_settings;
mod handshake;
mod header;
mod init_producer;
mod leader_epoch;
mod list_catalogs;
mod list_clients;
mod list_groups;
mod list_jobs;
mod list_offsets;
mod list_problems;
mod list_transactions;
mod log_level;
mod merge;
mod metadata;
mod move_replicas;
mod probe;
mod produce;
mod promote_topics;
mod queue_heartbeat;
mod rebuild_replicas;
mod receive;
mod remove_broker;
mod replica_fetch;
mod replica_read;
mod replica_synced;
mod resume_expiry;
mod security_status;
mod shard_call;
mod start_queue;
mod stray_replicas;
mod trash;
mod upgrade_cluster;
mod verify_remote;
mod voters;
mod wire;

pub use alter_access::{AccessChange, AlterAccessRequest, AlterAccessResponse};
pub use alter_topics::{AlterTopic, AlterTopicsRequest, AlterTopicsResponse, ConfigChange};
pub use api::{Api, ApiRange, Request};
pub use append_mirrored::{
    AppendMirroredRequest, AppendMirroredResponse, MirroredEnds, MirroredPartition,
};
pub use attach_remote::{
    AttachRemoteRequest, AttachRemoteResponse, HiddenRecords, ReplacedRecords,
};
pub use authenticate::{AuthenticateRequest, AuthenticateResponse};
pub use broker_settings::{AppliedSetting, BrokerSettingsRequest, BrokerSettingsResponse};
pub use call_registry::{CallRegistryRequest, CallRegistryResponse, RegistryLeader, SCHEMAS_TOPIC};
pub use change_jobs::{
    ChangeJobsRequest, ChangeJobsResponse, ChangedJob, JobAction, JobOutcome, RedrivenLetter,
    job_checksum,
};
pub use check_cluster::{CheckClusterRequest, CheckClusterResponse, Finding};
pub use cluster_call::{CLUSTER_CALL_BYTES_MAX, ClusterCallRequest, ClusterCallResponse};
pub use cluster_settings::{ClusterSetting, ClusterSettingsRequest, ClusterSettingsResponse};
pub use commit_offsets::{
    CommitOffsetsRequest, CommitOffsetsResponse, CommitPartition, CommitTopic,
    GroupPartitionResult, GroupTopicResult,
};
pub use compact_topics::{
    CompactTopic, CompactTopicsRequest, CompactTopicsResponse, CompactedPartition, CompactedTopic,
};
pub use copy_offsets::{CopiedPartition, CopyOffsetsRequest, CopyOffsetsResponse};
pub use create_topics::{
    ConfigEntry, CreateTopicsRequest, CreateTopicsResponse, CreatedTopic, NewTopic,
};
pub use delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse, GroupResult};
pub use delete_offsets::{DeleteOffsetsRequest, DeleteOffsetsResponse};
pub use delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsResponse, DeleteRecordsTopic,
    DeletedRecordsPartition, DeletedRecordsTopic,
};
pub use delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse, TopicResult};
pub use describe_access::{
    DescribeAccessRequest, DescribeAccessResponse, DescribedCredential, DescribedFormerPassword,
    DescribedUser,
};
pub use describe_cluster::{
    DescribeClusterRequest, DescribeClusterResponse, DescribedBroker, DescribedDirectory,
};
pub use describe_disks::{
    DescribeDisksRequest, DescribeDisksResponse, DescribedDisk, DescribedReplicaSpace,
    DescribedTopicSpace,
};
pub use describe_groups::{
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup, DescribedMember,
    DescribedOffset, DescribedPartitionProgress, DescribedProgress, DescribedQueue,
    DescribedQueuePartition, DescribedTopicOffsets, FilteredGroup, GroupUsage, QueueLimit,
};
pub use describe_invalid_records::{
    DescribeInvalidRecordsRequest, DescribeInvalidRecordsResponse, InvalidRecordsEntry,
};
pub use describe_lost_locks::{
    DescribeLostLocksRequest, DescribeLostLocksResponse, QueueLostLocks,
};
pub use describe_moves::{
    BalancerState, BlockedMove, DescribeMovesRequest, DescribeMovesResponse, DescribedDrain,
    DescribedMove,
};
pub use describe_remote::{
    DescribeRemoteRequest, DescribeRemoteResponse, DescribedCatalog, DescribedSweep,
};
pub use describe_replicas::{
    DescribeReplicasRequest, DescribeReplicasResponse, FollowerProgress, ReplicatedPartition,
    ReplicatedTopic,
};
pub use describe_tiers::{
    BlockingTransaction, DescribeTiersRequest, DescribeTiersResponse, TieredPartition, TieredTopic,
};
pub use describe_topic_limits::{DescribeTopicLimitsRequest, DescribeTopicLimitsResponse};
pub use describe_topics::{
    ConfigSource, DescribeTopicsRequest, DescribeTopicsResponse, DescribedConfig,
    DescribedPartition, DescribedTopic, ReplicaMove, ReplicationFactor,
};
pub use describe_transaction::{
    DescribeTransactionRequest, DescribeTransactionResponse, DescribedTransaction,
    TransactionState, TransactionTopic,
};
pub use diagnostics::{DiagnosticsRequest, DiagnosticsResponse};
pub use disk_moves::{
    DescribeDiskMovesRequest, DescribeDiskMovesResponse, DescribedDiskDrain, DescribedDiskMove,
    MoveBetweenDisksRequest, MoveBetweenDisksResponse, NamedReplica,
};
pub use drain_broker::{DrainBrokerRequest, DrainBrokerResponse};
pub use elect_leaders::{ElectLeadersRequest, ElectLeadersResponse, Elected, Election};
pub use end_transaction::{EndTransactionRequest, EndTransactionResponse, TransactionalWriter};
pub use erasure::{
    DescribeErasuresRequest, DescribeErasuresResponse, DescribedCopy, DescribedErasure,
    DescribedLeftover, DescribedOrder, ERASED_RANGES_MAX, EraseRecordsRequest,
    EraseRecordsResponse, ErasureWait, LeftoverKind, RangeToErase, SweepTopicRequest,
    SweepTopicResponse,
};
pub use explain_access::{ExplainAccessRequest, ExplainAccessResponse};
pub use export_access::{ExportAccessRequest, ExportAccessResponse};
pub use export_commits::{
    ExportCommitsRequest, ExportCommitsResponse, ShardPosition, TransactionalOffset,
    UnfinishedCommit,
};
pub use export_queue::{ExportQueueRequest, ExportQueueResponse, ExportedPartition};
pub use fetch::{
    EpochEnd, FetchPartition, FetchRequest, FetchResponse, FetchScan, FetchScanner, FetchTopic,
    FetchedPartition, FetchedTopic, NextOffset,
};
pub use fetch_offsets::{FetchOffsetsRequest, FetchOffsetsResponse, PartitionOffset, TopicOffsets};
pub use find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse, GroupCoordinator};
pub use find_records::{FindRecordsRequest, FindRecordsResponse, OffsetRange};
pub use former_password::{
    EndFormerPasswordRequest, EndFormerPasswordResponse, RotatePasswordRequest,
    RotatePasswordResponse,
};
pub use group_heartbeat::{
    AssignedTopic, GroupHeartbeatRequest, GroupHeartbeatResponse, GroupPartitions,
    GroupSubscription,
};
pub use group_settings::{GroupSettingValue, GroupSettingsRequest, GroupSettingsResponse};
pub use handshake::{HandshakeRequest, HandshakeResponse, Purpose};
pub use header::{LoggedIn, PREFACE, RequestHeader, ResponseHeader, Tag, Tags};
pub use init_producer::{InitProducerRequest, InitProducerResponse};
pub use leader_epoch::{
    LeaderEpochPartition, LeaderEpochRequest, LeaderEpochResponse, LeaderEpochTopic,
    PartitionEpochEnd, TopicEpochEnds,
};
pub use list_catalogs::{ListCatalogsRequest, ListCatalogsResponse, ListedCatalog};
pub use list_clients::{
    ClientCounts, ClientEntry, ClientRefusalEntry, ListClientsRequest, ListClientsResponse,
    TopicTrafficEntry,
};
pub use list_groups::{
    GroupKind, GroupState, ListGroupsRequest, ListGroupsResponse, ListedGroup, MissingShard,
};
pub use list_jobs::{JobError, JobState, ListJobsRequest, ListJobsResponse, ListedJob};
pub use list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
    ListedPartition, ListedTopic, OffsetQuery,
};
pub use list_problems::{ListProblemsRequest, ListProblemsResponse, ListedProblem};
pub use list_transactions::{ListTransactionsRequest, ListTransactionsResponse};
pub use log_level::{LogLevelRequest, LogLevelResponse};
pub use merge::{
    GroupPosition, MergeAction, MergeGroupRequest, MergeGroupResponse, MergeLog,
    MergePartitionRequest, MergePartitionResponse, MergeStep, MergeTopicRequest,
    MergeTopicResponse,
};
pub use metadata::{
    BrokerEndpoint, KeyPartitioning, LeaderHint, MetadataRequest, MetadataResponse,
    PartitionMetadata, TopicMetadata,
};
pub use move_replicas::{
    MoveAction, MoveReplicasRequest, MoveReplicasResponse, MovedPartition, PartitionMove,
};
pub use probe::{ProbeRequest, ProbeResponse};
pub use produce::{
    Acks, ProducePartition, ProduceRequest, ProduceResponse, ProduceTopic, ProducedPartition,
    ProducedTopic, RefusedRecord,
};
pub use promote_topics::{PromoteTopicsRequest, PromoteTopicsResponse, PromotedTopic};
pub use queue_heartbeat::{QueueHeartbeatRequest, QueueHeartbeatResponse};
pub use rebuild_replicas::{RebuildReplicasRequest, RebuildReplicasResponse};
pub use receive::{
    Acknowledged, Acknowledgement, AcquiredRange, ReceiveRequest, ReceiveResponse,
    ReceivedPartition, Verdict,
};
pub use remove_broker::{LastCopy, RemoveBrokerRequest, RemoveBrokerResponse};
pub use replica_fetch::{
    ForgottenTopic, ReplicaAppendTime, ReplicaBatches, ReplicaDamage, ReplicaFetchPartition,
    ReplicaFetchRequest, ReplicaFetchResponse, ReplicaFetchTopic, ReplicaFetchedPartition,
    ReplicaFetchedTopic, ReplicaStart,
};
pub use replica_read::{ReplicaReadRequest, ReplicaReadResponse};
pub use replica_synced::{
    ReplicaSyncedPartition, ReplicaSyncedRequest, ReplicaSyncedResponse, ReplicaSyncedTopic,
};
pub use resume_expiry::{ResumeExpiryRequest, ResumeExpiryResponse};
pub use security_status::{
    ListenerSecurity, SecurityStatusRequest, SecurityStatusResponse, SeenClient, SeenDenial,
};
pub use shard_call::{ShardCallRequest, ShardCallResponse};
pub use start_queue::{StartQueueRequest, StartQueueResponse};
pub use stray_replicas::{StrayId, StrayReplica, StrayReplicasRequest, StrayReplicasResponse};
pub use trash::{
    DeleteTopicRequest, DeleteTopicResponse, ListTrashRequest, ListTrashResponse,
    PurgeTopicRequest, PurgeTopicResponse, RestoreTopicRequest, RestoreTopicResponse, TrashEntry,
};
pub use upgrade_cluster::{UpgradeClusterRequest, UpgradeClusterResponse};
pub use verify_remote::{DamagedObject, VerifyRemoteRequest, VerifyRemoteResponse};
pub use voters::{DescribedVoter, VotersRequest, VotersResponse};
pub use wire::{ApiError, Wire};
