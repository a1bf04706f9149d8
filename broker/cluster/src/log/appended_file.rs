//! A file to which entries are appended, each synced before the next one is written.
//!
//! Invariants: the bytes before the end are durable; after a failed sync, or a failed write on a
//! disk with space, the content is unknown and the owner writes nothing more.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use thalweg_storage::fs::File;

use super::log_folder::{io, is_full};
use super::metadata_log::MetadataLogError;

/// The minimum size of the blocks that are held in reserve after the end, so that a topic can still
/// be deleted when the disk is full.
const RESERVE_BYTES: u64 = 64 * 1024;

#[derive(Debug)]
pub(crate) struct AppendedFile {
    file: Arc<dyn File>,
    path: PathBuf,
    /// The position of the next entry.
    end: u64,
    /// The end of the preallocated blocks.
    reserved: u64,
}

impl AppendedFile {
    /// Continues a file whose first `end` bytes are durable, and which contains no others.
    pub(crate) const fn new(file: Arc<dyn File>, path: PathBuf, end: u64) -> Self {
        Self { file, path, end, reserved: 0 }
    }

    /// Continues a file after a restart. `bytes` is its content, and `last` the position of the
    /// last entry; the bytes after it are a torn write.
    pub(crate) fn recover(
        file: Arc<dyn File>,
        path: PathBuf,
        bytes: &Bytes,
        last: Range<usize>,
    ) -> Result<Self, MetadataLogError> {
        let start = position(last.start);
        let end = position(last.end);
        if last.end < bytes.len() {
            let torn = bytes.len() - last.end;
            tracing::warn!(file = %path.display(), at = end, torn, "removed an incomplete entry at the end of the file");
            io(&path, "truncate", file.set_length(end))?;
        }
        // A sync may have failed before the restart. The pages of the last entry then look clean
        // but were never written. Write them again before relying on them; all earlier entries were
        // synced.
        if let Some(last) = bytes.get(last) {
            io(&path, "write the last entry of", file.write_at(start, &[last]))?;
        }
        io(&path, "sync", file.sync())?;
        Ok(Self::new(file, path, end))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The position of the next entry.
    pub(crate) const fn end(&self) -> u64 {
        self.end
    }

    /// Writes the bytes of one entry and syncs them. After [`MetadataLogError::Full`] the file is
    /// unchanged, and the caller may try again. Every other error is final.
    pub(crate) fn append(&mut self, entry: &Bytes) -> Result<(), MetadataLogError> {
        let end = self.end + position(entry.len());
        self.reserve(end, entry.len())?;
        if let Err(source) = self.file.write_at(self.end, &[entry]) {
            return Err(self.write_failed(source, entry.len()));
        }
        io(&self.path, "sync", self.file.sync())?;
        self.end = end;
        Ok(())
    }

    /// Ensures that blocks are allocated up to `end`, and holds some in reserve after it.
    fn reserve(&mut self, end: u64, bytes: usize) -> Result<(), MetadataLogError> {
        if end + RESERVE_BYTES <= self.reserved {
            return Ok(());
        }
        let wanted = end.next_multiple_of(RESERVE_BYTES) + 2 * RESERVE_BYTES;
        // If the disk has no space for the whole reserve, it may still have enough for this entry.
        for up_to in [wanted, end] {
            if up_to <= self.reserved {
                return Ok(());
            }
            match self.file.preallocate(up_to) {
                Ok(()) => {
                    self.reserved = up_to;
                    return Ok(());
                }
                Err(error) if is_full(&error) => {}
                // Some file systems do not support preallocation. The write itself then reports a
                // full disk.
                Err(_) => return Ok(()),
            }
        }
        let source = io::Error::from(io::ErrorKind::StorageFull);
        Err(MetadataLogError::Full { path: self.path.clone(), bytes, source })
    }

    /// Handles a failed write. On a full disk the file remains usable if the partial write can be
    /// truncated.
    fn write_failed(&mut self, source: io::Error, bytes: usize) -> MetadataLogError {
        let path = self.path.clone();
        if is_full(&source) && self.file.set_length(self.end).is_ok() {
            // This has released the reserve, too.
            self.reserved = 0;
            return MetadataLogError::Full { path, bytes, source };
        }
        MetadataLogError::Io { action: "write", path, source }
    }
}

/// Converts a length in memory to a position in a file.
pub(crate) fn position(bytes: usize) -> u64 {
    u64::try_from(bytes).expect("what fits into memory is below 2^64 bytes")
}
