//! Reasons for which a shard refuses the requests of transactions.

use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{ErrorCode, ProducerId, ProducerPair, TopicPartition, TransactionNumber};

/// Why a request failed. Only after [`Busy`](Self::Busy) may it have taken effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransactionError {
    /// The id is empty or too long.
    #[error("a transactional id must have 1 to {max} bytes, this one has {found}")]
    InvalidId { found: usize, max: usize },
    /// The timeout is out of range.
    #[error(
        "transactional id {id:?}: timeout {found_ms} ms is not between 1 and {max_ms} ms; choose another timeout, \
         or raise transactions.timeout_ms_max"
    )]
    InvalidTimeout { id: String, found_ms: i32, max_ms: u32 },
    /// The pattern of a list is not a regular expression, or too large.
    #[error("pattern {pattern:?}: {reason}")]
    InvalidPattern { pattern: String, reason: String },
    /// The id was never used, or has expired.
    #[error("there is no transactional id {id:?}; if it has expired, create a new producer")]
    UnknownId { id: String },
    /// The id has another producer id.
    #[error(
        "transactional id {id:?} does not belong to producer {producer}; create a new producer"
    )]
    UnknownProducer { id: String, producer: ProducerId },
    /// The pair is not the current pair.
    #[error(
        "transactional id {id:?}: {found} is fenced by {current}; another instance has started, or the transaction \
         has timed out"
    )]
    Fenced { id: String, found: ProducerPair, current: ProducerPair },
    /// The client has written to a participant that is not in its open transaction.
    #[error("transactional id {id:?}: {name} is not in an open transaction; abort the transaction")]
    NotEnlisted {
        id: String,
        /// The partition, with its topic's name.
        name: String,
    },
    /// A mirror would refuse the marker, so the transaction could never end.
    #[error(
        "transactional id {id:?}: topic {topic} is a read-only mirror: write to its source, or end the copying with \
         `thalweg migrate promote {topic}`"
    )]
    Mirror { id: String, topic: String },
    /// Nothing is open, and the end does not repeat the last decision.
    #[error("transactional id {id:?} has no open transaction to {}", verb(*marker))]
    WrongState { id: String, marker: Marker },
    /// The previous transaction is still ending.
    #[error(
        "transactional id {id:?}: {name} has not stored the marker of the previous transaction; retry"
    )]
    Busy {
        id: String,
        /// A participant that has not confirmed its marker.
        name: String,
    },
    /// The coordinator has the maximum number of ids, and the user has its share of them.
    #[error(
        "cannot create transactional id {id:?}: this coordinator has {ids} ids, and none of this \
         user has been idle for transactions.id_idle_ms_min; retry, or raise transactions.ids_max"
    )]
    TooManyIds { id: String, ids: usize },
    /// The transaction would exceed the maximum number of participants.
    #[error(
        "transactional id {id:?}: the transaction would have {found} partitions and groups, the maximum is {max}; \
         split it, or raise transactions.participants_max"
    )]
    TooManyParticipants { id: String, found: usize, max: usize },
    /// The request is late. Its connection must be closed without a response, so that a live client
    /// retries.
    #[error("the producer has used a newer connection since; retry on a new connection")]
    OldConnection,
    /// The marker of the transaction has overtaken an offset commit.
    #[error("transaction {number} of {pair} has ended already; retry")]
    OutdatedPermit { pair: ProducerPair, number: TransactionNumber },
    /// The committed offset may still change.
    #[error(
        "{topic_partition}: a transaction that has not ended may change the committed offset; retry"
    )]
    UnstableOffset { topic_partition: TopicPartition },
    /// Too many transactions commit an offset for one partition of a group.
    #[error("{name}: {max} transactions have a pending offset, which is the maximum; retry")]
    TooManyPending { name: String, max: usize },
    /// The group cannot be deleted yet.
    #[error("group {group:?} has offsets in a transaction that has not ended; retry after its end")]
    PendingOffsets { group: String },
}

const fn verb(marker: Marker) -> &'static str {
    match marker {
        Marker::Abort => "abort",
        Marker::Commit => "commit",
    }
}

impl TransactionError {
    /// The error code, on which clients act.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::InvalidId { .. } | Self::TooManyParticipants { .. } => ErrorCode::InvalidRequest,
            Self::InvalidTimeout { .. } => ErrorCode::InvalidTransactionTimeout,
            Self::InvalidPattern { .. } => ErrorCode::InvalidPattern,
            Self::UnknownId { .. } | Self::UnknownProducer { .. } => {
                ErrorCode::UnknownTransactionalId
            }
            Self::Fenced { .. } => ErrorCode::ProducerFenced,
            Self::NotEnlisted { .. } => ErrorCode::TransactionAbortable,
            Self::Mirror { .. } => ErrorCode::ReadOnlyMirror,
            Self::WrongState { .. } => ErrorCode::InvalidTransactionState,
            Self::Busy { .. } => ErrorCode::ConcurrentTransactions,
            Self::TooManyIds { .. } => ErrorCode::TooManyTransactionalIds,
            Self::OldConnection | Self::OutdatedPermit { .. } | Self::TooManyPending { .. } => {
                ErrorCode::CoordinatorNotAvailable
            }
            Self::UnstableOffset { .. } => ErrorCode::UnstableOffsets,
            Self::PendingOffsets { .. } => ErrorCode::GroupNotEmpty,
        }
    }
}
