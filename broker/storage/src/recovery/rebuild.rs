//! Rebuilds the state of producers and epochs from the batches.
//!
//! Used at a start and after a truncation. Begins with the newest valid producer snapshot and reads the batch headers
//! after it.

use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;

use thalweg_protocol::{Offset, ProducerId, TimestampMs};

use crate::defects::{Defect, planted};
use crate::log::{Log, producer_batch};
use crate::producer::ProducerTable;
use crate::read::visit;
use crate::segment::Segments;
use crate::state::{CompactionProgress, EpochTable, FileKind};

/// The largest producer snapshot that is loaded.
const SNAPSHOT_BYTES_MAX: usize = 256 * 1024 * 1024;

impl Log {
    /// Loads the newest snapshot at or below the log end and adds the batches after it. Damaged snapshots and those
    /// above the end are deleted durably: if one reappeared after the log has grown past it again, it would contain
    /// truncated batches.
    pub(crate) fn load_producers(&mut self, now: TimestampMs) -> io::Result<()> {
        let log_end = self.log_end();
        let fs = Arc::clone(&self.shared.partition_dir.fs);
        let (mut from, mut removed) = (None, false);
        let discarded_end = self.producers.discarded_end();
        self.producers = ProducerTable::new();
        for offset in self.snapshot_offsets()?.into_iter().rev() {
            if offset <= log_end
                && let Some(table) = self.read_snapshot(offset)
            {
                self.producers = table;
                from = Some(offset);
                break;
            }
            removed = true;
            fs.remove(&self.path_of(offset, FileKind::Snapshot))?;
        }
        if removed {
            fs.sync_folder(&self.shared.partition_dir.path)?;
        }
        let segments = self.shared.segments.load_full();
        // Includes records below the log start that still exist, because their producers may continue.
        let first = segments.as_slice().first().map(|segment| segment.base_offset());
        // Without a snapshot, all batches restore all producers.
        let is_whole = from.is_none()
            && first == Some(Offset::ZERO)
            && self.shared.compaction_progress() == CompactionProgress::NOTHING;
        let known = self.producers.discarded_end().max(discarded_end);
        let lost = || if is_whole { ProducerId::new(0) } else { self.shared.dir.producer_next() };
        self.producers.raise_discarded_end(known.or_else(|| Some(lost())));
        let from = from.or(first).unwrap_or_else(|| self.log_start());
        let (producers, producers_max) = (&mut self.producers, self.options.producers_max);
        let mut walked = 0;
        visit(&segments, from, log_end, |_, found| {
            walked += found.end() - found.position;
            if planted(Defect::ForgetProducerState) {
                return ControlFlow::Continue(());
            }
            if let Some(batch) = producer_batch(&found.header) {
                producers.record(&batch, found.header.last_offset(), now, producers_max);
            }
            ControlFlow::Continue(())
        })?;
        self.since_snapshot = walked;
        self.publish_discarded_producers();
        Ok(())
    }

    /// The snapshot at `offset`, unless it is missing or damaged.
    pub(crate) fn read_snapshot(&self, offset: Offset) -> Option<ProducerTable> {
        let path = self.path_of(offset, FileKind::Snapshot);
        let bytes = self.shared.partition_dir.fs.read_small(&path, SNAPSHOT_BYTES_MAX).ok()?;
        ProducerTable::decode_snapshot(&bytes).ok()
    }
}

/// Builds the epoch table from the batches, for when its file is missing or damaged.
pub(crate) fn epochs_from_batches(segments: &Segments, log_end: Offset) -> io::Result<EpochTable> {
    let mut epochs = EpochTable::new();
    visit(segments, Offset::ZERO, log_end, |_, found| {
        // A batch with an older epoch is damaged; reads will report it.
        drop(epochs.assign(found.header.leader_epoch, found.header.base_offset));
        ControlFlow::Continue(())
    })?;
    Ok(epochs)
}
