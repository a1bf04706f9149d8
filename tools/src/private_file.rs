//! Writes files with secrets: readable only by their owner, synced, and never half written.

use std::fs::{DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use tempfile::NamedTempFile;
use thalweg_operations::failure::Failure;

/// Writes the file in one step, so that a broker which reloads it reads the old or the new content.
pub(crate) fn replace(path: &Path, content: impl AsRef<[u8]>) -> Result<(), Failure> {
    write(path, content.as_ref(), |file| Ok(file.persist(path).map(drop)?))
}

/// Keeps a file that exists, even if another process has only just created it.
pub(crate) fn create_if_missing(path: &Path, content: impl AsRef<[u8]>) -> Result<(), Failure> {
    if path.exists() {
        return Ok(());
    }
    write(path, content.as_ref(), |file| match file.persist_noclobber(path) {
        Err(failed) if failed.error.kind() != io::ErrorKind::AlreadyExists => Err(failed.error),
        _ => Ok(()),
    })
}

fn write(
    path: &Path,
    content: &[u8],
    publish: impl FnOnce(NamedTempFile) -> io::Result<()>,
) -> Result<(), Failure> {
    let steps = || {
        let path = std::path::absolute(path)?;
        let folder = path.parent().ok_or(io::ErrorKind::IsADirectory)?;
        DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        // A temporary file has the mode 0600 from the start.
        let mut file = NamedTempFile::new_in(folder)?;
        file.write_all(content)?;
        file.as_file().sync_all()?;
        publish(file)?;
        File::open(folder)?.sync_all()
    };
    steps().map_err(|error| Failure::failed(format!("cannot write {}: {error}", path.display())))
}
