//! Compares every message with its hand-made vector, encoding and decoding.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::fs;

use bytes::Bytes;
use thalweg_protocol::batch::{BatchLimits, BatchReader, Scratch, check_produced};
use thalweg_protocol::frame::{
    WireProtocol, decode_body, decode_request_header, decode_response_header, error_frame,
    request_frame, response_frame_in,
};
use thalweg_protocol::native::{
    Api, ApiError, AuthenticateResponse, LoggedIn, MetadataRequest, PREFACE, Request,
    RequestHeader, ResponseHeader, Tags,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, ProducerId, Sequence, TimestampMs};

use super::access_samples;
use super::broker_samples;
use super::cluster_samples;
use super::find_samples;
use super::group_samples;
use super::mirror_samples;
use super::move_samples;
use super::queue_samples;
use super::registry_samples;
use super::remote_samples;
use super::samples;
use super::transaction_samples;
use super::vectors::{self, Kind};
use super::whole::echo;

/// Compares a request and its response with their vectors.
fn check<R>(pair: (R, R::Response))
where
    R: Request + PartialEq + Debug,
    R::Response: PartialEq + Debug,
{
    check_version(R::API.name(), 0, pair);
}

/// Like [`check`], for a later version, whose vectors have its number in their names.
fn check_version<R>(name: &str, version: u16, pair: (R, R::Response))
where
    R: Request + PartialEq + Debug,
    R::Response: PartialEq + Debug,
{
    let number = R::API.number();
    let request = vectors::named(&format!("{name}_request"));
    assert_eq!((request.kind, request.api), (Kind::Request, number));
    let header = RequestHeader {
        api: number,
        version,
        correlation: u32::from(number) + 1000,
        timeout_ms: if R::API == Api::Handshake { 5000 } else { 30_000 },
        tags: Tags::default(),
    };
    assert_eq!(request_frame(&header, &pair.0).concat(), request.bytes, "{name}: request");
    let (found, body) = decode_request_header(request.frame()).unwrap();
    assert_eq!(found, header);
    assert_eq!(decode_body::<R>(body), Ok(pair.0));

    let response = vectors::named(&format!("{name}_response"));
    assert_eq!((response.kind, response.api), (Kind::Response(version), number));
    let header = ResponseHeader::ok(u32::from(number) + 1000);
    let frame = response_frame_in(version, &header, Some(&pair.1)).concat();
    assert_eq!(frame, response.bytes, "{name}: response");
    let (found, body) = decode_response_header(response.frame()).unwrap();
    assert_eq!(found, header);
    assert_eq!(decode_body::<R::Response>(body.in_version(version)), Ok(pair.1));
}

/// The record batch whose length field ends at byte `start` of a vector.
fn batch_in(name: &str, start: usize) -> Bytes {
    let bytes = vectors::named(name).bytes;
    let length = u32::from_be_bytes(*bytes[..start].last_chunk().unwrap());
    let batch = bytes.slice(start..start + usize::try_from(length).unwrap());
    assert_eq!(batch[16], 2, "{name}: no batch of magic 2 begins at byte {start}");
    batch
}

fn produced_batch() -> Bytes {
    batch_in("produce_request", 55)
}

fn fetched_batch() -> Bytes {
    batch_in("fetch_response", 73)
}

#[test]
fn connection_requests_match_vectors() {
    check(samples::handshake());
    check(samples::authenticate());
    check(samples::metadata());
    check_version("metadata_1", 1, samples::metadata_1());
    check(samples::describe_cluster());
}

#[test]
fn replica_requests_match_vectors() {
    check_version("describe_cluster_1", 1, cluster_samples::describe_cluster_1());
    check_version("describe_cluster_2", 2, cluster_samples::describe_cluster_2());
    check(cluster_samples::check_cluster());
    check(cluster_samples::list_problems());
    check_version("alter_topics_1", 1, cluster_samples::alter_topics_1());
    check_version("describe_topics_1", 1, cluster_samples::describe_topics_1());
    check(cluster_samples::describe_replicas());
    check(cluster_samples::elect_leaders());
    check(cluster_samples::stray_replicas());
    check(cluster_samples::rebuild_replicas());
    check(cluster_samples::remove_broker());
    check(cluster_samples::upgrade_cluster());
    check(cluster_samples::voters());
    check(cluster_samples::resume_expiry());
}

#[test]
fn move_requests_match_vectors() {
    check_version("describe_topics_2", 2, move_samples::describe_topics_2());
    check(move_samples::move_replicas());
    check(move_samples::describe_moves());
    check(move_samples::drain_broker());
    check(move_samples::cluster_settings());
    check(move_samples::broker_settings());
}

#[test]
fn topic_requests_match_vectors() {
    check(samples::create_topics());
    check(samples::delete_topics());
    check(samples::alter_topics());
    check(samples::describe_topics());
    check(samples::compact_topics());
}

#[test]
fn record_requests_match_vectors() {
    check(samples::produce(produced_batch()));
    check(samples::fetch(fetched_batch()));
    check_version("fetch_1", 1, samples::fetch_1());
    check(samples::list_offsets());
    check(samples::init_producer());
    check(samples::leader_epoch());
    check(samples::delete_records());
    check(find_samples::find_records());
    check_version("find_records_1", 1, find_samples::find_records_1());
}

#[test]
fn group_requests_match_vectors() {
    check(group_samples::find_coordinator());
    check(group_samples::group_heartbeat());
    check(group_samples::commit_offsets());
    check(group_samples::fetch_offsets());
    check(group_samples::describe_groups());
    check(group_samples::list_groups());
    check(group_samples::delete_groups());
    check(group_samples::delete_offsets());
}

#[test]
fn transaction_requests_match_vectors() {
    check_version("produce_1", 1, transaction_samples::produce_1());
    check_version("fetch_2", 2, transaction_samples::fetch_2());
    check_version("list_offsets_1", 1, transaction_samples::list_offsets_1());
    check_version("init_producer_1", 1, transaction_samples::init_producer_1());
    check_version("find_coordinator_1", 1, transaction_samples::find_coordinator_1());
    check_version("commit_offsets_1", 1, transaction_samples::commit_offsets_1());
    check_version("fetch_offsets_1", 1, transaction_samples::fetch_offsets_1());
    check(transaction_samples::end_transaction());
    check(transaction_samples::list_transactions());
    check(transaction_samples::describe_transaction());
}

#[test]
fn queue_requests_match_vectors() {
    check(queue_samples::receive(fetched_batch()));
    check_version("receive_1", 1, queue_samples::receive_1());
    check(queue_samples::queue_heartbeat());
    check(queue_samples::start_queue());
    check(queue_samples::group_settings());
    check(queue_samples::list_jobs());
    check(queue_samples::change_jobs());
    check(queue_samples::export_queue());
    check_version("describe_groups_1", 1, queue_samples::describe_groups_1());
    check_version("describe_groups_2", 2, queue_samples::describe_groups_2());
    check_version("list_groups_1", 1, queue_samples::list_groups_1());
}

#[test]
fn remote_requests_match_vectors() {
    check(remote_samples::describe_tiers());
    check(remote_samples::describe_remote());
    check(remote_samples::verify_remote());
    check(remote_samples::attach_remote());
    check_version("describe_remote_1", 1, remote_samples::describe_remote_1());
    check_version("attach_remote_1", 1, remote_samples::attach_remote_1());
    check(remote_samples::list_catalogs());
}

#[test]
fn registry_request_matches_vectors() {
    check(registry_samples::call_registry());
}

#[test]
fn mirror_requests_match_vectors() {
    check(mirror_samples::append_mirrored());
    check(mirror_samples::promote_topics());
    check(mirror_samples::copy_offsets());
    check_version("copy_offsets_1", 1, mirror_samples::copy_offsets_1());
}

#[test]
fn access_requests_match_vectors() {
    check(access_samples::describe_access());
    check(access_samples::alter_access());
    check(access_samples::explain_access());
    check(access_samples::export_access());
    check(access_samples::security_status());
}

#[test]
fn messages_between_brokers_match_vectors() {
    check(broker_samples::replica_fetch(batch_in("replica_fetch_response", 84)));
    check(broker_samples::replica_synced());
    check(broker_samples::replica_read());
    check(broker_samples::shard_call());
    check(broker_samples::cluster_call());
    check(broker_samples::probe());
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
fn every_request_has_vectors() {
    let vectors = vectors::all();
    for api in Api::ALL {
        for (kind, half) in [(Kind::Request, "request"), (Kind::Response(0), "response")] {
            let name = format!("{}_{half}", api.name());
            let found = vectors.iter().find(|vector| vector.name == name);
            let vector = found.unwrap_or_else(|| panic!("{name}.hex is missing"));
            assert_eq!((vector.kind, vector.api), (kind, api.number()));
        }
    }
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
    for vector in vectors::frames().iter().filter(|v| v.kind != Kind::ResponseNewer) {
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
        let (_, mut response) = samples::handshake();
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
    let (mut request, mut response) = samples::authenticate();
    request.token = Bytes::from_static(b"pencil");
    response.token = request.token.clone();
    let printed = format!("{request:?} {response:?} {:?}", access_samples::alter_access());
    assert!(printed.contains("billing"), "{printed}");
    assert!(!printed.contains("pencil") && !printed.contains("112, 101"), "{printed}");
}
