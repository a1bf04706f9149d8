//! Recovery of the segments: walks them, and keeps, quarantines or truncates.
//!
//! The walk begins at the recovery point, which the index locates, so its length does not depend on
//! the size of the log. In older segments it checks only the first header and the last batches.
//! After a crash, the batches above the recovery point are rewritten byte for byte and synced,
//! because a sync that failed before the crash can leave pages that look clean but are not on the
//! disk. After a kill, the last segment may leave that to its first sync
//! (`segment/inherited_tail.rs`).

use std::io;
use std::sync::Arc;

use thalweg_protocol::batch::HEADER_BYTES;
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_safeguards::defects::{Defect, planted};

use super::checkpointed_state::CheckpointedState;
use super::decision::{
    After, Case, DataAtPosition, NextSegmentStart, PreviousStop, RecoveryDecision, Region, decide,
};
use super::entry_point::start_walk;
use crate::fs::{File, Salvaging, Syncs};
use crate::index::{ChecksumMatch, ChecksumReader, ListedBatch};
use crate::segment::{
    BadRange, DamageStart, IndexBuilder, LocatedBatch, PartitionDir, Segment, Walk, WalkStep,
    damage_at, is_intact, next_good, next_intact, total_bytes,
};
use crate::state::{EpochTable, FileKind, FileName};
use crate::sync::LogEnds;

/// The findings and actions of a recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryReport {
    /// Batches above the recovery point that were checked and kept.
    pub kept_batches: u64,
    pub kept_bytes: u64,
    /// Bytes truncated after the last good batch. A copy is kept in the log's folder as
    /// `<offset>.cut`.
    pub truncated_bytes: u64,
    /// Truncated bytes that were not copied, because the disk was full.
    pub uncopied_bytes: u64,
    /// Good batches were among the truncated bytes, so the replica may have lost a suffix.
    pub may_have_lost_suffix: bool,
    /// No appended record can be missing at the end, because the last stop was clean or a kill that
    /// left the page cache intact. Otherwise unsynced records may be lost without a trace. Set only
    /// by [`Log::open`](crate::Log::open).
    pub is_complete: bool,
    /// Ranges that are damaged although they had been synced. Their bytes were kept.
    pub bad_ranges: Vec<BadRange>,
    /// The first of these ranges, if the oldest data files are missing.
    pub missing_start: Option<BadRange>,
    /// The end of the last range that a batch marks as lost.
    pub lost_end: Option<Offset>,
    /// The base offsets of segments that compaction had replaced. They are `.cut` files now.
    pub outdated_segments: Vec<Offset>,
    /// Replacements of compacted segments that a crash had interrupted and that were completed.
    pub finished_exchanges: u64,
    /// Segments whose indexes were missing or wrong and were rebuilt.
    pub rebuilt_indexes: u64,
    /// Several batches contradicted the file of the leader epochs, so it was rebuilt from them.
    pub has_corrected_epochs: bool,
}

/// A data file and its length when the log was opened.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DataFile {
    pub(crate) base_offset: Offset,
    pub(crate) bytes: u64,
}

/// The walk over the segments of a log.
#[derive(Debug)]
pub(crate) struct Recovery<'a> {
    pub(super) partition_dir: &'a Arc<PartitionDir>,
    pub(super) stop: PreviousStop,
    /// The recovery point: everything below it was synced in these files.
    point: Offset,
    /// The replay of the journal has restored everything below it, unless the journal was damaged.
    synced_end: Offset,
    /// Records below it were deleted, so their bytes may be missing.
    pub(super) log_start: Offset,
    map_bytes: u64,
    pub(super) files: Vec<DataFile>,
    pub(crate) segments: Vec<Arc<Segment>>,
    /// The end of the log as far as it was walked.
    pub(crate) log_end: Offset,
    /// All epochs of the file, also above the recovery point.
    stored_epochs: &'a EpochTable,
    /// The epochs of the batches above the recovery point.
    pub(crate) tail_epochs: EpochTable,
    /// The next batch above the recovery point has at least this epoch.
    epoch_min: LeaderEpoch,
    /// The batches below the recovery point that have another epoch than the file.
    pub(crate) suspects: Vec<Offset>,
    /// The log continues in a new segment at its end.
    pub(crate) resumes: bool,
    /// Whether the last segment may leave the rewrite of its tail to its first sync.
    pub(super) may_inherit_tail: bool,
    /// Whether the last segment has done so.
    pub(super) has_inherited_tail: bool,
    pub(crate) report: RecoveryReport,
}

/// How the walk of a segment ended.
pub(super) enum SegmentOutcome {
    /// The next segment continues the log.
    NextSegment,
    /// The log ends in this segment.
    LogEnd,
}

/// The walk of one segment.
pub(super) struct SegmentRecovery<'a> {
    pub(super) segment: &'a Arc<Segment>,
    listed: ChecksumReader<'a>,
    pub(super) file: &'a Salvaging,
    pub(super) bytes: u64,
    /// The base offset of the next segment.
    pub(super) next: Option<Offset>,
    walk: Walk<'a>,
    pub(super) builder: IndexBuilder,
    /// The first batch above the recovery point.
    pub(super) above_from: Option<LocatedBatch>,
    /// Whether the walk has continued after damage.
    pub(super) has_gap: bool,
}

impl SegmentRecovery<'_> {
    fn has_valid_checksum(&mut self, found: &LocatedBatch) -> io::Result<bool> {
        if planted(Defect::IgnoreCrcOnRecovery) {
            return Ok(true);
        }
        Ok(self.walk.intact_bytes(found)?.is_some())
    }
}

impl<'a> Recovery<'a> {
    pub(crate) fn new(
        partition_dir: &'a Arc<PartitionDir>,
        files: Vec<DataFile>,
        stored_epochs: &'a EpochTable,
        checkpointed: &CheckpointedState,
        map_bytes: u64,
        may_inherit_tail: bool,
    ) -> Self {
        let CheckpointedState { recovery_point, log_start, clean, .. } = *checkpointed;
        let synced_end = checkpointed.synced_end.max(recovery_point);
        Self {
            partition_dir,
            stop: if clean { PreviousStop::Clean } else { PreviousStop::Crash },
            point: recovery_point,
            synced_end,
            log_start,
            map_bytes,
            log_end: files.first().map_or(synced_end.max(log_start), |file| file.base_offset),
            files,
            segments: Vec::new(),
            stored_epochs,
            tail_epochs: EpochTable::new(),
            epoch_min: LeaderEpoch::UNCHECKED,
            suspects: Vec::new(),
            resumes: false,
            may_inherit_tail,
            has_inherited_tail: false,
            report: RecoveryReport::default(),
        }
    }

    /// Nothing below this offset is truncated, because it was synced or deleted, and clients have
    /// seen its offsets.
    pub(super) fn point(&self) -> Offset {
        self.synced_end.max(self.log_start)
    }

    /// The ends of the log after [`run`](Self::run). An inherited tail raises no checkpoint.
    pub(super) fn ends(&self) -> LogEnds {
        if self.has_inherited_tail {
            LogEnds::new(self.point, self.synced_end, self.log_end)
        } else {
            LogEnds::of_synced(self.log_end)
        }
    }

    pub(crate) fn run(&mut self, syncs: &Syncs) -> io::Result<()> {
        for file_index in 0..self.files.len() {
            if let SegmentOutcome::LogEnd = self.recover_segment(file_index, syncs)? {
                break;
            }
        }
        Ok(())
    }

    fn recover_segment(&mut self, file_index: usize, syncs: &Syncs) -> io::Result<SegmentOutcome> {
        let Some(DataFile { base_offset, bytes }) = self.files.get(file_index).copied() else {
            return Ok(SegmentOutcome::LogEnd);
        };
        let next = self.files.get(file_index + 1).map(|file| file.base_offset);
        let segment = Segment::existing(self.partition_dir, base_offset, bytes, self.map_bytes)?;
        let segment = Arc::new(segment);
        let file = segment.file()?;
        let salvaging = segment.salvaging(Arc::clone(&file));
        if next.is_none() && bytes > 0 {
            // Find out whether the last page is unreadable, because an append to it would fail.
            salvaging.read_at(bytes - 1, &mut [0])?;
        }
        let known = next.map_or(self.point, |next| next.min(self.point));
        let start = start_walk(&segment, &salvaging, bytes, known)?;
        self.report.rebuilt_indexes += u64::from(start.rebuilds);
        let walk = start.walk;
        let mut progress = SegmentRecovery {
            segment: &segment,
            listed: ChecksumReader::new(segment.checksums()),
            file: &salvaging,
            bytes,
            next,
            walk,
            builder: IndexBuilder::new(4096),
            above_from: None,
            has_gap: false,
        };
        let decision = self.walk_segment(file_index, &mut progress)?;
        // An unreadable first page must not keep the log closed. The scrub reports it.
        if let Ok(Some(end)) = lost_range_end(&*file, base_offset, decision.position) {
            self.report.lost_end = Some(end);
        }
        self.carry_out(file_index, progress, decision, syncs)
    }

    /// Walks to the first position where the segment does not continue, and decides what to do
    /// there.
    fn walk_segment(
        &mut self,
        file_index: usize,
        at: &mut SegmentRecovery<'_>,
    ) -> io::Result<Stopped> {
        loop {
            let Some(damage) = self.next_damage(at)? else { continue };
            let WalkStop { bad, damage: DamageStart { from: expected, position } } = damage;
            let good = if bad { self.good_after(at, position, expected)? } else { None };
            let next_good_offset = good.map(|good| good.header.base_offset);
            let case = self.case(file_index, at, expected, bad, next_good_offset)?;
            let decision = decide(case);
            if decision == RecoveryDecision::QuarantineToGood
                && let Some(good) = good
            {
                self.quarantine(at.segment, expected, good.header.base_offset);
                let base = good.header.base_offset;
                at.walk = Walk::new(at.file, good.position, at.bytes, base);
                at.has_gap = true;
                continue;
            }
            return Ok(Stopped { decision, position, expected });
        }
    }

    /// Takes one step of the walk. Returns `None` if the log continues, otherwise the damage.
    fn next_damage(&mut self, at: &mut SegmentRecovery<'_>) -> io::Result<Option<WalkStop>> {
        let here = DamageStart { from: at.walk.expected(), position: at.walk.position() };
        let stop = |bad, damage| Ok(Some(WalkStop { bad, damage }));
        match at.walk.step()? {
            // Truncated earlier: the next segment has the valid batches of these offsets.
            WalkStep::Batch(found)
                if at.next.is_some_and(|next| found.header.base_offset >= next) =>
            {
                stop(false, here)
            }
            WalkStep::Batch(found) => {
                let overlaps = at.next.is_some_and(|next| found.header.last_offset() >= next);
                if !overlaps && self.accept(at, &found)? { Ok(None) } else { stop(true, here) }
            }
            WalkStep::Bad => stop(true, damage_at(&at.walk)?),
            // If the last batch has a damaged last offset, there seems to be a gap after it.
            WalkStep::End if at.next.unwrap_or(self.point) != here.from => {
                let damage = damage_at(&at.walk)?;
                stop(damage.position != here.position, damage)
            }
            WalkStep::End => stop(false, here),
        }
    }

    /// Adds the batch to the log if it is valid.
    fn accept(&mut self, at: &mut SegmentRecovery<'_>, found: &LocatedBatch) -> io::Result<bool> {
        let header = &found.header;
        let is_above = header.last_offset() >= self.point;
        let is_suspect = !found.has_plausible_time() || at.file.has_bad_pages();
        if (is_above || is_suspect) && !at.has_valid_checksum(found)? {
            return Ok(false);
        }
        let listing = at.listed.compare(header)?;
        if listing == ChecksumMatch::Contradicted {
            return Ok(false);
        }
        let epoch = header.leader_epoch;
        let stored = self.stored_epochs.epoch_at(header.base_offset);
        if is_above {
            // No checksum covers the epoch. If damage has raised it, the next batch shows a lower
            // epoch. Reject this batch then, and not the next: with the raised epoch, this log
            // would seem to go further than complete logs.
            let is_unconfirmed = epoch > self.epoch_min && stored != Some(epoch);
            let is_damaged = epoch < self.epoch_min
                || (is_unconfirmed && self.next_epoch(at, found)?.is_some_and(|next| next < epoch));
            if is_damaged || self.tail_epochs.assign(epoch, header.base_offset).is_err() {
                return Ok(false);
            }
            self.epoch_min = epoch;
            at.above_from.get_or_insert(*found);
            if listing == ChecksumMatch::Unlisted {
                at.segment.checksums().add(ListedBatch::of(header));
            }
            self.report.kept_batches += 1;
            self.report.kept_bytes += total_bytes(header);
        } else if let Some(stored) = stored {
            self.suspects.extend((stored != epoch).then_some(header.base_offset));
            // Either epoch may be the damaged value, and neither may cost the later batches.
            self.epoch_min = stored.min(epoch).max(LeaderEpoch::UNCHECKED);
        }
        at.builder.add(at.segment, found);
        Ok(true)
    }

    /// The epoch of the intact batch after `found`, in this segment or the next.
    fn next_epoch(
        &self,
        at: &SegmentRecovery<'_>,
        found: &LocatedBatch,
    ) -> io::Result<Option<LeaderEpoch>> {
        let expected = found.header.next_offset();
        let epoch_in = |file: &dyn File, position, bytes| {
            let WalkStep::Batch(next) = Walk::new(file, position, bytes, expected).step()? else {
                return Ok(None);
            };
            Ok(is_intact(file, &next, &mut Vec::new())?.then_some(next.header.leader_epoch))
        };
        let place = self.files.binary_search_by_key(&expected, |file| file.base_offset);
        match place.ok().and_then(|place| self.files.get(place)) {
            Some(next) => epoch_in(&self.open(next)?, 0, next.bytes),
            None => epoch_in(at.file, found.end(), at.bytes),
        }
    }

    fn open(&self, file: &DataFile) -> io::Result<Salvaging> {
        let name = FileName::new(file.base_offset, FileKind::Log);
        let file = self.partition_dir.fs.open(&name.path(&self.partition_dir.path))?;
        Ok(self.partition_dir.salvaging(file))
    }

    /// Describes the place at which the walk has stopped, for the table in `decision.rs`.
    /// `expected` is the offset that should follow, and `good_here` that of the next good batch in
    /// this segment.
    fn case(
        &self,
        file_index: usize,
        at: &SegmentRecovery<'_>,
        expected: Offset,
        bad: bool,
        good_here: Option<Offset>,
    ) -> io::Result<Case> {
        // Damage that begins in deleted records may reach above the log start. The records hidden
        // there were never synced, unless the recovery point is above the log start, too.
        let reaches_live_records =
            good_here.or(at.next).is_some_and(|next_good_offset| next_good_offset > self.log_start);
        let is_below = expected.max(self.log_start) < self.synced_end
            || (expected < self.log_start && !reaches_live_records);
        let is_crash_tail = !is_below && self.stop == PreviousStop::Crash;
        let good = good_here.is_some()
            || (is_crash_tail && self.good_in_later_segments(file_index, expected)?);
        Ok(Case {
            stop: self.stop,
            region: if is_below { Region::Below } else { Region::Above },
            seen: if bad { DataAtPosition::Bad } else { DataAtPosition::End },
            after: if good { After::Good } else { After::Nothing },
            next: match at.next {
                None => NextSegmentStart::Missing,
                Some(next) if next == expected => NextSegmentStart::Follows,
                Some(_) => NextSegmentStart::Later,
            },
        })
    }

    /// The next good batch of the segment after `position`.
    fn good_after(
        &self,
        at: &SegmentRecovery<'_>,
        position: u64,
        expected: Offset,
    ) -> io::Result<Option<LocatedBatch>> {
        let end_offset = at.next.unwrap_or(Offset::new(i64::MAX));
        if self.stop == PreviousStop::Crash && expected >= self.point() {
            // The tail is truncated here in any case, and any intact batch in it may be a loss.
            return next_intact(at.file, position + 1, at.bytes, expected, end_offset);
        }
        let damage = DamageStart { from: expected, position };
        next_good(at.file, at.segment.checksums(), damage, at.bytes, end_offset)
    }

    fn good_in_later_segments(&self, file_index: usize, expected: Offset) -> io::Result<bool> {
        for file in self.files.iter().skip(file_index + 1) {
            let any = Offset::new(i64::MAX);
            let opened = self.open(file)?;
            // Unreadable pages may have good batches.
            if next_intact(&opened, 0, file.bytes, expected, any)?.is_some()
                || opened.has_bad_pages()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn quarantine(&mut self, segment: &Segment, from: Offset, next_good: Offset) {
        if next_good <= self.log_start {
            return;
        }
        let range = BadRange { from, next_good };
        segment.record_reported_damage([range]);
        // A file without bytes would count as a segment without abort markers.
        segment.aborted().set(None);
        self.report.bad_ranges.push(range);
    }
}

/// The end of the lost range in a segment with `bytes` of batches. Such a range is always the first
/// batch of its segment.
fn lost_range_end(file: &dyn File, base_offset: Offset, bytes: u64) -> io::Result<Option<Offset>> {
    // The batch of a lost range is only a header, so the walk refuses any batch with records.
    let mut walk = Walk::new(file, 0, bytes.min(HEADER_BYTES as u64), base_offset);
    let WalkStep::Batch(first) = walk.step()? else { return Ok(None) };
    let is_lost = first.header.attributes.is_lost() && is_intact(file, &first, &mut Vec::new())?;
    Ok(is_lost.then(|| first.header.next_offset()))
}

/// Why the walk stopped.
struct WalkStop {
    /// True if there are bytes that do not continue the log, false at the end of the segment.
    bad: bool,
    damage: DamageStart,
}

/// Where a segment does not continue, and what to do there.
#[derive(Clone, Copy)]
pub(super) struct Stopped {
    pub(super) decision: RecoveryDecision,
    pub(super) position: u64,
    pub(super) expected: Offset,
}
