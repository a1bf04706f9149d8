//! Tests through the interface of the package. `scripts/schema-oracles` compares it with libraries.

mod avro;
mod cells;
mod cost;
mod documents;
mod examples;
mod forms;
mod framing;
mod hostile;
mod json_schema;
mod lenient_protobuf;
mod printed;
mod properties;
mod protobuf;
mod quantities;
mod reading;

use std::thread;

use crate::compiler::STACK_BYTES;
use crate::{
    Definition, Encoder, Import, Policy, Schema, SchemaFormat, SchemaId, SchemaWithReferences,
    split,
};

fn source(format: SchemaFormat, text: &str, imports: &[(&str, &str)]) -> SchemaWithReferences {
    let import =
        |(name, text): &(&str, &str)| Import { name: (*name).into(), text: (*text).into() };
    SchemaWithReferences {
        format,
        text: text.to_owned(),
        imports: imports.iter().map(import).collect(),
    }
}

fn parse(format: SchemaFormat, text: &str) -> Definition {
    Definition::parse(&source(format, text, &[])).unwrap_or_else(|error| panic!("{text}: {error}"))
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is missing in {text:?}");
}

#[track_caller]
fn assert_refused(format: SchemaFormat, text: &str, cause: &str) {
    assert_contains(&Definition::parse(&source(format, text, &[])).unwrap_err(), cause);
}

fn findings(reader: &Definition, writer: &Definition) -> String {
    reader
        .check_reading(writer, Policy::Strict)
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("\n")
}

/// An empty `finding` stands for compatible. Each schema must also be compatible with itself.
#[track_caller]
fn assert_check(format: SchemaFormat, reader: &str, writer: &str, finding: &str) {
    let [read, written] = [reader, writer].map(|text| parse(format, text));
    let found = findings(&read, &written);
    let is_expected = found.contains(finding) && found.is_empty() == finding.is_empty();
    assert!(is_expected, "reader {reader}\nwriter {writer}\nexpected {finding:?}, found {found:?}");
    for schema in [&read, &written] {
        assert_eq!(findings(schema, schema), "", "{schema:?}");
    }
}

/// The payload, without the framing.
fn encode(
    source: &SchemaWithReferences,
    message: Option<&str>,
    json: &str,
) -> Result<Vec<u8>, String> {
    let id = SchemaId::new(7).unwrap();
    let framed = Encoder::new(source, message)?.encode(id, json.as_bytes())?;
    let (found, payload) = split(&framed).unwrap();
    assert_eq!(found, id);
    Ok(payload.to_vec())
}

fn round_trip(source: &SchemaWithReferences, json: &str) -> Result<String, String> {
    Ok(Schema::new(source)?.decode(&encode(source, None, json)?)?.0)
}

fn with_stack<T: Send>(bytes: usize, job: impl FnOnce() -> T + Send) -> T {
    let builder = thread::Builder::new().stack_size(bytes);
    thread::scope(|scope| builder.spawn_scoped(scope, job).unwrap().join().unwrap())
}

fn with_compiler_stack<T: Send>(job: impl FnOnce() -> T + Send) -> T {
    with_stack(STACK_BYTES, job)
}
