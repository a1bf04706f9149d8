//! The wire format of each field type.

use bytes::Bytes;

use super::schema::Shape;
use super::{ApiKey, ErrorCode};
use crate::access::{QuotaValue, Secret};
use crate::codec::{DecodeError, Reader, Writer};
use crate::{
    BrokerId, DirectoryId, GroupEpoch, LeaderEpoch, MemberEpoch, Offset, PartitionIndex,
    ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicId,
};

/// A type with a wire format, which depends on the version of the reader or writer.
pub trait Wire: Sized {
    /// The form on the wire.
    const SHAPE: Shape;

    /// The minimum size of a value in bytes, over all versions; limits the counts of arrays.
    const BYTES_MIN: usize;

    /// Whether a value can be null.
    const NULLABLE: bool = false;

    /// The value of a field that is absent from a message, unless its declaration has another
    /// default.
    fn absent() -> Self;

    /// Encodes the value.
    fn encode(&self, writer: &mut Writer);

    /// Decodes a value; `what` names the field in errors.
    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError>;

    /// The field `throttle_time_ms`, which most responses have.
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        None
    }
}

/// A request message with its response type.
pub trait Request: Wire {
    /// The API.
    const API: ApiKey;
    /// The response message.
    type Response: Wire;
    /// The number of bytes that may follow the message because some client sends them; ignored.
    const EXTRA_BYTES_MAX: usize = 0;
}

/// A type with a wire format that includes null.
pub trait Nullable: Wire {
    /// Encodes a value or null.
    fn encode_option(value: Option<&Self>, writer: &mut Writer);

    /// Decodes a value or null.
    fn decode_option(reader: &mut Reader, what: &'static str) -> Result<Option<Self>, DecodeError>;
}

/// A type whose default can be declared as a literal.
pub(super) trait Literal: Wire {
    /// The type of the literal.
    type Value;

    /// Converts the literal.
    fn literal(value: Self::Value) -> Self;
}

/// Integers, big-endian, in two's complement.
macro_rules! integers {
    ($($kind:ident: $bytes:literal, $name:literal;)*) => {$(
        impl Wire for $kind {
            const SHAPE: Shape = Shape::Plain($name);
            const BYTES_MIN: usize = $bytes;

            fn absent() -> Self {
                0
            }

            fn encode(&self, writer: &mut Writer) {
                writer.put(&self.to_be_bytes());
            }

            fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
                reader.array(what).map($kind::from_be_bytes)
            }
        }

        impl Literal for $kind {
            type Value = Self;

            fn literal(value: Self) -> Self {
                value
            }
        }
    )*};
}
integers! { i8: 1, "int8"; i16: 2, "int16"; u16: 2, "uint16"; i32: 4, "int32"; i64: 8, "int64"; }

/// Newtypes over integers, encoded as the integer.
macro_rules! numbers {
    ($($name:ident($inner:ident)),* $(,)?) => {$(
        impl Wire for $name {
            const SHAPE: Shape = $inner::SHAPE;
            const BYTES_MIN: usize = $inner::BYTES_MIN;

            fn absent() -> Self {
                Self::new(0)
            }

            fn encode(&self, writer: &mut Writer) {
                self.get().encode(writer);
            }

            fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
                $inner::decode(reader, what).map(Self::new)
            }
        }

        impl Literal for $name {
            type Value = $inner;

            fn literal(value: $inner) -> Self {
                Self::new(value)
            }
        }
    )*};
}
numbers! {
    BrokerId(i32), ErrorCode(i16), GroupEpoch(i32), LeaderEpoch(i32), MemberEpoch(i32), Offset(i64),
    PartitionIndex(i32), ProducerEpoch(i16), ProducerId(i64), Sequence(i32), TimestampMs(i64),
}

/// UUIDs: 16 bytes, all zero for none.
macro_rules! uniques {
    ($($name:ident),*) => {$(
        impl Wire for $name {
            const SHAPE: Shape = Shape::Plain("uuid");
            const BYTES_MIN: usize = 16;

            fn absent() -> Self {
                Self::NONE
            }

            fn encode(&self, writer: &mut Writer) {
                writer.put(self.as_bytes());
            }

            fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
                reader.array(what).map(Self::from_bytes)
            }
        }
    )*};
}
uniques!(TopicId, DirectoryId);

impl Wire for bool {
    const SHAPE: Shape = Shape::Plain("bool");
    const BYTES_MIN: usize = 1;

    fn absent() -> Self {
        false
    }

    fn encode(&self, writer: &mut Writer) {
        writer.u8(u8::from(*self));
    }

    /// As in Kafka, each number but 0 is true.
    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        reader.u8(what).map(|number| number != 0)
    }
}

impl Literal for bool {
    type Value = Self;

    fn literal(value: Self) -> Self {
        value
    }
}

impl Wire for QuotaValue {
    const SHAPE: Shape = Shape::Plain("float64");
    const BYTES_MIN: usize = 8;

    fn absent() -> Self {
        Self::new(0.0)
    }

    fn encode(&self, writer: &mut Writer) {
        writer.put(&self.get().to_be_bytes());
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        reader.array(what).map(f64::from_be_bytes).map(Self::new)
    }
}

impl Wire for Secret {
    const SHAPE: Shape = Bytes::SHAPE;
    const BYTES_MIN: usize = Bytes::BYTES_MIN;

    fn absent() -> Self {
        Self::default()
    }

    fn encode(&self, writer: &mut Writer) {
        encode_length(Some(self.expose().len()), writer);
        writer.put(self.expose());
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        Bytes::decode(reader, what).map(|bytes| Self::from(&bytes[..]))
    }
}

/// A structure with fields. Null is a byte -1; a byte 1 precedes a value that could be null.
pub trait Structure: Wire {}

impl<T: Structure> Nullable for T {
    fn encode_option(value: Option<&Self>, writer: &mut Writer) {
        match value {
            Some(value) => {
                1_i8.encode(writer);
                value.encode(writer);
            }
            None => (-1_i8).encode(writer),
        }
    }

    fn decode_option(reader: &mut Reader, what: &'static str) -> Result<Option<Self>, DecodeError> {
        match i8::decode(reader, what)? {
            1 => Self::decode(reader, what).map(Some),
            -1 => Ok(None),
            found => Err(DecodeError::Value { what, found: found.into() }),
        }
    }
}

/// The maximum size of a text in bytes, in all versions.
const TEXT_BYTES_MAX: usize = 0x7fff;

impl Nullable for String {
    /// Text above the maximum is truncated at a character boundary.
    fn encode_option(value: Option<&Self>, writer: &mut Writer) {
        let text = value.map(|text| text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX)).0);
        let length = text.map(str::len);
        if writer.is_flexible() {
            encode_compact_length(length, writer);
        } else {
            let length = length.map_or(Ok(-1), i16::try_from);
            length.expect("a text is truncated to the maximum").encode(writer);
        }
        writer.put(text.unwrap_or_default().as_bytes());
    }

    fn decode_option(reader: &mut Reader, what: &'static str) -> Result<Option<Self>, DecodeError> {
        let length = if reader.is_flexible() {
            decode_compact_length(reader, what)?
        } else {
            checked_length(i16::decode(reader, what)?.into(), what)?
        };
        match length {
            Some(length @ ..=TEXT_BYTES_MAX) => reader.text_of(length, what).map(Some),
            Some(length) => {
                Err(DecodeError::Value { what, found: i64::try_from(length).unwrap_or(i64::MAX) })
            }
            None => Ok(None),
        }
    }
}

impl Nullable for Bytes {
    fn encode_option(value: Option<&Self>, writer: &mut Writer) {
        encode_length(value.map(Self::len), writer);
        if let Some(bytes) = value {
            writer.share(bytes);
        }
    }

    fn decode_option(reader: &mut Reader, what: &'static str) -> Result<Option<Self>, DecodeError> {
        decode_length(reader, what)?.map(|length| reader.take(length, what)).transpose()
    }
}

/// The maximum number of elements that are allocated in advance by an array's count.
const ELEMENTS_AT_ONCE_MAX: usize = 64;

impl<T: Wire> Nullable for Vec<T> {
    fn encode_option(value: Option<&Self>, writer: &mut Writer) {
        encode_length(value.map(Self::len), writer);
        for element in value.into_iter().flatten() {
            element.encode(writer);
        }
    }

    fn decode_option(reader: &mut Reader, what: &'static str) -> Result<Option<Self>, DecodeError> {
        const { assert!(T::BYTES_MIN > 0, "an element without bytes would not limit its count") };
        let Some(count) = decode_length(reader, what)? else { return Ok(None) };
        let count = reader.check_count(count, T::BYTES_MIN, what)?;
        // Elements can be larger in memory than on the wire, so allocate as they are decoded.
        let mut elements = Self::with_capacity(count.min(ELEMENTS_AT_ONCE_MAX));
        for _ in 0..count {
            elements.push(T::decode(reader, what)?);
        }
        Ok(Some(elements))
    }
}

/// Types that are encoded like their nullable form, but cannot be null.
macro_rules! with_length {
    ($($kind:ty: $shape:expr $(, $element:ident)?;)*) => {$(
        impl $(<$element: Wire>)? Wire for $kind {
            const SHAPE: Shape = $shape;
            /// The length.
            const BYTES_MIN: usize = 1;

            fn absent() -> Self {
                Self::new()
            }

            fn encode(&self, writer: &mut Writer) {
                Self::encode_option(Some(self), writer);
            }

            fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
                Self::decode_option(reader, what)?.ok_or(DecodeError::Value { what, found: -1 })
            }
        }
    )*};
}
with_length! {
    String: Shape::Plain("string");
    Bytes: Shape::Plain("bytes");
    Vec<T>: Shape::Array(&T::SHAPE), T;
}

impl<T: Nullable> Wire for Option<T> {
    const SHAPE: Shape = T::SHAPE;
    const BYTES_MIN: usize = 1;
    const NULLABLE: bool = true;

    fn absent() -> Self {
        None
    }

    fn encode(&self, writer: &mut Writer) {
        T::encode_option(self.as_ref(), writer);
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        T::decode_option(reader, what)
    }
}

/// The minimum size of a field that exists from version `min` on, over all versions.
pub(super) const fn bytes_min_since<T: Wire>(min: u16) -> usize {
    if min == 0 { T::BYTES_MIN } else { 0 }
}

/// Encodes a nullable field in a version without null, as the empty value.
pub(super) fn encode_not_null<T: Nullable>(value: Option<&T>, writer: &mut Writer) {
    match value {
        Some(value) => value.encode(writer),
        None => T::absent().encode(writer),
    }
}

/// Decodes a nullable field in a version without null.
pub(super) fn decode_not_null<T: Nullable>(
    reader: &mut Reader,
    what: &'static str,
) -> Result<Option<T>, DecodeError> {
    T::decode(reader, what).map(Some)
}

/// Writes the length of bytes or the count of an array.
fn encode_length(length: Option<usize>, writer: &mut Writer) {
    if writer.is_flexible() {
        encode_compact_length(length, writer);
    } else {
        let length = length.map_or(Ok(-1), i32::try_from);
        length.expect("a frame is below 2 GiB").encode(writer);
    }
}

/// Writes 0 for null, else the length + 1.
fn encode_compact_length(length: Option<usize>, writer: &mut Writer) {
    let number = length.map_or(Ok(0), |length| u32::try_from(length + 1));
    writer.varint(number.expect("a frame is below 2 GiB"));
}

fn decode_length(reader: &mut Reader, what: &'static str) -> Result<Option<usize>, DecodeError> {
    if reader.is_flexible() {
        decode_compact_length(reader, what)
    } else {
        checked_length(i32::decode(reader, what)?, what)
    }
}

fn decode_compact_length(
    reader: &mut Reader,
    what: &'static str,
) -> Result<Option<usize>, DecodeError> {
    let number = reader.varint(what)?;
    let too_large = |_| DecodeError::Value { what, found: i64::from(number) };
    number.checked_sub(1).map(usize::try_from).transpose().map_err(too_large)
}

/// Converts a length, where only -1 stands for null.
fn checked_length(length: i32, what: &'static str) -> Result<Option<usize>, DecodeError> {
    match usize::try_from(length) {
        Ok(length) => Ok(Some(length)),
        Err(_) if length == -1 => Ok(None),
        Err(_) => Err(DecodeError::Value { what, found: length.into() }),
    }
}

/// The tagged fields at the end of a structure. Those with their default are left out.
#[derive(Debug, Default)]
pub(super) struct TaggedFields {
    count: u32,
    /// Allocated for the first field, because most structures have none.
    fields: Option<Writer>,
}

impl TaggedFields {
    /// Adds a field to a message of `version`. Tags have to be in ascending order.
    pub(super) fn add<T: Wire + PartialEq>(
        &mut self,
        version: u16,
        tag: u32,
        value: &T,
        default: &T,
    ) {
        if value == default {
            return;
        }
        let mut field = Writer::new();
        field.set_version(version);
        field.set_flexible(true);
        value.encode(&mut field);
        let fields = self.fields.get_or_insert_default();
        fields.varint(tag);
        fields.varint(u32::try_from(field.len()).expect("a frame is below 2 GiB"));
        fields.put(&field.into_bytes());
        self.count += 1;
    }

    /// Writes their number, then tag, size and value of each.
    pub(super) fn encode(self, writer: &mut Writer) {
        writer.varint(self.count);
        if let Some(fields) = self.fields {
            writer.put(&fields.into_bytes());
        }
    }
}

/// The minimum size of a tagged field: its tag and its size.
const TAGGED_FIELD_BYTES_MIN: usize = 2;

/// Decodes the tagged fields at the end of a structure. `decode` returns false for an unknown tag,
/// whose field is then skipped. It is `dyn`, so that hundreds of structures share this code.
pub(super) fn decode_tagged_fields(
    reader: &mut Reader,
    what: &'static str,
    decode: &mut dyn FnMut(u32, &mut Reader) -> Result<bool, DecodeError>,
) -> Result<(), DecodeError> {
    let count = usize::try_from(reader.varint(what)?).unwrap_or(usize::MAX);
    let left = reader.remaining();
    if count > left / TAGGED_FIELD_BYTES_MIN {
        return Err(DecodeError::Count { what, count, left });
    }
    for _ in 0..count {
        let tag = reader.varint(what)?;
        let size = usize::try_from(reader.varint(what)?).unwrap_or(usize::MAX);
        reader.part(size, what, |field| {
            if !decode(tag, field)? {
                field.take(field.remaining(), what)?;
            }
            Ok(())
        })?;
    }
    Ok(())
}
