//! The memory of the cache: which block may be loaded, which blocks are evicted for it, and how far
//! a reader reads ahead. Reads no clock and sends no request.
//!
//! | a block that no response holds | is evicted for |
//! |---|---|
//! | was read to its end, or not touched for 10 s | any load, oldest first |
//! | was read ahead, and is unread | a load for which a reader waits |
//! | was read in part | the same, if the other blocks are not enough |
//! | was loaded for a waiting reader, and is unread | no load, so that every load leads to progress |
//!
//! In the last row, the 10 s count from the reader's last request. Otherwise the loads of a
//! consumer that has left would hold up all other loads, for 10 s each time that they fill the
//! cache.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::object::{Block, BlockEntry};

use crate::checked::{Invariants, VISITED_MAX};

const UNREAD_TIME_MAX: Duration = Duration::from_secs(10);

/// The time in which a reader that still waits takes its block, however long ago it has asked.
const WAKE_TIME: Duration = Duration::from_millis(200);

/// A smaller block counts with this size, which bounds the number of blocks.
pub(super) const CHARGE_MIN: u64 = 64 << 10;

/// Read-ahead grows to this number of requests, of at most `REQUEST_BYTES_MAX` each. The blocks of
/// two of them are usually loaded and wait for their reader, so four requests are in flight.
const REQUESTS_AHEAD: u64 = 6;
pub(super) const REQUEST_BYTES_MAX: u64 = 8 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CacheUser {
    Consumer,
    /// A retry may load a whole block for one record, so these loads get at most half of the cache.
    Queue,
}

/// An offset of a partition. An attach may give an offset other records, but also starts a leader
/// epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) partition: TopicPartition,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) offset: Offset,
}

impl Position {
    pub(super) const fn at(self, offset: Offset) -> Self {
        Self { offset, ..self }
    }
}

/// The progress of a block's reader, in the order of eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// Read to its end.
    Finished,
    /// Read ahead, and unread.
    Ahead,
    /// Read in part.
    Begun,
    /// Loaded for a waiting reader, and unread.
    Wanted,
}

#[derive(Debug)]
struct Slot {
    first: Offset,
    charge: u64,
    purpose: CacheUser,
    /// `None` during the load.
    block: Option<Arc<Block>>,
    stage: Stage,
    /// The time from which it counts as finished.
    expires: Monotonic,
    /// The bytes to keep ahead of this block; 0 until it was read to its end.
    window: u64,
    /// Whether its load has begun before a rewrite, so that the result is dropped.
    is_outdated: bool,
}

/// A block that may be evicted. The least is evicted first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Victim {
    rank: Stage,
    expires: Monotonic,
    end: Position,
    charge: u64,
}

/// A request for about `bytes` from `offset` on, for which no reader waits yet.
pub(super) struct RequestAhead {
    pub(super) offset: Offset,
    pub(super) bytes: u64,
}

pub(super) enum Lookup {
    Ready(Arc<Block>),
    Loading,
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CacheAdmission {
    /// The caller must load the block, and then call [`Ledger::fill`].
    Granted,
    Present,
    Full,
    /// Only queues have to wait.
    QueuesFull,
}

#[derive(Debug)]
pub(super) struct Ledger {
    bytes_max: u64,
    bytes: u64,
    queue_bytes: u64,
    /// By the end of their offsets.
    slots: BTreeMap<Position, Slot>,
}

impl Ledger {
    pub(super) const fn new(bytes_max: u64) -> Self {
        Self { bytes_max, bytes: 0, queue_bytes: 0, slots: BTreeMap::new() }
    }

    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// A reader asks for this position.
    pub(super) fn look_up(&mut self, position: Position) -> Lookup {
        let Some(slot) = self.end_of(position).and_then(|end| self.slots.get_mut(&end)) else {
            return Lookup::Absent;
        };
        if slot.block.is_none() {
            slot.stage = Stage::Wanted;
        }
        slot.block.clone().map_or(Lookup::Loading, Lookup::Ready)
    }

    /// A read from `position` has reached `next`. Returns the bytes to read ahead if it is the
    /// first read to finish the block.
    pub(super) fn advance(
        &mut self,
        position: Position,
        next: Offset,
        now: Monotonic,
    ) -> Option<u64> {
        let end = self.end_of(position)?;
        let previous_window =
            self.slots.get(&end.at(self.slots.get(&end)?.first)).map_or(0, |it| it.window);
        let slot = self.slots.get_mut(&end)?;
        slot.expires = now.plus(UNREAD_TIME_MAX);
        slot.stage = if next < end.offset { Stage::Begun } else { Stage::Finished };
        if slot.stage == Stage::Begun || slot.window > 0 {
            return None;
        }
        // The window doubles with each consecutive block that is read to its end.
        let window_max = (REQUESTS_AHEAD * REQUEST_BYTES_MAX).min(self.bytes_max / 2);
        slot.window = (2 * previous_window).min(window_max).max(slot.charge);
        Some(slot.window)
    }

    /// The next request that keeps `window` bytes ahead of `position`, if a request is due.
    pub(super) fn next_ahead(&self, mut position: Position, window: u64) -> Option<RequestAhead> {
        let mut ahead = 0;
        let request = window / REQUESTS_AHEAD;
        while ahead + request <= window {
            let Some(end) = self.end_of(position) else {
                return Some(RequestAhead { offset: position.offset, bytes: request });
            };
            ahead += self.slots.get(&end)?.charge;
            position = end;
        }
        None
    }

    /// Reserves memory for a block of the partition of `position`. `stage` is `Wanted` or `Ahead`.
    pub(super) fn claim(
        &mut self,
        position: Position,
        entry: &BlockEntry,
        purpose: CacheUser,
        stage: Stage,
        now: Monotonic,
    ) -> CacheAdmission {
        let end = position.at(entry.offsets.end);
        if self.slots.contains_key(&end) {
            return CacheAdmission::Present;
        }
        let charge = entry.bytes().max(CHARGE_MIN);
        if purpose == CacheUser::Queue && !self.make_room(charge, true, stage, now) {
            return CacheAdmission::QueuesFull;
        }
        if !self.make_room(charge, false, stage, now) {
            return CacheAdmission::Full;
        }
        self.bytes += charge;
        self.queue_bytes += if purpose == CacheUser::Queue { charge } else { 0 };
        let first = entry.offsets.start;
        let expires = now.plus(UNREAD_TIME_MAX);
        let slot = Slot {
            first,
            charge,
            purpose,
            block: None,
            stage,
            expires,
            window: 0,
            is_outdated: false,
        };
        self.slots.insert(end, slot);
        assert!(
            self.bytes <= self.bytes_max || self.slots.len() == 1,
            "the cache exceeds its limit"
        );
        CacheAdmission::Granted
    }

    /// Ends the load of the block that ends at `end`; without a block if the load has failed.
    /// `asked` is the time of the last request of the readers that wait for it.
    pub(super) fn fill(
        &mut self,
        end: Position,
        block: Option<Block>,
        asked: Option<Monotonic>,
        now: Monotonic,
    ) {
        match (self.slots.get_mut(&end), block) {
            (Some(slot), Some(block)) if !slot.is_outdated => {
                slot.block = Some(Arc::new(block));
                slot.expires = asked.unwrap_or(now).plus(UNREAD_TIME_MAX).max(now.plus(WAKE_TIME));
                slot.stage = if asked.is_some() { Stage::Wanted } else { slot.stage };
            }
            _ => self.remove(end),
        }
    }

    /// Drops the blocks of a partition, including those that are being loaded.
    pub(super) fn forget(&mut self, partition: TopicPartition) {
        for (_, slot) in self.slots.iter_mut().filter(|(end, _)| end.partition == partition) {
            slot.is_outdated = true;
        }
        self.remove_loaded(|end, _| end.partition == partition);
    }

    /// Drops the blocks with deleted records. A block that has other records, too, stays while it
    /// is being read.
    pub(super) fn forget_deleted(
        &mut self,
        log_start: &dyn Fn(TopicPartition) -> Option<Offset>,
        now: Monotonic,
    ) {
        self.remove_loaded(|end, slot| {
            log_start(end.partition).is_none_or(|start| {
                end.offset <= start || (slot.first < start && slot.expires <= now)
            })
        });
    }

    fn remove_loaded(&mut self, is_dropped: impl Fn(&Position, &Slot) -> bool) {
        let loaded = self.slots.iter().filter(|(_, slot)| slot.block.is_some());
        let dropped = loaded.filter(|(end, slot)| is_dropped(end, slot));
        for end in dropped.map(|(end, _)| *end).collect::<Vec<_>>() {
            self.remove(end);
        }
    }

    /// The key in `slots` of the block that contains `position`.
    fn end_of(&self, position: Position) -> Option<Position> {
        let (end, slot) = self.slots.range((Excluded(position), Unbounded)).next()?;
        (end.at(position.offset) == position && slot.first <= position.offset).then_some(*end)
    }

    /// Evicts blocks only if that is enough. A block above the limit needs all the memory.
    fn make_room(&mut self, charge: u64, among_queues: bool, stage: Stage, now: Monotonic) -> bool {
        let (used, limit) = if among_queues {
            (self.queue_bytes, self.bytes_max / 2)
        } else {
            (self.bytes, self.bytes_max)
        };
        let mut excess = (used + charge).saturating_sub(limit).min(used);
        if excess == 0 {
            return true;
        }
        let is_free = |block: &Arc<Block>| Arc::strong_count(block) == 1 && !block.is_in_use();
        let ranked = self.slots.iter().filter_map(|(end, slot)| {
            let rank = if slot.expires <= now { Stage::Finished } else { slot.stage };
            let counts = !among_queues || slot.purpose == CacheUser::Queue;
            let may_go = counts && rank < stage && slot.block.as_ref().is_some_and(is_free);
            may_go.then_some(Victim { rank, expires: slot.expires, end: *end, charge: slot.charge })
        });
        let mut victims: Vec<_> = ranked.collect();
        if victims.iter().map(|victim| victim.charge).sum::<u64>() < excess {
            return false;
        }
        victims.sort_unstable();
        for Victim { end, charge, .. } in victims {
            if excess == 0 {
                break;
            }
            self.remove(end);
            excess = excess.saturating_sub(charge);
        }
        true
    }

    fn remove(&mut self, end: Position) {
        let Some(slot) = self.slots.remove(&end) else { return };
        self.bytes -= slot.charge;
        self.queue_bytes -= if slot.purpose == CacheUser::Queue { slot.charge } else { 0 };
    }
}

impl Invariants for Ledger {
    fn check_invariants(&self) -> Result<(), Violation> {
        let Self { bytes_max, bytes, queue_bytes, .. } = *self;
        let blocks = self.slots.len();
        let fits = bytes <= bytes_max || blocks == 1;
        invariant!(fits, "only a single block exceeds the limit", bytes, bytes_max, blocks);
        invariant!(queue_bytes <= bytes, "bytes of queues <= bytes", queue_bytes, bytes);
        if blocks > VISITED_MAX {
            return Ok(());
        }

        let charged: u64 = self.slots.values().map(|slot| slot.charge).sum();
        invariant!(bytes == charged, "bytes = charges of all blocks", bytes, charged);
        let of_queues = self.slots.values().filter(|slot| slot.purpose == CacheUser::Queue);
        let charged: u64 = of_queues.clone().map(|slot| slot.charge).sum();
        invariant!(queue_bytes == charged, "bytes of queues = their charges", queue_bytes, charged);
        let fits = queue_bytes <= bytes_max / 2 || of_queues.count() == 1;
        invariant!(fits, "queues have half the limit, or one block", queue_bytes, bytes_max);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{PartitionIndex, TopicId};
    use thalweg_safeguards::invariants::panic_on_this_thread;

    use super::*;

    /// A ledger for four blocks, to which `blocks` are added without making room.
    fn forced(blocks: i64, purpose: CacheUser) -> Ledger {
        let partition = TopicPartition::new(TopicId::NONE, PartitionIndex::new(0));
        let mut ledger = Ledger::new(4 * CHARGE_MIN);
        for first in (0..blocks).map(Offset::new) {
            let end =
                Position { partition, leader_epoch: LeaderEpoch::FIRST, offset: first.next() };
            let slot = Slot {
                first,
                charge: CHARGE_MIN,
                purpose,
                block: None,
                stage: Stage::Wanted,
                expires: Monotonic::default(),
                window: 0,
                is_outdated: false,
            };
            ledger.slots.insert(end, slot);
            ledger.bytes += CHARGE_MIN;
        }
        if purpose == CacheUser::Queue {
            ledger.queue_bytes = ledger.bytes;
        }
        ledger
    }

    #[test]
    #[should_panic(expected = "only a single block exceeds the limit")]
    fn block_beyond_the_limit_is_a_violation() {
        panic_on_this_thread();
        forced(5, CacheUser::Consumer).check_invariants().unwrap();
    }

    #[test]
    #[should_panic(expected = "queues have half the limit")]
    fn queues_beyond_their_half_are_a_violation() {
        panic_on_this_thread();
        forced(3, CacheUser::Queue).check_invariants().unwrap();
    }

    #[test]
    #[should_panic(expected = "bytes = charges of all blocks")]
    fn leaked_charge_is_a_violation() {
        panic_on_this_thread();
        let mut ledger = forced(2, CacheUser::Consumer);
        ledger.slots.pop_first();
        ledger.check_invariants().unwrap();
    }
}
