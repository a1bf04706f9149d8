//! A file system that never waits for its disk, for data that is deleted when its broker ends.
//!
//! Written bytes stay in the page cache. So they survive a restart of the broker, but not a crash
//! of the machine.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::file_system::{File, FileSystem, Map, Space, WholeSync};

/// Skips every sync. Keeps the default of [`FileSystem::open_direct`], because a direct write
/// waits for the disk, too.
#[derive(Debug)]
pub struct UnsyncedFileSystem {
    inner: Arc<dyn FileSystem>,
}

impl UnsyncedFileSystem {
    pub fn new(inner: Arc<dyn FileSystem>) -> Self {
        Self { inner }
    }
}

impl FileSystem for UnsyncedFileSystem {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(UnsyncedFile(self.inner.create(path)?)))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(UnsyncedFile(self.inner.open(path)?)))
    }

    fn read_small(&self, path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
        self.inner.read_small(path, bytes_max)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.inner.remove(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn create_folder(&self, path: &Path) -> io::Result<()> {
        self.inner.create_folder(path)
    }

    fn remove_folder(&self, path: &Path) -> io::Result<()> {
        self.inner.remove_folder(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        self.inner.list(path)
    }

    fn exists(&self, path: &Path) -> bool {
        self.inner.exists(path)
    }

    fn sync_folder(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn whole_sync(&self, _: &Path, _: &[PathBuf], _: u64) -> Option<WholeSync> {
        None
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        self.inner.space(path)
    }

    fn space_id(&self, path: &Path) -> Option<String> {
        self.inner.space_id(path)
    }

    fn page_cache_id(&self, path: &Path) -> Option<String> {
        self.inner.page_cache_id(path)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.inner.lock(path)
    }
}

#[derive(Debug)]
struct UnsyncedFile(Arc<dyn File>);

impl File for UnsyncedFile {
    fn write_at(&self, position: u64, parts: &[&[u8]]) -> io::Result<()> {
        self.0.write_at(position, parts)
    }

    fn read_at(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read_at(position, buffer)
    }

    fn read_nonblocking(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read_nonblocking(position, buffer)
    }

    fn may_block(&self) -> bool {
        self.0.may_block()
    }

    /// The hint would make the kernel write the range to the disk.
    fn forget(&self, _: u64, _: u64) {}

    fn length(&self) -> io::Result<u64> {
        self.0.length()
    }

    fn set_length(&self, bytes: u64) -> io::Result<()> {
        self.0.set_length(bytes)
    }

    fn detach_page(&self, position: u64) -> io::Result<()> {
        self.0.detach_page(position)
    }

    fn preallocate(&self, end: u64) -> io::Result<()> {
        self.0.preallocate(end)
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn map(&self, bytes: usize) -> io::Result<Arc<dyn Map>> {
        self.0.map(bytes)
    }
}
