//! The view of a log for fetches, the flusher and timers. It needs no lock of the writer.
//!
//! Owns the values that the writer publishes: segment list, log start, log end, synced end, epochs,
//! unstable transactions. Never writes a batch.
//!
//! The writer publishes in the order *segment list, visible length, log end*. Readers load in the
//! opposite order, so that the segments they see contain everything below the log end they see.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use arc_swap::{ArcSwap, Guard};
use thalweg_foundation::MutexExt;
use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::{LeaderEpoch, Offset, ProducerId, TopicPartition};

use super::skipped::SkippedMarks;
use super::unstable::Unstable;
use crate::error::LogError;
use crate::log_dir::{LogDir, RecoveryMark};
use crate::producer::OpenTransaction;
use crate::segment::{
    BadRange, NEXT_SEGMENT_FILE, PartitionDir, Preallocation, PreparedFile, RESERVE_FIRST_BYTES,
    RecentBatches, Segment, Segments,
};
use crate::state::{
    AppendTimes, CompactionProgress, EpochEnd, EpochTable, FileKind, FileName, Periods,
};
use crate::sync::{FolderNames, LogEnds};

/// State shared by the writer of a log and its readers.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) dir: Arc<LogDir>,
    pub(crate) partition: TopicPartition,
    pub(crate) partition_dir: Arc<PartitionDir>,
    pub(crate) segments: ArcSwap<Segments>,
    pub(crate) log_start: AtomicI64,
    pub(crate) ends: LogEnds,
    /// See [`LogReader::note_change`].
    pub(crate) has_changed: AtomicBool,
    /// Whether the names in the folder are on stable storage.
    pub(crate) folder_names: FolderNames,
    /// Blocks and files prepared for the writer.
    pub(crate) preallocation: Preallocation,
    pub(crate) recent: RecentBatches,
    /// Replaced as a whole, which happens only with a change of leader.
    pub(crate) epochs: ArcSwap<EpochTable>,
    /// Whether the epochs in the file are outdated or not synced.
    pub(crate) epochs_dirty: AtomicBool,
    /// Allows one write of the epochs at a time. Lock order: after `syncing`.
    pub(crate) saving_epochs: Mutex<()>,
    /// See [`RecoveryReport::is_complete`](crate::RecoveryReport::is_complete).
    pub(crate) was_complete: AtomicBool,
    /// Whether recovery truncated bytes.
    pub(crate) was_truncated: AtomicBool,
    /// See [`LogReader::unexplained_gap`].
    pub(crate) has_unexplained_gap: AtomicBool,
    /// See [`LogReader::recovered_lost_end`].
    pub(crate) recovered_lost_end: OnceLock<Offset>,
    /// Allows one sync at a time.
    pub(crate) syncing: Mutex<()>,
    /// The time of the last append, by the broker's clock.
    pub(crate) last_append: AtomicI64,
    /// No other lock is taken while this one is held.
    pub(crate) append_times: Mutex<AppendTimes>,
    /// The partition's shortest periods.
    pub(crate) periods: Periods,
    /// The cleaned end that the latest pass of compaction records after replacing its segments.
    pub(crate) pass_end: AtomicI64,
    /// The progress of compaction. Written while `exchange` is locked.
    pub(crate) cleaned_end: AtomicI64,
    pub(crate) removed_tombstones_end: AtomicI64,
    /// See [`ProducerTable::discarded_end`](crate::ProducerTable::discarded_end).
    pub(crate) discarded_producers_end: AtomicI64,
    pub(crate) unstable: Unstable,
    /// False as long as the log has no marker.
    pub(crate) may_have_markers: AtomicBool,
    /// See [`ProducerTable::first_aborted`](crate::ProducerTable::first_aborted); the largest
    /// offset if there is none.
    pub(crate) first_aborted: AtomicI64,
    /// The damaged ranges that a replay has skipped.
    pub(crate) skipped: SkippedMarks,
    /// Locked while compaction replaces files, and by truncations and deletions. Lock order: after
    /// the writer's lock.
    pub(crate) exchange: Mutex<()>,
}

impl Shared {
    /// The progress of compaction.
    pub(crate) fn compaction_progress(&self) -> CompactionProgress {
        let load = |end: &AtomicI64| Offset::new(end.load(Ordering::Acquire));
        CompactionProgress {
            cleaned_end: load(&self.cleaned_end),
            removed_tombstones_end: load(&self.removed_tombstones_end),
        }
    }

    /// Call this after the progress was written to the log's file.
    pub(crate) fn set_compaction_progress(&self, to: CompactionProgress) {
        self.cleaned_end.store(to.cleaned_end.get(), Ordering::Release);
        self.removed_tombstones_end.store(to.removed_tombstones_end.get(), Ordering::Release);
    }

    /// Waits until no files are being replaced, and prevents that until the guard is dropped.
    pub(crate) fn exchange(&self) -> std::sync::MutexGuard<'_, ()> {
        // Guards no value, and after a failed replacement the directory is offline, so poisoning
        // can be ignored.
        self.exchange.locked()
    }

    pub(crate) fn reader(self: &Arc<Self>) -> LogReader {
        LogReader { shared: Arc::clone(self) }
    }

    pub(crate) fn local_start(&self) -> Offset {
        Offset::new(self.log_start.load(Ordering::Acquire))
    }

    pub(crate) fn log_end(&self) -> Offset {
        self.ends.log_end()
    }

    pub(crate) fn path_of(&self, offset: Offset, kind: FileKind) -> PathBuf {
        FileName::new(offset, kind).path(&self.partition_dir.path)
    }

    /// Reports a failed file operation to the directory: a full disk makes it read-only, any other
    /// error takes it offline.
    pub(crate) fn failed(&self, action: &'static str, path: &Path, error: io::Error) -> LogError {
        self.dir.failed(&format!("cannot {action} {}", path.display()), &error);
        LogError::io(action, path, error)
    }

    /// Records the start of a leader epoch with its first batch.
    pub(crate) fn assign_epoch(&self, header: &BatchHeader) {
        let epochs = self.epochs.load();
        if epochs.latest() == Some(header.leader_epoch) {
            return;
        }
        let mut table = epochs.as_ref().clone();
        let assigned = table.assign(header.leader_epoch, header.base_offset);
        assert!(assigned.is_ok(), "the epoch was checked before the write");
        self.epochs.store(table.into());
        self.epochs_dirty.store(true, Ordering::Release);
    }

    /// Stores the changed epochs if `change` returns true.
    pub(crate) fn change_epochs(&self, change: impl FnOnce(&mut EpochTable) -> bool) {
        let mut epochs = self.epochs.load().as_ref().clone();
        if change(&mut epochs) {
            self.epochs.store(Arc::new(epochs));
            self.epochs_dirty.store(true, Ordering::Release);
        }
    }
}

/// A read-only view of a log. Cheap to clone; never waits for the writer.
#[derive(Clone, Debug)]
pub struct LogReader {
    pub(crate) shared: Arc<Shared>,
}

impl LogReader {
    pub fn partition(&self) -> TopicPartition {
        self.shared.partition
    }

    pub fn dir(&self) -> &Arc<LogDir> {
        &self.shared.dir
    }

    /// The partition's folder.
    pub fn folder(&self) -> &Path {
        &self.shared.partition_dir.path
    }

    /// The first offset that can be read from this log. Clients of a tiered topic can read earlier
    /// offsets from the store.
    pub fn local_start(&self) -> Offset {
        self.shared.local_start()
    }

    /// The log start for the directory's checkpoint; call it under the checkpoint's lock. `None`
    /// during a truncation, which writes the new log start before it publishes it.
    pub fn local_start_to_checkpoint(&self) -> Option<Offset> {
        (!self.shared.ends.is_truncating()).then(|| self.local_start())
    }

    /// The offset after the last record.
    pub fn log_end(&self) -> Offset {
        self.shared.ends.log_end()
    }

    /// The offset after the last record that is on stable storage.
    pub fn synced_end(&self) -> Offset {
        self.shared.ends.synced_end()
    }

    /// The offset after the last record that is on stable storage in the log's own files, not only
    /// in the journal.
    pub fn recovery_point(&self) -> Offset {
        self.shared.ends.recovery_point()
    }

    /// The log's row in the checkpoint of recovery points.
    pub fn recovery_mark(&self) -> RecoveryMark {
        let synced_end = self.recovery_point();
        let log_end = self.log_end();
        RecoveryMark { partition: self.partition(), synced_end, log_end }
    }

    /// The first offset of the oldest transaction that is open or whose marker is not committed; at
    /// most `high_watermark`, and at least the log start.
    ///
    /// Forgets the markers below `high_watermark`, so call it whenever the high watermark rises.
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        let unstable = self.shared.unstable.first_offset(high_watermark);
        unstable.map_or(high_watermark, |first| first.min(high_watermark)).max(self.local_start())
    }

    /// The open transactions, oldest first.
    pub fn open_transactions(&self) -> Vec<OpenTransaction> {
        self.shared.unstable.open_transactions()
    }

    /// False for a log that has never had a transaction. Such a log has neither markers nor aborted
    /// records.
    pub fn may_have_markers(&self) -> bool {
        self.shared.may_have_markers.load(Ordering::Acquire)
    }

    /// The size of all batches in the segments.
    pub fn bytes_on_disk(&self) -> u64 {
        self.segments().bytes()
    }

    /// Bytes that were written but not yet synced in place. Appends ask for them, so the segments
    /// below the recovery point are not visited.
    pub fn unsynced_bytes(&self) -> u64 {
        let recovery_point = self.recovery_point();
        let segments = self.segments();
        let mut bytes = 0;
        for segment in segments.as_slice().iter().rev() {
            bytes += segment.unsynced_bytes();
            if segment.base_offset() <= recovery_point {
                break;
            }
        }
        bytes
    }

    /// The number of segments, at least 1.
    pub fn segment_count(&self) -> usize {
        self.segments().as_slice().len()
    }

    /// The leader epoch of the last batch; `None` in an empty log.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.shared.epochs.load().latest()
    }

    /// The leader epochs of the log with their first offsets.
    pub fn epochs(&self) -> Arc<EpochTable> {
        self.shared.epochs.load_full()
    }

    /// The largest epoch not above `epoch`, and the offset where it ends; `None` in an empty log.
    pub fn epoch_end(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        // Load the log end first. Otherwise an epoch that begins in between could seem to end
        // before its start.
        let log_end = self.log_end();
        self.shared.epochs.load().epoch_end(epoch, log_end)
    }

    /// The leader epoch of the record at `offset`, if the log still has it.
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.shared.epochs.load().epoch_at(offset)
    }

    /// Everything below this offset was compacted.
    pub fn cleaned_end(&self) -> Offset {
        Offset::new(self.shared.cleaned_end.load(Ordering::Acquire))
    }

    /// Expired tombstones and markers below this offset may have been removed. A replica with
    /// records that ends below it must start over: it would otherwise keep records whose deletion
    /// or abort it never saw.
    pub fn removed_tombstones_end(&self) -> Offset {
        self.shared.compaction_progress().removed_tombstones_end
    }

    /// Producers below this id may continue at any sequence. A follower needs it, because it may
    /// have copied the log when the batches of these producers were gone.
    pub fn discarded_producers_end(&self) -> ProducerId {
        ProducerId::new(self.shared.discarded_producers_end.load(Ordering::Acquire))
    }

    /// Call this before the folder of a deleted partition is removed, so that the space that
    /// readers still occupy is counted.
    pub fn discard(&self) {
        // A log that could not be closed must not wait for a write-back into a missing folder. A
        // failure takes the directory offline.
        drop(self.withdraw_from_journal());
        for segment in self.segments().as_slice() {
            segment.discard();
        }
    }

    /// Whether recovery found the end of the log complete; see
    /// [`RecoveryReport::is_complete`](crate::RecoveryReport::is_complete).
    pub fn was_complete(&self) -> bool {
        self.shared.was_complete.load(Ordering::Acquire)
    }

    /// Whether recovery truncated bytes at the end of the log.
    pub fn was_truncated(&self) -> bool {
        self.shared.was_truncated.load(Ordering::Acquire)
    }

    /// The ranges that are known to be damaged, without those that were deleted or truncated. One
    /// atomic load in a log that never had damage.
    pub fn bad_ranges(&self) -> Vec<BadRange> {
        self.ranges_of(|segment| segment.bad().all())
    }

    /// The damaged range that reaches the log end, if there is one.
    pub fn damaged_tail(&self) -> Option<BadRange> {
        self.bad_ranges().into_iter().find(|range| range.next_good >= self.log_end())
    }

    /// The damaged ranges that reads, scrubs and compaction have found since the last call.
    pub fn take_new_bad_ranges(&self) -> Vec<BadRange> {
        self.ranges_of(|segment| segment.bad().take_unreported())
    }

    /// The damaged ranges whose batches the state of the producers lacks. Until they are repaired,
    /// the log may refuse a valid sequence or accept a duplicate. One atomic load in a log that
    /// never had damage.
    pub fn skipped_damage(&self) -> Vec<BadRange> {
        let mut ranges = self.bad_ranges();
        ranges.retain(|range| self.shared.skipped.has_mark_in(*range));
        ranges
    }

    /// The end of the last range that a batch marked as lost when the log was opened.
    pub fn recovered_lost_end(&self) -> Option<Offset> {
        self.shared.recovered_lost_end.get().copied()
    }

    /// The missing records at the start of a log whose folder had no file that records the log
    /// start (`StartMark`). Releases up to 0.3.0 deleted segments before they stored the log start,
    /// so these records may be deleted or lost. They count as damaged until the leader has decided.
    pub fn unexplained_gap(&self) -> Option<BadRange> {
        if !self.shared.has_unexplained_gap.load(Ordering::Acquire) {
            return None;
        }
        let segments = self.segments();
        // A repair replaces the empty segment.
        segments.get(0).filter(|first| first.visible() == 0)?.bad().containing(self.local_start())
    }

    /// The batches that are unreadable only because their leader epoch is disputed. Meanwhile the
    /// table of epochs must not decide which records a replica keeps.
    pub fn disputed_batches(&self) -> Vec<BatchHeader> {
        let with_damage = |range: BadRange| {
            let disputed = self.segment_of(range.from)?.bad().disputed();
            disputed.into_iter().find(|batch| batch.base_offset == range.from)
        };
        self.bad_ranges().into_iter().filter_map(with_damage).collect()
    }

    fn ranges_of(&self, ranges: impl Fn(&Segment) -> Vec<BadRange>) -> Vec<BadRange> {
        let mut found = Vec::new();
        if !self.shared.partition_dir.has_had_damage.load(Ordering::Acquire) {
            return found;
        }
        let log_start = self.local_start();
        let log_end = self.log_end();
        let segments = self.segments();
        for (place, segment) in segments.as_slice().iter().enumerate() {
            let end_offset = segments.end_of(place, log_end);
            let is_in_log =
                |range: &BadRange| range.next_good > log_start && range.from < end_offset;
            found.extend(ranges(segment).into_iter().filter(is_in_log));
        }
        found
    }

    /// Has reads verify the records that were appended or verified before the previous call, and
    /// frees large aborted indexes. Call it at regular intervals.
    pub fn expire_freshness(&self) {
        let segments = self.segments();
        for segment in segments.as_slice() {
            segment.expire_freshness();
        }
        for closed in segments.as_slice().iter().rev().skip(1) {
            closed.aborted().unload();
        }
    }

    /// Frees the memory of the batches that were appended before the previous call. Call it at
    /// regular intervals.
    pub fn expire_recent_batches(&self) {
        self.shared.recent.expire();
    }

    pub(crate) fn segments(&self) -> Guard<Arc<Segments>> {
        self.shared.segments.load()
    }

    pub(crate) fn segment_of(&self, offset: Offset) -> Option<Arc<Segment>> {
        let segments = self.segments();
        segments.get(segments.place_of(offset)?).cloned()
    }

    /// Prepares what the writer has requested: see
    /// [`Log::wants_preparation`](crate::Log::wants_preparation). Errors are left to the append
    /// that needs the blocks or the file. Waits for the disk.
    pub fn prepare(&self) {
        let preallocation = &self.shared.preallocation;
        let Some(request) = preallocation.take_request() else { return };
        if let Some(end) = request.reserve_end {
            let growth = end.saturating_sub(request.segment.reserved_end());
            // Without enough space, the append decides what happens.
            if self.shared.dir.take_free_bytes(growth) {
                drop(request.segment.reserve(end));
            }
        }
        if let Some(map_bytes) = request.next_map_bytes {
            drop(preallocation.create_next(|| self.create_next(map_bytes, request.reserves)));
        }
    }

    /// Creates the next segment's file; `None` while the directory accepts no writes.
    fn create_next(&self, map_bytes: u64, reserves: bool) -> io::Result<Option<PreparedFile>> {
        // As before any other change of a folder, the clean mark has to be removed first.
        if self.shared.dir.before_write().is_err() {
            return Ok(None);
        }
        let partition_dir = &self.shared.partition_dir;
        let path = partition_dir.path.join(NEXT_SEGMENT_FILE);
        if partition_dir.fs.exists(&path) {
            // Left by an attempt that failed half-way.
            partition_dir.fs.remove(&path)?;
        }
        let bytes = usize::try_from(map_bytes).map_err(io::Error::other)?;
        let slot = partition_dir.files.create(&partition_dir.fs, path, bytes)?;
        let mut reserved = 0;
        if reserves && slot.file()?.preallocate(RESERVE_FIRST_BYTES).is_ok() {
            reserved = RESERVE_FIRST_BYTES;
        }
        // The file has no bytes to sync, and a quiet log may not need it for days.
        slot.unpin();
        Ok(Some(PreparedFile { slot, reserved }))
    }
}
