//! Hides aborted records from readers whose version of `fetch` cannot list aborted transactions.

use bytes::Bytes;
use thalweg_protocol::batch::{
    AbortFilter, Attributes, BatchHeader, BatchReader, HEADER_BYTES, offsets_only,
};
use thalweg_protocol::{AbortedTransaction, ErrorCode};
use thalweg_storage::SegmentPin;

use crate::api::Failure;

/// The most bytes of one partition that are copied, unless its first batch is larger. The reader fetches the rest next.
const COPIED_BYTES_MAX: usize = 1024 * 1024;

/// A copy of the first batches, in which empty batches replace markers and aborted batches. Every reader skips empty batches,
/// because compaction leaves them, too.
pub(super) fn without_aborted(
    records: &[u8],
    pin: Option<&SegmentPin>,
    aborted: &[AbortedTransaction],
) -> Result<Bytes, Failure> {
    let first = BatchHeader::decode(&copy(records, HEADER_BYTES, pin)?);
    let first_bytes = first.map_or(0, |header| header.total_bytes());
    let copied = copy(records, first_bytes.max(COPIED_BYTES_MAX), pin)?;
    let mut filter = AbortFilter::new(aborted.iter().copied());
    let mut shown = Vec::with_capacity(copied.len());
    // The copy may end within a batch.
    for batch in BatchReader::new(copied).map_while(Result::ok) {
        if filter.admits(&batch.header) {
            shown.extend_from_slice(batch.bytes());
        } else {
            let BatchHeader { base_offset, last_offset_delta, leader_epoch, .. } = batch.header;
            let (_, empty) =
                offsets_only(base_offset, last_offset_delta, leader_epoch, Attributes::default());
            shown.extend_from_slice(&empty);
        }
    }
    Ok(shown.into())
}

/// Copies through the pin, because touching a map of a failing disk raises `SIGBUS`.
fn copy(records: &[u8], bytes_max: usize, pin: Option<&SegmentPin>) -> Result<Bytes, Failure> {
    let source = &records[..bytes_max.min(records.len())];
    let Some(pin) = pin else { return Ok(Bytes::copy_from_slice(source)) };
    let mut target = vec![0; source.len()];
    pin.copy(source, &mut target).map_err(|error| {
        let message = format!("cannot read records to remove aborted transactions: {error}");
        Failure::new(ErrorCode::StorageOffline, message)
    })?;
    Ok(target.into())
}
