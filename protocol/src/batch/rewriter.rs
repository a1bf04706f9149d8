//! Rewrites a stored batch with a part of its records, for compaction, erasure and queues.
//!
//! Preserves the batch's base offset, last offset, leader epoch, producer and sequences, codec and
//! timestamp type, and of each kept record the offset, timestamp, key, value and headers.

use bytes::Bytes;

use super::attributes::{Attributes, TimestampType};
use super::codecs::BatchCompressor;
use super::compression::Compression;
use super::header::{BatchHeader, HEADER_BYTES, LENGTH_END, MAGIC, checksum_of_parts, put};
use super::reader::BatchReader;
use super::record::RecordRef;
use crate::codec::varint;
use crate::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

/// The limit of the memory for compression that is kept between batches.
const KEPT_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Rewrites one batch after another and reuses buffers and codec state.
#[derive(Debug)]
pub struct BatchRewriter {
    compressors: [BatchCompressor; 5],
    header: Option<BatchHeader>,
    max_timestamp: TimestampMs,
    record_count: i32,
    record: Vec<u8>,
    records: Vec<u8>,
    compressed: Vec<u8>,
}

impl Default for BatchRewriter {
    fn default() -> Self {
        Self::new()
    }
}

impl BatchRewriter {
    /// A rewriter without a batch.
    pub fn new() -> Self {
        Self {
            compressors: Compression::ALL.map(|codec| BatchCompressor::new(codec, None)),
            header: None,
            max_timestamp: TimestampMs::NONE,
            record_count: 0,
            record: Vec::new(),
            records: Vec::new(),
            compressed: Vec::new(),
        }
    }

    /// Starts to rewrite the batch with the header `source`. `horizon` sets the time until which
    /// its tombstones are kept; `None` leaves that unchanged.
    pub fn begin(&mut self, source: &BatchHeader, horizon: Option<TimestampMs>) {
        let mut header = *source;
        if let Some(horizon) = horizon {
            header.attributes = header.attributes.with_delete_horizon();
            header.base_timestamp = horizon;
        }
        self.header = Some(header);
        self.max_timestamp = TimestampMs::NONE;
        self.record_count = 0;
        self.records.clear();
    }

    /// Keeps a record of the batch; call this in order. Returns false if the record's timestamp is
    /// too far from the horizon to be encoded: rewrite the batch again without a horizon then.
    ///
    /// # Panics
    /// If no batch was started.
    pub fn keep(&mut self, record: &RecordRef<'_>) -> bool {
        let header = self.header.as_ref().expect("a batch was started");
        let delta = record.timestamp.get().checked_sub(header.base_timestamp.get());
        let Some(timestamp_delta) = delta else { return false };
        let fields = &mut self.record;
        fields.clear();
        // The record's own attributes: none are defined.
        fields.push(0);
        put_number(fields, timestamp_delta);
        put_number(fields, record.offset.since(header.base_offset));
        put_nullable(fields, record.key);
        put_nullable(fields, record.value);
        put_number(fields, signed(record.headers.len()));
        for one in record.headers {
            put_nullable(fields, Some(one.key));
            put_nullable(fields, one.value);
        }
        put_number(&mut self.records, signed(self.record.len()));
        self.records.extend_from_slice(&self.record);
        self.record_count += 1;
        self.max_timestamp = self.max_timestamp.max(record.timestamp);
        true
    }

    /// Like [`keep`](Self::keep), for a record that stays [encoded](super::Records::encoded) as in
    /// the source batch. The batch must not get a new horizon.
    pub(crate) fn keep_encoded(&mut self, record: &[u8], timestamp: TimestampMs) {
        self.records.extend_from_slice(record);
        self.record_count += 1;
        self.max_timestamp = self.max_timestamp.max(timestamp);
    }

    /// Appends the finished batch to `target`; returns its header.
    ///
    /// # Panics
    /// If no batch was started.
    pub fn finish(&mut self, target: &mut Vec<u8>) -> BatchHeader {
        let mut header = self.header.take().expect("a batch was started");
        let codec = header.attributes.compression().unwrap_or_default();
        let compressor = self.compressors.iter_mut().find(|compressor| compressor.codec() == codec);
        let compressed = codec != Compression::None
            && compressor.is_some_and(|compressor| {
                compressor.compress(&self.records, &mut self.compressed).is_ok()
            });
        let data = if compressed { &self.compressed } else { &self.records };
        if !compressed {
            // The codec could not allocate memory: store the records uncompressed.
            header.attributes = header.attributes.with_compression(Compression::None);
        }
        if header.attributes.timestamp_type() == TimestampType::CreateTime {
            header.max_timestamp = self.max_timestamp;
        }
        header.record_count = self.record_count;
        let length = HEADER_BYTES - LENGTH_END + data.len();
        header.length = u32::try_from(length).expect("not larger than the source batch");
        let head = sealed(&mut header, data);
        target.extend_from_slice(&head);
        target.extend_from_slice(data);
        if self.compressed.capacity() > KEPT_BYTES_MAX || self.records.capacity() > KEPT_BYTES_MAX {
            self.compressed = Vec::new();
            self.records = Vec::new();
        }
        header
    }
}

/// Appends an uncompressed batch with some records of the batch `source` to `target`. The records
/// are [encoded](super::Records::encoded) as in that batch, and in their order.
///
/// # Panics
/// If the records do not fit into a batch.
pub fn excerpt<'a>(
    source: &BatchHeader,
    records: impl IntoIterator<Item = &'a [u8]>,
    target: &mut Vec<u8>,
) {
    let start = target.len();
    let mut record_count = 0;
    target.resize(start + HEADER_BYTES, 0);
    for record in records {
        target.extend_from_slice(record);
        record_count += 1;
    }
    let length = u32::try_from(target.len() - start - LENGTH_END).expect("a batch is below 2 GiB");
    let attributes = source.attributes.with_compression(Compression::None);
    let mut header = BatchHeader { length, attributes, record_count, ..*source };
    let (head, data) = target[start..].split_at_mut(HEADER_BYTES);
    head.copy_from_slice(&sealed(&mut header, data));
}

/// The batch of `source` without its records. The header alone preserves offsets, leader epoch,
/// producer and sequences.
pub fn without_records(source: &BatchHeader) -> (BatchHeader, [u8; HEADER_BYTES]) {
    let mut header = BatchHeader {
        length: u32::try_from(HEADER_BYTES - LENGTH_END).expect("49 bytes"),
        attributes: source.attributes.with_compression(Compression::None).without_delete_horizon(),
        base_timestamp: TimestampMs::NONE,
        max_timestamp: TimestampMs::NONE,
        record_count: 0,
        ..*source
    };
    let head = sealed(&mut header, &[]);
    (header, head)
}

/// A batch without records and producer that covers the offset `base_offset` and the next
/// `last_offset_delta` ones.
pub fn offsets_only(
    base_offset: Offset,
    last_offset_delta: i32,
    leader_epoch: LeaderEpoch,
    attributes: Attributes,
) -> (BatchHeader, [u8; HEADER_BYTES]) {
    without_records(&BatchHeader {
        base_offset,
        length: 0,
        leader_epoch,
        magic: MAGIC,
        crc: 0,
        attributes,
        last_offset_delta,
        base_timestamp: TimestampMs::NONE,
        max_timestamp: TimestampMs::NONE,
        producer: ProducerId::NONE,
        producer_epoch: ProducerEpoch::NONE,
        base_sequence: Sequence::NONE,
        record_count: 0,
    })
}

/// Cuts an empty first batch so that it begins at `offset`. Compaction merges empty batches, so the
/// first batch of a fetch may cover offsets that are already copied.
pub fn cut_below(offset: Offset, batches: Bytes) -> Bytes {
    let Some(Ok(first)) = BatchReader::new(batches.clone()).next() else { return batches };
    let header = &first.header;
    let is_inside = header.base_offset < offset && offset < header.next_offset();
    if !is_inside || header.record_count > 0 || first.verify_checksum().is_err() {
        return batches;
    }
    let delta = i32::try_from(header.last_offset().since(offset)).unwrap_or(i32::MAX);
    // The rest has no producer, so it belongs to no transaction.
    let plain = Attributes::default();
    let attributes = if header.attributes.is_lost() { plain.with_lost() } else { plain };
    let (_, cut) = offsets_only(offset, delta, header.leader_epoch, attributes);
    [&cut[..], &batches[header.total_bytes()..]].concat().into()
}

/// Encodes the header with the checksum over it and `data`, and sets the checksum in `header`.
pub(super) fn sealed(header: &mut BatchHeader, data: &[u8]) -> [u8; HEADER_BYTES] {
    let mut head = header.encode();
    header.crc = checksum_of_parts(&head, data);
    put(&mut head, 17, header.crc.to_be_bytes());
    head
}

/// A length as a signed number, as in the record format.
fn signed(length: usize) -> i64 {
    i64::try_from(length).expect("lengths are bounded by memory")
}

fn put_number(target: &mut Vec<u8>, value: i64) {
    let mut bytes = [0; varint::I64_BYTES_MAX];
    let end = varint::put_i64(&mut bytes, value);
    target.extend_from_slice(bytes.get(..end).unwrap_or_default());
}

fn put_nullable(target: &mut Vec<u8>, field: Option<&[u8]>) {
    put_number(target, field.map_or(-1, |bytes| signed(bytes.len())));
    target.extend_from_slice(field.unwrap_or_default());
}
