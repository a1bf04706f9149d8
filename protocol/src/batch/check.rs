//! The checks of a leader before it appends the batch of a producer or of a copier.

use super::attributes::{Attributes, TimestampType};
use super::codecs::is_linked_lz4;
use super::compression::Compression;
use super::control::ControlRecord;
use super::error::{BatchError, RecordFault};
use super::header::{BatchHeader, HEADER_BYTES, checksum_of_parts, verify_checksum};
use super::reader::Batch;
use super::record::{Fields, HeadersRef, take_record};
use super::scratch::Scratch;
use super::visitor::RecordVisitor;
use crate::{DELIVER_AT_HEADER, Sequence, TimeRange, TimestampMs};

/// The maximum number of records that an error names.
const INDEXES_MAX: usize = 1000;

/// The limits of a topic for batches.
#[derive(Clone, Copy, Debug)]
pub struct BatchLimits {
    /// The maximum size of a batch as sent, in bytes.
    pub batch_bytes_max: usize,
    /// The maximum size of the uncompressed records, in bytes.
    pub inflated_bytes_max: usize,
    /// The maximum uncompressed size of one compressed byte. Whatever the ratio, a compressed batch
    /// may hold as much as an uncompressed one: a batch of zeros is not an attack.
    pub ratio_max: usize,
    /// The latest allowed timestamp of a record.
    pub timestamp_max: TimestampMs,
    /// The earliest allowed timestamp of a record. -1, "no timestamp", is always allowed.
    pub timestamp_min: TimestampMs,
    /// Whether each record needs a key.
    pub keys_required: bool,
    /// `None` if records may be delayed without a limit.
    pub delay: Option<DelayLimit>,
}

/// The limit for the header [`DELIVER_AT_HEADER`], in a topic whose retention would delete a job
/// before it is due.
#[derive(Clone, Copy, Debug)]
pub struct DelayLimit {
    /// The latest allowed time of delivery.
    pub due_max: TimestampMs,
    /// The topic's `retention.ms`, for the error.
    pub retention_ms: i64,
    /// Reads the header's value as a queue does; `None` if the value delays nothing.
    pub read_due: fn(&[u8]) -> Option<TimestampMs>,
}

impl DelayLimit {
    fn check(&self, index: i32, headers: HeadersRef<'_>) -> Result<(), BatchError> {
        match headers.last(DELIVER_AT_HEADER).flatten().and_then(self.read_due) {
            Some(due) if due > self.due_max => {
                Err(BatchError::Delay { index, due: due.get(), retention_ms: self.retention_ms })
            }
            _ => Ok(()),
        }
    }
}

impl BatchLimits {
    /// The limit for decompressing `compressed` bytes, by size and ratio.
    fn uncompressed_bytes_max(&self, compressed: usize) -> usize {
        let by_ratio = compressed.saturating_mul(self.ratio_max).max(self.batch_bytes_max);
        by_ratio.min(self.inflated_bytes_max)
    }
}

/// Checks that `batch` is exactly one valid producer's batch and that its records match its header.
/// Compressed records are decompressed into `scratch` for that.
///
/// The records can then be stored unchanged after the returned header, where only base offset and
/// leader epoch remain to be set.
pub fn check_produced(
    batch: &[u8],
    limits: &BatchLimits,
    scratch: &mut Scratch,
) -> Result<BatchHeader, BatchError> {
    check_transactional(batch, limits, scratch).and_then(outside_transaction)
}

/// Like [`check_produced`], but also accepts a batch that belongs to a transaction. Control batches
/// are refused all the same, because only brokers write them.
pub fn check_transactional(
    batch: &[u8],
    limits: &BatchLimits,
    scratch: &mut Scratch,
) -> Result<BatchHeader, BatchError> {
    check_visiting(batch, limits, scratch, None::<&mut ()>).map(|valid| valid.header)
}

/// The facts that a check has found about a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ValidBatch {
    /// The header with which the batch is stored.
    pub header: BatchHeader,
    /// The timestamps that the producer has given to the records.
    pub times: TimeRange,
}

/// Like [`check_transactional`], and shows each record to the `visitor`.
pub fn check_visiting(
    batch: &[u8],
    limits: &BatchLimits,
    scratch: &mut Scratch,
    visitor: Option<&mut impl RecordVisitor>,
) -> Result<ValidBatch, BatchError> {
    check_records_with(batch, limits, scratch, visitor, |valid, _| valid)
}

/// The result of [`check_briefly`] for a batch that is not refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BriefCheck {
    /// The batch is valid.
    Valid(ValidBatch),
    /// The batch may be valid, but takes longer to check.
    Unfinished,
}

/// Like [`check_transactional`], but decompresses at most `budget_bytes`.
pub fn check_briefly(
    batch: &[u8],
    limits: &BatchLimits,
    budget_bytes: usize,
    scratch: &mut Scratch,
) -> Result<BriefCheck, BatchError> {
    check_briefly_visiting(batch, limits, budget_bytes, scratch, None::<&mut ()>)
}

/// Like [`check_briefly`], and shows each record to the `visitor`. An unfinished check shows none.
pub fn check_briefly_visiting(
    batch: &[u8],
    limits: &BatchLimits,
    budget_bytes: usize,
    scratch: &mut Scratch,
    visitor: Option<&mut impl RecordVisitor>,
) -> Result<BriefCheck, BatchError> {
    if limits.uncompressed_bytes_max(batch.len().saturating_sub(HEADER_BYTES)) <= budget_bytes {
        return check_visiting(batch, limits, scratch, visitor).map(BriefCheck::Valid);
    }
    let budget = BatchLimits { inflated_bytes_max: budget_bytes, ..*limits };
    match check_visiting(batch, &budget, scratch, visitor) {
        Err(BatchError::Inflated { .. }) => Ok(BriefCheck::Unfinished),
        checked => checked.map(BriefCheck::Valid),
    }
}

/// Refuses a batch that belongs to a transaction.
pub(super) const fn outside_transaction(header: BatchHeader) -> Result<BatchHeader, BatchError> {
    if header.attributes.is_transactional() { Err(BatchError::Transactional) } else { Ok(header) }
}

/// Like [`check_visiting`], and calls `then` with its result and the uncompressed records.
pub(super) fn check_records_with<T>(
    batch: &[u8],
    limits: &BatchLimits,
    scratch: &mut Scratch,
    visitor: Option<&mut impl RecordVisitor>,
    then: impl FnOnce(ValidBatch, &[u8]) -> T,
) -> Result<T, BatchError> {
    let found = batch.len();
    if found > limits.batch_bytes_max {
        return Err(BatchError::TooLarge { found, batch_bytes_max: limits.batch_bytes_max });
    }
    let header = BatchHeader::decode(batch)?;
    if header.total_bytes() != found {
        return Err(BatchError::Size { announced: header.total_bytes(), found });
    }
    verify_checksum(&header, batch)?;
    let codec = check_header(&header)?;
    let data = batch.get(HEADER_BYTES..).unwrap_or_default();
    let check = |records: &[u8]| {
        let (oldest, newest) = match visitor {
            Some(visitor) => check_records(&header, records, limits, visitor)?,
            None => check_records_alone(&header, records, limits)?,
        };
        let header = with_max_timestamp(header, data, newest);
        let times = TimeRange::at(oldest).hull(TimeRange::at(newest));
        Ok(then(ValidBatch { header, times }, records))
    };
    if codec == Compression::None {
        return check(data);
    }
    if codec == Compression::Lz4 && is_linked_lz4(data) {
        return Err(BatchError::LinkedBlocks);
    }
    let uncompressed_bytes_max = limits.uncompressed_bytes_max(data.len());
    let checked = scratch.decompress(codec, data, uncompressed_bytes_max).and_then(check);
    scratch.release();
    checked
}

/// Checks a batch that the log of another cluster has stored: its checksum, its header and its
/// control record. Compaction may have removed records. The others are not read.
pub fn check_copied(batch: &Batch) -> Result<(), BatchError> {
    let header = &batch.header;
    let BatchHeader { attributes, record_count, last_offset_delta, .. } = *header;
    batch.verify_checksum()?;
    attributes.compression()?;
    if attributes.is_lost() {
        return Err(BatchError::Attributes { bits: Attributes::default().with_lost().get() });
    }
    let delta_max = if attributes.is_control() { 0 } else { i32::MAX - 1 };
    if !(0..=delta_max).contains(&last_offset_delta)
        || !(0..=last_offset_delta + 1).contains(&record_count)
    {
        return Err(BatchError::Count { record_count, last_offset_delta });
    }
    if !attributes.is_control() {
        return check_producer(header);
    }
    // A marker has no sequence.
    check_producer(&BatchHeader { base_sequence: Sequence::FIRST, ..*header })?;
    ControlRecord::from_batch(batch).map(drop)
}

/// Corrects the largest timestamp, and with it the checksum: some clients send -1 instead.
fn with_max_timestamp(header: BatchHeader, data: &[u8], max_timestamp: TimestampMs) -> BatchHeader {
    if header.max_timestamp == max_timestamp {
        return header;
    }
    let header = BatchHeader { max_timestamp, ..header };
    BatchHeader { crc: checksum_of_parts(&header.encode(), data), ..header }
}

/// Checks the header alone.
fn check_header(header: &BatchHeader) -> Result<Compression, BatchError> {
    let attributes = header.attributes;
    let codec = attributes.compression()?;
    if attributes.is_control() {
        return Err(BatchError::Control);
    }
    if attributes.timestamp_type() == TimestampType::LogAppendTime {
        return Err(BatchError::TimestampType);
    }
    let bits = attributes.foreign_to_producers();
    if bits != 0 {
        return Err(BatchError::Attributes { bits });
    }
    if header.base_offset.get() != 0 {
        return Err(BatchError::BaseOffset { found: header.base_offset.get() });
    }
    let record_count = header.record_count;
    let last_offset_delta = header.last_offset_delta;
    if record_count < 1 || record_count - 1 != last_offset_delta {
        return Err(BatchError::Count { record_count, last_offset_delta });
    }
    check_producer(header)?;
    Ok(codec)
}

/// Checks that a producer id comes with an epoch and a sequence. Without an id they mean nothing:
/// some clients send 0, others -1. A transaction needs an id.
fn check_producer(header: &BatchHeader) -> Result<(), BatchError> {
    let producer = header.producer.get();
    let epoch = header.producer_epoch.get();
    let sequence = header.base_sequence.get();
    let is_anonymous = producer == -1 && !header.attributes.is_transactional();
    if is_anonymous || (producer >= 0 && epoch >= 0 && sequence >= 0) {
        return Ok(());
    }
    Err(BatchError::Producer { producer, epoch, sequence })
}

/// A loop of its own, so that batches without a visitor pay nothing for each record.
fn check_records_alone(
    header: &BatchHeader,
    data: &[u8],
    limits: &BatchLimits,
) -> Result<(TimestampMs, TimestampMs), BatchError> {
    check_records(header, data, limits, &mut ())
}

/// Checks all records; returns their smallest and their largest timestamp.
fn check_records(
    header: &BatchHeader,
    data: &[u8],
    limits: &BatchLimits,
    visitor: &mut impl RecordVisitor,
) -> Result<(TimestampMs, TimestampMs), BatchError> {
    let record_count = header.record_count;
    let mut rest = data;
    let mut smallest = i64::MAX;
    let mut largest = i64::MIN;
    let mut without_key = Vec::new();
    for index in 0..record_count {
        if rest.is_empty() {
            return Err(BatchError::Missing { record_count, found: index });
        }
        let position = data.len() - rest.len();
        let fields = take_record(&mut rest).map_err(|fault| BatchError::Record {
            index,
            position,
            fault,
        })?;
        let timestamp = check_record(&fields, index, position, header, limits)?;
        smallest = smallest.min(timestamp);
        largest = largest.max(timestamp);
        if !fields.headers.is_empty()
            && let Some(limit) = &limits.delay
        {
            limit.check(index, fields.headers)?;
        }
        visitor.visit(index, fields.key, fields.value, fields.headers);
        // Clients report the named records as invalid, and the others as valid.
        if limits.keys_required && fields.key.is_none() && without_key.len() < INDEXES_MAX {
            without_key.push(index);
        }
    }
    if !rest.is_empty() {
        return Err(BatchError::Trailing { record_count, left: rest.len() });
    }
    if !without_key.is_empty() {
        return Err(BatchError::KeyMissing { indexes: without_key });
    }
    visitor.finish(record_count);
    Ok((TimestampMs::new(smallest), TimestampMs::new(largest)))
}

/// Checks a record's offset delta and timestamp; returns the timestamp.
#[inline]
fn check_record(
    fields: &Fields<'_>,
    index: i32,
    position: usize,
    header: &BatchHeader,
    limits: &BatchLimits,
) -> Result<i64, BatchError> {
    let found = fields.offset_delta;
    if found != index {
        let fault = RecordFault::OffsetDelta { found, expected: index };
        return Err(BatchError::Record { index, position, fault });
    }
    let delta = fields.timestamp_delta;
    let Some(timestamp) = header.base_timestamp.get().checked_add(delta) else {
        let fault = RecordFault::TimestampDelta { found: delta };
        return Err(BatchError::Record { index, position, fault });
    };
    let timestamp_min = limits.timestamp_min.get();
    let timestamp_max = limits.timestamp_max.get();
    let allowed = (timestamp_min..=timestamp_max).contains(&timestamp);
    if !allowed && timestamp != TimestampMs::NONE.get() {
        return Err(BatchError::Timestamp {
            index,
            found: timestamp,
            timestamp_min,
            timestamp_max,
        });
    }
    Ok(timestamp)
}
