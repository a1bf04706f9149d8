//! Proves that administrative operations return their result or a clear error, and survive lost
//! connections.
//!
//! How: one operation per test, against a fake broker on loopback.

use std::time::Duration;

use thalweg_client::{
    AdminError, AlterTopic, Client, ErrorCode, LeaderEpoch, NewTopic, Offset, OffsetQuery, Record,
    TimestampMs,
};
use thalweg_harness::ClosedPort;
use tokio::time::timeout;

use crate::support::{FakeCluster, Faults, ProduceFault};

/// A timeout for several attempts, even if the machine pauses for a moment.
const SOON: Duration = Duration::from_secs(1);

#[tokio::test]
async fn topic_lifecycle() {
    let cluster = FakeCluster::start(2).await;
    let admin = cluster.client().admin();
    let checked = admin.validate_topic(NewTopic::new("events").partitions(3)).await.unwrap();
    assert_eq!(checked.partitions, 3);
    assert!(admin.list_topics().await.unwrap().is_empty(), "only validated");
    let created = admin.create_topic(NewTopic::new("events").partitions(3)).await.unwrap();
    let error = admin.create_topic(NewTopic::new("events")).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::TopicExists), "{error}");
    assert!(error.to_string().starts_with("create topic events: "), "{error}");
    let listed = admin.list_topics().await.unwrap();
    assert_eq!(
        (listed[0].name.as_str(), listed[0].id, listed[0].partitions),
        ("events", created.id, 3)
    );
    admin.alter_topic(AlterTopic::new("events").partitions(5)).await.unwrap();
    assert_eq!(admin.describe_topic("events").await.unwrap().partitions.len(), 5);
    assert_eq!(admin.describe_topics().await.unwrap().len(), 1);
    admin.delete_topic("events").await.unwrap();
    let error = admin.delete_topic("events").await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::UnknownTopic), "{error}");
    assert_eq!(admin.describe_cluster().await.unwrap().topics, 0);
}

#[tokio::test]
async fn offsets_are_found_at_their_leaders() {
    let cluster = FakeCluster::start(3).await;
    cluster.create("events", 3);
    let client = cluster.client();
    let producer = client.producer().build().await.unwrap();
    for number in 0..30 {
        let record = Record::to("events").partition(number % 3).value("v");
        let record = record.timestamp(TimestampMs::new(1000 + i64::from(number)));
        drop(producer.send(record).await.unwrap());
    }
    producer.close().await.unwrap();
    let admin = client.admin();
    for (query, expected) in [
        (OffsetQuery::Earliest, [0, 0, 0]),
        (OffsetQuery::Latest, [10, 10, 10]),
        (OffsetQuery::AtOrAfter(TimestampMs::new(1010)), [4, 3, 3]),
        (OffsetQuery::AtOrAfter(TimestampMs::new(5000)), [-1, -1, -1]),
    ] {
        let listed = admin.list_offsets("events", query).await.unwrap();
        let offsets: Vec<_> = listed.iter().map(|one| one.offset.get()).collect();
        assert_eq!(offsets, expected, "{query:?}");
    }
    assert_eq!(admin.delete_records("events", 1, 4).await.unwrap().get(), 4);
    assert_eq!(admin.delete_records("events", 1, Offset::NONE).await.unwrap().get(), 10);
    let start = admin.list_offset("events", 1, OffsetQuery::Earliest).await.unwrap();
    assert_eq!(start.offset.get(), 10);
    let end = admin.epoch_end("events", 2, LeaderEpoch::new(0)).await.unwrap().unwrap();
    assert_eq!((end.epoch.get(), end.end.get()), (0, 7));
}

#[tokio::test]
async fn unknown_topics_are_named_in_errors() {
    let cluster = FakeCluster::start(1).await;
    cluster.create("events", 2);
    let admin = cluster.client().admin();
    let error = admin.list_offset("events", 2, OffsetQuery::Latest).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::UnknownPartition), "{error}");
    let error = admin.list_offset("nothing", 0, OffsetQuery::Latest).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::UnknownTopic), "{error}");
    let error = admin.describe_topic("nothing").await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::UnknownTopic), "{error}");
}

#[tokio::test]
async fn one_reachable_bootstrap_address_is_enough() {
    let cluster = FakeCluster::start_with_events().await;
    let closed = ClosedPort::reserve();
    let dead = closed.address.clone();
    for addresses in [[dead.clone(), cluster.address(0)], [cluster.address(0), dead]] {
        let client = Client::builder().bootstrap(addresses).build().unwrap();
        assert_eq!(client.admin().list_topics().await.unwrap().len(), 1);
    }
}

#[tokio::test]
async fn operation_without_brokers_ends_at_deadline() {
    let closed = ClosedPort::reserve();
    let dead = closed.address.clone();
    let client = Client::builder().bootstrap(&dead).api_timeout(SOON).build().unwrap();
    let ended = timeout(Duration::from_secs(20), client.admin().describe_cluster()).await;
    let error = ended.expect("the deadline").unwrap_err();
    assert!(matches!(&error, AdminError::Unreachable { attempts: 2.., .. }), "{error}");
    assert!(error.to_string().contains(&dead), "{error}");
}

#[tokio::test]
async fn silent_broker_times_out() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let client = Client::builder()
        .bootstrap(&address)
        .connect_timeout(Duration::from_millis(20))
        .api_timeout(SOON)
        .build()
        .unwrap();
    let error = client.admin().list_topics().await.unwrap_err();
    assert!(error.to_string().contains("no response within 20 ms"), "{error}");
}

#[tokio::test]
async fn oversized_response_is_refused_without_allocation() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut greeting = [0; 64];
            let _ = stream.read(&mut greeting).await;
            let _ = stream.write_all(&u32::MAX.to_be_bytes()).await;
        }
    });
    let client = Client::builder().bootstrap(&address).api_timeout(SOON).build().unwrap();
    let error = client.admin().list_topics().await.unwrap_err();
    assert!(error.to_string().contains("4294967295 bytes announced"), "{error}");
}

#[tokio::test]
async fn repeated_deletion_of_latest_deletes_one_version() {
    for version in ["latest", "-1", "LATEST/?permanent=true"] {
        let cluster = FakeCluster::start(1).await;
        cluster.state().schema_versions = vec![1, 2, 3];
        cluster.state().faults = Faults::script([Some(ProduceFault::CutAfter)]);
        let admin = cluster.client().admin();
        let path = format!("/subjects/s/versions/{version}");
        admin.call_registry("DELETE", &path, "").await.unwrap();
        let state = cluster.state();
        assert_eq!(
            (&state.schema_versions[..], state.faults.happened.len()),
            (&[1, 2][..], 1),
            "{version}"
        );
    }
}

#[tokio::test]
async fn broker_before_0_6_is_refused_at_once() {
    let cluster = FakeCluster::start_with_events().await;
    cluster.state().is_too_old = true;
    // The later calls meet the open circuit breaker.
    let client = cluster.client();
    for _ in 0..8 {
        let error = client.admin().list_topics().await.unwrap_err();
        let is_refused =
            matches!(error, AdminError::Refused { code: ErrorCode::UnsupportedVersion, .. });
        assert!(is_refused && error.to_string().contains("upgrade the broker"), "{error}");
    }
}
