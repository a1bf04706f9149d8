//! A finished batch that waits for its response.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use thalweg_protocol::batch::{BatchHeader, HEADER_BYTES, checksum};
use thalweg_protocol::{Offset, Sequence, TimestampMs};

use super::accumulator::Accumulator;
use super::buffer::{OpenBatch, PartitionBuffer};
use super::receipt::BatchOutcome;
use super::sequence::ProducerIdentity;
use crate::clock::Instant;

/// A finished batch.
#[derive(Debug)]
pub(crate) struct Batch {
    /// The encoded batch. Never changed in place, because a request may share it: new sequences are
    /// written to a copy.
    pub(crate) bytes: Bytes,
    pub(crate) records: u32,
    /// The size before compression, in bytes.
    pub(crate) uncompressed_bytes: usize,
    pub(crate) outcome: Arc<BatchOutcome>,
    pub(crate) started_at: Instant,
    pub(crate) reserved_bytes: usize,
    /// The number of attempts to send it.
    pub(crate) attempts: u32,
}

impl Batch {
    /// Sets the sequence, compresses the records and recycles the builder.
    pub(crate) fn finish(
        mut batch: OpenBatch,
        identity: ProducerIdentity,
        first: Sequence,
        accumulator: &Accumulator,
    ) -> Self {
        let records = batch.builder.record_count().unsigned_abs();
        let gathered_bytes = batch.builder.bytes();
        let bytes = accumulator.build(&mut batch.builder, identity, first);
        accumulator.recycle(batch.builder, gathered_bytes);
        Self {
            bytes,
            records,
            uncompressed_bytes: gathered_bytes,
            outcome: batch.outcome,
            started_at: batch.started_at,
            reserved_bytes: batch.reserved_bytes,
            attempts: 0,
        }
    }

    /// The same records with another sequence.
    pub(crate) fn renumber(mut self, identity: ProducerIdentity, first: Sequence) -> Self {
        self.bytes = renumbered(&self.bytes, identity, first);
        self
    }

    /// Releases the memory of a resolved batch.
    pub(crate) fn release(&self, buffer: &PartitionBuffer, accumulator: &Accumulator) {
        accumulator.memory.release(self.reserved_bytes);
        buffer.backlog.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The position of the checksum in a batch header.
const CRC_AT: std::ops::Range<usize> = 17..21;

fn renumbered(batch: &Bytes, identity: ProducerIdentity, first: Sequence) -> Bytes {
    let mut header = BatchHeader::decode(batch).expect("a built batch has a complete header");
    header.producer = identity.producer;
    header.producer_epoch = identity.epoch;
    header.base_sequence = first;
    let mut copy = Vec::with_capacity(batch.len());
    copy.extend_from_slice(&header.encode());
    copy.extend_from_slice(batch.get(HEADER_BYTES..).unwrap_or_default());
    let crc = checksum(&copy).to_be_bytes();
    if let Some(field) = copy.get_mut(CRC_AT) {
        field.copy_from_slice(&crc);
    }
    copy.into()
}

/// The broker's response about a stored batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StoredAt {
    pub(crate) base_offset: Offset,
    pub(crate) log_append_time: TimestampMs,
}

impl StoredAt {
    /// Stored at an unknown offset.
    pub(crate) const UNKNOWN: Self =
        Self { base_offset: Offset::NONE, log_append_time: TimestampMs::NONE };
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::batch::{Batch as WireBatch, BatchBuilder, Compression};
    use thalweg_protocol::{ProducerEpoch, ProducerId};

    use super::*;

    #[test]
    fn renumbered_batch_keeps_records_and_checksum() {
        let mut builder = BatchBuilder::new(Compression::Lz4, 4096);
        for value in [b"one", b"two"] {
            builder.try_append(TimestampMs::new(5), None, Some(value), &[]).unwrap();
        }
        let before = builder.build(ProducerId::new(7), ProducerEpoch::new(0), Sequence::new(40));
        let identity =
            ProducerIdentity { producer: ProducerId::new(7), epoch: ProducerEpoch::new(1) };
        let after = WireBatch::decode(&renumbered(&before, identity, Sequence::FIRST)).unwrap();
        after.verify_checksum().unwrap();
        assert_eq!(after.header.producer_epoch, ProducerEpoch::new(1));
        assert_eq!(after.header.base_sequence, Sequence::FIRST);
        let records = after.records().unwrap();
        let values: Vec<_> = records.iter().map(|r| r.unwrap().value.unwrap().to_vec()).collect();
        assert_eq!(values, [b"one", b"two"]);
    }
}
