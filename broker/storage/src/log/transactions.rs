//! Appending markers, and publishing to readers what batches and markers change about transactions.

use std::sync::atomic::Ordering;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::batch::control::{ControlRecord, Marker};
use thalweg_protocol::{LeaderEpoch, Offset, ProducerPair, TimestampMs, TransactionNumber};

use super::append_error::AppendError;
use super::append_outcome::AppendedMarker;
use super::checked_batch::CheckedBatch;
use super::log::Log;
use crate::producer::{
    LastMarker, OpenTransaction, PendingMarker, SequenceError, TransactionChange,
};
use crate::segment::Segment;

impl Log {
    /// Ends the transaction `number` of a producer, and raises the producer's epoch to that of
    /// `pair`. Appends nothing if the producer has a marker with that number or a higher one: a
    /// late copy would end the next transaction.
    ///
    /// Appends the marker even if no transaction is open, because the first batch may still be on
    /// its way.
    pub fn append_marker(
        &mut self,
        pair: ProducerPair,
        number: TransactionNumber,
        marker: Marker,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<AppendedMarker, AppendError> {
        let mut known = self.producers.last_marker(pair.id).filter(|last| last.number >= number);
        if planted(Defect::IgnoreMarkerNumber) {
            known = None;
        }
        if planted(Defect::RefuseRepeatedMarker) {
            let producer = pair.id;
            let refusal = |last| SequenceError::OutdatedPermit { producer, permit: number, last };
            known.map_or(Ok(()), |last| Err(refusal(last.number)))?;
        }
        if planted(Defect::SkipEmptyMarker) {
            let unwritten = LastMarker { number, offset: self.log_end().plus(-1), appended: now };
            let is_empty = self.producers.open_transaction(pair.id).is_none();
            known = known.or(is_empty.then_some(unwritten));
        }
        match known {
            Some(last) => Ok(self.appended_marker(pair, last.offset, last.number, true)),
            None => self.store_marker(pair, number, marker, epoch, now),
        }
    }

    /// Aborts a transaction that no coordinator knows, unless it has ended meanwhile. The marker
    /// repeats the number of the last one, so that it refuses no later permit or marker.
    pub fn abort_orphan(
        &mut self,
        orphan: OpenTransaction,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Option<AppendedMarker>, AppendError> {
        let pair = orphan.pair;
        if self.producers.open_transaction(pair.id) != Some(orphan) {
            return Ok(None);
        }
        let last = self.producers.last_marker(pair.id);
        let number = last.map_or(TransactionNumber::new(0), |last| last.number);
        self.store_marker(pair, number, Marker::Abort, epoch, now).map(Some)
    }

    /// Appends those markers of the store's last transactions that the log lacks, because it has
    /// started over at `remote_end` or has lost its end. Returns their number. Call it before any
    /// other append of a new leader.
    pub fn append_pending_markers(
        &mut self,
        pending: &[PendingMarker],
        remote_end: Offset,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<usize, AppendError> {
        // Each marker takes an offset, so a longer log has had all of them.
        let is_short =
            usize::try_from(self.log_end().since(remote_end)).is_ok_and(|it| it < pending.len());
        let has_started_over = is_short && self.local_start() >= remote_end;
        let mut count = 0;
        let known = pending.iter().filter(|marker| **marker != PendingMarker::UNKNOWN_COMMITS);
        for PendingMarker { pair, marker } in known.copied() {
            let open = self.producers.open_transaction(pair.id);
            let last = self.producers.last_marker(pair.id);
            let is_lacking = match open {
                Some(open) => open.first_offset < remote_end,
                None => has_started_over && last.is_none_or(|last| last.offset < remote_end),
            };
            if is_lacking {
                let number = last.map_or(TransactionNumber::new(0), |last| last.number);
                self.store_marker(open.map_or(pair, |open| open.pair), number, marker, epoch, now)?;
                count += 1;
            }
        }
        let needs_seal = count > 0 || pending.contains(&PendingMarker::UNKNOWN_COMMITS);
        if needs_seal && has_started_over && self.producers.oldest_open().is_none() {
            // A new cluster gives the ids of these producers to others.
            self.append_seal(epoch, now)?;
        }
        Ok(count)
    }

    fn store_marker(
        &mut self,
        pair: ProducerPair,
        number: TransactionNumber,
        marker: Marker,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<AppendedMarker, AppendError> {
        self.check_writable()?;
        let record = ControlRecord { marker, coordinator_epoch: number.get() };
        let bytes = record.to_batch(pair.id, pair.epoch, now);
        let batch = CheckedBatch::new(BatchHeader::decode(&bytes)?, bytes);
        let appended = self.store(&batch, Some(record), epoch, now)?;
        Ok(self.appended_marker(pair, appended.base_offset, number, false))
    }

    fn appended_marker(
        &self,
        pair: ProducerPair,
        offset: Offset,
        number: TransactionNumber,
        duplicate: bool,
    ) -> AppendedMarker {
        let epoch = self.producers.batches(pair.id).map_or(pair.epoch, |(epoch, _)| epoch);
        AppendedMarker { offset, number, epoch, duplicate }
    }

    /// Publishes the effect of a batch in the active segment. Call this before the log end is
    /// published.
    pub(super) fn publish_transaction(&mut self, header: &BatchHeader, change: TransactionChange) {
        if let Some(abort) = change.abort(header.producer, header.base_offset) {
            self.active.segment.aborted().extend(Some(abort), Vec::new());
            self.active.aborts += 1;
            self.publish_first_aborted();
        }
        match change {
            TransactionChange::Opened(transaction) => self.shared.unstable.open(transaction),
            TransactionChange::Ended { first_offset, .. } => {
                self.shared.unstable.end(first_offset, header.base_offset);
            }
        }
    }

    /// Forgets all producers. Their open transactions hold readers back until the seal is
    /// committed.
    pub(super) fn publish_seal(&mut self, offset: Offset) {
        for open in self.producers.open_transactions() {
            self.shared.unstable.end(open.first_offset, offset);
        }
        self.producers.seal(offset);
        self.shared.may_have_markers.store(true, Ordering::Release);
        self.publish_discarded_producers();
    }

    /// Publishes that the markers of the open transactions may lie in lost records that end at
    /// `end`.
    pub(super) fn publish_doubts(&mut self, end: Offset) {
        let doubts = self.producers.doubt_open_transactions(end);
        self.active.segment.aborted().extend(None, doubts);
        self.publish_first_aborted();
    }

    fn publish_first_aborted(&self) {
        let first_aborted = self.producers.first_aborted().map_or(i64::MAX, Offset::get);
        self.shared.first_aborted.store(first_aborted, Ordering::Release);
    }

    /// Publishes a table of producers that was replaced as a whole.
    pub(crate) fn publish_producers(&self) {
        self.publish_discarded_producers();
        self.publish_first_aborted();
        self.shared.may_have_markers.store(self.producers.has_transactions(), Ordering::Release);
        self.shared.unstable.reset(self.producers.open_transactions(), self.log_end());
    }

    /// Completes and writes the aborted index of a segment that ends at the log end and gets no
    /// more batches.
    pub(super) fn close_aborts(&self, segment: &Segment) {
        let end = self.log_end();
        let oldest_open = self.producers.oldest_open();
        segment.aborted().close(oldest_open.unwrap_or(end));
        // Reads consult no segment that ends before the first aborted transaction begins.
        if self.producers.first_aborted().or(oldest_open).is_some() {
            segment.save_aborts(end);
        }
    }
}
