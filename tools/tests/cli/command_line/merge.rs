//! `trash restore --merge` beside consumers, retries of producers, and elections.

use std::time::Duration;

use bytes::Bytes;
use tempfile::TempDir;
use thalweg_client::{Acks, Client, Record};
use thalweg_harness::member::MemberProcess;
use thalweg_harness::raw::Connection;
use thalweg_harness::{Broker, Ran, until, until_async};
use thalweg_protocol::batch::{BatchBuilder, BatchHeader, Compression};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::init_producer_id::InitProducerIdRequest;
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};
use thalweg_protocol::kafka::offset_commit::{CommitPartition, CommitTopic, OffsetCommitRequest};
use thalweg_protocol::kafka::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::native::{MergeAction, MergePartitionRequest, MergeStep, MergeTopicRequest};
use thalweg_protocol::{
    BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs,
};

use super::broker;

const MERGE: &str = "trash restore orders --merge --yes";

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split(' ').chain(["--timeout", "1m"]).collect::<Vec<_>>())
}

fn with_topic(options: &str) -> (TempDir, Broker) {
    let (folder, broker) = broker();
    run(&broker, format!("topic create orders --partitions 1 {options}").trim_end()).good();
    (folder, broker)
}

fn replace_topic(broker: &Broker) {
    run(broker, "topic delete orders --yes").good();
    run(broker, "topic create orders --partitions 1").good();
}

fn produce(broker: &Broker, records: &str) {
    broker.run_with(&["produce", "orders"], records.as_bytes()).good();
}

fn records(broker: &Broker) -> String {
    run(broker, "consume orders").good().stdout.trim_end().replace('\n', " ")
}

/// An idempotent producer with Kafka's protocol.
struct RawProducer {
    connection: Connection,
    id: ProducerId,
}

impl RawProducer {
    async fn start(broker: &Broker) -> Self {
        let mut connection = Connection::connect(&broker.address).await;
        let id = connection.kafka(4, &InitProducerIdRequest::default()).await.producer_id;
        Self { connection, id }
    }

    /// Sends each value as a batch, from this sequence on, and retries as Kafka's clients do.
    async fn send(&mut self, first: i32, values: &str) {
        for (sequence, value) in (first..).zip(values.split(' ')) {
            let mut builder = BatchBuilder::new(Compression::None, 1_000);
            builder
                .try_append(TimestampMs::new(1 << 40), None, Some(value.as_bytes()), &[])
                .unwrap();
            let batch = builder.build(self.id, ProducerEpoch::new(0), Sequence::new(sequence));
            let partition =
                ProducePartition { index: PartitionIndex::new(0), records: Some(batch) };
            let name = "orders".to_owned();
            let topic =
                ProduceTopic { name, partition_data: vec![partition], ..Default::default() };
            let topic_data = vec![topic];
            let request =
                ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
            until_async("the batch is accepted", async || {
                let response = self.connection.kafka(9, &request).await;
                let code = response.responses[0].partition_responses[0].error_code;
                (code == ErrorCode::NONE).then_some(()).ok_or(format!("{code:?}"))
            })
            .await;
        }
    }
}

/// The producer has got no response for its last three batches. It repeats two of them in the
/// newer topic, and the third after the merge.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn retried_batch_is_stored_once() {
    let stamped = "--config message.timestamp.type=LogAppendTime --config compression.type=zstd";
    for options in ["", stamped] {
        let (_folder, broker) = with_topic(options);
        let mut producer = RawProducer::start(&broker).await;
        producer.send(0, "first a b c").await;
        produce(&broker, "other\n");
        replace_topic(&broker);
        producer.send(1, "a b").await;
        produce(&broker, "newer\n");
        run(&broker, MERGE).good();
        producer.send(3, "c last").await;
        assert_eq!(records(&broker), "first a b c other newer last", "{options}");
    }
}

#[tokio::test]
async fn batch_that_only_repeats_a_sequence_is_kept() {
    let (_folder, broker) = with_topic("");
    let mut producer = RawProducer::start(&broker).await;
    producer.send(0, "a b").await;
    replace_topic(&broker);
    producer.send(0, "c b").await;
    run(&broker, MERGE).good();
    assert_eq!(records(&broker), "a b c b");
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn running_consumers_refuse_the_merge_until_they_stop() {
    let (_folder, broker) = with_topic("");
    produce(&broker, "1\n2\n");
    run(&broker, "consume orders --group billing --from beginning --count 1").good();
    replace_topic(&broker);
    produce(&broker, "3\n");
    let mut member = MemberProcess::start(&broker, "orders", "billing", &[]);
    member.wait_for("record", |output| !output.out.is_empty());
    let partition = CommitPartition { committed_offset: Offset::new(1), ..Default::default() };
    let name = "orders".to_owned();
    let topics = vec![CommitTopic { name, partitions: vec![partition], ..Default::default() }];
    let commit = OffsetCommitRequest { group_id: "flink".to_owned(), topics, ..Default::default() };
    let mut connection = Connection::connect(&broker.address).await;
    for command in ["trash restore orders --merge --dry-run", MERGE] {
        connection.kafka(8, &commit).await;
        let named = ["group billing has 1 member", "group flink has recent commits", "stop its"];
        run(&broker, command).failed(1, &named);
    }

    member.interrupt();
    until_async("the commit is old", async || {
        let merged = run(&broker, MERGE);
        assert!(!merged.stderr.contains("billing has"), "{merged:?}");
        (merged.code == 0).then_some(()).ok_or(merged.stderr)
    })
    .await;
    assert_eq!(run(&broker, "consume orders --group billing --count 2").good().stdout, "2\n3\n");
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn last_commit_of_a_stopping_consumer_skips_no_newer_record() {
    let (_folder, broker) = with_topic("");
    produce(&broker, "1\n2\n");
    run(&broker, "consume orders --group billing --from beginning --count 2").good();
    replace_topic(&broker);
    produce(&broker, "3\n4\n5\n");
    let partition = CommitPartition { committed_offset: Offset::new(2), ..Default::default() };
    let name = "orders".to_owned();
    let topics = vec![CommitTopic { name, partitions: vec![partition], ..Default::default() }];
    let group_id = "billing".to_owned();
    let commit = OffsetCommitRequest { group_id, topics, ..Default::default() };
    let response = Connection::connect(&broker.address).await.kafka(8, &commit).await;
    assert_eq!(response.topics[0].partitions[0].error_code, ErrorCode::NONE);
    until_async("the commit is old", async || {
        let merged = run(&broker, MERGE);
        (merged.code == 0).then_some(()).ok_or(merged.stderr)
    })
    .await;
    assert_eq!(run(&broker, "consume orders --group billing").good().stdout, "3\n4\n5\n");
}

async fn leader_epoch(broker: &Broker) -> LeaderEpoch {
    let topic = MetadataTopic { name: Some("orders".to_owned()), ..Default::default() };
    let request = MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
    let mut connection = Connection::connect(&broker.address).await;
    connection.kafka(12, &request).await.topics[0].partitions[0].leader_epoch
}

/// Kafka's consumers validate a position by its leader epoch, so a position in the newer topic
/// would pass for a position among the copies.
#[tokio::test]
#[ignore = "slow: restarts a broker"]
async fn newer_topic_never_gets_the_epoch_of_the_copies() {
    let (_folder, mut broker) = with_topic("");
    let admin = Client::builder().bootstrap(&broker.address).build().unwrap().admin();
    let topic = admin.describe_topic("orders").await.unwrap().id;
    replace_topic(&broker);
    produce(&broker, "1\n");
    let newer = admin.describe_topic("orders").await.unwrap().id;
    let begin = MergeTopicRequest { topic, newer, step: MergeStep::Begin, hold: 0 };
    admin.merge_topic(begin).await.unwrap();
    let ask = async |topic, action, batches| {
        let partition = PartitionIndex::new(0);
        let offset = Offset::ZERO;
        let end = offset.next();
        let request =
            MergePartitionRequest { topic, partition, newer, action, offset, end, batches };
        admin.merge_partition(BrokerId::NONE, request).await.unwrap().batches
    };
    let original = ask(newer, MergeAction::Read, Bytes::new()).await;
    ask(topic, MergeAction::Append, original).await;
    let copy = ask(topic, MergeAction::Read, Bytes::new()).await;
    let epoch_of_copies = BatchHeader::decode(&copy).unwrap().leader_epoch;
    for _ in 0..2 {
        assert_ne!(leader_epoch(&broker).await, epoch_of_copies);
        broker.stop();
        broker = broker.restart();
    }
    run(&broker, MERGE).good();
    assert_eq!(records(&broker), "1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hold_drops_no_unacknowledged_write_of_another_topic() {
    const COUNT: i64 = 300;
    let (_folder, broker) = with_topic("");
    let client = Client::builder().bootstrap(&broker.address).build().unwrap();
    let admin = client.admin();
    let topic = admin.describe_topic("orders").await.unwrap().id;
    replace_topic(&broker);
    run(&broker, "topic create visits --partitions 1").good();
    let newer = admin.describe_topic("orders").await.unwrap().id;
    for step in [MergeStep::Begin, MergeStep::Hold] {
        admin.merge_topic(MergeTopicRequest { topic, newer, step, hold: 0 }).await.unwrap();
    }
    let producer = client.producer().acks(Acks::None).linger(Duration::ZERO).build().await.unwrap();
    for _ in 0..COUNT {
        for topic in ["orders", "visits"] {
            producer.send(Record::to(topic).value("x")).await.unwrap().await.unwrap();
        }
    }
    until("all visits are stored", || broker.records("visits") == COUNT).await;
    assert!(broker.records("orders") < COUNT, "the hold has refused nothing");
}
