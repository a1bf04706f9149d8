//! The fields of a message as they are encoded, without a schema.

use std::ops::Range;

use prost::DecodeError;
use prost::bytes::Buf as _;
use prost::encoding::{
    DecodeContext, WireType, decode_key, decode_varint, encode_key, encode_varint, key_len,
    skip_field,
};
use prost_types::field_descriptor_proto::Type;

/// The fields of a message, in the order of their numbers. The values of a field are in the order
/// of the message.
#[derive(Default)]
pub(super) struct FieldValues<'a> {
    /// The number of each field, and the positions of its values.
    fields: Vec<(u32, Range<usize>)>,
    values: Vec<WireValue<'a>>,
}

impl<'a> FieldValues<'a> {
    /// Each of the ascending numbers in `implicit` gets a field, also without a value.
    pub(super) fn new(mut read: Vec<(u32, WireValue<'a>)>, implicit: &[u32]) -> Self {
        read.sort_by_key(|(number, _)| *number);
        let mut fields = Vec::with_capacity(read.len().max(implicit.len()));
        let mut implicit = implicit.iter().copied().peekable();
        let mut start = 0;
        for values in read.chunk_by(|(number, _), (next_number, _)| number == next_number) {
            let number = values[0].0;
            while let Some(lower) = implicit.next_if(|it| *it <= number) {
                if lower < number {
                    fields.push((lower, 0..0));
                }
            }
            fields.push((number, start..start + values.len()));
            start += values.len();
        }
        fields.extend(implicit.map(|number| (number, 0..0)));
        Self { fields, values: read.iter().map(|(_, value)| *value).collect() }
    }

    pub(super) const fn len(&self) -> usize {
        self.fields.len()
    }

    pub(super) const fn has_values(&self) -> bool {
        !self.values.is_empty()
    }

    pub(super) fn get(&self, number: u32) -> Option<&[WireValue<'a>]> {
        let index = self.fields.binary_search_by_key(&number, |(number, _)| *number).ok()?;
        Some(&self.values[self.fields[index].1.clone()])
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u32, &[WireValue<'a>])> {
        self.fields.iter().map(|(number, positions)| (*number, &self.values[positions.clone()]))
    }
}

/// One value of a field.
#[derive(Clone, Copy)]
pub(super) enum WireValue<'a> {
    Varint(u64),
    Fixed32(u32),
    Fixed64(u64),
    /// A string, bytes, packed numbers, or the fields of a message or group.
    Bytes(&'a [u8]),
}

impl WireValue<'_> {
    /// The encoding of zero or empty.
    pub(super) const fn zero(scalar: Type) -> Self {
        match scalar {
            Type::Float | Type::Fixed32 | Type::Sfixed32 => Self::Fixed32(0),
            Type::Double | Type::Fixed64 | Type::Sfixed64 => Self::Fixed64(0),
            Type::String | Type::Bytes | Type::Message | Type::Group => Self::Bytes(&[]),
            _ => Self::Varint(0),
        }
    }

    /// `None` unless the type is an integer with this encoding.
    #[expect(clippy::cast_possible_truncation, reason = "Protobuf ignores the upper bits")]
    pub(super) fn integer(self, scalar: Type) -> Option<i128> {
        let unzigzag = |bits: u64| (bits >> 1).cast_signed() ^ -(bits & 1).cast_signed();
        Some(match (scalar, self) {
            (Type::Int32, Self::Varint(bits)) => (bits as u32).cast_signed().into(),
            (Type::Uint32, Self::Varint(bits)) => (bits as u32).into(),
            (Type::Sint32, Self::Varint(bits)) => unzigzag((bits as u32).into()).into(),
            (Type::Sint64, Self::Varint(bits)) => unzigzag(bits).into(),
            (Type::Fixed32, Self::Fixed32(bits)) => bits.into(),
            (Type::Sfixed32, Self::Fixed32(bits)) => bits.cast_signed().into(),
            (Type::Uint64, Self::Varint(bits)) | (Type::Fixed64, Self::Fixed64(bits)) => {
                bits.into()
            }
            (Type::Int64, Self::Varint(bits)) | (Type::Sfixed64, Self::Fixed64(bits)) => {
                bits.cast_signed().into()
            }
            _ => return None,
        })
    }

    /// The inverse of [`Self::integer`]; `None` if the number is out of the type's range.
    pub(super) fn of_integer(scalar: Type, number: i128) -> Option<Self> {
        let zigzag = |number: i64| ((number << 1) ^ (number >> 63)).cast_unsigned();
        let narrow = i32::try_from(number).ok();
        let wide = i64::try_from(number).ok();
        Some(match scalar {
            Type::Int32 => Self::Varint(i64::from(narrow?).cast_unsigned()),
            Type::Int64 => Self::Varint(wide?.cast_unsigned()),
            Type::Uint32 => Self::Varint(u32::try_from(number).ok()?.into()),
            Type::Uint64 => Self::Varint(number.try_into().ok()?),
            Type::Sint32 => Self::Varint(zigzag(narrow?.into())),
            Type::Sint64 => Self::Varint(zigzag(wide?)),
            Type::Fixed32 => Self::Fixed32(number.try_into().ok()?),
            Type::Fixed64 => Self::Fixed64(number.try_into().ok()?),
            Type::Sfixed32 => Self::Fixed32(narrow?.cast_unsigned()),
            Type::Sfixed64 => Self::Fixed64(wide?.cast_unsigned()),
            _ => return None,
        })
    }

    pub(super) const fn is_zero(self) -> bool {
        matches!(self, Self::Varint(0) | Self::Fixed32(0) | Self::Fixed64(0) | Self::Bytes([]))
    }

    const fn wire_type(self) -> WireType {
        match self {
            Self::Varint(_) => WireType::Varint,
            Self::Fixed32(_) => WireType::ThirtyTwoBit,
            Self::Fixed64(_) => WireType::SixtyFourBit,
            Self::Bytes(_) => WireType::LengthDelimited,
        }
    }

    pub(super) fn write(self, number: u32, output: &mut Vec<u8>) {
        encode_key(number, self.wire_type(), output);
        self.write_without_key(output);
    }

    pub(super) fn write_without_key(self, output: &mut Vec<u8>) {
        match self {
            Self::Varint(bits) => encode_varint(bits, output),
            Self::Fixed32(bits) => output.extend(bits.to_le_bytes()),
            Self::Fixed64(bits) => output.extend(bits.to_le_bytes()),
            Self::Bytes(bytes) => {
                encode_varint(bytes.len() as u64, output);
                output.extend_from_slice(bytes);
            }
        }
    }

    /// The numbers in a packed value of a repeated field; `None` for any other value.
    pub(super) fn unpack(self, scalar: Type) -> Option<Vec<Self>> {
        let Self::Bytes(mut bytes) = self else { return None };
        let wire_type = Self::zero(scalar).wire_type();
        if wire_type == WireType::LengthDelimited {
            return None;
        }
        let mut numbers = Vec::new();
        while !bytes.is_empty() {
            numbers.push(value(1, wire_type, &mut bytes).ok()?);
        }
        Some(numbers)
    }
}

pub(super) fn write_group(number: u32, fields: &[u8], output: &mut Vec<u8>) {
    encode_key(number, WireType::StartGroup, output);
    output.extend_from_slice(fields);
    encode_key(number, WireType::EndGroup, output);
}

/// Reads the number and the value of the next field.
#[inline]
pub(super) fn read<'a>(bytes: &mut &'a [u8]) -> Result<(u32, WireValue<'a>), DecodeError> {
    let (number, wire_type) = decode_key(bytes)?;
    Ok((number, value(number, wire_type, bytes)?))
}

pub(super) fn read_all(mut bytes: &[u8]) -> Result<FieldValues<'_>, DecodeError> {
    let mut values = Vec::new();
    while !bytes.is_empty() {
        values.push(read(&mut bytes)?);
    }
    Ok(FieldValues::new(values, &[]))
}

#[inline]
fn value<'a>(
    number: u32,
    wire_type: WireType,
    bytes: &mut &'a [u8],
) -> Result<WireValue<'a>, DecodeError> {
    let start = *bytes;
    let value = match wire_type {
        WireType::Varint => Some(WireValue::Varint(decode_varint(bytes)?)),
        WireType::ThirtyTwoBit => bytes.try_get_u32_le().ok().map(WireValue::Fixed32),
        WireType::SixtyFourBit => bytes.try_get_u64_le().ok().map(WireValue::Fixed64),
        WireType::LengthDelimited => {
            let length = usize::try_from(decode_varint(bytes)?).unwrap_or(usize::MAX);
            bytes.split_off(..length).map(WireValue::Bytes)
        }
        WireType::StartGroup | WireType::EndGroup => None,
    };
    if let Some(value) = value {
        return Ok(value);
    }
    // The library finds the end of a group, and has the error for a truncated value.
    *bytes = start;
    skip_field(wire_type, number, bytes, DecodeContext::default())?;
    Ok(WireValue::Bytes(&start[..(start.len() - bytes.len()).saturating_sub(key_len(number))]))
}
