//! Control batches: the markers that end a transaction, and the seals of mirrors. Brokers write
//! them, and consumers skip them.
//!
//! A control batch holds one record. Its key is `version i16 = 0, kind i16` (0 abort, 1 commit,
//! 1000 seal). The value of a marker is `version i16 = 0, coordinator epoch i32`, and that of a
//! seal only the version.

use bytes::Bytes;

use super::attributes::Attributes;
use super::builder::{BatchBuilder, NO_HEADERS};
use super::compression::Compression;
use super::error::BatchError;
use super::header::HEADER_BYTES;
use super::reader::Batch;
use crate::{ProducerEpoch, ProducerId, Sequence, TimestampMs};

/// The version of keys and values that is written. Later versions may be longer and can be read,
/// too.
const VERSION: i16 = 0;

/// The kind 1000 leaves the low numbers to Kafka.
const SEAL_KEY: [u8; 4] = [0, 0, 0x03, 0xe8];

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Marker {
    /// Its records are discarded.
    Abort,
    /// Its records are valid.
    Commit,
}

/// The content of a control record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ControlRecord {
    /// The outcome of the transaction.
    pub marker: Marker,
    /// Kafka's brokers write the epoch of the transaction coordinator here, Thalweg's the
    /// [number of the transaction](crate::TransactionNumber). Clients ignore both.
    pub coordinator_epoch: i32,
}

impl ControlRecord {
    /// The record's key.
    pub const fn encode_key(&self) -> [u8; 4] {
        let kind: i16 = match self.marker {
            Marker::Abort => 0,
            Marker::Commit => 1,
        };
        let [v0, v1] = VERSION.to_be_bytes();
        let [k0, k1] = kind.to_be_bytes();
        [v0, v1, k0, k1]
    }

    /// The record's value.
    pub const fn encode_value(&self) -> [u8; 6] {
        let [v0, v1] = VERSION.to_be_bytes();
        let [e0, e1, e2, e3] = self.coordinator_epoch.to_be_bytes();
        [v0, v1, e0, e1, e2, e3]
    }

    /// Decodes key and value; `None` for control records that do not end a transaction.
    pub fn decode(key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Option<Self>, BatchError> {
        let (version, rest) = take_version(key, "a key of 4 bytes expected")?;
        let kind: &[u8; 2] =
            rest.first_chunk().ok_or_else(|| short("a key of 4 bytes expected", key))?;
        if version < 0 {
            return Err(negative(version));
        }
        let marker = match i16::from_be_bytes(*kind) {
            0 => Marker::Abort,
            1 => Marker::Commit,
            _ => return Ok(None),
        };
        let (version, rest) = take_version(value, "a value of 6 bytes expected")?;
        let epoch: &[u8; 4] =
            rest.first_chunk().ok_or_else(|| short("a value of 6 bytes expected", value))?;
        if version < 0 {
            return Err(negative(version));
        }
        Ok(Some(Self { marker, coordinator_epoch: i32::from_be_bytes(*epoch) }))
    }

    /// The marker in `batch`; `None` for all other batches.
    pub fn from_batch(batch: &Batch) -> Result<Option<Self>, BatchError> {
        if !batch.header.attributes.is_control() {
            return Ok(None);
        }
        let records = batch.records()?;
        let Some(record) = records.iter().next().transpose()? else { return Ok(None) };
        Self::decode(record.key, record.value)
    }

    /// Builds a control batch with this record, with base offset 0 and leader epoch -1.
    pub fn to_batch(
        &self,
        producer: ProducerId,
        producer_epoch: ProducerEpoch,
        timestamp: TimestampMs,
    ) -> Bytes {
        let key = self.encode_key();
        let value = self.encode_value();
        let mut builder = BatchBuilder::new(Compression::None, HEADER_BYTES);
        builder.try_append(timestamp, Some(&key), Some(&value), NO_HEADERS);
        let attributes = Attributes::default().with_transactional().with_control();
        builder.build_with(attributes, producer, producer_epoch, Sequence::NONE)
    }
}

/// Builds a seal, with base offset 0 and leader epoch -1. A log forgets all producers at a seal. It
/// has no timestamp, so that no search by time finds it.
pub fn seal() -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, HEADER_BYTES);
    builder.try_append(
        TimestampMs::NONE,
        Some(&SEAL_KEY),
        Some(&VERSION.to_be_bytes()),
        NO_HEADERS,
    );
    let attributes = Attributes::default().with_control();
    builder.build_with(attributes, ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE)
}

/// Like [`BatchHeader::is_seal`](super::BatchHeader::is_seal), for a batch from another cluster:
/// also checks the record.
pub fn is_seal(batch: &Batch) -> bool {
    batch.header.is_seal() && batch.bytes().get(HEADER_BYTES..) == seal().get(HEADER_BYTES..)
}

fn take_version<'a>(
    field: Option<&'a [u8]>,
    problem: &'static str,
) -> Result<(i16, &'a [u8]), BatchError> {
    let (version, rest) =
        field.unwrap_or_default().split_first_chunk().ok_or_else(|| short(problem, field))?;
    Ok((i16::from_be_bytes(*version), rest))
}

fn short(problem: &'static str, field: Option<&[u8]>) -> BatchError {
    let found = field.map_or(-1, |field| i64::try_from(field.len()).unwrap_or(i64::MAX));
    BatchError::ControlRecord { problem, found }
}

fn negative(version: i16) -> BatchError {
    BatchError::ControlRecord { problem: "version 0 or above expected", found: i64::from(version) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALUE: Option<&[u8]> = Some(&[0, 0, 0, 0, 0, 3]);

    #[test]
    fn markers_read_back_also_from_later_versions() {
        let abort = ControlRecord { marker: Marker::Abort, coordinator_epoch: 3 };
        assert_eq!(ControlRecord::decode(Some(&abort.encode_key()), VALUE), Ok(Some(abort)));
        let commit = ControlRecord { marker: Marker::Commit, coordinator_epoch: 3 };
        let later = [0, 7, 0, 0, 0, 3, 9];
        assert_eq!(ControlRecord::decode(Some(&[0, 7, 0, 1, 9]), Some(&later)), Ok(Some(commit)));
    }

    #[test]
    fn other_control_records_are_no_markers() {
        for kind in [2, 3, 0xff] {
            assert_eq!(ControlRecord::decode(Some(&[0, 0, 0, kind]), None), Ok(None));
        }
    }

    #[test]
    fn seal_is_a_control_record_but_no_marker() {
        let batch = Batch::decode(&seal()).unwrap();
        assert!(is_seal(&batch) && batch.verify_checksum().is_ok());
        assert_eq!(batch.bytes()[HEADER_BYTES..], [24, 0, 0, 0, 8, 0, 0, 3, 0xe8, 4, 0, 0, 0]);
        assert_eq!(ControlRecord::from_batch(&batch), Ok(None));
        let abort = ControlRecord { marker: Marker::Abort, coordinator_epoch: 3 };
        let marker = abort.to_batch(ProducerId::new(1), ProducerEpoch::new(0), TimestampMs::NONE);
        assert!(!Batch::decode(&marker).unwrap().header.is_seal());
    }

    #[test]
    fn damaged_control_records_are_refused() {
        let key: Option<&[u8]> = Some(&[0, 0, 0, 1]);
        for (key, value, found) in [
            (None, VALUE, -1),
            (Some([0, 0, 0].as_slice()), VALUE, 3),
            (Some([0].as_slice()), VALUE, 1),
            (key, None, -1),
            (key, Some([0, 0, 0, 0, 0].as_slice()), 5),
            (Some([0xff, 0xff, 0, 1].as_slice()), VALUE, -1),
            (key, Some([0xff, 0xfe, 0, 0, 0, 3].as_slice()), -2),
        ] {
            let error = ControlRecord::decode(key, value).unwrap_err();
            assert!(
                matches!(error, BatchError::ControlRecord { found: reported, .. } if reported == found),
                "{error}"
            );
        }
    }
}
