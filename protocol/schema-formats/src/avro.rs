//! Avro: payloads as JSON and back, and the identity and compatibility of schemas.
//!
//! Avro's own JSON encoding wraps each union in an object, and hides decimals in bytes. Here a
//! union is its value and a decimal is a number, so that the path of a field is as a user expects
//! it.
//!
//! Avro's Rust library is not used, because it refuses schemas that registries hold, and gives up a
//! whole record for one odd field. The tests compare this reader with that library's writer.

mod binary;
mod canonical;
mod column_tree;
mod columns;
mod compatibility;
mod edit;
mod encoder;
mod example;
mod layout;
mod logical;
mod printer;
mod reader;
mod resolution;
mod strict;
mod token;
mod writer;

use self::binary::AvroInput;
use self::column_tree::AvroFiller;
pub(crate) use self::encoder::AvroEncoder;
use self::layout::{AvroLayout, Type};
use self::logical::Logical;
use self::printer::AvroStyle;
use self::reader::AvroReader;
use crate::column_filler::{ColumnSink, Filler};
use crate::column_tree::{ColumnTree, TreeLimits};
use crate::finding::Incompatibility;
use crate::output::JsonWriter;
use crate::source::SchemaWithReferences;
use crate::value::Json;

pub struct AvroSchema(AvroLayout);

impl AvroSchema {
    pub(crate) fn compile(source: &SchemaWithReferences) -> Result<Self, String> {
        AvroLayout::parse(source).map(Self)
    }

    pub(crate) fn decode(&self, payload: &[u8], output: &mut JsonWriter) -> Result<(), String> {
        let Self(layout) = self;
        if let Type::Bytes(logical) = layout[layout.root] {
            let (bytes, other) = whole_bytes(logical, payload);
            output.note_other_reading(other.and_then(|bytes| logical.json(bytes)));
            return logical.write(bytes, output);
        }
        let mut reader = AvroReader { layout, input: AvroInput(payload), output };
        reader.value(layout.root)?;
        reader.input.check_end()
    }

    pub(crate) fn column_tree(&self) -> Result<ColumnTree, String> {
        column_tree::tree(&self.0, self.0.root, &mut TreeLimits::new())
    }

    pub(crate) fn fill(
        &self,
        tree: &ColumnTree,
        payload: &[u8],
        filler: &mut Filler<'_, impl ColumnSink>,
    ) -> Result<(), String> {
        let Self(layout) = self;
        let mut reader = AvroFiller { layout, input: AvroInput(payload), filler };
        if let Type::Bytes(logical) = layout[layout.root] {
            return reader.bytes(logical, whole_bytes(logical, payload).0, tree);
        }
        reader.value(layout.root, tree)?;
        reader.input.check_end()
    }

    /// The payload that this schema has for a payload of `writer`.
    pub(crate) fn resolve(&self, writer: &Self, payload: &[u8]) -> Result<Vec<u8>, String> {
        resolution::resolve(&self.0, &writer.0, payload)
    }

    /// Checks the rules that reading ignores, and returns the same text for all spellings.
    pub(crate) fn canonical(&self, text: &str) -> Result<String, String> {
        canonical::of(&self.0, text)
    }

    /// The source must be that of this schema, also for [`Self::resolved`].
    pub(crate) fn normalized(&self, source: &SchemaWithReferences) -> Result<String, String> {
        printer::print(&self.0, source, AvroStyle::Normalized)
    }

    pub(crate) fn resolved(&self, source: &SchemaWithReferences) -> Result<String, String> {
        printer::print(&self.0, source, AvroStyle::Resolved)
    }

    pub(crate) fn check_shape(text: &str) -> Result<(), String> {
        Ok(strict::check_shape(&Json::parse_schema(text)?)?)
    }

    pub(crate) fn validate(&self) -> Result<(), String> {
        strict::validate(&self.0)
    }

    pub(crate) fn field_names(&self) -> Vec<String> {
        let Type::Record(record) = &self.0[self.0.root] else { return Vec::new() };
        record.fields.iter().map(|field| field.name.clone()).collect()
    }

    pub(crate) fn check_reading(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::check(&self.0, &writer.0)
    }
}

/// If a whole key or value has the type `bytes`, Confluent's serializers leave out its length, and
/// Apicurio's write it. Nothing marks the form, so a length is assumed only if the value is invalid
/// without it. If both readings are valid, Apicurio's is the second result.
fn whole_bytes(logical: Logical, payload: &[u8]) -> (&[u8], Option<&[u8]>) {
    let mut input = AvroInput(payload);
    match input.bytes().ok().filter(|bytes| input.0.is_empty() && logical.admits(bytes)) {
        Some(bytes) if !logical.admits(payload) => (bytes, None),
        inner => (payload, inner),
    }
}
