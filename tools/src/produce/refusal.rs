//! Finds the record because of which the broker rejected a batch.

use thalweg_client::{Receipt, SendError};

/// The index in its batch of the record that the broker has named, if any.
pub(super) fn culprit(error: &SendError) -> Option<u32> {
    let SendError::Refused { message, .. } = error else { return None };
    let (_, rest) = message.split_once("record ")?;
    rest.split_once(':')?.0.parse().ok()
}

/// Whether this receipt belongs to the record with index `place` in the batch that failed with
/// `error`.
pub(super) fn is_of(receipt: &Receipt, place: u32, error: &SendError) -> bool {
    let failed = receipt.try_get().and_then(Result::err);
    receipt.index_in_batch() == place
        && failed.is_some_and(|failed| failed.to_string() == error.to_string())
}
