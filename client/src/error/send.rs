//! Errors of producers.

use thalweg_protocol::{ErrorCode, PartitionIndex};

use super::{CallError, ConfigError, DeliveryError, RefusalDetail};

/// The reason why a record was not accepted or not delivered.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SendError {
    /// An option is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The producer was closed, or has ended with its runtime.
    #[error("the producer is closed: the record was not sent")]
    Closed,
    /// The topic does not exist.
    #[error("topic {topic} does not exist: create it first")]
    UnknownTopic {
        /// The topic's name.
        topic: String,
    },
    /// The topic was deleted and created again before the record was stored. The record is not in
    /// the new topic; sending it again cannot duplicate it there.
    #[error(
        "topic {topic} was deleted and created again before the record was stored: send it again if it belongs into the new topic"
    )]
    TopicReplaced {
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
    /// The topic assigns keys to partitions by a rule that this client does not know. A guess could
    /// send equal keys to different partitions.
    #[error(
        "topic {topic} assigns keys to partitions by rule {rule}, which this release does not know: update this client, or set the record's partition"
    )]
    UnknownPartitioning {
        /// The topic's name.
        topic: String,
        /// The rule's number.
        rule: u16,
    },
    /// The record exceeds the producer's limit.
    #[error(
        "a record of {bytes} bytes for topic {topic} exceeds the producer's limit of {bytes_max}: raise record_bytes_max, and the topic's max.message.bytes if needed, or split the record"
    )]
    RecordTooLarge {
        /// The topic's name.
        topic: String,
        /// The approximate size of the record, in bytes.
        bytes: usize,
        /// The limit in bytes.
        bytes_max: usize,
    },
    /// The memory limit was reached, and no memory became free before the deadline: the brokers are
    /// slower than the application.
    #[error(
        "the producer's memory was full for {waited_ms} ms: {memory_bytes_max} bytes of records are not delivered yet"
    )]
    MemoryFull {
        /// How long the call waited, in milliseconds.
        waited_ms: u64,
        /// The memory limit in bytes.
        memory_bytes_max: usize,
    },
    /// The topic's metadata was not available in time, or was refused.
    #[error("cannot find the leaders of topic {topic}{}", why_not(*waited_ms, last))]
    NoMetadata {
        /// The topic's name.
        topic: String,
        /// How long the call waited, in milliseconds.
        waited_ms: u64,
        /// The last error.
        last: CallError,
    },
    /// No producer id was available in time, or it was refused.
    #[error("cannot get a producer id{}", why_not(*waited_ms, last))]
    NoProducerId {
        /// How long the producer waited, in milliseconds.
        waited_ms: u64,
        /// The last error.
        last: CallError,
    },
    /// The broker refused the record's batch. The record was not stored.
    #[error(
        "partition {partition} of topic {topic} refused {}: {message} ({code})",
        if *records == 1 { "a record".to_owned() } else { format!("a batch of {records} records") }
    )]
    Refused {
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
        /// The number of records in the batch.
        records: u32,
        /// The broker's error code.
        code: ErrorCode,
        /// The broker's message.
        message: String,
        /// The fact that the code does not tell, if there is one.
        detail: Option<RefusalDetail>,
    },
    /// The record was not sent, because its transaction cannot commit any more.
    #[error(
        "the record was not sent: an earlier batch of its transaction has failed, or the partition has lost the producer's state"
    )]
    TransactionFailed,
    /// The delivery deadline has passed.
    #[error(
        "partition {partition} of topic {topic}: not delivered after {attempts} attempts in {waited_ms} ms ({}); last: {last}",
        if *maybe_stored { "it may be stored or not: read before sending again" } else { "it was not stored" }
    )]
    DeadlinePassed {
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
        /// The number of attempts.
        attempts: u32,
        /// The time since the batch was started, in milliseconds.
        waited_ms: u64,
        /// Whether the record may have been stored nevertheless.
        maybe_stored: bool,
        /// The last error.
        last: DeliveryError,
    },
    /// The record may have been stored or not. It was not sent again, because that could duplicate
    /// or reorder records.
    #[error(
        "partition {partition} of topic {topic}: the record may be stored or not ({}{reason}); read before sending again",
        if matches!(reason, DeliveryError::Refused { .. } | DeliveryError::Call(_)) { "an earlier attempt had no response, and the last one was refused: " } else { "" }
    )]
    OutcomeUnknown {
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
        /// The cause.
        reason: DeliveryError,
    },
}

/// The end of a message: a refusal, or the time that was waited and the last error.
fn why_not(waited_ms: u64, last: &CallError) -> String {
    match last.final_refusal() {
        Some(error) => format!(": {error} ({})", error.code),
        None => format!(" within {waited_ms} ms: {last}"),
    }
}

impl SendError {
    /// Whether sending the record again may succeed. If it [may be stored](Self::maybe_stored),
    /// that can duplicate it.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::TopicReplaced { .. }
            | Self::MemoryFull { .. }
            | Self::TransactionFailed
            | Self::DeadlinePassed { .. } => true,
            Self::NoMetadata { last, .. } | Self::NoProducerId { last, .. } => last.is_temporary(),
            Self::Refused { code, .. } => code.is_retriable(),
            Self::OutcomeUnknown { reason, .. } => reason.is_temporary(),
            Self::Config(_)
            | Self::Closed
            | Self::UnknownTopic { .. }
            | Self::UnknownPartition { .. }
            | Self::UnknownPartitioning { .. }
            | Self::RecordTooLarge { .. } => false,
        }
    }

    /// The fact that the error code does not tell, if there is one.
    pub fn detail(&self) -> Option<RefusalDetail> {
        match self {
            Self::Refused { detail, .. } => detail.clone(),
            Self::UnknownTopic { topic } => Some(RefusalDetail::UnknownTopic(topic.clone())),
            Self::NoMetadata { last, .. } | Self::NoProducerId { last, .. } => last.detail(),
            _ => None,
        }
    }

    /// The broker's error code, if a broker refused the record.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::UnknownTopic { .. } | Self::TopicReplaced { .. } => Some(ErrorCode::UnknownTopic),
            Self::UnknownPartition { .. } => Some(ErrorCode::UnknownPartition),
            Self::NoMetadata { last, .. } | Self::NoProducerId { last, .. } => last.code(),
            _ => None,
        }
    }

    /// Whether the record may have been stored despite the error.
    pub const fn maybe_stored(&self) -> bool {
        matches!(
            self,
            Self::OutcomeUnknown { .. } | Self::DeadlinePassed { maybe_stored: true, .. }
        )
    }
}

/// The failures since the last flush.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{records_failed} records in {batches_failed} batches were not delivered; first: {first}")]
pub struct FlushError {
    /// The number of failed records.
    pub records_failed: u64,
    /// The number of failed batches.
    pub batches_failed: u64,
    /// The first failure.
    pub first: SendError,
}

impl FlushError {
    /// Whether the first failure is [temporary](SendError::is_temporary).
    pub fn is_temporary(&self) -> bool {
        self.first.is_temporary()
    }

    /// Adds a failed batch to `failures`.
    pub(crate) fn add(failures: &mut Option<Self>, records: u32, error: &SendError) {
        let first = || Self { records_failed: 0, batches_failed: 0, first: error.clone() };
        let failures = failures.get_or_insert_with(first);
        failures.records_failed += u64::from(records);
        failures.batches_failed += 1;
    }
}
