//! Adds the batches to a [zone map](crate::index::zone_map) that no append has added: compressed
//! copies of a leader's batches, rewritten segments, and segments without a usable file.
//!
//! The map ends before damage, so that searches scan the rest of the segment and report it. Like
//! the key indexer, this removes from the page cache what it has loaded.

use std::io;

use bytes::Bytes;
use thalweg_protocol::TimeRange;
use thalweg_protocol::batch::{Batch, BatchError, Scratch, UNCOMPRESSED_BYTES_MAX};

use super::large_batches::{LARGE_SCRATCH_BYTES, OWN_SCRATCH_BYTES_MAX, with_large_scratch};
use super::target::SearchedSegment;
use crate::fs::File;
use crate::index::ZONE_MAP_SUFFIX;
use crate::read::BatchChecks;
use crate::segment::{Walk, WalkStep};

/// The growth after which the map of an active segment is saved. A crash loses at most this much.
const UNSAVED_BYTES_MAX: u64 = 64 << 20;

/// The times of a batch's records.
pub(crate) fn times_of(batch: &Batch, scratch: &mut Scratch) -> Result<TimeRange, BatchError> {
    match batch.times(OWN_SCRATCH_BYTES_MAX, scratch) {
        Err(BatchError::Inflated { .. }) => with_large_scratch(LARGE_SCRATCH_BYTES, |large| {
            batch.times(UNCOMPRESSED_BYTES_MAX, large)
        }),
        times => times,
    }
}

/// Whether the segment's map needs a [`step`]. Never blocks on the disk.
pub(super) fn is_due(target: &SearchedSegment<'_>, bytes_min: u64) -> bool {
    let progress = target.segment.zones().progress();
    let visible = target.segment.visible();
    let missing = if progress.is_blocked { 0 } else { visible.saturating_sub(progress.end) };
    let has_work = if target.is_closed {
        missing > 0 || progress.unsaved_bytes > 0
    } else {
        missing >= bytes_min || progress.unsaved_bytes >= UNSAVED_BYTES_MAX
    };
    has_work && visible >= bytes_min && !target.segment.is_retired()
}

/// Adds about `run_bytes` to the map, and saves it if that is due. Returns the number of bytes
/// read.
pub(super) fn step(target: &SearchedSegment<'_>, run_bytes: u64) -> io::Result<u64> {
    let segment = target.segment;
    segment.load_zones();
    let bytes_read = extend(target, run_bytes)?;
    let progress = segment.zones().progress();
    let is_final = target.is_closed && (progress.is_blocked || progress.end >= segment.visible());
    if is_final || progress.unsaved_bytes >= UNSAVED_BYTES_MAX {
        let write = |file: &[u8]| target.append(ZONE_MAP_SUFFIX, 0, file);
        segment.zones().save(segment.base_offset(), write);
    }
    Ok(bytes_read)
}

fn extend(target: &SearchedSegment<'_>, run_bytes: u64) -> io::Result<u64> {
    let segment = target.segment;
    let progress = segment.zones().progress();
    let start = progress.end;
    let visible = segment.visible();
    if progress.is_blocked || start >= visible {
        return Ok(0);
    }
    let file = segment.salvaging(segment.slot().file_uncounted()?);
    let was_resident = file.read_nonblocking(start, &mut [0]).is_ok();
    if !was_resident {
        segment.end_freshness();
    }
    let epochs = target.reader.epochs();
    let mut checks = BatchChecks::new(segment, &file, &epochs);
    let expected = progress.next_offset.unwrap_or(segment.base_offset());
    let mut walk = Walk::new(&file, start, visible, expected);
    let mut scratch = Scratch::new();
    while walk.position() < visible && walk.position() - start < run_bytes {
        let mut bytes = Vec::new();
        let batch = match walk.step()? {
            WalkStep::Batch(found) if checks.is_good(&found, &mut bytes)? => Some(found),
            _ => None,
        };
        let times = Batch::decode(&Bytes::from(bytes)).ok().filter(|_| batch.is_some());
        let times = times.and_then(|records| times_of(&records, &mut scratch).ok());
        let Some((batch, times)) = batch.zip(times) else {
            segment.zones().block();
            // Reads must verify the bytes that this step may have loaded.
            segment.end_freshness();
            break;
        };
        segment.zones().add(&batch, times);
    }
    let bytes_read = walk.position() - start;
    if !was_resident {
        file.forget(start, bytes_read);
    }
    Ok(bytes_read)
}
