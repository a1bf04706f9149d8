//! The allocations for a record do not grow with the number of its fields.

use serde_json::json;
use thalweg_counting::{Counting, measure};

use super::source;
use crate::SchemaFormat::{Avro, Protobuf};
use crate::{Encoder, Schema, SchemaId, SchemaWithReferences, split};

#[global_allocator]
static ALLOCATOR: Counting = Counting;

const FIELDS: usize = 60;

/// The type in Avro and in Protobuf, and the text of a value.
const TYPES: [(&str, &str, &str); 3] =
    [("string", "string", "pallet"), ("long", "int64", "-1234567"), ("double", "double", "12.5")];

fn joined(field: impl Fn(usize, (&str, &str, &str)) -> String, separator: &str) -> String {
    let fields = (1..=FIELDS).zip(TYPES.into_iter().cycle());
    fields.map(|(number, kind)| field(number, kind)).collect::<Vec<_>>().join(separator)
}

fn schemas() -> [SchemaWithReferences; 2] {
    let avro = joined(
        |number, (kind, ..)| {
            json!({"name": format!("f_{number}"), "type": ["null", kind]}).to_string()
        },
        ",",
    );
    let protobuf = joined(|number, (_, kind, _)| format!("{kind} f_{number} = {number};"), "\n");
    [
        source(Avro, &format!(r#"{{"type":"record","name":"R","fields":[{avro}]}}"#), &[]),
        source(Protobuf, &format!("syntax = \"proto3\"; message R {{ {protobuf} }}"), &[]),
    ]
}

fn record() -> String {
    let member = |number, (kind, _, text): (&str, &str, &str)| {
        let mark = if kind == "string" { "\"" } else { "" };
        format!(r#""f_{number}":{mark}{text}{mark}"#)
    };
    format!("{{{}}}", joined(member, ","))
}

#[track_caller]
fn assert_allocations<T>(allocations_max: usize, work: impl FnOnce() -> T) -> T {
    let (result, heap) = measure(work);
    assert!((1..=allocations_max).contains(&heap.allocations), "{heap:?}");
    result
}

#[test]
fn decoding_allocates_for_no_field() {
    let record = record();
    for (source, allocations_max) in schemas().iter().zip([4, 6]) {
        let payload = super::encode(source, None, &record).unwrap();
        let schema = Schema::new(source).unwrap();
        let (json, _) = assert_allocations(allocations_max, || schema.decode(&payload).unwrap());
        assert_eq!(json, record);
    }
}

/// Only the nodes of the maps grow, by one for about six members.
#[test]
fn encoding_allocates_for_no_name_and_no_cell() {
    let id = SchemaId::new(1).unwrap();
    let record = record();
    let row = joined(|number, (.., text)| format!(r#""F {number}":"{text}""#), ",");
    let row = format!("{{{row}}}");
    for (source, allocations_max) in schemas().iter().zip([15, 25]) {
        let encoder = Encoder::new(source, None).unwrap();
        let encode = || encoder.encode(id, record.as_bytes()).unwrap();
        let framed = assert_allocations(allocations_max, encode);
        assert!(split(&framed).is_some_and(|(_, payload)| payload.len() > FIELDS));
        // The first row resolves the headings.
        let encode_row = || encoder.encode_row(id, row.as_bytes(), None).unwrap();
        assert_eq!(encode_row(), framed);
        assert_eq!(assert_allocations(allocations_max + 8, encode_row), framed);
    }
}
