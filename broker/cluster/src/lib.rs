//! The cluster's metadata: brokers, topics, partitions and their leaders, users, ACLs and quotas,
//! and the controller that changes them.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Owns the metadata log ([`MetadataLog`], stored in files by [`FileMetadataLog`]), the [`Image`]
//! that results from its records, and the controller, which turns each [`ControllerRequest`] into
//! records or refuses it. Other modules read images and send requests through the
//! [`MetadataHandle`].
//!
//! Never touches a partition's log. Disk access happens on one dedicated thread, which plans,
//! proposes and publishes, so no async worker blocks.
//!
//! Invariants: an image is exactly the result of the records up to its index; a request is answered
//! only once the local image includes its change; an answered change survives any crash; leader,
//! partition and broker epochs never decrease; no producer id is assigned twice.
//!
//! One broker is the controller. Until a third one has joined, it keeps the metadata alone; then a
//! quorum of voters does, and elects it (`raft`). The other brokers copy its log (`observer`). All
//! send it heartbeats, from which `liveness` decides which brokers are dead. `balancer` decides
//! which replicas move. `membership` runs this.
//!
//! A *start* is one process of a broker. Its *incarnation* is the random number that identifies it.
//!
//! The entry points with large futures return a `BoxFuture`. An `async fn` is compiled anew in each
//! package that polls it, with all that it awaits: for [`Quorum::resume`], most of `openraft`.

mod access;
mod address_problems;
mod admission;
mod balancer;
mod check;
mod cold_start;
mod controller;
mod forming;
mod handle;
mod identity;
mod job;
mod lease;
mod liveness;
mod log;
mod membership;
mod metadata;
mod metadata_error;
mod migration;
mod own_problem;
mod peers;
mod probe_turns;
mod purging;
mod raft;
mod registering;
mod replies;
pub mod request;
mod space;
mod submission;
#[cfg(test)]
mod tests;
mod unfencing;
mod usage;
mod worker;

pub use access::{
    Access, AclDecision, AclSubject, Acls, FormerPassword, QuotaInForce, Quotas, User,
};
pub use address_problems::{AddressProblem, Advertised, address_problems};
pub use admission::Admission;
pub use balancer::{
    BalanceReport, Balancer, BalancerOptions, BlockedMove, MoveProgress, only_evens_out,
};
pub use check::{CheckResult, SicknessCause, cause_of_sickness};
pub use cold_start::ColdStart;
pub use controller::check_unprotected;
pub use controller::recover as plan_recovery;
pub use controller::{
    ACLS_MAX, ACLS_REMOVED_MAX, AccessEdit, AttachOrder, Attachment, BrokerRemoval, CreatedReplica,
    CreatedTopic, Deletion, DirectoryChange, EDITS_MAX, Each, ErasureConfirmation, Extension,
    IsrChange, IsrMember, MergeChange, MoveAction, MoveOrder, MoveWait, NewErasure, NewTopic,
    OFFSETS_TOPIC, ProducerIdBlock, QUOTAS_MAX, Refusal, RegisteredDirectory, Registration,
    RemovalReason, ReplacedRange, ReplicaReport, RestoreOrder, RestoredCluster, RestoredTopic,
    Rules, SettingChange, StartRaise, TopicChange, TopicSelector, TopicSettings, USERS_MAX,
    UpgradeTimer, VoterSelection, check_finish, check_omitted_defaults, check_upgrade,
    estimate_replaced, first_producer_id, inherit_from_trash, is_healthy, may_join_isr,
    plan_new_cluster, plan_restoration, rule_on_attach,
};
pub use forming::{
    BlankBroker, Forming, FormingError, FormingStep, JoinEntry, ListedBroker, broker_count,
    continue_alone, listed_brokers,
};
pub use handle::MetadataHandle;
pub use identity::{ForeignClaim, IdentityError, StartRole, StateAtStart, start_role};
pub use lease::{BrokerStatus, LEASE_MAX, Lease, SETTINGS_AGE_MAX};
pub use liveness::{
    FailingDirectories, HEARTBEAT_INTERVAL, Liveness, LivenessOptions, ProbeOutcome,
};
pub use log::file_log::{FileMetadataLog, FileMetadataLogOptions};
pub use log::log_folder::set_metadata_aside;
pub use log::metadata_log::{
    MetadataLog, MetadataLogError, MetadataPart, MetadataPosition, Proposal, Subscriber,
};
pub use log::observer::{Observer, ObserverStep};
pub use log::publisher::Publisher;
pub use membership::{
    ClusterChecker, ControllerRoute, ControllerService, ControllerServiceOptions, Downtimes,
    Heartbeats, HeartbeatsOptions, JoinError, JoinOptions, OtherController, Presence, Reports,
    balance_cluster, choose_voters, copy_metadata, find_controller, find_other_controller,
    find_unreachable, hand_over_control, join_cluster, read_clocks, register_voter,
    take_part_in_elections, watch_brokers,
};
pub use metadata::catalog::{Catalog, CatalogError};
pub use metadata::cluster_settings::{Balance, ClusterSettings, SHARE_DISKS, SettingEdit};
pub use metadata::delta::Delta;
pub use metadata::entry_id::{EntryId, LastEntry, MetadataIndex, Term};
pub use metadata::erasures::{EndedErasures, ErasedCopy, ErasureOrder, Erasures};
pub use metadata::exported_access::ExportedAccess;
pub use metadata::former_names::LostName;
pub use metadata::group_configs::GroupConfigs;
pub use metadata::image::{
    Broker, ChangedTopic, Configs, Endpoint, Factor, Image, Partition, PartitionEpoch,
    RemovedBroker, Replica, ReplicaEnd, Topic,
};
pub use metadata::moves::{Move, MoveReason};
pub use metadata::record::{
    AclsChanged, AssignedReplica, BrokerChanged, BrokerFenceChanged, BrokerRegistered,
    BrokerRemoved, CatalogBegun, CatalogWritten, ClusterCreated, ClusterRecovered,
    ControllerChanged, CredentialsChanged, DirectoryAssigned, DirectoryRegistered, DrainChanged,
    ERASURE_SINCE, ErasureConfirmed, ErasureEnded, ErasureOrdered, FactorChanged,
    FormerPasswordChanged, GroupConfigChanged, HeadsChanged, LeaderEpochsRaised, METADATA_VERSION,
    METADATA_VERSION_MIN, MetadataRecord, MetadataVersionRaised, NamesLost, PartitionChanged,
    PartitionsAdded, ProducerIdsGranted, ProducerIdsReserved, QuotaChanged, RequestsAnswered,
    SAFE_DEFAULTS_SINCE, SaltKeyChosen, SettingsChanged, SicknessChanged, SpaceStopsChanged,
    StoreClaimChanged, StoreProblemChanged, TopicConfigChanged, TopicCreated, TopicDeleted,
    TopicRenamed, TopicsGone, VotersChanged, VotersChosen,
};
pub use metadata::record_error::RecordError;
pub use metadata::replay_error::ReplayError;
pub use metadata::request_id::{AnsweredRequest, RequestId};
pub use metadata::sickness::Sickness;
pub use metadata::space_stop::{SpaceStop, StopCause, StopTopics};
pub use metadata::tiering::{
    CatalogName, KnownCatalog, Ownership, StoreClaim, StoreProblem, Tiering,
};
pub use metadata::trashed::{TopicMerge, Trashed, is_name_in_trash};
pub use metadata::voters::{VoterId, Voters};
pub use metadata::watches::{ImagePart, ImageWatch, ImageWatches};
pub use metadata_error::{MetadataError, RequestResult};
pub use migration::{
    MigrationError, MigrationStep, PeerAnswers, PeerRelease, check_peer, migration_step,
};
pub use own_problem::OwnProblem;
pub use peers::{
    BrokerLink, CallHandler, ClusterCall, ClusterReply, ControllerCallFailure, ControllerLink,
    ControllerView, Heartbeat, HeartbeatReply, MeasuredLoss, Probe, Probed, probe_broker,
};
pub use probe_turns::ProbeTurns;
pub use purging::{Purge, PurgeFacts, PurgeReason, TrashOnDisk, due_purges};
pub use raft::{
    Applied, CommittedEntries, Inbox, InboxError, PieceError, ProposedChange, Quorum, QuorumError,
    QuorumLog, QuorumOptions, RaftLog, RemoteVoter, SnapshotData, Types, VoterLink, VoterNetwork,
    check_folder, check_voter_log, forget_vote, has_vote, take_over_entries,
};
pub use registering::{Registering, RegisteringStep};
pub use replies::Replies;
pub use request::{ControllerRequest, ControllerResponse, Random};
pub use space::{
    DiskSharing, LimitRoom, LimitUse, MeasuredDisk, StopInForce, StopsInForce, TopicAllowance,
};
pub use submission::{Submission, Submitted};
pub use unfencing::Unfencing;
pub use usage::{BrokerFullness, BrokerUsage, DiskUsage, UsageReports};
pub use worker::{ControllerCore, MetadataOptions, MetadataWorker};
