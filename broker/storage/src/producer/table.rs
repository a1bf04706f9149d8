//! The table of producers, and the decision whether a batch is new.

use std::collections::HashMap;

use thalweg_protocol::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

use super::batch::{Continuation, ProducerBatch, REMEMBERED_MAX, RememberedBatch, distance};
use super::check::{Duplicate, PRODUCER_KEPT_MS, SequenceCheck, SequenceError};
use crate::defects::{self, Defect};

/// A sequence up to this far behind is a duplicate, any other one a gap: half of the range of sequences.
const BEHIND_MAX: i64 = 1 << 30;

/// The limits of a partition's producer state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerLimits {
    /// The maximum number of producers. A further one replaces the producer that has been idle longest.
    pub producers_max: usize,
    /// The state of a producer that was idle for this long is removed: `producer.id.expiration.ms`.
    pub expiration_ms: i64,
}

/// Whether the table is still valid after a truncation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum AfterTruncation {
    /// No batch of an idempotent producer was truncated.
    Unchanged,
    /// Some batches were truncated. Older ones that they had displaced are not known, so the table is empty now: load
    /// the newest snapshot at or below the new end and record the batches from there.
    Rebuild,
}

/// The state of one producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Producer {
    pub(super) epoch: ProducerEpoch,
    /// One to five batches of this epoch, oldest first.
    pub(super) batches: Vec<RememberedBatch>,
}

/// The state of a partition's idempotent producers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerTable {
    pub(super) producers: HashMap<ProducerId, Producer>,
    /// The id after the largest one of which state was ever discarded; 0 if there is none, `None` if that is not known.
    pub(super) discarded_end: Option<ProducerId>,
}

impl ProducerTable {
    pub fn new() -> Self {
        Self::default()
    }

    /// The number of producers.
    pub fn len(&self) -> usize {
        self.producers.len()
    }

    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    /// Producers below this id may continue at any sequence, because their state may have been discarded. `None` if no
    /// such id is known.
    pub const fn discarded_end(&self) -> Option<ProducerId> {
        self.discarded_end
    }

    pub(crate) fn raise_discarded_end(&mut self, to: Option<ProducerId>) {
        self.discarded_end = self.discarded_end.max(to);
    }

    pub fn ids(&self) -> impl Iterator<Item = ProducerId> {
        self.producers.keys().copied()
    }

    /// The known batches of `producer` and their epoch, oldest first.
    pub fn batches(&self, producer: ProducerId) -> Option<(ProducerEpoch, &[RememberedBatch])> {
        let found = self.producers.get(&producer)?;
        Some((found.epoch, &found.batches))
    }

    /// Decides whether a batch is new, without changing the table.
    pub fn check(
        &self,
        batch: &ProducerBatch,
        limits: &ProducerLimits,
        now: TimestampMs,
    ) -> Result<SequenceCheck, SequenceError> {
        match self.producers.get(&batch.producer) {
            None => self.check_unknown(batch, limits, now),
            Some(known) => known.check(batch),
        }
    }

    fn check_unknown(
        &self,
        batch: &ProducerBatch,
        limits: &ProducerLimits,
        now: TimestampMs,
    ) -> Result<SequenceCheck, SequenceError> {
        let ProducerBatch { producer, epoch, first: found, continuation, .. } = *batch;
        let mut may_continue = match continuation {
            Continuation::Never => false,
            Continuation::AfterDiscard => self.discarded_end.is_some_and(|end| producer < end),
            Continuation::Always => true,
        };
        if defects::planted(Defect::ForgetProducerState) {
            may_continue = true;
        }
        if found != Sequence::FIRST && !may_continue {
            return Err(SequenceError::UnknownProducer { producer, epoch, found });
        }
        let producers_max = limits.producers_max;
        if self.producers.len() >= producers_max && !self.can_make_room(now) {
            return Err(SequenceError::TooMany { producer, producers_max });
        }
        Ok(SequenceCheck::New)
    }

    /// Records a batch that was appended or found in the log. `last_offset` is the offset of its last record.
    /// `appended` is the time of the append by the broker's clock, or the time of the restart when the table is
    /// rebuilt.
    ///
    /// Does not check the batch, because it is already in the log. If there are `producers_max` producers, the one that
    /// has been idle longest is replaced. Only offsets decide which one that is, so that a restart or a follower builds
    /// the same table as the leader.
    pub fn record(
        &mut self,
        batch: &ProducerBatch,
        last_offset: Offset,
        appended: TimestampMs,
        producers_max: usize,
    ) {
        let ProducerBatch { producer, epoch, first, last, .. } = *batch;
        if !self.producers.contains_key(&producer) {
            self.make_room(producers_max);
        }
        let offset_delta = i32::try_from(distance(first, last)).unwrap_or(i32::MAX);
        let remembered = RememberedBatch { first, last, last_offset, offset_delta, appended };
        let known =
            self.producers.entry(producer).or_insert(Producer { epoch, batches: Vec::new() });
        known.remember(epoch, remembered);
    }

    /// The producer whose last batch has the lowest offset, and that batch.
    fn longest_idle(&self) -> Option<(ProducerId, &RememberedBatch)> {
        let newest =
            self.producers.iter().filter_map(|(id, known)| Some((*id, known.batches.last()?)));
        newest.min_by_key(|(_, batch)| batch.last_offset)
    }

    /// Whether the producer that has been idle longest can be removed.
    fn can_make_room(&self, now: TimestampMs) -> bool {
        let longest = self.longest_idle();
        longest.is_some_and(|(_, batch)| now.since(batch.appended) >= PRODUCER_KEPT_MS)
    }

    /// Removes the producers that have been idle longest until there is space for one more.
    fn make_room(&mut self, producers_max: usize) {
        while self.producers.len() >= producers_max
            && let Some((producer, _)) = self.longest_idle()
        {
            self.discard(producer);
        }
    }

    fn discard(&mut self, producer: ProducerId) {
        self.producers.remove(&producer);
        self.raise_discarded_end(Some(ProducerId::new(producer.get().saturating_add(1))));
    }

    /// Removes producers that appended nothing for `expiration_ms`, and returns how many.
    pub fn expire(&mut self, now: TimestampMs, limits: &ProducerLimits) -> usize {
        let is_expired = |known: &Producer| {
            let idle_ms = known.batches.last().map_or(i64::MAX, |last| now.since(last.appended));
            idle_ms >= limits.expiration_ms
        };
        let expired = self.producers.iter().filter(|(_, known)| is_expired(known));
        let expired: Vec<_> = expired.map(|(id, _)| *id).collect();
        for producer in &expired {
            self.discard(*producer);
        }
        expired.len()
    }

    pub fn clear(&mut self) {
        self.producers.clear();
    }

    /// Call this after the log was truncated to `end`.
    pub fn truncate_to(&mut self, end: Offset) -> AfterTruncation {
        let is_truncated =
            |known: &Producer| known.batches.last().is_some_and(|b| b.last_offset >= end);
        if !self.producers.values().any(is_truncated) {
            return AfterTruncation::Unchanged;
        }
        self.clear();
        AfterTruncation::Rebuild
    }

    /// A copy with only the batches below `end`.
    pub(crate) fn below(&self, end: Offset) -> Self {
        let below = |known: &Producer| {
            let batches = known.batches.iter().filter(|batch| batch.last_offset < end);
            Producer { epoch: known.epoch, batches: batches.copied().collect() }
        };
        let producers = self.producers.iter().map(|(id, known)| (*id, below(known)));
        Self {
            producers: producers.filter(|(_, known)| !known.batches.is_empty()).collect(),
            discarded_end: self.discarded_end,
        }
    }

    /// Removes the producers that `others` does not have.
    pub(crate) fn retain_known(&mut self, others: &Self) {
        self.producers.retain(|id, _| others.producers.contains_key(id));
    }

    /// Adds what `others`, the state at the same offset, remembers in addition.
    pub(crate) fn merge(&mut self, others: Self) {
        for (id, producer) in others.producers {
            let known = self.producers.get(&id).map_or(0, |known| known.batches.len());
            if known < producer.batches.len() {
                self.producers.insert(id, producer);
            }
        }
    }

    /// Adds the producers of `others` that this table does not have.
    pub(crate) fn add_missing(&mut self, others: Self) {
        self.raise_discarded_end(others.discarded_end);
        for (id, producer) in others.producers {
            self.producers.entry(id).or_insert(producer);
        }
    }
}

impl Producer {
    fn check(&self, batch: &ProducerBatch) -> Result<SequenceCheck, SequenceError> {
        let ProducerBatch { producer, epoch, first: found, .. } = *batch;
        let current = self.epoch;
        let mut is_fenced = epoch < current;
        if defects::planted(Defect::IgnoreProducerEpoch) {
            is_fenced = false;
        }
        if is_fenced {
            return Err(SequenceError::FencedEpoch { producer, current, found: epoch });
        }
        let (Some(oldest), Some(newest)) = (self.batches.first(), self.batches.last()) else {
            return Ok(SequenceCheck::New);
        };
        let expected = if epoch > current { Sequence::FIRST } else { newest.last.plus(1) };
        if found == expected {
            return Ok(SequenceCheck::New);
        }
        if epoch == current {
            if let Some(original) = self.original(batch) {
                return Ok(SequenceCheck::Duplicate(original));
            }
            // If fewer batches are known, nothing older was ever stored, so this batch is no duplicate. It failed before, and
            // the one after it was accepted because a Kafka producer may continue at any sequence.
            let has_older = self.batches.len() == REMEMBERED_MAX;
            if has_older && is_before(batch.last, oldest.first) && is_before(found, oldest.first) {
                return Ok(SequenceCheck::Forgotten { below: oldest.base_offset() });
            }
        }
        if defects::planted(Defect::IgnoreSequenceGap) {
            return Ok(SequenceCheck::New);
        }
        Err(SequenceError::OutOfOrder { producer, epoch, expected, found })
    }

    fn original(&self, batch: &ProducerBatch) -> Option<Duplicate> {
        let mut newest_first = self.batches.iter().rev();
        let found = newest_first.find(|it| it.first == batch.first && it.last == batch.last)?;
        Some(Duplicate {
            base_offset: found.base_offset(),
            last_offset: found.last_offset,
            appended: found.appended,
        })
    }

    pub(super) fn remember(&mut self, epoch: ProducerEpoch, batch: RememberedBatch) {
        if epoch != self.epoch {
            self.epoch = epoch;
            self.batches.clear();
        }
        if self.batches.len() == REMEMBERED_MAX {
            self.batches.remove(0);
        }
        self.batches.push(batch);
    }
}

/// Whether `earlier` comes before `later`, taking the shorter way around the range of sequences.
pub(super) const fn is_before(earlier: Sequence, later: Sequence) -> bool {
    let behind = distance(earlier, later);
    behind > 0 && behind <= BEHIND_MAX
}
