//! The decoded batches of one queue partition. A full cache first shrinks each batch to the records
//! that workers get soonest, and then evicts the least recently used batches.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, Offset};

use crate::backlog::Backlog;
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

    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// The leader epoch of a record, if it is cached. Does not count as a use.
    pub(crate) fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        let (_, (batch, _)) = self.batches.range(offset..).next()?;
        batch.index_of(offset).map(|_| batch.leader_epoch())
    }

    /// Drops the batches below the backlog. Frees more than necessary, so that the next insertions
    /// need no sorting.
    ///
    /// The batch that is being `scanned` stays in memory anyway, so it stays here and does not
    /// count.
    pub(crate) fn trim(
        &mut self,
        backlog: &Backlog,
        scanned: Option<&Arc<DecodedBatch>>,
        bytes_max: usize,
    ) {
        let start = backlog.start();
        while let Some(first) = self.batches.first_entry().filter(|first| *first.key() < start) {
            self.bytes -= first.remove().0.memory_bytes;
        }
        let is_cached = |batch: &&Arc<DecodedBatch>| {
            self.batches.get(&batch.last_offset()).is_some_and(|it| Arc::ptr_eq(&it.0, batch))
        };
        let kept = scanned.filter(is_cached);
        let kept_bytes = kept.map_or(0, |batch| batch.memory_bytes);
        if self.bytes - kept_bytes <= bytes_max {
            return;
        }
        let mut by_use: Vec<_> = self.batches.iter().map(|(last, it)| (it.1, *last)).collect();
        by_use.retain(|(_, last)| kept.is_none_or(|batch| batch.last_offset() != *last));
        by_use.sort_unstable();
        let enough = bytes_max / 4 * 3;
        for (_, last) in &by_use {
            self.shrink(*last, backlog, enough / by_use.len());
        }
        for (_, last) in by_use {
            if self.bytes - kept_bytes <= enough {
                break;
            }
            self.bytes -= self.batches.remove(&last).map_or(0, |(it, _)| it.memory_bytes);
        }
    }

    fn shrink(&mut self, last: Offset, backlog: &Backlog, bytes_max: usize) {
        let Some((batch, _)) =
            self.batches.get_mut(&last).filter(|it| it.0.memory_bytes > bytes_max)
        else {
            return;
        };
        self.bytes -= batch.memory_bytes;
        let bytes_max = bytes_max.saturating_sub(size_of::<DecodedBatch>());
        if let Some(excerpt) = batch.excerpt(&backlog.next_records(batch, bytes_max)) {
            self.bytes += excerpt.memory_bytes;
            *batch = Arc::new(excerpt);
        } else {
            self.batches.remove(&last);
        }
    }
}
