//! Turns the failure of a request into a `TransactionError`: `Aborted` if the application should
//! repeat the transaction, and `Refused` or `Fenced` if that would fail again.

use thalweg_protocol::ErrorCode;

use super::error::{TransactionCause, TransactionError};
use crate::consumer::CommitError;
use crate::error::{AdminError, RefusalDetail, SendError};

/// The error for a failed request to the coordinator, if the transaction is certainly not
/// committed.
pub(super) fn of_coordinator(id: &str, error: &AdminError) -> TransactionError {
    match error {
        AdminError::Refused { code: ErrorCode::ProducerFenced, message, .. } => {
            TransactionError::Fenced { id: id.to_owned(), reason: message.clone() }
        }
        _ => {
            by_code(id, error.code(), TransactionCause::Coordinator(error.clone()), error.detail())
        }
    }
}

pub(super) fn of_record(id: &str, error: &SendError) -> TransactionError {
    let reason = TransactionCause::Record(error.clone());
    match error {
        SendError::Config(error) => error.clone().into(),
        SendError::RecordTooLarge { .. }
        | SendError::UnknownPartitioning { .. }
        | SendError::UnknownTopic { .. }
        | SendError::UnknownPartition { .. } => refused(id, error.code(), reason, error.detail()),
        _ => by_code(id, error.code(), reason, error.detail()),
    }
}

pub(super) fn of_offsets(id: &str, error: &CommitError) -> TransactionError {
    by_code(id, error.code(), TransactionCause::Offsets(error.clone()), error.detail())
}

fn by_code(
    id: &str,
    code: Option<ErrorCode>,
    reason: TransactionCause,
    detail: Option<RefusalDetail>,
) -> TransactionError {
    if code.is_none_or(is_temporary) {
        TransactionError::aborted(id, reason)
    } else {
        refused(id, code, reason, detail)
    }
}

fn refused(
    id: &str,
    code: Option<ErrorCode>,
    reason: TransactionCause,
    detail: Option<RefusalDetail>,
) -> TransactionError {
    TransactionError::Refused { id: id.to_owned(), code, reason: Box::new(reason), detail }
}

/// Whether a new transaction may succeed. An old epoch comes from a timeout or from a newer
/// producer; the abort that follows tells them apart.
const fn is_temporary(code: ErrorCode) -> bool {
    code.is_retriable()
        || matches!(
            code,
            ErrorCode::FencedProducerEpoch
                | ErrorCode::ProducerFenced
                | ErrorCode::UnknownTransactionalId
                | ErrorCode::InvalidTransactionState
                | ErrorCode::TransactionAbortable
                | ErrorCode::OutOfOrderSequence
                | ErrorCode::UnknownProducer
                | ErrorCode::UnknownMember
                | ErrorCode::NotOwned
        )
}
