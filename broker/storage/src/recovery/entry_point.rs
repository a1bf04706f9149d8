//! Finds the batch at which recovery starts in a segment: as late as the indexes allow.
//!
//! Owns the validation of index files when a log is opened. An offset entry is valid if it matches
//! its batch. A time entry is checked, too, because later decisions rely on its timestamp being the
//! largest so far.

use std::io;

use thalweg_protocol::{Offset, TimestampMs};

use crate::fs::File;
use crate::index::Sparse;
use crate::segment::{LocatedBatch, Segment, Walk, WalkStep, is_intact};

/// Segments up to this size may have no index files yet.
const UNINDEXED_MAX: u64 = 2 * 1024 * 1024;

/// The walk may begin up to this many bytes before the last offset entry, in order to see every
/// batch after the last time entry.
const TIMES_BEHIND_MAX: u64 = 1024 * 1024;

/// The start of the walk in a segment.
pub(crate) struct WalkStart<'a> {
    /// Begins at a batch below the recovery point, or at the start of the segment.
    pub(crate) walk: Walk<'a>,
    /// The indexes were missing or wrong, so the walk rebuilds them from the start.
    pub(crate) rebuilds: bool,
}

/// Loads the valid part of the indexes and begins a walk at the last indexed batch below
/// `synced_end`, or else at the start. The indexes are truncated to where the walk begins.
pub(crate) fn start_walk<'a>(
    segment: &Segment,
    file: &'a dyn File,
    bytes: u64,
    synced_end: Offset,
) -> io::Result<WalkStart<'a>> {
    let base = segment.base_offset();
    let mut rebuilds = false;
    if synced_end > base && bytes > 0 {
        let has_indexes = load_indexes(segment);
        if has_indexes && let Some((first, newest)) = entry_point(segment, file, bytes, synced_end)?
        {
            truncate_indexes(segment, &first, newest);
            segment.record_times(newest, TimestampMs::NONE);
            let base = first.header.base_offset;
            let walk = Walk::new(file, first.position, bytes, base);
            return Ok(WalkStart { walk, rebuilds });
        }
        rebuilds = if has_indexes { segment.offsets().len() > 0 } else { bytes > UNINDEXED_MAX };
    }
    *segment.offsets_mut() = Sparse::new();
    *segment.times_mut() = Sparse::new();
    Ok(WalkStart { walk: Walk::new(file, 0, bytes, base), rebuilds })
}

/// Opens the index files; false if one is missing.
fn load_indexes(segment: &Segment) -> bool {
    let offsets = Sparse::open(&segment.offset_file());
    let times = Sparse::open(&segment.time_file());
    let (Some(offsets), Some(times)) = (offsets, times) else { return false };
    *segment.offsets_mut() = offsets;
    *segment.times_mut() = times;
    true
}

/// The batch of the last offset entry below `synced_end`; `None` if the entry does not match it. If
/// the last time entry is near, returns the batch before that one instead, so that the walk sees
/// all batches after it and the largest timestamp is known. Otherwise the time index is completed
/// on the first lookup by time. Also returns the time of the last time entry, if that entry is
/// valid.
fn entry_point(
    segment: &Segment,
    file: &dyn File,
    bytes: u64,
    synced_end: Offset,
) -> io::Result<Option<(LocatedBatch, TimestampMs)>> {
    let below = segment.relative(synced_end).unwrap_or(u32::MAX);
    let Some(last) = segment.last_entry_where(|entry| entry.relative < below) else {
        return Ok(None);
    };
    let Some((last, _)) = segment.batch_of_entry(file, last, bytes)? else { return Ok(None) };
    let (earlier, newest) = before_last_time(segment, file, bytes, below)?.unzip();
    let near = earlier.filter(|earlier| earlier.position + TIMES_BEHIND_MAX >= last.position);
    if near.is_none() {
        segment.set_times_incomplete();
    }
    let first = near.filter(|it| it.position < last.position).unwrap_or(last);
    Ok(Some((first, newest.unwrap_or(TimestampMs::NONE))))
}

/// The batch of the last offset entry at or before the last time entry, and the time of that entry,
/// if the time entry is valid.
fn before_last_time(
    segment: &Segment,
    file: &dyn File,
    bytes: u64,
    below: u32,
) -> io::Result<Option<(LocatedBatch, TimestampMs)>> {
    let Some(newest) = segment.last_time_where(|entry| entry.relative < below) else {
        return Ok(None);
    };
    let entry = segment.last_entry_where(|entry| entry.relative <= newest.relative);
    // The first batch has no offset entry.
    let found = if let Some(entry) = entry {
        segment.batch_of_entry(file, entry, bytes)?
    } else {
        let mut walk = Walk::new(file, 0, bytes, segment.base_offset());
        if let WalkStep::Batch(first) = walk.step()? { Some((first, walk)) } else { None }
    };
    let Some((first, mut walk)) = found else { return Ok(None) };
    let mut batch = first;
    while batch.header.last_offset() < segment.absolute(newest.relative) {
        match walk.step()? {
            WalkStep::Batch(next) => batch = next,
            WalkStep::End | WalkStep::Bad => return Ok(None),
        }
    }
    let header = &batch.header;
    let matches = header.last_offset() == segment.absolute(newest.relative)
        && header.max_timestamp == newest.timestamp
        && (batch.has_plausible_time() || is_intact(file, &batch, &mut Vec::new())?);
    Ok(matches.then_some((first, newest.timestamp)))
}

/// Truncates the indexes to the entries below the batch at which the walk begins, including its own
/// offset entry, which was validated. The walk adds the rest. A time entry above `newest`, the
/// validated time, is damaged.
fn truncate_indexes(segment: &Segment, first: &LocatedBatch, newest: TimestampMs) {
    let relative = segment.relative(first.header.base_offset).unwrap_or(0);
    segment
        .offsets_mut()
        .truncate(&segment.offset_file(), |entry| u64::from(entry.position) <= first.position);
    segment.times_mut().truncate(&segment.time_file(), |entry| {
        entry.relative < relative && entry.timestamp <= newest
    });
}
