//! Quotas slow clients down in both protocols, and lose no record.
//!
//! Most tests run up a debt of minutes, so that their results do not depend on the speed of the
//! machine.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use thalweg_client::admin::{ClientQuery, ListedClient};
use thalweg_client::{Client, NewTopic, Record, StartAt};
use thalweg_config::{AccessMode, TlsMode};
use thalweg_harness::raw::{Connection, kafka_frame, newest_frame};
use thalweg_harness::{until_async, within};
use thalweg_protocol::access::{
    Acl, Operation, Pattern, Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue, ResourceKind,
};
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::codec::Chunks;
use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::frame::decode_response_header;
use thalweg_protocol::kafka::heartbeat::HeartbeatRequest;
use thalweg_protocol::kafka::metadata::MetadataRequest;
use thalweg_protocol::kafka::{fetch, produce};
use thalweg_protocol::native::{self, AccessChange, Acks, AlterAccessRequest, Wire};
use thalweg_protocol::{
    Isolation, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence,
    TimestampMs, TopicId,
};
use thalweg_storage::fs::sim::SimDisk;
use thalweg_test::internal::security::{ADMIN_PASSWORD, Secured};
use thalweg_tls::client_config;
use thalweg_tls::issuing::always;
use thalweg_units::{ByteSize, Millis};
use tokio::time::Instant;

const TOPIC: &str = "events";
const USER: &str = "ann";
const PASSWORD: &str = "the password of ann";
const PARTITION: PartitionIndex = PartitionIndex::new(0);

/// The size of each record, which is a batch of its own.
const VALUE_BYTES: usize = 20_000;

#[derive(Clone, Copy, Debug)]
enum Protocol {
    Native,
    Kafka,
}

/// A broker with one topic, on which one user may do everything.
struct Limited {
    secured: Secured,
    topic: TopicId,
}

/// A connection that produces to the topic and fetches from it.
struct Session {
    caller: Connection,
    protocol: Protocol,
    topic: TopicId,
}

impl Limited {
    async fn start() -> Self {
        Self::on(Secured::started(TlsMode::Off, AccessMode::Enforce)).await
    }

    async fn on(secured: Secured) -> Self {
        let mut limited = Self { secured, topic: TopicId::NONE };
        let client = limited.client("admin", ADMIN_PASSWORD);
        client.admin().create_topic(NewTopic::new(TOPIC).partitions(1)).await.unwrap();
        limited.topic =
            limited.secured.broker().cluster().unwrap().1.topic_named(TOPIC).unwrap().id;
        let acl = Acl::allow(USER, Operation::All, Pattern::literal(ResourceKind::Topic, TOPIC));
        limited
            .alter(AccessChange::AddUser { user: USER.to_owned(), password: PASSWORD.into() })
            .await;
        limited.alter(AccessChange::AddAcl(acl)).await;
        limited
    }

    fn client(&self, user: &str, password: &str) -> Client {
        Client::builder()
            .bootstrap(self.secured.address())
            .password(user, password)
            .build()
            .unwrap()
    }

    async fn alter(&self, change: AccessChange) {
        let mut admin =
            Connection::native_login(&self.secured.address(), "admin", ADMIN_PASSWORD).await;
        admin
            .native(&AlterAccessRequest { changes: vec![change], validate_only: false })
            .await
            .unwrap();
    }

    /// Sets the quota of each user.
    async fn limit(&self, key: QuotaKey, value: f64) {
        let entity = QuotaEntity { user: Some(QuotaName::Default), client_id: None };
        self.alter(AccessChange::SetQuota(Quota { entity, key, value: QuotaValue::new(value) }))
            .await;
    }

    async fn connect(&self, protocol: Protocol) -> Session {
        self.connect_as(protocol, USER, PASSWORD).await
    }

    async fn connect_with_certificate(&self) -> Session {
        let authority = &self.secured.authority;
        let identity = authority.issue_client(USER, always()).unwrap().identity().unwrap();
        let config = client_config(&authority.trust(), Some(&identity));
        let caller = Connection::tls(&self.secured.address(), config).await.unwrap();
        Session { caller, protocol: Protocol::Kafka, topic: self.topic }
    }

    async fn connect_as(&self, protocol: Protocol, user: &str, password: &str) -> Session {
        let address = self.secured.address();
        let caller = match protocol {
            Protocol::Native => Connection::native_login(&address, user, password).await,
            Protocol::Kafka => Connection::kafka_login(&address, user, password).await,
        };
        Session { caller, protocol, topic: self.topic }
    }
}

impl Session {
    fn produce_frame(&self, value_bytes: usize) -> Chunks {
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        let value = vec![7; value_bytes];
        builder.try_append(TimestampMs::new(1), None, Some(&value[..]), NO_HEADERS).unwrap();
        let records = builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE);
        match self.protocol {
            Protocol::Native => {
                let leader_epoch = LeaderEpoch::UNCHECKED;
                let partitions =
                    vec![native::ProducePartition { partition: PARTITION, leader_epoch, records }];
                let topics = vec![native::ProduceTopic { topic: self.topic, partitions }];
                newest_frame(&native::ProduceRequest {
                    acks: Acks::All,
                    topics,
                    transactional_id: None,
                })
            }
            Protocol::Kafka => {
                let partition_data =
                    vec![produce::ProducePartition { index: PARTITION, records: Some(records) }];
                let topic = produce::ProduceTopic {
                    name: TOPIC.to_owned(),
                    partition_data,
                    ..Default::default()
                };
                let request = produce::ProduceRequest {
                    acks: -1,
                    timeout_ms: 30_000,
                    topic_data: vec![topic],
                    ..Default::default()
                };
                kafka_frame(9, &request)
            }
        }
    }

    /// Receives the response to a produce: the offset of the record, and whether there is a
    /// throttle time.
    async fn produced(&mut self) -> (i64, bool) {
        let frame = self.caller.receive().await.expect("the broker has closed the connection");
        match self.protocol {
            Protocol::Native => {
                let (response, is_throttled) = decode_native::<native::ProduceResponse>(frame);
                (response.topics[0].partitions[0].base_offset.get(), is_throttled)
            }
            Protocol::Kafka => {
                let decoded =
                    thalweg_protocol::kafka::decode_response::<produce::ProduceRequest>(9, frame);
                let response = decoded.unwrap().1;
                (
                    response.responses[0].partition_responses[0].base_offset.get(),
                    response.throttle_time_ms > 0,
                )
            }
        }
    }

    async fn produce(&mut self) -> (i64, bool) {
        let frame = self.produce_frame(VALUE_BYTES);
        self.caller.send(&frame).await;
        self.produced().await
    }

    /// Fetches from the start, and would wait long for three records. Returns the number of
    /// records, and whether there is a throttle time.
    async fn fetch(&mut self) -> (usize, bool) {
        let bytes_min = u16::try_from(3 * VALUE_BYTES).unwrap();
        let wait_ms = 600_000;
        let offset = Offset::new(0);
        let (records, is_throttled) = match self.protocol {
            Protocol::Native => {
                let leader_epoch = LeaderEpoch::UNCHECKED;
                let last_epoch = LeaderEpoch::UNCHECKED;
                let bytes_max = 1 << 20;
                let partitions = vec![native::FetchPartition {
                    partition: PARTITION,
                    leader_epoch,
                    last_epoch,
                    offset,
                    bytes_max,
                }];
                let topics = vec![native::FetchTopic { topic: self.topic, partitions }];
                let request = native::FetchRequest {
                    wait_ms_max: wait_ms,
                    rack: None,
                    bytes_min: bytes_min.into(),
                    bytes_max,
                    topics,
                    isolation: Isolation::ReadCommitted,
                };
                let frame = self.caller.exchange(&newest_frame(&request)).await;
                let (response, is_throttled) = decode_native::<native::FetchResponse>(frame);
                let partition = &response.topics[0].partitions[0];
                assert_eq!(partition.error, None);
                (partition.records.clone(), is_throttled)
            }
            Protocol::Kafka => {
                let partitions = vec![fetch::FetchPartition {
                    fetch_offset: offset,
                    partition_max_bytes: 1 << 20,
                    ..Default::default()
                }];
                let topics = vec![fetch::FetchTopic {
                    topic: TOPIC.to_owned(),
                    partitions,
                    ..Default::default()
                }];
                let max_wait_ms = wait_ms.try_into().unwrap();
                let request = fetch::FetchRequest {
                    max_wait_ms,
                    min_bytes: bytes_min.into(),
                    topics,
                    ..Default::default()
                };
                let response = self.caller.kafka(12, &request).await;
                let partition = &response.responses[0].partitions[0];
                assert_eq!(partition.error_code, thalweg_protocol::kafka::ErrorCode::NONE);
                (partition.records.clone().unwrap(), response.throttle_time_ms > 0)
            }
        };
        (records.len() / VALUE_BYTES, is_throttled)
    }

    /// Searches for a text that no record has. Returns the offset at which to resume, and whether
    /// there is a throttle time.
    async fn find(&mut self) -> (i64, bool) {
        let request = native::FindRecordsRequest {
            topic: self.topic,
            partition: PARTITION,
            leader_epoch: LeaderEpoch::UNCHECKED,
            isolation: Isolation::ReadCommitted,
            start: Offset::ZERO,
            end: Offset::new(i64::MAX),
            hits_max: 1,
            bytes_max: u32::MAX,
            filter: RecordFilter::new().contains("absent"),
        };
        let frame = self.caller.exchange(&newest_frame(&request)).await;
        let (response, is_throttled) = decode_native::<native::FindRecordsResponse>(frame);
        assert_eq!(response.hits.len(), 0);
        (response.resume.get(), is_throttled)
    }
}

/// A response, and whether it has a throttle time.
fn decode_native<T: Wire>(frame: Bytes) -> (T, bool) {
    let (header, mut body) = decode_response_header(frame).unwrap();
    assert_eq!(header.error, None);
    (T::decode(&mut body, "response").unwrap(), header.throttle_ms > 0)
}

#[tokio::test]
async fn produce_beyond_the_quota_is_stored_and_throttled() {
    for protocol in [Protocol::Native, Protocol::Kafka] {
        let limited = Limited::start().await;
        let mut connection = limited.connect(protocol).await;
        assert_eq!(connection.produce().await, (0, false), "{protocol:?}");
        limited.limit(QuotaKey::ProducerByteRate, 100.0).await;
        assert_eq!(connection.produce().await, (1, true), "{protocol:?}");
        let mut admin = limited.connect_as(protocol, "admin", ADMIN_PASSWORD).await;
        assert_eq!(admin.produce().await, (2, false), "{protocol:?}");
        assert_eq!(limited.connect(protocol).await.fetch().await, (3, false), "{protocol:?}");
    }
}

/// The first record leaves a debt of three seconds, which a new connection must not escape. The
/// user of a certificate is admitted only by the produce request itself.
#[tokio::test]
#[ignore = "slow: waits for three debts"]
async fn new_connection_waits_for_the_debt_of_bytes() {
    for (protocol, has_certificate) in
        [(Protocol::Native, false), (Protocol::Kafka, false), (Protocol::Kafka, true)]
    {
        let limited = Limited::on(Secured::started(TlsMode::Optional, AccessMode::Enforce)).await;
        limited.limit(QuotaKey::ProducerByteRate, 5_000.0).await;
        let connect = async || {
            if has_certificate {
                limited.connect_with_certificate().await
            } else {
                limited.connect(protocol).await
            }
        };
        let began = Instant::now();
        assert_eq!(connect().await.produce().await.0, 0);
        assert_eq!(connect().await.produce().await.0, 1);
        let took = began.elapsed();
        assert!(took >= Duration::from_secs(3), "{protocol:?}, {has_certificate}: {took:?}");
    }
}

/// A heartbeat is free, and leaves the debt to the request after it.
#[tokio::test]
#[ignore = "slow: waits for the longest pause"]
async fn new_connection_waits_for_the_debt_of_time() {
    let limited = Limited::start().await;
    limited.limit(QuotaKey::RequestPercentage, 1e-9).await;
    let mut first = limited.connect(Protocol::Kafka).await.caller;
    assert!(first.kafka(9, &MetadataRequest::default()).await.throttle_time_ms > 0);
    let mut second = limited.connect(Protocol::Kafka).await.caller;
    let began = Instant::now();
    assert_eq!(second.kafka(4, &HeartbeatRequest::default()).await.throttle_time_ms, 0);
    second.kafka(9, &MetadataRequest::default()).await;
    assert!(began.elapsed() >= Duration::from_secs(7), "{:?}", began.elapsed());
}

#[tokio::test]
async fn fetch_gets_one_batch_and_then_none() {
    for protocol in [Protocol::Native, Protocol::Kafka] {
        let limited = Limited::start().await;
        limited.limit(QuotaKey::ConsumerByteRate, 100.0).await;
        let mut connection = limited.connect(protocol).await;
        for offset in 0..3 {
            assert_eq!(connection.produce().await, (offset, false), "{protocol:?}");
        }
        assert_eq!(connection.fetch().await, (1, true), "{protocol:?}");
        assert_eq!(limited.connect(protocol).await.fetch().await, (0, true), "{protocol:?}");
        limited.limit(QuotaKey::ConsumerByteRate, 1e12).await;
        assert_eq!(limited.connect(protocol).await.fetch().await, (3, false), "{protocol:?}");
    }
}

/// Pipelined batches are appended by the connection's queue. They count even though the client
/// leaves without their responses.
#[tokio::test]
async fn list_counts_both_protocols_after_they_have_left() {
    let limited = Limited::start().await;
    for protocol in [Protocol::Native, Protocol::Kafka] {
        let mut connection = limited.connect(protocol).await;
        let frame = connection.produce_frame(VALUE_BYTES);
        connection.caller.send(&[frame.clone(), frame.clone(), frame].concat()).await;
    }
    assert!(limited.connect(Protocol::Kafka).await.fetch().await.0 >= 3);
    let admin = limited.client("admin", ADMIN_PASSWORD).admin();
    let mut query = ClientQuery::default();
    query.user = Some(USER.to_owned());
    let clients = until_async("all connections are counted as closed", async || {
        let clients = admin.list_clients(&query).await.unwrap().clients;
        clients.iter().all(|client| client.connections == 0).then_some(clients)
    });
    let clients = clients.await;
    let sum = |count: fn(&ListedClient) -> u64| clients.iter().map(count).sum::<u64>();
    let stored = admin.describe_topic(TOPIC).await.unwrap().partitions[0].log_bytes;
    assert_eq!(sum(|client| client.total.written_bytes), stored.unsigned_abs());
    assert!(sum(|client| client.total.read_bytes) > 3 * VALUE_BYTES as u64);
    assert_eq!(sum(|client| client.total.connects), 3);
    assert!(clients.iter().all(|client| client.topics == [TOPIC]), "{clients:?}");
}

#[tokio::test]
async fn find_without_hits_uses_up_the_fetch_quota() {
    let limited = Limited::start().await;
    let mut connection = limited.connect(Protocol::Native).await;
    for offset in 0..20 {
        assert_eq!(connection.produce().await, (offset, false));
    }
    assert!(!connection.find().await.1);
    limited.limit(QuotaKey::ConsumerByteRate, 100.0).await;
    let (resume, is_throttled) = connection.find().await;
    assert!(is_throttled && (1..20).contains(&resume), "{resume}");
    assert_eq!(limited.connect(Protocol::Kafka).await.fetch().await, (0, true));
}

#[tokio::test]
async fn handling_time_counts_except_for_heartbeats() {
    let limited = Limited::start().await;
    // A connection whose first request came later would wait for the debt.
    let mut producer = limited.connect(Protocol::Native).await;
    assert_eq!(producer.produce().await, (0, false));
    limited.limit(QuotaKey::RequestPercentage, 1e-9).await;
    let mut caller = limited.connect(Protocol::Kafka).await.caller;
    assert_eq!(caller.kafka(4, &HeartbeatRequest::default()).await.throttle_time_ms, 0);
    let time_ms = caller.kafka(9, &MetadataRequest::default()).await.throttle_time_ms;
    assert!((1..=7_000).contains(&time_ms), "{time_ms}");
    assert_eq!(producer.produce().await, (1, true));
}

/// A queued batch is written after its request was handled. A write of one second uses up the quota
/// of 100 seconds.
#[tokio::test]
async fn queued_appends_count_as_handling_time() {
    let disk = SimDisk::new(1);
    let mut secured = Secured::new(TlsMode::Off, AccessMode::Enforce);
    // The writes of a journal would only prolong the test.
    secured.config.storage.journal_bytes_max = ByteSize::new(0);
    secured.start_on(disk.clone()).unwrap();
    let limited = Limited::on(secured).await;
    let mut connection = limited.connect(Protocol::Native).await;
    let mut observer = limited.connect(Protocol::Kafka).await.caller;
    // Only the first request of a connection waits for a debt.
    observer.kafka(9, &MetadataRequest::default()).await;
    assert_eq!(connection.produce().await, (0, false));
    limited.limit(QuotaKey::RequestPercentage, 1.0).await;
    let was_delayed = delay_writes(&disk);
    let frame = connection.produce_frame(10);
    connection.caller.send(&[frame.clone(), frame].concat()).await;
    // On a slow machine the second request waits for the end of a pause.
    assert_eq!(connection.produced().await.0, 1);
    disk.clear_hook();
    assert!(was_delayed.load(Ordering::Acquire));
    let time_ms = observer.kafka(9, &MetadataRequest::default()).await.throttle_time_ms;
    assert!(time_ms > 2_000, "{time_ms}");
}

/// Makes each write take one second. The first such write sets the returned flag.
#[expect(clippy::disallowed_methods, reason = "the quota counts real time")]
fn delay_writes(disk: &SimDisk) -> Arc<AtomicBool> {
    let was_delayed = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&was_delayed);
    disk.during_write(move || {
        std::thread::sleep(Duration::from_secs(1));
        flag.store(true, Ordering::Release);
    });
    was_delayed
}

#[tokio::test]
async fn stored_quota_does_not_apply_in_open_mode() {
    let mut limited = Limited::start().await;
    limited.limit(QuotaKey::RequestPercentage, 1e-9).await;
    limited.secured.stop();
    limited.secured.config.access.mode = Some(AccessMode::Open);
    limited.secured.start().unwrap();
    let mut caller = Connection::connect(&limited.secured.address()).await;
    assert_eq!(caller.kafka(9, &MetadataRequest::default()).await.throttle_time_ms, 0);
}

/// Like librdkafka, the client sends its next request without a pause.
#[tokio::test]
#[ignore = "slow: waits for a pause of four seconds"]
async fn broker_pauses_a_connection_without_closing_it() {
    let mut secured = Secured::new(TlsMode::Off, AccessMode::Enforce);
    secured.config.limits.connection_idle_ms_max = Millis::new(3_000);
    secured.start().unwrap();
    let limited = Limited::on(secured).await;
    limited.limit(QuotaKey::ProducerByteRate, 4_000.0).await;
    let mut connection = limited.connect(Protocol::Kafka).await;
    let frame = connection.produce_frame(VALUE_BYTES);
    let began = Instant::now();
    connection.caller.send(&frame).await;
    connection.caller.send(&frame).await;
    assert_eq!(connection.produced().await.0, 0);
    assert_eq!(connection.produced().await.0, 1);
    assert!(began.elapsed() >= Duration::from_secs(4), "{:?}", began.elapsed());
}

#[tokio::test]
#[ignore = "slow: produces and consumes for seconds"]
async fn throttled_client_keeps_every_record_in_order() {
    const RECORDS: usize = 60;
    let limited = Limited::start().await;
    // Three seconds for each direction, of which a full bucket covers one.
    limited.limit(QuotaKey::ProducerByteRate, 400_000.0).await;
    limited.limit(QuotaKey::ConsumerByteRate, 400_000.0).await;
    let client = limited.client(USER, PASSWORD);
    let value = |number: usize| format!("{number:VALUE_BYTES$}");
    let producer = client.producer().build().await.unwrap();
    let began = Instant::now();
    for number in 0..RECORDS {
        let receipt = producer.send(Record::to(TOPIC).value(&value(number))).await.unwrap();
        within(receipt).await.unwrap();
    }
    assert!(began.elapsed() > Duration::from_millis(1_500), "{:?}", began.elapsed());

    let began = Instant::now();
    let mut consumer = client.consumer().topic(TOPIC, StartAt::Earliest).build().await.unwrap();
    for number in 0..RECORDS {
        let record = within(consumer.next()).await.unwrap().unwrap();
        assert!(record.value.as_deref() == Some(value(number).as_bytes()), "record {number}");
    }
    assert!(began.elapsed() > Duration::from_millis(1_500), "{:?}", began.elapsed());
}

#[tokio::test]
#[ignore = "needs kcat"]
async fn throttled_kcat_keeps_every_record_in_order() {
    let limited = Limited::start().await;
    // Six seconds for each direction, of which a full bucket covers one.
    limited.limit(QuotaKey::ProducerByteRate, 1e6).await;
    limited.limit(QuotaKey::ConsumerByteRate, 1e6).await;
    let lines = (0..6_000).map(|number| format!("{number:0>999}\n")).collect::<Vec<_>>().concat();
    let input = limited.secured.write("input", &lines);
    let settings = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={USER}\nsasl.password={PASSWORD}\n"
    );
    let settings = limited.secured.write("kcat.properties", &settings);
    let run = |options: &[&str]| {
        let mut kcat = Command::new("kcat");
        let began = Instant::now();
        kcat.args(["-b", &limited.secured.address(), "-t", TOPIC, "-F"]).arg(&settings);
        let output = kcat.args(options).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        assert!(began.elapsed() > Duration::from_secs(4), "{options:?}: {:?}", began.elapsed());
        output.stdout
    };
    run(&["-P", "-X", "batch.size=100000", "-l", input.to_str().unwrap()]);
    assert!(run(&["-C", "-e", "-o", "beginning"]) == lines.as_bytes());
}
