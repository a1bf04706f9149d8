//! The values that reach the columns, compared with the JSON that `thalweg consume` prints.

use serde_json::{Value, json};
use thalweg_schema_formats::SchemaFormat::{Avro, Json, Protobuf};
use thalweg_schema_formats::{Schema, split};

use super::support::{Topic, avro_record, rows_of};
use super::{Columns, matches};

const AVRO: &str = r#"{"type":"record","name":"A","fields":[
    {"name":"flag","type":"boolean"}, {"name":"int","type":"int"},
    {"name":"long","type":["null","long"]}, {"name":"float","type":"float"},
    {"name":"bytes","type":"bytes"},
    {"name":"kind","type":{"type":"enum","name":"Kind","symbols":["X","Y"]}},
    {"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},
    {"name":"items","type":{"type":"array","items":["null",{"type":"record","name":"Item","fields":[
        {"name":"name","type":["null","string"]},
        {"name":"sizes","type":{"type":"map","values":{"type":"array","items":"double"}}}]}]}},
    {"name":"either","type":["null","int","string"]}, {"name":"next","type":["null","A"]}]}"#;

const AVRO_VALUE: &str = r#"{"flag":true,"int":-7,"long":9007199254740993,"float":0.1,
    "bytes":"AAE=","kind":"Y","price":-12.5,"either":"e",
    "items":[{"name":"é","sizes":{"a":[1.5,2],"b":[]}},null,{"name":null,"sizes":{}}],
    "next":{"flag":false,"int":1,"long":null,"float":1,"bytes":"","kind":"X","price":0,"items":[],
        "either":null,"next":null}}"#;

const PROTOBUF: &str = r#"syntax = "proto3";
    message P {
        uint64 unsigned = 1; optional sint32 signed = 2; repeated float floats = 3; bytes data = 4;
        map<int32, Part> parts = 5; Color color = 6; P parent = 7;
        oneof choice { string word = 8; Part part = 9; }
    }
    message Part { repeated string tags = 1; double weight = 2; }
    enum Color { RED = 0; BLUE = 1; }"#;

const PROTOBUF_VALUE: &str = r#"{"unsigned":18446744073709551615,"signed":-3,"floats":[0.1,2],
    "data":"/w==","parts":{"1":{"tags":["a","b"]},"2":{"weight":0.3}},"color":"BLUE",
    "parent":{"word":"w"},"part":{"tags":["c"]}}"#;

const JSON_SCHEMA: &str = r#"{"type":"object","properties":{
    "count":{"type":"integer"}, "any":{},
    "points":{"type":"array","items":{"properties":{"x":{"type":["number","null"]}}}},
    "labels":{"type":"object","additionalProperties":{"type":"string"}}}}"#;

const JSON_VALUE: &str =
    r#"{"count":1234,"any":[1,{"b":2}],"points":[{"x":10.25},{"x":null}],"labels":{"kk":"value"}}"#;

/// A column's string may be the text of any JSON.
fn agrees(stored: &Value, printed: &Value) -> bool {
    match (stored, printed) {
        _ if stored == printed => true,
        (Value::Object(ours), Value::Object(theirs)) => {
            ours.keys().chain(theirs.keys()).all(|name| agrees(&stored[name], &printed[name]))
        }
        (Value::Array(ours), Value::Array(theirs)) => {
            ours.len() == theirs.len() && ours.iter().zip(theirs).all(|(a, b)| agrees(a, b))
        }
        (Value::Number(ours), Value::Number(theirs)) if ours.is_f64() => {
            let (Some(ours), Some(theirs)) = (ours.as_f64(), theirs.as_f64()) else { return false };
            // The shortest text of a float is not unique.
            (ours - theirs).abs() <= ours.abs() * 1e-6
        }
        (Value::String(text), _) => text.parse::<Value>().is_ok_and(|json| json == *printed),
        _ => false,
    }
}

#[tokio::test]
async fn rows_of_mutated_values_agree_with_their_json() {
    let schemas = [(Avro, AVRO), (Protobuf, PROTOBUF), (Json, JSON_SCHEMA)];
    let mut topic = Topic::new(schemas.map(|(format, text)| (format, text.to_owned())));
    let readers = [1, 2, 3].map(|id| Schema::new(&topic.source(id)).unwrap());
    let originals = [(1, AVRO_VALUE), (2, PROTOBUF_VALUE), (3, JSON_VALUE)];
    let originals = originals.map(|(id, json)| topic.encode(id, json));
    let mut random = fastrand::Rng::with_seed(7);
    let mut rows = topic.rows(Columns::new()).await;
    let mut is_mutated = Vec::new();
    for _ in 0..3000 {
        let mut value = originals[random.usize(..3)].clone();
        let changes = random.usize(..3);
        for _ in 0..changes {
            let position = random.usize(5..value.len());
            value[position] ^= 1 << random.u8(..8);
        }
        topic.add(&value);
        is_mutated.push(changes > 0);
    }
    topic.push_all(&mut rows).await.unwrap();
    let finished = rows.finish().unwrap();
    let rows = rows_of(&finished);
    assert_eq!(rows.len(), topic.records.len());

    let mut decoded_mutations = 0;
    for ((row, record), is_mutated) in rows.iter().zip(&topic.records).zip(is_mutated) {
        let (id, payload) = split(record.value.as_deref().unwrap()).unwrap();
        match (readers[id.get() as usize - 1].decode(payload), row.error()) {
            (Ok((json, annotations)), None) => {
                assert!(annotations.raw_fields.is_empty(), "{json}");
                let is_same = agrees(&row.value.parse().unwrap(), &json.parse().unwrap());
                assert!(is_same, "{} differs from {json}", row.value);
                decoded_mutations += usize::from(is_mutated);
            }
            (Ok(_), Some(error)) => assert!(is_mutated, "{error}"),
            (Err(_), error) => assert!(error.is_some() && row.value == "{}", "{}", row.value),
        }
        assert_eq!(row.record["bytes"].is_string(), row.error().is_some());
    }
    assert!(decoded_mutations > 300 && finished.undecoded > 300);
    assert!(matches(&topic, &finished).await.iter().all(|is_match| *is_match));
}

#[tokio::test]
async fn avro_values_keep_every_digit() {
    let logical = |kind, name| json!({"type": kind, "logicalType": name});
    let decimal = |precision| json!({"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": 2});
    let fixed =
        |name, size| json!({"type": "fixed", "name": "F", "size": size, "logicalType": name});
    let widest = "-999999999999999999999999999999999999.99";
    let uuid = r#""123e4567-e89b-12d3-a456-426614174000""#;
    let cases = [
        (json!("long"), "-9223372036854775808", "-9223372036854775808"),
        (json!("double"), "0.30000000000000004", "0.30000000000000004"),
        (json!("float"), r#""-Infinity""#, r#""-Infinity""#),
        (decimal(38), widest, widest),
        (decimal(39), widest, &format!("{widest:?}")),
        (logical("int", "date"), "-1", "-1"),
        (logical("int", "time-millis"), "86399999", "86399999000"),
        (logical("long", "timestamp-millis"), "1517443200001", "1517443200001000"),
        (logical("long", "local-timestamp-micros"), "-1", "-1"),
        (logical("long", "timestamp-nanos"), "1517443200000000001", "1517443200000000001"),
        (fixed("uuid", 16), uuid, uuid),
        (json!(["int", "string"]), r#""1""#, r#""\"1\"""#),
    ];
    for (kind, value, column) in cases {
        let mut topic = Topic::new([(Avro, avro_record(&[("a", kind)]))]);
        topic.add_json(1, &format!(r#"{{"a":{value}}}"#));
        assert_eq!(topic.values().await, [format!(r#"{{"a":{column}}}"#)]);
    }
}

#[tokio::test]
async fn protobuf_values_keep_their_range() {
    let text = r#"syntax = "proto3"; import "google/protobuf/timestamp.proto";
        message P { uint64 a = 1; fixed32 b = 2; google.protobuf.Timestamp c = 3; }"#;
    let mut topic = Topic::new([(Protobuf, text.to_owned())]);
    let numbers = r#""a":18446744073709551615,"b":4294967295"#;
    topic.add_json(1, &format!(r#"{{{numbers},"c":"1969-12-31T23:59:59.999999999Z"}}"#));
    assert_eq!(topic.values().await, [format!(r#"{{{numbers},"c":-1}}"#)]);
}

#[tokio::test]
async fn value_that_its_column_cannot_hold_keeps_its_bytes() {
    let huge = [0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    let cases: [(Value, &[u8], &str); 6] = [
        (json!("int"), &huge, "at .a: the value is outside"),
        (json!({"type": "long", "logicalType": "timestamp-millis"}), &huge, "at .a: the value"),
        (json!({"type": "bytes", "logicalType": "decimal", "precision": 2}), &[2, 100], "at .a: "),
        (json!("string"), &[2, 0xfc], "at .a: the string is not UTF-8"),
        (json!({"type": "map", "values": "int"}), &[4, 0, 2, 0, 4, 0], "a map has a key twice"),
        (json!({"type": "array", "items": "null"}), &huge, "the columns of the value exceed"),
    ];
    for (kind, payload, error) in cases {
        let mut topic = Topic::new([(Avro, avro_record(&[("a", kind)]))]);
        topic.add(&[&[0, 0, 0, 0, 1], payload].concat());
        let rows = rows_of(&topic.export().await);
        assert_eq!(rows[0].value, "{}");
        assert!(rows[0].error().unwrap().starts_with(error), "{}", rows[0].record);
        assert!(rows[0].record["bytes"].is_string());
    }
}
