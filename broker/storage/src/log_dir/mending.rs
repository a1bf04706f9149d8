//! Makes a directory usable again whose `meta.properties` or checkpoint is damaged, if its broker
//! is not alone in its cluster.
//!
//! The damaged file is kept as `NAME.damaged`. It may have been the only sign that a log is
//! incomplete, so the directory counts as having lost a frame of its journal: no replica leads
//! before it has been compared with the other replicas. A single broker has nothing to compare
//! with, so its operator decides.

use std::path::{Path, PathBuf};

use super::error::OpenDirError;
use super::identity::{self, Owner, Properties};
use super::open::{DAMAGED_SUFFIX, LogDir, lock, unusable};
use super::peers::Peers;
use crate::fs::FileSystem;
use crate::journal::JOURNAL_CHECKPOINT_FILE;
use crate::state::checkpoint::{CheckpointError, Damage};

impl LogDir {
    /// Removes the cause of `error`, with which [`open`](Self::open) has refused the directory at
    /// `path`. Returns the file that was damaged, or `None` if nothing was changed.
    pub fn mend(
        fs: &dyn FileSystem,
        path: &Path,
        owner: &Owner,
        error: &OpenDirError,
    ) -> Result<Option<PathBuf>, OpenDirError> {
        let Some(peers) = Peers::load(fs, path) else { return Ok(None) };
        match error {
            OpenDirError::Identity { .. } | OpenDirError::NotOurs { .. } => {
                restore_properties(fs, path, owner, peers)
            }
            // A later release has written an intact file of an unknown version.
            OpenDirError::JournalCheckpoint { file, damage }
            | OpenDirError::Checkpoint(CheckpointError::Damaged { file, damage })
                if !matches!(damage, Damage::Version { .. }) =>
            {
                give_up_checkpoint(fs, path, file, &peers)
            }
            _ => Ok(None),
        }
    }
}

fn restore_properties(
    fs: &dyn FileSystem,
    dir: &Path,
    owner: &Owner,
    peers: Peers,
) -> Result<Option<PathBuf>, OpenDirError> {
    peers.properties.identity.check(owner, dir)?;
    let _lock = lock(fs, dir)?;
    if Properties::is_intact(fs, dir) {
        return Ok(None);
    }
    let file = dir.join(identity::FILE);
    if fs.exists(&file) {
        set_aside(fs, dir, &file)?;
    }
    let has_journal = fs.exists(&dir.join(JOURNAL_CHECKPOINT_FILE));
    Properties { has_journal, has_lost_frame: true, ..peers.properties }.store(fs, dir)?;
    Ok(Some(file))
}

fn give_up_checkpoint(
    fs: &dyn FileSystem,
    dir: &Path,
    file: &Path,
    peers: &Peers,
) -> Result<Option<PathBuf>, OpenDirError> {
    let _lock = lock(fs, dir)?;
    let is_same = |found: &Properties| found.identity == peers.properties.identity;
    let Some(properties) = Properties::load(fs, dir)?.filter(is_same) else { return Ok(None) };
    // First, because a start after a crash would not miss the file.
    Properties { has_lost_frame: true, ..properties }.store(fs, dir)?;
    set_aside(fs, dir, file)?;
    Ok(Some(file.to_owned()))
}

fn set_aside(fs: &dyn FileSystem, dir: &Path, file: &Path) -> Result<(), OpenDirError> {
    let mut aside = file.as_os_str().to_owned();
    aside.push(DAMAGED_SUFFIX);
    let renamed = fs.rename(file, Path::new(&aside)).and_then(|()| fs.sync_folder(dir));
    renamed.map_err(|source| unusable(dir, "set a damaged file aside", source))
}
