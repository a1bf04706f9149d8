//! The checkpoints that a log directory has of its partitions and of the metadata, and the mark of
//! a clean stop.
//!
//! Each kind of value has one file, with a *row* for each partition or segment (`points.rs`). Below
//! its *recovery point* a log is synced in its own files. Its *synced end* may be higher, because
//! it includes the records that are durable only in the journal.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;

use thalweg_protocol::{Offset, TimestampMs, TopicPartition};
use thalweg_safeguards::MutexExt;

use super::error::{DirRefusal, OpenDirError};
use super::last_stop::{CLEAN_FILE, CLEAN_FORMAT};
use super::metadata_witness::{
    SYNCED_METADATA_FILE, SYNCED_METADATA_FORMAT, SyncedMetadata, create_lost_file,
};
use super::open::LogDir;
use super::points::{CheckpointWriter, LoweredPoints, RecoveryMark, SegmentAppend};
use super::state::{MARKED, OFFLINE};
use crate::fs::is_full;
use crate::state::AppendTime;
use crate::state::checkpoint::{self, CheckpointError, CheckpointFormat};

/// Keeps the file of append times readable. Some 7,000 logs that are busy for a week reach it.
const APPEND_TIMES_MAX: usize = 1_000_000;

impl LogDir {
    /// Has the next checkpoint visit this log.
    pub fn add_changed_log(&self, partition: TopicPartition) {
        self.changed_logs.locked().insert(partition);
    }

    /// Takes the logs whose offsets may differ from their rows.
    pub fn take_changed_logs(&self) -> BTreeSet<TopicPartition> {
        std::mem::take(&mut *self.changed_logs.locked())
    }

    /// Everything below this offset was synced when the checkpoint was written; `None` for an
    /// unknown partition.
    pub fn recovery_point(&self, partition: TopicPartition) -> Option<Offset> {
        self.recovery_points.get(partition).map(Offset::new)
    }

    /// Everything below this offset was synced, in the log's own files or in the journal. At least
    /// the recovery point.
    pub fn synced_end(&self, partition: TopicPartition) -> Offset {
        let recovery_point = self.recovery_point(partition).unwrap_or(Offset::ZERO);
        // Releases that ignore this file move the recovery point when they use the log, which
        // outdates the row.
        let row = self.synced_ends.of(partition).into_iter().find(|row| row.0 == recovery_point);
        row.map_or(recovery_point, |(_, end)| recovery_point.max(Offset::new(end)))
    }

    /// Writes the synced ends that lie above the stored recovery points, durably if they changed.
    /// So a start notices records that the journal has lost. As for the recovery points, `ends`
    /// must read the current values while it is iterated.
    pub fn write_synced_ends(
        &self,
        ends: impl Iterator<Item = (TopicPartition, Offset)>,
    ) -> Result<(), CheckpointError> {
        let rows = ends.map(|(partition, end)| {
            let recovery_point = self.recovery_point(partition).unwrap_or(Offset::ZERO);
            (partition, (end > recovery_point).then_some((recovery_point, end.get())))
        });
        self.synced_ends.replace_partitions(self, rows)
    }

    /// The log start after the last deletion of records that was acknowledged.
    pub fn log_start(&self, partition: TopicPartition) -> Option<Offset> {
        self.log_starts.get(partition).map(Offset::new)
    }

    /// A high watermark that the partition had reached.
    pub fn high_watermark(&self, partition: TopicPartition) -> Option<Offset> {
        self.high_watermarks.get(partition).map(Offset::new)
    }

    /// The time of the last append to each segment, oldest segment first.
    pub fn last_appends(&self, partition: TopicPartition) -> Vec<SegmentAppend> {
        let rows = self.last_appends.of(partition).into_iter();
        rows.map(|(base_offset, ms)| SegmentAppend {
            base_offset,
            last_append: TimestampMs::new(ms),
        })
        .collect()
    }

    /// Writes the recovery points durably if they changed. `collect` runs under the checkpoint's
    /// lock and must read the current synced ends. A truncation first lowers the synced end and
    /// then calls [`lower_points`](Self::lower_points), so it is never reverted.
    pub fn write_recovery_points<I>(
        &self,
        collect: impl FnOnce() -> I,
    ) -> Result<(), CheckpointError>
    where
        I: IntoIterator<Item = RecoveryMark>,
    {
        self.recovery_points.update(self, || {
            collect().into_iter().map(|mark| (mark.partition, mark.recovery_point().get()))
        })
    }

    /// Lowers the checkpoints of logs that are about to be truncated, durably, with one write of
    /// each file. Voids their entries in the journal, from which they must be withdrawn.
    pub fn lower_points(&self, lowered: &[LoweredPoints]) -> Result<(), CheckpointError> {
        let partitions: Vec<_> = lowered.iter().map(|it| it.partition).collect();
        self.void_journal_entries(&partitions)?;
        self.synced_ends.forget(Some(self), &partitions)?;
        let recovery_points =
            lowered.iter().map(|points| (points.partition, points.recovery_point));
        self.append_times.remove_above(self, recovery_points.clone())?;
        self.recovery_points.lower(self, recovery_points)?;
        let log_starts = lowered.iter().map(|points| (points.partition, points.log_start));
        self.log_starts.lower(self, log_starts)
    }

    /// Writes log starts durably. Call this before a deletion of records is acknowledged.
    pub fn write_log_starts(
        &self,
        starts: impl IntoIterator<Item = (TopicPartition, Offset)>,
    ) -> Result<(), CheckpointError> {
        let rows = starts.into_iter().map(|(partition, offset)| (partition, offset.get()));
        self.log_starts.update(self, || rows)
    }

    /// Writes high watermarks if they changed.
    pub fn write_high_watermarks(
        &self,
        marks: impl IntoIterator<Item = (TopicPartition, Offset)>,
    ) -> Result<(), CheckpointError> {
        let rows = marks.into_iter().map(|(partition, offset)| (partition, offset.get()));
        self.high_watermarks.update(self, || rows)
    }

    /// Lowers high watermarks durably, before their logs are truncated.
    pub fn lower_high_watermarks(
        &self,
        marks: impl IntoIterator<Item = (TopicPartition, Offset)>,
    ) -> Result<(), CheckpointError> {
        self.high_watermarks.lower(self, marks)
    }

    /// Writes the times of last appends if they changed. The given values replace all values of a
    /// partition.
    pub fn write_last_appends(
        &self,
        appends: impl IntoIterator<Item = (TopicPartition, Vec<SegmentAppend>)>,
    ) -> Result<(), CheckpointError> {
        let row = |append: SegmentAppend| (append.base_offset, append.last_append.get());
        let rows =
            appends.into_iter().map(|(partition, all)| (partition, all.into_iter().map(row)));
        self.last_appends.replace_partitions(self, rows)
    }

    /// The stored times of a log's appends, oldest first.
    pub fn append_times(&self, partition: TopicPartition) -> Vec<AppendTime> {
        let rows = self.append_times.of(partition).into_iter();
        rows.map(|(end, ms)| AppendTime { end, time: TimestampMs::new(ms) }).collect()
    }

    /// Writes the times of appends if they changed. Each of the directory's `logs` keeps its newest
    /// times, up to an equal share of the file. As for the recovery points, `times` must read the
    /// current values while it is iterated.
    pub fn write_append_times(
        &self,
        logs: usize,
        times: impl IntoIterator<Item = (TopicPartition, Vec<AppendTime>)>,
    ) -> Result<(), CheckpointError> {
        let share = APPEND_TIMES_MAX / logs.max(1);
        let rows = times.into_iter().map(|(partition, entries)| {
            let newest = entries.into_iter().rev().take(share);
            (partition, newest.map(|entry| (entry.end, entry.time.get())))
        });
        self.append_times.replace_partitions(self, rows)
    }

    /// The metadata that the broker had synced at the last checkpoint; `None` if that is unknown.
    pub fn synced_metadata(&self) -> Option<SyncedMetadata> {
        *self.metadata.synced.locked()
    }

    /// Stores durably how far the metadata is synced, if that has changed.
    pub fn write_synced_metadata(&self, synced: SyncedMetadata) -> Result<(), CheckpointError> {
        let mut stored = self.metadata.synced.locked();
        if *stored != Some(synced) {
            let file = self.path.join(SYNCED_METADATA_FILE);
            self.write_checkpoint(&file, &SYNCED_METADATA_FORMAT, &synced.encode())?;
            *stored = Some(synced);
        }
        Ok(())
    }

    /// Whether the metadata has lost changes, and no operator has confirmed the settings since.
    pub fn has_lost_metadata(&self) -> bool {
        self.metadata.is_lost.load(Ordering::Acquire)
    }

    /// Stores durably that the metadata has lost changes. Call this before the metadata gets new
    /// entries.
    pub fn mark_lost_metadata(&self) -> Result<(), OpenDirError> {
        let created = self.with_reserve(is_full, || create_lost_file(&*self.fs, &self.path));
        created.map_err(|source| OpenDirError::Unusable {
            dir: self.path.clone(),
            action: "record that the metadata has lost changes",
            source,
        })?;
        self.metadata.is_lost.store(true, Ordering::Release);
        Ok(())
    }

    /// Removes partitions from all checkpoints, with one write of each file. Values that a new
    /// partition of the same name must not inherit are removed durably.
    pub fn forget_points(&self, partitions: &[TopicPartition]) -> Result<(), CheckpointError> {
        self.void_journal_entries(partitions)?;
        self.synced_ends.forget(Some(self), partitions)?;
        self.recovery_points.forget(Some(self), partitions)?;
        self.log_starts.forget(Some(self), partitions)?;
        self.high_watermarks.forget(Some(self), partitions)?;
        self.lost_frames.forget(Some(self), partitions)?;
        self.append_times.forget(None, partitions)?;
        self.last_appends.forget(None, partitions)
    }

    /// Writes a checkpoint of this directory. On a full disk, uses the reserve. Any other error
    /// takes the directory offline, because a failed sync is never retried.
    pub fn write_checkpoint(
        &self,
        file: &Path,
        format: &CheckpointFormat,
        content: &[u8],
    ) -> Result<(), CheckpointError> {
        if self.gate.closed() & OFFLINE != 0 {
            let source = io::Error::other("the log directory is offline");
            return Err(CheckpointError::Io { file: file.to_owned(), action: "write", source });
        }
        let write = || {
            let written = checkpoint::write(&*self.fs, file, format, content);
            if written.as_ref().is_err_and(CheckpointError::is_full) {
                self.set_full(0);
            }
            written
        };
        let result = self.with_reserve(CheckpointError::is_full, write);
        if let Err(CheckpointError::Io { source, .. }) = &result {
            self.failed(&format!("{}: cannot write it", file.display()), source);
        }
        result
    }

    pub(super) fn remove_clean_mark(&self) -> Result<(), DirRefusal> {
        let _held = self.mark.locked();
        if self.gate.closed() & MARKED == 0 {
            return Ok(());
        }
        let file = self.path.join(CLEAN_FILE);
        let removed = match self.fs.remove(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        };
        if let Err(error) = removed.and_then(|()| self.fs.sync_folder(&self.path)) {
            self.fail(&format!("cannot remove the clean mark: {error}"));
        }
        self.gate.open_mark();
        self.refusal_of(OFFLINE).map_or(Ok(()), Err)
    }

    /// Removes the journal, and writes the mark of a clean stop durably. Before this, every log
    /// must be closed and synced and every checkpoint written; afterwards nothing may be written. A
    /// directory that is offline gets no mark.
    pub fn close_clean(&self) -> Result<(), CheckpointError> {
        if self.gate.closed() & OFFLINE != 0 {
            return Ok(());
        }
        self.close_journal()?;
        for points in [
            &self.recovery_points,
            &self.synced_ends,
            &self.high_watermarks,
            &self.last_appends,
            &self.append_times,
        ] {
            // The amended file is valid, too, so a full disk does not prevent the mark.
            points
                .consolidate(self)
                .or_else(|error| if error.is_full() { Ok(()) } else { Err(error) })?;
        }
        let _held = self.mark.locked();
        self.write_checkpoint(
            &self.path.join(CLEAN_FILE),
            &CLEAN_FORMAT,
            self.directory_id().as_bytes(),
        )?;
        self.gate.close_mark();
        Ok(())
    }
}

impl CheckpointWriter for LogDir {
    fn replace(
        &self,
        file: &Path,
        format: &CheckpointFormat,
        content: &[u8],
    ) -> Result<(), CheckpointError> {
        self.write_checkpoint(file, format, content)
    }

    fn append(&self, file: &Path, length: u64, bytes: &[u8]) -> bool {
        if self.is_offline() || self.is_replaying {
            return false;
        }
        // A file that was removed or shortened meanwhile is written again from memory.
        let Ok(opened) = self.fs.open(file) else { return false };
        if opened.length().ok() != Some(length) {
            return false;
        }
        let appended = opened.write_at(length, &[bytes]).and_then(|()| opened.sync());
        if let Err(error) = &appended {
            self.failed(&format!("{}: cannot write it", file.display()), error);
        }
        appended.is_ok()
    }
}
