//! The checkpoints that a log directory has of its partitions, and the mark of a clean stop.

use std::io;
use std::path::Path;

use thalweg_foundation::MutexExt;
use thalweg_protocol::{Offset, TimestampMs, TopicPartition};

use super::clean_mark::{CLEAN_FILE, CLEAN_FORMAT};
use super::error::DirRefusal;
use super::open::LogDir;
use super::points::{LoweredPoints, RecoveryMark, SegmentAppend};
use super::state::{MARKED, OFFLINE};
use crate::state::checkpoint::{self, CheckpointError, CheckpointFormat};

impl LogDir {
    /// Everything below this offset was synced when the checkpoint was written; `None` for an unknown partition.
    pub fn recovery_point(&self, partition: TopicPartition) -> Option<Offset> {
        self.recovery_points.get(partition).map(Offset::new)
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

    /// Writes the recovery points durably if they changed. `collect` runs under the checkpoint's lock and must read the
    /// current synced ends. A truncation first lowers the synced end and then calls
    /// [`lower_points`](Self::lower_points), so it is never reverted.
    pub fn write_recovery_points<I>(
        &self,
        collect: impl FnOnce() -> I,
    ) -> Result<(), CheckpointError>
    where
        I: IntoIterator<Item = RecoveryMark>,
    {
        self.recovery_points.update(&self.writer(), || {
            collect().into_iter().map(|mark| (mark.partition, mark.recovery_point().get()))
        })
    }

    /// Lowers the checkpoints of logs that are about to be truncated, durably, with one write of each file. Voids their
    /// entries in the journal, from which they must be withdrawn.
    pub fn lower_points(&self, lowered: &[LoweredPoints]) -> Result<(), CheckpointError> {
        self.void_journal_entries(&lowered.iter().map(|it| it.partition).collect::<Vec<_>>())?;
        let recovery_points = lowered.iter().map(|it| (it.partition, it.recovery_point));
        self.recovery_points.lower(&self.writer(), recovery_points)?;
        let log_starts = lowered.iter().map(|it| (it.partition, it.log_start));
        self.log_starts.lower(&self.writer(), log_starts)
    }

    /// Writes log starts durably. Call this before a deletion of records is acknowledged.
    pub fn write_log_starts(
        &self,
        starts: impl IntoIterator<Item = (TopicPartition, Offset)>,
    ) -> Result<(), CheckpointError> {
        let rows = starts.into_iter().map(|(partition, offset)| (partition, offset.get()));
        self.log_starts.update(&self.writer(), || rows)
    }

    /// Writes high watermarks if they changed.
    pub fn write_high_watermarks(
        &self,
        marks: impl IntoIterator<Item = (TopicPartition, Offset)>,
    ) -> Result<(), CheckpointError> {
        let rows = marks.into_iter().map(|(partition, offset)| (partition, offset.get()));
        self.high_watermarks.update(&self.writer(), || rows)
    }

    /// Lowers high watermarks durably, before their logs are truncated.
    pub fn lower_high_watermarks(
        &self,
        marks: impl IntoIterator<Item = (TopicPartition, Offset)>,
    ) -> Result<(), CheckpointError> {
        self.high_watermarks.lower(&self.writer(), marks)
    }

    /// Writes the times of last appends if they changed. The given values replace all values of a partition.
    pub fn write_last_appends(
        &self,
        appends: impl IntoIterator<Item = (TopicPartition, Vec<SegmentAppend>)>,
    ) -> Result<(), CheckpointError> {
        self.last_appends.update_segments(&self.writer(), appends)
    }

    /// Removes partitions from all checkpoints, with one write of each file. Values that a new partition of the same name must
    /// not inherit are removed durably.
    pub fn forget_points(&self, partitions: &[TopicPartition]) -> Result<(), CheckpointError> {
        self.void_journal_entries(partitions)?;
        let write = self.writer();
        self.recovery_points.forget(Some(&write), partitions)?;
        self.log_starts.forget(Some(&write), partitions)?;
        self.high_watermarks.forget(Some(&write), partitions)?;
        self.lost_frames.forget(Some(&write), partitions)?;
        self.last_appends.forget(None, partitions)
    }

    pub(super) fn writer(
        &self,
    ) -> impl Fn(&Path, &CheckpointFormat, &[u8]) -> Result<(), CheckpointError> {
        |file, format, content| self.write_checkpoint(file, format, content)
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

    /// Removes the journal, and writes the mark of a clean stop durably. Before this, every log must be closed and synced and
    /// every checkpoint written; afterwards nothing may be written. A directory that is offline gets no mark.
    pub fn close_clean(&self) -> Result<(), CheckpointError> {
        if self.gate.closed() & OFFLINE != 0 {
            return Ok(());
        }
        self.close_journal()?;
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
