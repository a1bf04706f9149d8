//! Small requests with large effects: many items, large responses, long waits.

use thalweg_harness::raw::Connection;
use thalweg_harness::until_async;
use thalweg_protocol::native::{
    Acks, DescribeGroupsRequest, DescribeGroupsResponse, DescribeTopicsRequest,
    DescribeTopicsResponse, FetchPartition, FetchRequest, FetchResponse, FetchTopic,
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
    MetadataRequest, MetadataResponse, OffsetQuery, ProduceResponse,
};
use thalweg_protocol::{ErrorCode, Isolation, LeaderEpoch, Offset, PartitionIndex, TopicId};
use thalweg_test::internal::one_broker::{Fixture, create, within};
use thalweg_units::ByteSize;

use crate::one_broker::bad_input::{good_batch, long_poll, produce, request};

const MIB: f64 = 1_048_576.0;

async fn topic(fixture: &Fixture, name: &str, partitions: i32) -> TopicId {
    let client = fixture.client();
    create(&client, name, partitions, &[]).await;
    client.admin().describe_topic(name).await.unwrap().id
}

fn list_offsets(topic: TopicId, items: usize) -> ListOffsetsRequest {
    let partition = |_| ListOffsetsPartition {
        partition: PartitionIndex::new(0),
        leader_epoch: LeaderEpoch::UNCHECKED,
        query: OffsetQuery::Earliest,
    };
    let partitions = (0..items).map(partition).collect();
    ListOffsetsRequest {
        topics: vec![ListOffsetsTopic { topic, partitions }],
        for_lag: false,
        isolation: Isolation::ReadCommitted,
    }
}

fn described(name: &str, times: usize) -> DescribeTopicsRequest {
    DescribeTopicsRequest { names: Some(vec![name.to_owned(); times]) }
}

async fn figure(fixture: &Fixture, name: &str) -> f64 {
    let text = fixture.get("/metrics").await.1;
    let lines = text.lines().filter(|line| line.starts_with(name));
    lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
}

#[tokio::test]
async fn oversized_list_keeps_the_connection_open() {
    let fixture = Fixture::start_with(|config| config.limits.request_elements_max = 1_000);
    let topic = topic(&fixture, "listed", 1).await;
    let mut raw = Connection::greeted(&fixture.address()).await;
    // The topic counts as an element too.
    raw.send(&request(1, &list_offsets(topic, 1_000))).await;
    let (header, _) = raw.answer::<ListOffsetsResponse>().await.unwrap();
    let error = header.error.unwrap();
    assert_eq!(error.code, ErrorCode::InvalidRequest, "{error}");
    assert!(error.message.contains("count 1000"), "{error}");
    raw.send(&request(2, &list_offsets(topic, 999))).await;
    let (_, answer) = raw.answer::<ListOffsetsResponse>().await.unwrap();
    assert_eq!(answer.unwrap().topics[0].partitions.len(), 999);
}

/// More items than are processed at once, and than a pool thread handles in one turn.
#[tokio::test]
async fn requests_with_many_elements_stay_in_order() {
    let fixture = Fixture::start();
    let topic = topic(&fixture, "many", 3).await;
    let mut raw = Connection::greeted(&fixture.address()).await;
    let mut asked = list_offsets(topic, 3_001);
    for (place, item) in asked.topics[0].partitions.iter_mut().enumerate() {
        item.partition = PartitionIndex::new(i32::try_from(place % 4).unwrap());
    }
    raw.send(&request(1, &asked)).await;
    let (_, answer) = raw.answer::<ListOffsetsResponse>().await.unwrap();
    let partitions = answer.unwrap().topics.remove(0).partitions;
    assert_eq!(partitions.len(), 3_001);
    for (place, answer) in partitions.iter().enumerate() {
        assert_eq!(answer.partition.get(), i32::try_from(place % 4).unwrap());
        assert_eq!(answer.error.is_some(), place % 4 == 3, "{place}");
    }
    raw.send(&request(2, &described("many", 1_500))).await;
    let (_, answer) = raw.answer::<DescribeTopicsResponse>().await.unwrap();
    assert!(answer.unwrap().topics.iter().all(|topic| topic.partitions.len() == 3));
    let names = (0..1_500).map(|number| format!("none-{number}")).collect();
    raw.send(&request(3, &MetadataRequest { names: Some(names), ids: Vec::new() })).await;
    let (_, answer) = raw.answer::<MetadataResponse>().await.unwrap();
    assert_eq!(answer.unwrap().topics.len(), 1_500);
}

/// Repeated names must not make an append notify the reader once for each.
#[tokio::test]
async fn fetch_with_many_repeated_partitions() {
    let fixture = Fixture::start();
    let topic = topic(&fixture, "often", 1).await;
    let partition = FetchPartition {
        partition: PartitionIndex::new(0),
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset: Offset::ZERO,
        bytes_max: 1 << 10,
    };
    let fetch = FetchRequest {
        wait_ms_max: 60_000,
        rack: None,
        bytes_min: 1,
        bytes_max: 1 << 10,
        topics: vec![FetchTopic { topic, partitions: vec![partition; 5_000] }],
        isolation: Isolation::ReadCommitted,
    };
    let mut reader = Connection::greeted(&fixture.address()).await;
    let mut writer = Connection::greeted(&fixture.address()).await;
    reader.send(&request(1, &fetch)).await;
    until_async("the fetch waits", async || {
        figure(&fixture, "thalweg_requests_waiting{protocol=\"native\",request=\"fetch\"").await
            >= 1.0
    })
    .await;
    writer.send(&request(2, &produce(topic, Acks::All, good_batch()))).await;
    let (_, answer) = writer.answer::<ProduceResponse>().await.unwrap();
    assert_eq!(answer.unwrap().topics[0].partitions[0].error, None);
    let (_, answer) = reader.answer::<FetchResponse>().await.unwrap();
    let partitions = answer.unwrap().topics.remove(0).partitions;
    assert_eq!(partitions.len(), 5_000);
    // The append may arrive while the partitions are being read.
    assert!(partitions.iter().any(|partition| !partition.records.is_empty()));
}

#[tokio::test]
async fn oversized_response_is_refused_before_encoding() {
    let fixture = Fixture::start_with(|config| config.limits.answer_bytes_max = ByteSize::mib(1));
    topic(&fixture, "wide", 50).await;
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&request(1, &described("wide", 400))).await;
    let (header, _) = raw.answer::<DescribeTopicsResponse>().await.unwrap();
    let error = header.error.unwrap();
    assert_eq!(error.code, ErrorCode::InvalidRequest, "{error}");
    assert!(error.message.contains("limits.answer_bytes_max"), "{error}");
    let names = Some(vec!["wide".to_owned(); 900]);
    raw.send(&request(2, &MetadataRequest { names, ids: Vec::new() })).await;
    let (header, _) = raw.answer::<MetadataResponse>().await.unwrap();
    assert_eq!(header.error.unwrap().code, ErrorCode::InvalidRequest);
    raw.send(&request(3, &described("wide", 1))).await;
    let (_, answer) = raw.answer::<DescribeTopicsResponse>().await.unwrap();
    assert_eq!(answer.unwrap().topics[0].partitions.len(), 50);
}

#[tokio::test]
async fn repeated_group_is_described_once() {
    let fixture = Fixture::start();
    let mut raw = Connection::greeted(&fixture.address()).await;
    let groups = vec!["readers".to_owned(), "writers".to_owned(), "readers".to_owned()];
    raw.send(&request(1, &DescribeGroupsRequest { groups })).await;
    let (header, _) = raw.answer::<DescribeGroupsResponse>().await.unwrap();
    let error = header.error.unwrap();
    assert_eq!(error.code, ErrorCode::InvalidRequest, "{error}");
    assert!(error.message.contains("readers"), "{error}");
}

/// Each connection may leave a response unread, but together they must not exceed the configured
/// memory.
#[tokio::test]
async fn unread_responses_leave_memory_to_others() {
    const ANSWERS: &str = "thalweg_answer_memory_bytes";
    const ANSWERS_MAX: &str = "thalweg_answer_memory_max_bytes";
    let fixture = Fixture::start_with(|config| {
        config.limits.answer_bytes_max = ByteSize::mib(1);
        config.limits.answer_memory_bytes_max = ByteSize::mib(1);
    });
    topic(&fixture, "told", 100).await;
    let asked = request(1, &described("told", 50));
    let mut readers = Vec::new();
    let mut other = Connection::greeted(&fixture.address()).await;
    let (refused, held) = within(async {
        loop {
            // Each reader fills the buffers of its socket, and then holds one response in memory.
            let mut reader = Connection::greeted(&fixture.address()).await;
            for _ in 0..60 {
                reader.send(&asked).await;
            }
            readers.push(reader);
            other.send(&asked).await;
            let (header, _) = other.answer::<DescribeTopicsResponse>().await.unwrap();
            // Responses that still fit into the sockets hold their memory only for a moment.
            let held = figure(&fixture, ANSWERS).await;
            if let Some(error) = header.error.filter(|_| held > 0.0) {
                return (error, held);
            }
        }
    })
    .await;
    assert_eq!(refused.code, ErrorCode::Overloaded, "{refused}");
    let max = figure(&fixture, ANSWERS_MAX).await;
    assert!(held <= max && max == MIB, "{held} of {max} bytes are in use");
    // Small responses still work, and large ones as soon as the slow readers have disconnected.
    other.send(&request(2, &described("told", 1))).await;
    let (header, _) = other.answer::<DescribeTopicsResponse>().await.unwrap();
    assert_eq!(header.error, None);
    drop(readers);
    within(async {
        loop {
            other.send(&asked).await;
            let (header, _) = other.answer::<DescribeTopicsResponse>().await.unwrap();
            if header.error.is_none() {
                return;
            }
        }
    })
    .await;
    until_async("the responses are freed", async || figure(&fixture, ANSWERS).await <= 0.0).await;
}

/// A connection without waiting requests is always served, regardless of how many others wait.
#[tokio::test]
async fn waiting_requests_are_limited_globally() {
    const WAITING: &str = "thalweg_requests_waiting{protocol=\"native\",request=\"fetch\"";
    const ALLOWED: f64 = 2.0 * MIB;
    let fixture = Fixture::start_with(|config| {
        config.limits.frame_bytes_max = ByteSize::mib(2);
        config.limits.request_memory_bytes_max = ByteSize::mib(2);
        config.limits.requests_in_flight_max = 2_000;
    });
    let topic = topic(&fixture, "awaited", 1).await;
    let mut raws = Vec::new();
    for _ in 0..3 {
        raws.push(Connection::greeted(&fixture.address()).await);
    }
    for raw in &mut raws {
        for correlation in 0..900 {
            raw.send(&long_poll(correlation, topic)).await;
        }
    }
    // Each request counts as 1 KiB.
    until_async("the requests wait", async || figure(&fixture, WAITING).await >= 2_048.0).await;
    let held = figure(&fixture, "thalweg_waiting_request_memory_bytes").await;
    let max = figure(&fixture, "thalweg_request_memory_max_bytes").await;
    assert!(held >= max && held <= max + 3.0 * 1_024.0, "{held} of {max} bytes are in use");
    assert!(max == ALLOWED, "{max}");
    let mut writer = Connection::greeted(&fixture.address()).await;
    writer.send(&request(1, &produce(topic, Acks::All, good_batch()))).await;
    let waiting = figure(&fixture, WAITING).await;
    assert!(waiting <= 2_051.0, "{waiting} wait");
    let (_, answer) = writer.answer::<ProduceResponse>().await.unwrap();
    assert_eq!(answer.unwrap().topics[0].partitions[0].error, None);
    // All requests are answered, including those whose start was delayed.
    for raw in &mut raws {
        for _ in 0..900 {
            let (header, _) = raw.answer::<FetchResponse>().await.unwrap();
            assert_eq!(header.error, None);
        }
    }
}
