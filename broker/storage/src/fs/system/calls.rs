//! The calls that differ between systems. The default of each method is the fallback.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};

use memmap2::MmapRaw;

use crate::fs::file_system::WholeSync;

/// An operating system. Callers handle [`ErrorKind::Unsupported`] anyway, for old kernels and some
/// file systems of Linux.
pub(in crate::fs) trait System {
    /// Reads from the page cache only, and fails with [`ErrorKind::WouldBlock`] if the first byte
    /// is not there.
    fn read_cached(&self, _file: &File, _position: u64, _buffer: &mut [u8]) -> io::Result<usize> {
        Err(ErrorKind::Unsupported.into())
    }

    /// A hint that the range can leave the page cache.
    fn forget(&self, _file: &File, _position: u64, _bytes: u64) {}

    /// Has writes of whole, aligned blocks bypass the page cache, if the file system supports that.
    fn bypass_page_cache(&self, _file: &File) {}

    /// Reserves blocks without changing the length.
    fn preallocate(&self, _file: &File, _position: u64, _bytes: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    /// Loads a range of a map. After [`ErrorKind::Unsupported`] the caller reads the range instead.
    fn populate(&self, _map: &MmapRaw, _position: usize, _bytes: usize) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    /// Whether a direct write takes a page of this file away from the sockets that hold it. Without
    /// that, the file's bytes are copied to sockets.
    fn can_detach_pages(&self, _file: &File) -> bool {
        false
    }

    /// See [`crate::fs::Map::send`].
    fn send(
        &self,
        _file: &File,
        _socket: BorrowedFd<'_>,
        _position: u64,
        _bytes: usize,
    ) -> io::Result<usize> {
        Err(ErrorKind::Unsupported.into())
    }

    /// See [`crate::fs::FileSystem::whole_sync`]. Without it, each file is synced alone.
    fn whole_sync(
        &self,
        _dir: &Path,
        _paths: &[PathBuf],
        _dirty_bytes_max: u64,
    ) -> Option<WholeSync> {
        None
    }

    /// See [`crate::fs::FileSystem::page_cache_id`]. Without an id, a kill counts as a power
    /// failure.
    fn page_cache_id(&self, _path: &Path) -> Option<String> {
        None
    }

    /// Whether [`Self::read_cached`] can tell for this file that a read would block.
    #[cfg(test)]
    fn knows_residency(&self, _file: &File) -> bool {
        false
    }
}

/// A system with nothing but the fallbacks, such as macOS.
pub(super) struct Posix;

impl System for Posix {}
