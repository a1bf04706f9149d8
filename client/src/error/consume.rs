//! Errors of consumers.

use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, PartitionIndex};

use super::{CallError, ConfigError, RefusalDetail};

/// The reason why a consumer cannot continue.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConsumeError {
    /// An option is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The topic does not exist.
    #[error("topic {topic} does not exist: create it first")]
    UnknownTopic {
        /// The topic's name.
        topic: String,
    },
    /// The partition does not exist.
    #[error("topic {topic} has no partition {partition}: its last one is {last}", last = partitions.saturating_sub(1))]
    UnknownPartition {
        /// The topic's name.
        topic: String,
        /// The requested partition.
        partition: PartitionIndex,
        /// The number of partitions.
        partitions: usize,
    },
    /// The topic was deleted, or deleted and created again, while it was being read.
    #[error("topic {topic} was deleted while partition {partition} was read at offset {offset}")]
    TopicDeleted {
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
        /// The next offset to read.
        offset: Offset,
    },
    /// The partition is not assigned to this consumer.
    #[error("partition {partition} of topic {topic} is not assigned to this consumer")]
    NotAssigned {
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
    },
    /// The group has no committed offset for this partition, and the options define no other start.
    #[error(
        "group {group} has committed nothing for partition {partition} of topic {topic}: seek to a start position"
    )]
    NothingCommitted {
        /// The group.
        group: String,
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
    },
    /// The log does not hold the next offset to read.
    #[error(
        "partition {partition} of topic {topic} holds offsets {log_start} to {log_end}, but not {offset}: seek to another position"
    )]
    OffsetOutOfRange {
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
        /// The next offset to read.
        offset: Offset,
        /// The first readable offset, or -1.
        log_start: Offset,
        /// The offset after the last readable one, or -1.
        log_end: Offset,
    },
    /// The log is damaged.
    #[error(
        "partition {partition} of topic {topic} is damaged at offset {offset}; the next undamaged offset is {next_good}: seek there to skip the damage ({message})"
    )]
    Corrupt {
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
        /// The offset where the damage starts.
        offset: Offset,
        /// The next undamaged offset, or -1 if it is not known.
        next_good: Offset,
        /// The cause.
        message: String,
    },
    /// The log was truncated below the next offset to read.
    #[error(
        "the log of partition {partition} of topic {topic} was truncated: records up to {offset} were read, but only those up to {safe} (epoch {epoch}) are still in the log; seek there to continue"
    )]
    LogTruncated {
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
        /// The next offset to read.
        offset: Offset,
        /// The end of the records that were read and are still in the log.
        safe: Offset,
        /// The leader epoch of the last of them.
        epoch: LeaderEpoch,
    },
    /// A transaction with this consumer's offsets may be committed or not, so the next record to
    /// return is not known.
    #[error(
        "the outcome of the transaction with this consumer's offsets is unknown: call `retry_commit` of its producer, or create a new consumer"
    )]
    TransactionUnknown,
    /// The broker refused the request, and retrying would not help.
    #[error("{operation}: {message} ({code})")]
    Refused {
        /// The failed operation.
        operation: String,
        /// The broker's error code.
        code: ErrorCode,
        /// The broker's message.
        message: String,
        /// The fact that the code does not tell, if there is one.
        detail: Option<RefusalDetail>,
    },
    /// No broker responded successfully for a long time. The consumer retries when it is polled
    /// again.
    #[error("{operation}: no response within {waited_ms} ms: {last}")]
    Unreachable {
        /// The failed operation.
        operation: String,
        /// The time since the start of the operation, in milliseconds.
        waited_ms: u64,
        /// The last error.
        last: CallError,
    },
}

impl ConsumeError {
    /// Whether the cause may pass by itself, so that a failed `build` may be repeated. After
    /// [`Self::Unreachable`], a consumer goes on at its next call. After the refusal of its
    /// instance name, it has ended.
    pub const fn is_temporary(&self) -> bool {
        matches!(
            self,
            Self::Unreachable { .. } | Self::Refused { code: ErrorCode::InstanceInUse, .. }
        )
    }

    /// The fact that the error code does not tell, if there is one.
    pub fn detail(&self) -> Option<RefusalDetail> {
        match self {
            Self::Refused { detail, .. } => detail.clone(),
            Self::UnknownTopic { topic } => Some(RefusalDetail::UnknownTopic(topic.clone())),
            Self::Unreachable { last, .. } => last.detail(),
            _ => None,
        }
    }

    /// The broker's error code, if a broker refused the request.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::UnknownTopic { .. } | Self::TopicDeleted { .. } => Some(ErrorCode::UnknownTopic),
            Self::UnknownPartition { .. } => Some(ErrorCode::UnknownPartition),
            Self::OffsetOutOfRange { .. } => Some(ErrorCode::OffsetOutOfRange),
            Self::Corrupt { .. } => Some(ErrorCode::Corrupt),
            Self::LogTruncated { .. } => Some(ErrorCode::LogTruncated),
            Self::Unreachable { last, .. } => last.code(),
            Self::Config(_)
            | Self::NotAssigned { .. }
            | Self::NothingCommitted { .. }
            | Self::TransactionUnknown => None,
        }
    }
}
