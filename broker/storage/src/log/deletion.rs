//! Deleting records below an offset, on request or by retention.
//!
//! Owns the log start. Saves the epochs, records the new start (`folder.rs`), and then deletes
//! whole segments, oldest first. Needs no free space for that. Their bytes stay readable for
//! responses that still hold them.
//!
//! A segment usually has the records of one period (`state/periods.rs`), and is deleted whole.
//! Records are *overdue* if their whole period is due, or if the log is too large by more than a
//! tenth. That happens in longer segments, such as those from before a retention was shortened.
//!
//! For overdue records, and on a full disk, retention ends inside a segment. [`Log::reclaim`] then
//! frees the deleted records of the oldest segment (`split.rs`). Each of its steps is short, so
//! that the log's lock is soon released.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_protocol::{Offset, TimestampMs};
use thalweg_safeguards::MutexExt;

use super::log::Log;
use super::retention::{ActivePolicy, RetentionState, expired, surplus_bytes_max};
use super::split::SegmentTail;
use crate::error::LogError;
use crate::fs::is_full;
use crate::segment::{Segment, SegmentAge, Segments};
use crate::state::EpochTable;

/// Some applications delete all records again and again. On a disk with space, a smaller active
/// segment is not worth the syncs of a roll each time.
const ROLLED_BYTES_MIN: u64 = 16 * 1024 * 1024;

/// The largest difference between the clocks of two replicas in [`Log::is_nearly_due`].
const CLOCK_MARGIN_MS_MAX: i64 = 5 * 60 * 1_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeletedSegments {
    pub segments: usize,
    pub bytes: u64,
}

/// The work that remains after a step of [`Log::reclaim`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reclaiming {
    /// No more space can be freed.
    Done,
    /// The next step can follow at once.
    Continues,
    /// Readers or a compaction hold the file; try again later.
    Waits,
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
        self.producers.snapshot_local_start(&self.options)?;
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
    pub fn expired_end(&self, now: Option<TimestampMs>, high_watermark: Offset) -> Option<Offset> {
        let limits = self.options.retention();
        let state = RetentionState { log_start: self.local_start(), high_watermark, now };
        let mut ages = self.segment_ages();
        // The store keeps the records of a tiered log, so only the time of the append counts: a
        // timestamp in the future must not keep a segment on the disk.
        for age in ages.iter_mut().filter(|_| self.options.is_tiered) {
            age.largest_timestamp = TimestampMs::NONE;
        }
        let active_is_empty = self.active.position == 0;
        let active = if active_is_empty { ActivePolicy::Keep } else { ActivePolicy::MayExpire };
        let count = expired(&ages, &limits, &state, active).len();
        ages.get(count.checked_sub(1)?).map(|last| last.end)
    }

    /// Removes the segments that have only deleted records, even the active segment.
    fn remove_deleted(&mut self) -> Result<DeletedSegments, LogError> {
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
        if self.reader().synced_end() < to && self.producers.has_state() {
            // After a power loss the log would continue at its start without the producers of the
            // lost batches.
            self.reader().sync().map_err(|error| self.failed("sync", &folder, error))?;
        }
        let saved = self.reader().save_epochs_below(to);
        saved.map_err(|error| LogError::io("save the epochs in", &folder, error))?;
        self.folder
            .mark_start(to)
            .map_err(|error| self.failed("record the log start in", &folder, error))?;
        self.shared.log_start.fetch_max(to.get(), Ordering::AcqRel);
        // The file stays as it is, because a start trims it, too.
        let mut epochs = EpochTable::clone(&self.epochs());
        epochs.trim_below(to);
        self.shared.epochs.replace_in_memory(epochs);
        Ok(())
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
        let (obsolete, stay) = segments.as_slice().split_at(count);
        if shared.dir.journal().write_back_of(shared.partition).is_some() {
            // Some bytes of this log are durable only in the journal, and the later sync of the log
            // (its write-back) will not cover removed files. If a crash brought a torn file back,
            // the log would seem to end there.
            let synced = self.reader().sync_segments(obsolete);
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
        let producers = self.producers.below(start, &self.options);
        let producers = producers
            .map_err(|error| self.failed("read", &self.shared.partition_dir.path, error))?;
        let has_saved_producers =
            self.producers.snapshots().keep_deleted_producers(start, &producers)?;
        self.store_segments(Segments::new(stay.to_vec()));
        self.splitter.cancel();
        let mut removed = DeletedSegments::default();
        // The first sync stores the mark of the log start.
        self.shared.folder_names.changed();
        for segment in obsolete {
            // A crash can bring back any deleted file whose removal was not synced. Delete one
            // segment at a time, each after a sync, so that there is never a gap.
            self.folder.sync_if_dirty()?;
            let path = segment.log_path();
            // A wait for space would stop the very thread that frees space.
            let retired = shared.dir.complete_rename(|| segment.retire_or_delete());
            retired.map_err(|error| self.failed("retire", &path, error))?;
            drop(segment.remove());
            self.shared.folder_names.changed();
            removed.segments += 1;
            removed.bytes += segment.visible();
        }
        let gone = |base| obsolete.iter().any(|segment| segment.base_offset() == base);
        shared.partition_dir.remove_companions(gone);
        if !has_saved_producers {
            // The deletion has made space.
            self.producers.snapshots().keep_deleted_producers(start, &producers)?;
        }
        Ok(removed)
    }

    /// Drops the times of appends that no retention needs at the expiry time `now`. Call this
    /// regularly.
    pub fn thin_append_times(&mut self, now: TimestampMs) {
        let segments = self.shared.segments.load();
        let first = segments.get(0).map_or(Offset::ZERO, |oldest| oldest.base_offset());
        self.shared.times.by_offset.locked().thin(first, now);
    }

    /// Deletes the overdue records below the high watermark. Call it after
    /// [`apply_retention`](Self::apply_retention). A tiered log deletes only whole segments, whose
    /// objects were checked. May block on the disk.
    pub fn delete_overdue(
        &mut self,
        now: Option<TimestampMs>,
        high_watermark: Offset,
    ) -> Result<DeletedSegments, LogError> {
        if self.options.is_tiered {
            return Ok(DeletedSegments::default());
        }
        let log_bytes = self.shared.segments.load().bytes();
        let is_exceeded =
            |bytes: &u64| log_bytes.saturating_sub(*bytes) > surplus_bytes_max(*bytes);
        let exceeded = self.options.retention_bytes.filter(is_exceeded);
        let by_size = exceeded.and_then(|bytes| self.start_by_size(bytes));
        let by_age = self.overdue_before(now).and_then(|time| self.start_by_age(time));
        self.delete_below(by_age.max(by_size).unwrap_or(Offset::ZERO).min(high_watermark))
    }

    /// Whether the oldest segment still has deleted records that are overdue, so that
    /// [`reclaim`](Self::reclaim) should run although the disk has space.
    pub fn has_overdue_bytes(&self, now: Option<TimestampMs>) -> bool {
        let segments = self.shared.segments.load();
        let Some((oldest, share)) = segments.get(0).zip(self.deleted_share()) else { return false };
        let needs_split = segments.end_of(0, self.log_end()) > self.local_start();
        if needs_split && self.options.is_tiered {
            return false;
        }
        let is_too_old = self.overdue_before(now).is_some_and(|time| {
            let overdue_end = self.shared.times.by_offset.locked().end_before(time);
            // Do not copy records that the leader deletes with its next check.
            let is_rest_kept = oldest.last_append().max(oldest.newest_given()) >= time;
            overdue_end > Some(oldest.base_offset()) && (is_rest_kept || !needs_split)
        });
        let deleted_bytes = oldest.visible() * share / 1000;
        let bytes_max = self.options.retention_bytes.map(surplus_bytes_max);
        is_too_old || bytes_max.is_some_and(|bytes_max| deleted_bytes > bytes_max)
    }

    /// The time before which records are overdue.
    fn overdue_before(&self, now: Option<TimestampMs>) -> Option<TimestampMs> {
        let retention_ms = self.options.retention_ms?;
        let periods = self.shared.times.periods.for_retention(retention_ms);
        Some(periods.start_of(now?.plus(-retention_ms)))
    }

    /// The first offset that retention keeps if it need not keep whole segments. It is at most the
    /// high watermark, or else the log start. Without a time, only sizes count. May block on the
    /// disk.
    pub fn retention_start(
        &self,
        now: impl Into<Option<TimestampMs>>,
        high_watermark: Offset,
    ) -> Offset {
        let now = now.into();
        let whole_segments = self.expired_end(now, self.log_end());
        let due_before = now.and_then(|now| self.options.retention().due_before_ms(now.get()));
        let by_age = due_before.and_then(|ms| self.start_by_age(TimestampMs::new(ms)));
        let by_size = self.options.retention_bytes.and_then(|bytes| self.start_by_size(bytes));
        let start = whole_segments.max(by_age).max(by_size).unwrap_or(Offset::ZERO);
        start.min(high_watermark).max(self.local_start())
    }

    /// False if exact retention cannot free more than `bytes`. Never uses the disk.
    pub fn may_free_more_than(&self, bytes: u64, now: Option<TimestampMs>) -> bool {
        self.shared.segments.load().get(0).is_some_and(|oldest| oldest.visible() > bytes)
            || self.expired_end(now, self.log_end()).is_some()
    }

    /// Whether another replica may have deleted the records below `end` by this log's retention.
    /// Its clock and its indexes differ a little, so a tenth of each limit is a margin. May block
    /// on the disk.
    pub fn is_nearly_due(&self, end: Offset, now: TimestampMs) -> bool {
        let margin_ms = self.options.retention_ms.map_or(0, |ms| CLOCK_MARGIN_MS_MAX.min(ms / 10));
        let by_size = |bytes: u64| self.start_by_size(bytes - bytes / 10);
        self.retention_start(now.plus(margin_ms), end) >= end
            || self.options.retention_bytes.and_then(by_size) >= Some(end)
    }

    /// The end of the oldest records whose timestamps and appends are both before `time`.
    fn start_by_age(&self, time: TimestampMs) -> Option<Offset> {
        let appended = self.shared.times.by_offset.locked().end_before(time);
        let appended = appended.filter(|end| *end > self.local_start())?;
        // Keep the records if the search fails. Reads and the scrub report the cause.
        let younger = self.reader().offset_at_time(time, Offset::ZERO..appended).ok()?;
        Some(younger.map_or(appended, |record| record.offset))
    }

    /// The base offset of a late batch from which on the log has at least `bytes`.
    fn start_by_size(&self, bytes: u64) -> Option<Offset> {
        let segments = self.shared.segments.load();
        let mut surplus = segments.bytes().checked_sub(bytes)?;
        for segment in segments.as_slice() {
            match surplus.checked_sub(segment.visible()) {
                Some(rest) => surplus = rest,
                None => return indexed_offset(segment, surplus).ok()?,
            }
        }
        None
    }

    /// The approximate part of the oldest segment that is deleted, in thousandths; `None` if no
    /// record of it is. The larger the part, the less has to be copied for each freed byte.
    pub fn deleted_share(&self) -> Option<u64> {
        let segments = self.shared.segments.load();
        let log_start = self.local_start();
        let oldest = segments.get(0).filter(|oldest| oldest.base_offset() < log_start)?;
        if segments.end_of(0, self.log_end()) <= log_start {
            return Some(1000);
        }
        let entry = oldest.last_entry_where(|entry| oldest.absolute(entry.relative) < log_start);
        (entry.map_or(0, |entry| u64::from(entry.position)) * 1000).checked_div(oldest.visible())
    }

    /// Takes one step to free the space of the records below the log start, and returns the
    /// segments that it has removed. Blocks on the disk.
    pub fn reclaim(&mut self) -> Result<(Reclaiming, DeletedSegments), LogError> {
        let removed = self.remove_deleted_if_any()?;
        let next = if self.splitter.finish()? { self.split_oldest()? } else { Reclaiming::Waits };
        Ok((next, removed))
    }

    fn remove_deleted_if_any(&mut self) -> Result<DeletedSegments, LogError> {
        let segments = self.shared.segments.load_full();
        let is_empty = segments.bytes() == 0;
        if is_empty || segments.end_of(0, self.log_end()) > self.local_start() {
            // A log that does not change keeps the mark of a clean stop.
            return Ok(DeletedSegments::default());
        }
        self.shared.dir.before_delete()?;
        self.remove_deleted()
    }

    /// Moves the last batches of the oldest segment to a new segment, if it has deleted records.
    fn split_oldest(&mut self) -> Result<Reclaiming, LogError> {
        let shared = Arc::clone(&self.shared);
        let Ok(_exclusive) = shared.exchange.try_lock() else { return Ok(Reclaiming::Waits) };
        let segments = shared.segments.load_full();
        let Some(former) = segments.get(0) else { return Ok(Reclaiming::Done) };
        let path = former.log_path();
        let end = segments.end_of(0, self.log_end());
        let first = self.splitter.first_of_piece(former, end);
        let Some(first) = first.map_err(|error| self.failed("read", &path, error))? else {
            return Ok(Reclaiming::Done);
        };
        shared.dir.before_delete()?;
        if segments.as_slice().len() == 1 {
            self.roll_for_deletion()?;
        }
        // Neither a replay of the journal nor a torn end may change the old file afterwards.
        let reader = self.reader();
        reader.sync().map_err(|error| LogError::io("sync", &path, error))?;
        let _withdrawal = reader.leave_journal()?;
        let withdrawn = shared.partition_dir.withdraw_rewrite_marks(former.base_offset()..end);
        withdrawn.map_err(|error| self.failed("split", &path, error))?;
        let write =
            || self.splitter.write_piece(former, &first, end, self.options.index_interval_bytes);
        let piece = shared.dir.with_reserve(is_full, write);
        let Some(piece) = piece.map_err(|error| self.failed("split", &path, error))? else {
            return Ok(Reclaiming::Done);
        };
        let replaced = self.replace_oldest(former, first.position, piece, end);
        // The piece has its name, so files and memory no longer agree.
        replaced
            .inspect_err(|error| shared.dir.fail(&format!("a split was interrupted: {error}")))?;
        Ok(Reclaiming::Continues)
    }

    /// Replaces `former` in the list by its first `bytes` and the piece, which ends at `end`.
    fn replace_oldest(
        &mut self,
        former: &Arc<Segment>,
        bytes: u64,
        piece: SegmentTail,
        end: Offset,
    ) -> Result<(), LogError> {
        self.folder.sync_now()?;
        let segments = self.splitter.divide(former, bytes, piece, end)?;
        self.store_segments(segments);
        former.discard();
        self.shared.partition_dir.remove_companions(|base| base == former.base_offset());
        Ok(())
    }
}

/// The base offset of the last batch with an index entry that begins at or before `position`.
fn indexed_offset(segment: &Segment, position: u64) -> io::Result<Option<Offset>> {
    let entry = segment.last_entry_where(|entry| u64::from(entry.position) <= position);
    let Some(entry) = entry else { return Ok(None) };
    let file = segment.file_to_read()?;
    let found = segment.batch_of_entry(&*file, entry, segment.visible())?;
    Ok(found.map(|(batch, _)| batch.header.base_offset))
}
