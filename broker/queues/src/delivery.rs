//! Collects the records that a fetch acquires, within its limits.
//!
//! A response has at least one record, and at most 4 MiB and an eighth of the free
//! `limits.answer_memory_bytes_max` when the request arrives. A response that still does not fit is
//! dropped, and its records are available again.
//!
//! A delivery of one whole batch shares that batch with the cache. Any other delivery is a copy.

use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::batch::HEADER_BYTES;
use thalweg_protocol::native::AcquiredRange;
use thalweg_protocol::{LeaderEpoch, Offset};

use crate::chunk::DecodedBatch;
use crate::request::{Delivery, Fetch, Generation};

/// The largest response, apart from its first record.
const RESPONSE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The remaining room in a response.
#[derive(Debug)]
pub(crate) struct Room {
    /// The room for records in the empty response.
    records_max: usize,
    records: usize,
    bytes: usize,
    is_empty: bool,
}

impl Room {
    /// `window` is the number of further records that the worker may get.
    pub(crate) fn of(fetch: &Fetch, window: usize) -> Self {
        let bytes = fetch.bytes_max.min(RESPONSE_BYTES_MAX);
        let records = fetch.records_max.min(window);
        Self { records_max: records, records, bytes, is_empty: true }
    }

    pub(crate) const fn records(&self) -> usize {
        self.records
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.is_empty
    }

    /// Whether a large batch no longer fits, and would fill at least three quarters of the next
    /// response. Splitting that batch would also split the following batches, and copy them all.
    pub(crate) fn would_split(&self, batch: &DecodedBatch) -> bool {
        let count = batch.records.len();
        let filling = self.records_max - self.records_max / 4..=self.records_max;
        batch.is_large() && count > self.records && filling.contains(&count)
    }

    /// Takes room for a record, unless it does not fit. A record that `is_alone` fits only as the
    /// only record.
    pub(crate) const fn take(&mut self, bytes: usize, is_alone: bool) -> bool {
        if !self.is_empty && (is_alone || bytes > self.bytes) {
            return false;
        }
        self.records = if is_alone { 0 } else { self.records - 1 };
        self.bytes = self.bytes.saturating_sub(bytes);
        self.is_empty = false;
        true
    }
}

/// The acquired records of one partition, in ascending order.
#[derive(Debug, Default)]
pub(crate) struct DeliveryBuilder {
    batches: Vec<Selection>,
    acquired: Vec<AcquiredRange>,
}

/// The acquired records of one batch.
#[derive(Debug)]
struct Selection {
    batch: Arc<DecodedBatch>,
    leader_epoch: LeaderEpoch,
    indexes: Vec<usize>,
}

impl DeliveryBuilder {
    /// The bytes that a record adds, at most.
    pub(crate) fn cost(&self, batch: &Arc<DecodedBatch>, index: usize) -> usize {
        batch.encoded(index).len() + if self.ends_with(batch) { 0 } else { HEADER_BYTES }
    }

    /// Adds a record. Calls `epoch` once for each batch.
    pub(crate) fn add(
        &mut self,
        batch: &Arc<DecodedBatch>,
        index: usize,
        attempt: u16,
        epoch: impl FnOnce() -> LeaderEpoch,
    ) {
        if !self.ends_with(batch) {
            self.batches.push(Selection {
                batch: Arc::clone(batch),
                leader_epoch: epoch(),
                indexes: Vec::new(),
            });
        }
        let Some(Selection { leader_epoch, indexes, .. }) = self.batches.last_mut() else { return };
        indexes.push(index);
        let offset = batch.records[index].offset;
        let leader_epoch = *leader_epoch;
        match self.acquired.last_mut() {
            Some(it)
                if (it.last.next(), it.attempt, it.leader_epoch)
                    == (offset, attempt, leader_epoch) =>
            {
                it.last = offset;
            }
            _ => self.acquired.push(AcquiredRange {
                first: offset,
                last: offset,
                attempt,
                leader_epoch,
            }),
        }
    }

    pub(crate) fn build(self, generation: Generation) -> Option<Delivery> {
        let records = self.records();
        (!records.is_empty()).then_some(Delivery { records, acquired: self.acquired, generation })
    }

    /// Occupies only its length, by which the memory for responses counts it.
    fn records(&self) -> Bytes {
        if let [Selection { batch, indexes, .. }] = self.batches.as_slice()
            && let Some(stored) = batch.whole(indexes)
        {
            return stored.clone();
        }
        let bytes = self.batches.iter().map(|it| it.batch.written_bytes(&it.indexes)).sum();
        let mut records = Vec::with_capacity(bytes);
        for Selection { batch, indexes, .. } in &self.batches {
            batch.write(indexes, &mut records);
        }
        records.into()
    }

    fn ends_with(&self, batch: &Arc<DecodedBatch>) -> bool {
        self.batches.last().is_some_and(|last| Arc::ptr_eq(&last.batch, batch))
    }
}

impl Delivery {
    /// The offset and the attempt of each record.
    pub(crate) fn attempts(&self) -> impl Iterator<Item = (Offset, u16)> {
        self.acquired.iter().flat_map(|range| {
            (range.first.get()..=range.last.get())
                .map(|offset| (Offset::new(offset), range.attempt))
        })
    }
}
