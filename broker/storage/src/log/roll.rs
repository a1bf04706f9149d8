//! Rolling: when the active segment is closed, and how the next one is opened.
//!
//! Owns the decision ([`roll_cause`], a pure function) and its steps. Never syncs. The flusher does
//! that, and moves the synced end past the roll only after the old file, the new file and the
//! folder are synced.

use std::io;
use std::sync::Arc;

use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::{Offset, TimestampMs};

use super::active_segment::{ActiveSegment, block_end};
use super::append_error::AppendError;
use super::log::Log;
use super::options::LogOptions;
use crate::error::LogError;
use crate::segment::{Segment, Segments, total_bytes};
use crate::state::FileKind;

/// Space needed in the offset index: one entry for the batch and one at the segment's end.
const INDEX_ROOM_BYTES: u64 = 16;

/// The number of aborted transactions at which a segment is closed. A read may have to scan all of
/// them.
const ABORTS_MAX: usize = 100_000;

/// Why the active segment is closed before a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RollCause {
    Size,
    /// The first batch is too old.
    Age,
    IndexFull,
    /// The last offset is too far from the base offset for the index.
    Offset,
}

/// Inputs of the decision to roll.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SegmentFill {
    pub(crate) bytes: u64,
    pub(crate) index_bytes: u64,
    pub(crate) aborts: usize,
    /// When the first batch was appended; `None` in an empty segment.
    pub(crate) first_append: Option<TimestampMs>,
    pub(crate) base_offset: Offset,
}

/// Whether the active segment must be closed before `next` is appended. An empty segment accepts
/// any batch whose offsets fit.
pub(crate) fn roll_cause(
    fill: &SegmentFill,
    next: &BatchHeader,
    options: &LogOptions,
    now: TimestampMs,
) -> Option<RollCause> {
    if next.last_offset().since(fill.base_offset) > i64::from(i32::MAX) {
        return Some(RollCause::Offset);
    }
    if fill.bytes == 0 {
        return None;
    }
    if fill.bytes + total_bytes(next) > u64::from(options.segment_bytes) {
        return Some(RollCause::Size);
    }
    let is_index_full =
        fill.index_bytes + INDEX_ROOM_BYTES > u64::from(options.segment_index_bytes);
    if is_index_full || fill.aborts >= ABORTS_MAX {
        return Some(RollCause::IndexFull);
    }
    // The age is negative if the clock was set back; that is no reason to roll.
    let age_ms = fill.first_append.map_or(0, |first| now.since(first));
    (age_ms >= options.segment_ms).then_some(RollCause::Age)
}

impl Log {
    /// Prepares the active segment for a batch: rolls if due, and reserves blocks.
    pub(crate) fn make_ready(
        &mut self,
        next: &BatchHeader,
        now: TimestampMs,
    ) -> Result<(), AppendError> {
        self.roll_if_due(next, now)?;
        self.reserve(total_bytes(next))
    }

    pub(super) fn roll_if_due(
        &mut self,
        next: &BatchHeader,
        now: TimestampMs,
    ) -> Result<(), AppendError> {
        if roll_cause(&self.fill(), next, &self.options, now).is_some() {
            self.roll().map_err(|error| self.as_append_error(error))?;
        }
        self.snapshot_if_due();
        Ok(())
    }

    /// Reserves blocks for `bytes` after the log end. Fails if the directory has no room for them.
    pub(super) fn reserve(&mut self, bytes: u64) -> Result<(), AppendError> {
        let segment_bytes = u64::from(self.options.segment_bytes);
        let preallocates = self.options.preallocate && self.can_preallocate;
        let growth = if preallocates { self.active.unreserved(bytes) } else { bytes };
        let dir = &self.shared.dir;
        if growth > 0 {
            dir.before_growth(block_end(growth))?;
        }
        if !preallocates {
            return Ok(());
        }
        match self.active.reserve(bytes, segment_bytes, |more| dir.take_free_bytes(more)) {
            Ok(reserved) => {
                self.unprepared_appends += u64::from(reserved);
                Ok(())
            }
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                // The file system cannot reserve blocks. Appends then rely on the directory's
                // minimum of free space.
                self.can_preallocate = false;
                Ok(())
            }
            Err(error) => {
                let path = self.active.segment.log_path();
                Err(self.append_failed("reserve blocks for", path, &error))
            }
        }
    }

    pub(super) fn fill(&self) -> SegmentFill {
        SegmentFill {
            bytes: self.active.position,
            index_bytes: self.active.segment.offsets().bytes(),
            aborts: self.active.aborts,
            first_append: self.active.first_append,
            base_offset: self.active.segment.base_offset(),
        }
    }

    /// Closes the active segment and opens the next one at the log end. Does nothing if the active
    /// segment begins there and is empty.
    pub fn roll(&mut self) -> Result<(), LogError> {
        if self.active.segment.base_offset() == self.log_end() {
            return Ok(());
        }
        // A new file is a change, too: the clean mark has to be removed before it.
        self.shared.dir.before_write()?;
        self.open_next_segment()
    }

    /// Like [`roll`](Self::roll), but also on a full disk, because the closed segment is about to
    /// be deleted.
    pub(super) fn roll_for_deletion(&mut self) -> Result<(), LogError> {
        if self.active.segment.base_offset() == self.log_end() {
            return Ok(());
        }
        let dir = Arc::clone(&self.shared.dir);
        dir.before_delete()?;
        dir.with_reserve(LogError::is_full, || self.open_next_segment())
    }

    fn open_next_segment(&mut self) -> Result<(), LogError> {
        let base_offset = self.log_end();
        let path = self.active.segment.log_path();
        // The next file first: if the disk is full, nothing has changed yet.
        let next = self.create_segment(base_offset)?;
        if let Err(error) = self.active.finish() {
            // Even on a full disk: the next file would hide any records that were still appended to
            // this one.
            self.shared.dir.fail(&format!("cannot close {}: {error}", path.display()));
        }
        self.shared.dir.check_online()?;
        self.close_aborts(&self.active.segment);
        let mut list = self.shared.segments.load().as_slice().to_vec();
        list.push(Arc::clone(&next));
        self.shared.segments.store(Arc::new(Segments::new(list)));
        self.active = ActiveSegment::new(next, 0);
        self.snapshot_producers();
        Ok(())
    }

    /// Closes the active segment of a compacted log when its first batch is old enough, even if
    /// nothing is appended. Only closed segments are compacted.
    pub fn roll_for_compaction(&mut self, now: TimestampMs) -> Result<bool, LogError> {
        let Some(rules) = self.options.compaction else { return Ok(false) };
        let Some(first) = self.active.first_append else { return Ok(false) };
        if now.since(first) < rules.lag_ms_half().min(self.options.segment_ms) {
            return Ok(false);
        }
        self.roll().map(|()| true)
    }

    /// Creates a segment's file or takes the prepared one. Nothing in it counts as synced before
    /// the flusher has synced the folder.
    pub(crate) fn create_segment(&mut self, base_offset: Offset) -> Result<Arc<Segment>, LogError> {
        let map_bytes = u64::from(self.options.segment_bytes);
        let partition_dir = &self.shared.partition_dir;
        let ready = self.shared.preallocation.take_next().and_then(|prepared| {
            // If renaming fails, the next start removes the file.
            Segment::from_prepared(partition_dir, base_offset, prepared, map_bytes).ok()
        });
        self.unprepared_appends += u64::from(ready.is_none());
        let created = ready.map_or_else(|| self.create_file(base_offset, map_bytes), Ok);
        let segment = created
            .map_err(|error| self.failed("create a segment in", &partition_dir.path, error))?;
        // After the file exists: a sync that ran while it was being created may have missed its
        // name. The segment is not in the list yet, so no synced end inside it can have been
        // published.
        self.shared.folder_names.changed();
        Ok(Arc::new(segment))
    }

    fn create_file(&self, base_offset: Offset, map_bytes: u64) -> io::Result<Segment> {
        let partition_dir = &self.shared.partition_dir;
        match Segment::create(partition_dir, base_offset, map_bytes) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                // Left by a roll that failed half-way: no segment in the list uses this file.
                partition_dir.fs.remove(&self.path_of(base_offset, FileKind::Log))?;
                Segment::create(partition_dir, base_offset, map_bytes)
            }
            created => created,
        }
    }

    /// Whether [`LogReader::prepare`](crate::LogReader::prepare) should run now, without the lock
    /// that guards this log. Returns true once for each need; call it after each append.
    pub fn wants_preparation(&mut self) -> bool {
        let reserves = self.options.preallocate && self.can_preallocate;
        let wanted =
            self.active.preparation_request(u64::from(self.options.segment_bytes), reserves);
        let wants = wanted.is_some();
        if let Some(wanted) = wanted {
            self.shared.preallocation.add_request(wanted);
        }
        wants
    }

    /// Returns how many appends since the last call had to reserve blocks or create a file
    /// themselves.
    pub fn take_unprepared_appends(&mut self) -> u64 {
        std::mem::take(&mut self.unprepared_appends)
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::batch::Attributes;
    use thalweg_protocol::{LeaderEpoch, ProducerEpoch, ProducerId, Sequence};

    use super::*;

    fn batch(base_offset: i64, bytes: u32, records: i32) -> BatchHeader {
        BatchHeader {
            base_offset: Offset::new(base_offset),
            length: bytes - 12,
            leader_epoch: LeaderEpoch::FIRST,
            magic: 2,
            crc: 0,
            attributes: Attributes::default(),
            last_offset_delta: records - 1,
            base_timestamp: TimestampMs::new(0),
            max_timestamp: TimestampMs::new(0),
            producer: ProducerId::NONE,
            producer_epoch: ProducerEpoch::NONE,
            base_sequence: Sequence::NONE,
            record_count: records,
        }
    }

    fn check(bytes: u64, index_bytes: u64, age_ms: i64, next: &BatchHeader) -> Option<RollCause> {
        let options = LogOptions {
            segment_bytes: 1000,
            segment_ms: 50,
            segment_index_bytes: 64,
            ..LogOptions::default()
        };
        let fill = SegmentFill {
            bytes,
            index_bytes,
            aborts: 0,
            first_append: (bytes > 0).then_some(TimestampMs::new(100)),
            base_offset: Offset::new(10),
        };
        roll_cause(&fill, next, &options, TimestampMs::new(100 + age_ms))
    }

    #[test]
    fn roll_by_size() {
        assert_eq!(check(900, 0, 0, &batch(20, 100, 1)), None);
        assert_eq!(check(900, 0, 0, &batch(20, 101, 1)), Some(RollCause::Size));
        assert_eq!(check(0, 0, 0, &batch(20, 5000, 1)), None, "an empty one takes any batch");
    }

    #[test]
    fn roll_by_age_of_first_batch() {
        assert_eq!(check(100, 0, 49, &batch(20, 100, 1)), None);
        assert_eq!(check(100, 0, 50, &batch(20, 100, 1)), Some(RollCause::Age));
        assert_eq!(check(100, 0, -900, &batch(20, 100, 1)), None, "the clock was set back");
        assert_eq!(check(0, 0, 900, &batch(20, 100, 1)), None);
    }

    #[test]
    fn roll_when_index_is_full() {
        assert_eq!(check(100, 48, 0, &batch(20, 100, 1)), None);
        assert_eq!(check(100, 56, 0, &batch(20, 100, 1)), Some(RollCause::IndexFull));
    }

    #[test]
    fn roll_when_many_transactions_are_aborted() {
        let cause = |aborts| {
            let first_append = None;
            let base_offset = Offset::ZERO;
            let fill =
                SegmentFill { bytes: 100, index_bytes: 0, aborts, first_append, base_offset };
            roll_cause(&fill, &batch(20, 100, 1), &LogOptions::default(), TimestampMs::new(0))
        };
        assert_eq!([cause(ABORTS_MAX - 1), cause(ABORTS_MAX)], [None, Some(RollCause::IndexFull)]);
    }

    #[test]
    fn roll_before_relative_offset_exceeds_31_bits() {
        let last = 10 + i64::from(i32::MAX);
        assert_eq!(check(100, 0, 0, &batch(last, 100, 1)), None);
        assert_eq!(check(100, 0, 0, &batch(last, 100, 2)), Some(RollCause::Offset));
        assert_eq!(check(0, 0, 0, &batch(last + 1, 100, 1)), Some(RollCause::Offset));
    }
}
