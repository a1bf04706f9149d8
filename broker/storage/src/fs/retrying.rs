//! A file system that waits for descriptors instead of failing.
//!
//! An `open` that gets no descriptor has changed nothing, so it can be repeated. Its caller may be
//! in the middle of a truncation, or may take an unreadable file for a damaged file. So no caller
//! sees the error, and the disk only seems slow.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::file_system::{File, FileSystem, Space, WholeSync};
use super::resource::{Resource, Waiter};

#[derive(Debug)]
pub struct RetryingFileSystem {
    inner: Arc<dyn FileSystem>,
    waiter: Arc<dyn Waiter>,
}

impl RetryingFileSystem {
    pub fn new(inner: Arc<dyn FileSystem>, waiter: Arc<dyn Waiter>) -> Self {
        Self { inner, waiter }
    }

    fn repeat<T>(&self, path: &Path, call: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
        let lacking =
            |result: &io::Result<T>| Resource::of_descriptor_error(result.as_ref().err()?);
        let mut result = call(path);
        if let Some(resource) = lacking(&result) {
            self.waiter.wait(resource, path, &mut || {
                result = call(path);
                lacking(&result).is_none()
            });
        }
        result
    }
}

impl FileSystem for RetryingFileSystem {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.repeat(path, |path| self.inner.create(path))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.repeat(path, |path| self.inner.open(path))
    }

    fn open_direct(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.repeat(path, |path| self.inner.open_direct(path))
    }

    fn read_small(&self, path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
        self.repeat(path, |path| self.inner.read_small(path, bytes_max))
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
        self.repeat(path, |path| self.inner.remove_folder(path))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        self.repeat(path, |path| self.inner.list(path))
    }

    fn exists(&self, path: &Path) -> bool {
        self.inner.exists(path)
    }

    /// Only the opening of the folder can lack a descriptor, so no failed sync is repeated.
    fn sync_folder(&self, path: &Path) -> io::Result<()> {
        self.repeat(path, |path| self.inner.sync_folder(path))
    }

    fn whole_sync(&self, dir: &Path, paths: &[PathBuf], dirty_bytes_max: u64) -> Option<WholeSync> {
        self.inner.whole_sync(dir, paths, dirty_bytes_max)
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
        self.repeat(path, |path| self.inner.lock(path))
    }

    fn waiter(&self) -> Option<&dyn Waiter> {
        Some(&*self.waiter)
    }
}
