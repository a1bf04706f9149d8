//! The typed columns that a schema gives to its values, and the reading of a payload into them.
//!
//! | schema | column |
//! |---|---|
//! | a record, an array, a map | a struct, a list, a map with strings as keys |
//! | a union of `null` and one type | that type |
//! | other unions, recursion, empty records, anything below 20 levels | JSON text |
//!
//! Avro's values go from their tokens to the columns. The values of Protobuf and JSON Schema go
//! through their JSON.

mod filler;

pub(crate) use self::filler::Filler;
pub use self::filler::{ColumnSink, ColumnValue};
use crate::avro::AvroSchema;
use crate::framing::check_payload_size;
use crate::json_schema::JsonSchema;
use crate::output::{Form, JsonWriter};
use crate::protobuf::ProtobufSchema;
use crate::source::{SchemaFormat, SchemaWithReferences};

/// The most columns of a tree, at all levels together.
pub const COLUMNS_MAX: usize = 2000;

/// The most nested structs, lists and maps. A table describes its columns in JSON, whose readers
/// limit the depth.
const DEPTH_MAX: usize = 20;

/// A column, with the columns in it. Any value may be null.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnTree {
    /// The number under which a [`ColumnSink`] gets the values. The sink's owner sets it.
    pub index: usize,
    pub kind: ColumnType,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnType {
    Scalar(ScalarType),
    /// Has at least one field.
    Struct(Vec<(String, ColumnTree)>),
    List(Box<ColumnTree>),
    /// The keys and the values.
    Map(Box<[ColumnTree; 2]>),
}

/// A sink gets all times in microseconds. `unit_micros` is the unit that the payload has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScalarType {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    /// Has at most 38 digits.
    Decimal {
        precision: u32,
        scale: u32,
    },
    String,
    /// The name of an enum's value, or its number if it has no name.
    Symbol,
    Json,
    Bytes,
    /// The days since 1970.
    Date,
    TimeOfDay {
        unit_micros: u32,
    },
    Timestamp {
        unit_micros: u32,
    },
    /// Has no time zone.
    LocalTimestamp {
        unit_micros: u32,
    },
}

/// A compiled schema that reads values into columns.
pub struct ColumnSchema(Compiled);

enum Compiled {
    Avro(AvroSchema),
    Protobuf(ProtobufSchema),
    /// Values are not validated, so the columns are all that is needed of the schema.
    Json(ColumnTree),
}

impl ColumnSchema {
    /// Needs the stack of [`on_compiler_thread`](crate::on_compiler_thread).
    pub fn new(source: &SchemaWithReferences) -> Result<Self, String> {
        Ok(Self(match source.format {
            SchemaFormat::Avro => Compiled::Avro(AvroSchema::compile(source)?),
            SchemaFormat::Protobuf => Compiled::Protobuf(ProtobufSchema::compile(source)?),
            SchemaFormat::Json => Compiled::Json(JsonSchema::compile(source)?.column_tree()?),
        }))
    }

    /// The name of a payload's Protobuf message. It is empty for the other formats, whose schemas
    /// have one type.
    pub fn type_name(&self, payload: &[u8]) -> Result<&str, String> {
        match &self.0 {
            Compiled::Protobuf(schema) => schema.message_name(payload),
            Compiled::Avro(_) | Compiled::Json(_) => Ok(""),
        }
    }

    /// The columns of the payloads with this [type](Self::type_name).
    pub fn tree(&self, type_name: &str) -> Result<ColumnTree, String> {
        match &self.0 {
            Compiled::Avro(schema) => schema.column_tree(),
            Compiled::Protobuf(schema) => schema.column_tree(type_name),
            Compiled::Json(tree) => Ok(tree.clone()),
        }
    }

    /// Passes the parts of a payload to the sink. `tree` must be that of the payload's type.
    ///
    /// If the columns lack a part of the value, the result says which and why. After an error, the
    /// sink may have received some parts.
    pub fn read(
        &self,
        tree: &ColumnTree,
        payload: &[u8],
        sink: &mut impl ColumnSink,
    ) -> Result<Option<String>, String> {
        check_payload_size(payload)?;
        let mut filler = Filler::new(tree, sink);
        match &self.0 {
            Compiled::Avro(schema) => schema.fill(tree, payload, &mut filler)?,
            Compiled::Protobuf(schema) => {
                let mut output = JsonWriter::for_payload(payload, Form::Plain);
                schema.decode(payload, &mut output)?;
                let (json, annotations) = output.finish();
                filler.document(json.as_bytes())?;
                if let Some(path) = annotations.raw_fields.first() {
                    return Ok(Some(format!("at {path}: the field does not fit the schema")));
                }
            }
            Compiled::Json(_) => filler.document(payload)?,
        }
        Ok(filler.into_loss())
    }
}

/// Limits the size and the depth of a tree, and ends recursion. A `K` identifies a schema's type.
pub(crate) struct TreeLimits<K> {
    /// The types around the current column.
    ancestors: Vec<K>,
    columns: usize,
}

impl<K: PartialEq> TreeLimits<K> {
    pub(crate) const fn new() -> Self {
        Self { ancestors: Vec::new(), columns: 0 }
    }

    pub(crate) fn scalar(&mut self, scalar: ScalarType) -> Result<ColumnTree, String> {
        self.column(ColumnType::Scalar(scalar))
    }

    /// The struct, list or map that `build` returns, or else JSON text.
    pub(crate) fn nested(
        &mut self,
        identity: K,
        build: impl FnOnce(&mut Self) -> Result<ColumnType, String>,
    ) -> Result<ColumnTree, String> {
        if self.ancestors.len() == DEPTH_MAX || self.ancestors.contains(&identity) {
            return self.scalar(ScalarType::Json);
        }
        self.ancestors.push(identity);
        let kind = build(self)?;
        self.ancestors.pop();
        match kind {
            ColumnType::Struct(fields) if fields.is_empty() => self.scalar(ScalarType::Json),
            kind => self.column(kind),
        }
    }

    pub(crate) fn map_of(&mut self, values: ColumnTree) -> Result<ColumnType, String> {
        Ok(ColumnType::Map(Box::new([self.scalar(ScalarType::String)?, values])))
    }

    fn column(&mut self, kind: ColumnType) -> Result<ColumnTree, String> {
        if self.columns == COLUMNS_MAX {
            return Err(format!("the schema needs more than {COLUMNS_MAX} columns"));
        }
        self.columns += 1;
        Ok(ColumnTree { index: 0, kind })
    }
}
