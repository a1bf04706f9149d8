//! Keeps other users of this machine out of a folder with records, also if it exists already.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

/// The users who lose their permissions on a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excluded {
    /// All except the folder's owner and its group.
    Others,
    GroupAndOthers,
}

impl Excluded {
    const fn bits(self) -> u32 {
        match self {
            Self::Others => 0o007,
            Self::GroupAndOthers => 0o077,
        }
    }
}

/// Removes the permissions of the excluded users from a folder, or else from its subfolders. Logs
/// a failure, which is no reason to stop serving.
pub fn restrict_folder(folder: &Path, excluded: Excluded) {
    if let Err(error) = restrict(folder, excluded) {
        tracing::warn!(
            folder = %folder.display(),
            %error,
            "other users of this machine may read the records in this folder: run `chmod o-rwx` on it"
        );
    }
}

fn restrict(folder: &Path, excluded: Excluded) -> io::Result<()> {
    let metadata = fs::metadata(folder)?;
    if exclude(folder, metadata.mode(), excluded).is_ok() {
        return Ok(());
    }
    // The root of a volume often has another owner, but the folders below it are this user's.
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            exclude(&entry.path(), metadata.mode(), excluded)?;
        }
    }
    Ok(())
}

fn exclude(path: &Path, mode: u32, excluded: Excluded) -> io::Result<()> {
    if mode & excluded.bits() == 0 {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(mode & !excluded.bits()))
}
