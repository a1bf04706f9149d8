//! The framing, and values with a JSON Schema.

use thalweg_harness::schemas::framed;
use thalweg_protocol::batch::HeadersRef;
use thalweg_registry_client::{DecodedRecord, Decoder, SchemaFormat};

use crate::support::DecoderSetup;

#[tokio::test]
async fn json_keeps_its_digits_and_becomes_one_line() {
    let setup = DecoderSetup::new("JSON", &["{}"]);
    let payload = b"{\r\n\t\"id\": 18446744073709551617,\n\"a\":[4.10,\"x\\ny\"]}";
    let expected = r#"{"id": 18446744073709551617,"a":[4.10,"x\ny"]}"#;
    assert_eq!(setup.json(1, payload).await, expected);
    setup.refuses(1, b"{} {}", "trailing characters").await;
    setup.refuses(1, b"\"\xff\"", "utf-8").await;
    setup.survives_mutations(payload).await;
}

#[tokio::test]
async fn non_finite_numbers_become_strings() {
    let setup = DecoderSetup::new("JSON", &["{}"]);
    let payload = br#"{"a\"NaN//":NaN,"b\\":[-Infinity,1.10]}"#;
    assert_eq!(setup.json(1, payload).await, r#"{"a\"NaN//":"NaN","b\\":["-Infinity",1.10]}"#);
}

#[tokio::test]
async fn title_names_the_type_unless_there_is_a_choice() {
    let setup =
        DecoderSetup::new("JSON", &[r#"{"title": "Paid"}"#, r#"{"title": "Any", "oneOf": []}"#]);
    assert_eq!(setup.annotations(1, b"{}").await.type_name.unwrap(), "Paid");
    assert_eq!(setup.annotations(2, b"{}").await.type_name, None);
}

#[tokio::test]
async fn other_bytes_cause_no_request() {
    let setup = DecoderSetup::new("JSON", &["{}"]);
    for bytes in [&b""[..], b"{}", b"\0\0\0\x01", &17_u64.to_be_bytes(), &framed(1 << 31, b"1")] {
        assert_eq!(setup.decoder.decode(bytes).await, None, "{bytes:?}");
    }
    assert_eq!(setup.decoder.record(None, None, HeadersRef::default()).await, DecodedRecord::NONE);
    assert_eq!(Decoder::default().decode(&framed(1, b"1")).await, None);
    assert_eq!(setup.registry.requests(), 0);
}

#[tokio::test]
async fn key_and_value_are_decoded_separately() {
    let setup = DecoderSetup::new("JSON", &["{}"]);
    let record = setup
        .decoder
        .record(Some(&framed(2, b"1")), Some(&framed(1, b"2")), HeadersRef::default())
        .await;
    assert_eq!((record.key_json(), record.value_json()), (None, Some("2")));
    assert!(record.error().unwrap().to_string().starts_with("cannot get schema 2"));
    assert_eq!(record.value.unwrap().format, Some(SchemaFormat::Json));
}
