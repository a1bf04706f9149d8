//! Finds the batches that contain the state of producers. They remain even without records.

use std::collections::HashSet;
use std::io;
use std::ops::ControlFlow;

use thalweg_protocol::{Offset, ProducerId, TimestampMs};

use crate::defects::{Defect, planted};
use crate::producer::{ProducerTable, producer_batch};
use crate::read::visit;
use crate::segment::Segments;

/// The last offsets of the batches below `end` from which a restart, or a truncation at or above `end`, would restore
/// the producers in `known`. Producers that are not in `known` have expired.
pub(super) fn remembered_batches(
    segments: &Segments,
    end: Offset,
    known: &HashSet<ProducerId>,
) -> io::Result<HashSet<Offset>> {
    let mut table = ProducerTable::new();
    visit(segments, Offset::ZERO, end, |_, found| {
        if found.header.base_offset >= end {
            return ControlFlow::Break(());
        }
        if let Some(batch) = producer_batch(&found.header)
            && known.contains(&batch.producer)
        {
            table.record(&batch, found.header.last_offset(), TimestampMs::NONE, usize::MAX);
        }
        ControlFlow::Continue(())
    })?;
    if planted(Defect::LoseEmptiedProducers) {
        table.clear();
    }
    let batches = known.iter().filter_map(|producer| table.batches(*producer));
    Ok(batches.flat_map(|(_, batches)| batches.iter().map(|batch| batch.last_offset)).collect())
}
