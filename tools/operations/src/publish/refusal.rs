//! Finds the record because of which a broker has refused a whole batch.

use thalweg_client::{Receipt, RefusalDetail, SendError};

/// The index in its batch of the record that a refusal names.
pub fn invalid_index(error: &SendError) -> Option<u32> {
    let RefusalDetail::Record { index, .. } = error.detail()? else { return None };
    Some(index)
}

/// The refusal of a batch, if the record of this receipt has caused it.
pub fn own_refusal(receipt: &Receipt) -> Option<SendError> {
    let error = receipt.try_get()?.err()?;
    (invalid_index(&error) == Some(receipt.index_in_batch())).then_some(error)
}
