//! Tests headers, records, and what is special about single fields.

use bytes::Bytes;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::kafka::alter_user_scram_credentials::AlterUserScramCredentialsRequest;
use thalweg_protocol::kafka::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use thalweg_protocol::kafka::describe_acls::DescribeAclsRequest;
use thalweg_protocol::kafka::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribedSharePartition,
};
use thalweg_protocol::kafka::fetch::{FetchRequest, FetchResponse, FetchedPartition, FetchedTopic};
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataResponse, MetadataTopic};
use thalweg_protocol::kafka::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::kafka::{
    ApiKey, Wire, decode_request, decode_request_header, request_frame, response_frame,
};

/// Decodes a body in this version.
fn decode<T: Wire>(api: ApiKey, version: u16, body: &[u8]) -> Result<T, DecodeError> {
    let reader = Reader::new(Bytes::copy_from_slice(body)).in_version(version);
    let mut reader = reader.in_flexible(api.is_flexible(version.cast_signed()));
    let value = T::decode(&mut reader, api.name())?;
    reader.finish(api.name())?;
    Ok(value)
}

fn metadata(version: u16, body: &[u8]) -> Result<MetadataRequest, DecodeError> {
    decode(ApiKey::Metadata, version, body)
}

fn encode(version: u16, flexible: bool, value: &impl Wire) -> Vec<u8> {
    let mut writer = Writer::new();
    writer.set_version(version);
    writer.set_flexible(flexible);
    value.encode(&mut writer);
    writer.into_bytes().to_vec()
}

#[test]
fn unknown_version_still_has_a_header() {
    let frame = Bytes::from_static(b"\0\x12\0\x63\0\0\0\x07\0\x02me\xff\xff\xff\xff\xff");
    let (header, _) = decode_request_header(frame).unwrap();
    assert_eq!((header.api_key, header.api_version, header.correlation_id), (18, 99, 7));
    assert_eq!((header.client_id.as_deref(), header.api()), (Some("me"), None));
}

#[test]
fn api_versions_response_keeps_its_first_header() {
    let response = response_frame::<ApiVersionsRequest>(3, 7, &ApiVersionsResponse::default());
    // Length, correlation id, error code, empty list, throttle time, no tagged fields.
    assert_eq!(response.concat(), b"\0\0\0\x0c\0\0\0\x07\0\0\x01\0\0\0\0\0");
    let response = response_frame::<MetadataRequest>(9, 7, &MetadataResponse::default()).concat();
    assert_eq!(response[..9], *b"\0\0\0\x15\0\0\0\x07\0");
}

#[test]
fn produced_records_are_slices_of_the_frame() {
    let records = Some(Bytes::from(vec![7; 5000]));
    let partition_data = vec![ProducePartition { records, ..Default::default() }];
    let topic_data = vec![ProduceTopic { partition_data, ..Default::default() }];
    let request = ProduceRequest { topic_data, ..Default::default() };
    let frame = Bytes::from(request_frame(9, 1, None, &request).concat()).slice(4..);

    let (_, body) = decode_request_header(frame.clone()).unwrap();
    let decoded: ProduceRequest = decode_request(body).unwrap();
    assert_eq!(decoded, request);
    let found = decoded.topic_data[0].partition_data[0].records.as_ref().unwrap();
    assert!(frame.as_ptr_range().contains(&found.as_ptr()));
}

#[test]
fn fetched_records_are_not_copied() {
    let logs = [Bytes::from(vec![1; 5000]), Bytes::from(vec![2; 5000])];
    let partition =
        |records: &Bytes| FetchedPartition { records: Some(records.clone()), ..Default::default() };
    let topic =
        FetchedTopic { partitions: logs.iter().map(partition).collect(), ..Default::default() };
    let response = FetchResponse { responses: vec![topic], ..Default::default() };
    for version in ApiKey::Fetch.versions() {
        let chunks = response_frame::<FetchRequest>(version, 7, &response);
        let shared: Vec<_> = chunks.iter().filter(|chunk| chunk.len() == 5000).collect();
        assert_eq!(shared.len(), 2, "version {version}");
        assert_eq!(shared[0].as_ptr(), logs[0].as_ptr());
        assert_eq!(shared[1].as_ptr(), logs[1].as_ptr());
    }
}

#[test]
fn all_topics_are_null_or_before_version_1_empty() {
    let all = MetadataRequest { topics: None, ..Default::default() };
    assert_eq!(encode(0, false, &all), [0, 0, 0, 0]);
    assert_eq!(encode(1, false, &all), [0xff, 0xff, 0xff, 0xff]);
    assert_eq!(metadata(0, &[0, 0, 0, 0]).unwrap().topics, Some(vec![]));
    assert_eq!(metadata(1, &[0xff, 0xff, 0xff, 0xff]).unwrap().topics, None);
    let null = DecodeError::Value { what: "MetadataRequest.topics", found: -1 };
    assert_eq!(metadata(0, &[0xff, 0xff, 0xff, 0xff]), Err(null));
}

#[test]
fn absent_field_has_its_default() {
    assert!(metadata(3, &[0, 0, 0, 0]).unwrap().allow_auto_topic_creation);
    assert!(!metadata(4, &[0, 0, 0, 0, 0]).unwrap().allow_auto_topic_creation);
}

#[test]
fn unsupported_field_is_left_out() {
    let topic = MetadataTopic { name: Some("a".to_owned()), ..Default::default() };
    let request = MetadataRequest {
        topics: Some(vec![topic]),
        include_topic_authorized_operations: true,
        ..Default::default()
    };
    assert_eq!(encode(1, false, &request), [0, 0, 0, 1, 0, 1, b'a']);
}

#[test]
fn negative_length_other_than_null_is_refused() {
    let error = |found| Err(DecodeError::Value { what: "MetadataRequest.topics", found });
    assert_eq!(metadata(1, &[0xff, 0xff, 0xff, 0xfe]), error(-2));
    assert_eq!(metadata(1, &[0x80, 0, 0, 0]), error(i64::from(i32::MIN)));
    let error = DecodeError::Value { what: "MetadataTopic.name", found: -2 };
    assert_eq!(metadata(1, &[0, 0, 0, 1, 0xff, 0xfe]), Err(error));
}

#[test]
fn too_long_varint_is_refused() {
    let error = DecodeError::Value { what: "MetadataRequest.topics", found: 1 };
    assert_eq!(metadata(9, &[0x81, 0x80, 0x80, 0x80, 0x80, 0]), Err(error));
}

#[test]
fn invalid_text_is_refused() {
    let error = DecodeError::Text { what: "MetadataTopic.name" };
    assert_eq!(metadata(1, &[0, 0, 0, 1, 0, 1, 0xff]), Err(error));
    // 32,768 bytes, one more than a text has in any version.
    let body = [&[2, 0x81, 0x80, 2][..], "a".repeat(40_000).as_bytes()].concat();
    let error = DecodeError::Value { what: "MetadataTopic.name", found: 32_768 };
    assert_eq!(metadata(9, &body), Err(error));
}

#[test]
fn long_text_is_truncated_at_character() {
    let text = "ä".repeat(20_000);
    assert_eq!(encode(0, false, &text)[..2], 32_766_i16.to_be_bytes());
    assert_eq!(encode(0, false, &text).len(), 2 + 32_766);
    assert_eq!(encode(0, true, &text).len(), 3 + 32_766);
}

#[test]
fn elements_are_limited_in_all_arrays_together() {
    let frame = Bytes::from_static(b"\0\x03\0\x01\0\0\0\x07\xff\xff\0\0\0\x02\0\x01a\0\x01b");
    let (_, body) = decode_request_header(frame).unwrap();
    assert!(decode_request::<MetadataRequest>(body.clone()).is_ok());
    let error = DecodeError::Elements { what: "MetadataRequest.topics", count: 2, left: 1 };
    assert_eq!(decode_request::<MetadataRequest>(body.with_elements_max(1)), Err(error));
}

#[test]
fn unknown_tagged_fields_are_skipped() {
    let request = |tagged: &[u8]| {
        let body = [&b"\x02a\x021"[..], tagged].concat();
        decode::<ApiVersionsRequest>(ApiKey::ApiVersions, 3, &body)
    };
    let plain = request(&[0]).unwrap();
    assert_eq!((&*plain.client_software_name, &*plain.client_software_version), ("a", "1"));
    assert_eq!(request(&[2, 0, 0, 0x85, 1, 3, 7, 8, 9]), Ok(plain));
    let error = DecodeError::Count { what: "ApiVersionsRequest", count: 2, left: 3 };
    assert_eq!(request(&[2, 0, 1, 0]), Err(error));
}

#[test]
fn known_tagged_field_must_fill_its_size() {
    let response = |tagged: &[u8]| {
        let body = [&[0, 0, 1, 0, 0, 0, 0][..], tagged].concat();
        decode::<ApiVersionsResponse>(ApiKey::ApiVersions, 3, &body)
    };
    assert!(response(&[1, 3, 1, 1]).unwrap().zk_migration_ready);
    let error = DecodeError::Trailing { what: "ApiVersionsResponse", left: 1 };
    assert_eq!(response(&[1, 3, 2, 1, 1]), Err(error));
    let what = "ApiVersionsResponse.finalized_features_epoch";
    assert_eq!(response(&[1, 1, 1, 1]), Err(DecodeError::Short { what, needed: 8, left: 1 }));
}

/// One tagged field follows, with the tag 10000 as a varint.
const PRIVATE_TAG: [u8; 3] = [1, 0x90, 0x4e];

#[test]
fn private_flag_is_sent_only_if_set() {
    let cases = [(false, vec![0]), (true, [&PRIVATE_TAG[..], &[1, 1]].concat())];
    for version in 0..=1 {
        for (with_entries, tagged) in &cases {
            let request =
                DescribeShareGroupOffsetsRequest { groups: vec![], with_entries: *with_entries };
            // An empty list of groups comes first.
            let bytes = [&[1], &tagged[..]].concat();
            assert_eq!(encode(version, true, &request), bytes);
            assert_eq!(decode(ApiKey::DescribeShareGroupOffsets, version, &bytes), Ok(request));
        }
    }
}

/// Empty entries differ from null: they say that the start offset is the whole state.
#[test]
fn private_entries_are_sent_unless_null() {
    let cases = [
        (None, vec![0]),
        (Some(Bytes::new()), [&PRIVATE_TAG[..], &[1, 1]].concat()),
        (Some(Bytes::from_static(b"ab")), [&PRIVATE_TAG[..], &[3, 3, b'a', b'b']].concat()),
    ];
    // Kafka's fields have 19 bytes, and version 1 adds the lag.
    for (version, kafkas_bytes) in [(0, 19), (1, 27)] {
        for (entries, tagged) in &cases {
            let partition =
                DescribedSharePartition { entries: entries.clone(), ..Default::default() };
            let bytes = encode(version, true, &partition);
            assert_eq!(bytes[kafkas_bytes..], tagged[..]);
            assert_eq!(decode(ApiKey::DescribeShareGroupOffsets, version, &bytes), Ok(partition));
        }
    }
}

#[test]
fn change_of_users_may_end_with_the_byte_of_librdkafka() {
    let body = Bytes::from_static(&[2, 2, b'u', 2, 0, 1, 0, 0]);
    let reader = Reader::new(body).in_version(0).in_flexible(true);
    let request: AlterUserScramCredentialsRequest = decode_request(reader).unwrap();
    assert_eq!(request.deletions[0].name, "u");
}

#[test]
fn filter_of_acls_may_end_with_the_byte_of_kafka_go() {
    let body = Bytes::from_static(&[2, 2, b't', 3, 0, 0, 3, 3, 0, 0]);
    let reader = Reader::new(body).in_version(3).in_flexible(true);
    let request: DescribeAclsRequest = decode_request(reader).unwrap();
    assert_eq!(request.resource_name_filter.as_deref(), Some("t"));
}
