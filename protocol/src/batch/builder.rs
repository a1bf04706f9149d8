//! Builds batches: records are encoded directly into one growing buffer, after space for the
//! header.

use bytes::{Bytes, BytesMut};

use super::attributes::Attributes;
use super::codecs::BatchCompressor;
use super::compression::Compression;
use super::header::{BatchHeader, HEADER_BYTES, LENGTH_END, MAGIC, checksum_of_parts, put};
use super::record::{HeaderRef, Headers};
use crate::codec::varint;
use crate::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

/// The limit of a batch whatever the options say: lengths are 32-bit fields.
const BATCH_BYTES_MAX: usize = 1 << 30;
/// The initial buffer size of the first batch, in bytes. Later ones start with the size of the
/// previous batch.
const FIRST_BYTES: usize = 4 * 1024;
/// The limit of the memory for compression that is kept between batches.
const KEPT_BYTES_MAX: usize = 4 * 1024 * 1024;

/// An empty list of headers for [`BatchBuilder::try_append`].
pub const NO_HEADERS: &[(&str, Option<&[u8]>)] = &[];

/// A type that can be encoded as a record header.
pub trait RecordHeader {
    /// The header's key.
    fn key(&self) -> &[u8];
    /// The header's value.
    fn value(&self) -> Option<&[u8]>;
}

impl<K: AsRef<str>, V: AsRef<[u8]>> RecordHeader for (K, Option<V>) {
    fn key(&self) -> &[u8] {
        self.0.as_ref().as_bytes()
    }

    fn value(&self) -> Option<&[u8]> {
        self.1.as_ref().map(AsRef::as_ref)
    }
}

impl RecordHeader for HeaderRef<'_> {
    fn key(&self) -> &[u8] {
        self.key
    }

    fn value(&self) -> Option<&[u8]> {
        self.value
    }
}

/// Makes headers from names and values, as for the input of a unit test.
impl<K: AsRef<str>, V: AsRef<[u8]>> FromIterator<(K, V)> for Headers {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(headers: I) -> Self {
        let mut encoded = BytesMut::new();
        for (key, value) in headers {
            put_nullable(&mut encoded, Some(key.as_ref().as_bytes()));
            put_nullable(&mut encoded, Some(value.as_ref()));
        }
        Self::parse(encoded.freeze()).expect("a header has less than 2 GiB")
    }
}

impl<'a> FromIterator<HeaderRef<'a>> for Headers {
    fn from_iter<I: IntoIterator<Item = HeaderRef<'a>>>(headers: I) -> Self {
        let mut encoded = BytesMut::new();
        for HeaderRef { key, value } in headers {
            put_nullable(&mut encoded, Some(key));
            put_nullable(&mut encoded, value);
        }
        Self::parse(encoded.freeze()).expect("a header has less than 2 GiB")
    }
}

/// Builds one batch after another and reuses buffers and codec state.
///
/// ```
/// use thalweg_protocol::TimestampMs;
/// use thalweg_protocol::batch::{Batch, BatchBuilder, Compression};
///
/// let mut builder = BatchBuilder::new(Compression::Zstd, 16 * 1024);
/// let delta = builder.try_append(TimestampMs::new(7), Some(b"k"), Some(b"v"), &[("h", None)]);
/// assert_eq!(delta, Some(0));
/// let batch = Batch::decode(&builder.build_unsequenced())?;
/// let records = batch.records()?;
/// let first = records.iter().next().expect("one record")?;
/// assert_eq!(first.value, Some(b"v".as_slice()));
/// # Ok::<(), thalweg_protocol::batch::BatchError>(())
/// ```
#[derive(Debug)]
pub struct BatchBuilder {
    bytes_max: usize,
    /// Space for the header, then the records; empty before the first record.
    buffer: BytesMut,
    record_count: i32,
    base_timestamp: TimestampMs,
    max_timestamp: TimestampMs,
    /// The size of the last batch before compression.
    last_bytes: usize,
    compressor: BatchCompressor,
    compressed: Vec<u8>,
}

impl BatchBuilder {
    /// Builds batches of at most `bytes_max` bytes before compression, header included.
    pub fn new(compression: Compression, bytes_max: usize) -> Self {
        Self::with_level(compression, None, bytes_max)
    }

    /// Like [`Self::new`], with a compression level for gzip (1 to 9) or zstd (negative to 22).
    /// Other codecs have none.
    pub fn with_level(compression: Compression, level: Option<i32>, bytes_max: usize) -> Self {
        Self {
            bytes_max: bytes_max.min(BATCH_BYTES_MAX),
            buffer: BytesMut::new(),
            record_count: 0,
            base_timestamp: TimestampMs::NONE,
            max_timestamp: TimestampMs::NONE,
            last_bytes: FIRST_BYTES,
            compressor: BatchCompressor::new(compression, level),
            compressed: Vec::new(),
        }
    }

    /// Allocates `bytes` for the first batch at once instead of growing towards it.
    #[must_use]
    pub fn expecting(mut self, bytes: usize) -> Self {
        self.last_bytes = bytes.clamp(FIRST_BYTES, self.bytes_max.max(FIRST_BYTES));
        self
    }

    /// Whether the next batch can reuse the last one's memory, because all references to it are
    /// gone.
    pub fn is_reusable(&mut self) -> bool {
        self.is_empty() && self.buffer.try_reclaim(self.last_bytes.min(self.bytes_max))
    }

    /// The number of records in the current batch.
    pub const fn record_count(&self) -> i32 {
        self.record_count
    }

    /// Whether the current batch is empty.
    pub const fn is_empty(&self) -> bool {
        self.record_count == 0
    }

    /// The size of the current batch before compression, header included, in bytes.
    #[inline]
    pub fn bytes(&self) -> usize {
        self.buffer.len().max(HEADER_BYTES)
    }

    /// The largest timestamp in the current batch; -1 if it is empty.
    pub const fn max_timestamp(&self) -> TimestampMs {
        self.max_timestamp
    }

    /// Adds a record. Returns its offset delta, or `None` if the batch is full and must be built
    /// first.
    ///
    /// The first record of a batch is accepted whatever its size, up to 1 GiB: the caller limits
    /// the size of records.
    pub fn try_append(
        &mut self,
        timestamp: TimestampMs,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[(&str, Option<&[u8]>)],
    ) -> Option<i32> {
        self.try_append_with(timestamp, key, value, headers)
    }

    /// Like [`Self::try_append`], for headers of any type.
    pub fn try_append_with<H: RecordHeader>(
        &mut self,
        timestamp: TimestampMs,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[H],
    ) -> Option<i32> {
        let base = if self.is_empty() { timestamp } else { self.base_timestamp };
        let timestamp_delta = timestamp.get().checked_sub(base.get())?;
        let offset_delta = self.record_count;
        // Everything but the record's own length field.
        let length = 1
            + varint::i64_bytes(timestamp_delta)
            + varint::i64_bytes(i64::from(offset_delta))
            + nullable_bytes(key)
            + nullable_bytes(value)
            + headers_bytes(headers);
        let total = varint::i64_bytes(signed(length)) + length;
        let after = self.bytes() + total;
        if after > BATCH_BYTES_MAX || (after > self.bytes_max && !self.is_empty()) {
            return None;
        }
        if self.is_empty() {
            self.start(timestamp, after);
        }
        self.buffer.reserve(total);
        varint::append_i64(&mut self.buffer, signed(length));
        self.buffer.extend_from_slice(&[0]); // the record's attributes: none are defined
        varint::append_i64(&mut self.buffer, timestamp_delta);
        varint::append_i64(&mut self.buffer, i64::from(offset_delta));
        put_nullable(&mut self.buffer, key);
        put_nullable(&mut self.buffer, value);
        varint::append_i64(&mut self.buffer, signed(headers.len()));
        for header in headers {
            put_nullable(&mut self.buffer, Some(header.key()));
            put_nullable(&mut self.buffer, header.value());
        }
        self.record_count += 1;
        self.max_timestamp = self.max_timestamp.max(timestamp);
        Some(offset_delta)
    }

    /// Builds the batch of an idempotent producer, with base offset 0 and leader epoch -1. The
    /// builder is empty afterwards.
    ///
    /// # Panics
    /// If the current batch is empty: every batch has a record.
    pub fn build(
        &mut self,
        producer: ProducerId,
        producer_epoch: ProducerEpoch,
        base_sequence: Sequence,
    ) -> Bytes {
        self.build_with(Attributes::default(), producer, producer_epoch, base_sequence)
    }

    /// Like [`Self::build`], for a batch that belongs to a transaction.
    ///
    /// # Panics
    /// If the current batch is empty: every batch has a record.
    pub fn build_transactional(
        &mut self,
        producer: ProducerId,
        producer_epoch: ProducerEpoch,
        base_sequence: Sequence,
    ) -> Bytes {
        let attributes = Attributes::default().with_transactional();
        self.build_with(attributes, producer, producer_epoch, base_sequence)
    }

    pub(super) fn build_with(
        &mut self,
        attributes: Attributes,
        producer: ProducerId,
        producer_epoch: ProducerEpoch,
        base_sequence: Sequence,
    ) -> Bytes {
        assert!(!self.is_empty(), "a batch has at least one record");
        let compressed = self.compressor.codec() != Compression::None && self.compress();
        let codec = if compressed { self.compressor.codec() } else { Compression::None };
        let raw = self.buffer.get(HEADER_BYTES..).unwrap_or_default();
        let data = if compressed { &self.compressed } else { raw };
        let length = HEADER_BYTES - LENGTH_END + data.len();
        let header = BatchHeader {
            base_offset: Offset::ZERO,
            length: u32::try_from(length).expect("a batch is limited to 1 GiB"),
            leader_epoch: LeaderEpoch::UNCHECKED,
            magic: MAGIC,
            crc: 0,
            attributes: attributes.with_compression(codec),
            last_offset_delta: self.record_count - 1,
            base_timestamp: self.base_timestamp,
            max_timestamp: self.max_timestamp,
            producer,
            producer_epoch,
            base_sequence,
            record_count: self.record_count,
        };
        let mut head = header.encode();
        let crc = checksum_of_parts(&head, data);
        put(&mut head, 17, crc.to_be_bytes());
        self.finish(&head, compressed)
    }

    /// Builds the batch of a producer without idempotence. The builder is empty afterwards.
    ///
    /// # Panics
    /// If the current batch is empty: every batch has a record.
    pub fn build_unsequenced(&mut self) -> Bytes {
        self.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE)
    }

    /// Discards the current batch.
    pub fn clear(&mut self) {
        self.buffer.clear();
        self.record_count = 0;
        self.max_timestamp = TimestampMs::NONE;
    }

    #[cold]
    fn start(&mut self, timestamp: TimestampMs, bytes: usize) {
        let expected = self.last_bytes.min(self.bytes_max).max(bytes);
        // Reuses the last batch's memory if all references to it are gone.
        self.buffer.reserve(expected);
        self.buffer.resize(HEADER_BYTES, 0);
        self.base_timestamp = timestamp;
        self.max_timestamp = timestamp;
    }

    /// Compresses the records into the second buffer. Returns false if the codec could not allocate
    /// memory: the records are then stored uncompressed.
    fn compress(&mut self) -> bool {
        let records = self.buffer.get(HEADER_BYTES..).unwrap_or_default();
        self.compressor.compress(records, &mut self.compressed).is_ok()
    }

    fn finish(&mut self, head: &[u8; HEADER_BYTES], compressed: bool) -> Bytes {
        self.last_bytes = self.buffer.len();
        let batch = if compressed {
            let mut batch = Vec::with_capacity(HEADER_BYTES + self.compressed.len());
            batch.extend_from_slice(head);
            batch.extend_from_slice(&self.compressed);
            if self.compressed.capacity() > KEPT_BYTES_MAX {
                self.compressed = Vec::new();
            }
            batch.into()
        } else {
            put(&mut self.buffer, 0, *head);
            self.buffer.split().freeze()
        };
        self.clear();
        batch
    }
}

/// A length as a signed number, as in the record format.
#[inline]
fn signed(length: usize) -> i64 {
    i64::try_from(length).expect("lengths are bounded by memory")
}

#[inline]
fn nullable_bytes(field: Option<&[u8]>) -> usize {
    field.map_or(1, |bytes| varint::i64_bytes(signed(bytes.len())) + bytes.len())
}

fn headers_bytes<H: RecordHeader>(headers: &[H]) -> usize {
    let count = varint::i64_bytes(signed(headers.len()));
    let bytes = |header: &H| nullable_bytes(Some(header.key())) + nullable_bytes(header.value());
    count + headers.iter().map(bytes).sum::<usize>()
}

/// Writes a key or value after its length, which is -1 for none.
#[expect(clippy::inline_always, reason = "a call costs as much as writing the length")]
#[inline(always)]
fn put_nullable(buffer: &mut BytesMut, field: Option<&[u8]>) {
    match field {
        Some(bytes) => {
            varint::append_i64(buffer, signed(bytes.len()));
            buffer.extend_from_slice(bytes);
        }
        None => varint::append_i64(buffer, -1),
    }
}
