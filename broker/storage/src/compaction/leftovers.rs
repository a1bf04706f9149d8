//! Cleans up after a compaction run that a crash interrupted.
//!
//! ```text
//!     found      meaning                              action
//!     .cleaned   the file may be incomplete           delete it
//!     .swap      the file is complete and valid       delete the old files between its offsets,
//!                                                     then rename it
//!     neither    no run, or a complete one            none
//! ```
//!
//! In each case the log then contains either the old segments or the new one. A `.swap` file is on
//! stable storage before the first old file is deleted, and the deletion of the last old file is
//! durable before the `.swap` file gets its final name.

use std::io;
use std::path::PathBuf;

use super::swap::{Stage, SwapName};
use crate::segment::PartitionDir;
use crate::state::{FileKind, FileName};

/// Completes or reverts an interrupted replacement. Returns the number of completed ones.
pub(crate) fn finish_interrupted_runs(
    partition_dir: &PartitionDir,
    listed: &[PathBuf],
) -> io::Result<u64> {
    let names = listed.iter().filter_map(|path| path.file_name()?.to_str());
    let mut found: Vec<SwapName> = names.clone().filter_map(SwapName::parse).collect();
    found.sort_unstable();
    let mut finished = 0;
    for name in found {
        let path = partition_dir.path.join(name.to_string());
        match name.stage {
            Stage::Cleaned => partition_dir.fs.remove(&path)?,
            Stage::Swap => {
                let old = names.clone().filter_map(FileName::parse);
                remove_old(partition_dir, &name, old)?;
                partition_dir.fs.sync_folder(&partition_dir.path)?;
                let log = FileName::new(name.base, FileKind::Log).path(&partition_dir.path);
                partition_dir.fs.rename(&path, &log)?;
                partition_dir.fs.sync_folder(&partition_dir.path)?;
                finished += 1;
            }
        }
    }
    Ok(finished)
}

/// Deletes the data files and indexes that the new file replaces: those with a base offset in its
/// range.
fn remove_old(
    partition_dir: &PartitionDir,
    name: &SwapName,
    files: impl Iterator<Item = FileName>,
) -> io::Result<()> {
    let covered = files.filter(|file| {
        let kinds = [
            FileKind::Log,
            FileKind::OffsetIndex,
            FileKind::TimeIndex,
            FileKind::Checksums,
            FileKind::AbortedIndex,
        ];
        kinds.contains(&file.kind) && (name.base..name.end).contains(&file.offset)
    });
    for file in covered {
        match partition_dir.fs.remove(&file.path(&partition_dir.path)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            removed => removed?,
        }
    }
    partition_dir.remove_companions(|base| (name.base..name.end).contains(&base));
    Ok(())
}
