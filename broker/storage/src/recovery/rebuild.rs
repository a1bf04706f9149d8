//! Rebuilds the state of producers and transactions from the batches.
//!
//! Used at a start, and after a truncation or a repair. Begins with the newest valid producer
//! snapshot, and replays the batches after it.

use std::collections::BTreeSet;
use std::io;

use thalweg_foundation::MutexExt;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{Offset, ProducerId, TimestampMs};

use crate::log::{Log, SnapshotList};
use crate::producer::ProducerTable;
use crate::read::Replay;
use crate::segment::{AbortedIndex, Segments};
use crate::state::{CompactionProgress, FileKind};

impl Log {
    /// Loads the newest snapshot at or below the log end and adds the batches after it. Also
    /// restores the aborted index of the active segment. The caller publishes the producers.
    pub(crate) fn load_producers(&mut self, now: TimestampMs) -> io::Result<()> {
        let log_end = self.log_end();
        let segments = self.shared.segments.load_full();
        let (from, mut producers) = self.load_snapshot(&segments)?;
        // Includes records below the log start that still exist, because their producers may
        // continue.
        let first = segments.as_slice().first().map(|segment| segment.base_offset());
        // Without a snapshot, all batches restore all producers.
        let is_whole = from.is_none()
            && first == Some(Offset::ZERO)
            && self.reader().unexplained_gap().is_none()
            && self.shared.compaction_progress() == CompactionProgress::NOTHING;
        let known = producers.discarded_end().max(self.producers.discarded_end());
        let lost = || if is_whole { ProducerId::new(0) } else { self.shared.dir.producer_next() };
        producers.raise_discarded_end(known.or_else(|| Some(lost())));
        let from = from.or(first).unwrap_or_else(|| self.local_start());
        // An older snapshot has forgotten its open transactions, so this replay would miss their
        // aborts.
        let is_outdated = from < self.shared.compaction_progress().removed_tombstones_end
            && producers.first_aborted().is_some();
        let indexed_end = if is_outdated { log_end } else { from };
        let mut index = self.active_aborts_below(indexed_end, &producers, &segments)?;
        let replay = Replay {
            producers,
            appended: now,
            producers_max: self.options.producers_max,
            aborts_from: self.active.segment.base_offset().max(indexed_end),
            tracks_origin: self.options.tracks_origin,
        };
        let replayed = self.shared.replay(&segments, from..log_end, replay)?;
        index.aborts.extend(replayed.aborts);
        index.doubts.extend(replayed.doubts);
        self.note_skipped(&index.doubts)?;
        self.active.aborts = index.aborts.len();
        self.active.segment.aborted().set(Some(index));
        self.producers = replayed.producers;
        self.since_snapshot = replayed.bytes;
        if planted(Defect::ForgetProducerState) {
            self.producers.clear();
        }
        Ok(())
    }

    /// The newest snapshot at or below the log end, and its offset.
    ///
    /// Damaged snapshots are deleted durably, and so are snapshots and aborted indexes that reach
    /// above the end: if one reappeared after the log has grown past it again, it would contain
    /// truncated batches.
    fn load_snapshot(&self, segments: &Segments) -> io::Result<(Option<Offset>, ProducerTable)> {
        let log_end = self.log_end();
        let active = &self.active.segment;
        let partition_dir = &self.shared.partition_dir;
        let mut found = None;
        let mut removed = false;
        let mut snapshots = BTreeSet::new();
        for name in self.shared.file_names()?.into_iter().rev() {
            let is_valid = match name.kind {
                FileKind::Snapshot if found.is_none() => {
                    let table =
                        (name.offset <= log_end).then(|| self.shared.read_snapshot(name.offset));
                    found = table.flatten().map(|table| (Some(name.offset), table));
                    found.is_some()
                }
                FileKind::AbortedIndex if name.offset == active.base_offset() => {
                    active.read_aborts().is_some_and(|file| file.end <= log_end)
                }
                FileKind::AbortedIndex => segments
                    .as_slice()
                    .binary_search_by_key(&name.offset, |it| it.base_offset())
                    .is_ok(),
                _ => true,
            };
            if !is_valid {
                removed = true;
                partition_dir.fs.remove(&name.path(&partition_dir.path))?;
            } else if name.kind == FileKind::Snapshot {
                snapshots.insert(name.offset);
            }
        }
        *self.snapshots.locked() = SnapshotList::of(snapshots);
        if removed {
            partition_dir.fs.sync_folder(&partition_dir.path)?;
        }
        Ok(found.unwrap_or_default())
    }

    /// The aborted index of the active segment below `end`. The snapshot `producers` tells whether
    /// it can have entries.
    fn active_aborts_below(
        &self,
        end: Offset,
        producers: &ProducerTable,
        segments: &Segments,
    ) -> io::Result<AbortedIndex> {
        let active = &self.active.segment;
        let mut index = AbortedIndex::empty();
        if end <= active.base_offset() || producers.first_aborted().is_none() {
            return Ok(index);
        }
        if let Some(file) = active.read_aborts().filter(|file| file.end >= end) {
            index.aborts.extend(file.aborts.into_iter().filter(|it| it.marker_offset < end));
        } else {
            let rebuilt = self.reader().rebuild_aborts(segments, active.base_offset()..end)?;
            index.aborts = rebuilt.aborts;
            index.doubts = rebuilt.doubts;
        }
        Ok(index)
    }

    /// Lets the abort markers that may be uncommitted hold back the last stable offset, after a
    /// start or a repair. A deposed leader may have aborted a transaction that then commits. Commit
    /// markers need not hold: they are final.
    pub(super) fn hold_uncommitted_aborts(&self) -> io::Result<()> {
        let committed = self.shared.dir.high_watermark(self.partition()).unwrap_or(Offset::ZERO);
        let uncommitted = committed.max(self.local_start())..self.log_end();
        if uncommitted.is_empty() {
            return Ok(());
        }
        let segments = self.shared.segments.load();
        for abort in self.reader().find_aborts(&segments, &uncommitted, true)?.aborts {
            self.shared.unstable.end(abort.first_offset, abort.marker_offset);
        }
        Ok(())
    }
}
