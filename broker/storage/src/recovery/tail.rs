//! The bytes above the recovery point: rewrite those that are kept, and copy aside those that are
//! truncated.

use std::io;
use std::ops::Range;
use std::path::PathBuf;

use thalweg_protocol::Offset;

use crate::fs::{File, Salvaging, Syncs, is_full};
use crate::segment::PartitionDir;
use crate::state::{FileKind, FileName, outdated_segments};

/// The size of one copy.
const PIECE_BYTES: u64 = 1024 * 1024;

/// Rewrites the kept tail and syncs it, because after a failed sync its pages may look clean
/// without being on the disk. Leaves unreadable pages alone.
///
/// The start has just judged these bytes, and they may include damage that it keeps. So they are
/// copied as they are, whereas the later rewrite of an `InheritedTail` verifies each batch again.
pub(crate) fn rewrite(file: &Salvaging, from: u64, end: u64, syncs: &Syncs) -> io::Result<()> {
    for part in file.readable_parts(from..end) {
        in_pieces(file.strict(), part, |position, piece| file.write_at(position, &[piece]))?;
    }
    syncs.run_or_defer(|| file.sync())
}

/// Copies the bytes that are about to be truncated to `<offset>.cut`. Returns false if the disk is
/// full: opening the log matters more than the copy of a torn tail.
pub(crate) fn copy_aside(
    partition_dir: &PartitionDir,
    file: &dyn File,
    range: Range<u64>,
    offset: Offset,
) -> io::Result<bool> {
    let path = FileName::new(offset, FileKind::TruncatedTail).path(&partition_dir.path);
    if partition_dir.fs.exists(&path) {
        partition_dir.fs.remove(&path)?;
    }
    let from = range.start;
    let copy = || {
        let target = partition_dir.fs.create(&path)?;
        in_pieces(file, range, |position, piece| target.write_at(position - from, &[piece]))?;
        target.sync()
    };
    match copy() {
        Err(error) if is_full(&error) => {
            drop(partition_dir.fs.remove(&path));
            Ok(false)
        }
        other => other.map(|()| true),
    }
}

/// The number of `.cut` files kept in a partition's folder. Those of the latest recovery are always
/// kept.
const TAILS_KEPT: usize = 4;

/// Deletes the oldest `.cut` files. Those named by `latest` are kept.
pub(crate) fn remove_old_tails(partition_dir: &PartitionDir, latest: &[Offset]) {
    // These files are only for administrators, so errors do not matter.
    let listed = partition_dir.fs.list(&partition_dir.path).unwrap_or_default();
    let names = listed.iter().filter_map(|path| FileName::parse(path.file_name()?.to_str()?));
    let older =
        names.filter(|name| name.kind == FileKind::TruncatedTail && !latest.contains(&name.offset));
    let older: Vec<FileName> = older.collect();
    let kept = TAILS_KEPT.saturating_sub(latest.len());
    for name in older.iter().take(older.len().saturating_sub(kept)) {
        drop(partition_dir.fs.remove(&name.path(&partition_dir.path)));
    }
}

/// Sets the segments aside that compaction had replaced, and returns their base offsets. Where they
/// stood for the compacted segment, its offsets are missing afterwards.
pub(crate) fn set_outdated_aside(
    partition_dir: &PartitionDir,
    listed: &[PathBuf],
) -> io::Result<Vec<Offset>> {
    let PartitionDir { fs, path, .. } = partition_dir;
    let outdated = outdated_segments(&**fs, path, listed)?;
    outdated.iter().try_for_each(|base| set_aside(partition_dir, *base))?;
    if !outdated.is_empty() {
        // Their marks are removed next.
        fs.sync_folder(path)?;
    }
    Ok(outdated)
}

/// Renames a whole segment to `.cut` and deletes its indexes.
pub(crate) fn set_aside(partition_dir: &PartitionDir, base_offset: Offset) -> io::Result<()> {
    let path = |kind| FileName::new(base_offset, kind).path(&partition_dir.path);
    partition_dir.fs.rename(&path(FileKind::Log), &path(FileKind::TruncatedTail))?;
    for kind in [FileKind::OffsetIndex, FileKind::TimeIndex, FileKind::Checksums] {
        // If this fails, the next start deletes the index.
        drop(partition_dir.fs.remove(&path(kind)));
    }
    Ok(())
}

/// Passes the bytes of a range to `take`, piece by piece.
fn in_pieces(
    file: &dyn File,
    range: Range<u64>,
    mut take: impl FnMut(u64, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let mut buffer = Vec::new();
    let mut position = range.start;
    while position < range.end {
        let count = (range.end - position).min(PIECE_BYTES);
        buffer.resize(usize::try_from(count).map_err(io::Error::other)?, 0);
        if file.read_at(position, &mut buffer)? < buffer.len() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        take(position, &buffer)?;
        position += count;
    }
    Ok(())
}
