//! Connections: versions, bad input, and listeners for one protocol.

use bytes::Bytes;
use thalweg_config::{Address, Listener, Protocol};
use thalweg_protocol::kafka::api_versions::{ApiVersion, ApiVersionsRequest};
use thalweg_protocol::kafka::delegation_tokens::CreateDelegationTokenRequest;
use thalweg_protocol::kafka::{ApiKey, ErrorCode, request_frame};
use thalweg_test::internal::one_broker::Fixture;

use crate::kafka::bad_input::metrics;
use crate::kafka::client::{KafkaClient, start_connected};

fn software(name: &str, version: &str) -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: name.to_owned(),
        client_software_version: version.to_owned(),
    }
}

/// A request with this API and version in its header.
fn patched(api: u8, version: u8) -> Vec<Bytes> {
    let mut frame = request_frame(0, 1, Some("patched"), &ApiVersionsRequest::default()).concat();
    frame[5] = api;
    frame[7] = version;
    vec![frame.into()]
}

#[tokio::test]
pub async fn newer_client_falls_back_to_known_versions() {
    let (_fixture, mut client) = start_connected().await;
    for unknown in [5, 99] {
        client.send_bytes(&patched(18, unknown)).await;
        let (_, refused) = client.receive::<ApiVersionsRequest>(0).await;
        assert_eq!(refused.error_code, ErrorCode::UNSUPPORTED_VERSION);
        // franz-go asks again only after a list with this single entry.
        let api_key = ApiKey::ApiVersions.number();
        assert_eq!(refused.api_keys, [ApiVersion { api_key, min_version: 0, max_version: 4 }]);
        let response = client.call(4, &software("kgo", "1.22.4")).await;
        assert_eq!(response.error_code, ErrorCode::NONE);
        assert!(response.api_keys.contains(&refused.api_keys[0]));
        let features = response.finalized_features;
        assert!(features.iter().any(|feature| feature.name == "transaction.version"));
    }
}

#[tokio::test]
async fn software_name_with_spaces_is_refused() {
    let (_fixture, mut client) = start_connected().await;
    for (name, version) in [("my client", "1"), ("client", ""), ("-client", "1"), ("client", "1.")]
    {
        let response = client.call(3, &software(name, version)).await;
        assert_eq!(response.error_code, ErrorCode::INVALID_REQUEST, "{name:?} {version:?}");
    }
    let response = client.call(3, &software("apache-kafka-java", "4.3.1")).await;
    assert_eq!(response.error_code, ErrorCode::NONE);
}

#[tokio::test]
async fn connection_with_invalid_request_is_closed() {
    let fixture = Fixture::start();
    // An unknown API, an API in an unknown version, and a body that ends too early.
    for (api, version) in [(200, 0), (3, 99), (18, 3)] {
        let mut client = KafkaClient::connect(&fixture).await;
        client.send_bytes(&patched(api, version)).await;
        client.closed().await;
        // The same after a valid request.
        let mut client = KafkaClient::connect(&fixture).await;
        client.call(0, &ApiVersionsRequest::default()).await;
        client.send_bytes(&patched(api, version)).await;
        client.closed().await;
    }
}

#[tokio::test]
async fn listener_serves_only_its_protocol() {
    let listener = |protocol| Listener { protocol, ..Listener::at(Address::new("127.0.0.1", 0)) };
    let fixture = Fixture::start_with(|config| {
        config.listeners = vec![listener(Protocol::Native), listener(Protocol::Kafka)];
    });
    let [native, kafka] = [0, 1].map(|place| fixture.broker().addresses()[place].to_string());
    let request = ApiVersionsRequest::default();
    KafkaClient::connect_to(&kafka).await.call(0, &request).await;
    let mut refused = KafkaClient::connect_to(&native).await;
    refused.send(0, &request).await;
    refused.closed().await;
    let mut refused = KafkaClient::connect_to(&kafka).await;
    refused.send_bytes(&vec![Bytes::copy_from_slice(&thalweg_protocol::native::PREFACE)]).await;
    refused.closed().await;
}

/// A client that knows the id of a topic uses it in every request.
#[tokio::test]
async fn topic_ids_are_served_everywhere_or_nowhere() {
    // The first versions with ids.
    const WITH_IDS: [(ApiKey, i16); 5] = [
        (ApiKey::Produce, 13),
        (ApiKey::Fetch, 13),
        (ApiKey::Metadata, 12),
        (ApiKey::OffsetCommit, 10),
        (ApiKey::OffsetFetch, 10),
    ];
    let (_fixture, mut client) = start_connected().await;
    let served = client.call(0, &ApiVersionsRequest::default()).await.api_keys;
    for (api, version) in WITH_IDS {
        let versions = served.iter().find(|served| served.api_key == api.number());
        assert!(versions.is_none_or(|served| served.max_version >= version), "{api:?}");
    }
}

#[tokio::test]
async fn only_used_apis_have_metrics() {
    let fixture = Fixture::start();
    KafkaClient::connect(&fixture).await.call(3, &software("kcat", "1")).await;
    let text = metrics(&fixture).await;
    assert!(text.contains("protocol=\"kafka\",request=\"ApiVersions\""), "{text}");
    assert!(!text.contains("protocol=\"kafka\",request=\"Produce\""), "{text}");
}

/// franz-go takes the oldest missing API for the age of the broker.
#[tokio::test]
async fn old_apis_are_advertised_even_if_they_are_refused() {
    let (_fixture, mut client) = start_connected().await;
    let served = client.call(0, &ApiVersionsRequest::default()).await.api_keys;
    let missing = (0..=51).filter(|key| served.iter().all(|api| api.api_key != *key));
    assert_eq!(missing.collect::<Vec<i16>>(), [4, 5, 6, 7], "only Kafka's controllers send these");

    let token = client.call(3, &CreateDelegationTokenRequest::default()).await;
    assert_eq!(token.error_code, ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED);
}
