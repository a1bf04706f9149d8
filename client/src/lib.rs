//! A client for Thalweg: publish records and subscribe to them.
//!
//! Start with a [`Client`], which creates [producers](Producer), [consumers](Consumer) and an
//! [`Admin`].
//!
//! ```no_run
//! use thalweg_client::{Client, NewTopic, Record, StartAt};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::builder().bootstrap("127.0.0.1:9092").client_name("my-service").build()?;
//! client.admin().create_topic_if_missing(NewTopic::new("events").partitions(3)).await?;
//!
//! let producer = client.producer().build().await?;
//! let receipt = producer.send(Record::to("events").key("net-7").value("hello")).await?;
//! let delivered = receipt.await?; // on stable storage, in order, exactly once
//! println!("partition {} offset {}", delivered.partition, delivered.offset);
//! producer.close().await?;
//!
//! let mut consumer = client.consumer().topic("events", StartAt::Earliest).build().await?;
//! if let Some(record) = consumer.next().await {
//!     println!("{:?}", record?.value);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! The members of a group share a topic's partitions and continue at the group's committed offsets:
//!
//! ```no_run
//! # async fn example(client: thalweg_client::Client) -> Result<(), Box<dyn std::error::Error>> {
//! let mut consumer = client.consumer().group("alerts").subscribe(["events"]).build().await?;
//! while let Some(record) = consumer.next().await {
//!     let record = record?;
//!     println!("{}/{} {:?}", record.partition, record.offset, record.value);
//! } // the next call marks the record as done; done records are committed every 5 s and on closing
//! consumer.close().await?; // other members take over its partitions at once
//! # Ok(())
//! # }
//! ```
//!
//! A [`TransactionalProducer`] commits records to several partitions together, also with a
//! consumer's offsets.
//!
//! A [`Queue`] hands single records to any number of [workers](Worker), if wanted in order by key.
//!
//! [`Client::search`] finds records by key, header, field or text.
//!
//! [`ClientBuilder::tls`] shows how to connect to a secured cluster.
//!
//! Later releases keep this API working, including the re-exported types. Only types that are
//! marked `non_exhaustive` gain fields or variants.
//!
//! More in the crate's `examples`: `worker_pool` (several processes, each record at least once),
//! `queue_worker` (concurrent jobs with retries and an orderly stop),
//! `exactly_once` (stores the offset with the result in an `SQLite` table), `copy_exactly_once`
//! (reads, transforms and writes in transactions), `replay_yesterday` (reads by time, independent
//! of groups).
//!
//! Owns routing, batching, pipelining, retries and deadlines. Never blocks a thread after `build`,
//! reads clocks only in `clock.rs`, and never waits without a deadline.
//!
//! Invariants: with the default options, a record whose [`Receipt`] resolved to `Ok` is stored
//! exactly once, in the order of the calls to `send` for its partition; dropping a handle ends its
//! tasks.

#![warn(missing_docs)]

mod admin;
mod attendance;
mod auth;
mod client;
mod clock;
mod config;
mod connection;
mod connection_events;
mod consumer;
mod error;
mod latency;
mod metadata;
mod pool;
mod producer;
mod queue;
mod record;
mod retry;
mod router;
mod search;
mod system;
mod tls;
mod transaction;

pub use thalweg_protocol::access;
pub use thalweg_protocol::batch::{
    Compression, HeaderRef, Headers, HeadersIter, HeadersRef, Record as FoundRecord, RecordRef,
};
pub use thalweg_protocol::filter::{
    FieldComparison, FieldCondition, FilterError, HeaderCondition, Operator, RecordFilter,
};
pub use thalweg_protocol::native::{
    AccessChange, Acks, ApiError, AssignedTopic, BalancerState, BlockedMove,
    CheckClusterResponse as ClusterCheck, ClusterSetting, ConfigSource,
    DescribeClusterResponse as ClusterDescription, DescribeMovesResponse as Moves, DescribedBroker,
    DescribedConfig, DescribedCredential, DescribedDirectory, DescribedDrain, DescribedGroup,
    DescribedMember, DescribedMove, DescribedOffset, DescribedPartition, DescribedTopic,
    DescribedTopicOffsets, DescribedTransaction, DescribedUser, DescribedVoter, Elected, EpochEnd,
    ErasureWait, ExplainAccessResponse as AccessDecision, Finding, FollowerProgress,
    GroupCoordinator, GroupKind, GroupState, GroupSubscription, LastCopy, LeftoverKind,
    ListedGroup, ListenerSecurity, MissingShard, MovedPartition, OffsetQuery,
    RebuildReplicasResponse as Rebuild, RemoveBrokerResponse as BrokerRemoval, ReplicaMove,
    ReplicatedPartition, ReplicatedTopic, ReplicationFactor,
    SecurityStatusResponse as SecurityStatus, SeenClient, SeenDenial, StrayId, StrayReplica,
    TransactionState, TransactionTopic, UpgradeClusterResponse as ClusterUpgrade,
    VotersResponse as Voters,
};
pub use thalweg_protocol::{
    BrokerEpoch, BrokerId, ClusterId, DELIVER_AT_HEADER, DirectoryId, ErrorCode, GroupEpoch,
    Isolation, LeaderEpoch, MemberEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Retry,
    TimestampMs, TopicId, TopicName, TopicNameError,
};

pub use admin::{
    AccessListing, Admin, AlterCluster, AlterTopic, AlteredAccess, AttachRemote, BatchPosition,
    BrokerClock, BrokerLogLevel, BrokerSecurity, BrokerSetting, BrokerStore, ClusterOverview,
    ClusterProblem, ClusterProblems, CompactionStatus, CopiedOffset, CreatedTopic, DeleteTopic,
    DeletedTopic, DiskDrain, DiskMove, DiskMoves, GroupDetails, GroupListing, GroupProgress,
    GroupSetting, HiddenOffsets, InvalidRecords, JobChange, JobList, JobOutcome, JobQuery,
    JobState, LeaderChoice, LetterRef, LostLocks, MirrorAppend, MirrorEnds, MirrorError, NewQueue,
    NewTopic, OfflineReplica, PartitionMove, PartitionProgress, PartitionTiers, PlannedReset,
    QueueEntries, QueueLimit, QueuePartition, RegistryResponse, RemoteAttachment, RemoteCatalog,
    RemoteDamage, RemoteStatus, RemoteSweep, RemoteVerification, ReplacedOffsets, ResetTo,
    RestoreTopic, RotatedPassword, StableEnd, StoredBatches, StoredCatalog, StoredCatalogs,
    TopicLimits, TopicListing, TransactionListing, TrashedTopic, UnfinishedJob, VoterChoice,
};
pub use admin::{
    AwaitedCopy, ErasureRange, ErasureStatus, Leftover, OpenErasure, PartitionErasure,
};
pub use admin::{BrokerDiagnostics, DiskContent, TopicSpace};
pub use admin::{ClientListing, ClientQuery, ClientRefusal, ClientUsage, ListedClient};
pub use attendance::VoterAttendance;
pub use auth::PasswordMechanism;
pub use client::Client;
pub use config::{Addresses, ClientBuilder};
pub use connection_events::{ClientStats, ConnectionEvent};
pub use consumer::{
    AssignedPartition, BatchRecordIter, BatchRecords, CommitError, CommitOffset, Committed,
    Committer, ConsumedBatch, ConsumedRecord, Consumer, ConsumerBuilder, Event, FailedCommit,
    GroupEvent, GroupPartition, Lag, OnCorrupt, OnOutOfRange, PartitionRange, StartAt, Work,
};
pub use error::{
    AdminError, CallError, ConfigError, ConsumeError, FlushError, RefusalDetail, SecurityProblem,
    SendError, TransactionError,
};
pub use producer::{Delivered, Producer, ProducerBuilder, ProducerStats, Receipt, Receipts};
pub use queue::{
    Acknowledgement, Confirmation, Delivery, InvalidReceipt, Job, LockReceipt, Queue,
    QueueMembership, Verdict, Worker, WorkerBuilder,
};
pub use record::{Partition, Record};
pub use router::{ListedOffset, Waiting};
pub use search::{
    GapReason, Search, SearchBuilder, SearchCursor, SearchGap, SearchPage, SearchProgress,
};
pub use tls::Tls;
pub use transaction::{Transaction, TransactionalProducer};
