//! Topics: create, describe, alter, delete.

use thalweg_client::{Acks, AlterTopic, ErrorCode, NewTopic, Record, SendError};
use thalweg_test::internal::one_broker::{Fixture, create, read, within};

#[tokio::test]
async fn topic_from_creation_to_deletion() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let admin = client.admin();
    create(&client, "events", 3, &[("retention.ms", "1h")]).await;
    let described = admin.describe_topic("events").await.unwrap();
    assert_eq!(described.partitions.len(), 3);
    let config = |key: &str| {
        described.configs.iter().find(|config| config.key == key).unwrap().value.clone()
    };
    assert_eq!(config("retention.ms"), "3600000");
    assert_eq!(config("durability"), "synced");

    admin.alter_topic(AlterTopic::new("events").partitions(5)).await.unwrap();
    assert_eq!(admin.describe_topic("events").await.unwrap().partitions.len(), 5);
    let producer = client.producer().build().await.unwrap();
    let record = Record::to("events").partition(4).value("in a new partition");
    within(producer.send(record).await.unwrap()).await.unwrap();

    admin.delete_topic("events").await.unwrap();
    assert!(admin.describe_topic("events").await.is_err());
    assert!(admin.list_topics().await.unwrap().is_empty());
}

/// A record that is acknowledged after the answer would be lost with its topic.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn deleted_topic_acknowledges_nothing() {
    let fixture = Fixture::start();
    create(&fixture.client(), "gone", 100, &[]).await;
    let producer = fixture.client().producer().build().await.unwrap();
    let stored = async || {
        let mut receipts = Vec::new();
        for partition in 0..100 {
            let record = Record::to("gone").partition(partition).value("x");
            receipts.push(producer.send(record).await.unwrap());
        }
        let mut stored = 0;
        for receipt in receipts {
            stored += i32::from(within(receipt).await.is_ok());
        }
        stored
    };
    assert_eq!(stored().await, 100);
    fixture.client().admin().delete_topic("gone").await.unwrap();
    assert_eq!(stored().await, 0);
}

/// As in Kafka, the smaller of both settings limits a batch.
#[tokio::test]
async fn segment_may_be_smaller_than_largest_batch() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "small", 1, &[("segment.bytes", "16384")]).await;
    let producer = client.producer().build().await.unwrap();
    let send = async |bytes| {
        let value = "x".repeat(bytes);
        within(producer.send(Record::to("small").value(&value)).await.unwrap()).await
    };
    send(16_000).await.unwrap();
    let error = send(17_000).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::BatchTooLarge), "{error}");
}

/// The producer does not know the topic's limits: it learns from refusals, also while it has
/// batches in flight.
#[tokio::test]
async fn producer_splits_batches_that_topic_refuses() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "split", 1, &[("segment.bytes", "65536")]).await;
    let producer = client.producer().build().await.unwrap();
    let mut receipts = Vec::new();
    for number in 0..30_000 {
        if number == 15_000 {
            let change = AlterTopic::new("split").set("max.message.bytes", "3000");
            client.admin().alter_topic(change).await.unwrap();
        }
        let value = format!("{number:050}");
        receipts.push(producer.send(Record::to("split").value(&value)).await.unwrap());
    }
    let large = "x".repeat(4000);
    let large = producer.send(Record::to("split").value(&large)).await.unwrap();
    let last = producer.send(Record::to("split").value("last")).await.unwrap();
    for (receipt, offset) in receipts.into_iter().zip(0..) {
        assert_eq!(within(receipt).await.unwrap().offset.get(), offset);
    }
    let error = within(large).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::BatchTooLarge));
    let text = error.to_string();
    for part in ["topic split refused a record", "at most 3000 ", "max.message.bytes"] {
        assert!(text.contains(part), "{text}");
    }
    assert_eq!(within(last).await.unwrap().offset.get(), 30_000);
    let stored = read(&client, "split", 30_001).await;
    let numbers = stored.iter().take(30_000).map(|record| record.value.clone().unwrap());
    assert!(numbers.eq((0..30_000).map(|number| format!("{number:050}"))));
}

/// Without acknowledgements no refusal comes: the records would be lost.
#[tokio::test]
async fn unacknowledged_batches_fit_topic_limit() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "silent", 1, &[("segment.bytes", "65536")]).await;
    let producer = client.producer().acks(Acks::None).build().await.unwrap();
    for number in 0..20_000 {
        let value = format!("{number:050}");
        drop(producer.send(Record::to("silent").value(&value)).await.unwrap());
    }
    producer.flush().await.unwrap();
    assert_eq!(read(&client, "silent", 20_000).await.len(), 20_000);
    let large = "x".repeat(70_000);
    let large = producer.send(Record::to("silent").value(&large)).await.unwrap();
    let error = within(large).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::BatchTooLarge), "{error}");
    let small = producer.send(Record::to("silent").value("small")).await.unwrap();
    assert_eq!(within(small).await.unwrap().offset.get(), -1);
}

#[tokio::test]
async fn recreated_topic_is_empty() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let admin = client.admin();
    let first = admin.create_topic(NewTopic::new("again")).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    within(producer.send(Record::to("again").value("old")).await.unwrap()).await.unwrap();
    admin.delete_topic("again").await.unwrap();
    let second = admin.create_topic(NewTopic::new("again")).await.unwrap();
    assert_ne!(first.id, second.id);
    let partition = &admin.describe_topic("again").await.unwrap().partitions[0];
    assert_eq!(partition.log_end.get(), 0);
    // A record for the old topic must not be stored in the new one. Its producer gets an error, and
    // the next record goes to the new topic.
    let receipt = producer.send(Record::to("again").value("meant for the old one")).await.unwrap();
    let told = within(receipt).await.unwrap_err();
    assert!(matches!(told, SendError::TopicReplaced { .. }), "{told:?}");
    let receipt = producer.send(Record::to("again").value("new")).await.unwrap();
    assert_eq!(within(receipt).await.unwrap().offset.get(), 0);
}

#[tokio::test]
async fn invalid_topics_are_refused_with_a_reason() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let admin = client.admin();
    create(&client, "taken", 2, &[]).await;
    let cases = [
        (NewTopic::new("taken"), "taken"),
        (NewTopic::new("a/b"), "allowed are"),
        (NewTopic::new("none").partitions(0), "partitions"),
        (NewTopic::new("many").partitions(1_000_000), "partitions"),
        (NewTopic::new("copies").replication_factor(3), "replication"),
        (NewTopic::new("typo").config("retention.mss", "1"), "retention.ms"),
        (NewTopic::new("range").config("segment.bytes", "-5"), "segment.bytes"),
        (NewTopic::new("mix").config("durability", "eternal"), "replicated"),
    ];
    for (topic, expected) in cases {
        let error = admin.create_topic(topic).await.unwrap_err().to_string();
        assert!(error.contains(expected), "{error:?} does not say {expected:?}");
    }
    let shrink = admin.alter_topic(AlterTopic::new("taken").partitions(1)).await.unwrap_err();
    assert!(shrink.to_string().contains("partitions"), "{shrink}");
    assert!(admin.delete_topic("unknown").await.is_err());
    assert_eq!(admin.list_topics().await.unwrap().len(), 1);
}

/// The response means that the setting was committed. The partition applies it shortly after.
#[tokio::test]
async fn topic_setting_applies_without_restart() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "altered", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    let large = "x".repeat(3_000);
    let publish = || async {
        within(producer.send(Record::to("altered").value(&large)).await.unwrap()).await
    };
    publish().await.unwrap();
    let change = AlterTopic::new("altered").set("max.message.bytes", "1000");
    client.admin().alter_topic(change).await.unwrap();
    within(async { while publish().await.is_ok() {} }).await;
    let reset = AlterTopic::new("altered").reset("max.message.bytes");
    client.admin().alter_topic(reset).await.unwrap();
    within(async { while publish().await.is_err() {} }).await;
}
