//! A read-only map of one file.
//!
//! Owns the only unsafe code of the project: making a slice of a range of the map, and asking which
//! of its pages are in memory. Never writes to a map, and touches only requested bytes: a map may
//! be longer than the file, and touching a page after the file's end raises `SIGBUS`.
//!
//! Invariants: when a slice is made, its bytes are below the file's written length. They do not
//! change afterwards, because the log only appends. The file is not truncated below them while they
//! are held, because a truncation only seals the segment. The lock file of the log directory keeps
//! other brokers away.
#![expect(
    unsafe_code,
    reason = "a slice of mapped memory cannot be made without; see SAFETY below"
)]

use std::fs;
use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::FileExt;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use memmap2::{MmapOptions, MmapRaw};
use rustix::buffer::spare_capacity;
use rustix::io::{pread, retry_on_intr};

use super::file_system::Map;
use super::system::system;

/// The distance between the bytes that [`Map::is_resident`] reads if a filter of system calls
/// refuses `mincore`. The kernel reads ahead and reclaims pages in pieces of about this size.
const PROBE_BYTES: usize = 64 * 1024;

/// The smallest size of a page.
const PAGE_BYTES_MIN: usize = 4096;

/// The size of one read if the kernel cannot populate a map.
const READ_BYTES: usize = 64 * 1024;

/// The map, and its file for checks and reads that must return an error instead of raising a
/// signal.
#[derive(Debug)]
pub(super) struct FileMap {
    memory: MmapRaw,
    file: Arc<fs::File>,
    /// Asked when the first large slice is sent.
    can_send: OnceLock<bool>,
}

impl FileMap {
    /// Maps the first `bytes` bytes of `file`, which may be shorter.
    pub(super) fn new(file: Arc<fs::File>, bytes: usize) -> io::Result<Self> {
        let memory = MmapOptions::new().len(bytes).map_raw_read_only(&*file)?;
        Ok(Self { memory, file, can_send: OnceLock::new() })
    }

    fn assert_within(&self, position: usize, bytes: usize) {
        let end = position.checked_add(bytes);
        assert!(
            end.is_some_and(|end| end <= self.memory.len()),
            "range of {bytes} bytes at {position} is past the end of a map of {} bytes",
            self.memory.len()
        );
    }

    /// Whether the byte at `position` is in the file and in the page cache; `None` if the system
    /// cannot tell.
    fn is_byte_resident(&self, position: usize) -> Option<bool> {
        match system().read_cached(&self.file, position as u64, &mut [0]) {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => None,
            read => Some(read.is_ok_and(|bytes| bytes == 1)),
        }
    }

    /// Whether each page of the range is in the page cache. Loads no page.
    fn resident_pages(&self, position: usize, bytes: usize) -> io::Result<Vec<bool>> {
        self.assert_within(position, bytes);
        let page_bytes = page_bytes()?;
        let start = position - position % page_bytes;
        let length = position + bytes - start;
        let mut states = vec![0_u8; length.div_ceil(page_bytes)];
        let address = self.memory.as_mut_ptr().wrapping_add(start);
        // SAFETY: the call writes one byte for each page of the range, and `states` has that many.
        // The range begins at a page and is within the map (asserted), whose bytes are not touched.
        let result = unsafe { libc::mincore(address.cast(), length, states.as_mut_ptr().cast()) };
        if result != 0 {
            return Err(io::Error::last_os_error());
        }
        Ok(states.into_iter().map(|state| state & 1 == 1).collect())
    }

    /// Like [`resident_pages`](Self::resident_pages), but for a sample of the pages.
    fn are_probes_resident(&self, position: usize, bytes: usize) -> bool {
        let mut probes = (position..position + bytes).step_by(PROBE_BYTES);
        probes.all(|probe| self.is_byte_resident(probe) != Some(false))
    }

    /// Loads the range through the page cache, where the system cannot populate a map.
    fn read_through(&self, position: usize, bytes: usize) -> io::Result<()> {
        let mut buffer = vec![0; bytes.min(READ_BYTES)];
        let end = position + bytes;
        let mut at = position;
        while at < end {
            let part = buffer.get_mut(..READ_BYTES.min(end - at)).unwrap_or_default();
            self.read(at, part)?;
            at += part.len();
        }
        Ok(())
    }
}

impl Map for FileMap {
    fn slice(self: Arc<Self>, position: usize, bytes: usize) -> Bytes {
        self.assert_within(position, bytes);
        if bytes == 0 {
            return Bytes::new();
        }
        Bytes::from_owner(Region { map: self, position, bytes })
    }

    fn is_resident(&self, position: usize, bytes: usize) -> bool {
        self.assert_within(position, bytes);
        if bytes == 0 {
            return true;
        }
        // Only a read shows that the file was not shortened within the last page of the range.
        let Some(has_last_byte) = self.is_byte_resident(position + bytes - 1) else {
            // File systems in memory never block, and on overlayfs or macOS every read would
            // otherwise go through the read pool.
            return true;
        };
        let is_one_page = position % PAGE_BYTES_MIN + bytes <= PAGE_BYTES_MIN;
        if !has_last_byte || is_one_page {
            return has_last_byte;
        }
        match self.resident_pages(position, bytes) {
            Ok(pages) => !pages.contains(&false),
            Err(_) => self.are_probes_resident(position, bytes),
        }
    }

    fn populate(&self, position: usize, bytes: usize) -> io::Result<()> {
        self.assert_within(position, bytes);
        if bytes == 0 {
            return Ok(());
        }
        match system().populate(&self.memory, position, bytes) {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                self.read_through(position, bytes)
            }
            other => other,
        }
    }

    fn read(&self, position: usize, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(buffer, u64::try_from(position).map_err(io::Error::other)?)
    }

    /// Does not zero the buffer first.
    fn read_to_vec(&self, position: usize, bytes: usize) -> io::Result<Vec<u8>> {
        let mut buffer = Vec::<u8>::with_capacity(bytes);
        while buffer.len() < bytes {
            let next = u64::try_from(position + buffer.len()).map_err(io::Error::other)?;
            let count = retry_on_intr(|| pread(&*self.file, spare_capacity(&mut buffer), next))?;
            if count == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        buffer.truncate(bytes);
        Ok(buffer)
    }

    fn addresses(&self) -> Range<usize> {
        let start = self.memory.as_ptr().addr();
        start..start + self.memory.len()
    }

    fn can_send(&self) -> bool {
        *self.can_send.get_or_init(|| can_send(&self.file))
    }

    fn send(&self, socket: BorrowedFd<'_>, position: usize, bytes: usize) -> io::Result<usize> {
        self.assert_within(position, bytes);
        assert!(self.can_send(), "a truncation could change the sent bytes");
        system().send(&self.file, socket, position as u64, bytes)
    }
}

/// Whether sockets may hold pages of this file, because `held_pages.rs` works for it. Larger pages
/// have larger folios, and are untested.
pub(super) fn can_send(file: &fs::File) -> bool {
    page_bytes().is_ok_and(|bytes| bytes == PAGE_BYTES_MIN) && system().can_detach_pages(file)
}

/// Whether the page at `position` is in the page cache. Loads no page.
pub(super) fn is_page_cached(file: &Arc<fs::File>, position: u64) -> io::Result<bool> {
    let position = usize::try_from(position).map_err(io::Error::other)?;
    let map = FileMap::new(Arc::clone(file), position + 1)?;
    Ok(map.resident_pages(position, 1)?.contains(&true))
}

/// The size of this system's pages.
fn page_bytes() -> io::Result<usize> {
    // SAFETY: the call takes a number and returns a number.
    let bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
    usize::try_from(bytes).map_err(io::Error::other)
}

/// Owns a slice and keeps its map alive.
struct Region {
    map: Arc<FileMap>,
    position: usize,
    bytes: usize,
}

impl AsRef<[u8]> for Region {
    fn as_ref(&self) -> &[u8] {
        self.map.assert_within(self.position, self.bytes);
        // SAFETY: the range is within the map (asserted), and the map lives as long as `self`. The
        // memory is readable, initialised and unchanged while the slice lives: the caller of
        // `slice` passed a range below the file's written length, bytes below it are never written
        // again, and the file is not truncated below what a reader holds (see the invariants
        // above). A `u8` has no alignment.
        unsafe {
            std::slice::from_raw_parts(self.map.memory.as_ptr().add(self.position), self.bytes)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fs::system::{EVICTIONS_MAX, report_missing};

    fn mapped(bytes: usize) -> (Arc<fs::File>, Arc<FileMap>) {
        let file = Arc::new(tempfile::tempfile().expect("a temporary file"));
        file.write_all_at(&vec![7; bytes], 0).unwrap();
        file.sync_all().unwrap();
        let map = FileMap::new(Arc::clone(&file), 1 << 20).unwrap();
        (file, Arc::new(map))
    }

    #[test]
    fn evicted_range_is_resident_after_populate() {
        let (file, map) = mapped(400_000);
        assert!(map.is_resident(0, 400_000));
        if !system().knows_residency(&file) {
            return report_missing("reads from the page cache only");
        }
        let is_evicted = (0..EVICTIONS_MAX).any(|_| {
            system().forget(&file, 0, 1 << 20);
            !map.is_resident(0, 400_000)
        });
        assert!(is_evicted);
        map.populate(0, 400_000).unwrap();
        assert!(map.is_resident(0, 400_000));
    }

    #[test]
    fn new_buffer_is_filled_or_refused() {
        let (file, map) = mapped(10);
        file.write_all_at(&[1, 2, 3], 4).unwrap();
        assert_eq!(map.read_to_vec(3, 5).unwrap(), [7, 1, 2, 3, 7]);
        assert!(map.read_to_vec(10, 0).unwrap().is_empty());
        assert_eq!(map.read_to_vec(3, 8).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }

    #[test]
    fn one_missing_page_is_seen() {
        let page = page_bytes().unwrap();
        let file = Arc::new(tempfile::tempfile().expect("a temporary file"));
        if !system().knows_residency(&file) {
            return report_missing("reads from the page cache only");
        }
        // The kernel may keep the pages of one write together, and evict only all of them.
        for number in 0..8 {
            file.write_all_at(&vec![7; page], (number * page) as u64).unwrap();
        }
        file.sync_all().unwrap();
        let map = FileMap::new(Arc::clone(&file), 8 * page).unwrap();
        let is_evicted = (0..EVICTIONS_MAX).any(|_| {
            system().forget(&file, 2 * page as u64, page as u64);
            !map.is_resident(100, 7 * page)
        });
        assert!(is_evicted);
        assert!(!map.resident_pages(page + 1, page).unwrap()[1]);
    }

    #[test]
    fn range_of_a_shortened_file_is_not_resident() {
        let (file, map) = mapped(400_000);
        if !system().knows_residency(&file) {
            return report_missing("reads from the page cache only");
        }
        file.set_len(399_999).unwrap();
        assert!(!map.is_resident(0, 400_000));
        assert!(!map.are_probes_resident(0, 500_000));
    }

    #[test]
    fn populate_by_reads_on_old_kernels() {
        let (_file, map) = mapped(200_000);
        map.read_through(1, 199_999).unwrap();
        assert!(map.read_through(1, 200_000).is_err());
    }

    #[test]
    #[should_panic(expected = "past the end of a map")]
    #[expect(clippy::disallowed_methods, reason = "the slice is never made")]
    fn slice_beyond_map_panics() {
        let (_file, map) = mapped(10);
        _ = map.slice(1 << 20, 1);
    }
}
