//! The cells of a row get the types of their fields.

use serde_json::{Value, json};

use super::{assert_contains, source};
use crate::SchemaFormat::{Avro, Json, Protobuf};
use crate::{DecimalMark, Encoder, Schema, SchemaId, SchemaWithReferences, split};

/// The decoded value of a row such as `id=7|note=`.
fn row(
    schema: &SchemaWithReferences,
    row: &str,
    decimal_mark: Option<DecimalMark>,
) -> Result<String, String> {
    let cells = row.split('|').map(|cell| cell.split_once('=').unwrap());
    let cells: Vec<_> =
        cells.map(|(heading, cell)| format!("{}:{}", json!(heading), json!(cell))).collect();
    let row = format!("{{{}}}", cells.join(","));
    let parse_time = |text: &str| text.starts_with("1970-01-02").then_some(86_400_000);
    let encoder = Encoder::new(schema, None)?.reading_times(parse_time);
    let framed = encoder.encode_row(SchemaId::new(1).unwrap(), row.as_bytes(), decimal_mark)?;
    Ok(Schema::new(schema)?.decode(split(&framed).unwrap().1)?.0)
}

fn cell(kind: &Value, text: &str, mark: Option<DecimalMark>) -> Result<String, String> {
    let schema = json!({"type": "record", "name": "R", "fields": [{"name": "a", "type": kind}]});
    let json = row(&source(Avro, &schema.to_string(), &[]), &format!("a={text}"), mark)?;
    Ok(json[r#"{"a":"#.len()..json.len() - 1].to_owned())
}

fn time(logical: &str) -> Value {
    json!({"type": "long", "logicalType": logical})
}

#[test]
fn cells_are_read_as_spreadsheets_save_them() {
    let decimal = json!({"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2});
    for (kind, texts, expected) in [
        (json!("long"), "1234| +01234 |1234.0|1\u{a0}234|1'234|1,234.00", "1234"),
        (json!("double"), "-1234.5|−1234,5|-1.234,50|-1,234.5|-1,2345E+03", "-1234.5"),
        (json!("double"), "0,125|.125", "0.125"),
        (json!("double"), "1.234", "1.234"),
        (decimal, "1.234.567|1,234,567", "1234567.00"),
        (json!("boolean"), "TRUE|yes|1|WAHR", "true"),
        (json!(["null", "int"]), r"| |NULL|\N|n/a", "null"),
        (json!(["null", "string"]), "NA", r#""NA""#),
        (json!(["long", "string"]), "007", r#""007""#),
        (json!("string"), "", r#""""#),
        (json!({"type": "array", "items": "int"}), "[1, 2]", "[1,2]"),
        (time("date"), "1970-01-02|1", "1"),
        (time("timestamp-micros"), "1970-01-02 00:00:00.00025", "86400000250"),
        (time("local-timestamp-millis"), "1970-01-02|1970-01-02 00:00+00:00", "86400000"),
    ] {
        for text in texts.split('|') {
            assert_eq!(cell(&kind, text, None).as_deref(), Ok(expected), "{text:?}");
        }
    }
    assert_eq!(cell(&json!("int"), "1.000", Some(DecimalMark::Comma)).unwrap(), "1000");
    assert_eq!(cell(&json!("int"), "1.000", Some(DecimalMark::Point)).unwrap(), "1");
}

#[test]
fn ambiguous_cells_are_refused() {
    for (kind, texts, reason) in [
        (json!("double"), "1,234", "1234 with a decimal point, but 1.234 with a decimal comma"),
        (json!("long"), "1.000|1,000", "--csv-decimal-mark"),
        (json!("long"), "1.23457E+15", "may have lost digits"),
        (json!("long"), "1.5|NULL|1 2", "at .a: expected an integer"),
        (json!("double"), "5%|$5|-|.|1.2.3|1e|--1", "expected a number"),
        (json!("long"), "", "the cell is empty"),
        (json!({"type": "array", "items": "int"}), r#"[1],"b":2"#, "expected JSON"),
        (time("date"), "45000|20300131|01/02/2030", "such as 2030-01-31"),
        (time("timestamp-millis"), "45000|1700000000", "such as 2030-01-31"),
        (time("timestamp-millis"), "1970-01-02 00:00:00.0001", "more precise"),
        (time("timestamp-nanos"), "1970-01-02 00:00:00.0000000001", "more precise"),
        (time("local-timestamp-millis"), "1970-01-02 12:00:00+01:00", "whose offset"),
        (time("date"), "1970-01-02 19:00:00-05:00", "whose offset"),
    ] {
        for text in texts.split('|') {
            assert_contains(&cell(&kind, text, None).unwrap_err(), reason);
        }
    }
}

#[test]
fn protobuf_types_its_cells() {
    let text = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; import 'google/protobuf/wrappers.proto';
        enum State { NEW = 0; PAID = 1; }
        message M { uint64 order_id = 1; google.protobuf.DoubleValue total = 2; State state = 3;
            google.protobuf.Timestamp at = 4; oneof by { string card = 5; bool cash = 6; } }";
    let cells = "Order ID=7|total=1,5|state=PAID |at=1970-01-02|card=|cash=FALSE";
    let expected =
        r#"{"order_id":7,"total":1.5,"state":"PAID","at":"1970-01-02T00:00:00Z","cash":false}"#;
    assert_eq!(row(&source(Protobuf, text, &[]), cells, None).unwrap(), expected);
}

#[test]
fn dates_decimals_and_money_of_protobuf_are_cells() {
    let text = "syntax = 'proto3'; import 'google/type/date.proto'; import 'google/type/money.proto';
        import 'google/type/decimal.proto';
        message M { google.type.Date due = 1; google.type.Money price = 2; google.type.Decimal rate = 3; }";
    let schema = source(Protobuf, text, &[]);
    let expected = concat!(
        r#"{"due":{"year":1970,"month":1,"day":2},"#,
        r#""price":{"currency_code":"EUR","units":1234,"nanos":500000000},"rate":{"value":"0.50"}}"#
    );
    for cells in [
        "due=1970-01-02|price=1.234,50 EUR|rate=0,50",
        r#"due={"year":1970,"month":1,"day":2}|price=EUR 1234.5|rate={"value":"0.50"}"#,
    ] {
        assert_eq!(row(&schema, cells, None).unwrap(), expected);
    }
    assert_eq!(row(&schema, "due=NULL|price=|rate=NA", None).unwrap(), "{}");
    assert_contains(&row(&schema, "price=1.234 EUR", None).unwrap_err(), "--csv-decimal-mark");
}

#[test]
fn cell_of_debezium_is_a_date_or_any_integer() {
    let date = json!({"type": "int", "connect.name": "io.debezium.time.Date"});
    assert_eq!(cell(&date, "1970-01-02", None).unwrap(), "1");
    assert_eq!(cell(&date, "45000", None).unwrap(), "45000");
    assert_contains(&cell(&date, "01/02/2030", None).unwrap_err(), "a date such as");
}

#[test]
fn json_schema_types_cells_through_references_and_choices() {
    let event = |name: &str, kind: &str| json!({"properties": {"kind": {"const": name}, "of": {"type": kind}}});
    let schema = json!({
        "definitions": {"count": {"oneOf": [{"type": "null"}, {"type": "integer"}]}},
        "properties": {"n": {"$ref": "#/definitions/count"}, "size": {"enum": [1, 2]}},
        "oneOf": [event("paid", "number"), event("sent", "boolean")],
    });
    let schema = source(Json, &schema.to_string(), &[]);
    for (cells, expected) in [
        (
            "n=07|size=2|kind=paid|of=1|zip=007",
            r#"{"n":7,"size":2,"kind":"paid","of":1,"zip":"007"}"#,
        ),
        ("n=|size=|kind=sent|of=1|zip=", r#"{"n":null,"kind":"sent","of":true,"zip":""}"#),
    ] {
        assert_eq!(row(&schema, cells, None).unwrap(), expected);
    }
}

#[test]
fn tables_with_other_headings_share_an_encoder() {
    let fields = json!([{"name": "a", "type": "long"}, {"name": "b", "type": "string"}]);
    let schema = json!({"type": "record", "name": "R", "fields": fields});
    let encoder = Encoder::new(&source(Avro, &schema.to_string(), &[]), None).unwrap();
    let encode = |row: &str| encoder.encode_row(SchemaId::new(1).unwrap(), row.as_bytes(), None);
    let expected = encode(r#"{"a":"1","b":"2"}"#).unwrap();
    assert_eq!(encode(r#"{"B":"2","A":"1"}"#).unwrap(), expected);
    assert_contains(&encode(r#"{"B":"2"}"#).unwrap_err(), "at .a: the field is missing");
}
