//! The range of the timestamps in a batch. Its header has only the first and the largest timestamp,
//! and any record may be older than the first.

use super::attributes::TimestampType;
use super::compression::Compression;
use super::error::BatchError;
use super::header::{BatchHeader, HEADER_BYTES};
use super::reader::Batch;
use super::scratch::Scratch;
use crate::TimeRange;
use crate::codec::varint;

/// The times of a batch's `records`, which follow its header; `None` if they would have to be
/// decompressed, or are malformed. Markers have no times, and lost records may have had any.
pub fn plain_times(header: &BatchHeader, mut records: &[u8]) -> Option<TimeRange> {
    let attributes = header.attributes;
    if attributes.is_lost() {
        return Some(TimeRange::ALL);
    }
    if attributes.is_control() || header.record_count == 0 {
        return Some(TimeRange::EMPTY);
    }
    if attributes.timestamp_type() == TimestampType::LogAppendTime {
        return Some(TimeRange::at(header.max_timestamp));
    }
    if !matches!(attributes.compression(), Ok(Compression::None)) {
        return None;
    }
    let mut times = TimeRange::EMPTY;
    while !records.is_empty() {
        let delta = take_timestamp_delta(&mut records)?;
        times = times.hull(TimeRange::at(header.base_timestamp.plus(delta)));
    }
    Some(times)
}

/// Takes one record from the start of `records`.
#[inline]
fn take_timestamp_delta(records: &mut &[u8]) -> Option<i64> {
    let length = usize::try_from(varint::take_i32(records)?).ok()?;
    let (record, rest) = records.split_at_checked(length)?;
    *records = rest;
    // The delta follows the attributes.
    varint::take_i64(&mut record.get(1..)?)
}

impl Batch {
    /// Like [`plain_times`], but decompresses the records if necessary.
    pub fn times(
        &self,
        uncompressed_bytes_max: usize,
        scratch: &mut Scratch,
    ) -> Result<TimeRange, BatchError> {
        let records = self.bytes().get(HEADER_BYTES..).unwrap_or_default();
        if let Some(times) = plain_times(&self.header, records) {
            return Ok(times);
        }
        self.borrow_records(uncompressed_bytes_max, scratch)?
            .try_fold(TimeRange::EMPTY, |times, record| {
                Ok(times.hull(TimeRange::at(record?.timestamp)))
            })
    }
}
