//! Producers whose batches were deleted.
//!
//! Most snapshots only shorten the next start, because the batches contain the same. That ends with
//! the batches: from then on a snapshot is the only place where their producers are known. It is on
//! stable storage before the first segment is removed, and stays until a later deletion replaces
//! it. It is the oldest one in the folder.
//!
//! Deleted batches that stay in their segment get a snapshot, too, because no other replica can
//! repair them.

use std::io;

use thalweg_foundation::MutexExt;
use thalweg_protocol::{Offset, ProducerId};

use super::log::Log;
use super::snapshot_list::SNAPSHOTS_KEPT;
use crate::error::LogError;
use crate::fs::is_full;
use crate::producer::ProducerTable;
use crate::read::Shared;
use crate::state::{FileKind, checkpoint};

impl Log {
    /// Writes a snapshot of `producers`, which have batches below `end`, the start of the first
    /// segment that stays. Older snapshots are removed. Returns false on a full disk, which
    /// prevents neither a deletion nor a truncation.
    pub(super) fn keep_deleted_producers(
        &self,
        end: Offset,
        producers: &ProducerTable,
    ) -> Result<bool, LogError> {
        match self.write_snapshot(end, producers) {
            Ok(()) => {
                // If they stay, the next deletion removes them.
                drop(self.remove_snapshots(|offset| offset < end));
                Ok(true)
            }
            Err(error) if is_full(&error) => Ok(false),
            Err(error) => Err(self.failed("write", &self.path_of(end, FileKind::Snapshot), error)),
        }
    }

    /// Writes a snapshot at the local start if that lies inside a segment, so that a start need not
    /// replay deleted batches.
    pub(super) fn snapshot_local_start(&self) -> Result<(), LogError> {
        let start = self.local_start();
        let segments = self.shared.segments.load();
        let is_inside = segments.get(0).is_some_and(|first| first.base_offset() < start);
        if !is_inside || !self.has_producers() || self.shared.dir.is_full() {
            return Ok(());
        }
        let snapshots = self.shared.snapshot_offsets().unwrap_or_default();
        if snapshots.iter().filter(|at| **at >= start).count() >= SNAPSHOTS_KEPT {
            // A start takes a later snapshot, and the replay up to the local start might read a
            // whole segment.
            return Ok(());
        }
        // Records that cannot be read must not prevent their own deletion.
        let Ok(producers) = self.producers_below(start) else { return Ok(()) };
        match self.write_snapshot(start, &producers) {
            Err(error) if !is_full(&error) => {
                return Err(self.failed("write", &self.path_of(start, FileKind::Snapshot), error));
            }
            _ => self.remove_old_snapshots(),
        }
        Ok(())
    }

    /// Whether a snapshot of this log would have any content.
    pub(super) fn has_producers(&self) -> bool {
        !self.producers.is_empty() || self.producers.has_origin_or_seal()
    }

    /// The producers with batches below `end`, where the log begins or will begin.
    ///
    /// The table in memory may have only later batches of them. If these are lost, those below
    /// `end` count. They are in the snapshot that the roll at `end` has left, or in an older one
    /// and the batches after it.
    pub(super) fn producers_below(&self, end: Offset) -> io::Result<ProducerTable> {
        let snapshots = self.shared.snapshot_offsets()?;
        let (older, later) = snapshots.split_at(snapshots.partition_point(|at| *at < end));
        // Earlier releases kept only the last snapshots. While appends wait, do not read a whole
        // segment for them. A later snapshot lacks the transactions that were open at `end`, and
        // the markers that later ones displaced.
        let later_suffices = later.len() >= SNAPSHOTS_KEPT && !self.producers.has_transactions();
        let next = later.first().filter(|at| **at == end || later_suffices);
        let mut found = if let Some(producers) = next.and_then(|at| self.shared.read_snapshot(*at))
        {
            producers.below(end)
        } else {
            let segments = self.shared.segments.load();
            let tracks_origin = self.options.tracks_origin;
            self.shared
                .replay_from_snapshot(
                    &segments,
                    older,
                    Shared::read_snapshot,
                    end..end,
                    tracks_origin,
                )?
                .producers
        };
        // The table in memory lacks all producers below a later seal, but that seal may still be
        // truncated.
        if self.producers.last_seal() < Some(end) {
            found.retain_known(&self.producers);
        }
        let mut producers = self.producers.below(self.whole_batches_end(end));
        producers.merge(found);
        Ok(producers)
    }

    /// The end of the batches that lie wholly below `end`, if that matters. A replica that starts
    /// over inside a batch copies that batch, and must not find its transaction open already, under
    /// the epoch of an earlier transaction.
    fn whole_batches_end(&self, end: Offset) -> Offset {
        if self.producers.oldest_open().is_none_or(|first| first >= end) {
            return end;
        }
        self.reader().batch_at(end).ok().flatten().map_or(end, |batch| batch.base_offset.min(end))
    }

    /// Writes the state of the producers at `end` durably, unless there has never been any.
    pub(super) fn write_snapshot(&self, end: Offset, producers: &ProducerTable) -> io::Result<()> {
        let has_discarded = producers.discarded_end() > Some(ProducerId::new(0));
        if producers.is_empty() && !has_discarded && !producers.has_origin_or_seal() {
            return Ok(());
        }
        let path = self.path_of(end, FileKind::Snapshot);
        let fs = &*self.shared.partition_dir.fs;
        let bytes = producers.encode_tagged(self.shared.partition_dir.tag(end).get());
        self.shared.dir.with_reserve(is_full, || checkpoint::replace_file(fs, &path, &bytes))?;
        self.snapshots.locked().insert(end);
        Ok(())
    }
}
