//! Checks that the batches of a fetch continue the copy of a partition, and finds lost ranges.
//!
//! A *lost range* is a batch without records that stands for offsets whose records were damaged.

use std::ops::Range;

use bytes::Bytes;
use thalweg_operations::failure::Failure;
use thalweg_protocol::batch::{BatchHeader, BatchReader};
use thalweg_verdicts::{Fingerprint, HistoryComparison};

use super::manifest::BackedUpPartition;
use super::progress::BackupProgress;
use super::segment::{check_batch, headers};
use super::verdict::{self, PartitionName};

/// The batches of one fetch.
pub(super) struct Added {
    pub(super) base_offset: i64,
    /// Whether compaction has removed records from them.
    pub(super) is_compacted: bool,
    pub(super) has_lost_range: bool,
}

/// Checks that whole batches continue `copy`, and moves its end behind them.
pub(super) fn advance(copy: &mut BackedUpPartition, batches: &Bytes) -> Result<Added, String> {
    let mut added = Added { base_offset: copy.log_end, is_compacted: false, has_lost_range: false };
    let mut reader = BatchReader::new(batches.clone());
    for batch in &mut reader {
        let batch =
            batch.map_err(|error| format!("the batch at offset {}: {error}", copy.log_end))?;
        let header = &batch.header;
        let mut offset = copy.log_end;
        // The log start may lie inside the first batch.
        if offset == copy.log_start && offset < header.next_offset().get() {
            offset = offset.min(header.base_offset.get());
            added.base_offset = offset;
        }
        copy.log_end = check_batch(&batch, offset)?;
        copy.last_epoch = header.leader_epoch.get();
        copy.leader_epoch = copy.leader_epoch.max(copy.last_epoch);
        added.has_lost_range |= header.attributes.is_lost();
        added.is_compacted |= header.is_thinned() && !header.attributes.is_lost();
    }
    if !reader.rest().is_empty() {
        return Err(format!("the batch at offset {} is incomplete", copy.log_end));
    }
    Ok(added)
}

/// Whether two batches, which have records and share an offset, stem from different writes. Either
/// batch may be compacted.
pub(super) fn contradicts(copied: &BatchHeader, current: &BatchHeader) -> bool {
    let origin = |header: &BatchHeader| {
        (header.base_offset, header.last_offset_delta, header.producer, header.base_sequence)
    };
    let fingerprint = |header: &BatchHeader| {
        let is_as_written = !header.is_thinned() && !header.attributes.has_delete_horizon();
        Fingerprint { epoch: None, checksum: is_as_written.then_some(header.crc) }
    };
    origin(copied) != origin(current)
        || fingerprint(copied).compare(fingerprint(current)) == HistoryComparison::Parted
}

/// The lost ranges among the batches, from `log_start` on.
pub(super) fn lost_ranges(log_start: i64, batches: &Bytes) -> Vec<Range<i64>> {
    let lost = headers(batches).filter(|header| header.attributes.is_lost());
    lost.map(|header| header.base_offset.get().max(log_start)..header.next_offset().get())
        .filter(|range| !range.is_empty())
        .collect()
}

/// Warns of the [`lost_ranges`], and returns whether there are any.
pub(super) fn warn_of_lost_ranges(
    name: PartitionName<'_>,
    log_start: i64,
    batches: &Bytes,
    progress: &BackupProgress,
) -> Result<bool, Failure> {
    let ranges = lost_ranges(log_start, batches);
    progress.enforce(&verdict::of_lost_ranges(name, &ranges), &[])?;
    Ok(!ranges.is_empty())
}

#[cfg(test)]
mod tests {
    use thalweg_client::{LeaderEpoch, Offset};
    use thalweg_protocol::batch::{Attributes, cut_below, offsets_only};

    use super::*;

    fn empty(base: i64, delta: i32) -> [u8; thalweg_protocol::batch::HEADER_BYTES] {
        offsets_only(Offset::new(base), delta, LeaderEpoch::FIRST, Attributes::default()).1
    }

    #[test]
    fn empty_batch_that_overlaps_the_copy_is_cut() {
        let mut copy = BackedUpPartition { log_end: 2, ..BackedUpPartition::empty(0, 0) };
        let batches = cut_below(Offset::new(2), [empty(0, 4), empty(5, 0)].concat().into());
        assert_eq!(batches, [empty(2, 2), empty(5, 0)].concat());
        let added = advance(&mut copy, &batches).unwrap();
        assert_eq!((added.base_offset, copy.log_end, added.is_compacted), (2, 6, true));
    }
}
