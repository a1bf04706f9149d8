//! Iterates over the batches of a segment, and over the damaged ranges between them.
//!
//! After damage, every byte is tried as the start of a batch: the length of a damaged batch cannot
//! be trusted, and one damaged batch must not hide the valid ones after it.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use bytes::Bytes;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{Batch, BatchHeader, HEADER_BYTES};

/// The number of bytes of one read.
const WINDOW_BYTES: usize = 256 * 1024;

/// The position of the magic byte in a batch.
const MAGIC_AT: usize = 16;

/// A part of a segment.
#[derive(Debug)]
pub(super) enum SegmentItem {
    /// A batch with a correct checksum.
    Batch(PositionedBatch),
    /// Bytes that do not form a valid batch.
    Bad(BadRange),
}

/// A batch and its position.
#[derive(Debug)]
pub(super) struct PositionedBatch {
    /// The position of its first byte.
    pub(super) position: u64,
    /// The whole batch.
    pub(super) batch: Batch,
}

/// Bytes that do not form a valid batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BadRange {
    /// The first byte.
    pub(super) from: u64,
    /// One after the last byte.
    pub(super) to: u64,
    /// The reason why no valid batch starts here.
    pub(super) reason: String,
    /// Whether the bytes begin with zeros instead of a header.
    pub(super) begins_with_zeros: bool,
    /// The offset that was expected here; -1 at the start.
    pub(super) expected: Offset,
    /// Whether no valid batch follows in the file.
    pub(super) is_tail: bool,
}

fn is_zeroed_header(bytes: &[u8]) -> bool {
    bytes == [0; HEADER_BYTES]
}

#[derive(Debug)]
pub(super) struct SegmentScanner {
    file: File,
    position: u64,
    end: u64,
    expected: Offset,
    window: Vec<u8>,
    window_at: u64,
}

impl SegmentScanner {
    /// Opens a segment and starts at its first byte.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let end = file.metadata()?.len();
        Ok(Self {
            file,
            position: 0,
            end,
            expected: Offset::NONE,
            window: Vec::new(),
            window_at: 0,
        })
    }

    /// The position of the next batch.
    pub(super) const fn position(&self) -> u64 {
        self.position
    }

    /// The file's length.
    pub(super) const fn end(&self) -> u64 {
        self.end
    }

    /// The next batch or damaged range; `None` at the end.
    pub(super) fn step(&mut self) -> io::Result<Option<SegmentItem>> {
        if self.position >= self.end {
            return Ok(None);
        }
        let from = self.position;
        match self.batch_at(from)? {
            Ok(batch) => {
                self.advance_past(&batch);
                Ok(Some(SegmentItem::Batch(PositionedBatch { position: from, batch })))
            }
            Err(reason) => {
                let begins_with_zeros = is_zeroed_header(self.bytes(from, HEADER_BYTES)?);
                let to = self.next_good(from + 1)?;
                self.position = to;
                let expected = self.expected;
                let is_tail = to == self.end;
                let range = BadRange { from, to, reason, begins_with_zeros, expected, is_tail };
                Ok(Some(SegmentItem::Bad(range)))
            }
        }
    }

    fn advance_past(&mut self, batch: &Batch) {
        self.position += u64::try_from(batch.header.total_bytes()).unwrap_or(u64::MAX);
        self.expected = batch.header.next_offset();
    }

    /// Reads the batch at `position`, or returns the reason why there is none.
    fn batch_at(&mut self, position: u64) -> io::Result<Result<Batch, String>> {
        let left = self.end - position;
        let head = self.bytes(position, HEADER_BYTES)?;
        if head.len() < HEADER_BYTES {
            return Ok(Err(format!("{left} bytes are left, a batch has at least {HEADER_BYTES}")));
        }
        if is_zeroed_header(head) {
            return Ok(Err("zeros".to_owned()));
        }
        let header = match BatchHeader::decode(head) {
            Ok(header) => header,
            Err(error) => return Ok(Err(error.to_string())),
        };
        let total = header.total_bytes();
        if header.magic != 2 {
            let magic = header.magic;
            return Ok(Err(format!("magic {magic}: this release reads batches of magic 2 only")));
        }
        if header.base_offset < self.expected {
            let found = header.base_offset;
            let expected = self.expected;
            return Ok(Err(format!("base offset {found} where {expected} or more was expected")));
        }
        if u64::try_from(total).is_ok_and(|total| total > left) {
            return Ok(Err(format!("a batch of {total} bytes, of which {left} are there")));
        }
        let bytes = Bytes::copy_from_slice(self.bytes(position, total)?);
        let batch = Batch::decode(&bytes).and_then(|batch| batch.verify_checksum().map(|()| batch));
        Ok(batch.map_err(|error| error.to_string()))
    }

    /// Reads up to `count` bytes at `position`; fewer at the end of the file.
    fn bytes(&mut self, position: u64, count: usize) -> io::Result<&[u8]> {
        let at = position.checked_sub(self.window_at).and_then(|at| usize::try_from(at).ok());
        let at = match at {
            Some(at) if at.saturating_add(count) <= self.window.len() => at,
            _ => {
                self.fill(position, count.max(WINDOW_BYTES))?;
                0
            }
        };
        let end = self.window.len().min(at.saturating_add(count));
        Ok(self.window.get(at..end).unwrap_or_default())
    }

    fn fill(&mut self, position: u64, count: usize) -> io::Result<()> {
        let left = usize::try_from(self.end.saturating_sub(position)).unwrap_or(usize::MAX);
        self.window.resize(count.min(left), 0);
        self.window_at = position;
        self.file.read_exact_at(&mut self.window, position).map_err(|error| {
            self.window.clear();
            if error.kind() == io::ErrorKind::UnexpectedEof {
                io::Error::other("a segment shrank while it was read; stop its broker first")
            } else {
                error
            }
        })
    }

    /// The position of the next valid batch at or after `from`; the end of the file if there is
    /// none.
    fn next_good(&mut self, from: u64) -> io::Result<u64> {
        let header_bytes = u64::try_from(HEADER_BYTES).map_err(io::Error::other)?;
        let mut position = from;
        while position + header_bytes <= self.end {
            let block = self.bytes(position, WINDOW_BYTES / 2)?;
            let candidates = block.windows(HEADER_BYTES);
            // Checking the magic byte first excludes nearly every position. A first byte below 128
            // means that the base offset is not negative.
            let found = candidates.enumerate().find_map(|(place, head)| {
                let is_batch = head.get(MAGIC_AT) == Some(&2)
                    && head.first().is_some_and(|byte| *byte < 128)
                    && BatchHeader::decode(head).is_ok_and(|header| header.record_count >= 0);
                is_batch.then_some(place)
            });
            let skipped = found.unwrap_or(block.len() + 1 - HEADER_BYTES);
            position += u64::try_from(skipped).map_err(io::Error::other)?;
            if found.is_some() {
                if self.batch_at(position)?.is_ok() {
                    return Ok(position);
                }
                position += 1;
            }
        }
        Ok(self.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_that_shrinks_is_an_error() {
        for length in [0, 500] {
            let file = tempfile::NamedTempFile::new().unwrap();
            file.as_file().set_len(1_000).unwrap();
            let mut segment = SegmentScanner::open(file.path()).unwrap();
            file.as_file().set_len(length).unwrap();
            let error = segment.step().unwrap_err();
            assert!(error.to_string().contains("shrank"), "{error}");
        }
    }
}
