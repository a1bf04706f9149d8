//! Values with an Avro schema.

use serde_json::json;
use thalweg_harness::schemas::{avro_bytes, avro_long};

use crate::support::Setup;

const ORDER: &str = r#"{"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long"},
    {"name": "note", "type": ["null", "string"]},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}},
    {"name": "total", "type": {"type": "fixed", "name": "Money", "size": 2,
        "logicalType": "decimal", "precision": 4, "scale": 2}},
    {"name": "refunds", "type": {"type": "array", "items": "Money"}},
    {"name": "counts", "type": {"type": "map", "values": "int"}},
    {"name": "raw", "type": "bytes"},
    {"name": "weight", "type": "float"},
    {"name": "ratio", "type": "double"},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
    {"name": "next", "type": ["null", "Order"]}
]}"#;

fn order() -> Vec<u8> {
    [
        &avro_long(i64::MIN + 1)[..],
        &[2],
        &avro_bytes("<é>\n"),
        &[2],
        &1230_i16.to_be_bytes(),
        &[2],
        &(-5_i16).to_be_bytes(),
        &[0],
        b"\x04\x02b\x02\x02a\x04\x00",
        &avro_bytes([0xff, 0]),
        &0.1_f32.to_le_bytes(),
        &f64::NEG_INFINITY.to_le_bytes(),
        &avro_long(1_517_443_200_000),
        &[0],
    ]
    .concat()
}

#[tokio::test]
async fn record_becomes_plain_json() {
    let setup = Setup::new("AVRO", &[ORDER, r#""string""#, r#""bytes""#]);
    let expected = concat!(
        r#"{"id":-9223372036854775807,"note":"<é>\n","state":"PAID","total":12.30,"#,
        r#""refunds":[-0.05],"counts":{"a":2,"b":1},"raw":"/wA=","weight":0.1,"#,
        r#""ratio":"-Infinity","at":1517443200000,"next":null}"#
    );
    assert_eq!(setup.json(1, &order()).await, expected);
    assert_eq!(setup.json(2, &avro_bytes("key")).await, r#""key""#);
    assert_eq!(setup.json(3, b"abc").await, r#""YWJj""#);
}

#[tokio::test]
async fn truncated_extended_and_mutated_values() {
    let (setup, order) = (Setup::new("AVRO", &[ORDER]), order());
    for length in 0..order.len() {
        setup.refuses(1, &order[..length], "cannot decode with schema 1").await;
    }
    setup.refuses(1, &[&order[..], b"xy"].concat(), "2 bytes follow").await;
    setup.survives_mutations(&order).await;
}

#[tokio::test]
async fn shared_references_are_fetched_once() {
    let setup = Setup::new("AVRO", &[]);
    let document = |name: &str, types: &[&str]| {
        let field = |it: &&str| json!({"name": it.to_lowercase(), "type": format!("x.{it}")});
        let fields: Vec<_> = types.iter().map(field).collect();
        let schema = json!({"type": "record", "name": format!("x.{name}"), "fields": fields});
        let reference =
            |it| json!({"name": format!("x.{it}"), "subject": format!("x/{it}"), "version": 3});
        let references: Vec<_> = types.iter().map(reference).collect();
        json!({"schema": schema.to_string(), "references": references})
    };
    setup.registry.add_document("/schemas/ids/1", &document("A", &["B", "C", "D"]));
    for (name, types) in [("B", &["D"][..]), ("C", &["D", "B"]), ("D", &[])] {
        let path = format!("/subjects/x%2F{name}/versions/3");
        setup.registry.add_document(&path, &document(name, types));
    }
    assert_eq!(setup.json(1, &[]).await, r#"{"b":{"d":{}},"c":{"d":{},"b":{"d":{}}},"d":{}}"#);
    assert_eq!(setup.registry.requests(), 4);
}

#[tokio::test]
async fn hostile_values_stop_at_a_limit() {
    let nulls = r#"{"type": "array", "items": "null"}"#;
    let list =
        r#"{"type": "record", "name": "L", "fields": [{"name": "n", "type": ["null", "L"]}]}"#;
    let decimal = r#"{"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}"#;
    let big = r#"{"type": "bytes", "logicalType": "big-decimal"}"#;
    let setup = Setup::new("AVRO", &[nulls, list, decimal, big, r#""string""#]);
    let array = |count| [avro_long(count), vec![0]].concat();
    setup.refuses(1, &array(1 << 40), "allocat").await;
    setup.refuses(1, &array(20_000), "the JSON exceeds").await;
    setup.refuses(2, &vec![2; 100_000], "recursion").await;
    setup.refuses(3, &avro_bytes(vec![1; 10_000]), "exceeds 4096 bits").await;
    let tiny = avro_bytes([avro_bytes([7]), avro_long(i64::MAX)].concat());
    assert_eq!(setup.json(4, &tiny).await, "7e-9223372036854775807");
    setup.refuses(5, &avro_bytes(vec![b'a'; 1 << 20]), "exceed the limit").await;
}
