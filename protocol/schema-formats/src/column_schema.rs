//! A compiled schema of any format that reads values into columns.
//!
//! Avro's values go from their tokens to the columns. The values of Protobuf and JSON Schema go
//! through their JSON.

use crate::avro::AvroSchema;
use crate::column_filler::{ColumnSink, Filler};
use crate::column_tree::ColumnTree;
use crate::framing::check_payload_size;
use crate::json_schema::JsonSchema;
use crate::output::{Form, JsonWriter};
use crate::protobuf::ProtobufSchema;
use crate::source::{SchemaFormat, SchemaWithReferences};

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
