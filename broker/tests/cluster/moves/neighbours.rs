//! Moves of the partitions that have more state than their records: those of a queue, the schemas,
//! and a mirror.

use std::time::Duration;

use serde_json::{Value, json};
use thalweg_client::admin::{MirrorAppend, PartitionMove};
use thalweg_client::{
    Acknowledgement, BrokerId, Delivery, NewQueue, NewTopic, OffsetQuery, Record, Verdict,
};
use thalweg_harness::{until, until_async};
use thalweg_protocol::{Offset, ProducerId};
use thalweg_test::internal::cluster::{number, publish_value, read_values, within};

use super::{Scene, TOPIC};
use crate::support::copier::{Copier, in_transaction, mirror, record};

impl Scene {
    /// Makes a broker the only replica of all partitions of a topic.
    async fn move_topic(&self, name: &str, broker: u16) {
        let topic = || self.cluster.image(1).topic_named(name).cloned();
        for partition in &until("the topic exists", topic).await.partitions {
            let target = [BrokerId::new(broker.into())];
            self.order(PartitionMove::to(name, partition.index.get(), target)).await;
        }
        until(&format!("{name} is on broker {broker}"), || {
            let topic = topic().unwrap();
            let mut partitions = topic.partitions.iter();
            partitions.all(|it| it.moving.is_none() && it.brokers().map(number).eq([broker]))
        })
        .await;
    }
}

#[tokio::test]
async fn queue_keeps_its_locks_when_all_its_partitions_move() {
    let mut scene = Scene::start(1, &[1]).await;
    let admin = scene.client.admin();
    let dead = NewTopic::new("dead").partitions(1).replication_factor(1);
    within(admin.create_topic(dead)).await.unwrap();
    let queue = NewQueue::new("mail")
        .topic(TOPIC)
        .setting("share.ordering", "key")
        .setting("share.record.lock.duration.ms", "3600000")
        .setting("errors.deadletterqueue.topic.name", "dead")
        .setting("errors.deadletterqueue.copy.record.enable", "true");
    within(admin.create_queue(queue)).await.unwrap();
    let producer = scene.client.producer().build().await.unwrap();
    for value in ["a1", "b1", "c1", "a2", "b2"] {
        let record = Record::to(TOPIC).key(&value[..1]).value(value);
        within(producer.send(record).await.unwrap()).await.unwrap();
    }
    let queue = scene.client.queue("mail");
    let take = async |value: &str| {
        let delivery = within(queue.receive(1, Duration::from_secs(20))).await.unwrap().remove(0);
        assert_eq!(delivery.record.value.as_deref(), Some(value.as_bytes()));
        delivery
    };
    let decide = async |delivery: Delivery, verdict| {
        let acknowledgement = Acknowledgement::new(&delivery.receipt, verdict);
        within(queue.acknowledge([acknowledgement])).await.remove(0).unwrap();
    };
    let a1 = take("a1").await;
    let b1 = take("b1").await;
    decide(take("c1").await, Verdict::Accept).await;

    scene.cluster.start_broker(2);
    scene.move_topic("__consumer_offsets", 2).await;
    decide(a1, Verdict::Accept).await;
    take("a2").await;
    scene.move_topic(TOPIC, 2).await;
    scene.move_topic("dead", 2).await;
    decide(b1, Verdict::Reject).await;
    take("b2").await;
    assert_eq!(read_values(&scene.client, "dead", 1).await, ["b1"]);
}

#[tokio::test]
async fn registry_moves_with_its_topic() {
    let mut scene = Scene::start(1, &[1]).await;
    let admin = scene.client.admin();
    let register = async |subject: &str, schema: &str| {
        let path = format!("/subjects/{subject}/versions");
        let call = admin.call_registry("POST", &path, json!({ "schema": schema }).to_string());
        serde_json::from_slice::<Value>(&within(call).await.unwrap().body).unwrap()["id"].take()
    };
    assert_eq!(register("first", "\"int\"").await, 1);
    scene.cluster.start_broker(2);
    scene.move_topic("_schemas", 2).await;
    assert_eq!(register("first", "\"int\"").await, 1);
    assert_eq!(register("second", "\"long\"").await, 2, "a move loses nothing, so it skips no id");
}

/// The target starts over behind the only record of an open transaction, and must still abort that
/// transaction.
#[tokio::test]
async fn moved_mirror_is_continued_and_sealed() {
    let scene = Scene::start(2, &[1]).await;
    let copier = Copier::create(scene.client.clone(), mirror().replication_factor(1)).await;
    // After a move, the former leader may still get an append.
    let copy = async |append: MirrorAppend, end: i64| {
        until_async("the batches are copied", async || {
            drop(copier.send(append.clone()).await);
            copier.ends().await.high_watermark.get() == end
        })
        .await;
    };
    scene.move_topic("t", 1).await;
    let open = in_transaction(2, ProducerId::new(0), "open");
    copy(copier.append(0, &[open, record(5, "before")]), 6).await;
    within(scene.client.admin().delete_records("t", 0, Offset::new(3))).await.unwrap();

    scene.move_topic("t", 2).await;
    copy(copier.append(6, &[record(8, "after")]), 9).await;
    assert!(copier.ends().await.last_stable < Offset::new(6), "the transaction is still open");
    copier.promote().await;
    publish_value(&scene.client, "t", "own").await;
    assert_eq!(read_values(&scene.client, "t", 3).await, ["before", "after", "own"]);
    let end = within(scene.client.admin().list_offset("t", 0, OffsetQuery::Latest)).await.unwrap();
    assert_eq!(end.offset, Offset::new(12), "one abort, one seal and our record");
}
