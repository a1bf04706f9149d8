//! Metrics and logs about Kafka clients: connections, versions and software.

use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::metadata::MetadataRequest;
use thalweg_test::internal::one_broker::{Fixture, within};

use crate::kafka::bad_input::metrics;
use crate::kafka::client::KafkaClient;

#[tokio::test]
async fn old_clients_can_be_found_by_their_requests() {
    let fixture = Fixture::start();
    let mut named = KafkaClient::connect(&fixture).await;
    let software = ApiVersionsRequest {
        client_software_name: "librdkafka".to_owned(),
        client_software_version: "2.0.2".to_owned(),
    };
    named.call(3, &software).await;
    let mut silent = KafkaClient::connect(&fixture).await;
    for client in [&mut named, &mut silent] {
        client.call(4, &MetadataRequest::default()).await;
    }
    let text = metrics(&fixture).await;
    for line in [
        "thalweg_kafka_requests_total{request=\"ApiVersions\",version=\"3\",software=\"librdkafka\"} 1",
        "thalweg_kafka_requests_total{request=\"Metadata\",version=\"4\",software=\"librdkafka\"} 1",
        "thalweg_kafka_requests_total{request=\"Metadata\",version=\"4\",software=\"(unknown)\"} 1",
        "thalweg_client_connections{protocol=\"kafka\"} 2",
    ] {
        assert!(text.lines().any(|it| it == line), "{line} is missing: {text}");
    }
    let brokers = within(fixture.client().admin().describe_brokers()).await.unwrap();
    assert_eq!(brokers[0].kafka_connections, 2);
    assert!(brokers[0].native_connections > 0);
}
