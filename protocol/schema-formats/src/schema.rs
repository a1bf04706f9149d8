//! A compiled schema of any format.
//!
//! Reading takes up to 50,000 Protobuf messages and enums, and editions only from compiled files.
//! If two references have the same name, the first counts, as in Confluent's Java client.
//!
//! - A Protobuf value names its type by Confluent's indexes or by Apicurio's name. It needs neither
//!   if its file has one message.
//! - A whole key or value of Avro's type `bytes` has no length, as Confluent writes it. Apicurio
//!   writes a length. A decimal is read with a length only if it would otherwise exceed its
//!   precision. If both readings are valid, Confluent's is shown and searched; a warning, the
//!   console and `value_schema.other_reading` name Apicurio's.

use crate::avro::AvroSchema;
use crate::compiler::on_compiler_thread;
use crate::framing::check_payload_size;
use crate::json;
use crate::output::{Annotations, Form, JsonWriter};
use crate::protobuf::ProtobufSchema;
use crate::source::{SchemaFormat, SchemaWithReferences};

pub enum Schema {
    Avro(AvroSchema),
    Protobuf(ProtobufSchema),
    /// The payload is JSON already, and is not validated against the schema.
    Json {
        title: Option<String>,
        properties: Vec<String>,
    },
}

impl Schema {
    pub async fn compile(source: SchemaWithReferences) -> Result<Self, String> {
        on_compiler_thread(move || Self::new(&source)).await?
    }

    /// Needs the stack of [`on_compiler_thread`].
    pub fn new(source: &SchemaWithReferences) -> Result<Self, String> {
        match source.format {
            SchemaFormat::Avro => AvroSchema::compile(source).map(Self::Avro),
            SchemaFormat::Protobuf => ProtobufSchema::compile(source).map(Self::Protobuf),
            SchemaFormat::Json => Ok(Self::Json {
                title: json::title(&source.text),
                properties: json::properties(&source.text),
            }),
        }
    }

    pub const fn format(&self) -> SchemaFormat {
        match self {
            Self::Avro(_) => SchemaFormat::Avro,
            Self::Protobuf(_) => SchemaFormat::Protobuf,
            Self::Json { .. } => SchemaFormat::Json,
        }
    }

    /// Top-level fields that a decoded value of this type may lack. An Avro record has all its
    /// fields.
    pub fn declared_fields(&self, type_name: Option<&str>) -> Vec<String> {
        match self {
            Self::Avro(_) => Vec::new(),
            Self::Protobuf(schema) => schema.fields_of(type_name.unwrap_or_default()),
            Self::Json { properties, .. } => properties.clone(),
        }
    }

    /// The payload as one line of plain JSON.
    pub fn decode(&self, payload: &[u8]) -> Result<(String, Annotations), String> {
        self.decode_as(Form::Plain, payload)
    }

    pub fn decode_as(&self, form: Form, payload: &[u8]) -> Result<(String, Annotations), String> {
        let mut output = JsonWriter::for_payload(payload, form);
        match self {
            Self::Json { title, .. } => {
                let annotations =
                    Annotations { type_name: title.clone(), ..Annotations::default() };
                return Ok((json::one_line(payload)?, annotations));
            }
            _ if let Err(error) = check_payload_size(payload) => return Err(error),
            Self::Avro(schema) => schema.decode(payload, &mut output)?,
            Self::Protobuf(schema) => schema.decode(payload, &mut output)?,
        }
        Ok(output.finish())
    }
}
