//! A *rewrite mark* is an empty file that identifies a segment which compaction or a repair has
//! written. With it, a start detects older segments that were put back, as from a backup.
//!
//! Those segments have valid batches and a matching checksum list, but may have records whose
//! tombstones are gone. Only the mark tells them apart. Its facts are in its name, so that a backup
//! that is copied over the folder cannot replace it.
//!
//! Invariant: a mark is removed durably before the log changes the files at its offsets. A missing
//! mark proves nothing.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use thalweg_protocol::Offset;

use super::file_names::{ASIDE_SUFFIX, FileKind, FileName};
use crate::fs::FileSystem;

const PREFIX: &str = "rewritten-";

/// The size of one read of a checksum list.
const PIECE_BYTES: usize = 64 << 10;

/// The name of an empty file. Releases up to 0.3.0 remove it like every `.tmp` file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RewriteMark {
    pub(crate) base: Offset,
    /// The base offset of the next segment.
    pub(crate) end: Offset,
    /// The size of the data file.
    bytes: u64,
    /// The CRC-32 of the checksum list.
    list_crc: u32,
}

impl RewriteMark {
    /// Marks the segment with these offsets, whose files have their final names. Does not sync.
    pub(crate) fn create(
        fs: &dyn FileSystem,
        folder: &Path,
        offsets: Range<Offset>,
        bytes: u64,
    ) -> io::Result<()> {
        let list_crc = list_crc(fs, folder, offsets.start)?;
        let mark = Self { base: offsets.start, end: offsets.end, bytes, list_crc };
        fs.create(&folder.join(mark.name())).map(drop)
    }

    /// Durably removes the marks of the segments that have any of these offsets.
    pub(crate) fn withdraw(
        fs: &dyn FileSystem,
        folder: &Path,
        offsets: Range<Offset>,
    ) -> io::Result<()> {
        let overlaps = |mark: Self| mark.base < offsets.end && offsets.start < mark.end;
        let mut marks = fs.list(folder)?;
        marks.retain(|path| Self::of_file(path).is_some_and(overlaps));
        marks.iter().try_for_each(|path| fs.remove(path))?;
        if marks.is_empty() { Ok(()) } else { fs.sync_folder(folder) }
    }

    /// `None` if the file has a name of another form.
    pub(crate) fn of_file(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_str()?;
        let mut numbers = name.strip_prefix(PREFIX)?.strip_suffix(ASIDE_SUFFIX)?.split('-');
        let mark = Self {
            base: Offset::new(numbers.next()?.parse().ok()?),
            end: Offset::new(numbers.next()?.parse().ok()?),
            bytes: numbers.next()?.parse().ok()?,
            list_crc: numbers.next()?.parse().ok()?,
        };
        (mark.name() == name).then_some(mark)
    }

    fn name(self) -> String {
        let Self { base, end, bytes, list_crc } = self;
        format!("{PREFIX}{:020}-{:020}-{bytes}-{list_crc}{ASIDE_SUFFIX}", base.get(), end.get())
    }

    /// Whether the segment at `base` is one of those that the marked segment has replaced. With the
    /// same base offset, both its size and its checksum list must differ from the mark. If only the
    /// size differs, it is the marked segment itself, damaged.
    fn has_replaced(self, fs: &dyn FileSystem, folder: &Path, base: Offset) -> io::Result<bool> {
        if base != self.base {
            return Ok(self.base < base && base < self.end);
        }
        let bytes = fs.open(&FileName::new(base, FileKind::Log).path(folder))?.length()?;
        Ok(bytes != self.bytes && list_crc(fs, folder, base).ok() != Some(self.list_crc))
    }
}

/// The base offsets of the segments among the `listed` files of `folder` that compaction or a
/// repair had replaced.
pub fn outdated_segments(
    fs: &dyn FileSystem,
    folder: &Path,
    listed: &[PathBuf],
) -> io::Result<Vec<Offset>> {
    let names = listed.iter().filter_map(|path| FileName::parse(path.file_name()?.to_str()?));
    let logs = names.filter(|name| name.kind == FileKind::Log && !name.deleted);
    let mut bases: Vec<_> = logs.map(|name| name.offset).collect();
    bases.sort_unstable();
    let mut outdated = Vec::new();
    for mark in listed.iter().filter_map(|path| RewriteMark::of_file(path)) {
        let first = bases.partition_point(|base| *base < mark.base);
        for base in bases.iter().skip(first).take_while(|base| **base < mark.end) {
            if mark.has_replaced(fs, folder, *base)? {
                outdated.push(*base);
            }
        }
    }
    outdated.sort_unstable();
    outdated.dedup();
    Ok(outdated)
}

fn list_crc(fs: &dyn FileSystem, folder: &Path, base: Offset) -> io::Result<u32> {
    let file = fs.open(&FileName::new(base, FileKind::Checksums).path(folder))?;
    let mut hasher = crc32fast::Hasher::new();
    let mut piece = vec![0; PIECE_BYTES];
    for position in (0..file.length()?).step_by(PIECE_BYTES) {
        let read = file.read_at(position, &mut piece)?;
        hasher.update(piece.get(..read).unwrap_or_default());
    }
    Ok(hasher.finalize())
}
