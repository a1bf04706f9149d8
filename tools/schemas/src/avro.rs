//! Avro payloads as JSON.
//!
//! Avro's own JSON encoding wraps each union in an object, and hides decimals in bytes. Here a union
//! is its value and a decimal is a number, so that the path of a field is as a user expects it.

use std::io::{self, Write};

use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{NamesRef, ResolvedSchema};
use apache_avro::types::Value;
use apache_avro::{AvroResult, BigDecimal, Schema, util};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;

use crate::error::cause;
use crate::output::{DEPTH_MAX, Output};
use crate::source::Source;

/// The memory for the tree of one payload. A few bytes can announce billions of nulls.
const TREE_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The time for printing a decimal grows with the square of its length.
const DECIMAL_BITS_MAX: u64 = 4096;

/// A decimal with a larger scale is written with an exponent.
const SCALE_PLAIN_MAX: usize = 100;

pub(crate) struct AvroSchema {
    root: Schema,
    imports: Vec<Schema>,
}

impl AvroSchema {
    pub(crate) fn compile(source: &Source) -> Result<Self, String> {
        // The library keeps these limits for the whole process.
        util::max_allocation_bytes(TREE_BYTES_MAX);
        util::max_decode_recursion_depth(DEPTH_MAX);
        let imports = source.imports.iter().map(|import| &import.text);
        let (root, imports) = Schema::parse_str_with_list(&source.text, imports).map_err(cause)?;
        let schema = Self { root, imports };
        schema.resolve().map_err(cause)?;
        Ok(schema)
    }

    fn resolve(&self) -> AvroResult<ResolvedSchema<'_>> {
        ResolvedSchema::new_with_schemata(self.imports.iter().chain([&self.root]).collect())
    }

    pub(crate) fn decode(&self, mut payload: &[u8], output: &mut Output) -> Result<(), String> {
        let resolved = self.resolve().map_err(cause)?;
        let mut writer = Writer { names: resolved.get_names(), output };
        if matches!(self.root, Schema::Bytes) {
            // For this schema alone, Confluent's serializers leave out the length.
            return writer.scalar(&STANDARD.encode(payload)).map_err(cause);
        }
        let reader =
            GenericDatumReader::builder(&self.root).resolved_writer_schemata(resolved.clone());
        let value = reader.build().and_then(|it| it.read_value(&mut payload)).map_err(cause)?;
        if !payload.is_empty() {
            return Err(format!("{} bytes follow the end of the Avro value", payload.len()));
        }
        writer.value(&value, &self.root).map_err(cause)
    }
}

/// Walks a value together with its schema, because only the schema has the scale of a decimal.
struct Writer<'a> {
    names: &'a NamesRef<'a>,
    output: &'a mut Output,
}

impl Writer<'_> {
    fn value(&mut self, value: &Value, schema: &Schema) -> io::Result<()> {
        let mismatch = || io::Error::other("a value does not match its type");
        match (value, schema) {
            (_, Schema::Ref { name }) => {
                let named: &Schema = self.names.get(name).copied().ok_or_else(mismatch)?;
                self.value(value, named)
            }
            (Value::Union(index, value), Schema::Union(union)) => {
                self.value(value, union.variants().get(*index as usize).ok_or_else(mismatch)?)
            }
            (Value::Array(items), Schema::Array(array)) => self.array(items, &array.items),
            (Value::Map(entries), Schema::Map(map)) => {
                let mut entries: Vec<_> = entries.iter().collect();
                entries.sort_unstable_by_key(|(name, _)| *name);
                self.object(entries.into_iter().map(|(name, value)| (name, value, &*map.types)))
            }
            (Value::Record(values), Schema::Record(record)) => {
                let fields = values.iter().zip(&record.fields);
                self.object(fields.map(|((name, value), field)| (name, value, &field.schema)))
            }
            (Value::Decimal(decimal), Schema::Decimal(schema)) => {
                let scale = i64::try_from(schema.scale).map_err(io::Error::other)?;
                self.decimal(&BigDecimal::new(decimal.clone().into(), scale))
            }
            _ => self.leaf(value).ok_or_else(mismatch)?,
        }
    }

    /// Writes a value that needs no schema; returns `None` for other values.
    fn leaf(&mut self, value: &Value) -> Option<io::Result<()>> {
        Some(match value {
            Value::Null => self.scalar(&()),
            Value::Boolean(value) => self.scalar(value),
            Value::Int(number) | Value::Date(number) | Value::TimeMillis(number) => {
                self.scalar(number)
            }
            Value::Long(number)
            | Value::TimeMicros(number)
            | Value::TimestampMillis(number)
            | Value::TimestampMicros(number)
            | Value::TimestampNanos(number)
            | Value::LocalTimestampMillis(number)
            | Value::LocalTimestampMicros(number)
            | Value::LocalTimestampNanos(number) => self.scalar(number),
            Value::Float(number) if number.is_finite() => self.scalar(number),
            Value::Double(number) if number.is_finite() => self.scalar(number),
            Value::Float(number) => self.scalar(&non_finite(f64::from(*number))),
            Value::Double(number) => self.scalar(&non_finite(*number)),
            Value::BigDecimal(decimal) => self.decimal(decimal),
            Value::String(text) | Value::Enum(_, text) => self.scalar(text),
            Value::Bytes(bytes) | Value::Fixed(_, bytes) => self.scalar(&STANDARD.encode(bytes)),
            Value::Uuid(uuid) => self.scalar(&uuid.to_string()),
            Value::Duration(duration) => write!(
                self.output,
                r#"{{"months":{},"days":{},"milliseconds":{}}}"#,
                u32::from(duration.months()),
                u32::from(duration.days()),
                u32::from(duration.millis()),
            ),
            _ => return None,
        })
    }

    fn scalar(&mut self, value: &impl Serialize) -> io::Result<()> {
        Ok(serde_json::to_writer(&mut *self.output, value)?)
    }

    fn array(&mut self, items: &[Value], schema: &Schema) -> io::Result<()> {
        self.output.write_all(b"[")?;
        for (index, item) in items.iter().enumerate() {
            self.separate(index)?;
            self.value(item, schema)?;
        }
        self.output.write_all(b"]")
    }

    fn object<'v>(
        &mut self,
        members: impl Iterator<Item = (&'v String, &'v Value, &'v Schema)>,
    ) -> io::Result<()> {
        self.output.write_all(b"{")?;
        for (index, (name, value, schema)) in members.enumerate() {
            self.separate(index)?;
            self.scalar(name)?;
            self.output.write_all(b":")?;
            self.value(value, schema)?;
        }
        self.output.write_all(b"}")
    }

    fn separate(&mut self, index: usize) -> io::Result<()> {
        if index == 0 { Ok(()) } else { self.output.write_all(b",") }
    }

    fn decimal(&mut self, decimal: &BigDecimal) -> io::Result<()> {
        let (unscaled, scale) = decimal.as_bigint_and_exponent();
        if unscaled.bits() > DECIMAL_BITS_MAX {
            return Err(io::Error::other(format!("a decimal exceeds {DECIMAL_BITS_MAX} bits")));
        }
        if usize::try_from(scale).is_ok_and(|scale| scale <= SCALE_PLAIN_MAX) {
            self.output.write_all(decimal.to_plain_string().as_bytes())
        } else {
            write!(self.output, "{unscaled}e{}", -i128::from(scale))
        }
    }
}

/// JSON has no such numbers. These names are those of Protobuf's JSON.
fn non_finite(number: f64) -> &'static str {
    match (number.is_nan(), number.is_sign_positive()) {
        (true, _) => "NaN",
        (false, true) => "Infinity",
        (false, false) => "-Infinity",
    }
}
