//! Finds the batches of a read that compaction or an erasure has left without records.
//!
//! A slice of the log may lie in a map, so only its headers are copied until such a batch is found.

use bytes::Bytes;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{Batch, BatchHeader, BatchReader, HEADER_BYTES};
use thalweg_storage::LogSlice;

/// The bytes that are copied at a time to look at the headers of small batches.
const PIECE_BYTES: usize = 8 * 1024;

/// Whether no batch has a record.
pub(super) fn are_empty(batches: &LogSlice) -> bool {
    all_headers(batches, |header| header.record_count == 0) == Some(true)
}

/// The batches that have a record from `offset` on; `None` if that changes nothing, or if they
/// cannot be read.
pub(super) fn without_empty(batches: &LogSlice, offset: Offset) -> Option<LogSlice> {
    if all_headers(batches, |header| header.record_count > 0 && !may_be_passed(header, offset))? {
        return None;
    }
    let mut kept = Vec::new();
    for batch in BatchReader::new(batches.to_bytes().ok()?) {
        let batch = batch.ok()?;
        if batch.header.record_count > 0 && !is_passed(&batch, offset) {
            kept.extend_from_slice(batch.bytes());
        }
    }
    Some(Bytes::from(kept).into())
}

/// Whether the batch begins below `offset`, and has lost records.
fn may_be_passed(header: &BatchHeader, offset: Offset) -> bool {
    header.base_offset < offset && header.record_count <= header.last_offset_delta
}

/// Whether all remaining records of the batch lie below `offset`.
fn is_passed(batch: &Batch, offset: Offset) -> bool {
    may_be_passed(&batch.header, offset)
        && batch.records().is_ok_and(|records| {
            records.iter().all(|record| record.is_ok_and(|record| record.offset < offset))
        })
}

/// Whether each header passes the test; `None` if one cannot be read.
fn all_headers(batches: &LogSlice, test: impl Fn(&BatchHeader) -> bool) -> Option<bool> {
    let mut position = 0;
    let mut piece_bytes = PIECE_BYTES;
    while position < batches.len() {
        let piece = batches.copy(position..position + piece_bytes).ok()?;
        let mut passed = 0;
        // The next piece begins with the first header that this piece does not hold whole.
        while passed == 0 || passed + HEADER_BYTES <= piece.len() {
            let header = BatchHeader::decode(&piece[passed..]).ok()?;
            if !test(&header) {
                return Some(false);
            }
            let bytes = header.total_bytes().max(HEADER_BYTES);
            piece_bytes = if bytes < PIECE_BYTES / 2 { PIECE_BYTES } else { HEADER_BYTES };
            passed += bytes;
        }
        position += passed;
    }
    Some(true)
}
