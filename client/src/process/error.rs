//! Errors of handlers and of their runs.

use thalweg_protocol::Offset;

use crate::consumer::{CommitError, GroupPartition};
use crate::error::{AdminError, ConfigError, ConsumeError};
use crate::transaction::TransactionError;

/// The error of a handler. `?` converts any error into it, and `.into()` a text.
pub type HandlerError = Box<dyn std::error::Error + Send + Sync>;

/// The reason why a [`Process`](crate::Process) has ended early. No record was skipped: a new run
/// begins at the first unfinished record.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProcessError {
    /// The handler has failed, and [`OnFailure::Stop`](crate::OnFailure::Stop) applied.
    #[error("attempt {attempt} on offset {offset} of {partition} has failed: {source}")]
    #[non_exhaustive]
    Handler {
        /// The partition of the record.
        partition: GroupPartition,
        /// The offset of the record.
        offset: Offset,
        /// The number of the last attempt, from 1.
        attempt: u32,
        /// The handler's error.
        source: HandlerError,
    },
    /// A failed record could not be sent to its other topic.
    #[error("cannot send the dead letter of offset {offset} of {partition}: {source}")]
    #[non_exhaustive]
    DeadLetter {
        /// The partition of the record.
        partition: GroupPartition,
        /// The offset of the record.
        offset: Offset,
        /// The producer's error.
        source: HandlerError,
    },
    /// An option is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The consumer cannot continue.
    #[error(transparent)]
    Consume(#[from] ConsumeError),
    /// The last commit has failed, so finished records may be processed again.
    #[error(transparent)]
    Commit(#[from] CommitError),
    /// The worker cannot continue, or could not leave its queue.
    #[error(transparent)]
    Queue(#[from] AdminError),
    /// The transform cannot continue.
    #[error(transparent)]
    Transaction(#[from] TransactionError),
}

impl ProcessError {
    /// Whether a new run may succeed without any change. False for the failure of a handler, which
    /// only the program can judge.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Handler { .. } | Self::Config(_) => false,
            Self::DeadLetter { source, .. } => {
                source.downcast_ref().is_some_and(crate::error::SendError::is_temporary)
            }
            Self::Consume(error) => error.is_temporary(),
            Self::Commit(error) => error.is_temporary(),
            Self::Queue(error) => error.is_temporary(),
            Self::Transaction(error) => error.is_temporary(),
        }
    }
}
