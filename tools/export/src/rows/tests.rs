mod golden;
mod support;
mod values;

use std::sync::atomic::Ordering;

use bytes::Bytes;
use iceberg::spec::{Datum, PrimitiveLiteral};
use serde_json::json;
use thalweg_client::{ConsumedRecord, HeaderRef, TimestampMs};
use thalweg_registry_client::VALUE_SCHEMA_HEADER;
use thalweg_schema_formats::SchemaFormat::{Avro, Json, Protobuf};

use self::support::{Topic, avro_record, batches, rows_of};
use super::{FinishedRows, Rows, RowsError, SchemaSource, stored_rows};
use crate::columns::Columns;

#[tokio::test]
async fn values_without_a_schema_are_text_or_bytes() {
    let mut topic = Topic::new([]);
    topic.add(br#"{"a":1}"#);
    topic.add(&[0xff]);
    topic.add(&5_000_000_000_i64.to_be_bytes());
    topic.add(b"\0\0\0\0\x07unknown");
    let tombstone = ConsumedRecord::new("orders").unwrap().with_key("k");
    topic.add_record(tombstone.with_header("h", "1").with_header("h", "2"));
    let finished = topic.export().await;
    let rows = rows_of(&finished);
    let parts: Vec<_> = rows.iter().map(|row| &row.record).collect();
    assert_eq!(parts[0]["text"], r#"{"a":1}"#);
    assert_eq!(parts[1]["bytes"], "/w==");
    assert_eq!(parts[2]["bytes"], "AAAAASoF8gA=");
    assert_eq!(parts[3]["error"], "the cluster's registry has no schema 7");
    assert_eq!(parts[3]["schema_id"], 7);
    let headers = json!([{"key": "h", "value": "MQ=="}, {"key": "h", "value": "Mg=="}]);
    let expected = json!({
        "partition": 0, "offset": 4, "timestamp": 0, "key": "aw==", "headers": headers, "history": 0
    });
    assert_eq!(parts[4], &expected);
    assert_eq!((finished.rows, finished.undecoded), (5, 1));
}

#[tokio::test]
async fn lost_time_and_changed_header_name_are_errors() {
    let mut topic = Topic::new([]);
    topic.add_record(ConsumedRecord {
        timestamp: TimestampMs::new(i64::MAX),
        headers: std::iter::once(HeaderRef { key: b"a\xff", value: None }).collect(),
        ..ConsumedRecord::new("orders").unwrap()
    });
    let rows = rows_of(&topic.export().await);
    let error = rows[0].error().unwrap();
    assert!(error.contains("out of range") && error.contains(r"a\xff"), "{error}");
}

#[tokio::test]
async fn header_names_the_schema_and_the_message() {
    let text = r#"syntax = "proto3"; message A { int32 a = 1; } message B { int32 b = 1; }"#;
    let mut topic = Topic::new([(Protobuf, text.to_owned())]);
    let record = ConsumedRecord::new("orders").unwrap().with_value([8, 5]);
    topic.add_record(record.clone().with_header(VALUE_SCHEMA_HEADER, [0, 0, 0, 0, 1, 2, 2]));
    topic.add_record(record.with_header(VALUE_SCHEMA_HEADER, [0, 0, 0, 0, 1, 0]));
    assert_eq!(topic.values().await, [r#"{"b":5}"#, r#"{"a":5}"#]);
}

#[tokio::test]
async fn plain_json_keeps_its_bytes_if_it_does_not_fit() {
    let schema = json!({"properties": {"id": {"type": "integer"}, "mag": {"type": "number"}}});
    let mut topic = Topic::new([(Json, schema.to_string())]);
    let cases = [
        (r#"{"id":1.0,"mag":0.10000000000000001}"#, r#"{"id":1,"mag":0.1}"#, ""),
        (r#"{"mag":NaN}"#, r#"{"mag":"NaN"}"#, ""),
        (r#"{"id":"x","mag":2}"#, r#"{"mag":2.0}"#, r#"at .id: "x" does not fit"#),
        (r#"{"id":2,"more":3}"#, r#"{"id":2}"#, r#"at .: the schema has no field "more""#),
        (r#"{"mag":9007199254740993}"#, r#"{"mag":9007199254740992.0}"#, "at .mag: a double"),
        ("no JSON", "{}", "expected JSON"),
    ];
    for (value, ..) in cases {
        topic.add(value.as_bytes());
    }
    let source = SchemaSource::new(topic.decoder(), Some("orders-value@1")).await.unwrap();
    let mut rows = Rows::new("orders", Columns::new(), &source);
    topic.push_all(&mut rows).await.unwrap();
    for (row, (value, columns, error)) in rows_of(&rows.finish().unwrap()).iter().zip(cases) {
        assert_eq!(row.value, columns);
        assert!(row.error().unwrap_or_default().starts_with(error), "{value}: {}", row.record);
        assert_eq!(row.record["bytes"].is_null(), error.is_empty(), "{value}");
    }
}

#[tokio::test]
async fn failing_registry_adds_no_row() {
    let mut topic = Topic::new([(Avro, avro_record(&[("id", json!("int"))]))]);
    topic.add_json(1, r#"{"id":1}"#);
    let mut rows = topic.rows(Columns::new()).await;
    topic.status.store(503, Ordering::Relaxed);
    assert!(matches!(topic.push_all(&mut rows).await, Err(RowsError::Unavailable(_))));
    topic.status.store(403, Ordering::Relaxed);
    assert!(matches!(topic.push_all(&mut rows).await, Err(RowsError::Failed(_))));
    topic.status.store(200, Ordering::Relaxed);
    topic.push_all(&mut rows).await.unwrap();
    let finished = rows.finish().unwrap();
    assert_eq!((rows_of(&finished).len(), finished.undecoded), (1, 0));
}

#[tokio::test]
async fn schema_that_was_missing_serves_later_records() {
    let mut topic = Topic::new([(Avro, avro_record(&[("id", json!("int"))]))]);
    topic.add_json(1, r#"{"id":1000000000}"#);
    let mut rows = topic.rows(Columns::new()).await;
    topic.status.store(404, Ordering::Relaxed);
    topic.push_all(&mut rows).await.unwrap();
    topic.status.store(200, Ordering::Relaxed);
    topic.records[0].timestamp = thalweg_operations::clock::wall_clock();
    topic.push_all(&mut rows).await.unwrap();
    let values: Vec<_> = rows_of(&rows.finish().unwrap()).into_iter().map(|it| it.value).collect();
    assert_eq!(values, ["{}", r#"{"id":1000000000}"#]);
}

/// A topic whose second record renames a field, and widens another.
fn evolving_topic() -> Topic {
    let mut topic = Topic::new([
        (Avro, avro_record(&[("old", json!("string")), ("total", json!("float"))])),
        (Avro, avro_record(&[("new", json!("string")), ("total", json!("double"))])),
    ]);
    topic.add_json(1, r#"{"old":"a","total":0.1}"#);
    topic.add_json(2, r#"{"new":"b","total":0.2}"#);
    topic
}

/// Exports each record to a file of its own.
async fn export_apart(topic: &Topic) -> FinishedRows {
    let mut rows = topic.rows(Columns::new()).await;
    for record in &topic.records {
        rows.push(record.partition, &crate::file::borrowed(record), 0).await.unwrap();
        rows.encode().unwrap();
    }
    rows.finish().unwrap()
}

/// Whether each stored row matches its record.
async fn matches(topic: &Topic, finished: &FinishedRows) -> Vec<bool> {
    let schema = finished.schema.clone();
    let columns = Columns::of_schema(schema, finished.schema.highest_field_id()).unwrap();
    let records: Vec<_> = topic.records.iter().map(crate::file::borrowed).collect();
    let partition = topic.records[0].partition;
    let expected = topic.rows(columns).await.expected(partition, &records, |_| None).await.unwrap();
    let batches = finished.files.iter().flat_map(|file| batches(file.bytes.clone()));
    let stored = batches.flat_map(|batch| stored_rows(&batch).unwrap());
    stored.zip(expected).map(|(row, expected)| expected.matches(row.digest)).collect()
}

#[tokio::test]
async fn rows_of_older_schemas_match_only_their_records() {
    let mut topic = evolving_topic();
    let finished = export_apart(&topic).await;
    assert_eq!(finished.files.len(), 2);
    assert_eq!(matches(&topic, &finished).await, [true, true]);
    let original = topic.records[0].clone();
    let changes = [
        original.clone().with_value(topic.encode(1, r#"{"old":"a","total":0.2}"#)),
        original.clone().with_value(topic.encode(2, r#"{"new":"a","total":0.1}"#)),
        original.clone().with_key(""),
        original.clone().with_header("h", ""),
        ConsumedRecord { value: None, ..original },
    ];
    for changed in changes {
        topic.records[0] = changed;
        assert_eq!(matches(&topic, &finished).await, [false, true]);
    }
}

#[tokio::test]
async fn undecoded_row_matches_after_its_schema_is_registered() {
    let topic = evolving_topic();
    topic.status.store(404, Ordering::Relaxed);
    let finished = topic.export().await;
    assert_eq!(finished.undecoded, 2);
    topic.status.store(200, Ordering::Relaxed);
    assert_eq!(matches(&topic, &finished).await, [true, true]);
}

#[cfg(feature = "defects")]
#[tokio::test]
async fn reused_column_id_is_found() {
    use thalweg_safeguards::defects::{Defect, plant};

    let topic = evolving_topic();
    let defect = plant(Defect::ReuseColumnId);
    let finished = export_apart(&topic).await;
    drop(defect);
    assert!(matches(&topic, &finished).await.contains(&false));
}

#[tokio::test]
async fn one_file_has_all_versions_and_gains_no_column() {
    let mut topic = evolving_topic();
    topic.schemas.push((Avro, avro_record(&[("other", json!("int"))])));
    topic.versions = 2;
    topic.add_json(3, r#"{"other":1}"#);
    let source = SchemaSource::new(topic.decoder(), None).await.unwrap();
    let mut rows = Rows::for_one_file("orders", &source).await.unwrap();
    let mut bytes = Vec::new();
    for record in &topic.records {
        rows.push(record.partition, &crate::file::borrowed(record), 0).await.unwrap();
        rows.encode().unwrap();
        bytes.extend(rows.take_encoded());
    }
    let mut finished = rows.finish().unwrap();
    let [file] = &mut finished.files[..] else { panic!("expected one file") };
    file.bytes = Bytes::from([&bytes[..], &file.bytes].concat());
    let rows = rows_of(&finished);
    assert_eq!(rows[1].value, r#"{"total":0.2,"new":"b"}"#);
    assert!(rows[2].error().unwrap().starts_with("a file cannot gain columns"));
    assert!(rows[2].record["bytes"].is_string());
}

#[tokio::test]
async fn bounds_and_counts_cover_all_row_groups() {
    let decimal = |digits| json!({"type": "bytes", "logicalType": "decimal", "precision": digits});
    let fields =
        [("small", decimal(5)), ("large", decimal(30)), ("name", json!(["null", "string"]))];
    let mut topic = Topic::new([(Avro, avro_record(&fields))]);
    topic.add_json(1, r#"{"small":300,"large":-300,"name":"b"}"#);
    topic.add_json(1, r#"{"small":-2,"large":2,"name":null}"#);
    topic.add_json(1, r#"{"small":7,"large":1,"name":"a"}"#);
    let finished = export_apart(&topic).await;
    let file = finished.files[0].data_file("file:///orders/data/1.parquet".to_owned());
    let id = |name| finished.schema.field_id_by_name(name).unwrap();
    let bounds = |name| [file.lower_bounds(), file.upper_bounds()].map(|it| it[&id(name)].clone());
    let digits = |name| bounds(name).map(|bound| bound.literal().clone());
    assert_eq!(digits("small"), [-2, 300].map(PrimitiveLiteral::Int128));
    assert_eq!(digits("large"), [-300, 2].map(PrimitiveLiteral::Int128));
    assert_eq!(bounds("name"), ["a", "b"].map(Datum::string));
    assert_eq!(bounds("_record.offset"), [0, 2].map(Datum::long));
    assert_eq!((file.record_count(), file.null_value_counts()[&id("name")]), (3, 1));
    assert_eq!(file.file_size_in_bytes(), finished.files[0].bytes.len() as u64);
}
