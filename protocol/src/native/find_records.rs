//! Searches a part of a partition for the records that match a filter.

use bytes::Bytes;

use super::wire::message;
use super::{Api, Request, Wire};
use crate::batch::{Headers, Record};
use crate::codec::{DecodeError, Reader, Writer};
use crate::filter::{FieldComparison, FieldCondition, HeaderCondition, Operator, RecordFilter};
use crate::{
    Isolation, LeaderEpoch, Offset, PartitionIndex, TimeRange, TimestampMs, TopicId, encode_struct,
};

message! {
    /// Searches a range of one partition at its leader, from the newest end, until a limit is
    /// reached. The broker keeps no state: a client continues by sending `resume` as the next
    /// `end`. The request fails as a whole, with the errors of a fetch from a leader.
    ///
    /// A filter has at most 16 headers, fields, comparisons and texts together. A path has at most
    /// 256 bytes and no empty name; every other part but a key has at most 16,384 bytes. `keys` has
    /// at most 100,000 keys, in rising order. A filter beyond these limits, a negative offset and a
    /// `hits_max` of 0 are `InvalidRequest`.
    ///
    /// An `operator` is 0 for `=`, 1 for `!=`, 2 for `<`, 3 for `<=`, 4 for `>` and 5 for `>=`.
    ///
    /// With `passes_framed`, a *framed* value meets all fields, texts and comparisons, so that the
    /// client can decode and test it. Such a value begins with a 0 and the four bytes of a schema
    /// id above 0, or its record has the header `__value_schema_id`. With `decodes_key`,
    /// `passes_framed` and `undecoded` apply to keys, too.
    ///
    /// A leader passes over the parts of a log that have no record within `times`. So the first hit
    /// of a filter with only `times` shows cheaply where that range of time ends. Earlier versions
    /// ignore `times` and `keys`, and leave these conditions to the client.
    pub struct FindRecordsRequest {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The leader's epoch that the client knows, or -1.
        pub leader_epoch: LeaderEpoch,
        /// Whether to search the records of open and aborted transactions.
        pub isolation: Isolation,
        /// The lowest offset to search; it may be below the log start.
        pub start: Offset,
        /// Search below this offset; it may be above the end of the log.
        pub end: Offset,
        /// The maximum number of hits; at least 1.
        pub hits_max: u32,
        /// Stop after reading about this number of bytes.
        pub bytes_max: u32,
        /// The conditions, which must all match. In version 1 the filter ends after `decodes_key`.
        pub filter: RecordFilter,
    }

    /// The hits in `resume..end`. The offsets `start..resume` remain to be searched.
    ///
    /// Markers never match. Unless the range is empty, `resume` is below `end`, so a search always
    /// advances. A broker stops after 64 MiB or 200 ms, and may return fewer hits than `hits_max`:
    /// only `resume` tells whether the search is finished.
    pub struct FindRecordsResponse {
        /// The start of the part of the requested range that can be read.
        pub start: Offset,
        /// The end of that part.
        pub end: Offset,
        /// The `end` of the next request; equal to `start` if nothing remains.
        pub resume: Offset,
        /// The bytes that were read from the log and its indexes.
        pub bytes_read: u64,
        /// The parts of `resume..end` that are damaged and were not searched.
        pub damaged: Vec<OffsetRange>,
        /// The matching records, newest first. Their `headers` are encoded as in a record of a
        /// batch, without their count.
        pub hits: Vec<Record>,
        /// The number of other records that `passes_framed` would have made hits. Batches that the
        /// key index rules out do not count.
        pub undecoded: u64,
    }

    /// Consecutive offsets.
    #[derive(Copy)]
    pub struct OffsetRange {
        /// The first offset.
        pub start: Offset,
        /// The offset after the last.
        pub end: Offset,
    }
}

impl Request for FindRecordsRequest {
    const API: Api = Api::FindRecords;
    type Response = FindRecordsResponse;
}

encode_struct! {
    Wire:
    EncodedComparison {
        path: String, operator: u8, value: String, alternative: Option<FieldCondition>
    }
    TimeRange { start: TimestampMs, end: TimestampMs }
    HeaderCondition { name: String, value: Bytes }
    FieldCondition { path: String, value: String }
    Record {
        offset: Offset, timestamp: TimestampMs, key: Option<Bytes>, value: Option<Bytes>,
        headers: Headers
    }
}

/// The operators in the order of their numbers.
const OPERATORS: [Operator; 6] = [
    Operator::Equal,
    Operator::NotEqual,
    Operator::Less,
    Operator::LessOrEqual,
    Operator::Greater,
    Operator::GreaterOrEqual,
];

/// The client exports [`FieldComparison`], so its encoding has a type of its own that may change.
struct EncodedComparison {
    path: String,
    operator: u8,
    value: String,
    alternative: Option<FieldCondition>,
}

impl EncodedComparison {
    fn of(comparison: &FieldComparison) -> Self {
        let FieldComparison { path, operator, value, alternative } = comparison.clone();
        let number = (0..).zip(OPERATORS).find(|(_, known)| *known == operator);
        Self { path, operator: number.expect("every operator has a number").0, value, alternative }
    }

    fn into_comparison(self) -> Result<FieldComparison, DecodeError> {
        let Self { path, operator, value, alternative } = self;
        let unknown =
            DecodeError::Value { what: "FieldComparison.operator", found: operator.into() };
        let operator = *OPERATORS.get(usize::from(operator)).ok_or(unknown)?;
        Ok(FieldComparison { path, operator, value, alternative })
    }
}

impl Wire for RecordFilter {
    /// An absent key and key part, four empty lists, and two flags.
    const BYTES_MIN: usize = 20;

    fn encode(&self, writer: &mut Writer) {
        self.key.encode(writer);
        self.headers.encode(writer);
        self.fields.encode(writer);
        self.texts.encode(writer);
        self.passes_framed.encode(writer);
        self.comparisons.iter().map(EncodedComparison::of).collect::<Vec<_>>().encode(writer);
        self.key_part.encode(writer);
        self.decodes_key.encode(writer);
        if writer.version() >= 2 {
            self.times.encode(writer);
            self.keys.encode(writer);
        }
    }

    fn decode(reader: &mut Reader, _: &'static str) -> Result<Self, DecodeError> {
        let mut filter = Self {
            key: Wire::decode(reader, "RecordFilter.key")?,
            headers: Wire::decode(reader, "RecordFilter.headers")?,
            fields: Wire::decode(reader, "RecordFilter.fields")?,
            texts: Wire::decode(reader, "RecordFilter.texts")?,
            passes_framed: Wire::decode(reader, "RecordFilter.passes_framed")?,
            ..Self::default()
        };
        let encoded: Vec<EncodedComparison> = Wire::decode(reader, "RecordFilter.comparisons")?;
        let comparisons = encoded.into_iter().map(EncodedComparison::into_comparison);
        filter.comparisons = comparisons.collect::<Result<_, _>>()?;
        filter.key_part = Wire::decode(reader, "RecordFilter.key_part")?;
        filter.decodes_key = Wire::decode(reader, "RecordFilter.decodes_key")?;
        if reader.version() >= 2 {
            filter.times = Wire::decode(reader, "RecordFilter.times")?;
            filter.keys = Wire::decode(reader, "RecordFilter.keys")?;
        }
        Ok(filter)
    }
}

/// Encoded as bytes in the format of a batch, not as a list: a valid record may have more headers
/// than a frame may have elements.
impl Wire for Headers {
    const BYTES_MIN: usize = Bytes::BYTES_MIN;

    fn encode(&self, writer: &mut Writer) {
        writer.bytes(self.encoded());
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        let bytes = reader.bytes(what)?;
        let found = i64::try_from(bytes.len()).unwrap_or(i64::MAX);
        Self::parse(bytes).ok_or(DecodeError::Value { what, found })
    }
}
