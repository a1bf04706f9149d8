//! Errors of transactions.

use std::time::Duration;

use thalweg_protocol::ErrorCode;

use crate::consumer::CommitError;
use crate::error::{AdminError, ConfigError, ConsumeError, RefusalDetail, SendError};

/// The reason why a transaction is not known to be committed. The variant says what to do.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TransactionError {
    /// The transaction has no effect, for a reason that may pass, such as a timeout or a rebalance.
    /// Do its work again in a new transaction. Its consumer returns the input again, so discard the
    /// records that you still hold.
    #[error("transactional id {id}: nothing was committed, try again: {reason}")]
    Aborted {
        /// The transactional id.
        id: String,
        /// The cause.
        reason: Box<TransactionCause>,
    },
    /// A newer producer uses the transactional id, or an operator has aborted the transaction. The
    /// transaction has no effect. Stop: a new producer would fence the newer one in turn.
    #[error(
        "transactional id {id}: another producer or an operator has fenced this producer, and nothing was committed: {reason}"
    )]
    Fenced {
        /// The transactional id.
        id: String,
        /// The broker's message.
        reason: String,
    },
    /// The transaction may be committed or not; in both cases as a whole.
    #[error(
        "transactional id {id}: the transaction may be committed or not ({reason}); {}",
        if *can_retry { "call `retry_commit`" } else { "read its output or its offsets to find out" }
    )]
    Unknown {
        /// The transactional id.
        id: String,
        /// The cause.
        reason: Box<TransactionCause>,
        /// Whether [`retry_commit`](crate::TransactionalProducer::retry_commit) may still learn the
        /// outcome. Otherwise this producer and its consumer are of no further use.
        can_retry: bool,
    },
    /// The transaction has no effect, and a repetition would fail, too: a right is missing, a
    /// record is too large, or the brokers have no transactions.
    #[error("transactional id {id}: nothing was committed: {reason}")]
    Refused {
        /// The transactional id.
        id: String,
        /// The error code, if there is one.
        code: Option<ErrorCode>,
        /// The cause.
        reason: Box<TransactionCause>,
        /// The fact that the code does not tell, if there is one.
        detail: Option<RefusalDetail>,
    },
    /// An option is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
}

/// The cause of a [`TransactionError`].
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TransactionCause {
    /// A record was not accepted or not delivered.
    #[error(transparent)]
    Record(SendError),
    /// The consumer's offsets could not be added.
    #[error(transparent)]
    Offsets(CommitError),
    /// The consumer still belongs to a transaction of another producer.
    #[error(transparent)]
    Consumer(ConsumeError),
    /// A request to the transaction's coordinator has failed.
    #[error(transparent)]
    Coordinator(AdminError),
    /// The coordinator has refused a commit of which an earlier copy may have succeeded.
    #[error("the commit was refused after it may have succeeded: {0}")]
    RepetitionRefused(AdminError),
    /// The transaction was open for too long.
    #[error("the coordinator has aborted the transaction; its timeout is {} ms", .0.as_millis())]
    TimedOut(Duration),
    /// The future of a `send` was dropped while it waited.
    #[error("a call of `send` was cancelled, so its record is missing")]
    SendCancelled,
    /// The previous commit has no response yet.
    #[error("its commit has no response yet")]
    CommitUnanswered,
    /// The transaction was aborted earlier.
    #[error("the transaction was aborted")]
    Aborted,
    /// This producer has not requested the commit that it should repeat.
    #[error("only the producer that has requested a commit can repeat it")]
    NotRequested,
}

impl TransactionError {
    /// Whether this producer can go on: with a new transaction after [`Self::Aborted`], and with
    /// [`retry_commit`](crate::TransactionalProducer::retry_commit) after [`Self::Unknown`].
    pub const fn is_temporary(&self) -> bool {
        matches!(self, Self::Aborted { .. } | Self::Unknown { can_retry: true, .. })
    }

    /// The cause, unless the producer is fenced or an option is invalid.
    pub fn reason(&self) -> Option<&TransactionCause> {
        match self {
            Self::Aborted { reason, .. }
            | Self::Unknown { reason, .. }
            | Self::Refused { reason, .. } => Some(reason),
            Self::Fenced { .. } | Self::Config(_) => None,
        }
    }

    pub(super) fn aborted(id: &str, reason: TransactionCause) -> Self {
        Self::Aborted { id: id.to_owned(), reason: Box::new(reason) }
    }

    pub(super) fn unknown(id: &str, reason: TransactionCause, can_retry: bool) -> Self {
        Self::Unknown { id: id.to_owned(), reason: Box::new(reason), can_retry }
    }

    /// The fact that the error code does not tell, if there is one.
    pub fn detail(&self) -> Option<RefusalDetail> {
        let Self::Refused { detail, .. } = self else { return None };
        detail.clone()
    }

    /// The error code, if a broker has refused the producer or the transaction for good.
    pub const fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Fenced { .. } => Some(ErrorCode::ProducerFenced),
            Self::Refused { code, .. } => *code,
            Self::Aborted { .. } | Self::Unknown { .. } | Self::Config(_) => None,
        }
    }
}
