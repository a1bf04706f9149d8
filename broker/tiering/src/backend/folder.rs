//! A folder as a store, which may be unmounted at any moment.
//!
//! The mount point is then an empty folder that takes writes and confirms them, until the next
//! mount hides them.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use thalweg_protocol::TopicId;
use thalweg_runtime::{Excluded, restrict_folder};
use thalweg_safeguards::MutexExt;
use thalweg_storage::object::{CATALOG_FOLDER, SCHEMAS_FOLDER};

use super::failure::BackendFailure;
use crate::store::{StoreErrorKind, StoreOperation};

pub(super) struct FolderBackend {
    pub(super) root: PathBuf,
    pub(super) skips_syncs: bool,
    /// The device and the inode that `root` had when it last had catalogs.
    with_catalogs: Mutex<Option<(u64, u64)>>,
    /// The same for the last time that the folders below `root` were restricted.
    restricted: Mutex<Option<(u64, u64)>>,
}

impl FolderBackend {
    pub(super) const fn new(root: PathBuf, skips_syncs: bool) -> Self {
        Self { root, skips_syncs, with_catalogs: Mutex::new(None), restricted: Mutex::new(None) }
    }

    /// Refuses any request to a missing folder, which a write would create, and a write to a folder
    /// that has taken the place of the folder with the catalogs. Blocks on the file system.
    pub(super) fn check(&self, operation: StoreOperation) -> Result<(), BackendFailure> {
        let root = self.root.display();
        let Some(found) = self.root.metadata().ok().filter(std::fs::Metadata::is_dir) else {
            return Err(BackendFailure::new(StoreErrorKind::NoFolder, root.to_string()));
        };
        let identity = (found.dev(), found.ino());
        if self.root.join(CATALOG_FOLDER).is_dir() {
            *self.with_catalogs.locked() = Some(identity);
        }
        let is_replaced = self.with_catalogs.locked().is_some_and(|known| known != identity);
        if is_replaced && operation == StoreOperation::Put {
            let detail = format!(
                "{root} is now another folder, without catalogs; if it is a new store, create its folder {CATALOG_FOLDER}"
            );
            return Err(BackendFailure::new(StoreErrorKind::NoFolder, detail));
        }
        // The folder may be mounted long after the start.
        if self.restricted.locked().replace(identity) != Some(identity) {
            self.restrict_folders();
        }
        Ok(())
    }

    /// Keeps other users of this machine from the existing objects; the process's umask covers new
    /// objects. The root stays as it is, because it may also hold the files of other programs.
    fn restrict_folders(&self) {
        let is_of_store = |name: &str| {
            [CATALOG_FOLDER, SCHEMAS_FOLDER].contains(&name) || name.parse::<TopicId>().is_ok()
        };
        // The request itself reports a folder that cannot be read.
        for entry in self.root.read_dir().into_iter().flatten().flatten() {
            if entry.file_name().to_str().is_some_and(is_of_store) {
                restrict_folder(&entry.path(), Excluded::Others);
            }
        }
    }
}

/// Whether `object_store` writes an object under this name before it renames the file. The library
/// neither lists nor deletes such files.
pub(super) fn is_temporary(name: &str) -> bool {
    name.split_once('#').is_some_and(|(_, number)| {
        !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
    })
}

/// The names of the temporary files in a folder. Blocks on the file system.
pub(super) fn temporary_files(folder: &Path) -> Result<Vec<String>, BackendFailure> {
    let entries = match folder.read_dir() {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            return Ok(Vec::new());
        }
        entries => entries.map_err(|error| BackendFailure::from(&error))?,
    };
    let mut names = Vec::new();
    for entry in entries {
        let name = entry.map_err(|error| BackendFailure::from(&error))?.file_name();
        names.extend(name.into_string().ok().filter(|name| is_temporary(name)));
    }
    Ok(names)
}
