//! A file whose reads never block on the disk.
//!
//! Tasks that serve many connections read through it. If a read fails with `WouldBlock`, a thread that may block
//! repeats it.

use std::io;
use std::sync::Arc;

use super::file_system::{File, Map};

/// Reads of `file` that fail with [`io::ErrorKind::WouldBlock`] instead of blocking.
#[derive(Debug)]
pub(crate) struct Resident {
    file: Arc<dyn File>,
}

impl Resident {
    pub(crate) fn of(file: Arc<dyn File>) -> Self {
        Self { file }
    }

    /// The same file for reads that may block.
    pub(crate) fn into_blocking(self) -> Arc<dyn File> {
        self.file
    }
}

/// The error for reads that would block, and for work that would take too long on such a task.
pub(crate) fn would_block() -> io::Error {
    io::ErrorKind::WouldBlock.into()
}

impl File for Resident {
    fn write_at(&self, position: u64, parts: &[&[u8]]) -> io::Result<()> {
        self.file.write_at(position, parts)
    }

    fn read_at(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read_nonblocking(position, buffer)
    }

    fn read_nonblocking(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read_nonblocking(position, buffer)
    }

    fn may_block(&self) -> bool {
        false
    }

    fn forget(&self, position: u64, bytes: u64) {
        self.file.forget(position, bytes);
    }

    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }

    fn set_length(&self, bytes: u64) -> io::Result<()> {
        self.file.set_length(bytes)
    }

    fn preallocate(&self, end: u64) -> io::Result<()> {
        self.file.preallocate(end)
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    fn map(&self, bytes: usize) -> io::Result<Arc<dyn Map>> {
        self.file.map(bytes)
    }
}
