//! The state that a log directory keeps of moves between the disks of its broker: the folders of
//! [future logs](crate::future), the partitions that an operator has ordered here, and its drain.
//!
//! A *draining* directory is being emptied for the removal of its disk.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use thalweg_protocol::TopicPartition;

use super::error::FolderError;
use super::open::{DRAINING_FILE, LogDir};
use crate::fs::is_full;
use crate::state::FolderName;
use crate::state::checkpoint::CheckpointError;

/// The empty file in a complete copy that has never taken a record.
pub(crate) const UNUSED_COPY_FILE: &str = "unused-copy";

impl LogDir {
    fn future_folder(&self, partition: TopicPartition) -> PathBuf {
        self.path().join(FolderName::future(partition).to_string())
    }

    /// Creates the empty folder of a future log.
    pub(crate) fn create_future(&self, partition: TopicPartition) -> Result<PathBuf, FolderError> {
        self.before_write()?;
        self.remove_future(partition)?;
        let folder = self.future_folder(partition);
        let created = self.fs().create_folder(&folder);
        created.map_err(|source| self.folder_failed(&folder, "create it", source))?;
        Ok(folder)
    }

    /// Gives a complete future log the name of a log in use, durably. A folder that an earlier
    /// replica has left under that name is set aside, because nothing is known of its records.
    pub(crate) fn rename_future(&self, partition: TopicPartition) -> Result<(), FolderError> {
        self.set_aside_stray(partition)?;
        let folder = self.folder(partition);
        self.rename_folder(&self.future_folder(partition), &folder, "give it its final name")
    }

    /// Deletes the folder of a future log, if there is one. This may take long.
    pub fn remove_future(&self, partition: TopicPartition) -> Result<(), FolderError> {
        let folder = self.future_folder(partition);
        if !self.fs().exists(&folder) {
            return Ok(());
        }
        self.before_delete()?;
        let removed = self.fs().remove_folder(&folder);
        removed.map_err(|source| FolderError::Io { folder, action: "delete its files", source })
    }

    /// Whether the partition's folder is a copy that has never taken a record.
    pub fn has_unused_copy(&self, partition: TopicPartition) -> bool {
        self.fs().exists(&self.folder(partition).join(UNUSED_COPY_FILE))
    }

    /// Removes the mark of an unused copy durably, if the folder has it. Call this before the log
    /// takes a record.
    pub fn mark_copy_used(&self, partition: TopicPartition) -> Result<(), FolderError> {
        if !self.has_unused_copy(partition) {
            return Ok(());
        }
        self.before_delete()?;
        let folder = self.folder(partition);
        let removed = self.fs().remove(&folder.join(UNUSED_COPY_FILE));
        let synced = removed.and_then(|()| self.sync_folder_or_fail(&folder));
        synced.map_err(|source| self.folder_failed(&folder, "begin to use it", source))
    }

    /// The partitions that an operator has ordered into this directory, and that are not here yet.
    pub fn incoming(&self) -> Vec<TopicPartition> {
        self.incoming.partitions()
    }

    /// Replaces the [`incoming`](Self::incoming) partitions durably.
    pub fn set_incoming(&self, partitions: &[TopicPartition]) -> Result<(), CheckpointError> {
        self.incoming.replace(self, partitions)
    }

    /// Never waits for the disk.
    pub fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::Acquire)
    }

    /// Begins or ends the drain durably. Call this from one thread at a time.
    pub fn set_draining(&self, is_draining: bool) -> io::Result<()> {
        self.check_online().map_err(io::Error::other)?;
        let file = self.path().join(DRAINING_FILE);
        match (is_draining, self.fs().exists(&file)) {
            (true, false) => self.with_reserve(is_full, || self.fs().create(&file))?.sync()?,
            (false, true) => self.fs().remove(&file)?,
            _ => {}
        }
        self.sync_folder_or_fail(self.path())?;
        self.is_draining.store(is_draining, Ordering::Release);
        Ok(())
    }

    pub(crate) fn sync_folder_or_fail(&self, folder: &Path) -> io::Result<()> {
        let synced = self.fs().sync_folder(folder);
        synced.inspect_err(|error| self.fail(&format!("cannot sync {}: {error}", folder.display())))
    }
}
