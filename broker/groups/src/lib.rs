//! The groups and transactional ids of one shard, as a pure state machine: [`ShardState`] gets
//! requests with the current time, and returns records to write, responses and markers.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Does not read a clock, send or store anything. Only `replay` changes the stored state, by
//! applying records, both live and when loading. Sessions, drain timers, waiting requests and
//! counters restart with each load.
//!
//! The state is in `state`, `table` and `group`. The rules are functions that read the state and
//! write records. `shard_state` passes each request to its rule, and `round` completes the requests
//! together. `watch` follows a group over time, for its diagnosis.
//!
//! | module | has the rules for |
//! |---|---|
//! | `membership` | consumers and workers that join, stay and leave |
//! | `subscription`, `rebalance` | the topics that they want, and the partitions that they get |
//! | `classic` | Kafka's classic protocol, also for members of a consumer group |
//! | `offsets`, `pending_offsets` | commits, outside and inside of transactions |
//! | `starts` | where a member continues without a usable commit |
//! | `copied_offsets` | commits that come from another cluster |
//! | `former_topics` | topics that a group no longer reads |
//! | `replaced_topics`, `merged_topics` | deleted topics that are created again, or merged |
//! | `queue` | queues and their saves |
//! | `limits`, `eviction` | the numbers of groups and members; which unused group makes room |
//!
//! Invariants: a partition has at most one owner in a group, and gets a new one only after the old
//! one has released it or was fenced; a commit is accepted only in its member's current epoch;
//! loading restores exactly the stored state. The modules `transaction`, `pending_offsets` and
//! `queue` state their own invariants.

pub mod assignor;
mod classic;
mod client_info;
mod copied_offsets;
mod describe;
mod ended;
mod error;
mod eviction;
mod figures;
mod former_topics;
mod group;
mod invariants;
mod kind;
mod limits;
mod member;
mod membership;
mod merged_topics;
mod notices;
mod offset_topics;
mod offsets;
mod options;
mod partitions;
mod pattern;
mod pending;
mod pending_offsets;
mod queue;
mod rebalance;
mod record;
mod replaced_topics;
mod request;
mod round;
mod shard_state;
mod shares;
mod starts;
mod state;
mod stored;
mod subscribed;
mod subscription;
mod table;
mod transaction;
mod viewer;
mod watch;

pub use classic::{
    ClassicHeartbeat, JoinGroup, Joined, JoinedMember, LeaveGroup, Leaver, MemberProtocol,
    StoredAssignment, StoredClassicMember, StoredGeneration, SyncGroup, Synced,
};
pub use client_info::ClientInfo;
pub use describe::{Activity, GroupCensus, GroupFigures, RestingGroups, UsageStamp};
pub use error::GroupError;
pub use kind::{GroupKind, MemberRole};
pub use limits::{check_group, check_queue_name};
pub use membership::{Fenced, SESSION_CHECK};
pub use notices::{LostRange, Notices};
pub use options::{ClusterTopics, GroupContext, GroupOptions, TopicChanges, TopicFacts};
pub use partitions::Partitions;
pub use pending_offsets::{LastMarker, PendingOffset};
pub use queue::{
    Basis, ENTRIES_BYTES_MAX, ExportedSaves, Opened, QueueCall, QueueReply, QueueStart,
    QueueStarts, QueueStep, Save, ScannedEpoch, StepOutcome,
};
pub use record::{Name, RecordError, ShardRecord};
pub use request::{
    AssignedTopic, ClassicBytes, Commit, CommitItem, CommittedOffset, CopiedItem, CopyOffsets,
    DeleteOffsets, DescribedGroup, DescribedMember, DescribedOffset, Each, EvictableGroup,
    FetchOffsets, GroupFilter, GroupInMerge, GroupState, Heartbeat, HeartbeatAnswer, ListedGroup,
    MergeGroup, PendingId, Request, ShardResponse, StoredPosition, Subscription,
    TransactionalCommit,
};
pub use round::Round;
pub use shard_state::{ShardState, shard_of};
pub use shares::{OtherShards, ShareKind, UserCounts};
pub use starts::{ClientConnection, LogRange, LogRanges, Start, TopicSubscription};
pub use state::Groups;
pub use stored::{Current, StoredGroup, StoredMember};
pub use transaction::{
    ConnectionNumber, DescribedTransaction, EndMode, EndReason, EndingTransaction, Enlistment,
    MARKER_REPEAT, MarkerConfirmation, Markers, Open, StoredTransaction, TransactionDecision,
    TransactionError, TransactionFigures, TransactionFilter, TransactionOptions,
    TransactionOutcome, TransactionRequest, TransactionState, check_transactional_id,
};
pub use viewer::Viewer;
pub use watch::{GroupObservation, GroupReaders, GroupWatch, ObservedPartition};
