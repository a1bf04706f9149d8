//! Decodes every vector, encodes it to the same bytes again, and checks its headers and batches.

use std::collections::BTreeSet;
use std::fs;

use bytes::Bytes;
use thalweg_protocol::batch::{BatchLimits, BatchReader, Scratch, check_produced};
use thalweg_protocol::frame::{
    WireProtocol, decode_body, decode_request_header, decode_response_header, error_frame,
    response_frame_in,
};
use thalweg_protocol::native::{
    AlterAccessRequest, Api, ApiError, AuthenticateRequest, AuthenticateResponse,
    HandshakeResponse, LoggedIn, MetadataRequest, PREFACE, RequestHeader, ResponseHeader, Tags,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, ProducerId, Sequence, TimestampMs};

use super::vectors::{self, VectorKind, VectorPair};
use super::whole::echo;

/// The record batch whose length field ends at byte `start` of a vector.
fn batch_in(name: &str, start: usize) -> Bytes {
    let bytes = vectors::named(name).bytes;
    let length = u32::from_be_bytes(*bytes[..start].last_chunk().unwrap());
    let batch = bytes.slice(start..start + usize::try_from(length).unwrap());
    assert_eq!(batch[16], 2, "{name}: no batch of magic 2 begins at byte {start}");
    batch
}

fn produced_batch() -> Bytes {
    batch_in("produce_1_request", 55)
}

fn fetched_batch() -> Bytes {
    batch_in("fetch_2_response", 79)
}

#[test]
fn every_version_has_vectors_with_its_headers() {
    for VectorPair { api, version, request, response } in vectors::exchanges() {
        let number = api.number();
        let correlation = u32::from(number) + 1000;
        let timeout_ms = if api == Api::Handshake { 5000 } else { 30_000 };

        assert_eq!((request.kind, request.api), (VectorKind::Request, number), "{}", request.name);
        let (header, _) = decode_request_header(request.frame()).unwrap();
        let tags = Tags::default();
        assert_eq!(header, RequestHeader { api: number, version, correlation, timeout_ms, tags });

        assert_eq!((response.kind, response.api), (VectorKind::Response(version), number));
        let (header, _) = decode_response_header(response.frame()).unwrap();
        assert_eq!(header, ResponseHeader::ok(correlation), "{}", response.name);
    }
}

#[test]
fn fetched_batch_equals_produced_one_except_offset_and_epoch() {
    let produced = produced_batch();
    let fetched = fetched_batch();
    let differing: BTreeSet<usize> =
        (0..produced.len()).filter(|place| produced[*place] != fetched[*place]).collect();
    assert!(!differing.is_empty());
    assert!(differing.iter().all(|place| matches!(place, 0..8 | 12..16)), "{differing:?}");
    assert_eq!(fetched[..8], 40_i64.to_be_bytes());
    assert_eq!(fetched[12..16], 7_i32.to_be_bytes());
}

#[test]
fn batch_in_vectors_is_valid() {
    let limits = BatchLimits {
        batch_bytes_max: 1 << 20,
        inflated_bytes_max: 1 << 20,
        ratio_max: 100,
        timestamp_max: TimestampMs::new(1_700_000_000_007),
        timestamp_min: TimestampMs::new(0),
        keys_required: false,
        delay: None,
    };
    let header = check_produced(&produced_batch(), &limits, &mut Scratch::new()).unwrap();
    assert_eq!((header.producer, header.base_sequence), (ProducerId::new(4000), Sequence::FIRST));

    let batch = BatchReader::new(fetched_batch()).next().unwrap().unwrap();
    assert_eq!(batch.header.leader_epoch, LeaderEpoch::new(7));
    let records = batch.records().unwrap();
    let read: Vec<_> = records
        .iter()
        .map(|record| {
            let record = record.unwrap();
            let headers: Vec<_> =
                record.headers.iter().map(|header| (header.key_text(), header.value)).collect();
            format!(
                "{} {} {:?} {:?} {headers:?}",
                record.offset,
                record.timestamp,
                record.key.map(String::from_utf8_lossy),
                record.value.map(String::from_utf8_lossy)
            )
        })
        .collect();
    assert_eq!(
        read,
        [
            r#"40 1700000000000 Some("net") Some("{\"mag\":4.1}") []"#,
            r#"41 1700000000005 None Some("no key") []"#,
            r#"42 1700000000007 Some("gone") None [("trace", Some([1, 2])), ("trace", None)]"#,
        ]
    );
}

#[test]
fn manifest_lists_every_vector() {
    let vectors = vectors::all();
    let listed: BTreeSet<String> = vectors.iter().map(|v| format!("{}.hex", v.name)).collect();
    let present: BTreeSet<String> = fs::read_dir(vectors::folder())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name != "manifest.txt")
        .collect();
    assert_eq!(listed, present);
}

#[test]
fn vectors_are_encoded_canonically() {
    for vector in vectors::frames().iter().filter(|v| v.kind != VectorKind::ResponseNewer) {
        let echoed = echo(vector.kind, vector.api, vector.frame()).unwrap();
        assert_eq!(echoed, vector.bytes, "{}", vector.name);
    }
}

#[test]
fn length_fields_match_content() {
    for vector in vectors::frames() {
        let length = u32::from_be_bytes(*vector.bytes.first_chunk().unwrap());
        assert_eq!(usize::try_from(length).unwrap(), vector.frame().len(), "{}", vector.name);
    }
}

#[test]
fn preface_selects_native_protocol() {
    let preface = vectors::named("preface").bytes;
    assert_eq!(preface[..], PREFACE);
    assert_eq!(WireProtocol::detect(&preface), WireProtocol::Native { version: 1 });
}

#[test]
fn unknown_request_tags_are_separate_from_body() {
    let vector = vectors::named("header_request_tagged");
    let (header, body) = decode_request_header(vector.frame()).unwrap();
    assert_eq!((header.api, header.correlation, header.timeout_ms), (3, 7, 1500));
    assert_eq!(header.tags.get(9).unwrap()[..], [0xca, 0xfe]);
    assert_eq!(header.tags.get(300).unwrap()[..], []);
    assert_eq!(header.tags.get(0), None);
    let body = decode_body::<MetadataRequest>(body);
    assert_eq!(body, Ok(MetadataRequest { names: None, ids: vec![] }));
}

#[test]
fn unknown_response_tags_are_skipped() {
    let vector = vectors::named("header_response_tagged");
    let (header, body) = decode_response_header(vector.frame()).unwrap();
    assert_eq!(header, ResponseHeader { throttle_ms: 250, ..ResponseHeader::ok(7) });
    let expected = AuthenticateResponse { done: true, token: Bytes::new() };
    assert_eq!(decode_body(body), Ok(expected));
}

#[test]
fn error_response_matches_vector() {
    let vector = vectors::named("header_response_error");
    let message = "64 requests in flight, at most 64 are taken";
    let header = ResponseHeader::failed(8, ApiError::new(ErrorCode::Overloaded, message));
    assert_eq!(error_frame(&header).concat(), vector.bytes);
    let (found, body) = decode_response_header(vector.frame()).unwrap();
    assert_eq!(found, header);
    assert_eq!(body.remaining(), 0);
}

#[test]
fn login_response_matches_vector() {
    let vector = vectors::named("header_response_login");
    let login = LoggedIn { user: "billing".into(), lifetime_ms: Some(3_600_000) };
    let header = ResponseHeader::logged_in(9, login);
    let body = AuthenticateResponse { done: true, token: Bytes::new() };
    assert_eq!(response_frame_in(0, &header, Some(&body)).concat(), vector.bytes);
    assert_eq!(decode_response_header(vector.frame()).unwrap().0, header);
}

#[test]
fn optional_login_leaves_mechanisms_empty() {
    for required in [false, true] {
        let mut response: HandshakeResponse = vectors::named("handshake_response").message();
        response.mechanisms.clear();
        response.offer_login(&["SCRAM-SHA-512", "PLAIN"], required);
        assert_eq!(response.login_mechanisms().collect::<Vec<_>>(), ["SCRAM-SHA-512", "PLAIN"]);
        assert_eq!(response.requires_login(), required);
        assert_eq!(response.mechanisms.is_empty(), !required);
        assert_eq!(response.features.contains(&"login:PLAIN".to_owned()), !required);
    }
}

#[test]
fn passwords_and_tokens_are_not_printed() {
    let mut request: AuthenticateRequest = vectors::named("authenticate_request").message();
    let mut response: AuthenticateResponse = vectors::named("authenticate_response").message();
    let changes: AlterAccessRequest = vectors::named("alter_access_request").message();
    request.token = Bytes::from_static(b"pencil");
    response.token = request.token.clone();
    let printed = format!("{request:?} {response:?} {changes:?}");
    assert!(printed.contains("billing"), "{printed}");
    assert!(!printed.contains("pencil") && !printed.contains("112, 101"), "{printed}");
}
