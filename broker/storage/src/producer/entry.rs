//! The state of one producer, and the decisions that need no other state.

use thalweg_protocol::{Offset, ProducerEpoch, ProducerId, ProducerPair, Sequence, TimestampMs};
use thalweg_safeguards::PRODUCER_KEPT_MS;
use thalweg_safeguards::defects::{Defect, planted};

use super::batch::{
    ProducerBatch, REMEMBERED_MAX, RememberedBatch, TransactionMembership, is_before,
};
use super::check::{Duplicate, SequenceCheck, SequenceError};
use super::transaction::{LastMarker, OpenTransaction};

/// The state of one producer. A producer in the table has a batch, an open transaction or a marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ProducerEntry {
    pub(super) epoch: ProducerEpoch,
    /// Up to five batches of this epoch, oldest first.
    pub(super) batches: Vec<RememberedBatch>,
    /// The first offset of the open transaction.
    pub(super) open: Option<Offset>,
    pub(super) marker: Option<LastMarker>,
}

impl ProducerEntry {
    pub(super) const fn new(epoch: ProducerEpoch) -> Self {
        Self { epoch, batches: Vec::new(), open: None, marker: None }
    }

    pub(super) const fn is_transactional(&self) -> bool {
        self.open.is_some() || self.marker.is_some()
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.batches.is_empty() && !self.is_transactional()
    }

    pub(super) fn open_transaction(&self, id: ProducerId) -> Option<OpenTransaction> {
        let pair = ProducerPair { id, epoch: self.epoch };
        self.open.map(|first_offset| OpenTransaction { pair, first_offset })
    }

    /// The last offset and the time of the newest batch or marker.
    pub(super) fn last_activity(&self) -> Option<(Offset, TimestampMs)> {
        let batch = self.batches.last().map(|batch| (batch.last_offset, batch.appended));
        batch.max(self.marker.map(|marker| (marker.offset, marker.appended)))
    }

    /// Whether the state must stay. A batch that the marker has overtaken may still be on its way,
    /// and only the number of the marker refuses that batch.
    pub(super) fn is_pinned(&self, now: TimestampMs) -> bool {
        if planted(Defect::DiscardMarkedProducer) {
            return self.open.is_some();
        }
        self.open.is_some()
            || self.marker.is_some_and(|marker| now.since(marker.appended) < PRODUCER_KEPT_MS)
    }

    /// Rejects the batches of earlier instances, and batches that would bypass the coordinator.
    pub(super) fn check_writer(&self, batch: &ProducerBatch) -> Result<(), SequenceError> {
        let producer = batch.producer;
        let current = self.epoch;
        let mut is_fenced = batch.epoch < current;
        if planted(Defect::IgnoreProducerEpoch) {
            is_fenced = false;
        }
        if is_fenced {
            return Err(SequenceError::FencedEpoch { producer, current, found: batch.epoch });
        }
        if self.is_transactional() && batch.membership == TransactionMembership::Plain {
            // With a higher epoch, anybody who may write here could fence the producer.
            return Err(SequenceError::NotTransactional { producer });
        }
        Ok(())
    }

    /// Compares the sequences of a batch with the remembered ones; `None` if no batch is
    /// remembered.
    pub(super) fn check_sequence(
        &self,
        batch: &ProducerBatch,
    ) -> Option<Result<SequenceCheck, SequenceError>> {
        let ProducerBatch { producer, epoch, first: found, .. } = *batch;
        let newest = self.batches.last()?;
        let expected = if epoch > self.epoch { Sequence::FIRST } else { newest.last.plus(1) };
        if found == expected {
            return Some(Ok(SequenceCheck::New));
        }
        if epoch == self.epoch
            && let Some((stored, last_offset)) = self.find_stored(batch)
        {
            // kafkajs reuses the sequence of a failed batch after an abort. As a duplicate, the
            // records would be acknowledged in the next transaction without being stored in it.
            let mut has_ended =
                self.marker.is_some() && self.open.is_none_or(|first| last_offset < first);
            if planted(Defect::AcceptEndedDuplicate) {
                has_ended = false;
            }
            let ended = SequenceError::EndedTransaction { producer, epoch, found };
            return Some(if has_ended { Err(ended) } else { Ok(stored) });
        }
        if planted(Defect::IgnoreSequenceGap) {
            return Some(Ok(SequenceCheck::New));
        }
        Some(Err(SequenceError::OutOfOrder { producer, epoch, expected, found }))
    }

    /// The remembered batch with the same epoch and sequences.
    pub(super) fn remembered(&self, batch: &ProducerBatch) -> Option<&RememberedBatch> {
        let is_same =
            |known: &&RememberedBatch| (known.first, known.last) == (batch.first, batch.last);
        self.batches.iter().rfind(is_same).filter(|_| batch.epoch == self.epoch)
    }

    /// Finds the original of a duplicate, and its last offset or an upper bound of that.
    fn find_stored(&self, batch: &ProducerBatch) -> Option<(SequenceCheck, Offset)> {
        if let Some(found) = self.remembered(batch) {
            let RememberedBatch { last_offset, appended, .. } = *found;
            let original = Duplicate { base_offset: found.base_offset(), last_offset, appended };
            return Some((SequenceCheck::Duplicate(original), last_offset));
        }
        // If fewer batches are known, nothing older was ever stored, so this batch is no duplicate.
        // It failed before, and the one after it was accepted because a Kafka producer may continue
        // at any sequence.
        let oldest = self.batches.first().filter(|_| self.batches.len() == REMEMBERED_MAX)?;
        let is_older = is_before(batch.last, oldest.first) && is_before(batch.first, oldest.first);
        let below = oldest.base_offset();
        is_older.then(|| (SequenceCheck::Forgotten { below }, below.plus(-1)))
    }

    /// Decides whether a batch with a new sequence may be appended: the first batch of a
    /// transaction needs a permit.
    pub(super) fn check_permit(
        &self,
        batch: &ProducerBatch,
    ) -> Result<SequenceCheck, SequenceError> {
        let producer = batch.producer;
        let permit = match batch.membership {
            TransactionMembership::Plain => return Ok(SequenceCheck::New),
            _ if self.open.is_some() && batch.epoch == self.epoch => return Ok(SequenceCheck::New),
            TransactionMembership::Unpermitted => return Ok(SequenceCheck::NeedsPermit),
            TransactionMembership::Permitted(permit) => permit,
        };
        let mut overtaking = self.marker.filter(|marker| marker.number >= permit);
        if planted(Defect::IgnorePermitNumber) {
            overtaking = None;
        }
        if let Some(LastMarker { number: last, .. }) = overtaking {
            return Err(SequenceError::OutdatedPermit { producer, permit, last });
        }
        Ok(self.open_transaction(producer).map_or(SequenceCheck::New, SequenceCheck::NeedsAbort))
    }

    /// Each epoch begins its own sequences.
    pub(super) fn set_epoch(&mut self, epoch: ProducerEpoch) {
        if epoch != self.epoch {
            self.epoch = epoch;
            self.batches.clear();
        }
    }

    pub(super) fn remember(&mut self, epoch: ProducerEpoch, batch: RememberedBatch) {
        self.set_epoch(epoch);
        if self.batches.len() == REMEMBERED_MAX {
            self.batches.remove(0);
        }
        // Most short-lived producers send one batch.
        self.batches.reserve_exact(1);
        self.batches.push(batch);
    }

    /// A copy without what happened at or above `end`.
    pub(super) fn below(&self, end: Offset) -> Self {
        Self {
            epoch: self.epoch,
            batches: self.batches.iter().filter(|it| it.last_offset < end).copied().collect(),
            open: self.open.filter(|first| *first < end),
            marker: self.marker.filter(|marker| marker.offset < end),
        }
    }

    /// Adds what `other`, the state at the same offset, remembers in addition.
    pub(super) fn merge(&mut self, other: Self) {
        if self.batches.is_empty() || self.batches.len() < other.batches.len() {
            self.epoch = other.epoch;
            self.batches = other.batches;
        }
        self.open = self.open.or(other.open);
        self.marker = self.marker.or(other.marker);
    }
}
