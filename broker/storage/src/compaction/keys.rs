//! Collects the keys for a pass: reads them from the log, as many as fit into memory.

use std::ops::ControlFlow;

use thalweg_protocol::Offset;
use thalweg_safeguards::defects::{Defect, planted};

use super::error::CompactionError;
use super::key_map::KeyMap;
use super::rewrite::Rewrite;
use super::source::CompactionInput;
use super::transactions::{Aborts, BatchContent};
use crate::read::{LogReader, visit};
use crate::segment::{Lookup, Segment, Segments};

/// Returns the keys of the valid records from `from` to `end`, and the offset up to which they fit.
pub(super) fn map_keys(
    reader: &LogReader,
    segments: &Segments,
    aborts: &Aborts,
    memory_bytes_max: usize,
    (from, end): (Offset, Offset),
    pace: &mut dyn FnMut(u64) -> bool,
) -> Result<(KeyMap, Offset), CompactionError> {
    let mut records = 0;
    visit(segments, from, end, |_, found| {
        if found.header.base_offset >= end {
            return ControlFlow::Break(());
        }
        records += u64::try_from(found.header.record_count).unwrap_or(0);
        ControlFlow::Continue(())
    })
    .map_err(|error| CompactionError::io("read", reader.folder(), error))?;
    let mut keys = KeyMap::new(records, memory_bytes_max);
    let first = segments.place_of(from).unwrap_or(0);
    for segment in segments.as_slice().iter().skip(first) {
        if segment.base_offset() >= end {
            break;
        }
        let mut source = CompactionInput::open(segment)?;
        go_to(&mut source, segment, from, end)?;
        if let Some(full) = put_keys(&mut source, aborts, (from, end), &mut keys, pace)? {
            return Ok((keys, full));
        }
    }
    Ok((keys, end))
}

/// Adds the keys of one segment to the map. Returns the offset of the first record that did not
/// fit, or `end` if the segment goes beyond it.
fn put_keys(
    source: &mut CompactionInput<'_>,
    aborts: &Aborts,
    (from, end): (Offset, Offset),
    keys: &mut KeyMap,
    pace: &mut dyn FnMut(u64) -> bool,
) -> Result<Option<Offset>, CompactionError> {
    let mut rewrite = Rewrite::default();
    while let Some(batch) = source.next()? {
        let bytes = u64::try_from(batch.header.total_bytes()).unwrap_or(u64::MAX);
        let mut is_valid = aborts.content_of(&batch.header) == BatchContent::Valid;
        if planted(Defect::CompactByAbortedRecord) {
            is_valid = !batch.header.attributes.is_control();
        }
        if is_valid && let Some(records) = rewrite.records(&batch, source)? {
            for record in &records {
                let record = record.map_err(|it| source.corrupt(&it))?;
                let Some(key) = record.key.filter(|_| record.offset >= from) else { continue };
                if record.offset >= end || !keys.put(key, record.offset) {
                    return Ok(Some(record.offset.min(end)));
                }
            }
        }
        if !pace(bytes) {
            return Err(CompactionError::Stopped);
        }
    }
    Ok(None)
}

/// Moves to the batch that contains `from`, if it is in this segment.
fn go_to(
    source: &mut CompactionInput<'_>,
    segment: &Segment,
    from: Offset,
    end: Offset,
) -> Result<(), CompactionError> {
    if from <= segment.base_offset() {
        return Ok(());
    }
    let look = || {
        let file = segment.file_to_read()?;
        Ok(match segment.find(&*file, from, segment.visible(), end)? {
            Lookup::Batch(found, _) => Some(found),
            Lookup::End | Lookup::Bad(_) => None,
        })
    };
    let found = look().map_err(|error| CompactionError::io("read", &segment.log_path(), error))?;
    if let Some(found) = found {
        source.skip_to(&found);
    }
    Ok(())
}
