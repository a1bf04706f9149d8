//! Restores the ages of a log's records from the checkpoints.
//!
//! If a time is unknown, or a crash may have prevented its update, the append counts as recent:
//! records are then kept longer, never shorter.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_protocol::{Offset, TimestampMs};
use thalweg_safeguards::MutexExt;

use super::checkpointed_state::CheckpointedState;
use crate::read::LogShared;
use crate::segment::{Segment, Segments};
use crate::state::{AppendTime, AppendTimes};

pub(super) fn restore_ages(shared: &LogShared, checkpointed: &CheckpointedState, now: TimestampMs) {
    let segments = shared.segments.load_full();
    let log_end = shared.ends.log_end();
    note_last_appends(&segments, log_end, checkpointed, now);
    age_gaps(segments.as_slice());
    if let Some(active) = segments.active() {
        shared.times.last_append.store(active.last_append().get(), Ordering::Release);
    }
    let stored = shared.dir.append_times(shared.partition);
    let mut of_segments = Vec::new();
    for (index, segment) in segments.as_slice().iter().enumerate() {
        let end = segments.end_of(index, log_end);
        if segment.base_offset() < end {
            if let Some(time) = AppendTime::find(&stored, end) {
                segment.lower_last_append(time);
            }
            of_segments.push(AppendTime { end, time: segment.last_append() });
        }
    }
    *shared.times.by_offset.locked() =
        AppendTimes::restored(shared.times.periods, &stored, &of_segments, log_end);
}

fn note_last_appends(
    segments: &Segments,
    log_end: Offset,
    checkpointed: &CheckpointedState,
    now: TimestampMs,
) {
    let appends = checkpointed.last_appends.iter();
    let rows: BTreeMap<_, _> = appends.map(|row| (row.base_offset, row.last_append)).collect();
    for (index, segment) in segments.as_slice().iter().enumerate() {
        let base = segment.base_offset();
        let end = segments.end_of(index, log_end).max(base);
        let own = rows.get(&base).copied().unwrap_or(now);
        // Compaction may have joined segments since the checkpoint.
        let known = rows.range(base..end).map(|(_, time)| *time).fold(own, TimestampMs::max);
        let was_closed = segments.get(index + 1).is_some() && rows.range(end..).next().is_some();
        let last_append = if checkpointed.clean || was_closed { known } else { known.max(now) };
        segment.record_times(segment.newest(), last_append);
    }
}

/// Gives each segment that ends in damage the age of the next segment. The missing records may be
/// far younger than the others, and retention would delete them early on all replicas.
fn age_gaps(segments: &[Arc<Segment>]) {
    for pair in segments.windows(2).rev() {
        if let [segment, next] = pair
            && segment.bad().containing(next.base_offset().plus(-1)).is_some()
        {
            segment.record_times(segment.newest(), next.last_append());
        }
    }
}
