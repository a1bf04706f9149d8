//! Keys that only resemble the framing.

use thalweg_harness::schemas::{avro_bytes, avro_long, framed};

use crate::support::Setup;

const ORDER: &str = r#"{"type": "record", "name": "O", "fields": [{"name": "id", "type": "int"}]}"#;

#[tokio::test]
async fn integer_keys_cause_few_requests_and_no_error() {
    let setup = Setup::new("AVRO", &[ORDER, r#""string""#, ORDER]);
    let value = framed(1, &avro_long(7));
    let longs = (0..200_i64).map(|it| (1_000_000_000_000 + it * 100_000_000).to_be_bytes());
    for key in longs {
        let record = setup.decoder.record(Some(&key), Some(&value)).await;
        assert_eq!((&record.key, record.value_json()), (&None, Some(r#"{"id":7}"#)));
    }
    // A slow machine gets a few more requests every ten seconds.
    assert!(setup.registry.requests() < 50, "{}", setup.registry.requests());

    let key = framed(2, &avro_bytes("de"));
    let other_topic = setup.decoder.record(Some(&key), Some(&framed(3, &avro_long(7)))).await;
    assert_eq!(other_topic.key_json(), Some(r#""de""#));
}

#[tokio::test]
async fn doubtful_key_must_fit_its_schema_exactly() {
    let setup = Setup::new("AVRO", &[ORDER, r#""string""#]);
    let (value, uuid) = (framed(1, &avro_long(7)), framed(1 << 30, &[7; 11]));
    let with_type_of_value = framed(1, &avro_long(100_000));
    for key in [with_type_of_value, framed(2, b"abc"), framed(2, b"\x04\xff\xff"), uuid] {
        assert_eq!(setup.decoder.key(&key, Some(&value)).await, None, "{key:?}");
    }
    assert!(setup.decoder.key(&framed(2, b"abcd"), None).await.unwrap().json.is_err());
}

#[tokio::test]
async fn doubtful_key_reports_an_unavailable_registry() {
    let setup = Setup::new("AVRO", &[]);
    setup.registry.respond("/schemas/ids/1", 503, "");
    assert!(setup.decoder.key(&framed(1, b"abc"), None).await.unwrap().json.is_err());
}
