//! Decides which records of each batch remain, and writes them to the new data file.
//!
//! A record is removed if it was aborted, or if a later record has its key. Tombstones and
//! transaction markers are removed in two steps, so that readers have time to see them: one pass
//! gives their batch a *delete horizon*, a time that is stored in `base_timestamp`, and a pass
//! after that time removes them.

use std::collections::HashSet;

use thalweg_protocol::batch::control::ControlRecord;
use thalweg_protocol::batch::{
    Batch, BatchHeader, BatchRewriter, RecordRef, Records, Scratch, UNCOMPRESSED_BYTES_MAX,
    without_records,
};
use thalweg_protocol::{Offset, TimestampMs};
use thalweg_safeguards::defects::{Defect, planted};

use super::error::CompactionError;
use super::key_map::KeyMap;
use super::output::CompactedFile;
use super::request::CompactionStats;
use super::source::CompactionInput;
use super::transactions::{Aborts, BatchContent, KeptTransactions};
use crate::error::LogError;
use crate::segment::{Segment, Tombstones};

/// The inputs of a pass.
#[derive(Debug)]
pub(super) struct Rules<'a> {
    /// The last offset of each key between `cleaned_end` and `map_end`.
    pub(super) keys: &'a KeyMap,
    /// Earlier passes over this log have removed every record that a record below this offset
    /// supersedes.
    pub(super) cleaned_end: Offset,
    /// The map does not cover keys above this offset.
    pub(super) map_end: Offset,
    pub(super) aborts: &'a Aborts,
    /// The last offsets of the batches and markers that contain the state of producers.
    pub(super) remembered: &'a HashSet<Offset>,
    pub(super) now: TimestampMs,
    pub(super) uncertainty_ms: i64,
    pub(super) delete_retention_ms: i64,
    /// Tombstones and markers at or above this offset remain.
    pub(super) tombstones_kept_from: Offset,
}

/// The remaining part of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Remainder {
    /// The whole batch, byte for byte.
    Whole,
    /// The records that `Rewrite::stays` selects. `horizon` is set if the batch gets a delete
    /// horizon for its tombstones or its marker.
    Part { horizon: Option<TimestampMs> },
    /// The header, because it contains state of its producer.
    Header,
    /// Only its offsets.
    Nothing,
}

/// The state of a pass, and buffers that are reused for each batch.
#[derive(Debug)]
pub(super) struct Rewrite {
    scratch: Scratch,
    rewriter: BatchRewriter,
    /// Which of the batch's records remain, in their order.
    stays: Vec<bool>,
    /// The first tombstone of the batch that remains.
    kept_tombstone: Option<Offset>,
    pub(super) transactions: KeptTransactions,
    /// The offset after the last expired tombstone or marker that was removed.
    pub(super) removed_tombstones_end: Offset,
}

impl Default for Rewrite {
    fn default() -> Self {
        Self {
            scratch: Scratch::default(),
            rewriter: BatchRewriter::default(),
            stays: Vec::new(),
            kept_tombstone: None,
            transactions: KeptTransactions::default(),
            removed_tombstones_end: Offset::ZERO,
        }
    }
}

impl Rewrite {
    /// Appends what remains of `source` to `output`. `first` is the old segment with the same base
    /// offset as the new one, `segment` is the one that is read. Calls `pace` for each batch.
    pub(super) fn segment(
        &mut self,
        source: &mut CompactionInput<'_>,
        segment: &Segment,
        rules: &Rules<'_>,
        to: (&mut CompactedFile, &Segment),
        totals: &mut CompactionStats,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<(), CompactionError> {
        let (output, first) = to;
        while let Some(batch) = source.next()? {
            let header = &batch.header;
            let bytes = u64::try_from(header.total_bytes()).unwrap_or(u64::MAX);
            totals.read_bytes += bytes;
            let (remainder, records) = self.decide(&batch, segment, rules, totals, source)?;
            let before = output.bytes();
            let mut kept_horizon = has_own_horizon(header, rules).then_some(header.base_timestamp);
            let written = match (remainder, records) {
                (Remainder::Whole, _) | (Remainder::Part { .. }, None) => {
                    output.push(first, |target| {
                        target.extend_from_slice(batch.bytes());
                        *header
                    })
                }
                (Remainder::Part { horizon }, Some(records)) => {
                    let has_horizon = self.begin(header, &records, horizon);
                    if horizon.is_some() {
                        kept_horizon = horizon.filter(|_| has_horizon);
                    }
                    if has_horizon || self.stays.contains(&false) {
                        output.is_changed = true;
                        output.push(first, |target| self.rewriter.finish(target))
                    } else {
                        // Replicas compare checksums, so a batch that keeps all its records must
                        // keep its bytes.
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
            if let Some((offset, horizon)) = self.kept_tombstone.take().zip(kept_horizon) {
                output.tombstones = output.tombstones.min(Tombstones::Next { horizon, offset });
            }
            if output.bytes() > output.bytes_max {
                let path = output.path().to_owned();
                return Err(LogError::StorageFull { action: "compact into", path }.into());
            }
            if !pace(bytes + output.bytes().saturating_sub(before)) {
                return Err(CompactionError::Stopped);
            }
        }
        Ok(())
    }

    /// Decodes the records of a batch; `None` if it has none.
    pub(super) fn records(
        &mut self,
        batch: &Batch,
        source: &CompactionInput<'_>,
    ) -> Result<Option<Records>, CompactionError> {
        if batch.header.record_count <= 0 {
            return Ok(None);
        }
        let records = batch.records_within(UNCOMPRESSED_BYTES_MAX, &mut self.scratch);
        records.map(Some).map_err(|it| source.corrupt(&it))
    }

    /// Returns the remaining part of a batch, and its records if they had to be decoded.
    fn decide(
        &mut self,
        batch: &Batch,
        segment: &Segment,
        rules: &Rules<'_>,
        totals: &mut CompactionStats,
        source: &CompactionInput<'_>,
    ) -> Result<(Remainder, Option<Records>), CompactionError> {
        let header = &batch.header;
        let content = rules.aborts.content_of(header);
        let records =
            if content == BatchContent::Aborted { None } else { self.records(batch, source)? };
        let remainder = match (content, &records) {
            (BatchContent::Control, _) => {
                let marker = ControlRecord::from_batch(batch).map_err(|it| source.corrupt(&it))?;
                marker.map_or(Remainder::Whole, |_| {
                    self.decide_marker(header, segment, rules, totals)
                })
            }
            (BatchContent::Valid, Some(records)) => {
                self.decide_records(header, records, segment, rules, totals, source)?
            }
            (BatchContent::Valid | BatchContent::Aborted, _) => {
                totals.removed_records += u64::try_from(header.record_count).unwrap_or(0);
                empty_batch(header, rules)
            }
        };
        if content != BatchContent::Control && remainder != Remainder::Nothing {
            self.transactions.keep(header);
        }
        Ok((remainder, records))
    }

    /// A marker that is no longer needed expires like a tombstone: readers and replicas that have
    /// seen batches of its transaction get the time to reach it.
    fn decide_marker(
        &mut self,
        header: &BatchHeader,
        segment: &Segment,
        rules: &Rules<'_>,
        totals: &mut CompactionStats,
    ) -> Remainder {
        let offset = header.base_offset;
        if self.transactions.end(header) || rules.remembered.contains(&offset) {
            return Remainder::Whole;
        }
        if let horizon @ Some(_) = new_horizon(header, rules) {
            self.stays.clear();
            self.stays.push(true);
            return Remainder::Part { horizon };
        }
        if !has_expired(header, segment, rules) {
            return Remainder::Whole;
        }
        if planted(Defect::CompactMarkerOfAbsentReplica) {
            return Remainder::Nothing;
        }
        if offset >= rules.tombstones_kept_from {
            return Remainder::Whole;
        }
        self.removed_tombstones_end = self.removed_tombstones_end.max(offset.next());
        totals.removed_markers += 1;
        Remainder::Nothing
    }

    /// Decides for each record, then for the batch.
    fn decide_records(
        &mut self,
        header: &BatchHeader,
        records: &Records,
        segment: &Segment,
        rules: &Rules<'_>,
        totals: &mut CompactionStats,
        source: &CompactionInput<'_>,
    ) -> Result<Remainder, CompactionError> {
        self.stays.clear();
        let expired = has_expired(header, segment, rules);
        let mut removed = 0_u64;
        for record in records {
            let record = record.map_err(|it| source.corrupt(&it))?;
            let is_tombstone = is_tombstone(&record);
            // A tombstone with a later record of its key can always be removed: a replica without
            // it gets the later record.
            let is_superseded = is_superseded(&record, rules);
            let is_over = is_tombstone && expired && record.offset < rules.tombstones_kept_from;
            if is_over && !is_superseded {
                self.removed_tombstones_end = self.removed_tombstones_end.max(record.offset.next());
            }
            let stays = !(is_superseded || is_over);
            self.stays.push(stays);
            removed += u64::from(!stays);
            if stays && is_tombstone {
                self.kept_tombstone.get_or_insert(record.offset);
            }
            totals.removed_tombstones += u64::from(!stays && is_tombstone);
        }
        totals.removed_records += removed;
        let horizon = new_horizon(header, rules).filter(|_| self.kept_tombstone.is_some());
        if self.stays.iter().all(|stays| !stays) {
            return Ok(empty_batch(header, rules));
        }
        let is_whole = removed == 0 && horizon.is_none();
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
                // The record's time is too far from the horizon to be encoded in the same batch.
                // Keep these tombstones forever.
                return self.begin(header, records, None);
            }
        }
        horizon.is_some()
    }
}

/// The remaining part of a batch that has no records.
fn empty_batch(header: &BatchHeader, rules: &Rules<'_>) -> Remainder {
    if rules.remembered.contains(&header.last_offset()) && header.is_idempotent() {
        Remainder::Header
    } else {
        Remainder::Nothing
    }
}

pub(super) const fn is_tombstone(record: &RecordRef<'_>) -> bool {
    record.key.is_some() && record.value.is_none()
}

/// Whether a later record has the same key. False for records without a key.
fn is_superseded(record: &RecordRef<'_>, rules: &Rules<'_>) -> bool {
    let latest = record.key.and_then(|key| rules.keys.latest(key));
    latest.is_some_and(|latest| latest > record.offset)
}

/// Whether a pass over this log has set the delete horizon of the batch. A horizon that was copied
/// from a leader says nothing about this log, which may still have the older records.
fn has_own_horizon(header: &BatchHeader, rules: &Rules<'_>) -> bool {
    if planted(Defect::TrustCopiedHorizon) {
        return header.attributes.has_delete_horizon();
    }
    header.attributes.has_delete_horizon() && header.last_offset() < rules.cleaned_end
}

/// The horizon for a batch that has none of its own, if this pass removes all that it supersedes.
/// Also replaces a later horizon, which a clock has set while it was ahead.
fn new_horizon(header: &BatchHeader, rules: &Rules<'_>) -> Option<TimestampMs> {
    let horizon = rules.now.plus(rules.uncertainty_ms).plus(rules.delete_retention_ms);
    let keeps_own = has_own_horizon(header, rules) && header.base_timestamp <= horizon;
    (header.last_offset() < rules.map_end && !keeps_own).then_some(horizon)
}

/// Whether the tombstones or the marker of the batch have expired.
fn has_expired(header: &BatchHeader, segment: &Segment, rules: &Rules<'_>) -> bool {
    if planted(Defect::HorizonFromFileTime) {
        return segment.newest().plus(rules.delete_retention_ms) <= rules.now;
    }
    if planted(Defect::DropTombstoneEarly) {
        return true;
    }
    has_own_horizon(header, rules) && header.base_timestamp <= rules.now
}
