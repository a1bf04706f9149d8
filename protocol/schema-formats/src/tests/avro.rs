//! Avro: identity, compatibility and encoding.

use super::{
    assert_check, assert_contains, assert_refused, encode, findings, parse, round_trip, source,
};
use crate::SchemaFormat::{Avro, Json};
use crate::{Definition, Schema};

pub(super) const ORDER: &str = r#"{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long"},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}},
    {"name": "items", "type": {"type": "array", "items": {"type": "record", "name": "Item", "fields": [
        {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}},
        {"name": "count", "type": "int", "default": 1}]}}},
    {"name": "tags", "type": {"type": "map", "values": ["null", "float", "double", "string"]}},
    {"name": "hash", "type": {"type": "fixed", "name": "Hash", "size": 2}, "default": "\u00ff\u0000"},
    {"name": "next", "type": ["null", "Order"], "default": null}]}"#;

pub(super) const ORDER_JSON: &str = concat!(
    r#"{"id":-9223372036854775808,"state":"PAID","#,
    r#""items":[{"price":-1234567890123456789012345678.90,"count":3}],"#,
    r#""tags":{"a":null,"b":0.1,"c":0.123456789012345,"d":"x"},"hash":"AQI=","#,
    r#""next":{"id":1,"state":"NEW","items":[],"tags":{},"hash":"/wA=","next":null}}"#,
);

fn record(fields: &str) -> String {
    format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#)
}

#[test]
fn spellings_share_an_identity() {
    let plain = r#"{"type": "record", "name": "a.R", "aliases": ["a.Q", "b.P"], "fields": [
        {"name": "n", "type": ["int", "a.R"], "default": 1}]}"#;
    let other = r#"/* c */ {"fields": [{"default": 1.0, "order": "ascending", "doc": null, "name": "n",
        "type": [{"type": "int"}, "R"]}], "aliases": ["b.P", "Q"], "namespace": "a", "name": "R", "type": "record"}"#;
    let identity = parse(Avro, plain).identity();
    assert_eq!(parse(Avro, other).identity(), identity);
    assert_eq!(parse(Avro, parse(Avro, other).text()).identity(), identity);
    for (from, to) in
        [("1}", "2}"), ("b.P", "c.P"), ("\"default", "\"doc\": \"\", \"default"), ("int", "long")]
    {
        assert_ne!(parse(Avro, &plain.replace(from, to)).identity(), identity, "{to}");
    }
    let string = r#"{"type": "string", "doc": "a \" b"}"#;
    assert_eq!(parse(Avro, string).text(), r#"{"type":"string","doc":"a \" b"}"#);
    assert_ne!(parse(Avro, string).identity(), parse(Json, string).identity());
    assert_contains(&findings(&parse(Avro, string), &parse(Json, string)), "format is Avro");
}

#[test]
fn mistakes_in_a_schema_are_named() {
    let int = r#"{"name":"a","type":"int"}"#;
    let fixed = r#"{"type":"fixed","name":"F","size":1}"#;
    for (schema, cause) in [
        (" ", "is empty"),
        ("{\"type\":\n", "line 2"),
        (r#""Missing""#, "the type Missing is not defined"),
        (&record(r#"{"name":"a"}"#), "field a: expected an Avro type"),
        (&record(&format!("{int},{int}")), "at .fields[1].name: the name a occurs twice"),
        (&record(r#"{"name":"a-b","type":"int"}"#), "at .fields[0].name: \"a-b\" is invalid"),
        (&record(r#"{"name":"a","type":"R"}"#), "the record R contains itself"),
        (r#"["int",{"type":"int","logicalType":"date"}]"#, "at .[1]: the union has int twice"),
        (&format!(r#"[{fixed},{{"type":"array","items":{fixed}}}]"#), "F is defined already"),
        (r#"{"type":"enum","name":"E","symbols":["A"],"default":"B"}"#, "at .default"),
        (r#"{"type":"enum","name":"E","symbols":["A"],"aliases":"x"}"#, "at .aliases"),
    ] {
        assert_refused(Avro, schema, cause);
    }
}

#[test]
fn types_resolve_as_in_the_specification() {
    let symbols = |rest: &str| format!(r#"{{"type":"enum","name":"E","symbols":{rest}}}"#);
    let fixed = |name: &str, rest: &str| format!(r#"{{"type":"fixed","name":"{name}",{rest}}}"#);
    for (reader, writer, finding) in [
        (r#""double""#, r#"["int","long","float"]"#, ""),
        (r#""int""#, r#""long""#, "at .: the reader has int, but the writer long"),
        (r#"["null","bytes"]"#, r#""string""#, ""),
        (
            r#"["null","int"]"#,
            r#"["int","string"]"#,
            "the writer has string, but the reader only null, int",
        ),
        (r#"{"type":"array","items":"int"}"#, r#"{"type":"array","items":"null"}"#, "at .[*]:"),
        (r#"{"type":"map","values":"int"}"#, r#"{"type":"map","values":"null"}"#, "at .*:"),
        (&symbols(r#"["A"]"#), &symbols(r#"["B","A"]"#), "has no default, and lacks B"),
        (&symbols(r#"["A"],"default":"A""#), &symbols(r#"["B","A"]"#), ""),
        (&fixed("a.F", r#""size":1"#), &fixed("b.F", r#""size":1"#), ""),
        (&fixed("F", r#""size":1"#), &fixed("F", r#""size":2"#), "has 1 bytes, and the writer 2"),
        (&fixed("a.G", r#""size":1"#), &fixed("a.F", r#""size":1"#), "an alias allows"),
        (&fixed("a.G", r#""size":1,"aliases":["F"]"#), &fixed("a.F", r#""size":1"#), ""),
    ] {
        assert_check(Avro, reader, writer, finding);
    }
}

#[test]
fn other_scale_or_unit_is_incompatible() {
    let decimal = |precision: u8, scale: u8| {
        format!(
            r#"{{"type":"bytes","logicalType":"decimal","precision":{precision},"scale":{scale}}}"#
        )
    };
    let fixed = |scale| decimal(4, scale).replace(r#""bytes""#, r#""fixed","name":"F","size":4"#);
    let time = |kind: &str, name: &str| format!(r#"{{"type":"{kind}","logicalType":"{name}"}}"#);
    let millis = time("long", "timestamp-millis");
    for (reader, writer, finding) in [
        (decimal(9, 4), decimal(9, 2), "the scale 4, but the writer a decimal with the scale 2"),
        (format!(r#"["null",{}]"#, decimal(9, 4)), decimal(9, 2), "other values"),
        (fixed(1), fixed(2), "other values"),
        (decimal(12, 2), decimal(9, 2), ""),
        (decimal(9, 2), r#""bytes""#.to_owned(), ""),
        (time("long", "timestamp-micros"), millis.clone(), "but the writer timestamp-millis"),
        (millis.clone(), time("int", "date"), "other values"),
        (time("long", "local-timestamp-millis"), millis.clone(), ""),
        (millis, r#""long""#.to_owned(), ""),
    ] {
        assert_check(Avro, &reader, &writer, finding);
    }
}

#[test]
fn fields_resolve_by_name_alias_and_default() {
    let writer = record(r#"{"name":"a","type":"int"},{"name":"b","type":["null","R"]}"#);
    for (fields, finding) in [
        ("", ""),
        (
            r#"{"name":"c","type":"int"}"#,
            "at .c: the writer lacks this field, and the reader has no",
        ),
        (r#"{"name":"c","type":["null","int"],"default":1}"#, ""),
        (r#"{"name":"c","type":"string","default":null}"#, "default does not fit"),
        (r#"{"name":"c","type":"long","aliases":["a"]}"#, ""),
        (r#"{"name":"a","type":"int","aliases":["b"]}"#, "match two of the writer's fields, a, b"),
        (r#"{"name":"b","type":["null","R","int"]}"#, ""),
        (r#"{"name":"b","type":["R"]}"#, "at .b: the writer has null, but the reader only R"),
    ] {
        let reader = parse(Avro, &record(fields));
        let writer = parse(Avro, &writer);
        let found = findings(&reader, &writer);
        assert!(
            found.contains(finding) && found.is_empty() == finding.is_empty(),
            "{fields}: {found}"
        );
    }
}

#[test]
fn references_are_compared_by_their_definitions() {
    let with = |kind: &str| {
        let import = record(&format!(r#"{{"name":"a","type":"{kind}"}}"#));
        Definition::parse(&source(Avro, r#"["null","R"]"#, &[("R", &import)])).unwrap()
    };
    let inline = parse(Avro, &record(r#"{"name":"a","type":"int"}"#));
    assert_eq!(findings(&with("long"), &inline), "");
    assert_contains(&findings(&with("int"), &with("long")), "at .a: the reader has int");
}

#[test]
fn printed_json_is_encoded_again() {
    assert_eq!(round_trip(&source(Avro, ORDER, &[]), ORDER_JSON).unwrap(), ORDER_JSON);
    let logical = |rest: &str| format!(r#"{{"type":"fixed","name":"F","logicalType":{rest}}}"#);
    for (schema, json) in [
        (r#""double""#, r#""-Infinity""#),
        (r#""double""#, "-0.0"),
        (r#"["double","long"]"#, "9007199254740993"),
        (r#""bytes""#, r#""AgE=""#),
        (r#"{"type":"bytes","logicalType":"big-decimal"}"#, "0.700"),
        (&logical(r#""decimal","size":9,"precision":4,"scale":1"#), "-0.1"),
        (&logical(r#""uuid","size":16"#), r#""00010203-0405-0607-0809-0a0b0c0d0e0f""#),
        (&logical(r#""duration","size":12"#), r#"{"months":1,"days":2,"milliseconds":3}"#),
    ] {
        assert_eq!(round_trip(&source(Avro, schema, &[]), json).unwrap(), json);
    }
}

#[test]
fn missing_fields_take_their_defaults() {
    let json =
        r#"{"tags": {"a": {"double": 1}}, "items": [{"price": 2e1}], "state": "NEW", "id": 5.0}"#;
    let expected = concat!(
        r#"{"id":5,"state":"NEW","items":[{"price":20.00,"count":1}],"tags":{"a":1.0},"#,
        r#""hash":"/wA=","next":null}"#
    );
    assert_eq!(round_trip(&source(Avro, ORDER, &[]), json).unwrap(), expected);
}

#[test]
fn mismatch_names_its_field() {
    for (from, to, cause) in [
        ("808,", "809,", "at .id: expected a long, found -9223372036854775809"),
        ("PAID", "LOST", r#"at .state: expected one of NEW, PAID, found "LOST""#),
        (".90", ".901", "at .items[0].price: expected at most 30 digits, 2 of them decimals"),
        (":-123456", ":-1234566", "at .items[0].price: expected at most 30 digits"),
        (":3}", ":2147483648}", "at .items[0].count: expected an int"),
        ("count", "cuont", "at .items[0].cuont: shop.Item has no such field; it has price, count"),
        (r#""x""#, "[]", "at .tags.d: expected one of null, float, double, string, found an array"),
        ("AQI=", "AQ==", "at .hash: expected a value of 2 bytes"),
        (r#""id":1,"#, "", "at .next.id: the field is missing"),
        (r#""id":1,"#, r#""id":1,"id":2,"#, "at .next.id: the member occurs twice"),
        ("}}", "}", "expected JSON"),
    ] {
        let error = encode(&source(Avro, ORDER, &[]), None, &ORDER_JSON.replace(from, to));
        assert_contains(&error.unwrap_err(), cause);
    }
}

#[test]
fn branch_is_chosen_by_fit_wrapper_or_name() {
    let event = |name| {
        format!(r#"{{"type":"record","name":"e.{name}","fields":[{{"name":"n","type":"int"}}]}}"#)
    };
    let union = source(Avro, &format!("[{},{}]", event("Paid"), event("Sent")), &[]);
    let type_of = |message, json| {
        let payload = encode(&union, message, json).unwrap();
        Schema::new(&union).unwrap().decode(&payload).unwrap().1.type_name.unwrap()
    };
    assert_eq!(type_of(None, r#"{"n":1}"#), "e.Paid");
    assert_eq!(type_of(None, r#"{"e.Sent":{"n":1}}"#), "e.Sent");
    assert_eq!(type_of(Some("Sent"), r#"{"n":1}"#), "e.Sent");
    assert_contains(&encode(&union, Some("Lost"), "{}").unwrap_err(), "choose from e.Paid, e.Sent");
}

#[test]
fn wrapped_type_is_refused_only_in_a_new_schema() {
    parse(Avro, ORDER).check_new().unwrap();
    for wrapped in [r#"{"type":"array","items":"int"}"#, r#"["null","int"]"#] {
        let field = format!(r#"{{"name":"a","type":{{"type":{wrapped}}}}}"#);
        let stored = parse(Avro, &format!(r#"{{"type":"record","name":"R","fields":[{field}]}}"#));
        assert_contains(&stored.check_new().unwrap_err(), "at .fields[0].type.type: expected");
    }
}

#[test]
fn defaults_and_namespaces_are_checked_on_request() {
    let validate = |name: &str, kind: &str, default: &str| {
        let field = format!(r#"{{"name":"a","type":{kind},"default":{default}}}"#);
        let record = format!(r#"{{"type":"record","name":"{name}","fields":[{field}]}}"#);
        parse(Avro, &format!(r#"{{"type":"array","items":{record}}}"#)).validate()
    };
    validate("db.R", r#"["int","null"]"#, "null").unwrap();
    assert_contains(&validate("db-1.R", "\"int\"", "1").unwrap_err(), "\"db-1\" in db-1.R");
    for (kind, default) in [
        ("\"string\"", "null"),
        ("\"int\"", "\"1\""),
        ("\"int\"", "1.0"),
        (r#"["null","int"]"#, "\"null\""),
        (r#"["null","int"]"#, r#"{"int":1}"#),
        (r#"{"type":"array","items":"int"}"#, "[true]"),
    ] {
        assert_contains(&validate("R", kind, default).unwrap_err(), "the default of the field R.a");
    }
}

#[test]
fn map_is_sorted_and_its_paths_have_no_escapes() {
    let map = source(Avro, r#"{"type":"map","values":["long","string"]}"#, &[]);
    let entries: [&[u8]; 5] =
        [b"\x06", b"\x04b\"\0\x02", b"\x02a\0\x04", b"\x04b\"\x02\x02x", b"\0"];
    let (json, annotations) = Schema::new(&map).unwrap().decode(&entries.concat()).unwrap();
    assert_eq!(json, r#"{"a":2,"b\"":"x"}"#);
    let paths: Vec<_> = annotations.branches.iter().map(|branch| branch.path.as_str()).collect();
    assert_eq!(paths, [".b\"", ".a", ".b\""]);
}
