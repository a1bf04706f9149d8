//! Ties the bytes of a response to their segment: to see whether they occupy disk space that is
//! needed, and to copy or send them without touching the map.
//!
//! The file system frees the blocks of a deleted segment only when no reader holds a slice of it
//! any more. If the disk is full, the server can close connections that hold such slices for too
//! long.

use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::{fmt, io};

use crate::fs::Map;
use crate::log_dir::LogDir;
use crate::segment::Segment;

/// Held by a response while it sends bytes of a segment.
#[derive(Clone)]
pub struct SegmentPin {
    segment: Arc<Segment>,
    dir: Arc<LogDir>,
    map: Arc<dyn Map>,
}

impl SegmentPin {
    pub(crate) fn new(segment: &Arc<Segment>, dir: &Arc<LogDir>, map: Arc<dyn Map>) -> Self {
        Self { segment: Arc::clone(segment), dir: Arc::clone(dir), map }
    }

    /// The addresses of the map that contains the bytes. The ranges of two pins are equal or
    /// disjoint.
    pub fn addresses(&self) -> Range<usize> {
        self.map.addresses()
    }

    pub(super) fn map(&self) -> Arc<dyn Map> {
        Arc::clone(&self.map)
    }

    pub(super) fn path(&self) -> PathBuf {
        self.segment.log_path()
    }

    /// Whether `source` lies in the map.
    pub fn contains(&self, source: &[u8]) -> bool {
        self.addresses().contains(&source.as_ptr().addr())
    }

    /// Copies `source` to `target`, which has the same length. Reads the file if `source` lies in
    /// the map: if its page was evicted and the disk fails, that returns an error, whereas touching
    /// the map raises `SIGBUS`.
    pub fn copy(&self, source: &[u8], target: &mut [u8]) -> io::Result<()> {
        if self.contains(source) {
            return self.map.read(source.as_ptr().addr() - self.addresses().start, target);
        }
        target.copy_from_slice(source);
        Ok(())
    }

    /// Like [`copy`](Self::copy), into a new buffer.
    pub(super) fn copy_to_vec(&self, source: &[u8]) -> io::Result<Vec<u8>> {
        if self.contains(source) {
            let position = source.as_ptr().addr() - self.addresses().start;
            return self.map.read_to_vec(position, source.len());
        }
        Ok(source.to_vec())
    }

    /// Whether the file system of the segment allows [`send`](Self::send).
    pub fn can_send(&self) -> bool {
        self.map.can_send()
    }

    /// Passes as much of `source` to `socket` as it takes, without a copy, and returns the number
    /// of bytes. `source` must lie in the map.
    pub fn send(&self, socket: BorrowedFd<'_>, source: &[u8]) -> io::Result<usize> {
        assert!(self.contains(source), "only bytes of the map are sent from the file");
        self.map.send(socket, source.as_ptr().addr() - self.addresses().start, source.len())
    }

    /// Whether the file is deleted while its directory has too little space for writes.
    pub fn pins_needed_space(&self) -> bool {
        self.segment.is_retired() && self.dir.is_full()
    }
}

impl fmt::Debug for SegmentPin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SegmentPin")
            .field("segment", &self.segment.base_offset())
            .finish_non_exhaustive()
    }
}
