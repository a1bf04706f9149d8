//! Damage that a replay has skipped, and the new replay after its repair.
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
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_foundation::MutexExt;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{Offset, TimestampMs};

use crate::error::LogError;
use crate::fs::is_full;
use crate::log::Log;
use crate::producer::Doubt;
use crate::read::LogReader;
use crate::segment::BadRange;
use crate::state::FileKind;

impl LogReader {
    /// The damaged ranges whose batches the state of the producers lacks. Until they are repaired,
    /// the log may refuse a valid sequence or accept a duplicate. One atomic load in a log that
    /// never had damage.
    pub fn skipped_damage(&self) -> Vec<BadRange> {
        let mut ranges = self.bad_ranges();
        ranges.retain(|range| {
            self.shared.skipped.locked().range(range.from..range.next_good).next().is_some()
        });
        ranges
    }
}

impl Log {
    /// Marks the damaged ranges that have caused these doubts of a replay.
    pub(super) fn note_skipped(&self, doubts: &[Doubt]) -> io::Result<()> {
        let was_skipped = |range: &BadRange| {
            doubts.iter().any(|doubt| doubt.overlaps(&(range.from..range.next_good)))
        };
        let partition_dir = &self.shared.partition_dir;
        let mut has_created = false;
        for range in self.reader().bad_ranges().into_iter().filter(was_skipped) {
            if self.shared.skipped.locked().insert(range.from) {
                match partition_dir.fs.create(&self.path_of(range.from, FileKind::Skipped)) {
                    // Opening the log matters more, and a snapshot finds no space either.
                    Err(error) if is_full(&error) => {}
                    created => created?.sync()?,
                }
                has_created = true;
            }
        }
        if has_created { partition_dir.fs.sync_folder(&partition_dir.path) } else { Ok(()) }
    }

    /// Takes over the marks of an earlier start, and finds their damage at once. A mark without
    /// damage is left from a repair that a crash has interrupted.
    pub(super) fn resume_skipped(&self, marks: BTreeSet<Offset>) -> io::Result<()> {
        let reader = self.reader();
        let mut repaired = Vec::new();
        let mut obsolete = Vec::new();
        for &offset in &marks {
            let from = offset.max(self.local_start());
            if reader.segments().place_of(offset).is_none() || from >= self.log_end() {
                obsolete.push(offset);
            } else if !reader.is_damaged_at(from).map_err(io::Error::other)? {
                repaired.push(offset);
            }
        }
        *self.shared.skipped.locked() = marks;
        self.remove_marks(&obsolete)?;
        self.remove_state_after(&repaired)
    }

    /// Removes the marks of truncated records, from the offset `from` on. A later start would take
    /// them for interrupted repairs.
    pub(crate) fn forget_skipped(&self, from: Offset) {
        let marks: Vec<_> = self.shared.skipped.locked().range(from..).copied().collect();
        // A mark that stays costs only a replay.
        drop(self.remove_marks(&marks));
    }

    /// Derives the state again if it lacks batches at `offsets`, which a repair has restored.
    pub(crate) fn reload_after_repair(&mut self, offsets: &Range<Offset>) -> Result<(), LogError> {
        let shared = Arc::clone(&self.shared);
        // A read may have rebuilt the index of a later segment across the damage.
        for closed in shared.segments.load().as_slice().iter().rev().skip(1) {
            closed.aborted().unload();
        }
        let marks: Vec<_> = shared.skipped.locked().range(offsets.clone()).copied().collect();
        if planted(Defect::KeepStateAfterRepair) {
            return Ok(());
        }
        if !marks.is_empty() {
            let _exclusive = shared.exchange();
            let last_append = TimestampMs::new(shared.last_append.load(Ordering::Acquire));
            let loaded =
                self.remove_state_after(&marks).and_then(|()| self.load_producers(last_append));
            let folder = &shared.partition_dir.path;
            loaded.map_err(|error| self.failed("read the producers of", folder, error))?;
            self.publish_producers();
        }
        // Even without marks: a start that had a later snapshot could not read a damaged marker.
        self.hold_uncommitted_aborts()
            .map_err(|error| self.failed("read the aborts of", &shared.partition_dir.path, error))
    }

    /// Removes the snapshots and aborted indexes that lack the batches of the rising `marks`, and
    /// then the marks.
    fn remove_state_after(&self, marks: &[Offset]) -> io::Result<()> {
        let Some(&first) = marks.first() else { return Ok(()) };
        let segments = self.shared.segments.load_full();
        let from = first.max(self.local_start());
        self.remove_snapshots(|offset| offset > from)?;
        for segment in segments.as_slice().iter().skip(segments.place_of(from).unwrap_or(0)) {
            segment.remove_aborts()?;
            if !Arc::ptr_eq(segment, &self.active.segment) {
                segment.aborted().set(None);
            }
        }
        self.shared.partition_dir.fs.sync_folder(&self.shared.partition_dir.path)?;
        self.remove_marks(marks)
    }

    /// Does not sync: a mark that a crash brings back costs only a replay.
    fn remove_marks(&self, marks: &[Offset]) -> io::Result<()> {
        let fs = &self.shared.partition_dir.fs;
        for offset in marks {
            let path = self.path_of(*offset, FileKind::Skipped);
            if fs.exists(&path) {
                fs.remove(&path)?;
            }
            self.shared.skipped.locked().remove(offset);
        }
        Ok(())
    }
}
