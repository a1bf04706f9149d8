//! The records of a merge, its refusals, and its producers.

use std::cell::Cell;

use serde_json::{Value, json};
use thalweg_client::{
    ConsumedRecord, ErrorCode, Isolation, NewTopic, Record, StartAt, TimestampMs,
};
use thalweg_harness::until;
use thalweg_operations::trash;
use thalweg_protocol::batch::{BatchBuilder, Compression, without_records};
use thalweg_protocol::native::MergeStep;
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_test::internal::cluster::{Cluster, voters_until};
use thalweg_test::internal::one_broker::{create, numbered, publish, read, values, within};
use thalweg_verdicts::table::merge;

use super::{Accident, Merge, TOPIC, assert_says};

impl Accident {
    /// Checks that the merge is refused, and that the deleted topic still expires.
    async fn refusal(&self) -> String {
        let refusal = self.check().await.unwrap_err().into_text();
        assert!(self.entry().await.expires_at.is_some(), "the merge has begun");
        refusal
    }
}

#[tokio::test]
async fn copies_keep_partition_key_headers_and_time() {
    let mut accident = Accident::start(2, &[("retention.ms", "-1")]).await;
    accident.send("a1 b1").await;
    accident.replace_topic().await;
    let producer = accident.client.producer().compression(Compression::Zstd).build().await.unwrap();
    let record = || Record::to(TOPIC).partition(1).key("a").timestamp(TimestampMs::new(1 << 40));
    for record in [record().value("a2").header("trace", "7").header_null("none"), record()] {
        within(producer.send(record).await.unwrap()).await.unwrap();
    }
    let originals = read(&accident.client, TOPIC, 2).await;
    let [announced, merged] = accident.merge().await;
    assert_eq!([announced.result.records, merged.result.records], [2, 2]);

    let content = |it: &ConsumedRecord| {
        (it.partition, it.timestamp, it.key.clone(), it.value.clone(), it.headers.clone())
    };
    let mut copies = read(&accident.client, TOPIC, 4).await;
    copies.retain(|record| record.partition.get() == 1);
    assert!(copies.iter().map(content).eq(originals.iter().map(content)), "{copies:?}");
    let settings = accident.admin.describe_topic(TOPIC).await.unwrap().configs;
    assert!(settings.iter().any(|it| it.key == "retention.ms" && it.value == "-1"));
}

#[tokio::test]
async fn aborted_and_deleted_records_are_left_out() {
    let mut accident = Accident::start(1, &[]).await;
    accident.send("old").await;
    accident.replace_topic().await;
    accident.send("deleted").await;
    accident.admin.delete_records(TOPIC, 0, Offset::new(1)).await.unwrap();
    let mut producer = within(accident.client.producer().transactional("shop")).await.unwrap();
    for value in ["aborted", "committed"] {
        let mut transaction = producer.begin().await.unwrap();
        transaction.send(Record::to(TOPIC).value(value)).await.unwrap();
        transaction.flush().await.unwrap();
        let ended =
            if value == "aborted" { transaction.abort().await } else { transaction.commit().await };
        ended.unwrap();
    }
    assert_eq!(accident.merge().await[1].result.records, 1);
    accident.send("new").await;
    for isolation in [Isolation::ReadUncommitted, Isolation::ReadCommitted] {
        let consumer = accident.client.consumer().topic(TOPIC, StartAt::Earliest);
        let mut consumer = consumer.isolation(isolation).build().await.unwrap();
        for expected in ["old", "committed", "new"] {
            assert_eq!(values(&[within(consumer.next()).await.unwrap().unwrap()]), [expected]);
        }
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn open_transaction_in_either_topic_is_refused() {
    for is_in_newer in [false, true] {
        let mut accident = Accident::start(1, &[]).await;
        if is_in_newer {
            accident.replace_topic().await;
        }
        let mut producer = within(accident.client.producer().transactional("shop")).await.unwrap();
        let mut transaction = producer.begin().await.unwrap();
        transaction.send(Record::to(TOPIC).value("late")).await.unwrap();
        transaction.flush().await.unwrap();
        if !is_in_newer {
            accident.replace_topic().await;
        }
        assert_says(&accident.refusal().await, merge::OPEN_TRANSACTION);
        transaction.commit().await.unwrap();
        accident.merge().await;
        accident.assert_values("late").await;
    }
}

#[tokio::test]
async fn other_number_of_partitions_is_refused() {
    let accident = Accident::start(2, &[]).await;
    accident.admin.delete_topic(TOPIC).await.unwrap();
    create(&accident.client, TOPIC, 1, &[]).await;
    let refusal = accident.refusal().await;
    assert!(refusal.contains("is 2 in the deleted topic and 1 in the newer"), "{refusal}");
}

#[tokio::test]
async fn record_without_a_key_is_refused_by_a_compacted_topic() {
    let mut accident = Accident::start(1, &[("cleanup.policy", "compact")]).await;
    accident.replace_topic().await;
    let producer = accident.client.producer().build().await.unwrap();
    within(producer.send(Record::to(TOPIC).value("v")).await.unwrap()).await.unwrap();
    assert_says(&accident.refusal().await, merge::INVALID_RECORDS);
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn record_with_an_unknown_schema_is_refused() {
    let mut accident = Accident::start(1, &[("confluent.value.schema.validation", "true")]).await;
    accident.replace_topic().await;
    let value = "\0\0\0\0\u{1}v";
    accident.send(value).await;
    assert_says(&accident.refusal().await, merge::INVALID_RECORDS);

    let body = json!({ "schema": "\"string\"" }).to_string();
    let registered = accident.admin.call_registry("POST", "/subjects/orders-value/versions", body);
    let response: Value = serde_json::from_slice(&registered.await.unwrap().body).unwrap();
    assert_eq!(response["id"], 1, "{response}");
    accident.merge().await;
    assert_eq!(values(&read(&accident.client, TOPIC, 1).await), [value]);
}

#[tokio::test]
async fn wrong_copy_leaves_the_newer_topic_in_place() {
    let mut accident = Accident::start(1, &[]).await;
    accident.replace_topic().await;
    accident.send("right").await;
    let entry = accident.entry().await;
    let merge = Merge::new(&accident.admin, &entry, &drop).await.unwrap();
    merge.pair.step(MergeStep::Begin, 0).await.unwrap();
    let log = merge.pair.log(entry.id, PartitionIndex::new(0));
    log.append(Offset::ZERO, batch_of("wrong"), Offset::new(1)).await.unwrap();
    assert_says(&merge.run().await.unwrap_err().into_text(), merge::COPY_DIFFERS);
    accident.assert_values("right").await;
}

/// A leader claims that the deleted topic has these records already.
#[tokio::test]
async fn emptied_copy_without_a_first_attempt_is_refused() {
    let mut accident = Accident::start(1, &[]).await;
    accident.send("older").await;
    accident.replace_topic().await;
    accident.send("newer").await;
    let entry = accident.entry().await;
    let merge = Merge::new(&accident.admin, &entry, &drop).await.unwrap();
    merge.pair.step(MergeStep::Begin, 0).await.unwrap();
    let partition = PartitionIndex::new(0);
    let batches = merge.pair.log(merge.pair.newer, partition).read(Offset::ZERO).await.unwrap();
    let mut header = batches[0].header;
    assert!(header.is_idempotent());
    header.base_offset = Offset::new(1);
    let emptied = bytes::Bytes::copy_from_slice(&without_records(&header).1);
    let older = merge.pair.log(entry.id, partition);
    older.append(Offset::new(1), emptied, Offset::new(2)).await.unwrap();
    assert_says(&merge.run().await.unwrap_err().into_text(), merge::COPY_DIFFERS);
    accident.assert_values("newer").await;
}

fn batch_of(value: &str) -> bytes::Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 1_000);
    builder.try_append(TimestampMs::new(1), None, Some(value.as_bytes()), &[]).unwrap();
    builder.build_unsequenced()
}

/// The producer has records in flight at each step. It may fail those that it has sent to the newer
/// topic.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn running_producer_keeps_its_order() {
    let mut accident = Accident::start(1, &[]).await;
    accident.send("0").await;
    accident.replace_topic().await;
    let producer = accident.fixture.client().producer().build().await.unwrap();
    let sent = Cell::new(0);
    let last = Cell::new(u64::MAX);
    let produce = async {
        let mut acknowledged = vec!["0".to_owned()];
        while sent.get() < last.get() {
            sent.set(sent.get() + 1);
            let value = sent.get().to_string();
            match within(producer.send(Record::to(TOPIC).value(&value)).await.unwrap()).await {
                Ok(_) => acknowledged.push(value),
                Err(error) => assert_eq!(error.code(), Some(ErrorCode::UnknownTopic), "{error}"),
            }
        }
        acknowledged
    };
    let merge = async {
        until("the producer runs", || sent.get() > 20).await;
        accident.merge().await;
        last.set(sent.get() + 20);
    };
    let (acknowledged, ()) = tokio::join!(produce, merge);
    assert_eq!(acknowledged.last(), Some(&last.get().to_string()));
    accident.assert_values(&acknowledged.join(" ")).await;
}

#[tokio::test]
#[ignore = "slow: starts three brokers"]
async fn merge_finds_the_leaders_of_both_topics() {
    let mut cluster = Cluster::start(3);
    let client = cluster.client();
    let admin = client.admin();
    voters_until(&client, 3).await;
    for prefix in ["old", "new"] {
        within(admin.create_topic(NewTopic::new(TOPIC).partitions(3).replication_factor(3)))
            .await
            .unwrap();
        let producer = cluster.client().producer().build().await.unwrap();
        for partition in 0..3 {
            publish(&producer, TOPIC, partition, &numbered(prefix, 1)).await;
        }
        if prefix == "old" {
            within(admin.delete_topic(TOPIC)).await.unwrap();
        }
    }
    let entry = trash::find(&admin, TOPIC).await.unwrap();
    let merge = Merge::new(&admin, &entry, &drop).await.unwrap();
    merge.check().await.unwrap();
    merge.pair.step(MergeStep::Begin, 0).await.unwrap();
    cluster.stop_broker(2);
    assert_eq!(merge.run().await.unwrap().result.records, 3);
    let mut records = read(&cluster.client(), TOPIC, 6).await;
    records.sort_by_key(|record| (record.offset, record.partition));
    assert_eq!(values(&records).join(" "), "old0 old0 old0 new0 new0 new0");
}
