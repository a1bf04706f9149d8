//! The table of producers, and the decision whether a batch is new.
//!
//! A *plain* batch belongs to no transaction. The [parent module](super) explains permits and
//! seals, and `finished.rs` the finished producers.

use std::collections::HashMap;
use std::ops::Range;

use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::batch::control::{ControlRecord, Marker};
use thalweg_protocol::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, TransactionNumber,
};
use thalweg_safeguards::PRODUCER_KEPT_MS;
use thalweg_safeguards::defects::{self, Defect};

use super::batch::{
    Continuation, ProducerBatch, RememberedBatch, TransactionMembership, distance, producer_batch,
};
use super::check::{SequenceCheck, SequenceError};
use super::entry::ProducerEntry;
use super::finished::Finished;
use super::transaction::{LastMarker, OpenTransaction, TransactionChange, UnknownOutcome};

/// The most finished producers without a recent marker, whatever the limit. This also bounds the
/// replays that have no limit, which may pass millions of transactions in one segment.
const FINISHED_MAX: usize = 100_000;

/// The most offsets before a marker in which the last batches of its transaction are sought.
const SEARCHED_OFFSETS_MAX: i64 = 10_000;

/// The limits of a partition's producer state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerLimits {
    /// The maximum number of producers without transactions or with an open transaction. A further
    /// producer replaces the one that has been idle longest. As many finished producers are kept
    /// beside them, and more while their markers are recent.
    pub producers_max: usize,
    /// The state of a producer that was idle for this long is removed: `producer.id.expiration.ms`.
    pub expiration_ms: i64,
}

/// Whether the table is still valid after a truncation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum AfterTruncation {
    /// No marker and no batch of an idempotent producer was truncated.
    Unchanged,
    /// Some batches were truncated. Older ones that they had displaced are not known, so the table
    /// is empty now: load the newest snapshot at or below the new end and record the batches from
    /// there.
    Rebuild,
}

/// The first batch with a producer id since the last seal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProducerOrigin {
    pub(super) epoch: LeaderEpoch,
    pub(super) offset: Offset,
}

/// The state of a partition's idempotent producers.
#[derive(Clone, Debug, Default)]
pub struct ProducerTable {
    pub(super) producers: HashMap<ProducerId, ProducerEntry>,
    /// The id after the largest one of which state was ever discarded; 0 if there is none, `None`
    /// if that is not known.
    pub(super) discarded_end: Option<ProducerId>,
    /// No aborted transaction begins below this offset; `None` if the log has never had one.
    pub(super) first_aborted: Option<Offset>,
    /// No marker or seal lies above this offset, also of discarded producers; `None` if the log has
    /// never had one.
    pub(super) newest_marker: Option<Offset>,
    pub(super) origin: Option<ProducerOrigin>,
    /// The offset of the last seal.
    pub(super) last_seal: Option<Offset>,
    /// An index of `producers`.
    finished: Finished,
    /// The number of producers that the limit has displaced since that number was last taken.
    displaced: u64,
}

/// Compares the state, but not the count for the metrics.
impl PartialEq for ProducerTable {
    fn eq(&self, other: &Self) -> bool {
        let Self { producers, discarded_end, first_aborted, newest_marker, finished, .. } = self;
        (producers, finished) == (&other.producers, &other.finished)
            && (self.origin, self.last_seal) == (other.origin, other.last_seal)
            && (*discarded_end, *first_aborted, *newest_marker)
                == (other.discarded_end, other.first_aborted, other.newest_marker)
    }
}

impl Eq for ProducerTable {}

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

    /// The number of producers that count against the limit.
    fn unfinished(&self) -> usize {
        self.producers.len() - self.finished.len()
    }

    /// The number of producers that the limit has displaced since the last call.
    pub(crate) fn take_displaced(&mut self) -> u64 {
        std::mem::take(&mut self.displaced)
    }

    /// Producers below this id may continue at any sequence, because their state may have been
    /// discarded. `None` if no such id is known.
    pub const fn discarded_end(&self) -> Option<ProducerId> {
        self.discarded_end
    }

    pub(crate) fn raise_discarded_end(&mut self, to: Option<ProducerId>) {
        self.discarded_end = self.discarded_end.max(to);
    }

    /// The leader epoch of the first batch with a producer id since the last seal, even if that
    /// batch is deleted. It tells whether the producers are those of a mirror's source. Only logs
    /// that [track it](crate::LogOptions::tracks_origin) have it.
    pub fn origin(&self) -> Option<LeaderEpoch> {
        self.origin.map(|origin| origin.epoch)
    }

    /// Call this after [`apply`](Self::apply), if the log tracks the origin.
    pub(crate) fn note_origin(&mut self, header: &BatchHeader) {
        if header.is_idempotent() {
            self.origin.get_or_insert(ProducerOrigin {
                epoch: header.leader_epoch,
                offset: header.base_offset,
            });
        }
    }

    pub const fn last_seal(&self) -> Option<Offset> {
        self.last_seal
    }

    pub(crate) const fn has_origin_or_seal(&self) -> bool {
        self.origin.is_some() || self.last_seal.is_some()
    }

    /// Forgets all producers at a seal, so that their ids may be used again. The aborted
    /// transactions stay in the log.
    pub(crate) fn seal(&mut self, offset: Offset) {
        *self = Self {
            discarded_end: Some(ProducerId::new(0)),
            first_aborted: self.first_aborted,
            newest_marker: Some(offset),
            last_seal: Some(offset),
            displaced: self.displaced,
            ..Self::new()
        };
    }

    pub fn ids(&self) -> impl Iterator<Item = ProducerId> {
        self.producers.keys().copied()
    }

    /// The epoch of `producer` and its known batches, oldest first. After a marker there may be
    /// none.
    pub fn batches(&self, producer: ProducerId) -> Option<(ProducerEpoch, &[RememberedBatch])> {
        let found = self.producers.get(&producer)?;
        Some((found.epoch, &found.batches))
    }

    /// The offsets below `end` at which the batch may be stored already. `None` once its producer
    /// has written at or above `end`.
    pub fn original_range(&self, header: &BatchHeader, end: Offset) -> Option<Range<Offset>> {
        let batch = producer_batch(header)?;
        let known = self.producers.get(&batch.producer)?;
        known.last_activity().filter(|(offset, _)| *offset < end)?;
        if let Some(stored) = known.remembered(&batch) {
            return Some(stored.base_offset()..stored.last_offset.next());
        }
        // A marker with a higher epoch has cleared the batches of its transaction.
        let marker = known.marker.filter(|_| known.epoch > batch.epoch)?;
        Some(marker.offset.plus(-SEARCHED_OFFSETS_MAX)..marker.offset)
    }

    pub fn open_transaction(&self, producer: ProducerId) -> Option<OpenTransaction> {
        self.producers.get(&producer)?.open_transaction(producer)
    }

    /// The open transactions, in no particular order.
    pub fn open_transactions(&self) -> impl Iterator<Item = OpenTransaction> {
        self.producers.iter().filter_map(|(id, known)| known.open_transaction(*id))
    }

    pub fn last_marker(&self, producer: ProducerId) -> Option<LastMarker> {
        self.producers.get(&producer)?.marker
    }

    /// The time of the producer's newest batch or marker.
    pub fn last_append(&self, producer: ProducerId) -> Option<TimestampMs> {
        self.producers.get(&producer)?.last_activity().map(|(_, appended)| appended)
    }

    /// No aborted transaction begins below this offset; `None` if the log has never had one.
    pub const fn first_aborted(&self) -> Option<Offset> {
        self.first_aborted
    }

    pub(super) fn lower_first_aborted(&mut self, to: Offset) {
        self.first_aborted = Some(self.first_aborted.map_or(to, |first| first.min(to)));
    }

    /// Call this for damaged or lost records that end at `end`. Each open transaction may have been
    /// aborted in them.
    pub(crate) fn mark_open_outcomes_unknown(&mut self, end: Offset) -> Vec<UnknownOutcome> {
        if let Some(first_offset) = self.oldest_open() {
            self.lower_first_aborted(first_offset);
        }
        let unknown = |open: OpenTransaction| UnknownOutcome {
            producer: open.pair.id,
            from: open.first_offset,
            end,
        };
        self.open_transactions().map(unknown).collect()
    }

    /// The first offset of the oldest open transaction.
    pub(crate) fn oldest_open(&self) -> Option<Offset> {
        self.producers.values().filter_map(|known| known.open).min()
    }

    /// Whether the log has ever had a transaction.
    pub(crate) fn has_transactions(&self) -> bool {
        self.newest_marker.or(self.first_aborted).is_some() || self.oldest_open().is_some()
    }

    /// Decides whether a batch is new, without changing the table.
    pub fn check(
        &self,
        batch: &ProducerBatch,
        limits: &ProducerLimits,
        now: TimestampMs,
    ) -> Result<SequenceCheck, SequenceError> {
        let found = self.producers.get(&batch.producer);
        // Plain batches need no permit, so anybody may have sent them under the id of a
        // transactional producer.
        let is_plain = batch.membership == TransactionMembership::Plain;
        let unknown = ProducerEntry::new(batch.epoch);
        let known = found.filter(|known| is_plain || known.is_transactional()).unwrap_or(&unknown);
        if batch.membership == TransactionMembership::Unpermitted && batch.epoch < known.epoch {
            // Do not refuse the older epoch yet, but ask the coordinator first. If it has lost
            // records, it learns the newer epoch only through the marker that it later sends to
            // this partition.
            return Ok(SequenceCheck::NeedsPermit);
        }
        known.check_writer(batch)?;
        match known.check_sequence(batch) {
            Some(Ok(SequenceCheck::New)) => return known.check_permit(batch),
            Some(other) => return other,
            None => {}
        }
        let permitted = known.check_permit(batch)?;
        if permitted == SequenceCheck::NeedsPermit {
            // The coordinator tells a fenced producer more than an unknown sequence would.
            return Ok(permitted);
        }
        if !self.may_begin_with(batch) {
            let ProducerBatch { producer, epoch, first: found, continuation, .. } = *batch;
            if continuation == Continuation::Never {
                return Err(SequenceError::UnknownProducer { producer, epoch, found });
            }
            return Ok(SequenceCheck::NeedsConfirmation);
        }
        let producers_max = limits.producers_max;
        if found.is_none() && self.unfinished() >= producers_max && !self.can_make_room(now) {
            return Err(SequenceError::TooMany { producer: batch.producer, producers_max });
        }
        Ok(permitted)
    }

    /// Checks the sequence of a producer of which no batch is known.
    fn may_begin_with(&self, batch: &ProducerBatch) -> bool {
        let ProducerBatch { producer, first, continuation, .. } = *batch;
        let mut may_continue = match continuation {
            Continuation::Never => false,
            Continuation::AfterDiscard => self.discarded_end.is_some_and(|end| producer < end),
            Continuation::Always => true,
        };
        if defects::planted(Defect::ForgetProducerState) {
            may_continue = true;
        }
        first == Sequence::FIRST || may_continue
    }

    /// Applies a batch that was appended or found in the log; `marker` is its content if it is a
    /// marker. `appended` is the time of the append by the broker's clock, or the time of the
    /// restart when the table is rebuilt.
    ///
    /// Does not check the batch, because it is already in the log.
    pub fn apply(
        &mut self,
        header: &BatchHeader,
        marker: Option<ControlRecord>,
        appended: TimestampMs,
        producers_max: usize,
    ) -> Option<TransactionChange> {
        if header.is_seal() {
            self.seal(header.base_offset);
            return None;
        }
        if let Some(marker) = marker.filter(|_| header.is_idempotent()) {
            // A replica that copies or replays old markers must not take them for recent ones.
            let written = header.max_timestamp.min(appended);
            let change = self.record_marker(header, marker, written);
            self.displace_finished(producers_max, written);
            return change;
        }
        let batch = producer_batch(header)?;
        // A merge stores a retry without its records. That must not turn the sequence back.
        let is_known = |known: &ProducerEntry| known.remembered(&batch).is_some();
        if header.record_count == 0 && self.producers.get(&batch.producer).is_some_and(is_known) {
            return None;
        }
        let opened = self.record(&batch, header.last_offset(), appended, producers_max);
        opened.map(TransactionChange::Opened)
    }

    /// Like [`apply`](Self::apply), for a batch with sequences whose last record has the offset
    /// `last_offset`. Returns the transaction that the batch opens.
    ///
    /// If there are `producers_max` producers, a new one replaces the one that has been idle
    /// longest. Among producers without transactions only offsets decide, so that a restart or a
    /// follower builds the same table as the leader.
    pub fn record(
        &mut self,
        batch: &ProducerBatch,
        last_offset: Offset,
        appended: TimestampMs,
        producers_max: usize,
    ) -> Option<OpenTransaction> {
        let ProducerBatch { producer, epoch, first, last, .. } = *batch;
        if !self.producers.contains_key(&producer) {
            self.make_room(producers_max, appended);
        }
        let offset_delta = i32::try_from(distance(first, last)).unwrap_or(i32::MAX);
        let remembered = RememberedBatch { first, last, last_offset, offset_delta, appended };
        let known = self.producers.entry(producer).or_insert(ProducerEntry::new(epoch));
        known.remember(epoch, remembered);
        if batch.membership == TransactionMembership::Plain || known.open.is_some() {
            return None;
        }
        self.finished.remove(producer, known);
        known.open = Some(remembered.base_offset());
        known.open_transaction(producer)
    }

    /// A marker needs no room: without it a transaction would never end. The coordinators limit the
    /// number of ids.
    fn record_marker(
        &mut self,
        header: &BatchHeader,
        record: ControlRecord,
        appended: TimestampMs,
    ) -> Option<TransactionChange> {
        let epoch = header.producer_epoch;
        let offset = header.base_offset;
        let known = self.producers.entry(header.producer).or_insert(ProducerEntry::new(epoch));
        // The epoch of plain batches does not count, as in `check`.
        if epoch > known.epoch || !known.is_transactional() {
            known.set_epoch(epoch);
        }
        let number = TransactionNumber::new(record.coordinator_epoch);
        self.finished.remove(header.producer, known);
        known.marker = Some(LastMarker { number, offset, appended });
        let first_offset = known.open.take();
        self.finished.insert(header.producer, known);
        self.newest_marker = Some(offset);
        let first_offset = first_offset?;
        if record.marker == Marker::Abort {
            self.lower_first_aborted(first_offset);
        }
        Some(TransactionChange::Ended { first_offset, marker: record.marker })
    }

    /// Removes the finished producers that have been idle longest, as far as they exceed the limit.
    /// Only the markers in the log decide, so that all replicas remove the same producers.
    fn displace_finished(&mut self, producers_max: usize, now: TimestampMs) {
        while self.finished.len() > producers_max.min(FINISHED_MAX)
            && let Some(producer) = self.finished.longest_idle()
            && self.producers.get(&producer).is_some_and(|known| !known.is_pinned(now))
        {
            self.discard(producer);
            self.displaced += 1;
        }
    }

    /// The producer without transactions whose last batch has the lowest offset, and its time.
    fn longest_idle(&self) -> Option<(ProducerId, TimestampMs)> {
        let plain = self.producers.iter().filter(|(_, known)| !known.is_transactional());
        let newest = plain.filter_map(|(id, known)| Some((known.last_activity()?, *id)));
        newest.min().map(|((_, appended), id)| (id, appended))
    }

    /// Whether the producer that has been idle longest can be removed.
    fn can_make_room(&self, now: TimestampMs) -> bool {
        self.longest_idle().is_some_and(|(_, appended)| now.since(appended) >= PRODUCER_KEPT_MS)
    }

    /// Removes the producers that have been idle longest until there is space for one more.
    fn make_room(&mut self, producers_max: usize, now: TimestampMs) {
        while self.unfinished() >= producers_max
            && let Some((producer, _)) = self.longest_idle()
        {
            self.discard(producer);
            self.displaced += 1;
            // Finished producers open transactions without a check of the limit, so the table may
            // be far above it. Do not evict recently active producers to make up for that.
            if self.newest_marker.is_some() && !self.can_make_room(now) {
                break;
            }
        }
    }

    fn discard(&mut self, producer: ProducerId) {
        if let Some(known) = self.producers.remove(&producer) {
            self.finished.remove(producer, &known);
        }
        self.raise_discarded_end(Some(ProducerId::new(producer.get().saturating_add(1))));
    }

    /// Removes producers that appended nothing for `expiration_ms`, and returns how many.
    pub fn expire(&mut self, now: TimestampMs, limits: &ProducerLimits) -> usize {
        let is_expired = |known: &ProducerEntry| {
            let idle_ms = known.last_activity().map_or(i64::MAX, |(_, last)| now.since(last));
            idle_ms >= limits.expiration_ms && !known.is_pinned(now)
        };
        let expired = self.producers.iter().filter(|(_, known)| is_expired(known));
        let expired: Vec<_> = expired.map(|(id, _)| *id).collect();
        for producer in &expired {
            self.discard(*producer);
        }
        expired.len()
    }

    /// Lowers the times of batches and markers that lie after `to`.
    pub(crate) fn lower_times(&mut self, to: TimestampMs) {
        let mut has_lowered = false;
        for known in self.producers.values_mut() {
            let batches = known.batches.iter_mut().map(|batch| &mut batch.appended);
            let marker = known.marker.as_mut().map(|marker| &mut marker.appended);
            for appended in batches.chain(marker).filter(|appended| **appended > to) {
                *appended = to;
                has_lowered = true;
            }
        }
        if has_lowered {
            self.reindex();
        }
    }

    pub fn clear(&mut self) {
        *self = Self { discarded_end: self.discarded_end, ..Self::new() };
    }

    /// Call this after the log was truncated to `end`.
    pub fn truncate_to(&mut self, end: Offset) -> AfterTruncation {
        let is_truncated =
            |known: &ProducerEntry| known.last_activity().is_some_and(|it| it.0 >= end);
        let newest = self.newest_marker.max(self.origin.map(|origin| origin.offset));
        if newest < Some(end) && !self.producers.values().any(is_truncated) {
            return AfterTruncation::Unchanged;
        }
        self.clear();
        AfterTruncation::Rebuild
    }

    /// A copy with only the batches, open transactions and markers below `end`. It lacks what later
    /// ones have displaced.
    pub(crate) fn below(&self, end: Offset) -> Self {
        let producers = self.producers.iter().map(|(id, known)| (*id, known.below(end)));
        let producers = producers.filter(|(_, known)| !known.is_empty()).collect();
        Self {
            finished: Finished::of(&producers),
            producers,
            displaced: 0,
            discarded_end: self.discarded_end,
            first_aborted: self.first_aborted.filter(|first| *first < end),
            newest_marker: self.newest_marker.map(|marker| marker.min(end.plus(-1))),
            origin: self.origin.filter(|origin| origin.offset < end),
            last_seal: self.last_seal.filter(|seal| *seal < end),
        }
    }

    /// Call this after changes of many producers.
    pub(super) fn reindex(&mut self) {
        self.finished = Finished::of(&self.producers);
    }

    /// Forgets the open transactions that `picks` selects, because their markers may be compacted
    /// or damaged. Any open transaction may have been aborted.
    pub(crate) fn forget_open_transactions(&mut self, picks: impl Fn(OpenTransaction) -> bool) {
        if let Some(oldest) = self.oldest_open() {
            self.lower_first_aborted(oldest);
        }
        self.producers.retain(|id, known| {
            if known.open_transaction(*id).is_some_and(&picks) {
                known.open = None;
            }
            !known.is_empty()
        });
        self.reindex();
    }

    /// Only for a planted defect.
    pub(crate) fn forget_markers(&mut self) {
        self.producers.retain(|_, known| {
            known.marker = None;
            !known.is_empty()
        });
        self.reindex();
    }

    /// Removes the producers that the `later` state has discarded, except those with an open
    /// transaction: the marker that has allowed their removal may still be truncated.
    pub(crate) fn retain_known(&mut self, later: &Self) {
        self.producers.retain(|id, known| known.open.is_some() || later.producers.contains_key(id));
        self.reindex();
    }

    /// Adds what `others`, the state at the same offset, remembers in addition.
    pub(crate) fn merge(&mut self, others: Self) {
        self.first_aborted = others.first_aborted;
        self.newest_marker = others.newest_marker;
        self.origin = self.origin.or(others.origin);
        self.last_seal = self.last_seal.or(others.last_seal);
        for (id, other) in others.producers {
            self.producers.entry(id).or_insert(ProducerEntry::new(other.epoch)).merge(other);
        }
        self.reindex();
    }

    /// Adds the producers of `others` that this table does not have.
    pub(crate) fn add_missing(&mut self, others: Self) {
        self.raise_discarded_end(others.discarded_end);
        self.origin = others.origin.or(self.origin);
        self.last_seal = others.last_seal.or(self.last_seal);
        for (id, producer) in others.producers {
            self.producers.entry(id).or_insert(producer);
        }
        self.reindex();
    }
}
