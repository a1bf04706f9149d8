//! Avro payloads as JSON.
//!
//! Avro's own JSON encoding wraps each union in an object, and hides decimals in bytes. Here a union
//! is its value and a decimal is a number, so that the path of a field is as a user expects it.
//!
//! Avro's Rust library is not used, because it refuses schemas that registries hold, and gives up a
//! whole record for one odd field. The tests compare this reader with that library's writer.

mod binary;
mod layout;
mod logical;
mod reader;

use self::binary::Input;
use self::layout::{Layout, Type};
use self::logical::Logical;
use self::reader::Reader;
use crate::output::Output;
use crate::source::Source;

pub struct AvroSchema(Layout);

impl AvroSchema {
    pub(crate) fn compile(source: &Source) -> Result<Self, String> {
        Layout::parse(source).map(Self)
    }

    pub(crate) fn decode(&self, payload: &[u8], output: &mut Output) -> Result<(), String> {
        let Self(layout) = self;
        if let Type::Bytes(logical) = layout[layout.root] {
            return write_whole(logical, payload, output);
        }
        let mut reader = Reader { layout, input: Input(payload), output };
        reader.value(layout.root)?;
        match reader.input.0.len() {
            0 => Ok(()),
            rest => Err(format!("{rest} bytes follow the end of the Avro value")),
        }
    }
}

/// If a whole key or value has the type `bytes`, Confluent's serializers leave out its length, and
/// Apicurio's write it. Nothing marks the form, so the second counts only where the first cannot.
/// Where both can, the second is noted.
fn write_whole(logical: Logical, payload: &[u8], output: &mut Output) -> Result<(), String> {
    let mut input = Input(payload);
    let inner = input.bytes().ok().filter(|bytes| input.0.is_empty() && logical.admits(bytes));
    match inner {
        Some(bytes) if !logical.admits(payload) => logical.write(bytes, output),
        _ => {
            output.note_other_reading(inner.and_then(|bytes| logical.json(bytes)));
            logical.write(payload, output)
        }
    }
}
