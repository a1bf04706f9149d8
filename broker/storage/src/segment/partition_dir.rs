//! The folder of one partition, and the companion files in it.
//!
//! A *companion* belongs to a segment, but the log itself does not use it.
//!
//! The key index is such a file. A later release may add others, and then the broker may be
//! downgraded to this release. A companion is outdated as soon as its segment is deleted, truncated
//! or rewritten, so it is deleted, too.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use thalweg_protocol::{Offset, TopicPartition};

use super::deleted::DeletedFiles;
use super::faulty::FaultyLogs;
use crate::fs::{File, FileSystem, Salvaging};
use crate::open_files::OpenFiles;
use crate::state::{FileName, FileTag, METADATA_FILE, RewriteMark};

/// The folder of one partition, with what is needed to open files in it.
#[derive(Debug)]
pub(crate) struct PartitionDir {
    pub(crate) fs: Arc<dyn FileSystem>,
    pub(crate) files: Arc<OpenFiles>,
    pub(crate) partition: TopicPartition,
    pub(crate) path: PathBuf,
    pub(crate) deleted: Arc<DeletedFiles>,
    pub(crate) faulty: Arc<FaultyLogs>,
    /// Whether damage was found in any segment since the log was opened. Without it no segment has
    /// to be asked.
    pub(crate) has_had_damage: AtomicBool,
}

impl PartitionDir {
    /// A data file of this folder, with its unreadable pages as damage.
    pub(crate) fn salvaging(&self, file: Arc<dyn File>) -> Salvaging {
        Salvaging::new(file, &self.fs, self.path.join(METADATA_FILE))
    }

    /// Call this before a segment with any of these offsets is replaced, shortened, split or
    /// extended.
    pub(crate) fn withdraw_rewrite_marks(&self, offsets: Range<Offset>) -> io::Result<()> {
        RewriteMark::withdraw(&*self.fs, &self.path, offsets)
    }

    /// Deletes the companion files of all segments for whose base offset `is_changed` returns true.
    /// If a deletion fails, the next start deletes the file, provided that its segment is gone.
    pub(crate) fn remove_companions(&self, is_changed: impl Fn(Offset) -> bool) {
        self.remove_companions_of(&self.fs.list(&self.path).unwrap_or_default(), is_changed);
    }

    /// Like [`remove_companions`](Self::remove_companions), for a folder that was listed already.
    pub(crate) fn remove_companions_of(
        &self,
        listed: &[PathBuf],
        is_changed: impl Fn(Offset) -> bool,
    ) {
        for path in listed {
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            let marked = RewriteMark::of_file(path).map(|mark| mark.base);
            if FileName::companion_of(name).or(marked).is_some_and(&is_changed) {
                drop(self.fs.remove(path));
            }
        }
    }

    /// The tag of a file in this folder that has `offset` in its name.
    pub(crate) fn tag(&self, offset: Offset) -> FileTag {
        FileTag::of(self.partition, offset)
    }
}
