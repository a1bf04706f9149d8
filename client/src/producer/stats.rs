//! The statistics of a producer.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use crate::error::DeliveryError;

/// Statistics of a producer and its clones; see [`Producer::stats`](crate::Producer::stats).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProducerStats {
    /// The number of stored records.
    pub records: u64,
    /// The number of accepted records whose receipts have failed, whether or not anybody awaited
    /// them. Some of these records [may be stored](crate::SendError::maybe_stored).
    pub records_failed: u64,
    /// The number of stored batches.
    pub batches: u64,
    /// The size of the stored batches, as sent.
    pub bytes: u64,
    /// The number of repeated attempts to send a batch.
    pub retries: u64,
    /// The number of batches in flight.
    pub in_flight: u64,
    /// The memory that undelivered records use, in bytes.
    pub buffered_bytes: u64,
}

/// Counters for [`ProducerStats`]. Only the sender's task writes, once a batch. Readers may see
/// values from slightly different moments.
#[derive(Debug, Default)]
pub(super) struct Counters {
    records: AtomicU64,
    records_failed: AtomicU64,
    batches: AtomicU64,
    bytes: AtomicU64,
    retries: AtomicU64,
    in_flight: AtomicU64,
    /// The error of the latest failed attempt.
    last_error: Mutex<Option<DeliveryError>>,
}

impl Counters {
    pub(super) fn attempt_failed(&self, error: &DeliveryError) {
        *self.last_error.lock().unwrap_or_else(PoisonError::into_inner) = Some(error.clone());
    }

    pub(super) fn last_error(&self) -> Option<DeliveryError> {
        self.last_error.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn stored(&self, records: u32, bytes: usize) {
        self.records.fetch_add(u64::from(records), Ordering::Relaxed);
        self.batches.fetch_add(1, Ordering::Relaxed);
        self.bytes.fetch_add(wide(bytes), Ordering::Relaxed);
    }

    pub(super) fn failed(&self, records: u32) {
        self.records_failed.fetch_add(u64::from(records), Ordering::Relaxed);
    }

    pub(super) fn retried(&self) {
        self.retries.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn sent(&self, batches: usize) {
        self.in_flight.fetch_add(wide(batches), Ordering::Relaxed);
    }

    pub(super) fn answered(&self, batches: usize) {
        self.in_flight.fetch_sub(wide(batches), Ordering::Relaxed);
    }

    pub(super) fn read(&self, buffered_bytes: usize) -> ProducerStats {
        ProducerStats {
            records: self.records.load(Ordering::Relaxed),
            records_failed: self.records_failed.load(Ordering::Relaxed),
            batches: self.batches.load(Ordering::Relaxed),
            bytes: self.bytes.load(Ordering::Relaxed),
            retries: self.retries.load(Ordering::Relaxed),
            in_flight: self.in_flight.load(Ordering::Relaxed),
            buffered_bytes: wide(buffered_bytes),
        }
    }
}

fn wide(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}
