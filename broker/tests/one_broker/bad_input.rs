//! Invalid bytes on a raw socket: the client gets a typed error or a closed connection, and the
//! broker continues to serve others.

use bytes::Bytes;
use thalweg_harness::raw::{Connection, handshake, native_header};
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::codec::Chunks;
use thalweg_protocol::frame::{decode_response_header, request_frame};
use thalweg_protocol::native::{
    Acks, Api, ApiError, FetchPartition, FetchRequest, FetchTopic, HandshakeRequest,
    HandshakeResponse, InitProducerRequest, InitProducerResponse, PREFACE, ProducePartition,
    ProduceRequest, ProduceResponse, ProduceTopic, Purpose, Request, RequestHeader,
};
use thalweg_protocol::{
    ErrorCode, Isolation, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence,
    TimestampMs, TopicId,
};
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish, within};

pub fn request<R: Request>(correlation: u32, body: &R) -> Chunks {
    request_frame(&header(R::API.number(), R::API.range().version_max, correlation), body)
}

fn header(api: u16, version: u16, correlation: u32) -> RequestHeader {
    RequestHeader { timeout_ms: 30_000, ..native_header(api, version, correlation) }
}

/// A fetch that waits longer than any test.
pub fn long_poll(correlation: u32, topic: TopicId) -> Chunks {
    long_poll_of(correlation, topic, 1, 1)
}

/// A [`long_poll`] that waits for `bytes_min` from the topic's first partitions.
pub fn long_poll_of(
    correlation: u32,
    topic: TopicId,
    partition_count: i32,
    bytes_min: u32,
) -> Chunks {
    let partition = |index| FetchPartition {
        partition: PartitionIndex::new(index),
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset: Offset::ZERO,
        bytes_max: 1 << 20,
    };
    let fetch = FetchRequest {
        wait_ms_max: 100_000,
        rack: None,
        bytes_min,
        bytes_max: 1 << 20,
        topics: vec![FetchTopic {
            topic,
            partitions: (0..partition_count).map(partition).collect(),
        }],
        isolation: Isolation::ReadCommitted,
    };
    // Set no client deadline, because the broker's default exceeds the wait.
    let header = native_header(Api::Fetch.number(), Api::Fetch.range().version_max, correlation);
    request_frame(&header, &fetch)
}

pub fn produce(topic: TopicId, acks: Acks, records: Bytes) -> ProduceRequest {
    let partition = ProducePartition {
        partition: PartitionIndex::new(0),
        leader_epoch: LeaderEpoch::UNCHECKED,
        records,
    };
    ProduceRequest {
        acks,
        topics: vec![ProduceTopic { topic, partitions: vec![partition] }],
        transactional_id: None,
    }
}

fn init_producer(correlation: u32, producer: i64, epoch: i16) -> Chunks {
    let body = InitProducerRequest {
        transactional_id: None,
        producer: ProducerId::new(producer),
        epoch: ProducerEpoch::new(epoch),
        transaction_timeout_ms: 60_000,
    };
    request(correlation, &body)
}

async fn still_serves(fixture: &Fixture) {
    let topics = within(fixture.client().admin().list_topics()).await;
    topics.unwrap();
}

#[tokio::test]
async fn garbage_closes_only_its_connection() {
    let fixture = Fixture::start();
    let openings: [&[u8]; 6] = [
        b"GET / HTTP/1.1\r\n\r\n",
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
        b"THLW\x00\x09",
        b"THLW\x00\x01\xff\xff\xff\xff",
        // A Kafka frame that ends within its header.
        b"\x00\x00\x00\x08\x00\x12\x00\x03kafka",
        &[0; 64],
    ];
    for opening in openings {
        let mut raw = Connection::connect(&fixture.address()).await;
        raw.write(opening).await.unwrap();
        raw.closed().await;
    }
    still_serves(&fixture).await;
}

#[tokio::test]
async fn requests_before_the_handshake_are_refused() {
    let fixture = Fixture::start();
    let mut raw = Connection::connect(&fixture.address()).await;
    raw.write(&PREFACE).await.unwrap();
    raw.send(&request(9, &thalweg_protocol::native::DescribeClusterRequest {})).await;
    let (header, _) = raw.answer::<HandshakeResponse>().await.unwrap();
    assert_eq!(header.correlation, 9);
    assert_eq!(header.error.unwrap().code, ErrorCode::HandshakeRequired);
    raw.closed().await;
}

#[tokio::test]
async fn own_client_before_0_6_is_refused() {
    let fixture = Fixture::start();
    for (release, is_refused) in [("0.5.0", true), ("0.6.0", false), ("0.10.0", false)] {
        let client_version = format!("thalweg-client/{release}");
        let mut raw = Connection::connect(&fixture.address()).await;
        raw.write(&PREFACE).await.unwrap();
        let request = HandshakeRequest { client_version, ..handshake(Purpose::Data) };
        let refusal = raw.native(&request).await.err();
        assert_eq!(refusal.is_some(), is_refused, "{release}: {refusal:?}");
        if let Some(error) = refusal {
            assert_eq!(error.code, ErrorCode::UnsupportedVersion);
            assert!(error.message.contains("0.6.0 or later: upgrade"), "{error}");
            raw.closed().await;
        }
    }
}

#[tokio::test]
async fn unknown_requests_get_typed_errors() {
    let fixture = Fixture::start();
    let mut raw = Connection::greeted(&fixture.address()).await;
    let body = handshake(Purpose::Data);
    let cases = [
        (header(999, 0, 2), ErrorCode::UnsupportedVersion),
        (header(Api::Produce.number(), 77, 3), ErrorCode::UnsupportedVersion),
        (header(Api::Produce.number(), 0, 6), ErrorCode::UnsupportedVersion),
        (
            header(Api::Fetch.number(), Api::Fetch.range().version_max, 4),
            ErrorCode::MalformedRequest,
        ),
        (header(Api::Handshake.number(), 0, 5), ErrorCode::InvalidRequest),
    ];
    for (header, expected) in cases {
        raw.send(&request_frame(&header, &body)).await;
        let (answer, _) = raw.answer::<HandshakeResponse>().await.unwrap();
        assert_eq!(answer.correlation, header.correlation);
        assert_eq!(answer.error.unwrap().code, expected);
    }
    still_serves(&fixture).await;
}

#[tokio::test]
async fn oversized_frame_is_refused_by_its_length() {
    let fixture = Fixture::start_with(|config| {
        config.limits.frame_bytes_max = thalweg_units::ByteSize::kib(64);
    });
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.write(&(64_u32 * 1024 + 1).to_be_bytes()).await.unwrap();
    raw.closed().await;
    still_serves(&fixture).await;
}

#[tokio::test]
async fn damaged_batches_are_refused_with_a_reason() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "checked", 1, &[]).await;
    let topic = client.admin().describe_topic("checked").await.unwrap().id;
    let good = good_batch();
    let mut raw = Connection::greeted(&fixture.address()).await;
    let flip = |at: usize| {
        let mut bytes = good.to_vec();
        bytes[at] ^= 0xff;
        Bytes::from(bytes)
    };
    let cases = [
        (flip(17), ErrorCode::CorruptBatch),
        (flip(good.len() - 1), ErrorCode::CorruptBatch),
        (flip(11), ErrorCode::CorruptBatch),
        (flip(16), ErrorCode::InvalidRecord),
        (good.slice(..good.len() - 1), ErrorCode::CorruptBatch),
        (good.slice(..30), ErrorCode::CorruptBatch),
        (Bytes::new(), ErrorCode::CorruptBatch),
    ];
    for (correlation, (records, expected)) in (10..).zip(cases) {
        raw.send(&request(correlation, &produce(topic, Acks::All, records))).await;
        let (_, answer) = raw.answer::<ProduceResponse>().await.unwrap();
        let partition = answer.unwrap().topics.remove(0).partitions.remove(0);
        let error: ApiError = partition.error.unwrap();
        assert_eq!(error.code, expected, "{error}");
        assert!(error.message.contains("checked:0"), "{error}");
    }
    let described = client.admin().describe_topic("checked").await.unwrap();
    assert_eq!(described.partitions[0].log_end.get(), 0);
    raw.send(&request(99, &produce(topic, Acks::All, good))).await;
    let (_, answer) = raw.answer::<ProduceResponse>().await.unwrap();
    assert_eq!(answer.unwrap().topics[0].partitions[0].error, None);
}

pub fn good_batch() -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 10_000);
    let now = TimestampMs::new(1_000);
    builder.try_append(now, Some(b"k"), Some(b"v"), &[]).unwrap();
    builder.try_append(now, None, Some(b"w"), &[]).unwrap();
    builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE)
}

#[tokio::test]
async fn failed_one_way_request_closes_the_connection() {
    let fixture = Fixture::start();
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&request(5, &produce(TopicId::random(), Acks::None, good_batch()))).await;
    raw.closed().await;
}

#[tokio::test]
async fn answers_may_overtake_a_long_poll() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "polled", 1, &[]).await;
    let topic = client.admin().describe_topic("polled").await.unwrap().id;
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&long_poll(1, topic)).await;
    raw.send(&request(2, &produce(topic, Acks::All, good_batch()))).await;
    let mut correlations = Vec::new();
    for _ in 0..2 {
        let frame = raw.receive().await.unwrap();
        correlations.push(decode_response_header(frame).unwrap().0.correlation);
    }
    correlations.sort_unstable();
    assert_eq!(correlations, [1, 2], "the append on the same connection ended the long poll");
}

#[tokio::test]
async fn idempotence_needs_acks_all() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "strict", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "strict", 0, &numbered("v", 1)).await;
    let topic = client.admin().describe_topic("strict").await.unwrap().id;
    let batch = numbered_batch(77, 0);
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&request(3, &produce(topic, Acks::Leader, batch))).await;
    let (_, answer) = raw.answer::<ProduceResponse>().await.unwrap();
    let error = answer.unwrap().topics[0].partitions[0].error.clone().unwrap();
    assert_eq!(error.code, ErrorCode::InvalidRequest);
    assert!(error.message.contains("acks=all"), "{error}");
}

/// Creates a topic, opens a connection, and gets a producer id there.
async fn topic_and_producer(fixture: &Fixture) -> (TopicId, Connection, i64) {
    create(&fixture.client(), "events", 1, &[]).await;
    let topic = fixture.client().admin().describe_topic("events").await.unwrap().id;
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&init_producer(2, -1, -1)).await;
    let (_, given) = raw.answer::<InitProducerResponse>().await.unwrap();
    (topic, raw, given.unwrap().producer.get())
}

/// A batch of one record.
fn numbered_batch(producer: i64, sequence: i32) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 1_000);
    builder.try_append(TimestampMs::new(1), None, Some(b"x"), NO_HEADERS).unwrap();
    builder.build(ProducerId::new(producer), ProducerEpoch::new(0), Sequence::new(sequence))
}

/// If a client could use an id before it is assigned, the first batches of its later owner would
/// look like duplicates.
#[tokio::test]
async fn unassigned_producer_ids_are_refused() {
    let fixture = Fixture::start();
    let (topic, mut raw, id) = topic_and_producer(&fixture).await;
    let refused = [
        (id + 1, 0, ErrorCode::UnknownProducer, "never assigned"),
        (i64::MAX, 0, ErrorCode::UnknownProducer, "never assigned"),
        (id, -1, ErrorCode::InvalidRequest, "give both"),
        (-1, 0, ErrorCode::InvalidRequest, "give both"),
        (i64::MIN, i16::MIN, ErrorCode::InvalidRequest, "give both"),
    ];
    for (producer, epoch, code, message) in refused {
        raw.send(&init_producer(3, producer, epoch)).await;
        let (header, _) = raw.answer::<InitProducerResponse>().await.unwrap();
        let error = header.error.unwrap();
        assert_eq!(error.code, code, "{producer} {epoch}: {error}");
        assert!(error.message.contains(message), "{error}");
    }
    for (producer, expected) in [
        (id, None),
        (id + 1, Some(ErrorCode::UnknownProducer)),
        (i64::MAX, Some(ErrorCode::UnknownProducer)),
    ] {
        raw.send(&request(4, &produce(topic, Acks::All, numbered_batch(producer, 0)))).await;
        let (_, answer) = raw.answer::<ProduceResponse>().await.unwrap();
        let error = answer.unwrap().topics[0].partitions[0].error.clone();
        assert_eq!(error.as_ref().map(|error| error.code), expected, "{producer}: {error:?}");
    }
}

#[tokio::test]
async fn old_repetition_is_a_duplicate() {
    let fixture = Fixture::start();
    let (topic, mut raw, id) = topic_and_producer(&fixture).await;
    let mut errors = Vec::new();
    // The broker remembers five batches. When the first one is repeated, it is older than these.
    for sequence in [0, 1, 2, 3, 4, 5, 0] {
        raw.send(&request(3, &produce(topic, Acks::All, numbered_batch(id, sequence)))).await;
        let (_, answer) = raw.answer::<ProduceResponse>().await.unwrap();
        errors.extend(answer.unwrap().topics[0].partitions[0].error.clone());
    }
    assert_eq!(errors.len(), 1, "{errors:?}");
    assert_eq!(errors[0].code, ErrorCode::DuplicateSequence);
    assert!(errors[0].message.starts_with("events:0: stored already"), "{}", errors[0]);
}

/// With the same next epoch, the batches of each process would be treated as duplicates of the
/// other's.
#[tokio::test]
async fn processes_with_same_identity_get_different_ones() {
    let fixture = Fixture::start();
    let mut raw = Connection::greeted(&fixture.address()).await;
    let mut seen = std::collections::BTreeSet::new();
    let mut producer = -1;
    let mut epoch = -1;
    for _ in 0..3 {
        raw.send(&init_producer(2, producer, epoch)).await;
        let (_, given) = raw.answer::<InitProducerResponse>().await.unwrap();
        let given = given.unwrap();
        assert!(seen.insert(given.producer), "{given:?}");
        if producer == -1 {
            producer = given.producer.get();
            epoch = given.epoch.get();
        }
    }
}

#[tokio::test]
async fn delete_records_refuses_negative_offsets() {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[]).await;
    let admin = fixture.client().admin();
    for offset in [-2, i64::MIN] {
        let error = within(admin.delete_records("events", 0, Offset::new(offset))).await;
        assert_eq!(error.unwrap_err().code(), Some(ErrorCode::InvalidRequest), "{offset}");
    }
    within(admin.delete_records("events", 0, Offset::NONE)).await.unwrap();
}
