//! Turns the JSON that a [`Schema`](crate::Schema) prints back into a key or value.

use std::fmt;

use crate::avro::AvroEncoder;
use crate::budget::Budget;
use crate::compiler::on_compiler_thread;
use crate::framing::{self, PAYLOAD_BYTES_MAX, SchemaId};
use crate::json_schema::JsonSchema;
use crate::protobuf::ProtobufEncoder;
use crate::source::{SchemaFormat, Source};
use crate::value::Json;

/// The JSON of a payload is larger than the payload, by its names and by Base64.
const JSON_BYTES_MAX: usize = 4 * PAYLOAD_BYTES_MAX;

pub struct Encoder(Format);

enum Format {
    Avro(AvroEncoder),
    Protobuf(ProtobufEncoder),
    Json(JsonSchema),
}

impl Encoder {
    /// Runs [`Self::new`] on the compiler's thread.
    pub async fn compile(source: Source, message: Option<String>) -> Result<Self, String> {
        on_compiler_thread(move || Self::new(&source, message.as_deref())).await?
    }

    /// `message` is the full or the short name of a Protobuf message, or of a record in an Avro
    /// schema that is a union. The defaults are the first message, and the first branch that fits.
    ///
    /// Needs the stack of [`on_compiler_thread`].
    pub fn new(source: &Source, message: Option<&str>) -> Result<Self, String> {
        source.check_size()?;
        Ok(Self(match source.format {
            SchemaFormat::Avro => Format::Avro(AvroEncoder::compile(source, message)?),
            SchemaFormat::Protobuf => Format::Protobuf(ProtobufEncoder::compile(source, message)?),
            SchemaFormat::Json if message.is_some() => {
                return Err("a JSON Schema has no message types to choose from".to_owned());
            }
            SchemaFormat::Json => Format::Json(JsonSchema::compile(source)?),
        }))
    }

    /// The value in Confluent's framing. An error names the field that does not fit.
    pub fn encode(&self, id: SchemaId, json: &[u8]) -> Result<Vec<u8>, String> {
        if json.len() > JSON_BYTES_MAX {
            return Err(format!(
                "{} bytes of JSON exceed the limit of {JSON_BYTES_MAX}",
                json.len()
            ));
        }
        let text = str::from_utf8(json).map_err(|error| format!("expected JSON: {error}"))?;
        let (value, mut budget) = (Json::parse_value(text)?, Budget::for_value(json.len()));
        let payload = match &self.0 {
            Format::Avro(encoder) => encoder.encode(&value, &mut budget)?,
            Format::Protobuf(encoder) => encoder.encode(&value)?,
            Format::Json(schema) => {
                schema.validate(&value, &mut budget)?;
                return Ok(framing::join(id, json.trim_ascii()));
            }
        };
        if payload.len() > PAYLOAD_BYTES_MAX {
            return Err(format!("{} bytes exceed the limit of {PAYLOAD_BYTES_MAX}", payload.len()));
        }
        Ok(framing::join(id, &payload))
    }
}

impl fmt::Debug for Encoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Encoder").finish_non_exhaustive()
    }
}
