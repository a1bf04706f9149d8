//! How the previous process ended, and whether replicas may have lost records.
//!
//! ```text
//!     Clean     everything was synced: there is a clean mark
//!     Killed    the machine kept running and no failed sync was recorded:
//!               the page cache still has everything written
//!     Unclean   anything else: any log may have lost its end, without a trace in the log itself
//! ```
//!
//! Owns `boot.checkpoint`, which identifies the boot and the mount through which this directory was
//! written: a volume that was attached again, or a restored copy, has lost its page cache although
//! the machine kept running. The file exists only while the page cache can be relied on. It is
//! removed after a failure, and after an unclean stop it is written only once the controller knows
//! of that stop. It needs no sync: after a power failure it is missing or contains another id.

use std::path::Path;

use thalweg_protocol::DirectoryId;

use crate::fs::{FileSystem, LOCK_FILE};
use crate::state::checkpoint::{self, CheckpointFormat};

/// Exists if the last stop was clean.
pub(super) const CLEAN_FILE: &str = "clean-stop";

pub(super) const CLEAN_FORMAT: CheckpointFormat =
    CheckpointFormat { tag: *b"STOP", version: 1, bytes_max: 16 };

const FILE: &str = "boot.checkpoint";
const FORMAT: CheckpointFormat = CheckpointFormat { tag: *b"BOOT", version: 1, bytes_max: 256 };

/// How the previous process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastStop {
    /// Everything was synced, or there was no previous process.
    Clean,
    /// The process was killed, but the machine kept running: nothing that was written is lost, even
    /// if it was not synced.
    Killed,
    /// The machine stopped, or there was a failure: unsynced records may be lost.
    Unclean,
}

/// Determines how the previous process ended. Removes the file, because nothing is certain until
/// the directory is open.
pub(super) fn find_last_stop(
    fs: &dyn FileSystem,
    dir: &Path,
    directory: DirectoryId,
    is_clean: bool,
) -> LastStop {
    let path = dir.join(FILE);
    let found = checkpoint::read(fs, &path, &FORMAT).ok().flatten();
    drop(fs.remove(&path));
    let written = found.map(|found| found.content);
    let is_intact = written.is_some() && written == content(fs, dir, directory);
    match (is_clean, is_intact) {
        (true, _) => LastStop::Clean,
        (false, true) => LastStop::Killed,
        (false, false) => LastStop::Unclean,
    }
}

/// `None` if the id is unknown.
fn content(fs: &dyn FileSystem, dir: &Path, directory: DirectoryId) -> Option<Vec<u8>> {
    let id = fs.page_cache_id(&dir.join(LOCK_FILE))?;
    Some([&directory.as_bytes()[..], id.as_bytes()].concat())
}

/// Records that a kill loses nothing from now on.
pub(super) fn trust_page_cache(fs: &dyn FileSystem, dir: &Path, directory: DirectoryId) {
    let path = dir.join(FILE);
    let Some(content) = content(fs, dir, directory).filter(|_| !fs.exists(&path)) else { return };
    let bytes = checkpoint::encode(&FORMAT, &content);
    if fs.create(&path).and_then(|file| file.write_at(0, &[&bytes])).is_err() {
        // The next stop then counts as unclean, unless there is a clean mark.
        distrust_page_cache(fs, dir);
    }
}

/// Call this after a failed read, write or sync: the page cache may differ from what was written.
pub(super) fn distrust_page_cache(fs: &dyn FileSystem, dir: &Path) {
    drop(fs.remove(&dir.join(FILE)));
}

/// Whether the directory itself has a valid clean mark.
pub(super) fn read_clean_mark(fs: &dyn FileSystem, dir: &Path, directory: DirectoryId) -> bool {
    let mark = checkpoint::read(fs, &dir.join(CLEAN_FILE), &CLEAN_FORMAT);
    mark.is_ok_and(|mark| mark.is_some_and(|mark| mark.content == directory.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fs::OsFileSystem;

    #[test]
    fn copy_of_a_directory_has_no_page_cache() {
        let original = tempfile::tempdir().unwrap();
        let copy = tempfile::tempdir().unwrap();
        let fs = OsFileSystem;
        let directory = DirectoryId::from_bytes([1; 16]);
        drop(fs.lock(&original.path().join(LOCK_FILE)).unwrap());
        trust_page_cache(&fs, original.path(), directory);
        // The fallback for other systems than Linux takes every kill for a power failure.
        if !cfg!(target_os = "linux") || std::env::var_os("STORAGE_FALLBACKS").is_some() {
            assert_eq!(find_last_stop(&fs, original.path(), directory, false), LastStop::Unclean);
            return;
        }
        for file in [LOCK_FILE, FILE] {
            std::fs::copy(original.path().join(file), copy.path().join(file)).unwrap();
        }
        let last_stop = |dir: &Path| {
            let _lock = fs.lock(&dir.join(LOCK_FILE)).unwrap();
            find_last_stop(&fs, dir, directory, false)
        };
        assert_eq!(last_stop(original.path()), LastStop::Killed);
        assert_eq!(last_stop(copy.path()), LastStop::Unclean);
    }
}
