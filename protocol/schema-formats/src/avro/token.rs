//! The steps in which an Avro value is read, for its JSON and for its columns alike.

use super::binary::AvroInput;
use super::layout::{AvroLayout, AvroRecord, Type, TypeId};
use super::logical::Logical;

/// A whole scalar, or the start of a value whose parts follow in the input.
#[derive(Clone, Copy)]
pub(super) enum Token<'a> {
    Null,
    Boolean(bool),
    Integer(i64),
    Float(f32),
    Double(f64),
    /// A string or an enum's symbol, which should be UTF-8.
    Text(&'a [u8]),
    Bytes(Logical, &'a [u8]),
    /// The number of an enum or a boolean that has no such value.
    OutOfRange(i64),
    Array(TypeId),
    Map(TypeId),
    Union {
        branches: &'a [TypeId],
        chosen: TypeId,
    },
    Record(&'a AvroRecord),
}

impl<'a> Token<'a> {
    #[expect(clippy::inline_always, reason = "the caller's match then merges with this match")]
    #[inline(always)]
    pub(super) fn read(
        layout: &'a AvroLayout,
        id: TypeId,
        input: &mut AvroInput<'a>,
    ) -> Result<Self, String> {
        Ok(match &layout[id] {
            Type::Null => Self::Null,
            Type::Boolean => match input.array()? {
                [byte @ (0 | 1)] => Self::Boolean(byte == 1),
                [other] => Self::OutOfRange(other.into()),
            },
            Type::Int | Type::Long => Self::Integer(input.long()?),
            Type::Float => Self::Float(f32::from_le_bytes(input.array()?)),
            Type::Double => Self::Double(f64::from_le_bytes(input.array()?)),
            Type::String => Self::Text(input.bytes()?),
            Type::Bytes(logical) => Self::Bytes(*logical, input.bytes()?),
            Type::Fixed(fixed) => Self::Bytes(fixed.logical, input.fixed(fixed.size)?),
            Type::Enum(declared) => {
                let index = input.long()?;
                let symbol = choose(&declared.symbols, index);
                symbol.map_or(Self::OutOfRange(index), |symbol| Self::Text(symbol.as_bytes()))
            }
            Type::Array(items) => Self::Array(*items),
            Type::Map(values) => Self::Map(*values),
            Type::Union(branches) => {
                let index = input.long()?;
                let chosen = *choose(branches, index).ok_or_else(|| {
                    format!("a union of {} types has no branch {index}", branches.len())
                })?;
                Self::Union { branches, chosen }
            }
            Type::Record(record) => Self::Record(record),
        })
    }
}

fn choose<T>(choices: &[T], index: i64) -> Option<&T> {
    choices.get(usize::try_from(index).ok()?)
}
