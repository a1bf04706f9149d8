//! Replays batches onto a snapshot of the producers: at a start, after a truncation, and to rebuild an aborted index.
//!
//! Reads only headers, except for markers. Damage is skipped, and reported as [doubts](Doubt): it may hide markers, and the
//! first batches of transactions.

use std::io;
use std::ops::{ControlFlow, Range};
use std::sync::atomic::Ordering;

use thalweg_protocol::batch::Batch;
use thalweg_protocol::batch::control::ControlRecord;
use thalweg_protocol::{Offset, ProducerId, TimestampMs};

use super::reader::Shared;
use super::visit::visit;
use crate::producer::{Abort, Doubt, ProducerTable};
use crate::segment::{LocatedBatch, Segment, Segments};
use crate::state::{FileKind, FileName};

/// The largest producer snapshot that is loaded.
const SNAPSHOT_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Markers are far smaller. A control batch above this size is damaged.
const MARKER_BYTES_MAX: usize = 64 * 1024;

/// The inputs of a replay.
#[derive(Debug)]
pub(crate) struct Replay {
    pub(crate) producers: ProducerTable,
    /// The time that the batches get.
    pub(crate) appended: TimestampMs,
    pub(crate) producers_max: usize,
    /// The aborts of markers from this offset on are collected.
    pub(crate) aborts_from: Offset,
}

/// The result of a replay.
#[derive(Debug)]
pub(crate) struct Replayed {
    pub(crate) producers: ProducerTable,
    pub(crate) aborts: Vec<Abort>,
    /// The size of the batches.
    pub(crate) bytes: u64,
    pub(crate) doubts: Vec<Doubt>,
}

impl Replayed {
    fn skip_damage(&mut self, from: Offset, end: Offset) {
        if from < end {
            self.doubts.push(Doubt { producer: ProducerId::NONE, from, end });
            self.doubts.extend(self.producers.doubt_open_transactions(end));
        }
    }
}

impl Shared {
    /// Applies the batches that end within `range`, in a log that ends at `log_end`.
    pub(crate) fn replay(
        &self,
        segments: &Segments,
        range: Range<Offset>,
        log_end: Offset,
        replay: Replay,
    ) -> io::Result<Replayed> {
        let Replay { producers, appended, producers_max, aborts_from } = replay;
        let mut done = Replayed { producers, aborts: Vec::new(), bytes: 0, doubts: Vec::new() };
        let first_base = segments.get(0).map_or(range.start, |first| first.base_offset());
        let (mut expected, mut end) = (range.start.max(first_base), range.end.min(log_end));
        let mut failure = None;
        visit(segments, range.start, log_end, |segment, found| {
            let header = &found.header;
            if header.last_offset() >= range.end {
                end = end.min(header.base_offset);
                return ControlFlow::Break(());
            }
            done.bytes += found.end() - found.position;
            let marker = match read_marker(segment, found) {
                Ok(Found::Intact(marker)) => marker,
                Ok(Found::Damaged) => return ControlFlow::Continue(()),
                Err(error) => {
                    failure = Some(error);
                    return ControlFlow::Break(());
                }
            };
            done.skip_damage(expected, header.base_offset);
            expected = header.next_offset();
            if header.attributes.is_lost() {
                done.doubts.extend(done.producers.doubt_open_transactions(expected));
            }
            let change = done.producers.apply(header, marker, appended, producers_max);
            let abort = change.and_then(|it| it.abort(header.producer, header.base_offset));
            done.aborts.extend(abort.filter(|abort| abort.marker_offset >= aborts_from));
            ControlFlow::Continue(())
        })?;
        if let Some(error) = failure {
            return Err(error);
        }
        done.skip_damage(expected, end);
        let doubted_from = done.doubts.iter().map(|doubt| doubt.from).min();
        if let Some(from) = doubted_from.filter(|_| done.producers.has_transactions()) {
            self.doubted_from.fetch_min(from.get(), Ordering::AcqRel);
        }
        Ok(done)
    }

    /// The state at the end of the range `aborts`, and the aborts within that range. Begins with the last of these
    /// snapshots that `read` returns.
    pub(crate) fn replay_from_snapshot(
        &self,
        segments: &Segments,
        snapshots: &[Offset],
        read: fn(&Self, Offset) -> Option<ProducerTable>,
        aborts: Range<Offset>,
    ) -> io::Result<Replayed> {
        let mut newest_first = snapshots.iter().rev();
        let found = newest_first.find_map(|at| Some((*at, read(self, *at)?)));
        let (from, producers) = found.unwrap_or((Offset::ZERO, ProducerTable::new()));
        let appended = TimestampMs::new(self.last_append.load(Ordering::Acquire));
        let replay =
            Replay { producers, appended, producers_max: usize::MAX, aborts_from: aborts.start };
        self.replay(segments, from..aborts.end, aborts.end, replay)
    }

    /// The files in the folder that are named by an offset and in use, in ascending order.
    pub(crate) fn file_names(&self) -> io::Result<Vec<FileName>> {
        let listed = self.partition_dir.fs.list(&self.partition_dir.path)?;
        let names = listed.iter().filter_map(|path| FileName::parse(path.file_name()?.to_str()?));
        Ok(names.filter(|name| !name.deleted).collect())
    }

    /// The offsets of the existing snapshots, in ascending order.
    pub(crate) fn snapshot_offsets(&self) -> io::Result<Vec<Offset>> {
        let snapshots = self.file_names()?.into_iter().filter(|it| it.kind == FileKind::Snapshot);
        Ok(snapshots.map(|name| name.offset).collect())
    }

    /// The snapshot at `offset`, unless it is missing or damaged.
    pub(crate) fn read_snapshot_as_written(&self, offset: Offset) -> Option<ProducerTable> {
        let path = FileName::new(offset, FileKind::Snapshot).path(&self.partition_dir.path);
        let bytes = self.partition_dir.fs.read_small(&path, SNAPSHOT_BYTES_MAX).ok()?;
        ProducerTable::decode_snapshot(&bytes).ok()
    }

    /// The snapshot at `offset`, without open transactions if compaction may have removed their markers.
    pub(crate) fn read_snapshot(&self, offset: Offset) -> Option<ProducerTable> {
        let mut producers = self.read_snapshot_as_written(offset)?;
        if offset < self.compaction_progress().removed_tombstones_end {
            producers.forget_open_transactions();
        }
        Some(producers)
    }
}

enum Found {
    /// With the content, if the batch is a marker.
    Intact(Option<ControlRecord>),
    Damaged,
}

/// Verifies a control batch, because one wrong bit could turn an abort into a commit.
fn read_marker(segment: &Segment, found: &LocatedBatch) -> io::Result<Found> {
    let header = &found.header;
    if !header.attributes.is_control() {
        return Ok(Found::Intact(None));
    }
    let mut bytes = vec![0; header.total_bytes().min(MARKER_BYTES_MAX)];
    segment.file()?.read_at(found.position, &mut bytes)?;
    let batch = Batch::decode(&bytes.into()).ok().filter(|batch| batch.verify_checksum().is_ok());
    let marker = batch.map(|batch| ControlRecord::from_batch(&batch).ok().flatten());
    Ok(marker.map_or(Found::Damaged, Found::Intact))
}
