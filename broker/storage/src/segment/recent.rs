//! The newest small batches of a log, in memory.
//!
//! A small record is read back by the journal, by each follower and by each consumer, within
//! milliseconds. These copies save the system calls for that. They are only a cache: every batch is
//! in its file first.
//!
//! Invariants: the batches are the last ones of one segment, without a gap; all logs together stay
//! within their budget.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::BatchHeader;
use thalweg_safeguards::MutexExt;

use super::segment::Segment;

/// A larger write is not kept, because its copy would cost as much as the system calls that it
/// saves.
const WRITE_BYTES_MAX: usize = 8 * 1024;

/// The share of one log, so that a busy log leaves the budget to the others.
const LOG_BYTES_MAX: usize = 64 * 1024;

/// Several batches are joined in a copy, which no budget counts. A larger read takes a slice of the
/// map instead.
const JOINED_BYTES_MAX: u64 = 4 * 1024;

/// The memory of a batch besides its bytes.
const OVERHEAD_BYTES: usize = 128;

/// The memory for the newest batches of all logs of a broker.
#[derive(Debug)]
pub struct RecentBudget {
    bytes_max: usize,
    used: AtomicUsize,
}

impl RecentBudget {
    pub fn new(bytes_max: usize) -> Arc<Self> {
        Arc::new(Self { bytes_max, used: AtomicUsize::new(0) })
    }

    pub fn used_bytes(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    fn try_take(&self, bytes: usize) -> bool {
        let add = |used: usize| Some(used + bytes).filter(|sum| *sum <= self.bytes_max);
        self.used.try_update(Ordering::Relaxed, Ordering::Relaxed, add).is_ok()
    }
}

/// The newest batches of one log.
#[derive(Debug, Default)]
pub(crate) struct RecentBatches {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The identity of the segment that has the batches.
    segment: u64,
    batches: VecDeque<RecentBatch>,
    /// The memory of all batches.
    bytes: usize,
}

/// Returns its memory to the budget when it is dropped.
#[derive(Debug)]
struct RecentBatch {
    position: u64,
    base: Offset,
    next: Offset,
    bytes: Bytes,
    /// Whether the next expiry drops it.
    is_old: bool,
    budget: Arc<RecentBudget>,
}

impl RecentBatch {
    const fn memory_bytes(&self) -> usize {
        self.bytes.len() + OVERHEAD_BYTES
    }

    const fn end(&self) -> u64 {
        self.position + self.bytes.len() as u64
    }
}

impl Drop for RecentBatch {
    fn drop(&mut self) {
        self.budget.used.fetch_sub(self.memory_bytes(), Ordering::Relaxed);
    }
}

/// Whole batches, each of which has records.
#[derive(Debug)]
pub(crate) struct RecentRead {
    pub(crate) bytes: Bytes,
    pub(crate) base: Offset,
    pub(crate) next: Offset,
}

impl RecentBatches {
    /// Keeps the batches that were just written to `segment` at `position`, or drops all batches if
    /// that is not possible.
    pub(crate) fn written(
        &self,
        segment: &Segment,
        position: u64,
        parts: &[&[u8]],
        budget: &Arc<RecentBudget>,
    ) {
        let is_small = parts.iter().map(|part| part.len()).sum::<usize>() <= WRITE_BYTES_MAX;
        let copy = is_small.then(|| Bytes::from(parts.concat()));
        let mut state = self.state.locked();
        let is_next = |last: &RecentBatch| last.end() == position;
        if state.segment != segment.identity() || !state.batches.back().is_none_or(is_next) {
            *state = State { segment: segment.identity(), ..State::default() };
        }
        if copy.and_then(|copy| state.push(position, copy, budget)).is_none() {
            *state = State::default();
        }
        while state.bytes > LOG_BYTES_MAX {
            state.pop_if(|_| true);
        }
    }

    /// The batches of `segment` from the batch that contains `from`, as far as they end below
    /// `below` and fit into `bytes_max`. `None` if there are none or too many, or if they are no
    /// longer fresh: then the file decides.
    pub(crate) fn read(
        &self,
        segment: &Segment,
        from: Offset,
        below: Offset,
        bytes_max: u64,
    ) -> Option<RecentRead> {
        let state = self.state.locked();
        let index = state.batches.partition_point(|batch| batch.next <= from);
        let first = state.batches.get(index).filter(|first| {
            state.segment == segment.identity()
                && first.base <= from
                && segment.is_fresh(first.position)
        })?;
        let fits =
            |batch: &&RecentBatch| batch.next <= below && batch.end() - first.position <= bytes_max;
        let taken = state.batches.range(index..).take_while(fits);
        let last = taken.clone().last()?;
        let bytes = if last.position == first.position {
            first.bytes.clone()
        } else if last.end() - first.position <= JOINED_BYTES_MAX {
            taken.map(|batch| &batch.bytes[..]).collect::<Vec<_>>().concat().into()
        } else {
            return None;
        };
        Some(RecentRead { bytes, base: first.base, next: last.next })
    }

    /// Fills `target` with whole batches of `segment` from `position` on. Returns false if some of
    /// them are not in memory.
    pub(crate) fn copy(&self, segment: &Segment, position: u64, mut target: &mut [u8]) -> bool {
        let state = self.state.locked();
        let found = state.batches.binary_search_by_key(&position, |batch| batch.position);
        let (Ok(index), true) = (found, state.segment == segment.identity()) else { return false };
        for RecentBatch { bytes, .. } in state.batches.range(index..) {
            let Some(part) = target.split_off_mut(..bytes.len()) else { break };
            part.copy_from_slice(bytes);
        }
        target.is_empty()
    }

    /// Drops the batches that were written before the previous call.
    pub(crate) fn expire(&self) {
        let mut state = self.state.locked();
        while state.pop_if(|batch| batch.is_old) {}
        state.batches.iter_mut().for_each(|batch| batch.is_old = true);
        if state.batches.is_empty() {
            *state = State::default();
        }
    }
}

impl State {
    /// `None` if the budget is used up, or if a batch has no records: reads have special rules for
    /// such batches.
    fn push(
        &mut self,
        mut position: u64,
        mut written: Bytes,
        budget: &Arc<RecentBudget>,
    ) -> Option<()> {
        while !written.is_empty() {
            let header = BatchHeader::decode(&written).ok()?;
            let bytes = written.split_to(header.total_bytes());
            let is_plain = header.record_count > 0 && !header.attributes.is_lost();
            if !is_plain || !budget.try_take(bytes.len() + OVERHEAD_BYTES) {
                return None;
            }
            let base = header.base_offset;
            let next = header.next_offset();
            let budget = Arc::clone(budget);
            let batch = RecentBatch { position, base, next, bytes, is_old: false, budget };
            position = batch.end();
            self.bytes += batch.memory_bytes();
            self.batches.push_back(batch);
        }
        Some(())
    }

    /// Drops the oldest batch if it meets the condition, and returns whether it did.
    fn pop_if(&mut self, condition: impl FnOnce(&mut RecentBatch) -> bool) -> bool {
        let Some(oldest) = self.batches.pop_front_if(condition) else { return false };
        self.bytes -= oldest.memory_bytes();
        true
    }
}
