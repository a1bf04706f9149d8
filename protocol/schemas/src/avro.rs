//! Avro: payloads as JSON and back, and the identity and compatibility of schemas.
//!
//! Avro's own JSON encoding wraps each union in an object, and hides decimals in bytes. Here a union
//! is its value and a decimal is a number, so that the path of a field is as a user expects it.
//!
//! Avro's Rust library is not used, because it refuses schemas that registries hold, and gives up a
//! whole record for one odd field. The tests compare this reader with that library's writer.

mod binary;
mod canonical;
mod compatibility;
mod layout;
mod logical;
mod reader;
mod writer;

use self::binary::Input;
use self::layout::{Layout, Type};
use self::logical::Logical;
use self::reader::Reader;
use self::writer::Writer;
use crate::budget::Budget;
use crate::error::{list, short};
use crate::finding::Finding;
use crate::output::Output;
use crate::source::Source;
use crate::value::Json;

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

    /// Checks the rules that reading ignores, and returns the same text for all spellings.
    pub(crate) fn canonical(&self, text: &str) -> Result<String, String> {
        canonical::of(&self.0, text)
    }

    pub(crate) fn check_reading(&self, writer: &Self) -> Vec<Finding> {
        compatibility::check(&self.0, &writer.0)
    }
}

pub(crate) struct AvroEncoder {
    layout: Layout,
    /// The chosen branch, if the schema is a union.
    branch: Option<usize>,
}

impl AvroEncoder {
    pub(crate) fn compile(source: &Source, record: Option<&str>) -> Result<Self, String> {
        let layout = Layout::parse(source)?;
        let Some(wanted) = record else { return Ok(Self { layout, branch: None }) };
        let (is_union, choices) = match &layout[layout.root] {
            Type::Union(branches) => (true, branches.to_vec()),
            _ => (false, vec![layout.root]),
        };
        let Some(branch) = layout.find_branch(&choices, wanted) else {
            let names = list(choices.iter().map(|choice| layout[*choice].name()));
            return Err(format!(
                "the name {} does not identify a type of the schema; choose from {names}",
                short(wanted)
            ));
        };
        Ok(Self { layout, branch: is_union.then_some(branch) })
    }

    pub(crate) fn encode(&self, value: &Json, budget: &mut Budget) -> Result<Vec<u8>, String> {
        let layout = &self.layout;
        let mut writer = Writer::new(layout, budget);
        let written = match (&layout[layout.root], self.branch) {
            (Type::Bytes(logical), _) => return Ok(logical.bytes(value, None)?),
            (Type::Union(branches), Some(index)) => writer.branch(branches, index, value),
            _ => writer.value(layout.root, value),
        };
        let bytes = writer.finish();
        if budget.is_exhausted() {
            return Err(
                "the value takes too many steps; name the branches of its unions".to_owned()
            );
        }
        written?;
        Ok(bytes)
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
