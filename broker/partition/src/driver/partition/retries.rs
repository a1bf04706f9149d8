//! Finds the retries among the copies of a merge: batches that the deleted topic has stored without
//! acknowledging them, and that their producers have sent again to the newer topic.
//!
//! A retry has the producer, the sequences and the records of its original. Sequences alone prove
//! nothing, because a producer may begin them again in the newer topic. Only a producer's first
//! batches count, so that its records keep their order.

use std::collections::HashSet;
use std::ops::Range;

use bytes::{Bytes, BytesMut};
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{
    Batch, BatchError, BatchHeader, BatchReader, RecordRef, TimestampType, without_records,
};

use super::Partition;
use crate::error::PartitionError;

/// The search for one append. The caller reads the originals, which may be in the store.
#[derive(Debug)]
pub struct RetrySearch {
    bytes: Bytes,
    copies: Vec<Batch>,
    own_end: Offset,
    /// The ranges of the deleted topic that are still to be compared. None is empty.
    unread: Vec<Range<Offset>>,
    /// The offsets of the copies whose originals were found.
    found: HashSet<Offset>,
}

impl RetrySearch {
    /// `own_end` is the offset of the first copy in the deleted partition. May block on the disk.
    pub fn new(deleted: &Partition, bytes: Bytes, own_end: Offset) -> Result<Self, PartitionError> {
        // The append refuses invalid bytes.
        let copies: Result<Vec<_>, _> = BatchReader::new(bytes.clone()).collect();
        let copies = copies.unwrap_or_default();
        let log_start = deleted.log_start();
        let mut guard = deleted.lock_log()?;
        let producers = deleted.open(&mut guard)?.producers();
        let ranges = copies.iter().filter_map(|it| producers.original_range(&it.header, own_end));
        let ranges = ranges.map(|range| range.start.max(log_start)..range.end);
        let mut unread: Vec<_> = ranges.filter(|range| !range.is_empty()).collect();
        unread.sort_by_key(|range| range.start);
        unread.dedup();
        Ok(Self { bytes, copies, own_end, unread, found: HashSet::new() })
    }

    /// The offset from which [`Self::compare`] needs the committed batches of the deleted topic.
    pub fn next_offset(&self) -> Option<Offset> {
        self.unread.first().map(|range| range.start)
    }

    /// Takes at least one batch. Aborted batches must have no records.
    pub fn compare(mut self, stored: Bytes) -> Result<Self, BatchError> {
        let mut end = Offset::ZERO;
        for original in BatchReader::new(stored) {
            let original = original?;
            end = original.header.next_offset();
            for copy in &self.copies {
                if end <= self.own_end && is_retry(copy, &original)? {
                    self.found.insert(copy.header.base_offset);
                }
            }
        }
        self.unread.retain_mut(|range| {
            range.start = range.start.max(end);
            !range.is_empty()
        });
        Ok(self)
    }

    /// The copies, in which each retry has only its header.
    pub fn finish(self) -> Bytes {
        if self.found.is_empty() {
            return self.bytes;
        }
        let mut continued = HashSet::new();
        let mut bytes = BytesMut::with_capacity(self.bytes.len());
        for copy in &self.copies {
            let header = &copy.header;
            if self.found.contains(&header.base_offset) && !continued.contains(&header.producer) {
                bytes.extend_from_slice(&without_records(header).1);
            } else {
                continued.insert(header.producer);
                bytes.extend_from_slice(copy.bytes());
            }
        }
        bytes.freeze()
    }
}

/// Compares records, not bytes: either topic may compress batches anew, or set their times.
fn is_retry(copy: &Batch, original: &Batch) -> Result<bool, BatchError> {
    let identity =
        |it: &BatchHeader| (it.producer, it.producer_epoch, it.base_sequence, it.record_count);
    let has_sequence = copy.header.is_idempotent() && !copy.header.attributes.is_control();
    if !has_sequence || identity(&copy.header) != identity(&original.header) {
        return Ok(false);
    }
    let has_own_times = [copy, original]
        .iter()
        .all(|batch| batch.header.attributes.timestamp_type() == TimestampType::CreateTime);
    let copies = copy.records()?;
    let originals = original.records()?;
    for (copy, original) in copies.iter().zip(&originals) {
        let copy = copy?;
        let original = original?;
        let timestamp = if has_own_times { original.timestamp } else { copy.timestamp };
        if copy != (RecordRef { offset: copy.offset, timestamp, ..original }) {
            return Ok(false);
        }
    }
    Ok(true)
}
