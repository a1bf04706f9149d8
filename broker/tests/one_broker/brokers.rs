//! Connections of brokers: requests that clients may not use, and separate connection limits.

use bytes::Bytes;
use thalweg_harness::raw::{Connection, handshake};
use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{
    ClusterCallRequest, ClusterCallResponse, HandshakeResponse, MetadataRequest, MetadataResponse,
    PREFACE, ProbeRequest, ProbeResponse, Purpose,
};
use thalweg_test::internal::one_broker::Fixture;

use crate::one_broker::bad_input::request;

/// Sends the handshake of a broker, and returns the response.
async fn greet(raw: &mut Connection) -> HandshakeResponse {
    raw.write(&PREFACE).await.unwrap();
    let request = request(1, &handshake(Purpose::Broker));
    raw.send(&request).await;
    raw.answer().await.unwrap().1.unwrap()
}

/// The random number of the broker's current start.
async fn probe(raw: &mut Connection) -> u64 {
    raw.send(&request(2, &ProbeRequest {})).await;
    raw.answer::<ProbeResponse>().await.unwrap().1.unwrap().incarnation
}

#[tokio::test]
async fn probe_detects_a_restarted_broker() {
    let mut fixture = Fixture::start();
    let mut raw = Connection::connect(&fixture.address()).await;
    assert_eq!(greet(&mut raw).await.mechanisms, ["cluster-loopback"]);
    let incarnation = probe(&mut raw).await;
    assert_eq!(probe(&mut raw).await, incarnation);
    assert!(fixture.stop());
    fixture.restart_with(|_| {});
    let mut raw = Connection::connect(&fixture.address()).await;
    greet(&mut raw).await;
    assert_ne!(probe(&mut raw).await, incarnation);
}

#[tokio::test]
async fn broker_connections_have_their_own_limit() {
    let fixture = Fixture::start_with(|config| config.limits.connections_per_address_max = 1);
    let mut brokers = Vec::new();
    for _ in 0..3 {
        let mut raw = Connection::connect(&fixture.address()).await;
        greet(&mut raw).await;
        brokers.push(raw);
    }
    let _client = Connection::greeted(&fixture.address()).await;
    Connection::connect(&fixture.address()).await.closed().await;
    let mut broker = Connection::connect(&fixture.address()).await;
    greet(&mut broker).await;
    probe(&mut broker).await;
}

#[tokio::test]
async fn clients_cannot_send_requests_of_brokers() {
    let fixture = Fixture::start();
    let mut client = Connection::greeted(&fixture.address()).await;
    client.send(&request(2, &ClusterCallRequest { body: Bytes::new() })).await;
    let (header, _) = client.answer::<ClusterCallResponse>().await.unwrap();
    assert_eq!(header.error.unwrap().code, ErrorCode::NotAuthorized);
    client.send(&request(3, &ProbeRequest {})).await;
    let (header, _) = client.answer::<ProbeResponse>().await.unwrap();
    assert_eq!(header.error.unwrap().code, ErrorCode::NotAuthorized);
}

#[tokio::test]
async fn broker_must_authenticate_first() {
    let fixture = Fixture::start();
    let mut raw = Connection::connect(&fixture.address()).await;
    greet(&mut raw).await;
    raw.send(&request(2, &MetadataRequest { names: None, ids: Vec::new() })).await;
    let (header, _) = raw.answer::<MetadataResponse>().await.unwrap();
    assert_eq!(header.error.unwrap().code, ErrorCode::NotAuthorized);
    raw.closed().await;
}

#[tokio::test]
async fn start_needs_the_configured_secret() {
    let mut fixture = Fixture::start();
    let secret = fixture.folder.path().join("cluster-secret");
    assert!(fixture.stop());
    let named = secret.clone();
    let refused = fixture.try_start(|config| config.cluster_secret_file = Some(named)).err();
    assert!(refused.unwrap().to_string().contains("cluster_secret_file"));
    std::fs::write(&secret, "a secret of sixteen bytes and more\n").unwrap();
    fixture.restart_with(|config| config.cluster_secret_file = Some(secret));
    let mut raw = Connection::connect(&fixture.address()).await;
    assert_eq!(greet(&mut raw).await.mechanisms, ["cluster-secret"]);
}
