//! The content of records. It follows from their ids, so that a reader notices every change.

use fastrand::Rng;
use thalweg_client::{ConsumedRecord, TimestampMs};
use thalweg_test::history::RecordId;

#[derive(Default)]
pub struct Content {
    pub key: Option<String>,
    /// `None` for a tombstone.
    pub value: Option<Vec<u8>>,
    /// The header `id`.
    pub id_header: Option<String>,
    /// `None` for the time of the producer's clock.
    pub timestamp: Option<TimestampMs>,
}

impl Content {
    pub fn of_value(value: impl Into<Vec<u8>>) -> Self {
        Self { value: Some(value.into()), ..Self::default() }
    }
}

/// A value of exactly this size, at least eight bytes, that does not compress. It is much cheaper
/// to make than the text of [`RecordId::value`].
pub fn noise(id: RecordId, bytes: usize) -> Vec<u8> {
    let head = (u64::from(id.producer) << 32) | u64::from(id.number);
    let mut value = vec![0; bytes];
    // The size is part of the seed, so that a truncated value is not valid.
    Rng::with_seed(head ^ (bytes as u64).reverse_bits()).fill(&mut value);
    value[..8].copy_from_slice(&head.to_be_bytes());
    value
}

/// The id of a record whose value comes from [`noise`] and is unchanged.
pub fn identify_noise(record: &ConsumedRecord) -> RecordId {
    record.value.as_deref().and_then(id_of_noise).unwrap_or(RecordId::UNKNOWN)
}

fn id_of_noise(value: &[u8]) -> Option<RecordId> {
    let (producer, rest) = value.split_first_chunk::<4>()?;
    let producer = u32::from_be_bytes(*producer);
    let number = u32::from_be_bytes(*rest.first_chunk::<4>()?);
    let id = RecordId { producer, number };
    (noise(id, value.len()) == value).then_some(id)
}

#[test]
fn changed_noise_has_no_id() {
    let id = RecordId { producer: 3, number: 7 };
    let value = noise(id, 32);
    assert_eq!(id_of_noise(&value), Some(id));
    assert_eq!(id_of_noise(&value[..24]), None);
    for index in 0..value.len() {
        let mut changed = value.clone();
        changed[index] ^= 1;
        assert_eq!(id_of_noise(&changed), None, "byte {index}");
    }
}
