//! The files of a log that is opened, after the leftovers of interrupted operations are gone.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;

use thalweg_protocol::Offset;

use super::recover::DataFile;
use super::start::StoredStart;
use super::tail::set_outdated_aside;
use crate::compaction::finish_interrupted_runs;
use crate::error::LogError;
use crate::segment::PartitionDir;
use crate::state::{FileKind, FileName, RewriteMark};

pub(super) struct Inventory {
    pub(super) start: StoredStart,
    /// The base offsets of the data files.
    bases: BTreeSet<Offset>,
    /// The offsets of the `.skipped` files; see `read/skipped.rs`.
    pub(super) skipped: BTreeSet<Offset>,
    /// The highest end of the segments that are marked as rewritten by compaction or a repair.
    pub(super) marked_end: Option<Offset>,
    /// The number of interrupted replacements of compacted segments that were completed now.
    pub(super) finished_exchanges: u64,
    /// The base offsets of segments that compaction had replaced, and that were set aside now.
    pub(super) outdated_segments: Vec<Offset>,
}

impl Inventory {
    /// Lists the folder once, and again only after segments were renamed.
    pub(super) fn take(partition_dir: &PartitionDir) -> io::Result<Self> {
        let list = || partition_dir.fs.list(&partition_dir.path);
        let mut listed = list()?;
        let start = StoredStart::read(partition_dir, &listed)?;
        let finished_exchanges = finish_interrupted_runs(partition_dir, &listed)?;
        if finished_exchanges > 0 {
            listed = list()?;
        }
        let outdated_segments = set_outdated_aside(partition_dir, &listed)?;
        if !outdated_segments.is_empty() {
            listed = list()?;
        }
        let names: Vec<FileName> =
            listed.iter().filter_map(|path| FileName::parse(path.file_name()?.to_str()?)).collect();
        let offsets_of = |kind: FileKind| -> BTreeSet<Offset> {
            let in_use = names.iter().filter(|name| name.kind == kind && !name.deleted);
            in_use.map(|name| name.offset).collect()
        };
        let marks = listed.iter().filter_map(|path| RewriteMark::of_file(path));
        let inventory = Self {
            start,
            bases: offsets_of(FileKind::Log),
            skipped: offsets_of(FileKind::Skipped),
            marked_end: marks.map(|mark| mark.end).max(),
            finished_exchanges,
            outdated_segments,
        };
        inventory.remove_leftovers(partition_dir, &listed, &names);
        Ok(inventory)
    }

    /// A failure does no harm, because such files are ignored.
    fn remove_leftovers(
        &self,
        partition_dir: &PartitionDir,
        listed: &[PathBuf],
        names: &[FileName],
    ) {
        let is_gone = |base: Offset| !self.bases.contains(&base);
        let is_orphan = |name: &FileName| goes_with_log(name.kind) && is_gone(name.offset);
        for name in names.iter().filter(|name| name.deleted || is_orphan(name)) {
            drop(partition_dir.fs.remove(&name.path(&partition_dir.path)));
        }
        partition_dir.remove_companions_of(listed, is_gone);
        for path in listed.iter().filter(|path| path.extension().is_some_and(|it| it == "tmp")) {
            if !self.start.needs(path) && RewriteMark::of_file(path).is_none() {
                // The unfinished replacement of a file, left by a crash.
                drop(partition_dir.fs.remove(path));
            }
        }
    }

    /// The data files with their lengths, oldest first.
    pub(super) fn data_files(
        &self,
        partition_dir: &PartitionDir,
    ) -> Result<Vec<DataFile>, LogError> {
        let mut files = Vec::with_capacity(self.bases.len());
        for &base_offset in &self.bases {
            let path = FileName::new(base_offset, FileKind::Log).path(&partition_dir.path);
            let length = partition_dir.fs.open(&path).and_then(|file| file.length());
            let bytes = length.map_err(|error| LogError::io("open", &path, error))?;
            files.push(DataFile { base_offset, bytes });
        }
        Ok(files)
    }
}

/// Whether a file of this kind is useless without the log file of the same name.
const fn goes_with_log(kind: FileKind) -> bool {
    matches!(
        kind,
        FileKind::OffsetIndex
            | FileKind::TimeIndex
            | FileKind::Checksums
            | FileKind::TransactionIndex
    )
}
