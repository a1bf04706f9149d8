//! The progress of compaction, in a small file in the partition's folder.
//!
//! It consists of two offsets. Compaction does not search below `cleaned_end` again, and a follower
//! that was away must not continue below `removed_tombstones_end`. A truncation lowers them, so
//! that they do not cover the records that are appended next.
//!
//! A second file has a copy, with a tag that identifies the partition. If the copy disagrees, the
//! main file is missing, outdated or from another partition, and counts as damaged.

use std::io;
use std::path::Path;

use thalweg_protocol::Offset;

use super::checkpoint::{self, CheckpointError, CheckpointFormat};
use super::file_names::{COMPACTION_COPY_FILE, COMPACTION_FILE};
use super::file_tag::FileTag;
use crate::fs::FileSystem;

/// The newest version. A log without removed tombstones still gets version 1, which contains only
/// the cleaned end.
const FORMAT: CheckpointFormat = CheckpointFormat { tag: *b"CMPT", version: 2, bytes_max: 64 };

/// The tag, and then the content of the file.
const COPY_FORMAT: CheckpointFormat = CheckpointFormat { tag: *b"CMPC", version: 1, bytes_max: 64 };

/// The content of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompactionProgress {
    /// Everything below was compacted. Without it, the whole log is read again, and its
    /// tombstones get new horizons.
    pub(crate) cleaned_end: Offset,
    /// Expired tombstones below this offset may have been removed.
    pub(crate) removed_tombstones_end: Offset,
}

impl CompactionProgress {
    pub(crate) const NOTHING: Self =
        Self { cleaned_end: Offset::ZERO, removed_tombstones_end: Offset::ZERO };

    /// The valid part after a truncation from `log_end` to `end`. A replica that is still copying a
    /// log may know of tombstones that were removed above its own end; this remains true.
    pub(crate) fn truncated(self, log_end: Offset, end: Offset) -> Self {
        let is_own = self.removed_tombstones_end <= log_end;
        let removed_tombstones_end = self.removed_tombstones_end;
        Self {
            cleaned_end: self.cleaned_end.min(end),
            removed_tombstones_end: if is_own {
                removed_tombstones_end.min(end)
            } else {
                removed_tombstones_end
            },
        }
    }

    /// The larger value of each offset.
    pub(crate) fn max(self, other: Self) -> Self {
        Self {
            cleaned_end: self.cleaned_end.max(other.cleaned_end),
            removed_tombstones_end: self.removed_tombstones_end.max(other.removed_tombstones_end),
        }
    }

    /// Loads the progress of a log that ends at `log_end`, and corrects the file if necessary. A
    /// cleaned end above the log end is lowered, because later records may get these offsets.
    pub(crate) fn load(
        fs: &dyn FileSystem,
        folder: &Path,
        tag: FileTag,
        log_end: Offset,
    ) -> io::Result<Self> {
        let path = folder.join(COMPACTION_FILE);
        let found = match checkpoint::read(fs, &path, &FORMAT) {
            Ok(None) => Some(Self::NOTHING),
            Ok(Some(read)) => Self::decode(&read.content),
            Err(_) => None,
        };
        let copy = Self::read_copy(fs, folder, tag);
        let found = found.filter(|found| copy.is_none_or(|copy| copy == *found));
        let corrected = match found {
            Some(found) => Self { cleaned_end: found.cleaned_end.min(log_end), ..found },
            // The file cannot be read, so any tombstone may have been removed.
            None => Self { removed_tombstones_end: log_end, ..Self::NOTHING },
        };
        if Some(corrected) != found && corrected.save(fs, folder, tag).is_err() {
            // Without space for a new file, empty the old one. It then counts as damaged.
            let file = if fs.exists(&path) { fs.open(&path)? } else { fs.create(&path)? };
            file.set_length(0)?;
            file.sync()?;
        }
        if copy.is_none() && found == Some(corrected) && corrected != Self::NOTHING {
            corrected.write_copy(fs, folder, tag);
        }
        Ok(corrected)
    }

    /// Writes the file durably.
    pub(crate) fn save(
        self,
        fs: &dyn FileSystem,
        folder: &Path,
        tag: FileTag,
    ) -> Result<(), CheckpointError> {
        let write = |path: &Path, format: &CheckpointFormat, content: &[u8]| {
            checkpoint::write(fs, path, format, content)
        };
        self.save_by(fs, folder, tag, write)
    }

    /// Like [`save`](Self::save), but `write` replaces the file.
    pub(crate) fn save_by(
        self,
        fs: &dyn FileSystem,
        folder: &Path,
        tag: FileTag,
        write: impl FnOnce(&Path, &CheckpointFormat, &[u8]) -> Result<(), CheckpointError>,
    ) -> Result<(), CheckpointError> {
        // A copy that stays only makes the next start more cautious.
        drop(fs.remove(&folder.join(COMPACTION_COPY_FILE)));
        let (format, content) = self.encode();
        write(&folder.join(COMPACTION_FILE), &format, &content)?;
        self.write_copy(fs, folder, tag);
        Ok(())
    }

    /// Does not sync, and ignores failures: a start writes the copy if it is missing or torn.
    fn write_copy(self, fs: &dyn FileSystem, folder: &Path, tag: FileTag) {
        let path = folder.join(COMPACTION_COPY_FILE);
        let content = [&tag.get().to_be_bytes()[..], &self.encode().1].concat();
        let bytes = checkpoint::encode(&COPY_FORMAT, &content);
        drop(fs.remove(&path));
        drop(fs.create(&path).and_then(|file| file.write_at(0, &[&bytes])));
    }

    /// `None` if the copy is missing, damaged or from another partition.
    fn read_copy(fs: &dyn FileSystem, folder: &Path, tag: FileTag) -> Option<Self> {
        let copy =
            checkpoint::read(fs, &folder.join(COMPACTION_COPY_FILE), &COPY_FORMAT).ok()??;
        Self::decode(copy.content.strip_prefix(&tag.get().to_be_bytes()[..])?)
    }

    /// The format and the content of the file.
    fn encode(self) -> (CheckpointFormat, Vec<u8>) {
        let cleaned_end = self.cleaned_end.get().to_be_bytes();
        if self.removed_tombstones_end == Offset::ZERO {
            return (CheckpointFormat { version: 1, ..FORMAT }, cleaned_end.to_vec());
        }
        let tombstones = self.removed_tombstones_end.get().to_be_bytes();
        (FORMAT, [cleaned_end, tombstones].concat())
    }

    /// `None` if the content has the format of neither version.
    fn decode(content: &[u8]) -> Option<Self> {
        let (cleaned_end, rest) = content.split_first_chunk()?;
        let cleaned_end = Offset::new(i64::from_be_bytes(*cleaned_end));
        let tombstones = match rest {
            // Version 1 was written when partitions had one replica, so no follower can have missed
            // a tombstone.
            [] => 0,
            rest => i64::from_be_bytes(rest.try_into().ok()?),
        };
        Some(Self { cleaned_end, removed_tombstones_end: Offset::new(tombstones) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_versions_round_trip() {
        for (tombstones, version) in [(0, 1), (7, 2)] {
            let removed_tombstones_end = Offset::new(tombstones);
            let written =
                CompactionProgress { cleaned_end: Offset::new(40), removed_tombstones_end };
            let (format, content) = written.encode();
            assert_eq!(format.version, version);
            assert_eq!(CompactionProgress::decode(&content), Some(written));
        }
        assert_eq!(CompactionProgress::decode(&[0; 12]), None);
    }
}
