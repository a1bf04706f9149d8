//! A compiled schema of any format.

use std::thread;

use serde::de::IgnoredAny;
use tokio::sync::oneshot;

use crate::avro::AvroSchema;
use crate::error::cause;
use crate::output::Output;
use crate::protobuf::ProtobufSchema;
use crate::source::{SchemaFormat, Source};

/// The libraries build a tree of the whole payload, which can be a few hundred times as large.
const PAYLOAD_BYTES_MAX: usize = 1024 * 1024;

/// The parsers recurse through nested types and references. Only the used pages take memory.
const COMPILER_STACK_BYTES: usize = 256 * 1024 * 1024;

pub(crate) enum Schema {
    Avro(Box<AvroSchema>),
    Protobuf(ProtobufSchema),
    /// The payload is JSON already, and is not validated against the schema.
    Json,
}

impl Schema {
    /// Compiles on a thread of its own, so that a large schema does not delay other tasks.
    pub(crate) async fn compile(source: Source) -> Result<Self, String> {
        let (sender, receiver) = oneshot::channel();
        let compile = move || {
            let _ = sender.send(match source.format {
                SchemaFormat::Avro => AvroSchema::compile(&source).map(Box::new).map(Self::Avro),
                SchemaFormat::Protobuf => ProtobufSchema::compile(&source).map(Self::Protobuf),
                SchemaFormat::Json => Ok(Self::Json),
            });
        };
        let compiler = thread::Builder::new().name("schema".to_owned());
        compiler.stack_size(COMPILER_STACK_BYTES).spawn(compile).map_err(cause)?;
        receiver.await.map_err(|_| "its parser has failed".to_owned())?
    }

    pub(crate) const fn format(&self) -> SchemaFormat {
        match self {
            Self::Avro(_) => SchemaFormat::Avro,
            Self::Protobuf(_) => SchemaFormat::Protobuf,
            Self::Json => SchemaFormat::Json,
        }
    }

    /// The payload as one line of JSON.
    pub(crate) fn decode(&self, payload: &[u8]) -> Result<String, String> {
        let mut output = Output::for_payload(payload);
        match self {
            Self::Json => return one_line(payload),
            _ if payload.len() > PAYLOAD_BYTES_MAX => {
                let bytes = payload.len();
                return Err(format!("{bytes} bytes exceed the limit of {PAYLOAD_BYTES_MAX}"));
            }
            Self::Avro(schema) => schema.decode(payload, &mut output)?,
            Self::Protobuf(schema) => schema.decode(payload, &mut output)?,
        }
        Ok(output.into_text())
    }
}

/// Checks the syntax, and keeps the text, so that no number is rounded.
fn one_line(payload: &[u8]) -> Result<String, String> {
    let text = str::from_utf8(payload).map_err(cause)?;
    serde_json::from_str::<IgnoredAny>(text).map_err(cause)?;
    // Inside of strings, these characters are escaped.
    Ok(text.replace(['\n', '\r', '\t'], ""))
}
