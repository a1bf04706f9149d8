//! Keys that only resemble the framing, and the lookup of key subjects.

use thalweg_harness::schemas::{avro_bytes, avro_long, framed};
use thalweg_protocol::batch::HeadersRef;
use thalweg_registry_client::DecodeError;

use crate::support::{DecoderSetup, options};

const ORDER: &str = r#"{"type": "record", "name": "O", "fields": [{"name": "id", "type": "int"}]}"#;

#[tokio::test]
async fn integer_keys_cause_few_requests_and_no_error() {
    let setup = DecoderSetup::new("AVRO", &[ORDER, r#""string""#, ORDER]);
    let value = framed(1, &avro_long(7));
    let longs = (0..200_i64).map(|it| (1_000_000_000_000 + it * 100_000_000).to_be_bytes());
    for key in longs {
        let record = setup.decoder.record(Some(&key), Some(&value), HeadersRef::default()).await;
        assert_eq!((&record.key, record.value_json()), (&None, Some(r#"{"id":7}"#)));
    }
    // A slow machine gets a few more requests every ten seconds.
    assert!(setup.registry.requests() < 50, "{}", setup.registry.requests());

    let key = framed(2, &avro_bytes("de"));
    let other_topic = setup
        .decoder
        .record(Some(&key), Some(&framed(3, &avro_long(7))), HeadersRef::default())
        .await;
    assert_eq!(other_topic.key_json(), Some(r#""de""#));
}

#[tokio::test]
async fn ambiguous_key_must_fit_its_schema_exactly() {
    let setup = DecoderSetup::new("AVRO", &[ORDER, r#""string""#]);
    let value = framed(1, &avro_long(7));
    let uuid = framed(1 << 30, &[7; 11]);
    let with_type_of_value = framed(1, &avro_long(100_000));
    for key in [with_type_of_value, framed(2, b"abc"), framed(2, b"\x04\xff\xff"), uuid] {
        assert_eq!(setup.decoder.key(&key, Some(&value)).await, None, "{key:?}");
    }
    assert!(setup.decoder.key(&framed(2, b"abcd"), None).await.unwrap().json.is_err());
}

#[tokio::test]
async fn ambiguous_key_reports_an_unavailable_registry() {
    let setup = DecoderSetup::new("AVRO", &[]);
    setup.registry.respond("/schemas/ids/1", 503, "");
    assert!(setup.decoder.key(&framed(1, b"abc"), None).await.unwrap().json.is_err());
}

#[tokio::test]
async fn integer_keys_spoil_no_other_topic() {
    let setup = DecoderSetup::new("AVRO", &[r#""string""#]);
    setup.registry.add(100, "AVRO", r#""string""#);
    let numbers = setup.decoder.for_topic("numbers");
    for id in 101..110 {
        assert_eq!(numbers.key(&framed(id, b"abc"), Some(b"{}")).await, None);
    }
    // An id of another magnitude is tried even in the same topic.
    for (decoder, id) in [(setup.decoder.for_topic("countries"), 100), (numbers, 1)] {
        let record = decoder
            .record(Some(&framed(id, &avro_bytes("de"))), Some(b"{}"), HeadersRef::default())
            .await;
        assert_eq!(record.key_json(), Some(r#""de""#));
    }
}

#[tokio::test]
async fn search_decodes_a_key_or_reports_it() {
    let setup = DecoderSetup::new("AVRO", &[]);
    setup.registry.add(1 << 20, "AVRO", r#""string""#);
    let search = setup.decoder.for_search("mixed");
    let mut integers = ((1 << 20) + 1..1 << 21).map(|id| framed(id, b"abc"));
    for key in integers.by_ref().take(10) {
        assert_eq!(search.key(&key, None).await, None);
    }
    let key = search.key(&framed(1 << 20, &avro_bytes("de")), None).await;
    assert_eq!(key.unwrap().json.unwrap(), r#""de""#);
    for key in integers.take(2000) {
        if let Some(untried) = search.key(&key, None).await {
            assert!(matches!(untried.json, Err(DecodeError::NotTried { .. })), "{untried:?}");
            return;
        }
    }
    panic!("no key was reported as not tried");
}

#[tokio::test]
async fn failed_lookup_does_not_rule_out_a_key_subject() {
    let server = DecoderSetup::new("AVRO", &[]).registry;
    let registry = thalweg_registry_client::Registry::remote(&options(&server.url())).unwrap();
    assert!(registry.may_have_key_subject("table").await);
    for (subject, expected) in [("table-keys-value", false), (":.other:table-key", true)] {
        server.add_document("/subjects?subjectPrefix=:*:table-key", &vec![subject].into());
        assert_eq!(registry.may_have_key_subject("table").await, expected);
    }
}
