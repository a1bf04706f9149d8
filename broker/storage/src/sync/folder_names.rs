//! Tracks whether the names in a partition's folder are on stable storage.
//!
//! A counter instead of a flag: a sync loads the counter first, so a change during the sync stays
//! unsynced. The folder counts as clean only after a successful sync that began after the last
//! change.

use std::io;

use super::primitives::{AtomicU64, Ordering};

/// The number of changes in one folder, and how many of them are on stable storage.
#[derive(Debug, Default)]
pub(crate) struct FolderNames {
    changed: AtomicU64,
    synced: AtomicU64,
}

impl FolderNames {
    /// Call this after a file was created, renamed or removed, and before anything relies on it.
    pub(crate) fn changed(&self) {
        self.changed.fetch_add(1, Ordering::AcqRel);
    }

    /// Whether there are changes that may not be on stable storage.
    pub(crate) fn are_dirty(&self) -> bool {
        self.synced.load(Ordering::Acquire) < self.changed.load(Ordering::Acquire)
    }

    /// Runs `sync`, which must sync the folder, unless the folder is clean.
    pub(crate) fn sync(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let seen = self.changed.load(Ordering::Acquire);
        if self.synced.load(Ordering::Acquire) < seen {
            sync()?;
            self.synced.fetch_max(seen, Ordering::AcqRel);
        }
        Ok(())
    }
}
