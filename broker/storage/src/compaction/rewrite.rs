//! Decides which records of each batch remain, and writes them to the new data file.

use std::collections::HashSet;

use thalweg_protocol::batch::{
    Batch, BatchHeader, BatchRewriter, RecordRef, Records, Scratch, UNCOMPRESSED_BYTES_MAX,
    without_records,
};
use thalweg_protocol::{Offset, TimestampMs};

use super::error::CompactionError;
use super::key_map::KeyMap;
use super::output::Output;
use super::request::CompactionStats;
use super::source::Source;
use crate::defects::{Defect, planted};
use crate::segment::Segment;

/// The inputs of a pass.
#[derive(Debug)]
pub(super) struct Rules<'a> {
    /// The last offset of each key between the start of the pass and `map_end`.
    pub(super) keys: &'a KeyMap,
    /// The map does not cover keys above this offset.
    pub(super) map_end: Offset,
    /// The last offsets of the batches that contain the state of producers.
    pub(super) remembered: &'a HashSet<Offset>,
    pub(super) now: TimestampMs,
    pub(super) delete_retention_ms: i64,
    /// Tombstones at or above this offset remain.
    pub(super) tombstones_kept_from: Offset,
}

/// The remaining part of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Remainder {
    /// The whole batch, byte for byte.
    Whole,
    /// The marked records. `horizon` is set if the batch gets a delete horizon for its tombstones.
    Part { horizon: Option<TimestampMs> },
    /// The header, because it contains state of its producer.
    Header,
    /// Only its offsets.
    Nothing,
}

/// Buffers that are reused for each batch.
#[derive(Debug)]
pub(super) struct Rewrite {
    scratch: Scratch,
    rewriter: BatchRewriter,
    /// Which of the batch's records remain, in their order.
    stays: Vec<bool>,
    /// The offset after the last expired tombstone that was removed.
    pub(super) removed_tombstones_end: Offset,
}

impl Default for Rewrite {
    fn default() -> Self {
        Self {
            scratch: Scratch::default(),
            rewriter: BatchRewriter::default(),
            stays: Vec::new(),
            removed_tombstones_end: Offset::ZERO,
        }
    }
}

impl Rewrite {
    /// Appends what remains of `source` to `output`. `first` is the old segment with the same base offset as the new
    /// one, `segment` is the one that is read. Calls `pace` for each batch.
    pub(super) fn segment(
        &mut self,
        source: &mut Source,
        segment: &Segment,
        rules: &Rules<'_>,
        to: (&mut Output, &Segment),
        sum: &mut CompactionStats,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<(), CompactionError> {
        let (output, first) = to;
        while let Some(batch) = source.next()? {
            let header = &batch.header;
            let bytes = u64::try_from(header.total_bytes()).unwrap_or(u64::MAX);
            sum.read_bytes += bytes;
            let records = self.records(&batch, source)?;
            let remainder = match &records {
                Some(records) => self.decide(header, records, segment, rules, sum, source)?,
                None => empty_batch(header, rules),
            };
            let before = output.bytes();
            let written = match (remainder, records) {
                (Remainder::Whole, _) | (Remainder::Part { .. }, None) => {
                    output.push(first, |target| {
                        target.extend_from_slice(batch.bytes());
                        *header
                    })
                }
                (Remainder::Part { horizon }, Some(records)) => {
                    let has_horizon = self.begin(header, &records, horizon);
                    if has_horizon || self.stays.contains(&false) {
                        output.is_changed = true;
                        output.push(first, |target| self.rewriter.finish(target))
                    } else {
                        // Replicas compare checksums, so a batch that keeps all its records must keep its bytes.
                        output.push(first, |target| {
                            target.extend_from_slice(batch.bytes());
                            *header
                        })
                    }
                }
                (Remainder::Header, _) => {
                    output.is_changed |= header.record_count > 0;
                    output.push(first, |target| {
                        let (header, head) = without_records(header);
                        target.extend_from_slice(&head);
                        header
                    })
                }
                (Remainder::Nothing, _) => output.push_empty(first, header),
            };
            written.map_err(|error| CompactionError::io("write", output.path(), error))?;
            if !pace(bytes + output.bytes().saturating_sub(before)) {
                return Err(CompactionError::Stopped);
            }
        }
        Ok(())
    }

    /// Decodes the records of a batch. `None` if it has none, or if compaction must not touch them: transaction markers
    /// and transactional records, which may have been aborted.
    pub(super) fn records(
        &mut self,
        batch: &Batch,
        source: &Source,
    ) -> Result<Option<Records>, CompactionError> {
        if batch.header.record_count <= 0 || !has_plain_records(&batch.header) {
            return Ok(None);
        }
        let records = batch.records_within(UNCOMPRESSED_BYTES_MAX, &mut self.scratch);
        records.map(Some).map_err(|it| source.corrupt(&it))
    }

    /// Decides for each record, then for the batch.
    fn decide(
        &mut self,
        header: &BatchHeader,
        records: &Records,
        segment: &Segment,
        rules: &Rules<'_>,
        sum: &mut CompactionStats,
        source: &Source,
    ) -> Result<Remainder, CompactionError> {
        self.stays.clear();
        let expired = has_expired(header, segment, rules);
        let (mut removed, mut tombstones) = (0_u64, 0_u64);
        for record in records {
            let record = record.map_err(|it| source.corrupt(&it))?;
            let is_tombstone = record.key.is_some() && record.value.is_none();
            // A tombstone with a later record of its key can always be removed: a replica without it gets the later
            // record.
            let is_superseded = is_superseded(&record, rules);
            let is_over = is_tombstone && expired && record.offset < rules.tombstones_kept_from;
            if is_over && !is_superseded {
                self.removed_tombstones_end = self.removed_tombstones_end.max(record.offset.next());
            }
            let stays = !(is_superseded || is_over);
            self.stays.push(stays);
            removed += u64::from(!stays);
            tombstones += u64::from(stays && is_tombstone);
            sum.removed_tombstones += u64::from(!stays && is_tombstone);
        }
        sum.removed_records += removed;
        let has_horizon = header.attributes.has_delete_horizon();
        let needs_horizon = tombstones > 0 && !has_horizon && header.last_offset() < rules.map_end;
        let horizon = needs_horizon.then(|| rules.now.plus(rules.delete_retention_ms));
        if self.stays.iter().all(|stays| !stays) {
            return Ok(empty_batch(header, rules));
        }
        let is_whole = removed == 0 && !needs_horizon;
        Ok(if is_whole { Remainder::Whole } else { Remainder::Part { horizon } })
    }

    /// Passes the remaining records to the rewriter. Returns whether the batch got the horizon.
    fn begin(
        &mut self,
        header: &BatchHeader,
        records: &Records,
        horizon: Option<TimestampMs>,
    ) -> bool {
        self.rewriter.begin(header, horizon);
        for (record, stays) in records.iter().flatten().zip(&self.stays) {
            if *stays && !self.rewriter.keep(&record) {
                // The record's time is too far from the horizon to be encoded in the same batch. Keep these tombstones
                // forever.
                return self.begin(header, records, None);
            }
        }
        horizon.is_some()
    }
}

/// The remaining part of a batch that has no records.
fn empty_batch(header: &BatchHeader, rules: &Rules<'_>) -> Remainder {
    if !has_plain_records(header) {
        Remainder::Whole
    } else if rules.remembered.contains(&header.last_offset()) && header.is_idempotent() {
        Remainder::Header
    } else {
        Remainder::Nothing
    }
}

const fn has_plain_records(header: &BatchHeader) -> bool {
    !header.attributes.is_control() && !header.attributes.is_transactional()
}

/// Whether a later record has the same key. False for records without a key.
fn is_superseded(record: &RecordRef<'_>, rules: &Rules<'_>) -> bool {
    let latest = record.key.and_then(|key| rules.keys.latest(key));
    latest.is_some_and(|latest| latest > record.offset)
}

/// Whether the tombstones of the batch have expired.
fn has_expired(header: &BatchHeader, segment: &Segment, rules: &Rules<'_>) -> bool {
    if planted(Defect::HorizonFromFileTime) {
        return segment.newest().plus(rules.delete_retention_ms) <= rules.now;
    }
    if planted(Defect::DropTombstoneEarly) {
        return true;
    }
    header.attributes.has_delete_horizon() && header.base_timestamp <= rules.now
}
