//! One partition's log: the sequence of its segments, and the only writer of its folder.
//!
//! ```text
//!     segment 40          | segment 47    | segment 53
//!     40 41 42 43 44 45 46|47 48 49 50 51 52|53 54 55 |
//!           ^ log start                 ^ synced end  ^ log end
//! ```
//!
//! Owns the folder, the active segment, the producers and the epochs. Never waits for a sync or
//! reads a clock. Callers pass in topic names and high watermarks where they are needed.
//!
//! Invariants: log start <= log end and synced end <= log end; records below the log end change
//! only by truncation; each published value becomes visible to readers after the data that it
//! describes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use thalweg_foundation::invariants::Violation;
use thalweg_foundation::{MutexExt, invariant};
use thalweg_protocol::{LeaderEpoch, Offset, ProducerId, TimestampMs, TopicPartition};

use super::active_segment::ActiveSegment;
use super::append_error::AppendError;
use super::append_times::AppendTimes;
use super::options::LogOptions;
use super::pending_split::PendingSplit;
use super::snapshot_list::SnapshotList;
use crate::error::LogError;
use crate::log_dir::SegmentAppend;
use crate::producer::{ProducerLimits, ProducerTable};
use crate::read::{LogReader, Shared};
use crate::segment::Segments;
use crate::state::{EpochTable, FileKind, FileName, StartMark};

/// Bytes appended between two producer snapshots. Also the limit for how much a restart after a
/// crash has to walk, header by header, to restore the producers.
const SNAPSHOT_BYTES: u64 = 64 * 1024 * 1024;

/// The log of one partition. The holder is its only writer; all others use a [`LogReader`].
#[derive(Debug)]
pub struct Log {
    pub(crate) shared: Arc<Shared>,
    pub(crate) options: LogOptions,
    pub(crate) active: ActiveSegment,
    pub(crate) producers: ProducerTable,
    pub(crate) snapshots: Mutex<SnapshotList>,
    /// Bytes appended since the last producer snapshot.
    pub(crate) since_snapshot: u64,
    /// False once the file system has refused to reserve blocks.
    pub(crate) can_preallocate: bool,
    /// Appends that had to reserve blocks or create a file themselves, because preparation came too
    /// late.
    pub(crate) unprepared_appends: u64,
    /// The identity of the segment that was active at the last costly check of the invariants.
    pub(crate) checked_segment: Option<u64>,
    pub(crate) append_times: AppendTimes,
    /// The last split of the oldest segment, until its file is shortened.
    pub(crate) split: Option<PendingSplit>,
    /// The mark in the folder, if there is one.
    pub(crate) start_mark: Option<StartMark>,
}

impl Log {
    /// A view for fetches, the flusher and timers. It stays valid as long as the log is open.
    pub fn reader(&self) -> LogReader {
        LogReader { shared: Arc::clone(&self.shared) }
    }

    pub fn partition(&self) -> TopicPartition {
        self.shared.partition
    }

    /// The first offset that can be read.
    pub fn local_start(&self) -> Offset {
        Offset::new(self.shared.log_start.load(Ordering::Acquire))
    }

    /// The offset after the last record.
    pub fn log_end(&self) -> Offset {
        self.shared.ends.log_end()
    }

    /// Replaces the settings, effective with the next append.
    pub fn set_options(&mut self, options: LogOptions) {
        self.options = options;
    }

    pub const fn producers(&self) -> &ProducerTable {
        &self.producers
    }

    /// Removes producers that have been idle for too long, and returns how many.
    pub fn expire_producers(&mut self, now: TimestampMs) -> usize {
        let limits = self.producer_limits();
        let expired = self.producers.expire(now, &limits);
        self.publish_discarded_producers();
        expired
    }

    /// The number of producers that have expired early since the last call, because of the limit.
    pub fn take_displaced_producers(&mut self) -> u64 {
        self.producers.take_displaced()
    }

    /// Adopts the leader's [`discarded_producers_end`](LogReader::discarded_producers_end).
    pub fn raise_discarded_producers_end(&mut self, to: ProducerId) {
        self.producers.raise_discarded_end(Some(to));
        self.publish_discarded_producers();
    }

    pub(crate) fn publish_discarded_producers(&self) {
        if let Some(end) = self.producers.discarded_end() {
            self.shared.discarded_producers_end.store(end.get(), Ordering::Release);
        }
    }

    /// The leader epochs of the log with their first offsets.
    pub fn epochs(&self) -> Arc<EpochTable> {
        self.shared.epochs.load_full()
    }

    /// The leader epoch of the last batch; `None` in an empty log.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.shared.epochs.load().latest()
    }

    /// The time of the last append to each segment, for the directory's checkpoint.
    pub fn segment_appends(&self) -> Vec<SegmentAppend> {
        let segments = self.shared.segments.load();
        let known = segments.as_slice().iter().map(|segment| SegmentAppend {
            base_offset: segment.base_offset(),
            last_append: segment.last_append(),
        });
        known.filter(|append| append.last_append != TimestampMs::NONE).collect()
    }

    /// Checks the invariants; the holder calls it after each change. Takes constant time, except
    /// that a debug build checks all epochs and producers once for each new active segment, which
    /// every roll and truncation creates.
    pub fn check_invariants(&mut self) -> Result<(), Violation> {
        if self.shared.dir.is_offline() {
            // A change may have failed half-way. Nothing more is written or acknowledged.
            return Ok(());
        }
        let log_start = self.local_start();
        let log_end = self.log_end();
        let recovery_point = self.shared.ends.recovery_point();
        let synced_end = self.shared.ends.synced_end();
        invariant!(log_start <= log_end, "log start <= log end", log_start, log_end);
        invariant!(synced_end <= log_end, "synced end <= log end", synced_end, log_end);
        invariant!(
            recovery_point <= synced_end,
            "recovery point <= synced end",
            recovery_point,
            synced_end
        );

        let segments = self.shared.segments.load();
        let active = &self.active.segment;
        let first_base = segments.get(0).map(|first| first.base_offset());
        let active_base = active.base_offset();
        let is_last = segments.active().is_some_and(|last| Arc::ptr_eq(last, active));
        invariant!(is_last, "the active segment is the last segment", active_base);
        let covers = first_base <= Some(log_start) && active_base <= log_end;
        invariant!(covers, "segments cover the log", first_base, active_base, log_start, log_end);
        let written = self.active.position;
        let visible = active.visible();
        invariant!(written == visible, "all appended bytes are visible", written, visible);

        let epochs = self.shared.epochs.load();
        let latest = epochs.entries().last();
        let is_within = latest.is_none_or(|latest| latest.start <= log_end);
        invariant!(is_within, "start of the last epoch <= log end", latest, log_end);

        let identity = Some(active.identity());
        if cfg!(debug_assertions)
            && std::mem::replace(&mut self.checked_segment, identity) != identity
        {
            for (old, new) in epochs.entries().iter().zip(epochs.entries().iter().skip(1)) {
                invariant!(old.epoch < new.epoch && old.start < new.start, "epochs rise", old, new);
            }
            let mut open: Vec<_> =
                self.producers.open_transactions().map(|it| it.first_offset).collect();
            open.sort_unstable();
            let published: Vec<_> =
                self.reader().open_transactions().iter().map(|it| it.first_offset).collect();
            invariant!(open == published, "open transactions are published", open, published);
            for producer in self.producers.ids() {
                let last = self.producers.batches(producer).and_then(|(_, batches)| batches.last());
                // Not the last offset: a start takes it from a header that the disk may have
                // damaged.
                let is_below = last.is_none_or(|last| last.base_offset() < log_end);
                invariant!(is_below, "batches of producers < log end", producer, last, log_end);
                let marker = self.producers.last_marker(producer).map(|marker| marker.offset);
                invariant!(marker < Some(log_end), "markers < log end", producer, marker, log_end);
            }
        }
        Ok(())
    }

    /// Closes the log for a clean stop: releases unused blocks, writes indexes and producers, and
    /// syncs everything. Afterwards the caller has to write the recovery point and then the clean
    /// mark, in this order.
    ///
    /// Writes nothing to a directory that is offline: after a failure, the state in memory may not
    /// match the files.
    pub fn close(mut self) -> Result<LogReader, LogError> {
        self.shared.dir.check_online()?;
        let path = self.active.segment.log_path();
        let shared = Arc::clone(&self.shared);
        let _exclusive = shared.exchange();
        self.active.finish().map_err(|error| self.failed("close", &path, error))?;
        self.shared.preallocation.close(|path| drop(self.shared.partition_dir.fs.remove(path)));
        if self.since_snapshot > 0 {
            self.snapshot_producers();
        }
        let reader = self.reader();
        let folder = self.shared.partition_dir.path.clone();
        reader.sync().map_err(|error| self.failed("sync", &folder, error))?;
        reader.save_checksums();
        for segment in self.shared.segments.load().as_slice() {
            segment.slot().close();
        }
        Ok(reader)
    }

    pub(crate) const fn producer_limits(&self) -> ProducerLimits {
        ProducerLimits {
            producers_max: self.options.producers_max,
            expiration_ms: self.options.producer_expiration_ms,
        }
    }

    /// Writes the state of the producers to a file named by the log end. If this fails, the next
    /// start only has to walk more of the log.
    pub(crate) fn snapshot_producers(&mut self) {
        let end = self.log_end();
        self.since_snapshot = 0;
        if self.producers.first_aborted().is_some() && self.active.position > 0 {
            // A start finds only the aborts after the snapshot in the batches.
            self.active.segment.save_aborts(end);
        }
        let path = self.path_of(end, FileKind::Snapshot);
        let fs = &*self.shared.partition_dir.fs;
        let bytes = self.producers.encode_tagged(self.shared.partition_dir.tag(end).get());
        drop(fs.remove(&path));
        let written = fs.create(&path).and_then(|file| file.write_at(0, &[&bytes]));
        if written.is_err() {
            drop(fs.remove(&path));
            self.snapshots.locked().remove(end);
        } else {
            self.snapshots.locked().insert(end);
        }
        self.remove_old_snapshots();
    }

    /// Writes a snapshot if enough was appended since the last one.
    pub(crate) fn snapshot_if_due(&mut self) {
        if self.since_snapshot >= SNAPSHOT_BYTES {
            self.snapshot_producers();
        }
    }

    pub(super) fn remove_old_snapshots(&self) {
        let segments = self.shared.segments.load();
        let begins_segment = |offset: Offset| {
            let segment = segments.place_of(offset).and_then(|place| segments.get(place));
            segment.is_some_and(|segment| segment.base_offset() == offset)
        };
        let old = self.snapshots.locked().take_old(begins_segment);
        for offset in old {
            // An old snapshot that stays does no harm.
            drop(self.shared.partition_dir.fs.remove(&self.path_of(offset, FileKind::Snapshot)));
        }
    }

    /// Removes the snapshots at the offsets that `picks` selects.
    pub(crate) fn remove_snapshots(&self, picks: impl Fn(Offset) -> bool) -> io::Result<()> {
        let mut picked =
            self.shared.snapshot_offsets()?.into_iter().filter(|offset| picks(*offset));
        let fs = &self.shared.partition_dir.fs;
        picked.try_for_each(|offset| {
            self.snapshots.locked().remove(offset);
            fs.remove(&self.path_of(offset, FileKind::Snapshot))
        })
    }

    pub(crate) fn path_of(&self, offset: Offset, kind: FileKind) -> PathBuf {
        FileName::new(offset, kind).path(&self.shared.partition_dir.path)
    }

    pub(crate) fn store_segments(&self, segments: Segments) {
        self.snapshots.locked().check_again();
        self.shared.segments.store(Arc::new(segments));
    }

    /// Reports a failed file operation to the directory: a full disk makes it read-only, any other
    /// error takes it offline.
    pub(crate) fn failed(&self, action: &'static str, path: &Path, error: io::Error) -> LogError {
        self.shared.dir.failed(&format!("cannot {action} {}", path.display()), &error);
        LogError::io(action, path, error)
    }

    /// As [`failed`](Self::failed), for an append.
    pub(crate) fn append_failed(
        &self,
        action: &'static str,
        path: PathBuf,
        error: &io::Error,
    ) -> AppendError {
        let at = self.log_end();
        if self.shared.dir.failed(&format!("cannot {action} {}", path.display()), error) {
            return AppendError::StorageFull { path, at };
        }
        AppendError::Offline { path, at, reason: error.to_string() }
    }

    /// Converts the error of a roll into the error of the append that needed it.
    pub(crate) fn as_append_error(&self, error: LogError) -> AppendError {
        let at = self.log_end();
        match error {
            LogError::StorageFull { path, .. } => AppendError::StorageFull { path, at },
            LogError::Refused(refusal) => AppendError::Refused(refusal),
            LogError::Io { path, source, .. } => {
                AppendError::Offline { path, at, reason: source.to_string() }
            }
            other => {
                let path = self.active.segment.log_path();
                AppendError::Offline { path, at, reason: other.to_string() }
            }
        }
    }
}
