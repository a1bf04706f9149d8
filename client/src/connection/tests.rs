//! Tests version negotiation between client and broker.

use thalweg_protocol::native::{
    ApiRange, KeyPartitioning, MetadataRequest, MetadataResponse, TopicMetadata,
};
use thalweg_protocol::{BrokerId, ClusterId, TopicId};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(5);

/// A connection to a broker that supports these versions of the metadata request.
fn connection(version_min: u16, version_max: u16) -> (Connection, TestPeer) {
    let mut hello = hello();
    let range = ApiRange { api: Api::Metadata.number(), version_min, version_max };
    hello.apis.retain(|known| known.api != range.api);
    hello.apis.push(range);
    Connection::with_test_peer(&"127.0.0.1:9092".into(), hello)
}

/// The negotiated version, and the key partitioning as the client decodes it.
async fn ask(connection: &Connection, held: &mut TestPeer) -> (u16, KeyPartitioning) {
    let request = MetadataRequest { names: None, ids: Vec::new() };
    let pending = connection.begin(&request, TIMEOUT, TIMEOUT, true).unwrap();
    let (_, reply) = held.next::<MetadataRequest>().unwrap();
    let version = reply.version;
    reply.good(&MetadataResponse {
        cluster: ClusterId::NONE,
        controller: BrokerId::new(1),
        brokers: Vec::new(),
        topics: vec![TopicMetadata {
            error: None,
            name: "events".to_owned(),
            id: TopicId::NONE,
            internal: false,
            partitions: Vec::new(),
            partitioning: KeyPartitioning::Unknown(9),
        }],
    });
    let response = pending.body().await.unwrap().decode::<MetadataRequest>().unwrap();
    (version, response.topics[0].partitioning)
}

#[tokio::test]
async fn highest_common_version_is_used() {
    for (version_min, version_max, expected) in
        [(0, 1, (1, KeyPartitioning::Unknown(9))), (1, 7, (1, KeyPartitioning::Unknown(9)))]
    {
        let (connection, mut held) = connection(version_min, version_max);
        let spoken = ask(&connection, &mut held).await;
        assert_eq!(spoken, expected, "{version_min} to {version_max}");
    }
}

#[tokio::test]
async fn no_common_version_is_an_error() {
    let (connection, _held) = connection(2, 3);
    let request = MetadataRequest { names: None, ids: Vec::new() };
    let refused = connection.begin(&request, TIMEOUT, TIMEOUT, true).err();
    assert!(matches!(refused, Some(CallError::Unsupported { .. })), "{refused:?}");
}
