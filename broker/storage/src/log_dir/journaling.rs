//! The life of a directory's journal: its creation, its growth, its replay at a start, and its
//! removal.
//!
//! ```text
//!     creation:  first file .... files.checkpoint .... journal.checkpoint
//!                .... meta.properties version 2 .... first frame
//!     removal:   all segments synced .... meta.properties version 1 .... files removed
//! ```
//!
//! A *lost frame* is a [frame](crate::journal) that was synced but cannot be read, so logs may lack
//! acknowledged records; the directory remembers that until the controller has a report of those
//! logs.
//!
//! Invariant: a start replays the journal exactly while `meta.properties` has version 2.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use thalweg_protocol::{Offset, TopicPartition};
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};

use super::error::OpenDirError;
use super::identity::Properties;
use super::last_stop::LastStop;
use super::open::LogDir;
use super::points::RecoveryMark;
use crate::fs::{FileSystem, is_full};
use crate::journal::{
    JOURNAL_CHECKPOINT_FILE, JOURNAL_FORMAT, Journal, JournalCheckpoint, JournalLimits,
    JournalMark, JournalReport, JournalUsage, JournalWork, RunJobs, WriteBack, replay, scan,
};
use crate::state::checkpoint::CheckpointError;
use crate::state::{EPOCH_FILE, FileKind, FileName};

/// The journal grows only while this many times its size is free for records.
const FREE_SPACE_FACTOR: u64 = 8;

impl LogDir {
    /// Whether the directory at `path` has a journal according to `meta.properties`, but no
    /// checkpoint of it. Changes no file.
    pub fn lacks_journal_checkpoint(fs: &dyn FileSystem, path: &Path) -> bool {
        let has_journal = || matches!(Properties::load(fs, path), Ok(Some(it)) if it.has_journal);
        let is_missing = has_journal() && !fs.exists(&path.join(JOURNAL_CHECKPOINT_FILE));
        // A running broker may have removed its journal meanwhile.
        is_missing && has_journal()
    }

    pub(crate) const fn journal(&self) -> &Journal {
        &self.journal
    }

    /// Lets [`maintain_journal`](Self::maintain_journal) create a journal.
    pub fn allow_journal(&self, limits: JournalLimits) {
        self.journal.set_limits(limits);
    }

    pub fn journal_usage(&self) -> JournalUsage {
        self.journal.usage()
    }

    /// The findings of the replay at the start; `None` if there was no journal.
    pub const fn journal_report(&self) -> Option<&JournalReport> {
        self.journal_report.as_ref()
    }

    /// Whether any log may lack its last synced records, because both a frame and the page cache
    /// were lost. Stays true across restarts, until [`forget_lost_frame`](Self::forget_lost_frame).
    pub fn has_lost_frame(&self) -> bool {
        self.properties.locked().has_lost_frame
    }

    /// Whether this log may lack records because of a lost frame, and the controller does not know.
    pub fn has_lost_frame_of(&self, partition: TopicPartition) -> bool {
        self.has_lost_frame() || self.lost_frames.get(partition).is_some()
    }

    /// Call this once the controller has the report of this start's logs. The lost frame is
    /// remembered only for the logs in `unreported`. A failure changes the directory's state.
    pub fn forget_lost_frame(&self, unreported: impl FnOnce() -> Vec<TopicPartition>) {
        if self.is_offline() || !(self.has_lost_frame() || self.lost_frames.needs_update()) {
            return;
        }
        let mut kept = unreported();
        kept.retain(|partition| self.has_lost_frame_of(*partition));
        if self.lost_frames.replace(self, &kept).is_ok() && self.has_lost_frame() {
            drop(self.change_properties(|stored| Properties { has_lost_frame: false, ..stored }));
        }
    }

    pub fn journal_work(&self) -> JournalWork {
        if self.is_offline() { JournalWork::default() } else { self.journal.work() }
    }

    /// The logs to sync in place next, so that the oldest file of the journal can be reused.
    pub fn write_backs(&self, count_max: usize) -> Vec<WriteBack> {
        self.journal.write_backs(count_max)
    }

    /// Frees files of the journal, or creates a file. Returns false if neither was needed or
    /// possible; a failure changes the directory's state. Blocks on the disk. Call this from one
    /// thread.
    pub fn maintain_journal(&self) -> bool {
        let affordable = self.space.bytes_left() / FREE_SPACE_FACTOR;
        self.journal.set_affordable(affordable);
        if self.journal.is_checkpoint_due() {
            return self.store_journal_checkpoint().is_ok();
        }
        let has_space = |bytes| {
            self.refusal().is_none()
                && self.journal.usage().size_bytes + bytes <= affordable
                && self.take_free_bytes(bytes)
        };
        let mut is_created = false;
        let announce = || {
            is_created = true;
            self.announce_journal()
        };
        let grown = self.journal.grow(has_space, announce);
        grown.unwrap_or_else(|error| {
            // A checkpoint that has failed has changed the state already.
            if !is_created {
                self.failed("cannot create a file of the journal", &error);
            }
            false
        })
    }

    /// Lets the journal's frames grow older. A frame is due for its erasure at most six ticks after
    /// it was written, not counting its wait for the write-back.
    pub fn tick_journal(&self) {
        self.journal.tick();
    }

    /// The end of the frames that have bytes of this partition now.
    pub fn journal_mark(&self, partition: TopicPartition) -> JournalMark {
        self.journal.mark(partition)
    }

    /// Makes the frames below `mark` due for their erasure at any age. Returns whether they are
    /// gone; call it again until then. Waits for a frame in flight.
    pub fn erase_journal_below(&self, mark: JournalMark) -> bool {
        self.journal.erase_below(mark)
    }

    /// Erases the old frames of one file, whose records may be deleted from their logs. Returns
    /// false if none are due; a failure changes the directory's state. Blocks on the disk. Call
    /// this from one thread.
    pub fn erase_old_frames(&self) -> bool {
        if self.is_offline() {
            return false;
        }
        self.journal.erase().unwrap_or_else(|error| {
            self.failed("cannot erase old frames of the journal", &error);
            false
        })
    }

    /// Makes the next start replay the journal.
    fn announce_journal(&self) -> io::Result<()> {
        if self.has_journal() {
            return Ok(());
        }
        // This also syncs the name of the journal's folder.
        self.store_journal_checkpoint().map_err(io::Error::other)?;
        self.set_has_journal(true).map_err(io::Error::other)
    }

    fn has_journal(&self) -> bool {
        self.properties.locked().has_journal
    }

    fn set_has_journal(&self, has_journal: bool) -> Result<(), OpenDirError> {
        self.change_properties(|properties| Properties { has_journal, ..properties })
    }

    fn store_journal_checkpoint(&self) -> Result<(), CheckpointError> {
        let file = self.path.join(JOURNAL_CHECKPOINT_FILE);
        self.journal.checkpoint(|content| self.write_checkpoint(&file, &JOURNAL_FORMAT, content))
    }

    /// Durably excludes the partitions' entries from a replay. Their logs must be withdrawn, or
    /// deleted.
    pub(crate) fn void_journal_entries(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<(), CheckpointError> {
        if planted(Defect::KeepJournalEntries) {
            return Ok(());
        }
        if self.journal.void(partitions) { self.store_journal_checkpoint() } else { Ok(()) }
    }

    /// Removes the journal for a clean stop, after all logs were closed.
    pub(super) fn close_journal(&self) -> Result<(), CheckpointError> {
        let failed = |source| {
            let file = self.path.join(JOURNAL_CHECKPOINT_FILE);
            CheckpointError::Io { file, action: "remove", source }
        };
        if !self.journal.close() {
            return Err(failed(io::Error::other("a log that was not closed needs the journal")));
        }
        if self.has_journal() {
            self.set_has_journal(false).map_err(|error| failed(io::Error::other(error)))?;
        }
        self.journal.files().remove();
        Ok(())
    }

    /// Replays and removes the journal that the previous process has left.
    pub(super) fn replay_journal(
        &self,
        run_jobs: RunJobs<'_>,
    ) -> Result<Option<JournalReport>, OpenDirError> {
        let files = self.journal.files();
        if !self.has_journal() {
            files.remove();
            return Ok(None);
        }
        let failed = |source| OpenDirError::Journal { dir: self.path.clone(), source };
        let checkpoint =
            JournalCheckpoint::load(&*self.fs, &self.path).map_err(|error| match error {
                CheckpointError::Damaged { file, damage } => {
                    OpenDirError::JournalCheckpoint { file, damage }
                }
                CheckpointError::Io { source, .. } => failed(source),
            })?;
        let mut scan = scan(files, checkpoint.as_ref()).map_err(failed)?;
        let replayed = self.with_reserve(is_full, || replay(files, &mut scan, run_jobs));
        let ends = replayed.map_err(failed)?;
        let report = scan.into_report();
        let is_damaged = report.damage.is_some();
        let mut has_lost_frame = self.has_lost_frame();
        if is_damaged {
            has_lost_frame |= self.last_stop() == LastStop::Unclean;
            if self.last_stop() == LastStop::Killed {
                // After a failure here, the next start counts as unclean and reports the frame as
                // lost.
                has_lost_frame |= !self.sync_all_tails(run_jobs).map_err(failed)?;
            }
            self.keep_records_after_gaps(ends).map_err(failed)?;
        }
        // One write, so that the next start finds either the damage or its record.
        let replayed = |stored| Properties { has_journal: false, has_lost_frame, ..stored };
        self.change_properties(replayed).or_else(|error| {
            if !error.is_full() {
                return Err(error);
            }
            // The segments have all records, so a crash here costs no more than a false report of
            // damage.
            files.remove();
            self.change_properties(replayed)
        })?;
        if is_damaged {
            // The copy is only for administrators.
            drop(files.set_aside());
        }
        files.remove();
        Ok(Some(report))
    }

    /// After a kill, only the page cache has the records of a damaged frame, and their logs are
    /// unknown. Recovery syncs the records too late: once the journal is removed, a power failure
    /// would lose them without a trace.
    ///
    /// Returns whether all logs could be opened. An unreadable log must not take its directory
    /// offline.
    fn sync_all_tails(&self, run_jobs: RunJobs<'_>) -> io::Result<bool> {
        let folders: Vec<_> = self.folders()?.partitions.into_iter().collect();
        let all_are_synced = AtomicBool::new(true);
        run_jobs(folders.len(), &|index| {
            let (partition, folder) = &folders[index];
            let is_synced = self.sync_tail(*partition, folder).map_err(|error| {
                io::Error::new(error.kind(), format!("{}: {error}", folder.display()))
            })?;
            all_are_synced.fetch_and(is_synced, Ordering::Relaxed);
            Ok(())
        })?;
        Ok(all_are_synced.into_inner())
    }

    /// Syncs the segments that may have records at or above the recovery point. Returns whether
    /// they could be opened.
    fn sync_tail(&self, partition: TopicPartition, folder: &Path) -> io::Result<bool> {
        let Ok(paths) = self.fs.list(folder) else { return Ok(false) };
        let names = paths.iter().filter_map(|path| FileName::parse(path.file_name()?.to_str()?));
        let mut segments: Vec<_> =
            names.filter(|name| name.kind == FileKind::Log && !name.deleted).collect();
        segments.sort_unstable();
        for segment in segments.into_iter().rev() {
            let Ok(file) = self.fs.open(&segment.path(folder)) else { return Ok(false) };
            file.sync()?;
            if Some(segment.offset) <= self.recovery_point(partition) {
                break;
            }
        }
        Ok(true)
    }

    /// A lost frame may leave a gap in a segment. Above the recovery point, recovery would take the
    /// gap for a torn tail and truncate acknowledged records. Below it, the gap is quarantined, and
    /// repaired from other replicas.
    fn keep_records_after_gaps(
        &self,
        mut ends: BTreeMap<TopicPartition, Offset>,
    ) -> io::Result<()> {
        for (partition, end) in &mut ends {
            // A new recovery point outdates the synced end.
            *end = self.synced_end(*partition).max(*end);
        }
        ends.retain(|partition, end| self.recovery_point(*partition) < Some(*end));
        for partition in ends.keys() {
            // Recovery trusts this file below the recovery point. Without the file it reads the
            // epochs from the batches.
            let folder = self.folder(*partition);
            if self.fs.exists(&folder.join(EPOCH_FILE)) {
                self.fs.remove(&folder.join(EPOCH_FILE))?;
            }
            self.fs.sync_folder(&folder)?;
        }
        let mark = |(partition, end)| RecoveryMark { partition, synced_end: end, log_end: end };
        self.write_recovery_points(|| ends.into_iter().map(mark)).map_err(io::Error::other)
    }
}
