//! Damage that a replay has skipped. Its repair needs a new replay.
//!
//! ```text
//!     |40 41|#####|44 45|46 47|
//!           ^ 42.skipped      ^ 48.snapshot, which lacks the batch at 42
//! ```
//!
//! The state of the producers lacks the skipped batches, and so does every snapshot and aborted
//! index that is made from this state. An empty file marks each such range, because the repair may
//! come after another start, which loads such a snapshot and never meets the damage.
//!
//! Invariant: a mark is on stable storage before any file that lacks its batches, and is removed
//! only after all those files.
//!
//! A leader with such a range refuses all writes during the first attempts of the repair, and
//! retention waits unless the disk is full. Later only a producer whose last batch is damaged
//! waits. Deleted records are not repaired, so a follower whose leader has deleted the range copies
//! the whole log again.

use std::collections::BTreeSet;
use std::io;
use std::ops::RangeBounds;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use thalweg_foundation::MutexExt;
use thalweg_protocol::Offset;

use crate::fs::is_full;
use crate::producer::Doubt;
use crate::segment::{BadRange, PartitionDir};
use crate::state::{FileKind, FileName};

/// The marks of one log, in memory and in its folder.
#[derive(Debug)]
pub(crate) struct SkippedMarks {
    partition_dir: Arc<PartitionDir>,
    /// The first offset of each skipped range.
    offsets: Mutex<BTreeSet<Offset>>,
}

impl SkippedMarks {
    pub(crate) fn new(partition_dir: &Arc<PartitionDir>) -> Self {
        Self { partition_dir: Arc::clone(partition_dir), offsets: Mutex::default() }
    }

    /// Takes over the marks that a start has found in the folder.
    pub(crate) fn resume(&self, marks: BTreeSet<Offset>) {
        *self.offsets.locked() = marks;
    }

    /// The marks among `offsets`, in ascending order.
    pub(crate) fn within(&self, offsets: impl RangeBounds<Offset>) -> Vec<Offset> {
        self.offsets.locked().range(offsets).copied().collect()
    }

    pub(super) fn has_mark_in(&self, range: BadRange) -> bool {
        self.offsets.locked().range(range.from..range.next_good).next().is_some()
    }

    /// Marks those of the `damaged` ranges that have caused these doubts of a replay.
    pub(crate) fn add(&self, damaged: Vec<BadRange>, doubts: &[Doubt]) -> io::Result<()> {
        let was_skipped = |range: &BadRange| {
            doubts.iter().any(|doubt| doubt.overlaps(&(range.from..range.next_good)))
        };
        let partition_dir = &self.partition_dir;
        let mut has_created = false;
        for range in damaged.into_iter().filter(was_skipped) {
            if self.offsets.locked().insert(range.from) {
                match partition_dir.fs.create(&self.path_of(range.from)) {
                    // Opening the log matters more, and a snapshot finds no space either.
                    Err(error) if is_full(&error) => {}
                    created => created?.sync()?,
                }
                has_created = true;
            }
        }
        if has_created { partition_dir.fs.sync_folder(&partition_dir.path) } else { Ok(()) }
    }

    /// Removes the marks of truncated records, from the offset `from` on. A later start would take
    /// them for interrupted repairs.
    pub(crate) fn forget_from(&self, from: Offset) {
        let marks = self.within(from..);
        // A mark that stays costs only a replay.
        drop(self.remove(&marks));
    }

    /// Does not sync: a mark that a crash brings back costs only a replay.
    pub(crate) fn remove(&self, marks: &[Offset]) -> io::Result<()> {
        let fs = &self.partition_dir.fs;
        for offset in marks {
            let path = self.path_of(*offset);
            if fs.exists(&path) {
                fs.remove(&path)?;
            }
            self.offsets.locked().remove(offset);
        }
        Ok(())
    }

    fn path_of(&self, offset: Offset) -> PathBuf {
        FileName::new(offset, FileKind::Skipped).path(&self.partition_dir.path)
    }
}
