//! A record: its fields, borrowed or shared, and its headers in order.

#![expect(
    clippy::inline_always,
    reason = "the compiler otherwise leaves several calls in the loop over the records of a batch"
)]

use std::borrow::Cow;

use bytes::Bytes;

use super::error::RecordFault;
use crate::codec::varint;
use crate::declare::described;
use crate::{Offset, TimestampMs};

/// The minimum size of a record: length, attributes, two deltas, two lengths, header count.
pub(super) const RECORD_BYTES_MIN: usize = 7;
/// The minimum size of a header: two lengths.
const HEADER_BYTES_MIN: usize = 2;

/// A record that borrows from its batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordRef<'a> {
    /// Its offset in the partition.
    pub offset: Offset,
    /// Its timestamp, of the batch's timestamp type.
    pub timestamp: TimestampMs,
    /// Its key. Compaction keeps the last record of each key.
    pub key: Option<&'a [u8]>,
    /// Its value; a key without a value is a tombstone.
    pub value: Option<&'a [u8]>,
    /// Its headers.
    pub headers: HeadersRef<'a>,
}

impl RecordRef<'_> {
    /// The size of key, value and headers together.
    pub fn payload_bytes(&self) -> usize {
        let size = |part: Option<&[u8]>| part.map_or(0, <[u8]>::len);
        size(self.key) + size(self.value) + self.headers.bytes.len()
    }

    /// A copy that does not keep the batch in memory.
    pub fn to_record(&self) -> Record {
        let HeadersRef { count, bytes } = self.headers;
        Record {
            offset: self.offset,
            timestamp: self.timestamp,
            key: self.key.map(Bytes::copy_from_slice),
            value: self.value.map(Bytes::copy_from_slice),
            headers: Headers { count, bytes: Bytes::copy_from_slice(bytes) },
        }
    }
}

described! {
    /// A record that shares the memory of its batch, or of the decompressed data: cloning copies
    /// nothing.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct Record {
        /// Its offset in the partition.
        pub offset: Offset,
        /// Its timestamp, of the batch's timestamp type.
        pub timestamp: TimestampMs,
        /// Its key. Compaction keeps the last record of each key.
        pub key: Option<Bytes>,
        /// Its value; a key without a value is a tombstone.
        pub value: Option<Bytes>,
        /// Its headers.
        pub headers: Headers,
    }
}

impl Record {
    /// The same record, borrowed.
    pub fn borrow(&self) -> RecordRef<'_> {
        RecordRef {
            offset: self.offset,
            timestamp: self.timestamp,
            key: self.key.as_deref(),
            value: self.value.as_deref(),
            headers: self.headers.borrow(),
        }
    }
}

/// One header of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeaderRef<'a> {
    /// Its key: UTF-8 according to the format, but not validated.
    pub key: &'a [u8],
    /// Its value.
    pub value: Option<&'a [u8]>,
}

impl<'a> HeaderRef<'a> {
    /// The key as text. Invalid UTF-8 is replaced by U+FFFD.
    pub fn key_text(&self) -> Cow<'a, str> {
        String::from_utf8_lossy(self.key)
    }
}

/// The headers of a record in order, including duplicates, borrowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct HeadersRef<'a> {
    count: usize,
    /// Exactly `count` headers, validated when the record was read.
    bytes: &'a [u8],
}

impl<'a> HeadersRef<'a> {
    /// The number of headers.
    pub const fn len(&self) -> usize {
        self.count
    }

    /// Whether there are no headers.
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The headers in order.
    pub const fn iter(&self) -> HeadersIter<'a> {
        HeadersIter { left: self.count, bytes: self.bytes }
    }

    /// The value of the last header with this key, which takes precedence by Kafka's convention.
    /// The outer `None` means that there is no such header.
    pub fn last(&self, key: &str) -> Option<Option<&'a [u8]>> {
        let same = self.iter().filter(|header| header.key == key.as_bytes());
        same.last().map(|header| header.value)
    }

    /// The same headers, sharing the memory of `buffer`, from which they were read.
    pub(super) fn share(&self, buffer: &Bytes) -> Headers {
        if self.is_empty() {
            return Headers::default();
        }
        Headers { count: self.count, bytes: buffer.slice_ref(self.bytes) }
    }
}

impl<'a> IntoIterator for HeadersRef<'a> {
    type Item = HeaderRef<'a>;
    type IntoIter = HeadersIter<'a>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a> IntoIterator for &HeadersRef<'a> {
    type Item = HeaderRef<'a>;
    type IntoIter = HeadersIter<'a>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// The headers of a record in order, including duplicates, sharing the memory of the batch.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Headers {
    count: usize,
    bytes: Bytes,
}

impl Headers {
    /// Validates consecutive headers in the format of a batch.
    pub(crate) fn parse(bytes: Bytes) -> Option<Self> {
        let mut rest = &*bytes;
        let mut count = 0;
        while !rest.is_empty() {
            take_header(&mut rest).ok()?;
            count += 1;
        }
        Some(Self { count, bytes })
    }

    /// The headers in the format of a batch, without their count.
    pub(crate) const fn encoded(&self) -> &Bytes {
        &self.bytes
    }

    /// The number of headers.
    pub const fn len(&self) -> usize {
        self.count
    }

    /// Whether there are no headers.
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The headers in order.
    pub fn iter(&self) -> HeadersIter<'_> {
        self.borrow().iter()
    }

    /// The value of the last header with this key, which takes precedence by Kafka's convention.
    /// The outer `None` means that there is no such header.
    pub fn last(&self, key: &str) -> Option<Option<&[u8]>> {
        self.borrow().last(key)
    }

    /// The same headers, borrowed.
    pub fn borrow(&self) -> HeadersRef<'_> {
        HeadersRef { count: self.count, bytes: &self.bytes }
    }
}

impl<'a> IntoIterator for &'a Headers {
    type Item = HeaderRef<'a>;
    type IntoIter = HeadersIter<'a>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// Iterates over the headers of a record in order.
#[derive(Clone, Debug)]
pub struct HeadersIter<'a> {
    left: usize,
    bytes: &'a [u8],
}

impl<'a> Iterator for HeadersIter<'a> {
    type Item = HeaderRef<'a>;

    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        // Validated when the record was read, so this cannot fail.
        take_header(&mut self.bytes).ok()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for HeadersIter<'_> {}

/// The encoded fields of a record, with deltas instead of offset and timestamp.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fields<'a> {
    pub(super) timestamp_delta: i64,
    pub(super) offset_delta: i32,
    pub(super) key: Option<&'a [u8]>,
    pub(super) value: Option<&'a [u8]>,
    pub(super) headers: HeadersRef<'a>,
}

/// Takes one record from the start of `data`: its length, then the fields.
#[inline(always)]
pub(super) fn take_record<'a>(data: &mut &'a [u8]) -> Result<Fields<'a>, RecordFault> {
    let length = take_i32(data, "record length")?;
    let mut record = take_bytes(data, length, "record length")?;
    // The record's own attributes: no version defines any, so they are ignored.
    record = record.split_first().ok_or(RecordFault::Number { what: "attributes byte" })?.1;
    let timestamp_delta =
        varint::take_i64(&mut record).ok_or(RecordFault::Number { what: "timestamp delta" })?;
    let offset_delta = take_i32(&mut record, "offset delta")?;
    let key = take_nullable(&mut record, "key length")?;
    let value = take_nullable(&mut record, "value length")?;
    let headers = take_headers(&mut record)?;
    if !record.is_empty() {
        return Err(RecordFault::Trailing { left: record.len() });
    }
    Ok(Fields { timestamp_delta, offset_delta, key, value, headers })
}

#[inline(always)]
fn take_headers<'a>(record: &mut &'a [u8]) -> Result<HeadersRef<'a>, RecordFault> {
    const WHAT: &str = "header count";
    let found = take_i32(record, WHAT)?;
    if found == 0 {
        return Ok(HeadersRef::default());
    }
    let left = record.len();
    let fault = RecordFault::Length { what: WHAT, found, left };
    let count = usize::try_from(found).map_err(|_| fault)?;
    if count > left / HEADER_BYTES_MIN {
        return Err(fault);
    }
    // A copy for the call, so that `record` can stay in registers.
    let mut ahead = *record;
    for _ in 0..count {
        take_header(&mut ahead)?;
    }
    let (bytes, rest) = record.split_at(left - ahead.len());
    *record = rest;
    Ok(HeadersRef { count, bytes })
}

fn take_header<'a>(bytes: &mut &'a [u8]) -> Result<HeaderRef<'a>, RecordFault> {
    let length = take_i32(bytes, "header key length")?;
    let key = take_bytes(bytes, length, "header key length")?;
    let value = take_nullable(bytes, "header value length")?;
    Ok(HeaderRef { key, value })
}

#[inline(always)]
fn take_nullable<'a>(
    bytes: &mut &'a [u8],
    what: &'static str,
) -> Result<Option<&'a [u8]>, RecordFault> {
    match take_i32(bytes, what)? {
        -1 => Ok(None),
        length => take_bytes(bytes, length, what).map(Some),
    }
}

#[inline(always)]
fn take_bytes<'a>(
    bytes: &mut &'a [u8],
    length: i32,
    what: &'static str,
) -> Result<&'a [u8], RecordFault> {
    let taken = usize::try_from(length).ok().and_then(|length| bytes.split_at_checked(length));
    match taken {
        Some((taken, rest)) => {
            *bytes = rest;
            Ok(taken)
        }
        None => Err(RecordFault::Length { what, found: length, left: bytes.len() }),
    }
}

#[inline(always)]
fn take_i32(bytes: &mut &[u8], what: &'static str) -> Result<i32, RecordFault> {
    varint::take_i32(bytes).ok_or(RecordFault::Number { what })
}
