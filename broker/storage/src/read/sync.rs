//! Syncing a log in place, in its own files, and publishing the synced end and the recovery point.
//!
//! Owns the order: load the log end, sync the segments, the folder and the epochs, then publish
//! that log end as the synced end. Never retries a failed sync, because the page cache may have
//! dropped the unwritten data.
//!
//! Invariant: everything below the synced end is on stable storage, including the names of its
//! files.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_foundation::MutexExt;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::Offset;

use super::reader::LogReader;
use crate::fs::is_full;
use crate::segment::Segment;
use crate::state::{EPOCH_FILE, checkpoint};

impl LogReader {
    /// Syncs everything that was appended before the call. Returns the log end at that time, or
    /// less if the log was truncated meanwhile. Can be called from any thread; concurrent calls run
    /// one after the other.
    ///
    /// After an error nothing is published, and the directory is offline.
    pub fn sync(&self) -> io::Result<Offset> {
        let shared = &self.shared;
        // Guards no value, so poisoning can be ignored.
        let _one_at_a_time = shared.syncing.locked();
        self.check_online()?;
        let covered = shared.dir.journal().next_frame();
        // Load the end before the list, so that the list contains every segment below this end.
        let pending = shared.ends.begin_sync();
        let synced = self.sync_files().and_then(|()| self.sync_folder());
        synced.and_then(|()| self.save_epochs()).inspect_err(|error| {
            shared
                .dir
                .fail(&format!("cannot sync {}: {error}", shared.partition_dir.path.display()));
        })?;
        // If another operation has failed meanwhile, the result of this sync cannot be trusted.
        self.check_online()?;
        shared.dir.journal().synced_in_place(&**shared, covered);
        if planted(Defect::PublishEndAfterSync) {
            return Ok(shared.ends.finish_sync(shared.ends.begin_sync()));
        }
        let synced_end = shared.ends.finish_sync(pending);
        self.note_change();
        self.save_due_checksums();
        Ok(synced_end)
    }

    /// Syncs only these segments, and publishes nothing. After an error the directory is offline.
    pub(crate) fn sync_segments(&self, segments: &[Arc<Segment>]) -> io::Result<()> {
        segments.iter().filter(|segment| segment.is_dirty()).try_for_each(|segment| {
            let _one_at_a_time = self.shared.syncing.locked();
            self.check_online()?;
            segment.sync().inspect_err(|error| {
                self.dir().fail(&format!("cannot sync {}: {error}", segment.log_path().display()));
            })
        })
    }

    /// Makes the epochs below `end` independent of their batches, which are about to be deleted.
    /// After an error the directory is offline.
    pub(crate) fn save_epochs_below(&self, end: Offset) -> io::Result<()> {
        if planted(Defect::DeleteBeforeEpochs) {
            return Ok(());
        }
        if end <= self.recovery_point() {
            return Ok(());
        }
        self.check_online()?;
        self.save_epochs().inspect_err(|error| {
            self.dir()
                .fail(&format!("cannot save the epochs in {}: {error}", self.folder().display()));
        })
    }

    fn check_online(&self) -> io::Result<()> {
        if planted(Defect::RetryFailedSync) {
            return Ok(());
        }
        let offline = || io::Error::other("the log directory is offline");
        if self.dir().is_offline() { Err(offline()) } else { Ok(()) }
    }

    fn sync_files(&self) -> io::Result<()> {
        let segments = self.shared.segments.load_full();
        let mut segments = segments.as_slice();
        if planted(Defect::RollPassesSyncedEndEarly) {
            segments = segments.last().map_or(segments, std::slice::from_ref);
        }
        for segment in segments.iter().filter(|segment| segment.is_dirty()) {
            if planted(Defect::SkipSync) {
                segment.mark_synced(segment.visible());
                continue;
            }
            match segment.sync() {
                // Deleted meanwhile, so its data is not needed any more.
                Err(_) if segment.is_retired() => {}
                other => other?,
            }
        }
        Ok(())
    }

    fn sync_folder(&self) -> io::Result<()> {
        if planted(Defect::SkipFolderSync) {
            return Ok(());
        }
        let partition_dir = &self.shared.partition_dir;
        self.shared.folder_names.sync(|| partition_dir.fs.sync_folder(&partition_dir.path))
    }

    /// Writes the epochs durably if they changed. On a full disk the old file is removed instead:
    /// without a file, a restart reads the epochs from the batches, but it would trust an outdated
    /// file.
    pub(crate) fn save_epochs(&self) -> io::Result<()> {
        let shared = &self.shared;
        // Also waits for a write that another thread has begun. If that write fails, the flag is
        // set again.
        let _one_at_a_time = shared.saving_epochs.locked();
        if !shared.epochs_dirty.swap(false, Ordering::AcqRel) {
            return Ok(());
        }
        let partition_dir = &shared.partition_dir;
        let text = shared.epochs.load().encode();
        let path = partition_dir.path.join(EPOCH_FILE);
        match checkpoint::replace_file(&*partition_dir.fs, &path, text.as_bytes()) {
            Err(error) if is_full(&error) => {
                shared.epochs_dirty.store(true, Ordering::Release);
                shared.dir.failed(&format!("cannot write {}", path.display()), &error);
                match partition_dir.fs.remove(&path) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                    removed => {
                        removed.and_then(|()| partition_dir.fs.sync_folder(&partition_dir.path))
                    }
                }
            }
            other => other.inspect_err(|_| shared.epochs_dirty.store(true, Ordering::Release)),
        }
    }

    /// Whether this log keeps a file open for unsynced bytes, although such files exceed the limit
    /// of open files. Its writer has to sync it then.
    pub fn exceeds_open_files(&self) -> bool {
        self.dir().open_files().has_too_many_pinned()
            && self.shared.segments.load().as_slice().iter().rev().any(|segment| segment.is_dirty())
    }

    /// Whether a sync would have anything to do.
    pub fn is_dirty(&self) -> bool {
        self.recovery_point() < self.log_end()
            || self.shared.folder_names.are_dirty()
            || self.shared.epochs_dirty.load(Ordering::Acquire)
    }
}
