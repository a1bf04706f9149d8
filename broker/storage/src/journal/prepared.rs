//! `journal/files.checkpoint`: which files of a journal are *prepared*, that is filled with zeros
//! and synced. Only those files take frames, and they keep their size until the journal is removed.
//!
//! The numbers below are sizes in bytes.
//!
//! ```text
//!     journal id 16, number of files 4, size of each file 4
//! ```
//!
//! Invariant: the checkpoint counts a file after its preparation, and before its first frame. So a
//! file that a crash has left half prepared is never counted.

use std::io;

use bytes::{Buf, BufMut};

use super::files::{FileNumber, JournalFiles};
use super::frame::JournalId;
use crate::state::checkpoint::{self, CheckpointFormat};

const PREPARED_FILE: &str = "files.checkpoint";

const CONTENT_BYTES: usize = 24;

const FORMAT: CheckpointFormat =
    CheckpointFormat { tag: *b"JFIL", version: 1, bytes_max: CONTENT_BYTES };

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PreparedFiles {
    /// The files are numbered from 0.
    pub(super) count: usize,
    pub(super) file_bytes: u64,
}

impl PreparedFiles {
    pub(super) fn store(self, files: &JournalFiles, id: JournalId) -> io::Result<()> {
        let mut content = Vec::with_capacity(CONTENT_BYTES);
        content.put_u128(id.0);
        content.put_u32(u32::try_from(self.count).expect("a journal has at most 2 GiB"));
        content.put_u32(u32::try_from(self.file_bytes).expect("a file has at most 4 MiB"));
        let path = files.folder().join(PREPARED_FILE);
        checkpoint::replace_file(&*files.fs, &path, &checkpoint::encode(&FORMAT, &content))
    }

    /// Describes the first prepared file of the journal `id` that is missing or too short.
    pub(super) fn find_damage(files: &JournalFiles, id: JournalId) -> io::Result<Option<String>> {
        let prepared = match Self::load(files, id) {
            Some(stored) => stored,
            None => Self::infer(files, id)?,
        };
        let expected = prepared.file_bytes;
        for number in (0..prepared.count).map(FileNumber) {
            match files.length(number)? {
                None => return Ok(Some(format!("{number} is missing"))),
                Some(found) if found < expected => {
                    return Ok(Some(format!("{number} has only {found} of {expected} bytes")));
                }
                Some(_) => {}
            }
        }
        Ok(None)
    }

    /// `None` if the checkpoint cannot be used. It holds no records, so its loss is no damage.
    fn load(files: &JournalFiles, id: JournalId) -> Option<Self> {
        let path = files.folder().join(PREPARED_FILE);
        let found = checkpoint::read(&*files.fs, &path, &FORMAT).ok()??;
        let mut content = found.content.get(..CONTENT_BYTES)?;
        if content.get_u128() != id.0 {
            return None;
        }
        let count = usize::try_from(content.get_u32()).ok()?;
        Some(Self { count, file_bytes: content.get_u32().into() })
    }

    /// The facts that the files themselves show, for the journals of releases up to 0.5.0. Files
    /// are prepared in the order of their numbers, so only the last file can be half prepared. The
    /// broker's setting says nothing about the size, because it may have changed since the crash.
    fn infer(files: &JournalFiles, id: JournalId) -> io::Result<Self> {
        let numbers: Vec<_> = files.list()?.iter().filter_map(|it| FileNumber::of(it)).collect();
        let Some(&last) = numbers.iter().max() else { return Ok(Self::default()) };
        let last_has_frames = files.journal_of(last) == Some(id);
        let count = last.0.saturating_add(usize::from(last_has_frames));
        let mut file_bytes = 0;
        for number in numbers {
            file_bytes = file_bytes.max(files.length(number)?.unwrap_or(0));
        }
        Ok(Self { count, file_bytes })
    }
}
