//! The column tree of an Avro schema, and the way of a value's tokens into it.

use bigdecimal::ToPrimitive as _;

use super::binary::AvroInput;
use super::layout::{AvroField, AvroLayout, Type, TypeId};
use super::logical::Logical;
use super::reader::AvroReader;
use super::token::Token;
use crate::cells::TimeUnit;
use crate::column_filler::{ColumnSink, ColumnValue, Filler};
use crate::column_tree::{ColumnTree, ColumnType, ScalarType, TreeLimits};
use crate::output::{Form, JsonWriter};
use crate::quantity::unscaled;

const PRECISION_MAX: u32 = 38;
const MICROS_PER_DAY: i64 = 86_400_000_000;
const OUT_OF_RANGE: &str = "the value is outside the range of its type";

pub(super) fn tree(
    layout: &AvroLayout,
    id: TypeId,
    limits: &mut TreeLimits<TypeId>,
) -> Result<ColumnTree, String> {
    let scalar = match &layout[id] {
        Type::Null => ScalarType::Json,
        Type::Boolean => ScalarType::Boolean,
        Type::Int | Type::Long if let Some(time) = layout.times.get(&id) => time_type(time.unit),
        Type::Int => ScalarType::Int,
        Type::Long => ScalarType::Long,
        Type::Float => ScalarType::Float,
        Type::Double => ScalarType::Double,
        Type::String => ScalarType::String,
        Type::Enum(_) => ScalarType::Symbol,
        Type::Bytes(logical) => bytes_type(*logical),
        Type::Fixed(fixed) => bytes_type(fixed.logical),
        Type::Union(branches) => {
            let mut others = branches.iter().filter(|id| !matches!(layout[**id], Type::Null));
            match (others.next(), others.next()) {
                (Some(only), None) => return tree(layout, *only, limits),
                _ => ScalarType::Json,
            }
        }
        Type::Array(items) => {
            return limits
                .nested(id, |limits| Ok(ColumnType::List(tree(layout, *items, limits)?.into())));
        }
        Type::Map(values) => {
            return limits.nested(id, |limits| {
                let values = tree(layout, *values, limits)?;
                limits.map_of(values)
            });
        }
        Type::Record(record) => {
            return limits.nested(record.name.definition, |limits| {
                let column =
                    |field: &AvroField| Ok((field.name.clone(), tree(layout, field.kind, limits)?));
                record.fields.iter().map(column).collect::<Result<_, _>>().map(ColumnType::Struct)
            });
        }
    };
    limits.scalar(scalar)
}

const fn time_type(unit: TimeUnit) -> ScalarType {
    match unit {
        TimeUnit::Days => ScalarType::Date,
        TimeUnit::OfDay { nanos: 1 }
        | TimeUnit::SinceEpoch { nanos: 1 }
        | TimeUnit::Local { nanos: 1 } => ScalarType::Long,
        TimeUnit::OfDay { nanos } => ScalarType::TimeOfDay { unit_micros: nanos / 1000 },
        TimeUnit::SinceEpoch { nanos } => ScalarType::Timestamp { unit_micros: nanos / 1000 },
        TimeUnit::Local { nanos } => ScalarType::LocalTimestamp { unit_micros: nanos / 1000 },
    }
}

fn bytes_type(logical: Logical) -> ScalarType {
    match logical {
        Logical::None => ScalarType::Bytes,
        Logical::Decimal { precision, scale } => match (u32::try_from(precision), scale.try_into())
        {
            (Ok(precision @ ..=PRECISION_MAX), Ok(scale)) => {
                ScalarType::Decimal { precision, scale }
            }
            _ => ScalarType::String,
        },
        Logical::BigDecimal | Logical::Uuid => ScalarType::String,
        Logical::Duration => ScalarType::Json,
    }
}

pub(super) struct AvroFiller<'a, 'f, S> {
    pub(super) layout: &'a AvroLayout,
    pub(super) input: AvroInput<'a>,
    pub(super) filler: &'a mut Filler<'f, S>,
}

impl<S: ColumnSink> AvroFiller<'_, '_, S> {
    pub(super) fn value(&mut self, id: TypeId, column: &ColumnTree) -> Result<(), String> {
        if matches!(column.kind, ColumnType::Scalar(ScalarType::Json)) {
            return self.json(id, column);
        }
        let value = match (Token::read(self.layout, id, &mut self.input)?, &column.kind) {
            (Token::Null, _) => Some(ColumnValue::Null),
            (Token::Boolean(flag), _) => Some(ColumnValue::Boolean(flag)),
            (Token::Integer(number), ColumnType::Scalar(scalar)) => {
                integer(number, *scalar).map(ColumnValue::Integer)
            }
            (Token::Float(number), _) => Some(ColumnValue::Float(number.into())),
            (Token::Double(number), _) => Some(ColumnValue::Float(number)),
            (Token::Text(bytes), _) => return self.text(bytes, column),
            (Token::Bytes(logical, bytes), _) => return self.bytes(logical, bytes, column),
            (Token::Union { chosen, .. }, _) => return self.value(chosen, column),
            (Token::Array(items), ColumnType::List(element)) => {
                self.filler.put(column, ColumnValue::Nested)?;
                while let Some(count) = self.input.block()? {
                    (0..count).try_for_each(|_| self.value(items, element))?;
                }
                return Ok(());
            }
            (Token::Map(values), ColumnType::Map(entry)) => {
                self.filler.put(column, ColumnValue::Nested)?;
                return self.entries(values, entry);
            }
            (Token::Record(record), ColumnType::Struct(columns)) => {
                self.filler.put(column, ColumnValue::Nested)?;
                let mut fields = record.fields.iter().zip(columns);
                return fields.try_for_each(|(field, (_, column))| self.value(field.kind, column));
            }
            _ => None,
        };
        match value {
            Some(value) => self.filler.put(column, value),
            None => self.filler.leave_out(column, OUT_OF_RANGE),
        }
    }

    fn text(&mut self, bytes: &[u8], column: &ColumnTree) -> Result<(), String> {
        match simdutf8::basic::from_utf8(bytes) {
            Ok(text) => self.filler.put(column, ColumnValue::Text(text)),
            Err(_) => self.filler.leave_out(column, "the string is not UTF-8"),
        }
    }

    pub(super) fn bytes(
        &mut self,
        logical: Logical,
        bytes: &[u8],
        column: &ColumnTree,
    ) -> Result<(), String> {
        match column.kind {
            ColumnType::Scalar(ScalarType::Bytes) => {
                self.filler.put(column, ColumnValue::Bytes(bytes))
            }
            ColumnType::Scalar(ScalarType::Decimal { precision, .. }) => {
                match digits(bytes).filter(|digits| digits.unsigned_abs() < 10_u128.pow(precision))
                {
                    Some(digits) => self.filler.put(column, ColumnValue::Decimal(digits)),
                    None => self.filler.leave_out(column, OUT_OF_RANGE),
                }
            }
            _ => match logical.json(bytes) {
                Some(json) => self.filler.put(column, ColumnValue::Text(json.trim_matches('"'))),
                None => self.filler.leave_out(column, "the bytes have a wrong length"),
            },
        }
    }

    /// A column of maps has no place for a key that is null or repeated.
    fn entries(&mut self, values: TypeId, entry: &[ColumnTree; 2]) -> Result<(), String> {
        let mut keys = Vec::new();
        while let Some(count) = self.input.block()? {
            for _ in 0..count {
                let key = simdutf8::basic::from_utf8(self.input.bytes()?)
                    .map_err(|_| "the key of a map is not UTF-8")?;
                keys.push(key);
                self.filler.put(&entry[0], ColumnValue::Text(key))?;
                self.value(values, &entry[1])?;
            }
        }
        keys.sort_unstable();
        if keys.array_windows().any(|[key, next]| key == next) {
            return Err("a map has a key twice".to_owned());
        }
        Ok(())
    }

    fn json(&mut self, id: TypeId, column: &ColumnTree) -> Result<(), String> {
        let rest = self.input.0;
        let mut output = JsonWriter::for_payload(rest, Form::Plain);
        let mut reader =
            AvroReader { layout: self.layout, input: AvroInput(rest), output: &mut output };
        reader.value(id)?;
        self.input.0 = &rest[rest.len() - reader.input.0.len()..];
        let (json, annotations) = output.finish();
        if !annotations.raw_fields.is_empty() {
            self.filler.note_loss(column, "a part of the value does not fit the schema");
        }
        let value = if json == "null" { ColumnValue::Null } else { ColumnValue::Text(&json) };
        self.filler.put(column, value)
    }
}

/// `None` if the column cannot hold the number.
#[inline]
fn integer(number: i64, scalar: ScalarType) -> Option<i64> {
    match scalar {
        ScalarType::Int | ScalarType::Date => i32::try_from(number).ok().map(i64::from),
        ScalarType::TimeOfDay { unit_micros } => {
            number.checked_mul(unit_micros.into()).filter(|it| (0..MICROS_PER_DAY).contains(it))
        }
        ScalarType::Timestamp { unit_micros } | ScalarType::LocalTimestamp { unit_micros } => {
            number.checked_mul(unit_micros.into())
        }
        _ => Some(number),
    }
}

/// The digits of a decimal. The usual lengths need no allocation.
#[inline]
fn digits(bytes: &[u8]) -> Option<i128> {
    if bytes.len() > size_of::<i128>() {
        return unscaled(bytes)?.to_i128();
    }
    let (first, rest) = bytes.split_first()?;
    let first = i128::from(first.cast_signed());
    Some(rest.iter().fold(first, |high, low| (high << 8) | i128::from(*low)))
}
