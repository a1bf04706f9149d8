//! Passes the parts of one value to a sink, and notes the first part that its column cannot hold.

use bigdecimal::BigDecimal;
use prost_types::Timestamp;

use crate::column_tree::{ColumnTree, ColumnType, ScalarType};
use crate::error::{PathSegment, cause, path, short};
use crate::json;
use crate::value::Json;

/// A `double` keeps every number with the first count of digits, and needs the second to print.
const DOUBLE_DIGITS_KEPT: usize = 15;
const DOUBLE_DIGITS_PRINTED: usize = 17;

/// One value of a column.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ColumnValue<'a> {
    Null,
    /// The start of a struct, a list or a map. Its parts follow, and a key precedes its value.
    Nested,
    Boolean(bool),
    /// Also a date or a time.
    Integer(i64),
    Float(f64),
    /// The digits, without the decimal point.
    Decimal(i128),
    Text(&'a str),
    Bytes(&'a [u8]),
}

/// Receives the values of columns, each within the range of its column's type.
pub trait ColumnSink {
    /// A field of a struct that gets no value is null.
    ///
    /// A few bytes can announce billions of items, so the sink must fail when it has too many.
    fn put(&mut self, index: usize, value: ColumnValue<'_>) -> Result<(), String>;
}

pub(crate) struct Filler<'a, S> {
    root: &'a ColumnTree,
    sink: &'a mut S,
    loss: Option<String>,
}

impl<'a, S: ColumnSink> Filler<'a, S> {
    pub(crate) const fn new(root: &'a ColumnTree, sink: &'a mut S) -> Self {
        Self { root, sink, loss: None }
    }

    pub(crate) fn into_loss(self) -> Option<String> {
        self.loss
    }

    #[inline]
    pub(crate) fn put(&mut self, column: &ColumnTree, value: ColumnValue) -> Result<(), String> {
        self.sink.put(column.index, value)
    }

    /// Puts a null in the place of a value that the column cannot hold.
    #[cold]
    pub(crate) fn leave_out(&mut self, column: &ColumnTree, reason: &str) -> Result<(), String> {
        self.note_loss(column, reason);
        self.put(column, ColumnValue::Null)
    }

    pub(crate) fn note_loss(&mut self, column: &ColumnTree, reason: &str) {
        self.loss.get_or_insert_with(|| {
            let segments = segments_to(column, self.root).unwrap_or_default();
            format!("at {}: {reason}", path(segments.iter().rev()))
        });
    }

    /// Reads a whole value that is JSON.
    pub(crate) fn document(&mut self, bytes: &[u8]) -> Result<(), String> {
        let text = str::from_utf8(bytes).map_err(|error| format!("expected JSON: {error}"))?;
        match Json::parse_value(text) {
            Ok(value) => self.json(self.root, &value),
            Err(error) => {
                let standard = json::standard(text).map_err(|_| cause(error))?;
                self.json(self.root, &Json::parse_value(&standard)?)
            }
        }
    }

    fn json(&mut self, column: &ColumnTree, value: &Json) -> Result<(), String> {
        match (&column.kind, value) {
            (_, Json::Null) => self.put(column, ColumnValue::Null),
            (ColumnType::Scalar(scalar), _) => self.json_scalar(column, *scalar, value),
            (ColumnType::Struct(fields), Json::Object(members)) => {
                self.put(column, ColumnValue::Nested)?;
                let mut filled = 0;
                for (name, field) in fields {
                    let Some(member) = members.get(name.as_str()) else { continue };
                    self.json(field, member)?;
                    filled += 1;
                }
                if filled < members.len()
                    && self.loss.is_none()
                    && let Some(name) =
                        members.keys().find(|name| fields.iter().all(|field| field.0 != **name))
                {
                    self.note_loss(column, &format!("the schema has no field {:?}", short(name)));
                }
                Ok(())
            }
            (ColumnType::List(element), Json::Array(items)) => {
                self.put(column, ColumnValue::Nested)?;
                items.iter().try_for_each(|item| self.json(element, item))
            }
            (ColumnType::Map(entry), Json::Object(members)) => {
                self.put(column, ColumnValue::Nested)?;
                members.iter().try_for_each(|(key, member)| {
                    self.put(&entry[0], ColumnValue::Text(key))?;
                    self.json(&entry[1], member)
                })
            }
            _ => self.leave_out_json(column, value),
        }
    }

    fn json_scalar(
        &mut self,
        column: &ColumnTree,
        scalar: ScalarType,
        value: &Json,
    ) -> Result<(), String> {
        let converted = match (scalar, value) {
            (ScalarType::Json, _) => return self.put(column, ColumnValue::Text(&value.sorted())),
            (ScalarType::Bytes, _) if let Ok(bytes) = value.base64() => {
                return self.put(column, ColumnValue::Bytes(&bytes));
            }
            (ScalarType::Boolean, Json::Bool(flag)) => Some(ColumnValue::Boolean(*flag)),
            (ScalarType::Int, _) => value.integer::<i32>().map(i64::from).map(ColumnValue::Integer),
            (ScalarType::Long, _) => value.integer().map(ColumnValue::Integer),
            // Only Protobuf's unsigned integers have this type.
            (ScalarType::Decimal { .. }, _) => value.integer().map(ColumnValue::Decimal),
            (ScalarType::Float, _) => value.float::<f32>().map(f64::from).map(ColumnValue::Float),
            (ScalarType::Double, _) => {
                let number = value.float::<f64>();
                if number.is_some_and(|number| is_rounded(value, number)) {
                    self.note_loss(column, &format!("a double rounds {}", value.describe()));
                }
                number.map(ColumnValue::Float)
            }
            (ScalarType::String | ScalarType::Symbol, Json::String(text))
            | (ScalarType::Symbol, Json::Number(text)) => Some(ColumnValue::Text(text)),
            (ScalarType::Timestamp { .. }, Json::String(text)) => {
                micros(text).map(ColumnValue::Integer)
            }
            _ => None,
        };
        match converted {
            Some(converted) => self.put(column, converted),
            None => self.leave_out_json(column, value),
        }
    }

    fn leave_out_json(&mut self, column: &ColumnTree, value: &Json) -> Result<(), String> {
        self.leave_out(column, &format!("{} does not fit the column's type", value.describe()))
    }
}

/// The way from `outer` to `column`, with the innermost segment first.
fn segments_to<'a>(column: &ColumnTree, outer: &'a ColumnTree) -> Option<Vec<PathSegment<'a>>> {
    let through = |inner, segment| {
        let mut segments = segments_to(column, inner)?;
        segments.push(segment);
        Some(segments)
    };
    match &outer.kind {
        _ if std::ptr::eq(column, outer) => Some(Vec::new()),
        ColumnType::Scalar(_) => None,
        ColumnType::Struct(fields) => {
            fields.iter().find_map(|(name, field)| through(field, PathSegment::Member(name.into())))
        }
        ColumnType::List(element) => through(element, PathSegment::EachItem),
        ColumnType::Map(entry) => {
            entry.iter().find_map(|part| through(part, PathSegment::EachMember))
        }
    }
}

fn micros(timestamp: &str) -> Option<i64> {
    let Timestamp { seconds, nanos } = timestamp.parse().ok()?;
    seconds.checked_mul(1_000_000)?.checked_add((nanos / 1000).into())
}

/// Whether the nearest `double` loses digits of a number. A fraction that a program may have
/// printed from a `double` loses none.
fn is_rounded(value: &Json, nearest: f64) -> bool {
    let Json::Number(text) = value else { return false };
    let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
    let digits = mantissa.trim_matches(['-', '0', '.']).bytes().filter(u8::is_ascii_digit).count();
    if nearest == 0.0 {
        return digits > 0;
    }
    let is_fraction = text.contains(['.', 'e', 'E']);
    let digits_max = if is_fraction { DOUBLE_DIGITS_PRINTED } else { DOUBLE_DIGITS_KEPT };
    digits > digits_max && BigDecimal::try_from(nearest).ok() != value.decimal().ok()
}
