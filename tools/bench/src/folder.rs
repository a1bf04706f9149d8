//! The temporary folder for a measurement's data.

use std::path::{Path, PathBuf};

use tempfile::TempDir;
use thalweg_operations::failure::Failure;

/// Creates a temporary folder in `parent`, by default on the disk of the current folder.
pub(super) fn folder(parent: Option<&Path>) -> Result<TempDir, Failure> {
    let parent = parent.map_or_else(default_parent, Path::to_owned);
    let created = tempfile::Builder::new().prefix("thalweg-bench-").tempdir_in(&parent);
    created.map_err(|error| {
        Failure::failed(format!("cannot make a folder in {}: {error}", parent.display()))
    })
}

/// The system's folder for temporary files if it is on the same disk as the current folder, else
/// the current folder: the system's one is often in memory.
fn default_parent() -> PathBuf {
    use std::os::unix::fs::MetadataExt;
    let current = PathBuf::from(".");
    let device = |path: &Path| path.metadata().map(|metadata| metadata.dev()).ok();
    let temporary = std::env::temp_dir();
    if device(&temporary) == device(&current) { temporary } else { current }
}
