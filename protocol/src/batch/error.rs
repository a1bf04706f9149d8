//! Errors in record batches.

use super::compression::Compression;
use crate::ErrorCode;

/// The reason why a batch is invalid, with position and values.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The bytes end before the batch does.
    #[error("batch: {needed} bytes needed, {found} given")]
    Short {
        /// The size of the batch in bytes.
        needed: usize,
        /// The number of available bytes.
        found: usize,
    },
    /// The batch has an unsupported format.
    #[error("batch: format (magic) {found}, only format 2 is supported")]
    Magic {
        /// The byte at position 16.
        found: u8,
    },
    /// The length field is too small for a header.
    #[error("batch: length field says {found} bytes, which cannot hold a header; the least is 49")]
    Length {
        /// The length field.
        found: i32,
    },
    /// The bytes given are not exactly one batch.
    #[error("batch: length field announces {announced} bytes in total, {found} were given")]
    Size {
        /// The announced size, including the 12 bytes up to the length field.
        announced: usize,
        /// The number of given bytes.
        found: usize,
    },
    /// The batch is larger than allowed.
    #[error(
        "batch: {found} bytes, at most {batch_bytes_max} are allowed by max.message.bytes and segment.bytes of the topic"
    )]
    TooLarge {
        /// The size of the batch in bytes.
        found: usize,
        /// The largest size allowed, in bytes.
        batch_bytes_max: usize,
    },
    /// The checksum does not match: the batch is damaged.
    #[error("batch: checksum is {found:#010x}, but the header has {expected:#010x}")]
    Checksum {
        /// The checksum in the header.
        expected: u32,
        /// The checksum of the bytes.
        found: u32,
    },
    /// The attributes contain an unknown codec number.
    #[error(
        "batch: unknown codec {found} in the attributes; known are 0 to 4 (none, gzip, snappy, lz4, zstd)"
    )]
    Codec {
        /// The number of the codec.
        found: u8,
    },
    /// A producer's batch has attribute bits that only brokers may set.
    #[error("batch: attribute bits {bits:#06x} must not be set by producers")]
    Attributes {
        /// Those bits.
        bits: i16,
    },
    /// A producer sent a control batch.
    #[error("batch: control batches are written by brokers only")]
    Control,
    /// The batch belongs to a transaction, but its request does not.
    #[error("batch: it belongs to a transaction; send it with the producer's transactional id")]
    Transactional,
    /// A producer's batch has a base offset other than 0.
    #[error("batch: base offset is {found}, expected 0 from a producer")]
    BaseOffset {
        /// The base offset.
        found: i64,
    },
    /// Record count and last offset delta contradict each other.
    #[error(
        "batch: {record_count} records with a last offset delta of {last_offset_delta}; expected at least one record, and a delta of one less"
    )]
    Count {
        /// The number of records that the header announces.
        record_count: i32,
        /// The last offset delta that the header announces.
        last_offset_delta: i32,
    },
    /// There are fewer records than the header announces.
    #[error("batch: the record data ends after {found} of {record_count} records")]
    Missing {
        /// The number of records that the header announces.
        record_count: i32,
        /// The number of records found.
        found: i32,
    },
    /// Bytes follow the last record.
    #[error("batch: {left} bytes follow the last of {record_count} records")]
    Trailing {
        /// The number of records that the header announces.
        record_count: i32,
        /// The number of extra bytes.
        left: usize,
    },
    /// A record is damaged.
    #[error("record {index}, at byte {position} of the record data: {fault}")]
    Record {
        /// The record's index in the batch.
        index: i32,
        /// The position of the record in the uncompressed data, in bytes.
        position: usize,
        /// The problem.
        fault: RecordFault,
    },
    /// No longer returned: a wrong largest timestamp in the header is corrected.
    #[error("batch: largest timestamp is {found}, but the header has {expected}")]
    MaxTimestamp {
        /// The timestamp in the header, in milliseconds since 1970.
        expected: i64,
        /// The largest timestamp of the records.
        found: i64,
    },
    /// A record's timestamp is too far from the broker's time.
    #[error(
        "record {index}: timestamp {found} {}",
        bound(*found, *timestamp_min, *timestamp_max)
    )]
    Timestamp {
        /// The record's index in the batch.
        index: i32,
        /// The timestamp, in milliseconds since 1970.
        found: i64,
        /// The earliest timestamp allowed.
        timestamp_min: i64,
        /// The latest timestamp allowed.
        timestamp_max: i64,
    },
    /// The topic's retention would delete a record before its time of delivery.
    #[error(
        "record {index}: its delay is too long: retention.ms={retention_ms} would delete it before \
         a queue can run it at {due} (the header thalweg.deliver.at); shorten the delay, or raise \
         or reset the topic's retention.ms"
    )]
    Delay {
        /// The record's index in the batch.
        index: i32,
        /// The time of delivery, in milliseconds since 1970.
        due: i64,
        /// The topic's `retention.ms`.
        retention_ms: i64,
    },
    /// A producer's batch has timestamp type `LogAppendTime`.
    #[error("batch: timestamp type LogAppendTime is set by brokers only")]
    TimestampType,
    /// The blocks of an lz4 frame depend on each other. Some consumers, such as Kafka's Java
    /// client, cannot read that.
    #[error(
        "batch: the lz4 frame has linked blocks, which many consumers cannot read; write independent blocks"
    )]
    LinkedBlocks,
    /// Records for a compacted topic have no key.
    #[error(
        "record {}: no key, and the topic is compacted, which it may have inherited from a deleted \
         topic of its name; send a key, or set the topic's cleanup.policy to delete, which lets old \
         records expire",
        indexes.first().copied().unwrap_or(0)
    )]
    KeyMissing {
        /// The records' indexes in the batch: the first ones, if there are many.
        indexes: Vec<i32>,
    },
    /// Producer id, epoch and sequence are inconsistent.
    #[error(
        "batch: producer id {producer}, epoch {epoch} and base sequence {sequence} must be all 0 and above, or the id -1"
    )]
    Producer {
        /// The producer id.
        producer: i64,
        /// The producer epoch.
        epoch: i16,
        /// The base sequence.
        sequence: i32,
    },
    /// The uncompressed records exceed the limit.
    #[error(
        "batch: {compressed} bytes of {codec} decompress to more than the allowed {inflated_bytes_max} bytes"
    )]
    Inflated {
        /// The codec.
        codec: Compression,
        /// The compressed size in bytes.
        compressed: usize,
        /// The limit of the uncompressed size in bytes, by size and ratio.
        inflated_bytes_max: usize,
    },
    /// The records cannot be decompressed.
    #[error("batch: {compressed} bytes cannot be decompressed as {codec}: {problem}")]
    Compressed {
        /// The codec.
        codec: Compression,
        /// The compressed size in bytes.
        compressed: usize,
        /// The codec's error.
        problem: &'static str,
    },
    /// A control record is malformed.
    #[error("control record: {problem}, found {found}")]
    ControlRecord {
        /// The expected value.
        problem: &'static str,
        /// The actual value.
        found: i64,
    },
}

/// The problem of one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordFault {
    /// A variable-length integer is incomplete or out of range.
    #[error("the {what} is incomplete or out of range")]
    Number {
        /// The field.
        what: &'static str,
    },
    /// A length or count is negative, or exceeds the available bytes.
    #[error("the {what} is {found}, but {left} bytes are left")]
    Length {
        /// The field.
        what: &'static str,
        /// Its value.
        found: i32,
        /// The number of bytes after the field.
        left: usize,
    },
    /// The record is longer than its fields.
    #[error("{left} bytes follow the last field")]
    Trailing {
        /// The number of extra bytes.
        left: usize,
    },
    /// The offset delta does not follow the previous one.
    #[error("offset delta is {found}, expected {expected}")]
    OffsetDelta {
        /// The offset delta.
        found: i32,
        /// The expected delta, or the smallest possible one.
        expected: i32,
    },
    /// The timestamp is out of range.
    #[error("timestamp delta {found} leads out of the range of timestamps")]
    TimestampDelta {
        /// The timestamp delta.
        found: i64,
    },
}

/// Names the violated limit and the topic setting behind it.
fn bound(found: i64, timestamp_min: i64, timestamp_max: i64) -> String {
    if found > timestamp_max {
        format!(
            "is later than {timestamp_max}, the latest that message.timestamp.after.max.ms allows"
        )
    } else {
        format!(
            "is earlier than {timestamp_min}, the earliest that message.timestamp.before.max.ms allows"
        )
    }
}

impl BatchError {
    /// The indexes of the records that have the error; none if it is one of the whole batch.
    pub fn record_indexes(&self) -> Vec<i32> {
        match self {
            Self::Record { index, .. }
            | Self::Timestamp { index, .. }
            | Self::Delay { index, .. } => vec![*index],
            Self::KeyMissing { indexes } => indexes.clone(),
            _ => Vec::new(),
        }
    }

    /// The error code for the client: `CorruptBatch` for bytes that were changed on their way, and
    /// `InvalidRecord` for what the producer encoded wrongly.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::TooLarge { .. } | Self::Inflated { .. } => ErrorCode::BatchTooLarge,
            Self::Codec { .. } | Self::LinkedBlocks => ErrorCode::UnsupportedCodec,
            Self::Timestamp { .. } | Self::TimestampType => ErrorCode::InvalidTimestamp,
            Self::Transactional => ErrorCode::InvalidRequest,
            Self::Short { .. }
            | Self::Length { .. }
            | Self::Size { .. }
            | Self::Checksum { .. } => ErrorCode::CorruptBatch,
            Self::Magic { .. }
            | Self::Control
            | Self::KeyMissing { .. }
            | Self::Delay { .. }
            | Self::Attributes { .. }
            | Self::BaseOffset { .. }
            | Self::Count { .. }
            | Self::Missing { .. }
            | Self::Trailing { .. }
            | Self::Record { .. }
            | Self::MaxTimestamp { .. }
            | Self::Producer { .. }
            | Self::Compressed { .. }
            | Self::ControlRecord { .. } => ErrorCode::InvalidRecord,
        }
    }
}
