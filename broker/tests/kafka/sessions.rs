//! Fetch sessions of the Java consumer, franz-go and kafka-python.

use thalweg_client::admin::RestoreTopic;
use thalweg_harness::until_async;
use thalweg_protocol::PartitionIndex;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchResponse, ForgottenTopic};
use thalweg_test::internal::one_broker::{Fixture, create, values};
use thalweg_units::ByteSize;

use crate::kafka::client::KafkaClient;
use crate::kafka::data::{batch, fetch, fetched_values, produce};

/// A request that opens a session for two partitions, and returns one batch.
fn open() -> FetchRequest {
    let mut request = FetchRequest { session_epoch: 0, max_bytes: 1, ..fetch("events", 0, 0) };
    let partitions = &mut request.topics[0].partitions;
    let second = FetchPartition { partition: PartitionIndex::new(1), ..partitions[0].clone() };
    partitions.push(second);
    request
}

/// The next request of a session, without changes.
fn next(session_id: i32, session_epoch: i32) -> FetchRequest {
    FetchRequest { session_id, session_epoch, topics: Vec::new(), ..open() }
}

/// A topic whose two partitions have two batches each.
async fn filled() -> (Fixture, KafkaClient) {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 2, &[]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    for partition in [0, 0, 1, 1] {
        let mut request = produce(-1, &[("events", batch(&[&format!("of {partition}")]))]);
        request.topic_data[0].partition_data[0].index = PartitionIndex::new(partition);
        client.call(7, &request).await;
    }
    (fixture, client)
}

/// All values in a response.
fn all_values(response: &FetchResponse) -> Vec<String> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.flat_map(fetched_values).collect()
}

#[tokio::test]
pub async fn large_backlog_does_not_starve_other_partitions() {
    let (_fixture, mut client) = filled().await;
    let first = client.call(12, &open()).await;
    assert_eq!(all_values(&first), ["of 0"]);
    let second = client.call(12, &next(first.session_id, 1)).await;
    assert_eq!(all_values(&second), ["of 1"], "partitions take turns");
}

/// The high watermark is the same in both responses, but the client needs the records.
#[tokio::test]
pub async fn consumer_catches_up_within_its_session() {
    let (_fixture, mut client) = filled().await;
    let mut request = open();
    request.topics[0].partitions.pop();
    let session_id = client.call(12, &request).await.session_id;
    request.topics[0].partitions[0].fetch_offset = thalweg_protocol::Offset::new(1);
    let request = FetchRequest { session_id, session_epoch: 1, ..request };
    assert_eq!(
        all_values(&client.call(12, &request).await),
        ["of 0"],
        "a session returns its backlog"
    );
}

/// The client then opens a new session.
#[tokio::test]
pub async fn client_out_of_step_learns_why() {
    let (fixture, mut client) = filled().await;
    let session_id = client.call(12, &open()).await.session_id;
    for (request, version, expected) in [
        (next(session_id, 2), 12, ErrorCode::INVALID_FETCH_SESSION_EPOCH),
        (next(session_id ^ 1, 1), 12, ErrorCode::FETCH_SESSION_ID_NOT_FOUND),
        (next(session_id, 1), 13, ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR),
        (next(session_id, 1), 12, ErrorCode::NONE),
    ] {
        let response = client.call(version, &request).await;
        assert_eq!(response.error_code, expected, "the error in epoch {}", request.session_epoch);
        assert!(expected == ErrorCode::NONE || response.responses.is_empty());
    }
    assert_eq!(
        values(&thalweg_test::internal::one_broker::read(&fixture.client(), "events", 4).await)
            .len(),
        4
    );
}

/// A session for the topics `a` and `b`, which are empty.
struct Consumer {
    client: KafkaClient,
    session_id: i32,
    epoch: i32,
}

impl Consumer {
    /// Fetches until the broker no longer visits the partitions.
    async fn resting(fixture: &Fixture) -> Self {
        let mut request = FetchRequest { session_epoch: 0, ..fetch("a", 0, 1) };
        request.topics.extend(fetch("b", 0, 1).topics);
        for name in ["a", "b"] {
            create(&fixture.client(), name, 1, &[("trash.ms", "86400000")]).await;
        }
        let mut client = KafkaClient::connect(fixture).await;
        let session_id = client.call(12, &request).await.session_id;
        let mut consumer = Self { client, session_id, epoch: 0 };
        for _ in 0..2 {
            assert!(consumer.poll().await.responses.is_empty());
        }
        consumer
    }

    fn next(&mut self, max_wait_ms: i32) -> FetchRequest {
        self.epoch += 1;
        FetchRequest { max_wait_ms, ..next(self.session_id, self.epoch) }
    }

    async fn poll(&mut self) -> FetchResponse {
        let request = self.next(1);
        self.client.call(12, &request).await
    }
}

#[tokio::test]
async fn resting_partition_wakes_unless_it_is_forgotten() {
    let fixture = Fixture::start();
    let mut consumer = Consumer::resting(&fixture).await;
    let partitions = vec![PartitionIndex::new(0)];
    let forgotten = ForgottenTopic { topic: "a".to_owned(), partitions, ..Default::default() };
    let request = FetchRequest { forgotten_topics_data: vec![forgotten], ..consumer.next(600_000) };
    consumer.client.send(12, &request).await;
    let mut writer = KafkaClient::connect(&fixture).await;
    for name in ["a", "b"] {
        writer.produce(7, name, batch(&[name])).await;
    }
    let (_, response) = consumer.client.receive::<FetchRequest>(12).await;
    assert_eq!(response.responses[0].topic, "b");
    assert_eq!(all_values(&response), ["b"]);
}

#[tokio::test]
async fn resting_partition_follows_the_name_of_its_topic() {
    let fixture = Fixture::start();
    let admin = fixture.client().admin();
    let mut consumer = Consumer::resting(&fixture).await;
    let mut writer = KafkaClient::connect(&fixture).await;
    let id = writer.topic(12, "b").await.topic_id;
    admin.delete_topic("b").await.unwrap();
    let deleted = consumer.poll().await.responses.remove(0);
    assert_eq!(deleted.topic, "b");
    assert_eq!(deleted.partitions[0].error_code, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);

    // The former `b` takes the name of `a`, whose partition does not change.
    admin.restore_topic(RestoreTopic::new(id).name("a").displace("former")).await.unwrap();
    until_async("the restored topic accepts records", async || {
        writer.produce(7, "a", batch(&["restored"])).await.error_code == ErrorCode::NONE
    })
    .await;
    assert_eq!(all_values(&consumer.poll().await), ["restored"]);
}

/// Opens a session for this many partitions, whether they exist or not.
fn open_wide(count: i32) -> FetchRequest {
    let mut request = FetchRequest { max_wait_ms: 0, ..open() };
    let partitions = &mut request.topics[0].partitions;
    let first = partitions[0].clone();
    let at = |index| FetchPartition { partition: PartitionIndex::new(index), ..first.clone() };
    *partitions = (0..count).map(at).collect();
    request
}

#[tokio::test]
async fn consumer_of_20_000_partitions_gets_a_session() {
    let (_fixture, mut client) = filled().await;
    let session_id = client.call(12, &open_wide(20_000)).await.session_id;
    assert_ne!(session_id, 0);
    let second = client.call(12, &next(session_id, 1)).await;
    assert_eq!(second.session_id, session_id);
    assert_eq!(all_values(&second), ["of 1"]);
}

#[tokio::test]
async fn large_sessions_share_their_memory() {
    let fixture = Fixture::start_with(|config| {
        config.limits.request_memory_bytes_max = ByteSize::mib(1);
        config.limits.frame_bytes_max = ByteSize::mib(1);
    });
    let mut first = KafkaClient::connect(&fixture).await;
    let mut second = KafkaClient::connect(&fixture).await;
    let wide = open_wide(1_800);
    let session_id = first.call(12, &wide).await.session_id;
    assert_ne!(session_id, 0);
    let without = second.call(12, &wide).await;
    assert_eq!(without.session_id, 0);
    assert_eq!(without.responses[0].partitions.len(), 1_800);
    first.call(12, &FetchRequest { max_wait_ms: 0, ..next(session_id, -1) }).await;
    for _ in 0..20 {
        second.call(12, &open_wide(1)).await;
    }
    assert_ne!(second.call(12, &wide).await.session_id, 0, "the refusal has ended");
}

#[tokio::test]
async fn session_cannot_outgrow_the_largest_request() {
    let fixture = Fixture::start_with(|config| config.limits.request_elements_max = 1_000);
    let mut client = KafkaClient::connect(&fixture).await;
    let session_id = client.call(12, &open_wide(600)).await.session_id;
    let mut more = FetchRequest { session_id, session_epoch: 1, ..open_wide(1_200) };
    more.topics[0].partitions.drain(..600);
    let last = client.call(12, &more).await;
    assert_eq!((last.error_code, last.session_id), (ErrorCode::NONE, 0));
    let refused = client.call(12, &next(session_id, 2)).await;
    assert_eq!(refused.error_code, ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
}
