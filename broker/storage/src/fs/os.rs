//! The file system of the operating system.
//!
//! Owns every system call on log files, with `system/` for the calls that only Linux has. Returns
//! errors as the kernel reports them, and never retries a failed sync.

use std::fs;
use std::io::{self, IoSlice, Read};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::statvfs;
use rustix::io::{Errno, pwritev};
use thalweg_safeguards::staged;

use super::file_system::{File, FileSystem, Map, Space, WholeSync, too_large};
use super::held_pages;
use super::mmap::FileMap;
use super::system::system;

/// The maximum size of one `pwritev`. Larger writes hold the file's lock in the kernel for longer,
/// and were slower in measurements.
const WRITE_BYTES: usize = 256 * 1024;

/// The maximum number of parts in one `pwritev`. Each batch has two: a patched header and the
/// records.
const WRITE_PARTS: usize = 32;

#[derive(Clone, Copy, Debug, Default)]
pub struct OsFileSystem;

impl FileSystem for OsFileSystem {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let mut options = fs::File::options();
        let file = options.read(true).write(true).create_new(true).open(path)?;
        Ok(Arc::new(OsFile::new(file)))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let file = fs::File::options().read(true).write(true).open(path)?;
        Ok(Arc::new(OsFile::new(file)))
    }

    fn open_direct(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let file = fs::File::options().read(true).write(true).open(path)?;
        system().bypass_page_cache(&file);
        Ok(Arc::new(OsFile::new(file)))
    }

    fn read_small(&self, path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
        let file = fs::File::open(path)?;
        let mut bytes = Vec::new();
        // One more byte than allowed, to detect a file that is too large.
        let limit = u64::try_from(bytes_max).unwrap_or(u64::MAX).saturating_add(1);
        file.take(limit).read_to_end(&mut bytes)?;
        if bytes.len() > bytes_max {
            return Err(too_large(path, bytes_max));
        }
        Ok(bytes)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn create_folder(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn remove_folder(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let entries: io::Result<Vec<PathBuf>> =
            fs::read_dir(path)?.map(|entry| entry.map(|entry| entry.path())).collect();
        let mut entries = entries?;
        // Paths would be compared component by component, which takes far longer.
        entries.sort_unstable_by(|one, other| one.as_os_str().cmp(other.as_os_str()));
        Ok(entries)
    }

    fn exists(&self, path: &Path) -> bool {
        path.exists()
    }

    fn sync_folder(&self, path: &Path) -> io::Result<()> {
        fs::File::open(path)?.sync_all()
    }

    fn whole_sync(&self, dir: &Path, paths: &[PathBuf], dirty_bytes_max: u64) -> Option<WholeSync> {
        system().whole_sync(dir, paths, dirty_bytes_max)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        let found = statvfs(path)?;
        if let Some((total, free)) = staged::disk_space(path) {
            return Ok(Space { total, free, reserved: 0, free_inodes: None });
        }
        Ok(Space {
            total: found.f_blocks.saturating_mul(found.f_frsize),
            free: found.f_bavail.saturating_mul(found.f_frsize),
            reserved: found.f_bfree.saturating_sub(found.f_bavail).saturating_mul(found.f_frsize),
            free_inodes: (found.f_files > 0).then_some(found.f_favail),
        })
    }

    fn space_id(&self, path: &Path) -> Option<String> {
        // The folders of a staged machine stand for file systems of their own.
        if staged::disk_space(path).is_some() {
            return None;
        }
        let path = path.canonicalize().ok()?;
        let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
        let device = match btrfs_device(&mounts, &path) {
            Some(device) => device.to_owned(),
            None => path.metadata().ok()?.dev().to_string(),
        };
        // A folder with a project quota reports that quota as the size of its file system.
        Some(format!("{device} {}", self.space(&path).ok()?.total))
    }

    fn page_cache_id(&self, path: &Path) -> Option<String> {
        system().page_cache_id(path)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        let mut options = fs::File::options();
        let file = options.read(true).write(true).create(true).truncate(false).open(path)?;
        // `flock` ends with the process in any case, and it also excludes a second broker in the
        // same process, which `fcntl` locks would not.
        file.try_lock()?;
        Ok(Box::new(file))
    }
}

/// The device of the Btrfs that contains `path`, from the text of `mountinfo`. Its subvolumes share
/// their space, although their files have different device numbers.
fn btrfs_device<'a>(mounts: &'a str, path: &Path) -> Option<&'a str> {
    let around = mounts.lines().filter_map(|line| {
        let point = line.split(' ').nth(4)?;
        path.starts_with(point).then_some((point.len(), line))
    });
    // A later mount on the same point hides the earlier mount.
    let (_, innermost) = around.max_by_key(|(length, _)| *length)?;
    innermost.split(' ').nth(2).filter(|_| innermost.contains(" - btrfs "))
}

/// An open file, shared with its maps, which readers may hold for longer.
#[derive(Debug)]
struct OsFile {
    file: Arc<fs::File>,
}

impl OsFile {
    fn new(file: fs::File) -> Self {
        Self { file: Arc::new(file) }
    }
}

impl File for OsFile {
    fn write_at(&self, position: u64, parts: &[&[u8]]) -> io::Result<()> {
        let mut rest = Rest::new(parts);
        let mut position = position;
        loop {
            let mut slices = [IoSlice::new(&[]); WRITE_PARTS];
            let used = rest.fill(&mut slices);
            if used == 0 {
                return Ok(());
            }
            match pwritev(&*self.file, slices.get(..used).unwrap_or_default(), position) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    rest.advance(written);
                    position += u64::try_from(written).map_err(io::Error::other)?;
                }
                Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn read_at(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
        fill(position, buffer, |at, rest| self.file.read_at(rest, at))
    }

    fn read_nonblocking(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
        match fill(position, buffer, |at, rest| system().read_cached(&self.file, at, rest)) {
            // The system cannot tell whether it would block; see `FileMap::is_resident`.
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                self.read_at(position, buffer)
            }
            other => other,
        }
    }

    fn forget(&self, position: u64, bytes: u64) {
        system().forget(&self.file, position, bytes);
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn set_length(&self, bytes: u64) -> io::Result<()> {
        // Call this even if the length does not change, because it releases preallocated blocks.
        self.file.set_len(bytes)
    }

    fn detach_page(&self, position: u64) -> io::Result<()> {
        held_pages::detach(&self.file, position)
    }

    fn preallocate(&self, end: u64) -> io::Result<()> {
        let from = self.length()?;
        let Some(bytes) = end.checked_sub(from).filter(|bytes| *bytes > 0) else {
            return Ok(());
        };
        system().preallocate(&self.file, from, bytes)
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn map(&self, bytes: usize) -> io::Result<Arc<dyn Map>> {
        Ok(Arc::new(FileMap::new(Arc::clone(&self.file), bytes)?))
    }
}

/// Calls `read` until `buffer` is full or the file ends. Returns the number of bytes read.
fn fill(
    position: u64,
    buffer: &mut [u8],
    read: impl Fn(u64, &mut [u8]) -> io::Result<usize>,
) -> io::Result<usize> {
    let mut filled = 0;
    while let Some(rest) = buffer.get_mut(filled..).filter(|rest| !rest.is_empty()) {
        match read(position + u64::try_from(filled).map_err(io::Error::other)?, rest) {
            Ok(0) => break,
            Ok(bytes) => filled += bytes,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

/// The parts that still have to be written.
struct Rest<'a> {
    /// The rest of a part that was written incompletely.
    started: &'a [u8],
    parts: &'a [&'a [u8]],
}

impl<'a> Rest<'a> {
    fn new(parts: &'a [&'a [u8]]) -> Self {
        Self { started: &[], parts }
    }

    /// Puts the next bytes, at most [`WRITE_BYTES`], into `slices`. Returns the number of slices
    /// used.
    fn fill(&self, slices: &mut [IoSlice<'a>; WRITE_PARTS]) -> usize {
        let parts = std::iter::once(self.started).chain(self.parts.iter().copied());
        let mut room = WRITE_BYTES;
        let mut used = 0;
        for part in parts.filter(|part| !part.is_empty()) {
            let (Some(slot), true) = (slices.get_mut(used), room > 0) else {
                break;
            };
            let taken = part.get(..room).unwrap_or(part);
            *slot = IoSlice::new(taken);
            room -= taken.len();
            used += 1;
        }
        used
    }

    fn advance(&mut self, mut written: usize) {
        loop {
            if let Some(rest) = self.started.get(written..).filter(|rest| !rest.is_empty()) {
                self.started = rest;
                return;
            }
            written -= self.started.len();
            let Some((first, others)) = self.parts.split_first() else {
                self.started = &[];
                return;
            };
            self.started = first;
            self.parts = others;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;
    use crate::fs::system::{EVICTIONS_MAX, report_missing};

    #[test]
    fn set_length_releases_preallocated_blocks() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("a");
        let file = OsFileSystem.create(&path).unwrap();
        file.write_at(0, &[b"0123"]).unwrap();
        let allocated = || fs::metadata(&path).unwrap().blocks() * 512;
        if file.preallocate(1 << 20).is_err() {
            return report_missing("preallocation");
        }
        assert!(allocated() >= 1 << 20);
        file.set_length(4).unwrap();
        assert!(allocated() < 1 << 17, "{} bytes are left", allocated());
        assert_eq!(OsFileSystem.read_small(&path, 4).unwrap(), b"0123");
    }

    #[test]
    fn nonblocking_read_of_evicted_range() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let file = OsFileSystem.create(&folder.path().join("a")).unwrap();
        file.write_at(0, &[&vec![7; 100_000]]).unwrap();
        file.sync().unwrap();
        let mut buffer = [0; 8_000];
        assert_eq!(file.read_nonblocking(0, &mut buffer).unwrap(), 8_000);
        if !system().knows_residency(&fs::File::open(folder.path()).unwrap()) {
            return report_missing("reads from the page cache only");
        }
        let refused = (0..EVICTIONS_MAX).find_map(|_| {
            file.forget(0, 100_000);
            file.read_nonblocking(50_000, &mut buffer).err()
        });
        assert_eq!(refused.expect("a refused read").kind(), io::ErrorKind::WouldBlock);
        assert_eq!(file.read_at(50_000, &mut buffer).unwrap(), 8_000);
        assert_eq!(file.read_nonblocking(50_000, &mut buffer).unwrap(), 8_000);
    }

    #[test]
    fn writes_are_split_into_bounded_slices() {
        let large = vec![1; WRITE_BYTES + 1000];
        let many: Vec<&[u8]> = std::iter::repeat_n(&b"ab"[..], 3 * WRITE_PARTS).collect();
        let head = [0; 16];
        let mut parts: Vec<&[u8]> = vec![&head, &large, &[]];
        parts.extend(many);
        let total: usize = parts.iter().map(|part| part.len()).sum();
        let mut rest = Rest::new(&parts);
        let mut seen = 0;
        let mut calls = 0;
        loop {
            let mut slices = [IoSlice::new(&[]); WRITE_PARTS];
            let used = rest.fill(&mut slices);
            let bytes: usize = slices[..used].iter().map(|slice| slice.len()).sum();
            assert!(bytes <= WRITE_BYTES);
            if used == 0 {
                break;
            }
            // As the kernel may: less than what was asked for.
            let written = bytes.div_ceil(1 + calls % 3);
            rest.advance(written);
            seen += written;
            calls += 1;
        }
        assert_eq!(seen, total);
    }

    #[test]
    fn subvolumes_of_btrfs_have_one_device() {
        let mounts = "20 1 8:1 / / rw - ext4 /dev/sda1 rw\n\
                      21 20 0:35 /a /a rw - btrfs /dev/sdb rw\n\
                      22 20 0:35 /b /b rw - btrfs /dev/sdb rw\n\
                      23 22 8:3 / /b/other rw - xfs /dev/sdc rw";
        let devices = ["/a/data", "/b", "/b/other/data", "/ab"]
            .map(|path| btrfs_device(mounts, Path::new(path)));
        assert_eq!(devices, [Some("0:35"), Some("0:35"), None, None]);
    }
}
