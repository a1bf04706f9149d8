//! A schema that has passed the checks of a registration.

use std::fmt;

use sha2::{Digest as _, Sha256};

use crate::avro::AvroSchema;
use crate::finding::Finding;
use crate::json;
use crate::json_schema::JsonSchema;
use crate::protobuf::LinkedSchema;
use crate::source::{SchemaFormat, Source};
use crate::value::Json;

/// Two spellings of a schema have the same identity. It may differ between releases, so it must
/// not be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Identity([u8; 32]);

pub struct Definition {
    identity: Identity,
    text: String,
    model: Model,
}

enum Model {
    Avro(AvroSchema),
    Protobuf(LinkedSchema),
    Json(JsonSchema),
}

impl Definition {
    /// Needs the stack of [`on_compiler_thread`](crate::on_compiler_thread).
    pub fn parse(source: &Source) -> Result<Self, String> {
        source.check_size()?;
        if source.text.trim().is_empty() {
            return Err("the schema is empty".to_owned());
        }
        let (model, canonical, text) = match source.format {
            SchemaFormat::Avro => {
                let (schema, text) = (AvroSchema::compile(source)?, json::standard(&source.text)?);
                let canonical = schema.canonical(&text)?;
                (Model::Avro(schema), canonical, json::compact(&text))
            }
            SchemaFormat::Protobuf => {
                let (schema, printed) = LinkedSchema::compile(source)?;
                let text = if schema.was_descriptor { &printed } else { &source.text }.clone();
                (Model::Protobuf(schema), printed, text)
            }
            SchemaFormat::Json => {
                let canonical = Json::parse_schema(&source.text)?.canonical();
                (Model::Json(JsonSchema::compile(source)?), canonical, json::compact(&source.text))
            }
        };
        let hash = Sha256::new().chain_update(source.format.name()).chain_update(canonical);
        Ok(Self { identity: Identity(hash.finalize().into()), text, model })
    }

    pub const fn format(&self) -> SchemaFormat {
        match self.model {
            Model::Avro(_) => SchemaFormat::Avro,
            Model::Protobuf(_) => SchemaFormat::Protobuf,
            Model::Json(_) => SchemaFormat::Json,
        }
    }

    /// Covers the format and the schema's own text, but not the texts that the schema refers to.
    pub const fn identity(&self) -> Identity {
        self.identity
    }

    /// The text that a registry stores and serves.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The descriptor of a Protobuf schema, in Base64.
    pub fn serialized(&self) -> Option<&str> {
        if let Model::Protobuf(schema) = &self.model { Some(&schema.serialized) } else { None }
    }

    /// The first reasons why a reader with this schema may fail on the records of a writer. The
    /// schemas are compatible if there is no reason.
    ///
    /// Needs the stack of [`on_compiler_thread`](crate::on_compiler_thread).
    pub fn check_reading(&self, writer: &Self) -> Vec<Finding> {
        match (&self.model, &writer.model) {
            (Model::Avro(reader), Model::Avro(writer)) => reader.check_reading(writer),
            (Model::Protobuf(reader), Model::Protobuf(writer)) => reader.check_reading(writer),
            (Model::Json(reader), Model::Json(writer)) => reader.check_reading(writer),
            _ => {
                let (reader, writer) = (self.format(), writer.format());
                let reason = format!("the reader's format is {reader}, and the writer's {writer}");
                vec![Finding::incompatible(".", reason)]
            }
        }
    }
}

impl fmt::Debug for Definition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Definition").field(&self.format()).field(&self.text).finish()
    }
}
