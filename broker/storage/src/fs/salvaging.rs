//! A file whose unreadable pages are read as wrong bytes.
//!
//! A disk reports a bad sector as an I/O error. Through this file the batches in the sector fail
//! their checks instead, so they are recorded and repaired like all other damage. Use it only to
//! read batches that are verified afterwards.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex};

use rustix::io::Errno;
use thalweg_foundation::MutexExt;

use super::file_system::{File, Map, forward_to_file};

/// The unit in which the page cache fails.
const PAGE_BYTES: usize = 4096;

/// With more unreadable pages the whole disk has failed, and the error is returned. Each failure
/// may take seconds.
const BAD_PAGES_MAX: usize = 256;

/// Replaces unreadable bytes. Not zero, which is common in records: such a batch would pass its
/// checks and stay unreadable.
const FILLER: u8 = 0xA5;

/// Whether the disk could not read the bytes.
pub(crate) fn is_unreadable(error: &io::Error) -> bool {
    Errno::from_io_error(error) == Some(Errno::IO)
}

/// Lives for one read, one piece of a scrub, or one repair.
#[derive(Debug)]
pub(crate) struct Salvaging {
    file: Arc<dyn File>,
    /// The numbers of the pages that have failed. They are not read again.
    bad_pages: Mutex<BTreeSet<usize>>,
}

impl Salvaging {
    pub(crate) fn of(file: Arc<dyn File>) -> Self {
        Self { file, bad_pages: Mutex::default() }
    }
}

impl File for Salvaging {
    forward_to_file!();

    fn read_at(&self, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let mut bad_pages = self.bad_pages.locked();
        let start = usize::try_from(position).map_err(io::Error::other)?;
        let pages = start / PAGE_BYTES..(start + buffer.len()).div_ceil(PAGE_BYTES);
        if bad_pages.range(pages.clone()).next().is_none() {
            match self.file.read_at(position, buffer) {
                Err(error) if is_unreadable(&error) => {}
                other => return other,
            }
        }
        let mut filled = 0;
        for page in pages {
            let end = ((page + 1) * PAGE_BYTES - start).min(buffer.len());
            let part = buffer.get_mut(filled..end).unwrap_or_default();
            if !bad_pages.contains(&page) {
                match self.file.read_at(position + filled as u64, part) {
                    Ok(read) if read < part.len() => return Ok(filled + read),
                    Ok(_) => {}
                    Err(error) if is_unreadable(&error) && bad_pages.len() < BAD_PAGES_MAX => {
                        bad_pages.insert(page);
                    }
                    Err(error) => return Err(error),
                }
            }
            if bad_pages.contains(&page) {
                part.fill(FILLER);
            }
            filled = end;
        }
        Ok(filled)
    }
}
