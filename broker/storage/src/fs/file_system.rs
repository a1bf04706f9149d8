//! The traits for file systems, files and maps.
//!
//! The test suite in this folder runs against every implementation.

use std::fmt::Debug;
use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;

use super::resource::Waiter;

/// Locked by the process that has a log directory open, and never written.
pub(crate) const LOCK_FILE: &str = ".lock";

/// The size and free space of a file system, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    pub total: u64,
    /// The space available to this process.
    pub free: u64,
    /// The space that holds no file, but that the file system does not make available.
    pub reserved: u64,
    /// The number of files and folders that can still be created; `None` if the file system does
    /// not count them.
    pub free_inodes: Option<u64>,
}

/// Syncs all files and names of a file system. Fails if any write has failed since it was prepared.
pub type WholeSync = Box<dyn Fn() -> io::Result<()> + Send + Sync>;

/// Files and folders by path. Changes of names are on stable storage only after
/// [`FileSystem::sync_folder`].
pub trait FileSystem: Debug + Send + Sync + 'static {
    /// Creates a file for reading and writing. Fails if it exists.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>>;

    /// Opens a file for reading and writing.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>>;

    /// Opens a file whose writes bypass the page cache, if the file system supports that.
    /// Positions, lengths and addresses must be multiples of 4 KiB. The writes still need a sync.
    fn open_direct(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.open(path)
    }

    /// Reads a whole file. Fails if it is larger than `bytes_max`.
    fn read_small(&self, path: &Path, bytes_max: usize) -> io::Result<Vec<u8>>;

    /// Deletes a file. Open files and maps keep its bytes.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Renames a file or folder within its folder. Atomically replaces an existing file: after a
    /// crash there is one or the other.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Creates a folder and its parents. Succeeds if it exists.
    fn create_folder(&self, path: &Path) -> io::Result<()>;

    /// Deletes a folder with its content.
    fn remove_folder(&self, path: &Path) -> io::Result<()>;

    /// The paths of the files and folders in a folder, sorted by name.
    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>>;

    fn exists(&self, path: &Path) -> bool;

    /// Syncs the names in a folder to stable storage.
    fn sync_folder(&self, path: &Path) -> io::Result<()>;

    /// Prepares syncs of the whole file system that contains `dir`, for writes that begin after
    /// this call. `None` if they would not be safe, if one of `paths` exists on another file
    /// system, or if more than `dirty_bytes_max` may have to be written first.
    fn whole_sync(&self, dir: &Path, paths: &[PathBuf], dirty_bytes_max: u64) -> Option<WholeSync>;

    /// The space on the file system that contains `path`.
    fn space(&self, path: &Path) -> io::Result<Space>;

    /// A value that is equal for all paths that share their space; `None` if it is unknown.
    fn space_id(&self, _path: &Path) -> Option<String> {
        None
    }

    /// Identifies the boot of the machine, the mount, and the file at `path`, which is never
    /// changed. While the id stays the same, anything written beside that file is at least in the
    /// page cache. `None` if the id is unknown.
    fn page_cache_id(&self, path: &Path) -> Option<String>;

    /// Locks a file against other processes until the guard is dropped. Creates it if necessary.
    /// Fails with [`io::ErrorKind::WouldBlock`] if another process holds the lock.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>>;

    /// `None` if calls fail at once for lack of a resource.
    fn waiter(&self) -> Option<&dyn Waiter> {
        None
    }
}

/// An open file. All reads and writes have explicit positions.
pub trait File: Debug + Send + Sync + 'static {
    /// Writes all `parts` one after the other, beginning at `position`. After an error, any part of
    /// them may have been written.
    fn write_at(&self, position: u64, parts: &[&[u8]]) -> io::Result<()>;

    /// Fills `buffer`, unless the file ends before. Returns the number of bytes read.
    fn read_at(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize>;

    /// Like [`read_at`](Self::read_at), but fails with [`io::ErrorKind::WouldBlock`] instead of
    /// blocking on the disk, as far as the file system supports it.
    fn read_nonblocking(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize>;

    /// Whether [`read_at`](Self::read_at) may block on the disk.
    fn may_block(&self) -> bool {
        true
    }

    /// A hint that the range will not be read again soon and can leave the page cache. Affects only
    /// synced bytes.
    fn forget(&self, position: u64, bytes: u64);

    /// The file's length in bytes, without preallocated blocks.
    fn length(&self) -> io::Result<u64>;

    /// Truncates the file, or extends it by zeros. Releases the blocks after the new end. Call
    /// [`detach_page`](Self::detach_page) first if the truncated bytes may have been sent.
    fn set_length(&self, bytes: u64) -> io::Result<()>;

    /// Takes the page at `position` out of the page cache, so that a truncation there cannot change
    /// bytes that sockets still hold after [`Map::send`]. Blocks on the disk, but on no socket.
    ///
    /// Pages within 2 MiB may leave the cache, too, and the file may grow by zeros to the end of
    /// its last block. Use the descriptor for nothing else afterwards.
    fn detach_page(&self, position: u64) -> io::Result<()>;

    /// Reserves blocks up to `end` without changing the length. Fails with
    /// [`io::ErrorKind::Unsupported`] if the file system cannot do it.
    fn preallocate(&self, end: u64) -> io::Result<()>;

    /// Syncs the file's bytes and length to stable storage.
    fn sync(&self) -> io::Result<()>;

    /// Maps the first `bytes` bytes read-only. The map can be longer than the file; its rest
    /// becomes readable as the file grows.
    fn map(&self, bytes: usize) -> io::Result<Arc<dyn Map>>;
}

/// The methods of a [`File`] that differs from its field `file` only in how it reads.
macro_rules! forward_to_file {
    () => {
        fn write_at(&self, position: u64, parts: &[&[u8]]) -> io::Result<()> {
            self.file.write_at(position, parts)
        }

        fn read_nonblocking(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
            self.file.read_nonblocking(position, buffer)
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

        fn detach_page(&self, position: u64) -> io::Result<()> {
            self.file.detach_page(position)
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
    };
}
pub(super) use forward_to_file;

/// A read-only map of a file, which exists as long as one of its slices.
pub trait Map: Debug + Send + Sync + 'static {
    /// Returns `bytes` bytes from `position` on, without a copy. The range must be below the file's
    /// written length. Touching them may raise a signal, so clippy bans this method outside of
    /// `LogSlice`.
    ///
    /// # Panics
    /// If the range exceeds the map.
    fn slice(self: Arc<Self>, position: usize, bytes: usize) -> Bytes;

    /// Whether the range can be read without blocking on the disk, as far as the file system can
    /// tell.
    fn is_resident(&self, position: usize, bytes: usize) -> bool;

    /// Loads the range into memory. Blocks on the disk.
    fn populate(&self, position: usize, bytes: usize) -> io::Result<()>;

    /// Fills `buffer` from `position` on through the file. Fails where touching the map would raise
    /// a signal.
    fn read(&self, position: usize, buffer: &mut [u8]) -> io::Result<()>;

    /// Like [`Map::read`], into a new buffer of `bytes` bytes.
    fn read_to_vec(&self, position: usize, bytes: usize) -> io::Result<Vec<u8>> {
        let mut buffer = vec![0; bytes];
        self.read(position, &mut buffer)?;
        Ok(buffer)
    }

    /// The addresses of the map in memory; empty if its slices are copies.
    fn addresses(&self) -> Range<usize>;

    /// Whether [`send`](Self::send) is safe on this file system.
    fn can_send(&self) -> bool {
        false
    }

    /// Passes as much of the range to `socket` as it takes, by `sendfile`, and returns the number
    /// of bytes. The kernel holds their pages until the receiver has them, even if this process
    /// ends. So the bytes must never change; see [`File::detach_page`].
    fn send(&self, _socket: BorrowedFd<'_>, _position: usize, _bytes: usize) -> io::Result<usize> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// The error of [`FileSystem::read_small`] for a file that is too large.
pub(super) fn too_large(path: &Path, bytes_max: usize) -> io::Error {
    io::Error::new(
        io::ErrorKind::FileTooLarge,
        format!("{}: more than {bytes_max} bytes", path.display()),
    )
}

/// Whether the file system, or our quota of it, has no space or no inodes left.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
