//! Requests that violate the format. The broker closes the connection, because responses have no
//! place for such an error, and counts the request.

use thalweg_harness::until_async;
use thalweg_protocol::kafka::ApiKey;
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_test::internal::one_broker::{Fixture, create};
use thalweg_units::ByteSize;

use crate::kafka::bad_input::metrics;
use crate::kafka::client::KafkaClient;

/// A frame with this body.
fn frame(api: ApiKey, version: i16, body: &[u8]) -> Vec<u8> {
    let key = api.number().to_be_bytes();
    let version_bytes = version.to_be_bytes();
    // A correlation id and no client id.
    let header = [&key[..], &version_bytes, &[0, 0, 0, 1], &[0xff, 0xff]].concat();
    let tags: &[u8] = if api.is_flexible(version) { &[0] } else { &[] };
    let frame = [&header, tags, body].concat();
    [&u32::try_from(frame.len()).unwrap().to_be_bytes()[..], &frame].concat()
}

/// A request for the metadata of topic `t`, in a flexible version and in an older one.
const FLEXIBLE: &[u8] = &[2, 2, b't', 0, 0, 0, 0, 0];
const OLD: &[u8] = &[0, 0, 0, 1, 0, 1, b't', 0];

#[tokio::test]
async fn malformed_request_ends_its_connection() {
    let fixture = Fixture::start_with(|config| config.limits.request_elements_max = 5);
    let names = [2, b't', 0].repeat(6);
    let malformed: [(&str, i16, &[u8]); 9] = [
        ("count beyond the frame", 9, &[0xff, 0xff, 0xff, 0xff, 0x07, 0, 0, 0, 0]),
        ("length beyond the frame", 9, &[2, 100, b't', 0, 0, 0, 0, 0]),
        ("varint beyond 32 bits", 9, &[0xff; 8]),
        ("text that is not UTF-8", 9, &[2, 2, 0xff, 0, 0, 0, 0, 0]),
        ("a byte too few", 9, &FLEXIBLE[1..]),
        ("more elements than allowed", 9, &[&[7], &names[..], &[0; 4]].concat()),
        ("negative count", 4, &[0xff, 0xff, 0xff, 0xfe, 0]),
        ("negative length", 4, &[0, 0, 0, 1, 0xff, 0xfe, b't', 0]),
        ("unsupported version", 14, FLEXIBLE),
    ];
    for (what, version, body) in malformed {
        let mut client = KafkaClient::connect(&fixture).await;
        // Without the mistake there is a response.
        let valid = if version == 4 { OLD } else { FLEXIBLE };
        client.send_bytes(&vec![frame(ApiKey::Metadata, version.min(9), valid).into()]).await;
        assert!(client.frame().await.is_some(), "{what}");
        client.send_bytes(&vec![frame(ApiKey::Metadata, version, body).into()]).await;
        client.closed().await;
    }
    // Of some clients' requests for metadata, extra bytes are accepted.
    let mut client = KafkaClient::connect(&fixture).await;
    client.send_bytes(&vec![frame(ApiKey::ListGroups, 3, &[0, 0]).into()]).await;
    client.closed().await;
    let counted =
        format!("thalweg_malformed_requests_total{{protocol=\"kafka\"}} {}", malformed.len() + 1);
    // Connections are counted just after their end.
    until_async("the closed connection is counted", async || {
        metrics(&fixture).await.contains(&counted)
    })
    .await;
}

#[tokio::test]
async fn newer_client_sends_unknown_tagged_fields() {
    let fixture = Fixture::start();
    create(&fixture.client(), "t", 1, &[]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let (last, before) = FLEXIBLE.split_last().unwrap();
    assert_eq!(*last, 0, "the number of tagged fields");
    let tagged = [before, &[1, 99, 3, 1, 2, 3]].concat();
    for body in [FLEXIBLE, &tagged] {
        client.send_bytes(&vec![frame(ApiKey::Metadata, 9, body).into()]).await;
    }
    let plain = client.frame().await;
    let tagged = client.frame().await;
    assert!(plain.is_some() && plain == tagged, "{plain:?} {tagged:?}");
}

#[tokio::test]
async fn too_large_frame_is_refused_by_its_length() {
    let fixture = Fixture::start_with(|config| config.limits.frame_bytes_max = ByteSize::kib(64));
    let length = (64_u32 * 1024 + 1).to_be_bytes();
    // The first frame is checked once its header has arrived, later ones after their length.
    let mut first = frame(ApiKey::Produce, 7, &[0; 10]);
    first[..4].copy_from_slice(&length);
    let mut client = KafkaClient::connect(&fixture).await;
    client.send_bytes(&vec![first.into()]).await;
    client.closed().await;
    for length in [length, (-1_i32).to_be_bytes()] {
        let mut client = KafkaClient::connect(&fixture).await;
        client.call(0, &ApiVersionsRequest::default()).await;
        client.send_bytes(&vec![length.to_vec().into()]).await;
        client.closed().await;
    }
}
