//! Separates a file from the pages that sockets hold, before the file is truncated.
//!
//! After `sendfile`, a socket refers to pages of the page cache until its receiver has them. The
//! kernel caches a file in *folios*, which are aligned runs of pages. A truncation drops the folios
//! behind the new end unchanged, but it zeroes the rest of the folio that contains the new end.
//!
//! ```text
//!     |   folio   |   folio   |   folio   |
//!                      ^ new end
//!         kept         |zeroed|  dropped
//! ```
//!
//! So that folio must leave the cache first. The sockets then keep its bytes for themselves, and
//! the file gets a new folio from the disk. Never changes a byte of the file, and never waits for a
//! receiver.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use super::aligned::{AlignedBuffer, BLOCK_BYTES};
use super::mmap::{can_send, is_page_cached};
use super::system::system;

/// The largest folio with pages of 4 KiB.
pub(crate) const FOLIO_BYTES_MAX: u64 = 2 << 20;

/// A single write is enough, unless a reader of the kept bytes loads the folio again at once.
const WRITES_MAX: usize = 100;

/// See [`super::File::detach_page`].
pub(super) fn detach(file: &Arc<File>, position: u64) -> io::Result<()> {
    let length = file.metadata()?.len();
    if position >= length || !can_send(file) {
        return Ok(());
    }
    let start = position - position % BLOCK_BYTES as u64;
    // A sandbox may forbid the question. The write below then runs once, and is not confirmed.
    if try_to_drop(file, start).unwrap_or(false) {
        return Ok(());
    }
    let mut buffer = AlignedBuffer::default();
    buffer.make_room(BLOCK_BYTES);
    let block = &mut buffer[..BLOCK_BYTES];
    let filled = usize::try_from(length - start).map_or(BLOCK_BYTES, |rest| rest.min(BLOCK_BYTES));
    file.read_exact_at(&mut block[..filled], start)?;
    // A direct write must not leave stale bytes in the cache. So the kernel writes the folio back
    // and removes it, even if sockets hold it. The truncation would rewrite this block anyway.
    system().bypass_page_cache(file);
    for _ in 0..WRITES_MAX {
        file.write_all_at(block, start)?;
        if try_to_drop(file, start).unwrap_or(true) {
            return Ok(());
        }
    }
    Err(io::Error::other(format!(
        "the page at byte {start} does not leave the page cache; stop other readers of the file"
    )))
}

/// Returns whether the page at `start` has left the cache. The kernel keeps a folio that is held,
/// mapped or dirty.
fn try_to_drop(file: &Arc<File>, start: u64) -> io::Result<bool> {
    system().forget(file, start - start % FOLIO_BYTES_MAX, FOLIO_BYTES_MAX);
    is_page_cached(file, start).map(|is_cached| !is_cached)
}
