//! Errors of requests and of their partitions, for all protocols.

use thalweg_auth::Denied;
use thalweg_cluster::{MetadataError, Refusal};
use thalweg_partition::PartitionError;
use thalweg_protocol::access::ResourceKind;
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{BrokerId, ErrorCode, LeaderEpoch, Offset};
use thalweg_storage::ReadError;

/// The length of a message that each partition repeats. The message may quote names of 32 KiB.
const REPEATED_MESSAGE_BYTES_MAX: usize = 1_024;

/// An error, with the facts that a client needs to proceed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    pub code: ErrorCode,
    /// Says what was tried, where, and with which values.
    pub message: String,
    pub hint: Hint,
    /// The indexes of the records that caused the rejection of their batch.
    pub records: Vec<i32>,
}

/// Machine-readable facts in addition to the error code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Hint {
    #[default]
    Nothing,
    /// The partition's leader.
    Leader(BrokerId, LeaderEpoch),
    /// The first readable offset after a damaged range.
    NextGood(Offset),
    /// The readable offsets: log start and high watermark.
    Range(Offset, Offset),
    /// How far the reader's history matches this log: an epoch and its end.
    Diverging(LeaderEpoch, Offset),
    /// The kind of resource on which the caller lacks a right.
    Denied(ResourceKind),
    /// The client has used a later connection. This connection is closed instead of an answer, so
    /// that a live client retries.
    OldConnection,
    /// The request exceeds a limit that its error code does not name.
    Limit(Limit),
    /// The first refused record has no schema id in its key.
    KeyWithoutSchemaId,
    /// The first refused record has no schema id in its value.
    ValueWithoutSchemaId,
}

/// A limit of this broker. Smaller than the name of its setting, which would enlarge every failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    RequestElements,
}

impl Limit {
    pub const fn setting(self) -> &'static str {
        match self {
            Self::RequestElements => "limits.request_elements_max",
        }
    }
}

impl Failure {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), hint: Hint::Nothing, records: Vec::new() }
    }

    #[must_use]
    pub fn with(mut self, hint: Hint) -> Self {
        self.hint = hint;
        self
    }

    /// The same failure, with a message that each partition of a request can repeat.
    #[must_use]
    pub fn shortened(mut self) -> Self {
        let end = self.message.floor_char_boundary(REPEATED_MESSAGE_BYTES_MAX);
        self.message.truncate(end);
        self
    }
}

impl From<PartitionError> for Failure {
    fn from(error: PartitionError) -> Self {
        let hint = match &error {
            PartitionError::NotLeader { leader, epoch, .. } => Hint::Leader(*leader, *epoch),
            PartitionError::Truncated { epoch, end, .. } => Hint::Diverging(*epoch, *end),
            PartitionError::OutOfRange { log_start, high_watermark, .. } => {
                Hint::Range(*log_start, *high_watermark)
            }
            PartitionError::Read { error: ReadError::Corrupt { next_good, .. }, .. } => {
                Hint::NextGood(*next_good)
            }
            _ => Hint::Nothing,
        };
        let records = match &error {
            PartitionError::Batch { error, .. } => error.record_indexes(),
            _ => Vec::new(),
        };
        Self { records, ..Self::new(error.code(), error.to_string()).with(hint) }
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        Self::new(error.code, error.message)
    }
}

impl From<Denied> for Failure {
    fn from(denied: Denied) -> Self {
        Self::new(ErrorCode::NotAuthorized, denied.to_string()).with(Hint::Denied(denied.kind()))
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::new(refusal.code(), refusal.to_string())
    }
}

impl From<MetadataError> for Failure {
    fn from(error: MetadataError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}
