//! A value that is printed with its annotations and encoded again keeps its bytes, or is refused.
//!
//! The random payloads are written here, without the encoder. `SEED` chooses others, and `N`
//! multiplies them.

use fastrand::Rng;
use serde_json::{Value, json};
use thalweg_harness::number;
use thalweg_harness::schemas::{avro_bytes, avro_long, varint};

use super::{assert_contains, source};
use crate::SchemaFormat::{Avro, Json, Protobuf};
use crate::{Encoder, Form, KeptAnnotations, Schema, SchemaId, SchemaWithReferences, split};

/// Sorted keys of maps that resemble paths, fields and the wrappers of branches.
const KEYS: [&str; 7] = ["", "a", "a.a", "a[0]", "a\\\"]", "bytes", "string"];

/// Strings that resemble bytes, symbols and floats.
const TEXTS: [&str; 5] = ["", "AAAA", "NaN", "Infinity", "é"];

fn convert(
    from: &SchemaWithReferences,
    to: &SchemaWithReferences,
    message: Option<&str>,
    payload: &[u8],
) -> Result<Vec<u8>, String> {
    let (json, annotations) = Schema::new(from).unwrap().decode(payload).unwrap();
    let origin = KeptAnnotations {
        type_name: annotations.type_name,
        branches: annotations.branches.into_iter().map(|it| (it.path, it.type_name)).collect(),
        times: annotations.times,
        raw_fields: annotations.raw_fields,
        stored: payload.to_vec(),
        ..KeptAnnotations::default()
    };
    let encoder = Encoder::new(to, message).unwrap();
    let framed = encoder.encode_printed(SchemaId::new(1).unwrap(), json.as_bytes(), &origin)?;
    Ok(split(&framed).unwrap().1.to_vec())
}

fn copy(schema: &SchemaWithReferences, payload: &[u8]) -> Result<Vec<u8>, String> {
    convert(schema, schema, None, payload)
}

fn avro(schema: &Value) -> SchemaWithReferences {
    source(Avro, &schema.to_string(), &[])
}

fn record(name: &str, field: &Value) -> Value {
    json!({"type": "record", "name": name, "fields": [{"name": "a", "type": field}]})
}

fn size(size: usize) -> Vec<u8> {
    avro_long(size.try_into().unwrap())
}

fn seeds(base: u64) -> impl Iterator<Item = u64> {
    let first = number("SEED").unwrap_or(1);
    first..first + base * number("N").unwrap_or(1)
}

fn random_union(rng: &mut Rng, depth: usize) -> Value {
    let mut kinds = vec!["null", "boolean", "int", "long", "float", "double", "string", "bytes"];
    kinds.extend(["enum", "enum", "fixed", "decimal"]);
    if depth > 0 {
        kinds.extend(["record", "record", "record", "array", "map"]);
    }
    rng.shuffle(&mut kinds);
    kinds.truncate(rng.usize(1..7));
    kinds.into_iter().map(|kind| random_type(rng, kind, depth)).collect()
}

fn random_type(rng: &mut Rng, kind: &str, depth: usize) -> Value {
    let name = format!("n{}.Event", rng.u64(..));
    match kind {
        "enum" => json!({"type": kind, "name": name, "symbols": ["AAAA", "NaN"]}),
        "fixed" => json!({"type": kind, "name": name, "size": 3}),
        "decimal" => {
            json!({"type": "fixed", "name": name, "size": 3, "logicalType": kind, "precision": 6})
        }
        "record" => record(&name, &random_union(rng, depth - 1)),
        "array" => json!({"type": kind, "items": random_union(rng, depth - 1)}),
        "map" => json!({"type": kind, "values": random_union(rng, depth - 1)}),
        _ => json!(kind),
    }
}

fn random_payload(rng: &mut Rng, schema: &Value) -> Vec<u8> {
    if let Value::Array(branches) = schema {
        let index = rng.usize(..branches.len());
        return [size(index), random_payload(rng, &branches[index])].concat();
    }
    let float = rng.choice([1.0, -0.0, 0.1, f32::MAX, f32::INFINITY]).unwrap();
    match schema.get("type").unwrap_or(schema).as_str().unwrap() {
        "null" => Vec::new(),
        "boolean" => vec![rng.u8(..2)],
        "int" | "enum" => size(rng.usize(..2)),
        "long" => avro_long(rng.i64(..) >> rng.u8(..64)),
        "float" => float.to_le_bytes().into(),
        "double" => f64::from(float).to_le_bytes().into(),
        "string" | "bytes" => avro_bytes(rng.choice(TEXTS).unwrap()),
        "fixed" => vec![0, 0, rng.u8(..2)],
        "record" => random_payload(rng, &schema["fields"][0]["type"]),
        _ => {
            let keys: Vec<_> = KEYS.into_iter().filter(|_| rng.bool()).collect();
            let mut bytes = if keys.is_empty() { Vec::new() } else { size(keys.len()) };
            for key in keys {
                bytes.extend(schema.get("values").map_or_default(|_| avro_bytes(key)));
                bytes.extend(random_payload(rng, schema.get("values").unwrap_or(&schema["items"])));
            }
            [bytes, vec![0]].concat()
        }
    }
}

#[test]
fn random_avro_values_keep_their_bytes() {
    for seed in seeds(600) {
        let mut rng = Rng::with_seed(seed);
        let schema = match rng.choice(["union", "record", "array", "map"]).unwrap() {
            "union" => random_union(&mut rng, 2),
            kind => random_type(&mut rng, kind, 3),
        };
        let payload = random_payload(&mut rng, &schema);
        assert_eq!(copy(&avro(&schema), &payload), Ok(payload), "SEED={seed}: {schema}");
    }
}

#[test]
fn random_protobuf_values_keep_their_bytes() {
    let fields = "oneof of { int64 n = 1; sint64 z = 2; string s = 3; bytes b = 4; }";
    let pair =
        |inner: &str| format!("message A {{ {fields} {inner} }} message B {{ {fields} {inner} }}");
    let schema = source(Protobuf, &format!("syntax = 'proto3'; {}", pair(&pair(""))), &[]);
    for seed in seeds(60) {
        let mut rng = Rng::with_seed(seed);
        let indexes = [&[0][..], &[2, 2], &[4, 0, 0], &[4, 0, 2], &[4, 2, 0], &[4, 2, 2]];
        let text = rng.choice(TEXTS).unwrap();
        let field = match rng.u8(1..5) {
            number @ ..3 => [vec![number << 3], varint(rng.u64(..) >> rng.u8(..64))].concat(),
            number => [vec![(number << 3) + 2], varint(text.len() as u64), text.into()].concat(),
        };
        let payload = [rng.choice(indexes).unwrap(), &field].concat();
        assert_eq!(copy(&schema, &payload), Ok(payload), "SEED={seed}");
    }
}

#[test]
fn another_schema_keeps_the_branch_or_refuses() {
    let [created, deleted, mut removed] =
        ["Created", "Deleted", "Removed"].map(|name| record(name, &json!("int")));
    removed["aliases"] = json!(["Deleted"]);
    let both = json!([created, deleted]);
    let check = |from: &Value, to: Value| {
        convert(&avro(&record("Event", from)), &avro(&record("Event", &to)), None, &[2, 14])
    };
    assert_eq!(check(&both, json!(["null", created, deleted])).unwrap(), [4, 14]);
    assert_eq!(check(&both, json!([created, removed])).unwrap(), [2, 14]);
    assert_eq!(check(&json!(["string", "int"]), json!(["double", "long"])).unwrap(), [2, 14]);
    assert_contains(&check(&both, created.clone()).unwrap_err(), "at .a: the name Deleted");
    let unnamed = check(&json!(["null", deleted]), both.clone());
    assert_contains(&unnamed.unwrap_err(), "at .a: the value fits both Created and Deleted");
    let as_json = convert(&avro(&record("Event", &both)), &source(Json, "{}", &[]), None, &[2, 14]);
    assert_contains(&as_json.unwrap_err(), "only Avro can keep the branch Deleted");
}

#[test]
fn message_replaces_only_a_type_that_is_lacking() {
    let [created, deleted] = ["Created", "Deleted"].map(|name| record(name, &json!("int")));
    let both = avro(&json!([created, deleted]));
    let overruled = convert(&both, &both, Some("Created"), &[2, 14]);
    assert_contains(&overruled.unwrap_err(), "the line has the type Deleted, not Created");
    for target in [
        avro(&created),
        source(Protobuf, "syntax = 'proto3'; message Created { int32 a = 1; }", &[]),
        source(Json, r#"{"title":"Created"}"#, &[]),
    ] {
        convert(&both, &target, None, &[0, 14]).unwrap();
        convert(&both, &target, Some("Created"), &[2, 14]).unwrap();
        assert_contains(&convert(&both, &target, None, &[2, 14]).unwrap_err(), "cannot be kept");
    }
}

#[test]
fn branch_beyond_the_end_of_the_list_is_not_guessed() {
    let schema = avro(&json!({"type": "array", "items": ["int", "long"]}));
    let longs = |count| [size(count), [2, 0].repeat(count), vec![0]].concat();
    assert!(copy(&schema, &longs(5_000)).unwrap() == longs(5_000));
    assert_contains(&copy(&schema, &longs(30_000)).unwrap_err(), "fits both int and long");
}

#[test]
fn raw_field_keeps_its_bytes_or_is_refused() {
    let latin = copy(&avro(&record("User", &json!("string"))), &avro_bytes(b"M\xfcller"));
    assert_contains(&latin.unwrap_err(), "at .a: the field is shown raw");
    let text = "syntax = 'proto3'; import 'google/protobuf/any.proto'; import 'google/protobuf/struct.proto';
        message M { google.protobuf.Any any = 1; int32 n = 2; google.protobuf.Value v = 3; }";
    let schema = source(Protobuf, text, &[]);
    let unknown_any = b"\0\x0a\x06\x0a\x01X\x12\x01\x07";
    assert_eq!(copy(&schema, unknown_any).unwrap(), unknown_any);
    let not_a_number = [&b"\0\x1a\x09\x11"[..], &f64::NAN.to_le_bytes()].concat();
    for payload in [&b"\0\x15\x01\0\0\0"[..], b"\0\x1a\0", &not_a_number] {
        assert_contains(&copy(&schema, payload).unwrap_err(), "shown raw");
    }
}

#[test]
fn unknown_field_of_a_map_entry_is_not_dropped() {
    let schema = source(Protobuf, "syntax = 'proto3'; message M { map<int32, int32> a = 1; }", &[]);
    copy(&schema, b"\0\x0a\x04\x08\x01\x10\x02").unwrap();
    let extended = copy(&schema, b"\0\x0a\x06\x08\x01\x10\x02\x18\x03");
    assert_contains(&extended.unwrap_err(), "at .a: the field is shown raw");
}

#[test]
fn field_does_not_turn_into_its_base64_or_back() {
    let of_avro = |kind| avro(&record("M", &json!(kind)));
    let of_protobuf =
        |kind| source(Protobuf, &format!("syntax = 'proto3'; message M {{ {kind} a = 1; }}"), &[]);
    for (old, new) in [("bytes", "string"), ("string", "bytes")] {
        convert(&of_avro(old), &of_protobuf(old), None, &avro_bytes("Anna")).unwrap();
        for changed in [
            convert(&of_avro(old), &of_avro(new), None, &avro_bytes("Anna")),
            convert(&of_protobuf(old), &of_protobuf(new), None, b"\0\x0a\x04Anna"),
        ] {
            assert_contains(&changed.unwrap_err(), "at .a: the field has changed between bytes");
        }
    }
}

#[test]
fn changed_field_is_found_at_the_end_of_a_large_value() {
    let schema = |kind| {
        let fields = format!("repeated string a = 1; {kind} b = 2;");
        source(Protobuf, &format!("syntax = 'proto3'; message M {{ {fields} }}"), &[])
    };
    let mut payload = vec![0];
    payload.extend(b"\x0a\x04Otto".repeat(5_000));
    payload.extend(b"\x12\x04Anna");
    let changed = convert(&schema("bytes"), &schema("string"), None, &payload);
    assert_contains(&changed.unwrap_err(), "at .b: the field has changed between bytes");
}

#[test]
fn time_keeps_its_logical_type() {
    let time = |name: &str| json!({"type": "long", "logicalType": name});
    let list = |name: &str| {
        let items = [record("A", &time("timestamp-micros")), record("B", &time(name))];
        avro(&json!({"type": "array", "items": items}))
    };
    let from = list("timestamp-millis");
    for (payload, path) in [(vec![2, 2, 8, 0], ".[*].a"), (vec![4, 0, 8, 2, 8, 0], ".[1].a")] {
        assert_eq!(copy(&from, &payload).unwrap(), payload);
        for name in ["timestamp-micros", "local-timestamp-millis", "time-micros", "date"] {
            let error = convert(&from, &list(name), None, &payload).unwrap_err();
            assert_contains(&error, &format!("at {path}: a timestamp-millis would be read as"));
        }
    }
    assert_eq!(convert(&avro(&time("date")), &avro(&json!("long")), None, &[8]).unwrap(), [8]);
}

#[test]
fn time_lost_in_one_branch_of_an_array_is_named() {
    let date = json!({"type": "int", "logicalType": "date"});
    let origin = KeptAnnotations {
        times: [(".[*].a".into(), "date".into())].into(),
        ..KeptAnnotations::default()
    };
    let check = |kind: &Value, json: &str| {
        let list = json!({"type": "array", "items": [record("A", &date), record("B", kind)]});
        let encoder = Encoder::new(&avro(&list), None).unwrap();
        let framed = encoder.encode(SchemaId::new(1).unwrap(), json.as_bytes()).unwrap();
        encoder.lost_time(&origin, &framed)
    };
    for (json, path) in [
        (r#"[{"A":{"a":4}},{"B":{"a":4}}]"#, ".[1].a"),
        (r#"[{"B":{"a":4}},{"A":{"a":4}}]"#, ".[0].a"),
    ] {
        assert_eq!(check(&date, json), None);
        for kind in ["int", "double"] {
            let warning = check(&json!(kind), json).unwrap();
            assert_eq!(warning, format!("at {path}: a date may have become a plain number"));
        }
    }
}

#[test]
fn time_of_debezium_keeps_its_unit() {
    let time = |name: &str| avro(&json!({"type": "long", "logicalType": name}));
    let marked = avro(&json!({"type": "long", "connect.name": "io.debezium.time.Timestamp"}));
    let micros = time("timestamp-micros");
    assert_eq!(convert(&marked, &time("timestamp-millis"), None, &[8]).unwrap(), [8]);
    assert_contains(&convert(&marked, &micros, None, &[8]).unwrap_err(), "would be read as");
    assert_contains(&convert(&micros, &marked, None, &[8]).unwrap_err(), "would be read as");
}

#[test]
fn reading_back_shows_each_converted_value() {
    let check = |schema: &SchemaWithReferences, value: &str, is_edited: bool| {
        let encoder = Encoder::new(schema, None).unwrap();
        let json = format!(r#"{{"a":{value}}}"#);
        let framed = encoder.encode(SchemaId::new(1).unwrap(), json.as_bytes()).unwrap();
        encoder.differences(json.as_bytes(), &framed, Form::Plain, is_edited).unwrap().join("; ")
    };
    let of_avro = |kind: &str| avro(&record("M", &json!(["null", kind])));
    let of_protobuf = |kind: &str| {
        source(Protobuf, &format!("syntax = 'proto3'; message M {{ {kind} a = 1; }}"), &[])
    };
    for (schema, value, change) in [
        (of_avro("double"), "9007199254740993", "at .a: 9007199254740993 becomes"),
        (of_avro("int"), r#"{"int":1}"#, "an object becomes 1"),
        (of_protobuf("repeated float"), "[1,0.123456789012]", "at .a[1]"),
        (of_protobuf("int32"), "null", "null becomes 0"),
        (of_protobuf("int32"), r#""007""#, "becomes 7"),
        (of_protobuf("int32 b = 2; int32"), "null", "becomes 0; at .b: the schema adds 0"),
        (of_protobuf("repeated M"), "[{}]", "at .a[0].a: the schema adds an array"),
    ] {
        assert_contains(&check(&schema, value, false), change);
    }
    assert_eq!(check(&of_avro("double"), "10", false), "");
    assert_eq!(check(&of_avro("int"), r#"{"int":1}"#, true), "");
    assert_eq!(check(&of_protobuf("optional int32"), "null", false), "");
}

#[test]
fn number_that_json_lacks_is_not_quoted_silently() {
    let encoder = Encoder::new(&source(Json, "{}", &[]), None).unwrap();
    let check = |stored: &str, copy: &str| {
        let origin = KeptAnnotations { stored: stored.into(), ..KeptAnnotations::default() };
        encoder.quoted_number(&origin, copy.as_bytes())
    };
    assert_eq!(check("[NaN,1]", r#"["NaN",2]"#), Some("NaN"));
    assert_eq!(check("[NaN,1]", "[0,1]"), None);
    assert_eq!(check(r#"["NaN",1]"#, r#"["NaN","NaN"]"#), None);
}

#[test]
fn edit_with_two_readings_gets_a_warning() {
    let warning = |kind: Value, path: &str, name: &str, json: &str| {
        let encoder = Encoder::new(&avro(&record("Event", &kind)), None).unwrap();
        let branches = [(path.to_owned(), name.to_owned())].into();
        let origin = KeptAnnotations { branches, ..KeptAnnotations::default() };
        let framed = encoder.encode_printed(SchemaId::new(1).unwrap(), json.as_bytes(), &origin);
        encoder.unsure_branch(json.as_bytes(), &origin, &framed.unwrap())
    };
    let map = json!({"type": "map", "values": ["string", "bytes"]});
    assert!(warning(map.clone(), ".a.b", "string", r#"{"a":{"b":"AAAA"}}"#).is_some());
    assert_eq!(warning(map.clone(), ".a.b", "string", r#"{"a":{"b":"!"}}"#), None);
    let wrapped = r#"{"a":{"string":"!"}}"#;
    assert_eq!(warning(json!(["long", "string"]), ".a", "long", wrapped), None);
    assert!(warning(json!([map, "string"]), ".a", "map", wrapped).is_some());
    let rounded = warning(json!(["float", "double"]), ".a", "float", r#"{"a":0.123456789012}"#);
    assert_contains(&rounded.unwrap(), "may also fit another branch");
}
