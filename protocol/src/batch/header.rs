//! The header of 61 bytes at the start of every batch, and the checksum of the rest.

use super::attributes::Attributes;
use super::error::BatchError;
use crate::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

/// The size of a batch's header.
pub const HEADER_BYTES: usize = 61;
/// The number of bytes up to the end of the length field, which the length does not include.
pub const LENGTH_END: usize = 12;
/// The size of a [seal](super::control::seal).
pub const SEAL_BYTES: usize = HEADER_BYTES + 13;
/// The only supported format.
pub const MAGIC: u8 = 2;

/// The start of the bytes under the checksum: the attributes, which follow base offset, length,
/// leader epoch, magic and checksum.
pub(super) const CHECKED_FROM: usize = 21;
/// The smallest valid length: a header without its first 12 bytes.
const LENGTH_MIN: i32 = 49;

/// The header of a record batch.
///
/// ```text
///  0        8      12          16   17   21         23                 27              35
///  |offset  |length|leader     |mag-|CRC |attributes|last offset delta |base timestamp |
///  |i64     |i32   |epoch i32  |ic  |u32 |i16       |i32               |i64            |
/// 35              43           51             53             57           61
///  |max timestamp |producer id |producer epoch|base sequence |record count| records ...
///  |i64           |i64         |i16           |i32           |i32         |
/// ```
///
/// The checksum covers byte 21 to the end, so that a leader can set offset and epoch without
/// computing it again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchHeader {
    /// The offset of the first record; 0 from a producer.
    pub base_offset: Offset,
    /// The number of bytes after the length field: 49 of the header, then the records.
    pub length: u32,
    /// The epoch of the leader that appended the batch; -1 from a producer.
    pub leader_epoch: LeaderEpoch,
    /// The format: always 2.
    pub magic: u8,
    /// The CRC-32C of the bytes from the attributes on.
    pub crc: u32,
    /// Codec, timestamp type, transaction and control bits.
    pub attributes: Attributes,
    /// The offset of the last record relative to the base offset. Compaction does not change it.
    pub last_offset_delta: i32,
    /// The base of the records' timestamps.
    pub base_timestamp: TimestampMs,
    /// The largest timestamp; with `LogAppendTime` the time of the append.
    pub max_timestamp: TimestampMs,
    /// The id of the idempotent producer, or -1.
    pub producer: ProducerId,
    /// The epoch of the producer, or -1.
    pub producer_epoch: ProducerEpoch,
    /// The sequence of the first record, or -1.
    pub base_sequence: Sequence,
    /// The number of records; compaction may leave none.
    pub record_count: i32,
}

impl BatchHeader {
    /// Decodes the header at the start of `bytes` and ignores what follows it.
    pub fn decode(bytes: &[u8]) -> Result<Self, BatchError> {
        let short = BatchError::Short { needed: HEADER_BYTES, found: bytes.len() };
        let bytes: &[u8; HEADER_BYTES] = bytes.first_chunk().ok_or(short)?;
        let length = i32::from_be_bytes(field(bytes, 8));
        let magic = bytes[16];
        if magic != MAGIC {
            return Err(BatchError::Magic { found: magic });
        }
        if length < LENGTH_MIN {
            return Err(BatchError::Length { found: length });
        }
        Ok(Self {
            base_offset: Offset::new(i64::from_be_bytes(field(bytes, 0))),
            length: length.cast_unsigned(),
            leader_epoch: LeaderEpoch::new(i32::from_be_bytes(field(bytes, 12))),
            magic,
            crc: u32::from_be_bytes(field(bytes, 17)),
            attributes: Attributes::new(i16::from_be_bytes(field(bytes, 21))),
            last_offset_delta: i32::from_be_bytes(field(bytes, 23)),
            base_timestamp: TimestampMs::new(i64::from_be_bytes(field(bytes, 27))),
            max_timestamp: TimestampMs::new(i64::from_be_bytes(field(bytes, 35))),
            producer: ProducerId::new(i64::from_be_bytes(field(bytes, 43))),
            producer_epoch: ProducerEpoch::new(i16::from_be_bytes(field(bytes, 51))),
            base_sequence: Sequence::new(i32::from_be_bytes(field(bytes, 53))),
            record_count: i32::from_be_bytes(field(bytes, 57)),
        })
    }

    /// Encodes the header, with the checksum as it is in the field.
    pub fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        put(&mut bytes, 0, self.base_offset.get().to_be_bytes());
        put(&mut bytes, 8, self.length.to_be_bytes());
        put(&mut bytes, 12, self.leader_epoch.get().to_be_bytes());
        put(&mut bytes, 16, [self.magic]);
        put(&mut bytes, 17, self.crc.to_be_bytes());
        put(&mut bytes, 21, self.attributes.get().to_be_bytes());
        put(&mut bytes, 23, self.last_offset_delta.to_be_bytes());
        put(&mut bytes, 27, self.base_timestamp.get().to_be_bytes());
        put(&mut bytes, 35, self.max_timestamp.get().to_be_bytes());
        put(&mut bytes, 43, self.producer.get().to_be_bytes());
        put(&mut bytes, 51, self.producer_epoch.get().to_be_bytes());
        put(&mut bytes, 53, self.base_sequence.get().to_be_bytes());
        put(&mut bytes, 57, self.record_count.to_be_bytes());
        bytes
    }

    /// The size of the whole batch in bytes.
    pub fn total_bytes(&self) -> usize {
        // `usize` has at least 32 bits on every supported platform.
        usize::try_from(self.length).unwrap_or(usize::MAX).saturating_add(LENGTH_END)
    }

    /// The offset of the last record, including records removed by compaction.
    pub fn last_offset(&self) -> Offset {
        self.base_offset.plus(i64::from(self.last_offset_delta))
    }

    /// The offset after the batch. The next batch starts there or later.
    pub fn next_offset(&self) -> Offset {
        self.last_offset().next()
    }

    /// The sequence of the last record, or -1 without idempotence.
    pub fn last_sequence(&self) -> Sequence {
        if self.base_sequence == Sequence::NONE {
            return Sequence::NONE;
        }
        self.base_sequence.plus(self.last_offset_delta)
    }

    /// Whether the batch has fewer records than offsets. It was written with a record for each.
    pub const fn is_thinned(&self) -> bool {
        self.record_count <= self.last_offset_delta
    }

    /// Whether the batch is from an idempotent producer.
    pub fn is_idempotent(&self) -> bool {
        self.producer != ProducerId::NONE
    }

    /// Whether a batch of a log is a [seal](super::control::seal).
    pub fn is_seal(&self) -> bool {
        self.attributes.is_control() && !self.is_idempotent() && self.total_bytes() == SEAL_BYTES
    }
}

/// The CRC-32C of a batch, over its bytes from the attributes on.
pub fn checksum(batch: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(batch.get(CHECKED_FROM..).unwrap_or_default())
}

/// Compares the checksum in `header` with that of `batch`, which starts with this header. Ignores
/// bytes after the batch.
pub fn verify_checksum(header: &BatchHeader, batch: &[u8]) -> Result<(), BatchError> {
    let needed = header.total_bytes();
    let short = BatchError::Short { needed, found: batch.len() };
    let found = checksum(batch.get(..needed).ok_or(short)?);
    if found == header.crc {
        Ok(())
    } else {
        Err(BatchError::Checksum { expected: header.crc, found })
    }
}

/// The first 16 bytes of `batch` with base offset and leader epoch set. The rest of the batch stays
/// unchanged, because neither field is under the checksum.
///
/// # Panics
/// If `batch` is shorter than a header: only checked batches are appended.
pub fn patched_head(batch: &[u8], base_offset: Offset, leader_epoch: LeaderEpoch) -> [u8; 16] {
    let mut head: [u8; 16] = *batch.first_chunk().expect("a checked batch has a header");
    put(&mut head, 0, base_offset.get().to_be_bytes());
    put(&mut head, 12, leader_epoch.get().to_be_bytes());
    head
}

/// The header of `batch` with base offset, leader epoch, append time and a new checksum. The
/// records stay unchanged.
///
/// # Panics
/// If `batch` is shorter than a header: only checked batches are appended.
pub fn stamped_head(
    batch: &[u8],
    base_offset: Offset,
    leader_epoch: LeaderEpoch,
    append_time: TimestampMs,
) -> [u8; HEADER_BYTES] {
    let (head, records) = batch.split_first_chunk().expect("a checked batch has a header");
    let mut head: [u8; HEADER_BYTES] = *head;
    let attributes = Attributes::new(i16::from_be_bytes(field(&head, 21))).with_log_append_time();
    put(&mut head, 0, base_offset.get().to_be_bytes());
    put(&mut head, 12, leader_epoch.get().to_be_bytes());
    put(&mut head, 21, attributes.get().to_be_bytes());
    put(&mut head, 35, append_time.get().to_be_bytes());
    let crc = checksum_of_parts(&head, records);
    put(&mut head, 17, crc.to_be_bytes());
    head
}

/// The checksum of a batch whose header and records are in separate buffers.
pub(super) fn checksum_of_parts(head: &[u8; HEADER_BYTES], records: &[u8]) -> u32 {
    let mut digest = crc_fast::Digest::new(crc_fast::CrcAlgorithm::Crc32Iscsi);
    digest.update(head.get(CHECKED_FROM..).unwrap_or_default());
    digest.update(records);
    u32::try_from(digest.finalize()).expect("a 32-bit checksum has 32 bits")
}

/// The field of `N` bytes at the constant position `at` of the header.
#[inline]
pub(super) fn field<const N: usize>(bytes: &[u8; HEADER_BYTES], at: usize) -> [u8; N] {
    *bytes.get(at..).and_then(<[u8]>::first_chunk).expect("the field lies within the header")
}

/// Writes a field at the constant position `at` of the header.
#[inline]
pub(super) fn put<const N: usize>(bytes: &mut [u8], at: usize, field: [u8; N]) {
    *bytes
        .get_mut(at..)
        .and_then(<[u8]>::first_chunk_mut)
        .expect("the field lies within the header") = field;
}
