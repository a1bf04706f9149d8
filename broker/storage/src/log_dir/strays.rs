//! Strays: folders of partitions that the metadata does not know. They are renamed and kept,
//! because the metadata may be wrong, and deleted only on request of an administrator.
//!
//! The checkpoints keep their values, so that a restored folder opens as it was left.

use std::path::PathBuf;

use thalweg_foundation::MutexExt;
use thalweg_protocol::TopicPartition;

use super::error::FolderError;
use super::open::LogDir;
use crate::state::FolderName;

impl LogDir {
    /// Sets a partition's folder aside durably. Its log must be closed. Returns `None` if there is
    /// no folder.
    pub fn set_aside_stray(
        &self,
        partition: TopicPartition,
    ) -> Result<Option<PathBuf>, FolderError> {
        let folder = self.folder(partition);
        if !self.fs().exists(&folder) {
            return Ok(None);
        }
        let aside = self.path().join(FolderName::stray(partition).to_string());
        if self.fs().exists(&aside) {
            return Err(FolderError::Exists { partition, folder: aside });
        }
        self.rename_folder(&folder, &aside, "put it aside")?;
        Ok(Some(aside))
    }

    /// Restores a folder that was set aside, durably.
    pub fn restore_stray(&self, partition: TopicPartition) -> Result<PathBuf, FolderError> {
        let folder = self.folder(partition);
        let aside = self.path().join(FolderName::stray(partition).to_string());
        if !self.fs().exists(&aside) {
            return Err(FolderError::Missing { partition, folder: aside });
        }
        if self.fs().exists(&folder) {
            return Err(FolderError::Exists { partition, folder });
        }
        // The clean mark covers only logs that were in use. This one may be from an earlier crash.
        self.restored_strays.locked().insert(partition);
        self.rename_folder(&aside, &folder, "take it back")?;
        Ok(folder)
    }

    /// Deletes a folder that was set aside. Returns false if there is none. This may take long.
    pub fn remove_stray(&self, partition: TopicPartition) -> Result<bool, FolderError> {
        let aside = self.path().join(FolderName::stray(partition).to_string());
        if !self.fs().exists(&aside) {
            return Ok(false);
        }
        let deleted = self.path().join(FolderName::deleted(partition).to_string());
        if self.fs().exists(&deleted) {
            self.remove_folder(&deleted)?;
        }
        self.rename_folder(&aside, &deleted, "delete it")?;
        if !self.fs().exists(&self.folder(partition)) {
            self.forget_points(&[partition])?;
        }
        self.remove_folder(&deleted)?;
        Ok(true)
    }

    /// Whether the partition's folder was set aside during the last stop.
    pub(crate) fn was_restored_stray(&self, partition: TopicPartition) -> bool {
        self.restored_strays.locked().contains(&partition)
    }
}
