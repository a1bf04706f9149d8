//! Producers whose batches were deleted.
//!
//! Most snapshots only shorten the next start, because the batches contain the same. That ends with the batches: from then
//! on a snapshot is the only place where their producers are known. It is on stable storage before the first segment is
//! removed, and stays until a later deletion replaces it. It is the oldest one in the folder.

use std::io;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;

use thalweg_protocol::{Offset, ProducerId, TimestampMs};

use super::checked_batch::producer_batch;
use super::log::{Log, SNAPSHOTS_KEPT};
use crate::error::LogError;
use crate::fs::is_full;
use crate::producer::ProducerTable;
use crate::read::visit;
use crate::state::{FileKind, checkpoint};

impl Log {
    /// Writes a snapshot of `producers`, which have batches below `end`, the start of the first segment that stays. Older
    /// snapshots are removed. Returns false on a full disk, which prevents neither a deletion nor a truncation.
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

    /// The producers with batches below `end`, where the log begins or will begin.
    ///
    /// The table in memory may have only later batches of them. If these are lost, those below `end` count. They are in the
    /// snapshot that the roll at `end` has left, or in an older one and the batches after it.
    pub(super) fn producers_below(&self, end: Offset) -> io::Result<ProducerTable> {
        let snapshots = self.snapshot_offsets()?;
        let (older, later) = snapshots.split_at(snapshots.partition_point(|at| *at < end));
        // Earlier releases kept only the last snapshots. While appends wait, do not read a whole segment for them.
        let next = later.first().filter(|at| **at == end || later.len() >= SNAPSHOTS_KEPT);
        let mut found = match next.and_then(|at| self.read_snapshot(*at)) {
            Some(producers) => producers.below(end),
            None => self.rebuild_producers(older, end)?,
        };
        found.retain_known(&self.producers);
        let mut producers = self.producers.below(end);
        producers.merge(found);
        Ok(producers)
    }

    /// Rebuilds the state at `end` from the last of these snapshots that can be read, and the batches after it.
    fn rebuild_producers(&self, snapshots: &[Offset], end: Offset) -> io::Result<ProducerTable> {
        let mut newest_first = snapshots.iter().rev();
        let found = newest_first.find_map(|at| Some((*at, self.read_snapshot(*at)?)));
        let (from, mut producers) = found.unwrap_or((Offset::ZERO, ProducerTable::new()));
        let appended = TimestampMs::new(self.shared.last_append.load(Ordering::Acquire));
        visit(&self.shared.segments.load(), from, end, |_, found| {
            if found.header.last_offset() >= end {
                return ControlFlow::Break(());
            }
            if let Some(batch) = producer_batch(&found.header) {
                producers.record(&batch, found.header.last_offset(), appended, usize::MAX);
            }
            ControlFlow::Continue(())
        })?;
        Ok(producers)
    }

    /// Writes the state of the producers at `end` durably, unless there has never been any.
    pub(super) fn write_snapshot(&self, end: Offset, producers: &ProducerTable) -> io::Result<()> {
        let has_discarded = producers.discarded_end() > Some(ProducerId::new(0));
        if producers.is_empty() && !has_discarded {
            return Ok(());
        }
        let path = self.path_of(end, FileKind::Snapshot);
        checkpoint::replace_file(
            &*self.shared.partition_dir.fs,
            &path,
            &producers.encode_snapshot(),
        )
    }
}
