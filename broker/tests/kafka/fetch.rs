//! Fetching as clients do it: from any offset, in every version, beside other requests on one
//! connection.

use thalweg_client::Record;
use thalweg_client::admin::{ClientQuery, ErasureRange};
use thalweg_harness::until_async;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::FetchRequest;
use thalweg_protocol::kafka::find_coordinator::FindCoordinatorRequest;
use thalweg_protocol::kafka::produce::ProduceRequest;
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish};
use thalweg_units::Millis;

use crate::kafka::client::{KafkaClient, start_with_events};
use crate::kafka::data::{batch, fetch, fetched_values, produce};

/// Longer than any test.
const LONG_MS: i32 = 100_000;

#[tokio::test]
async fn every_version_reads() {
    let fixture = Fixture::start();
    let native = fixture.client();
    create(&native, "events", 1, &[]).await;
    publish(&native.producer().build().await.unwrap(), "events", 0, &numbered("v", 3)).await;
    let mut client = KafkaClient::connect(&fixture).await;
    for version in 4..=12 {
        let fetched = client.fetch(version, "events", 0).await;
        assert_eq!(fetched_values(&fetched), numbered("v", 3), "version {version}");
        assert_eq!(
            (fetched.high_watermark, fetched.last_stable_offset),
            (Offset::new(3), Offset::new(3))
        );
        assert_eq!(fetched.preferred_read_replica.get(), -1);
    }
    let topic_id = client.topic(12, "events").await.topic_id;
    for version in 13..=18 {
        let mut request = fetch("", 0, 0);
        request.topics[0].topic_id = topic_id;
        let response = client.call(version, &request).await.responses.remove(0);
        assert_eq!(response.topic_id, topic_id);
        assert_eq!(fetched_values(&response.partitions[0]), numbered("v", 3), "version {version}");
    }
}

#[tokio::test]
async fn client_skips_records_before_its_offset() {
    let (_fixture, mut client) = start_with_events().await;
    client.produce(7, "events", batch(&["a", "b", "c"])).await;
    client.produce(7, "events", batch(&["d"])).await;
    let fetched = client.fetch(11, "events", 1).await;
    assert_eq!(fetched_values(&fetched), ["a", "b", "c", "d"], "whole batches");
    // Even if it is larger than the client wants, one batch is returned: it could never continue
    // otherwise.
    let mut request = fetch("events", 0, 0);
    request.max_bytes = 1;
    request.topics[0].partitions[0].partition_max_bytes = 1;
    let response = client.call(11, &request).await;
    assert_eq!(fetched_values(&response.responses[0].partitions[0]), ["a", "b", "c"]);
}

/// librdkafka gives up after ten responses that have batches but no records.
#[tokio::test]
async fn segments_that_compaction_emptied_are_skipped() {
    let fixture = Fixture::start();
    let native = fixture.client();
    create(&native, "events", 1, &[("cleanup.policy", "compact"), ("segment.bytes", "1024")]).await;
    let producer = native.producer().build().await.unwrap();
    let admin = native.admin();
    // Each record fills a segment.
    let values: Vec<_> = (0..15).map(|number| format!("{number:0800}")).collect();
    for value in &values {
        let record = Record::to("events").key("same").value(value);
        producer.send(record).await.unwrap().await.unwrap();
    }
    admin.compact("events", 0).await.unwrap();
    until_async("the run has ended", async || {
        !admin.compaction_status("events", 0).await.unwrap().waits
    })
    .await;
    let fetched = KafkaClient::connect(&fixture).await.fetch(11, "events", 0).await;
    assert_eq!(fetched_values(&fetched), values[14..]);
}

/// kafka-go and rskafka fail at batches without records. Others need them at the end of a log.
#[tokio::test]
async fn early_versions_get_no_batch_without_records() {
    let (fixture, mut client) = start_with_events().await;
    for values in [&["a", "b"][..], &["c"], &["d"], &["e", "f"], &["g"]] {
        client.produce(7, "events", batch(values)).await;
    }
    let admin = fixture.client().admin();
    let topic = admin.describe_topic("events").await.unwrap().id;
    let range = |start, end| ErasureRange::new(Offset::new(start)..Offset::new(end), None);
    admin.erase_records("events", topic, 0, &[range(1, 4), range(5, 7)]).await.unwrap();
    until_async("the order has ended", async || {
        admin.erasures(&[topic]).await.unwrap()[0].order.is_none()
    })
    .await;
    let mut record_counts = async |version, offset| {
        let records = client.fetch(version, "events", offset).await.records.unwrap();
        let batches = BatchReader::new(records);
        batches.map(|batch| batch.unwrap().header.record_count).collect::<Vec<_>>()
    };
    assert_eq!(record_counts(11, 0).await, [1, 0, 0, 1, 0]);
    assert_eq!(record_counts(10, 0).await, [1, 1]);
    assert_eq!(record_counts(10, 1).await, [1]);
    assert_eq!(record_counts(10, 5).await, [0; 0]);
}

/// librdkafka pauses after null, and other clients fail.
#[tokio::test]
pub async fn entries_without_records_are_empty() {
    let (_fixture, mut client) = start_with_events().await;
    client.produce(7, "events", batch(&["a"])).await;
    for (topic, offset, expected) in [
        ("events", 1, ErrorCode::NONE),
        ("events", 2, ErrorCode::OFFSET_OUT_OF_RANGE),
        ("missing", 0, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
    ] {
        let fetched = client.fetch(11, topic, offset).await;
        assert_eq!(fetched.error_code, expected);
        assert_eq!(fetched.records.as_deref(), Some(&b""[..]), "records are empty, not null");
    }
}

/// Clients that use one connection for everything, such as sarama, send a produce request behind a
/// waiting fetch.
#[tokio::test]
pub async fn produce_behind_a_long_poll_is_not_delayed() {
    let fixture = Fixture::start();
    for topic in ["read", "written"] {
        create(&fixture.client(), topic, 1, &[]).await;
    }
    let mut client = KafkaClient::connect(&fixture).await;
    let fetching = client.send(11, &fetch("read", 0, LONG_MS)).await;
    let producing = client.send(7, &produce(-1, &[("written", batch(&["a"]))])).await;
    let fetched = client.response_to::<FetchRequest>(fetching, 11).await;
    assert_eq!(fetched_values(&fetched.responses[0].partitions[0]).len(), 0);
    let produced = client.response_to::<ProduceRequest>(producing, 7).await;
    assert_eq!(produced.responses[0].partition_responses[0].error_code, ErrorCode::NONE);
}

#[tokio::test]
async fn long_poll_ends_with_the_first_record() {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[]).await;
    let mut reader = KafkaClient::connect(&fixture).await;
    reader.send(11, &fetch("events", 0, LONG_MS)).await;
    KafkaClient::connect(&fixture).await.produce(7, "events", batch(&["a"])).await;
    let (_, response) = reader.receive::<FetchRequest>(11).await;
    assert_eq!(fetched_values(&response.responses[0].partitions[0]), ["a"]);
}

/// The Java consumer and franz-go name their partitions once, and then only changes.
#[tokio::test]
async fn session_remembers_partitions() {
    let (fixture, mut client) = start_with_events().await;
    let open = |session_id| FetchRequest { session_id, session_epoch: 0, ..fetch("events", 0, 0) };
    let opened = client.call(12, &open(0)).await;
    assert_eq!((opened.error_code, opened.responses.len()), (ErrorCode::NONE, 1));
    let session_id = opened.session_id;
    assert_ne!(session_id, 0);
    let next = |session_epoch, max_wait_ms| FetchRequest {
        session_id,
        session_epoch,
        topics: Vec::new(),
        ..fetch("", 0, max_wait_ms)
    };
    assert_eq!(client.call(12, &next(1, 0)).await.responses.len(), 0);
    client.send(12, &next(2, LONG_MS)).await;
    let mut other = KafkaClient::connect(&fixture).await;
    other.produce(7, "events", batch(&["a"])).await;
    let (_, response) = client.receive::<FetchRequest>(12).await;
    assert_eq!(fetched_values(&response.responses[0].partitions[0]), ["a"]);
    // Sessions belong to their connections. After a new one, the client begins again with the old
    // id.
    let lost = other.call(12, &next(3, 0)).await;
    assert_eq!(lost.error_code, ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
    let reopened = other.call(12, &open(session_id)).await;
    assert_eq!((reopened.error_code, reopened.responses.len()), (ErrorCode::NONE, 1));
    assert_eq!(client.call(12, &next(3, 0)).await.error_code, ErrorCode::NONE);
}

#[tokio::test]
async fn consumer_learns_that_its_leader_epoch_is_wrong() {
    let (_fixture, mut client) = start_with_events().await;
    let leader_epoch = client.topic(9, "events").await.partitions[0].leader_epoch.get();
    for (epoch, expected) in [
        (-1, ErrorCode::NONE),
        (leader_epoch, ErrorCode::NONE),
        (leader_epoch + 1, ErrorCode::UNKNOWN_LEADER_EPOCH),
    ] {
        let mut request = fetch("events", 0, 0);
        request.topics[0].partitions[0].current_leader_epoch = LeaderEpoch::new(epoch);
        let response = client.call(11, &request).await;
        assert_eq!(response.responses[0].partitions[0].error_code, expected, "epoch {epoch}");
    }
}

/// Its records have a format of their own, which tools for Kafka's would misread.
#[tokio::test]
async fn tools_cannot_read_or_write_internal_topics() {
    let fixture = Fixture::start();
    let mut client = KafkaClient::connect(&fixture).await;
    client
        .call(
            4,
            &FindCoordinatorRequest {
                coordinator_keys: vec!["group".to_owned()],
                ..Default::default()
            },
        )
        .await;
    assert!(client.topic(9, "__consumer_offsets").await.is_internal);
    let fetched = client.fetch(11, "__consumer_offsets", 0).await;
    assert_eq!(fetched.error_code, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    // A fetch has no field for the reason, so the list of clients shows it.
    let admin = fixture.client().admin();
    let clients = admin.list_clients(&ClientQuery::default()).await.unwrap().clients;
    assert!(format!("{clients:?}").contains("kafka-consumer-groups"), "{clients:?}");
    let produced = client.produce(7, "__consumer_offsets", batch(&["v"])).await;
    assert_eq!(produced.error_code, ErrorCode::INVALID_TOPIC_EXCEPTION);
}

/// The Java client reads from its socket only while the application asks for records.
#[tokio::test]
async fn slow_application_keeps_its_connection() {
    let limit = Millis::new(100);
    let fixture = Fixture::start_with(|config| config.limits.slow_reader_ms_max = limit);
    create(&fixture.client(), "events", 1, &[]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let large = "x".repeat(900_000);
    client.produce(7, "events", batch(&[&large])).await;
    // More than fits into the buffers of the two sockets.
    for _ in 0..16 {
        client.send(11, &fetch("events", 0, 0)).await;
    }
    tokio::time::sleep(5 * limit.duration()).await;
    for _ in 0..16 {
        let (_, response) = client.receive::<FetchRequest>(11).await;
        assert_eq!(fetched_values(&response.responses[0].partitions[0]), [large.as_str()]);
    }
}

#[tokio::test]
async fn reading_goes_on_in_the_next_segment() {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[("segment.bytes", "1024")]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let written = numbered("a value of some length ", 200);
    for value in &written {
        client.produce(7, "events", batch(&[value])).await;
    }
    let mut read = Vec::new();
    while read.len() < written.len() {
        let offset = i64::try_from(read.len()).unwrap();
        let values = fetched_values(&client.fetch(11, "events", offset).await);
        assert!(!values.is_empty(), "no records from offset {offset} on");
        read.extend(values);
    }
    assert_eq!(read, written);
}

#[tokio::test]
async fn end_of_a_segment_does_not_delay_a_backlog() {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[("segment.bytes", "200")]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let value = "x".repeat(100);
    for _ in 0..3 {
        client.produce(7, "events", batch(&[&value])).await;
    }
    // The wait ends after the test's deadline.
    let request = FetchRequest { min_bytes: 300, ..fetch("events", 0, LONG_MS) };
    let response = client.call(11, &request).await;
    assert_eq!(fetched_values(&response.responses[0].partitions[0]), [value]);
}
