//! Companion files: files that belong to a segment, but that the log itself does not use.
//!
//! The key index is such a file. A later release may add others, and then the broker may be
//! downgraded to this release. A companion is outdated as soon as its segment is deleted, truncated
//! or rewritten, so it is deleted, too.

use std::io;
use std::ops::Range;
use std::path::PathBuf;

use thalweg_protocol::Offset;

use super::segment::PartitionDir;
use crate::state::{FileName, RewriteMark};

impl PartitionDir {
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
}
