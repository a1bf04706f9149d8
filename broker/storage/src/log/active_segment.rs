//! The active segment, as its only writer sees it: write position, reserved blocks, and when an
//! index entry is due.
//!
//! A *preparation* reserves further blocks, or creates the next segment's file, on another thread
//! before an append needs them.

use std::io;
use std::sync::Arc;

use thalweg_protocol::batch::{BatchHeader, HEADER_BYTES, TimestampType, is_keyless, plain_times};
use thalweg_protocol::{TimeRange, TimestampMs};

use crate::fs::BLOCK_BYTES;
use crate::index::{ListedBatch, TimeEntry};
use crate::segment::{LocatedBatch, PreparationRequest, RESERVE_FIRST_BYTES, Segment, total_bytes};

/// The largest number of bytes reserved at once.
const RESERVE_STEP_MAX: u64 = 16 * 1024 * 1024;

/// The newest segment and the state that only its writer needs.
#[derive(Debug)]
pub(crate) struct ActiveSegment {
    pub(crate) segment: Arc<Segment>,
    /// The written length: the next batch goes here.
    pub(crate) position: u64,
    /// When the segment got its first batch, by the leader's clock.
    pub(crate) first_append: Option<TimestampMs>,
    /// The largest timestamp so far and the batch that has it.
    pub(crate) newest: TimeEntry,
    /// The number of entries in the aborted index.
    pub(crate) aborts: usize,
    /// Bytes appended since the last index entry.
    since_entry: u64,
    /// The end of the reservation for which an extension was requested last.
    extension_requested_at: Option<u64>,
    /// Whether the next segment's file was requested.
    is_next_file_requested: bool,
}

impl ActiveSegment {
    /// `position` is the written length.
    pub(crate) fn new(segment: Arc<Segment>, position: u64) -> Self {
        Self {
            segment,
            position,
            first_append: None,
            newest: TimeEntry { timestamp: TimestampMs::NONE, relative: 0 },
            aborts: 0,
            since_entry: 0,
            extension_requested_at: None,
            is_next_file_requested: false,
        }
    }

    /// Continues from the last entry of the time index.
    pub(crate) fn resume(&mut self) {
        if let Some(last) = self.segment.last_time() {
            self.newest = last;
        }
    }

    /// Records the checksum and the timestamps of a batch written at the current position, and adds
    /// an index entry if one is due.
    pub(crate) fn record_batch(
        &mut self,
        found: &LocatedBatch,
        appended: TimestampMs,
        interval_bytes: u32,
    ) {
        let header = &found.header;
        let relative = self.segment.relative(header.last_offset()).unwrap_or(u32::MAX);
        if header.max_timestamp > self.newest.timestamp {
            self.newest = TimeEntry { timestamp: header.max_timestamp, relative };
        }
        self.segment.checksums().add(ListedBatch::of(header));
        self.first_append.get_or_insert(appended);
        if found.position == 0 {
            // An empty segment has the time of its opening, and a copied batch may be older.
            self.segment.lower_last_append(appended);
        }
        self.segment.record_times(header.max_timestamp, appended);
        if self.since_entry > u64::from(interval_bytes) {
            self.segment.index(found, self.newest);
            self.since_entry = 0;
        }
        self.since_entry += total_bytes(header);
    }

    /// Spares the key indexer the batch at the start of `bytes`, which was written at the current
    /// position, if it has no keys. The bytes are still in the processor's cache.
    pub(crate) fn record_keys(&self, header: &BatchHeader, bytes: &[u8]) {
        let Some(records) = bytes.get(HEADER_BYTES..header.total_bytes()) else { return };
        let attributes = header.attributes;
        // Searches ignore the keys of markers, and must report lost records.
        if !attributes.is_lost() && (attributes.is_control() || is_keyless(header, records)) {
            let end = self.position + total_bytes(header);
            self.segment.key_progress().add_keyless(self.position..end);
        }
    }

    /// Adds the batch at the start of `bytes`, which was written at the current position, to the
    /// zone map. `given` are the times that its check has found. Without them, a compressed batch
    /// is left to the indexer.
    pub(crate) fn record_zone(&self, header: &BatchHeader, bytes: &[u8], given: Option<TimeRange>) {
        let given =
            given.filter(|_| header.attributes.timestamp_type() == TimestampType::CreateTime);
        let stored = || plain_times(header, bytes.get(HEADER_BYTES..header.total_bytes())?);
        if let Some(times) = given.or_else(stored) {
            let batch = LocatedBatch { position: self.position, header: *header };
            self.segment.zones().add(&batch, times);
        }
    }

    /// The number of bytes that a batch of `bytes` needs after the reserved ones.
    pub(crate) fn unreserved(&self, bytes: u64) -> u64 {
        (self.position + bytes).saturating_sub(self.segment.reserved_end())
    }

    /// Reserves blocks for a batch of `bytes`, in growing steps and never past `segment_bytes`.
    /// The rest of the step is cut to `ahead_max`, and left out if `has_room` returns false for it.
    /// Returns whether it had to reserve any.
    pub(crate) fn reserve(
        &self,
        bytes: u64,
        segment_bytes: u64,
        ahead_max: u64,
        has_room: impl FnOnce(u64) -> bool,
    ) -> io::Result<bool> {
        if self.unreserved(bytes) == 0 {
            return Ok(false);
        }
        let needed = self.position + bytes;
        let end = reserve_end(self.position, needed, segment_bytes);
        let end = end.min(block_end(needed.saturating_add(ahead_max)));
        let end = if has_room(end - needed) { end } else { block_end(needed) };
        // The file is about to be written. The descriptor that writes must also be the one that
        // syncs.
        self.segment.mark_dirty(self.position);
        self.segment.reserve(end)?;
        Ok(true)
    }

    /// Returns what should be prepared now, once for each need. `reserves` says whether blocks are
    /// reserved at all.
    pub(crate) fn preparation_request(
        &mut self,
        segment_bytes: u64,
        reserves: bool,
    ) -> Option<PreparationRequest> {
        let reserved = self.segment.reserved_end();
        let step = reserve_step(self.position);
        let last = block_end(segment_bytes);
        let is_running_out = self.position + step / 2 >= reserved && reserved < last;
        let wants_blocks =
            reserves && is_running_out && self.extension_requested_at != Some(reserved);
        let wants_file =
            !self.is_next_file_requested && self.position > 0 && self.position + step >= last;
        if !wants_blocks && !wants_file {
            return None;
        }
        if wants_blocks {
            self.extension_requested_at = Some(reserved);
        }
        self.is_next_file_requested |= wants_file;
        Some(PreparationRequest {
            segment: Arc::clone(&self.segment),
            reserve_end: wants_blocks
                .then(|| reserve_end(self.position, reserved + 1, segment_bytes)),
            next_map_bytes: wants_file.then_some(segment_bytes),
            reserves,
        })
    }

    /// Releases the blocks after the last batch and completes the indexes.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        self.segment.close_at(self.position)?;
        if self.position > 0 {
            self.segment.index_time(self.newest);
            self.segment.flush_indexes();
            self.segment.save_zones();
        }
        Ok(())
    }
}

/// The step by which a reservation grows: the written length, within bounds.
fn reserve_step(written: u64) -> u64 {
    written.clamp(RESERVE_FIRST_BYTES, RESERVE_STEP_MAX)
}

/// Rounds up to whole blocks.
pub(crate) fn block_end(bytes: u64) -> u64 {
    bytes.next_multiple_of(BLOCK_BYTES as u64)
}

/// Where a reservation that must cover `needed` ends: one step further, but not past the segment's
/// end.
fn reserve_end(written: u64, needed: u64, segment_bytes: u64) -> u64 {
    let limit = block_end(segment_bytes);
    block_end((written + reserve_step(written)).min(limit).max(needed))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn reservations_grow_in_bounded_steps() {
        assert_eq!(reserve_end(0, 100, 1024 * MIB), 64 * 1024);
        assert_eq!(reserve_end(65_000, 70_000, 1024 * MIB), 131_072);
        assert_eq!(reserve_end(MIB, MIB + 1, 1024 * MIB), 2 * MIB);
        assert_eq!(reserve_end(100 * MIB, 100 * MIB + 1, 1024 * MIB), 116 * MIB);
    }

    #[test]
    fn reservation_ends_with_the_segment() {
        assert_eq!(reserve_end(0, 10, 5000), 8192);
        assert_eq!(reserve_end(1023 * MIB, 1023 * MIB + 9, 1024 * MIB), 1024 * MIB);
        assert_eq!(reserve_end(0, 3 * MIB, MIB), 3 * MIB);
    }
}
