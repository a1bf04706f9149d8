//! The decoded batches of one share partition. The least recently used batches are evicted first.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, Offset};

use crate::chunk::DecodedBatch;

#[derive(Debug, Default)]
pub(crate) struct BatchCache {
    /// By their last offset, each with the number of its last use.
    batches: BTreeMap<Offset, (Arc<DecodedBatch>, u64)>,
    bytes: usize,
    uses: u64,
}

impl BatchCache {
    pub(crate) fn insert(&mut self, batch: &Arc<DecodedBatch>) {
        self.uses += 1;
        self.bytes += batch.memory_bytes;
        let old = self.batches.insert(batch.last_offset(), (Arc::clone(batch), self.uses));
        self.bytes -= old.map_or(0, |(old, _)| old.memory_bytes);
    }

    /// The batch with a record, and the index of the record.
    pub(crate) fn find(&mut self, offset: Offset) -> Option<(&Arc<DecodedBatch>, usize)> {
        let (_, (batch, used)) = self.batches.range_mut(offset..).next()?;
        let index = batch.index_of(offset)?;
        self.uses += 1;
        *used = self.uses;
        Some((batch, index))
    }

    /// The leader epoch of a record, if it is cached. Does not count as a use.
    pub(crate) fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        let (_, (batch, _)) = self.batches.range(offset..).next()?;
        batch.index_of(offset).map(|_| batch.leader_epoch())
    }

    /// Drops the batches below `start`. Evicts more than necessary, so that the next insertions need no sorting.
    pub(crate) fn trim(&mut self, start: Offset, bytes_max: usize) {
        while let Some(first) = self.batches.first_entry().filter(|first| *first.key() < start) {
            self.bytes -= first.remove().0.memory_bytes;
        }
        if self.bytes <= bytes_max {
            return;
        }
        let mut by_use: Vec<_> = self.batches.iter().map(|(last, it)| (it.1, *last)).collect();
        by_use.sort_unstable();
        for (_, last) in by_use {
            if self.bytes <= bytes_max / 4 * 3 {
                break;
            }
            self.bytes -= self.batches.remove(&last).map_or(0, |(it, _)| it.memory_bytes);
        }
    }
}
