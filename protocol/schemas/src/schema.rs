//! A compiled schema of any format.

use std::thread;

use tokio::sync::oneshot;

use crate::avro::AvroSchema;
use crate::error::cause;
use crate::json;
use crate::output::{Annotations, Output};
use crate::protobuf::ProtobufSchema;
use crate::source::{SchemaFormat, Source};

/// Bounds the time for one key or value, during which its thread does nothing else.
const PAYLOAD_BYTES_MAX: usize = 1024 * 1024;

/// The parsers recurse through nested types and references. Only the used pages take memory.
const COMPILER_STACK_BYTES: usize = 256 * 1024 * 1024;

pub enum Schema {
    Avro(AvroSchema),
    Protobuf(ProtobufSchema),
    /// The payload is JSON already, and is not validated against the schema.
    Json {
        title: Option<String>,
    },
}

impl Schema {
    /// Compiles on a thread of its own, so that a large schema does not delay other tasks.
    pub async fn compile(source: Source) -> Result<Self, String> {
        let (sender, receiver) = oneshot::channel();
        let compile = move || {
            let _ = sender.send(match source.format {
                SchemaFormat::Avro => AvroSchema::compile(&source).map(Self::Avro),
                SchemaFormat::Protobuf => ProtobufSchema::compile(&source).map(Self::Protobuf),
                SchemaFormat::Json => Ok(Self::Json { title: json::title(&source.text) }),
            });
        };
        let compiler = thread::Builder::new().name("schema".to_owned());
        compiler.stack_size(COMPILER_STACK_BYTES).spawn(compile).map_err(cause)?;
        receiver.await.map_err(|_| "its parser has failed".to_owned())?
    }

    pub const fn format(&self) -> SchemaFormat {
        match self {
            Self::Avro(_) => SchemaFormat::Avro,
            Self::Protobuf(_) => SchemaFormat::Protobuf,
            Self::Json { .. } => SchemaFormat::Json,
        }
    }

    /// The payload as one line of JSON.
    pub fn decode(&self, payload: &[u8]) -> Result<(String, Annotations), String> {
        let mut output = Output::for_payload(payload);
        match self {
            Self::Json { title } => {
                let annotations =
                    Annotations { type_name: title.clone(), ..Annotations::default() };
                return Ok((json::one_line(payload)?, annotations));
            }
            _ if payload.len() > PAYLOAD_BYTES_MAX => {
                let bytes = payload.len();
                return Err(format!("{bytes} bytes exceed the limit of {PAYLOAD_BYTES_MAX}"));
            }
            Self::Avro(schema) => schema.decode(payload, &mut output)?,
            Self::Protobuf(schema) => schema.decode(payload, &mut output)?,
        }
        Ok(output.finish())
    }
}
