//! Errors of requests to a coordinator, with the codes on which clients act.

use thalweg_protocol::{BrokerId, ErrorCode, PartitionIndex};

use crate::cluster::MetadataError;
use thalweg_groups::GroupError;

/// Why a request failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CoordinatorError {
    /// The group refused it.
    #[error(transparent)]
    Group(#[from] GroupError),
    /// The group's stored state is still being loaded.
    #[error("shard {shard} of __consumer_offsets is loading; retry")]
    Loading { shard: PartitionIndex },
    /// The group's stored state cannot be read.
    #[error("shard {shard} of __consumer_offsets cannot be loaded: {reason}")]
    NotLoaded { shard: PartitionIndex, reason: String },
    /// The change could not be written or confirmed as durable. The shard is being reloaded.
    #[error(
        "shard {shard} of __consumer_offsets could not be written and is being reloaded; retry"
    )]
    Reloading { shard: PartitionIndex },
    /// The shard's log rejects records.
    #[error("shard {shard} of __consumer_offsets cannot be written: {reason}")]
    NotWritten { shard: PartitionIndex, reason: String },
    /// No log directory has space for `__consumer_offsets`.
    #[error("cannot create __consumer_offsets: {reason}")]
    NoDirectory { code: ErrorCode, reason: String },
    /// The shard's worker has panicked repeatedly. A restart of the broker or another leader is needed.
    #[error(
        "shard {shard} of __consumer_offsets: its worker has panicked too often, or violated invariants; see the broker's log and restart it"
    )]
    GivenUp { shard: PartitionIndex },
    /// No broker coordinates the group.
    #[error(
        "shard {shard} of __consumer_offsets has no leader; `thalweg topic describe __consumer_offsets` shows its replicas"
    )]
    NoLeader { shard: PartitionIndex },
    /// Another broker coordinates the group.
    #[error("shard {shard} of __consumer_offsets is led by broker {leader}, not by this one")]
    NotCoordinator { shard: PartitionIndex, leader: BrokerId },
    /// The queue is full; nothing has changed.
    #[error(
        "shard {shard} of __consumer_offsets: the queue is full with {waiting} requests; retry later"
    )]
    Overloaded { shard: PartitionIndex, waiting: usize },
    /// The deadline passed.
    #[error(
        "shard {shard} of __consumer_offsets: no response within {timeout_ms} ms; the request may still take effect"
    )]
    TimedOut {
        shard: PartitionIndex,
        /// The timeout of the request, in milliseconds.
        timeout_ms: u128,
    },
    /// `__consumer_offsets` does not exist and could not be created.
    #[error("cannot create topic __consumer_offsets: {0}")]
    Metadata(#[from] MetadataError),
    /// The broker is shutting down.
    #[error("the broker is stopping")]
    Stopped,
}

impl CoordinatorError {
    /// The error code, on which clients act.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Group(error) => error.code(),
            // Members wait for a coordinator that is loading, and keep their partitions.
            Self::Loading { .. }
            | Self::NotLoaded { .. }
            | Self::Reloading { .. }
            | Self::NotWritten { .. } => ErrorCode::CoordinatorLoading,
            Self::NoDirectory { code, .. } => *code,
            Self::GivenUp { .. } => ErrorCode::Internal,
            Self::NotCoordinator { .. } | Self::NoLeader { .. } => ErrorCode::NotCoordinator,
            Self::Overloaded { .. } => ErrorCode::Overloaded,
            // All requests to groups can be repeated safely.
            Self::TimedOut { .. } => ErrorCode::TimedOut,
            Self::Metadata(error) => error.code(),
            Self::Stopped => ErrorCode::ShuttingDown,
        }
    }
}
