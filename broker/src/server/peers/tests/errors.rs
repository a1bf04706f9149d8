//! Errors between brokers say what is wrong and what to do.

use thalweg_cluster::{METADATA_VERSION, METADATA_VERSION_MIN};
use thalweg_harness::{CapturedLog, until};
use thalweg_protocol::BrokerEpoch;
use thalweg_protocol::frame::{FrameReader, decode_request_header, response_frame};
use thalweg_protocol::native::{Api, ApiRange, HandshakeResponse, PREFACE, ResponseHeader};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::super::socket::FrameSocket;
use super::*;

/// Lets a broker of `cluster` with the secret `ours` call one of `other` with the secret `theirs`.
/// Both log the reason.
async fn refused(
    (cluster, ours): (ClusterId, &ClusterSecret),
    (other, theirs): (ClusterId, &ClusterSecret),
    reason: &str,
) -> PeerError {
    let log = CapturedLog::of_thread();
    let called = Called::start(2, other, theirs, 0);
    let links = caller(cluster, ours, &[called.address]);
    let error = links.call(a_call(), TIMEOUT).await.unwrap_err();
    assert!(!error.may_have_happened(), "{error}");
    assert!(error.to_string().contains(reason), "{error}");
    for side in ["cannot call another broker", "connection closed"] {
        until(side, || log.has_line(&[side, reason]).then_some(()).ok_or_else(|| log.text())).await;
    }
    error
}

#[tokio::test]
async fn other_cluster_is_named() {
    let ours = ClusterId::random();
    let theirs = ClusterId::random();
    let secret = secret("0123456789abcdef");
    let error = refused((ours, &secret), (theirs, &secret), &theirs.to_string()).await;
    assert!(
        matches!(&error, PeerError::OtherCluster { theirs: found, ours: own, .. } if (*found, *own) == (theirs, ours)),
        "{error}"
    );
}

/// Regression: a wrong `join` list stopped a broker that had nothing to do with that cluster.
#[tokio::test]
async fn only_a_known_address_is_a_former_one() {
    let ours = ClusterId::random();
    let theirs = ClusterId::random();
    let none = ClusterSecret::default();
    let first = Called::start(2, ours, &none, 0);
    let other = Called::start(3, theirs, &none, 0);
    let former = other.access.other_cluster();
    caller(ours, &none, &[other.address]).call(a_call(), TIMEOUT).await.unwrap_err();
    assert_eq!(*former.borrow(), None);
    first.will_answer(ClusterReply::NotController {
        controller: Some(BrokerId::new(3)),
        endpoints: vec![endpoint(other.address)],
    });
    caller(ours, &none, &[first.address]).call(a_call(), TIMEOUT).await.unwrap_err();
    assert_eq!(*former.borrow(), Some(ours));
}

#[tokio::test]
async fn differing_and_missing_secrets_say_what_to_set() {
    let cluster = ClusterId::random();
    let one = secret("0123456789abcdef");
    let other = secret("fedcba9876543210");
    let none = ClusterSecret::default();
    for (ours, theirs) in [(&one, &other), (&one, &none), (&none, &one)] {
        let error = refused((cluster, ours), (cluster, theirs), "cluster_secret_file").await;
        assert!(matches!(error, PeerError::NotAccepted { .. }), "{error}");
    }
}

#[tokio::test]
async fn closed_port_and_missing_address_are_told_apart() {
    let cluster = ClusterId::random();
    let none = ClusterSecret::default();
    let address = closed_port();
    let error = caller(cluster, &none, &[address]).call(a_call(), TIMEOUT).await.unwrap_err();
    assert!(matches!(error, PeerError::Unreachable { .. }), "{error}");
    assert!(error.to_string().contains(&address.to_string()), "{error}");
    let error = caller(cluster, &none, &[]).call(a_call(), TIMEOUT).await.unwrap_err();
    assert!(matches!(error, PeerError::NoAddress { .. }), "{error}");
}

#[tokio::test]
async fn port_for_http_is_no_broker() {
    let socket = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = socket.local_addr().unwrap();
    tokio::spawn(async move {
        let (mut stream, _) = socket.accept().await.unwrap();
        stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
        // Keep the connection open until the caller has read the bytes.
        drop(stream.read_to_end(&mut Vec::new()).await);
    });
    let links = caller(ClusterId::random(), &ClusterSecret::default(), &[address]);
    let error = links.call(a_call(), TIMEOUT).await.unwrap_err().to_string();
    assert!(error.contains("not the one for HTTP"), "{error}");
}

/// Starts a broker whose release supports `apis` and this metadata version.
fn release(apis: Vec<ApiRange>, metadata_version: u16) -> SocketAddr {
    let socket = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = socket.local_addr().unwrap();
    tokio::spawn(async move {
        let mut stream = thalweg_tls::Stream::plain(socket.accept().await.unwrap().0);
        let mut preface = [0; PREFACE.len()];
        stream.read_exact(&mut preface).await.unwrap();
        let mut frames = FrameReader::new(4_096);
        let mut socket = FrameSocket { stream: &mut stream, frames: &mut frames };
        let (header, _) = decode_request_header(socket.receive().await.unwrap()).unwrap();
        let response = HandshakeResponse {
            cluster: ClusterId::NONE,
            broker: BrokerId::NONE,
            broker_epoch: BrokerEpoch::new(-1),
            broker_version: "9.0.0".to_owned(),
            apis,
            features: vec![format!("metadata-version-{metadata_version}")],
            mechanisms: vec!["cluster-loopback".to_owned()],
            frame_bytes_max: 4_096,
            requests_in_flight_max: 1,
            bytes_in_flight_max: 4_096,
            idle_timeout_ms: 1_000,
        };
        let header = ResponseHeader::ok(header.correlation);
        socket.send(response_frame(&header, Some(&response))).await.unwrap();
    });
    address
}

#[tokio::test]
async fn release_without_common_version_says_to_upgrade() {
    let later = |api: &Api| ApiRange { api: api.number(), version_min: 8, version_max: 9 };
    let address = release(Api::ALL.iter().map(later).collect(), METADATA_VERSION);
    let links = caller(ClusterId::random(), &ClusterSecret::default(), &[address]);
    let error = links.call(a_call(), TIMEOUT).await.unwrap_err();
    let text = error.to_string();
    assert!(matches!(error, PeerError::NotAccepted { .. }), "{text}");
    assert!(text.contains("versions 8 to 9") && text.contains("upgrade"), "{text}");
}

#[tokio::test]
async fn broker_before_the_previous_release_is_refused() {
    let address = release(Vec::new(), METADATA_VERSION_MIN - 1);
    let links = caller(ClusterId::random(), &ClusterSecret::default(), &[address]);
    let error = links.call(a_call(), TIMEOUT).await.unwrap_err();
    assert!(matches!(error, PeerError::NotAccepted { .. }), "{error}");
    assert!(error.to_string().contains("start that broker with this release"), "{error}");
}
