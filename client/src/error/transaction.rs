//! Errors of transactions.

use thalweg_protocol::ErrorCode;

use super::{ConfigError, RefusalDetail};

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
        reason: String,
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
        reason: String,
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
        reason: String,
        /// The fact that the code does not tell, if there is one.
        detail: Option<RefusalDetail>,
    },
    /// An option is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
}

impl TransactionError {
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
