//! Finds the files and folders of a log directory that have records, but belong to no open log.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use thalweg_protocol::TopicPartition;

use super::open::LogDir;
use crate::journal::DAMAGED_JOURNAL_FOLDER;
use crate::state::{FileKind, FileName, FolderName};

impl LogDir {
    /// The partitions that have a folder in any state, or may have frames in the journal.
    pub fn stored_partitions(&self) -> io::Result<BTreeSet<TopicPartition>> {
        let mut partitions = BTreeSet::new();
        // A listing may miss a folder that is renamed meanwhile.
        for _ in 0..2 {
            let paths = self.fs().list(self.path())?;
            let names = paths.iter().filter_map(|it| FolderName::parse(it.file_name()?.to_str()?));
            partitions.extend(names.map(|name| name.partition));
        }
        partitions.extend(self.journal.partitions());
        Ok(partitions)
    }

    /// A folder of the partition that is not set aside: a future log, a log, or a deleted log.
    /// Looks in the order of their renames, so that no rename hides a folder.
    pub fn any_folder_of(&self, partition: TopicPartition) -> Option<PathBuf> {
        let names = [FolderName::future, FolderName::new, FolderName::deleted];
        let mut paths = names.into_iter().map(|name| self.path().join(name(partition).to_string()));
        paths.find(|path| self.fs().exists(path))
    }

    /// The folder of an earlier replica of the partition, until its files are removed.
    pub fn deleted_folder_of(&self, partition: TopicPartition) -> Option<PathBuf> {
        let path = self.path().join(FolderName::deleted(partition).to_string());
        self.fs().exists(&path).then_some(path)
    }

    /// The `.cut` files in the partition's folder.
    pub fn truncated_tails(&self, partition: TopicPartition) -> io::Result<Vec<PathBuf>> {
        let mut files = match self.fs().list(&self.folder(partition)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            listed => listed?,
        };
        files.retain(|path| {
            let name = path.file_name().and_then(|name| FileName::parse(name.to_str()?));
            name.is_some_and(|name| name.kind == FileKind::TruncatedTail)
        });
        Ok(files)
    }

    /// The copy of a damaged journal, which a start has kept for administrators.
    pub fn damaged_journal(&self) -> Option<PathBuf> {
        let path = self.path().join(DAMAGED_JOURNAL_FOLDER);
        self.fs().exists(&path).then_some(path)
    }

    /// Durably removes a result of [`truncated_tails`](Self::truncated_tails) or of
    /// [`damaged_journal`](Self::damaged_journal).
    pub fn remove_kept(&self, path: &Path) -> io::Result<()> {
        self.check_online().map_err(io::Error::other)?;
        if path.ends_with(DAMAGED_JOURNAL_FOLDER) {
            self.fs().remove_folder(path)?;
        } else {
            self.fs().remove(path)?;
        }
        // The partition may be deleted meanwhile, so a failure says nothing about the disk.
        self.fs().sync_folder(path.parent().unwrap_or(self.path()))
    }
}
