//! Deleting records below an offset, on request or by retention.
//!
//! Owns the log start. Saves the epochs, records the new start (`start_mark.rs`), and then deletes
//! whole segments, oldest first. Needs no free space for that. Their bytes stay readable for
//! responses that still hold them. `reclaim.rs` frees parts of segments.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_protocol::{Offset, TimestampMs};

use super::log::Log;
use super::retention::{ActivePolicy, RetentionLimits, RetentionState, SegmentAge, expired};
use crate::error::LogError;
use crate::read::LogReader;
use crate::segment::{Lookup, Segment, Segments};
use crate::state::EpochTable;

/// Some applications delete all records again and again. On a disk with space, a smaller active
/// segment is not worth the syncs of a roll each time.
const ROLLED_BYTES_MIN: u64 = 16 * 1024 * 1024;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeletedSegments {
    pub segments: usize,
    pub bytes: u64,
}

impl Log {
    /// Moves the log start up to `to` and deletes the segments below it. The caller has checked
    /// that `to` is not above the high watermark, and must store the new log start durably before
    /// it responds.
    pub fn delete_below(&mut self, to: Offset) -> Result<DeletedSegments, LogError> {
        let log_start = self.local_start();
        let log_end = self.log_end();
        if to > log_end {
            let action = "delete records";
            return Err(LogError::OutOfRange { action, offset: to, log_start, log_end });
        }
        if to <= log_start {
            return Ok(DeletedSegments::default());
        }
        self.shared.dir.before_delete()?;
        self.raise_log_start(to)?;
        let may_roll = self.shared.dir.is_full() || self.active.position >= ROLLED_BYTES_MIN;
        let removed = if may_roll { self.remove_deleted() } else { self.remove_closed() }?;
        self.snapshot_local_start()?;
        Ok(removed)
    }

    /// Deletes segments that the topic's retention no longer keeps, and that lie below the high
    /// watermark. Without a time, only sizes count.
    pub fn apply_retention(
        &mut self,
        now: impl Into<Option<TimestampMs>>,
        high_watermark: Offset,
    ) -> Result<DeletedSegments, LogError> {
        let Some(expired_end) = self.expired_end(now.into(), high_watermark) else {
            return Ok(DeletedSegments::default());
        };
        self.shared.dir.before_delete()?;
        self.raise_log_start(expired_end)?;
        self.remove_deleted()
    }

    /// The end of the whole segments that retention no longer keeps, if there are any.
    pub(super) fn expired_end(
        &self,
        now: Option<TimestampMs>,
        high_watermark: Offset,
    ) -> Option<Offset> {
        let limits =
            RetentionLimits { ms: self.options.retention_ms, bytes: self.options.retention_bytes };
        let state = RetentionState { log_start: self.local_start(), high_watermark, now };
        let mut ages = self.segment_ages();
        for age in ages.iter_mut().filter(|_| self.options.is_tiered) {
            age.largest_timestamp = TimestampMs::NONE;
        }
        let active_is_empty = self.active.position == 0;
        let active = if active_is_empty { ActivePolicy::Keep } else { ActivePolicy::MayExpire };
        let count = expired(&ages, &limits, &state, active).len();
        ages.get(count.checked_sub(1)?).map(|last| last.end)
    }

    /// Removes the segments that have only deleted records, even the active segment.
    pub(super) fn remove_deleted(&mut self) -> Result<DeletedSegments, LogError> {
        if self.local_start() == self.log_end() {
            match self.roll_for_deletion() {
                // The closed segments make room for the next attempt.
                Err(error) if error.is_full() => {}
                rolled => rolled?,
            }
        }
        self.remove_closed()
    }

    fn remove_closed(&mut self) -> Result<DeletedSegments, LogError> {
        let below = self.shared.segments.load().place_of(self.local_start()).unwrap_or(0);
        self.remove_oldest(below)
    }

    fn segment_ages(&self) -> Vec<SegmentAge> {
        let segments = self.shared.segments.load();
        let log_end = self.log_end();
        let age = |(place, segment): (usize, &Arc<Segment>)| SegmentAge {
            end: segments.end_of(place, log_end),
            bytes: segment.visible(),
            largest_timestamp: segment.newest_given(),
            last_append: segment.last_append(),
        };
        segments.as_slice().iter().enumerate().map(age).collect()
    }

    fn raise_log_start(&mut self, to: Offset) -> Result<(), LogError> {
        if to <= self.local_start() {
            return Ok(());
        }
        let folder = self.shared.partition_dir.path.clone();
        if self.reader().synced_end() < to && self.has_producers() {
            // After a power loss the log would continue at its start without the producers of the
            // lost batches.
            self.reader().sync().map_err(|error| self.failed("sync", &folder, error))?;
        }
        let saved = self.reader().save_epochs_below(to);
        saved.map_err(|error| LogError::io("save the epochs in", &folder, error))?;
        self.mark_start(to)
            .map_err(|error| self.failed("record the log start in", &folder, error))?;
        self.shared.log_start.fetch_max(to.get(), Ordering::AcqRel);
        // The file stays as it is, because a start trims it, too.
        let mut epochs = EpochTable::clone(&self.epochs());
        epochs.trim_below(to);
        self.shared.epochs.store(Arc::new(epochs));
        Ok(())
    }

    fn sync_folder_if_dirty(&self) -> Result<(), LogError> {
        let partition_dir = &self.shared.partition_dir;
        let synced =
            self.shared.folder_names.sync(|| partition_dir.fs.sync_folder(&partition_dir.path));
        synced.map_err(|error| self.failed("sync", &partition_dir.path, error))
    }

    /// Deletes the oldest `count` segments, but never the active one.
    fn remove_oldest(&mut self, count: usize) -> Result<DeletedSegments, LogError> {
        let shared = Arc::clone(&self.shared);
        let Ok(_exclusive) = shared.exchange.try_lock() else {
            // Compaction is replacing files. The next call deletes the segments below the log
            // start.
            return Ok(DeletedSegments::default());
        };
        let segments = self.shared.segments.load_full();
        let count = count.min(segments.as_slice().len().saturating_sub(1));
        if count == 0 {
            return Ok(DeletedSegments::default());
        }
        let (leave, stay) = segments.as_slice().split_at(count);
        if shared.dir.journal().write_back_of(shared.partition).is_some() {
            // The write-back will not cover these files. If a crash brought a torn file back, the
            // log would seem to end there.
            let synced = self.reader().sync_segments(leave);
            synced.map_err(|error| LogError::io("sync", &shared.partition_dir.path, error))?;
        }
        if let [only] = stay
            && only.visible() == 0
        {
            // A crash must not leave the folder without a segment.
            let synced = self.reader().sync_segments(stay);
            synced.map_err(|error| LogError::io("sync", &only.log_path(), error))?;
        }
        let start = stay.first().map_or(self.log_end(), |segment| segment.base_offset());
        let producers = self.producers_below(start);
        let producers = producers
            .map_err(|error| self.failed("read", &self.shared.partition_dir.path, error))?;
        let is_kept = self.keep_deleted_producers(start, &producers)?;
        self.store_segments(Segments::new(stay.to_vec()));
        self.split = None;
        let mut removed = DeletedSegments::default();
        // The first sync stores the mark of the log start.
        self.shared.folder_names.changed();
        for segment in leave {
            // A crash can bring back any deleted file whose removal was not synced. Delete one
            // segment at a time, each after a sync, so that there is never a gap.
            self.sync_folder_if_dirty()?;
            let path = segment.log_path();
            segment.retire().map_err(|error| self.failed("retire", &path, error))?;
            drop(segment.remove());
            self.shared.folder_names.changed();
            removed.segments += 1;
            removed.bytes += segment.visible();
        }
        let gone = |base| leave.iter().any(|segment| segment.base_offset() == base);
        shared.partition_dir.remove_companions(gone);
        if !is_kept {
            // The deletion has made space.
            self.keep_deleted_producers(start, &producers)?;
        }
        Ok(removed)
    }
}

impl LogReader {
    /// The inputs of retention for the records from `from` on. Leaves out empty segments, and the
    /// earlier batches of the first segment, which are counted in the store. May block on the disk.
    pub fn ages_from(&self, from: Offset) -> Vec<SegmentAge> {
        let log_end = self.log_end();
        let segments = self.shared.segments.load_full();
        let age = |(place, segment): (usize, &Arc<Segment>)| {
            let end = Some(segments.end_of(place, log_end)).filter(|end| *end > from)?;
            let bytes = segment.visible().saturating_sub(bytes_below(segment, from, end));
            let largest_timestamp = segment.newest_given();
            let last_append = segment.last_append();
            (bytes > 0).then_some(SegmentAge { end, bytes, largest_timestamp, last_append })
        };
        segments.as_slice().iter().enumerate().filter_map(age).collect()
    }

    /// The size of the batches from `from` on. May block on the disk.
    pub fn bytes_from(&self, from: Offset) -> u64 {
        self.ages_from(from).iter().map(|age| age.bytes).sum()
    }
}

/// The size of the segment's batches below `offset`; 0 if the segment cannot be read there.
fn bytes_below(segment: &Segment, offset: Offset, end_offset: Offset) -> u64 {
    if offset <= segment.base_offset() {
        return 0;
    }
    let Ok(file) = segment.file_to_read() else { return 0 };
    let found = segment.find(&*file, offset, segment.visible(), end_offset);
    if let Ok(Lookup::Batch(batch, _)) = found { batch.position } else { 0 }
}
