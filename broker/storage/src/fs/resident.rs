//! A file whose reads never block on the disk.
//!
//! Tasks that serve many connections read through it. If a read fails with `WouldBlock`, a thread
//! that may block repeats it.

use std::io;
use std::sync::Arc;

use super::file_system::{File, Map, forward_to_file};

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
    forward_to_file!();

    fn read_at(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read_nonblocking(position, buffer)
    }

    fn may_block(&self) -> bool {
        false
    }
}
