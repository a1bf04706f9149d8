//! Finds the timestamp of the next record that a group will read, in a local replica or at the
//! leader.

use bytes::Bytes;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::{Offset, TimestampMs};

use crate::partition::Partition;

/// The number of bytes read from a partition at a time.
pub(super) const READ_BYTES: usize = 64 * 1024;

/// The maximum number of reads to find the next record, because compaction may have emptied
/// batches.
pub(super) const READS_MAX: usize = 16;

/// The result of looking at some batches.
pub(super) enum Scan {
    Found(TimestampMs),
    /// The batches have no such record. The next batch begins at this offset.
    Continue(Offset),
}

/// Looks for the first record at or after `from`. `None` if there are no batches, or they are
/// damaged.
pub(super) fn scan(batches: Bytes, from: Offset) -> Option<Scan> {
    let mut next = None;
    for batch in BatchReader::new(batches) {
        let batch = batch.ok()?;
        next = Some(batch.header.next_offset());
        // A group often stands at a marker, which may be much older than the next record.
        if batch.header.attributes.is_control() {
            continue;
        }
        let records = batch.records().ok()?;
        let mut records = records.iter().filter_map(Result::ok);
        if let Some(record) = records.find(|record| record.offset >= from) {
            return Some(Scan::Found(record.timestamp));
        }
    }
    next.map(Scan::Continue)
}

/// The time of the first record at or after `from`. May wait for the disk.
pub(super) fn read_here(partition: &Partition, mut from: Offset) -> Option<TimestampMs> {
    let end = partition.high_watermark();
    for _ in 0..READS_MAX {
        let read = partition.reader().read(from, READ_BYTES, end, true).ok()?;
        match scan(read.into_bytes(), from)? {
            Scan::Found(time) => return Some(time),
            Scan::Continue(next) => from = next,
        }
    }
    None
}
