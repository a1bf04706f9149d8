//! Hashes of records, by which two logs are compared.

use std::hash::{DefaultHasher, Hash, Hasher};

use thalweg_protocol::batch::{Batch, BatchHeader, RecordRef};
use thalweg_protocol::{Offset, ProducerId};

/// The keys of both sides in one pass, which take about 50 MiB.
pub(crate) const KEYS_MAX: usize = 1_500_000;

/// The offset and the hash of each record. A batch that cannot be decoded counts as one record.
/// A seal counts as none, because only one side may have it.
pub(crate) fn digests(batch: &Batch) -> Vec<(Offset, u64)> {
    let header = &batch.header;
    let is_seal = header.attributes.is_control() && header.producer == ProducerId::NONE;
    if is_seal || header.record_count == 0 {
        return Vec::new();
    }
    let decoded = batch.records().and_then(|records| {
        records
            .iter()
            .map(|record| record.map(|record| (record.offset, digest(header, &record))))
            .collect()
    });
    decoded.unwrap_or_else(|_| vec![(header.last_offset(), u64::from(header.crc))])
}

/// Covers only what compaction leaves unchanged.
pub(crate) fn digest(header: &BatchHeader, record: &RecordRef<'_>) -> u64 {
    let mut hasher = DefaultHasher::new();
    let attributes = header.attributes;
    (header.producer, header.producer_epoch).hash(&mut hasher);
    (attributes.is_transactional(), attributes.is_control()).hash(&mut hasher);
    (record.timestamp, record.key, record.value).hash(&mut hasher);
    for header in record.headers {
        (header.key, header.value).hash(&mut hasher);
    }
    hasher.finish()
}

pub(crate) fn key_hash(key: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish()
}
