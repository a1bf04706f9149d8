//! Values with an Avro schema.

use serde_json::{Value, json};
use thalweg_harness::schemas::{avro_bytes, avro_long};

use crate::support::DecoderSetup;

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
    let setup = DecoderSetup::new("AVRO", &[ORDER, r#""string""#, r#""bytes""#]);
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
    let setup = DecoderSetup::new("AVRO", &[ORDER]);
    let order = order();
    for length in 0..order.len() {
        setup.refuses(1, &order[..length], "cannot decode with schema 1").await;
    }
    setup.refuses(1, &[&order[..], b"xy"].concat(), "2 bytes follow").await;
    setup.survives_mutations(&order).await;
}

#[tokio::test]
async fn shared_references_are_fetched_once() {
    let setup = DecoderSetup::new("AVRO", &[]);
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
        setup.add_version(&format!("x%2F{name}"), 3, &document(name, types));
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
    let setup = DecoderSetup::new("AVRO", &[nulls, list, decimal, big, r#""string""#]);
    let array = |count| [avro_long(count), vec![0]].concat();
    setup.refuses(1, &array(1 << 40), "the JSON exceeds").await;
    setup.refuses(1, &array(20_000), "the JSON exceeds").await;
    setup.refuses(2, &vec![2; 100_000], "more than 128 levels").await;
    assert_eq!(setup.annotations(3, &vec![1; 10_000]).await.raw_fields, ["."]);
    let tiny = avro_bytes([avro_bytes([7]), avro_long(i64::MAX)].concat());
    assert_eq!(setup.json(4, &tiny).await, "7e-9223372036854775807");
    setup.refuses(5, &avro_bytes(vec![b'a'; 1 << 20]), "exceed the limit").await;
}

/// A record with one field `id`.
fn record(name: &str, kind: &Value) -> Value {
    json!({"type": "record", "name": name, "fields": [{"name": "id", "type": kind}]})
}

#[tokio::test]
async fn schemas_that_registries_hold_are_accepted() {
    let with_field = |field: &str| format!(r#"{{"type":"record","name":"V","fields":[{field}]}}"#);
    let fields = r#""fields":[{"name":"id","type":"string"}]"#;
    let schemas = [
        with_field(r#"{"name":"id","type":"string","default":null,"doc":null,"aliases":["a-b"]}"#),
        with_field(r#"{"name":"id","type":{"type":"string","logicalType":"uuid"},"default":""}"#),
        with_field(r#"{"name":"id","type":{"type":{"type":"string"}},"default":NaN,"order":1}"#),
        with_field(r#"{"name":"id","type":{"type":"string","logicalType":"decimal"}}"#),
        format!(r#"{{"type":"record","name":"1 é","namespace":"db-1..shop",{fields}}}"#),
        format!(r#"{{"type":"error","name":"record","namespace":null,{fields}}}"#),
        format!("/* Licence */ {{\"type\":\"record\", // why\n\"name\":\"V\",{fields}}}"),
    ];
    let setup = DecoderSetup::new("AVRO", &schemas.each_ref().map(String::as_str));
    for (id, schema) in (1..).zip(&schemas) {
        assert_eq!(setup.json(id, b"\x02x").await, r#"{"id":"x"}"#, "{schema}");
    }
}

#[tokio::test]
async fn names_resolve_as_in_java() {
    let state = json!({"type": "enum", "name": "State", "namespace": "", "symbols": ["on-hold"]});
    let types = [json!("Later"), state, json!({"type": "State"}), record("Later", &json!("int"))];
    let field = |(name, kind): (&str, Value)| json!({"name": name, "type": kind});
    let fields: Vec<_> = ["a-1", "b", "c", "d"].into_iter().zip(types).map(field).collect();
    let schema = json!({"type": "record", "name": "shop.V", "fields": fields});
    let unknown = record("shop.V", &json!("Missing"));
    let setup = DecoderSetup::new("AVRO", &[&schema.to_string(), &unknown.to_string()]);
    let expected = r#"{"a-1":{"id":1},"b":"on-hold","c":"on-hold","d":{"id":2}}"#;
    assert_eq!(setup.json(1, &[2, 0, 0, 4]).await, expected);
    setup.refuses(2, &[0], "the type shop.Missing is not defined").await;
}

#[tokio::test]
async fn first_version_of_a_reference_counts() {
    let setup = DecoderSetup::new("AVRO", &[]);
    let document = |schema: Value, references: &[(&str, u32)]| {
        let reference = |(name, version): &(&str, u32)| json!({"name": name, "subject": name, "version": version});
        let references: Vec<_> = references.iter().map(reference).collect();
        json!({"schema": schema.to_string(), "references": references})
    };
    for (version, kind, event) in [(1, "string", "Paid"), (2, "int", "Refunded")] {
        setup.add_version("Money", version, &document(record("Money", &json!(kind)), &[]));
        let event_schema = record(event, &json!("Money"));
        setup.add_version(event, 1, &document(event_schema, &[("Money", version)]));
    }
    let union = document(json!(["Paid", "Refunded"]), &[("Paid", 1), ("Refunded", 1)]);
    setup.registry.add_document("/schemas/ids/1", &union);
    for (payload, name) in [(b"\0\x02x", "Paid"), (b"\x02\x02x", "Refunded")] {
        assert_eq!(setup.json(1, payload).await, r#"{"id":{"id":"x"}}"#);
        assert_eq!(setup.annotations(1, payload).await.type_name.unwrap(), name);
    }
}

#[tokio::test]
async fn whole_decimal_has_no_length() {
    let decimal = r#"{"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}"#;
    let setup =
        DecoderSetup::new("AVRO", &[decimal, r#"{"type": "bytes", "logicalType": "big-decimal"}"#]);
    for (unscaled, expected) in [(517_i16, "5.17"), (1234, "12.34"), (-300, "-3.00")] {
        assert_eq!(setup.json(1, &unscaled.to_be_bytes()).await, expected);
    }
    // Read without a length, these bytes would exceed the precision.
    assert_eq!(setup.json(1, &avro_bytes(517_i16.to_be_bytes())).await, "5.17");
    assert_eq!(setup.json(2, &[avro_bytes([7]), avro_long(1)].concat()).await, "0.7");
}

#[tokio::test]
async fn whole_decimal_with_two_readings_names_the_other() {
    let decimal = r#"{"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}"#;
    let setup = DecoderSetup::new("AVRO", &[decimal]);
    let cases: [(&[u8], _, _); 3] = [
        (&[4, 2, 5], "2626.61", Some("5.17")),
        (&[2, 5], "5.17", Some("0.05")),
        (&[4, 0xd2], "12.34", None),
    ];
    for (payload, shown, other) in cases {
        assert_eq!(setup.json(1, payload).await, shown);
        assert_eq!(setup.annotations(1, payload).await.other_reading.as_deref(), other);
    }
}

#[tokio::test]
async fn odd_fields_are_raw_and_spoil_nothing() {
    let schema = r#"{"type": "record", "name": "R", "fields": [
        {"name": "names", "type": {"type": "array", "items": "string"}},
        {"name": "state", "type": {"type": "enum", "name": "S", "symbols": ["A"]}},
        {"name": "sum", "type": {"type": "bytes", "logicalType": "decimal", "precision": 4}},
        {"name": "uuid", "type": {"type": "bytes", "logicalType": "uuid"}},
        {"name": "flag", "type": "boolean"},
        {"name": "id", "type": "int"}]}"#;
    let setup = DecoderSetup::new("AVRO", &[schema]);
    let payload = b"\x03\x0c\x02a\x06Zo\xeb\0\x0a\0\x02x\x02\x0e";
    let expected = r#"{"names":["a","Zo\\xeb"],"state":5,"sum":"","uuid":"eA==","flag":2,"id":7}"#;
    assert_eq!(setup.json(1, payload).await, expected);
    let raw_fields = setup.annotations(1, payload).await.raw_fields;
    assert_eq!(raw_fields, [".names[1]", ".state", ".sum", ".uuid", ".flag"]);
}

#[tokio::test]
async fn inner_records_are_named_if_they_have_a_choice() {
    let int = json!("int");
    let union =
        json!(["null", record("Created", &int), record("Deleted", &json!(["null", "Created"]))]);
    let schema = record("Batch", &json!({"type": "array", "items": union}));
    let setup = DecoderSetup::new("AVRO", &[&schema.to_string()]);
    let annotations = setup.annotations(1, &[6, 2, 14, 0, 4, 2, 14, 0]).await;
    assert_eq!(annotations.type_name.as_deref(), Some("Batch"));
    let branches = [(".id[0]", "Created"), (".id[2]", "Deleted")];
    let records: Vec<_> =
        annotations.inner_records().map(|it| (&*it.path, &*it.type_name)).collect();
    assert_eq!(records, branches);
}
