//! Moves of replicas: their records, their folders and the throttle, while brokers stop and disks
//! fill up.

mod folders;
mod neighbours;

use std::path::PathBuf;

use thalweg_client::admin::{AlterCluster, PartitionMove};
use thalweg_client::{BrokerId, Client, NewTopic, Record};
use thalweg_config::BrokerConfig;
use thalweg_harness::raw::Connection;
use thalweg_harness::{until, until_async};
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::init_producer_id::InitProducerIdRequest;
use thalweg_protocol::kafka::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::{Offset, PartitionIndex, Sequence, TimestampMs, TopicPartition};
use thalweg_storage::fs::sim::SimDisk;
use thalweg_test::internal::cluster::{
    Cluster, number, publish, publish_value, read, read_values, within,
};
use thalweg_units::Millis;

use crate::cluster::compacted;

const TOPIC: &str = "events";

/// A cluster with the topic [`TOPIC`], which has one partition. The first broker is the only
/// controller.
struct Scene {
    cluster: Cluster,
    client: Client,
    topic: &'static str,
    topic_partition: TopicPartition,
}

impl Scene {
    async fn start(brokers: u16, replicas: &[u16]) -> Self {
        Self::on(Cluster::start_with_sole_controller(brokers), TOPIC, &[], replicas).await
    }

    async fn on(
        cluster: Cluster,
        topic: &'static str,
        configs: &[(&str, &str)],
        replicas: &[u16],
    ) -> Self {
        let client = cluster.client_of(1);
        let new = NewTopic::new(topic).partitions(1).replication_factor(1);
        let new = new.config("min.insync.replicas", "1");
        let new = configs.iter().fold(new, |new, (key, value)| new.config(*key, *value));
        within(client.admin().create_topic(new)).await.unwrap();
        let id = until("the topic exists", || Some(cluster.image(1).topic_named(topic)?.id)).await;
        let topic_partition = TopicPartition::new(id, PartitionIndex::new(0));
        let scene = Self { cluster, client, topic, topic_partition };
        scene.move_to(replicas).await;
        scene
    }

    async fn order(&self, order: PartitionMove) {
        let moved = within(self.client.admin().move_replicas(vec![order])).await.unwrap();
        assert!(moved[0].error.is_none(), "{moved:?}");
    }

    async fn start_move(&self, brokers: &[u16]) {
        let brokers = brokers.iter().map(|it| BrokerId::new(i32::from(*it)));
        self.order(PartitionMove::to(self.topic, 0, brokers)).await;
    }

    async fn cancel(&self) {
        self.order(PartitionMove::cancel(self.topic, 0)).await;
    }

    async fn move_to(&self, brokers: &[u16]) {
        self.start_move(brokers).await;
        self.until_on(brokers).await;
    }

    /// Waits until the partition is in sync on exactly these brokers.
    async fn until_on(&self, brokers: &[u16]) {
        until(&format!("the partition is on {brokers:?}"), || {
            let partition = self.cluster.image(1).partition(self.topic_partition).cloned().unwrap();
            let is_there = partition.brokers().map(number).eq(brokers.iter().copied());
            let is_done = partition.moving.is_none() && !partition.is_under_replicated();
            (is_there && is_done).then_some(()).ok_or(partition)
        })
        .await;
    }

    fn is_moving(&self) -> bool {
        self.cluster.image(1).partition(self.topic_partition).unwrap().moving.is_some()
    }

    /// Sets the throttle, and waits until `target` knows it. At a few bytes per second, the target
    /// copies one batch for each new limit.
    async fn throttle(&self, target: u16, bytes_per_second: u64) {
        let change = AlterCluster::new()
            .set("replica_catch_up_bytes_per_second_max", bytes_per_second.to_string());
        within(self.client.admin().alter_cluster(change)).await.unwrap();
        let rate = || self.cluster.image(target).settings().catch_up_rate();
        until("the target has the throttle", || rate().unwrap_or(0) == bytes_per_second).await;
    }

    async fn publish(&self, numbers: std::ops::Range<usize>) {
        publish(&self.client.producer().build().await.unwrap(), numbers).await;
    }

    async fn assert_records(&self, count: usize) {
        assert_eq!(read(&self.client, count).await, (0..count).collect::<Vec<_>>());
    }

    /// The folder of the partition in the first log directory of a broker.
    fn folder(&self, broker: u16) -> PathBuf {
        self.cluster.config(broker).data_dirs[0].join(self.topic_partition.to_string())
    }

    /// The suffixes of the partition's folders on a broker; empty for a folder in use.
    fn folders(&self, broker: u16) -> Vec<&'static str> {
        let exists = |suffix: &&str| self.folder(broker).with_extension(suffix).exists();
        ["", "stray", "deleted"].into_iter().filter(exists).collect()
    }

    async fn until_folders(&self, broker: u16, expected: &[&str]) {
        until(&format!("broker {broker} has the folders {expected:?}"), || {
            let found = self.folders(broker);
            (found == expected).then_some(()).ok_or(found)
        })
        .await;
    }

    /// Waits until the first segment on a broker contains this text.
    async fn until_copied(&self, broker: u16, text: &str) {
        let segment = self.folder(broker).join(format!("{:020}.log", 0));
        let has_text = |bytes: Vec<u8>| bytes.windows(text.len()).any(|it| it == text.as_bytes());
        until("the target copies", || std::fs::read(&segment).is_ok_and(has_text)).await;
    }

    /// Starts a move that the throttle stops after the first of two batches, for more than an hour.
    async fn start_stalled_move(&self, target: u16) {
        for value in ["first", "second"] {
            publish_value(&self.client, self.topic, &value.repeat(2_000)).await;
        }
        self.throttle(target, 1).await;
        self.start_move(&[target]).await;
        self.until_copied(target, "first").await;
    }
}

/// Sends a batch in Kafka's protocol until the broker accepts it, and returns its offset.
async fn produce(cluster: &Cluster, broker: u16, request: &ProduceRequest) -> Offset {
    let mut connection = Connection::connect(&cluster.address(broker).to_string()).await;
    until_async("the broker leads", async || {
        let response = connection.try_kafka(9, request).await.unwrap();
        let produced = &response.responses[0].partition_responses[0];
        let code = produced.error_code;
        (code == ErrorCode::NONE).then_some(produced.base_offset).ok_or(code)
    })
    .await
}

#[tokio::test]
async fn target_knows_the_batches_of_idempotent_producers() {
    let scene = Scene::start(2, &[1]).await;
    scene.publish(0..5).await;
    let mut connection = Connection::connect(&scene.cluster.address(1).to_string()).await;
    let given = connection.try_kafka(4, &InitProducerIdRequest::default()).await.unwrap();
    let mut builder = BatchBuilder::new(Compression::None, 1024);
    builder.try_append(TimestampMs::new(1), None, Some(b"5"), NO_HEADERS).unwrap();
    let records = Some(builder.build(given.producer_id, given.producer_epoch, Sequence::new(0)));
    let partition_data = vec![ProducePartition { index: scene.topic_partition.partition, records }];
    let topic = ProduceTopic { name: TOPIC.to_owned(), partition_data, ..Default::default() };
    let topic_data = vec![topic];
    let request = ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data, ..Default::default() };
    assert_eq!(produce(&scene.cluster, 1, &request).await, Offset::new(5));

    scene.move_to(&[2]).await;
    assert_eq!(produce(&scene.cluster, 2, &request).await, Offset::new(5), "it is a repetition");
    scene.publish(6..10).await;
    scene.assert_records(10).await;
    scene.until_folders(1, &[]).await;
}

/// The target starts over behind the first records of two transactions, and gets their markers as
/// the leader.
#[tokio::test]
async fn open_transactions_move_with_their_partition() {
    let scene = Scene::start(2, &[1]).await;
    let producer = async |id: &str| within(scene.client.producer().transactional(id)).await;
    let mut committing = producer("committing").await.unwrap();
    let mut aborting = producer("aborting").await.unwrap();
    let mut committed = within(committing.begin()).await.unwrap();
    let mut aborted = within(aborting.begin()).await.unwrap();
    for value in ["deleted", "0"] {
        within(aborted.send(Record::to(TOPIC).value("aborted"))).await.unwrap();
        within(aborted.flush()).await.unwrap();
        within(committed.send(Record::to(TOPIC).value(value))).await.unwrap();
        within(committed.flush()).await.unwrap();
    }
    within(scene.client.admin().delete_records(TOPIC, 0, Offset::new(2))).await.unwrap();

    scene.move_to(&[2]).await;
    within(aborted.send(Record::to(TOPIC).value("aborted"))).await.unwrap();
    within(aborted.flush()).await.unwrap();
    within(committed.send(Record::to(TOPIC).value("1"))).await.unwrap();
    within(committed.commit()).await.unwrap();
    within(aborted.abort()).await.unwrap();
    scene.publish(2..3).await;
    assert_eq!(read_values(&scene.client, TOPIC, 3).await, ["0", "1", "2"]);
}

#[tokio::test]
async fn move_ends_though_producers_outrun_the_throttle() {
    let scene = Scene::start(2, &[1]).await;
    scene.start_stalled_move(2).await;
    let producer = scene.client.producer().build().await.unwrap();
    let send = async || {
        let record = Record::to(TOPIC).value("live");
        within(producer.send(record).await.unwrap()).await.unwrap();
    };
    for _ in 0..20 {
        send().await;
    }
    assert!(scene.is_moving(), "the throttle has no effect");
    // This allows the rest of the backlog, and then nothing for more than an hour.
    scene.throttle(2, 2).await;
    until_async("the move ends", async || {
        send().await;
        !scene.is_moving()
    })
    .await;
    scene.until_on(&[2]).await;
}

#[tokio::test]
async fn target_is_ready_while_it_copies() {
    let mut scene = Scene::start(2, &[1]).await;
    scene.start_stalled_move(2).await;
    publish_value(&scene.client, TOPIC, "beyond the batch that the next start copies").await;
    assert!(scene.cluster.stop_broker(2));
    let http_address = Some("127.0.0.1:0".parse().unwrap());
    scene.cluster.start_with(2, BrokerConfig { http_address, ..scene.cluster.config(2) });
    until_async("it is ready", async || scene.cluster.get(2, "/readyz").await.0 == 200).await;
    let cluster = within(scene.client.admin().describe_cluster()).await.unwrap();
    assert_eq!(cluster.partitions_under_replicated, 0);
    assert!(scene.is_moving());
    scene.throttle(2, 0).await;
    scene.until_on(&[2]).await;
}

#[tokio::test]
async fn cancellation_waits_for_the_old_replica() {
    let mut scene = Scene::start(3, &[2]).await;
    scene.publish(0..5).await;
    assert!(scene.cluster.stop_broker(3));
    scene.start_move(&[1, 3]).await;
    let in_sync = || scene.cluster.image(1).partition(scene.topic_partition).unwrap().isr.len();
    until("the first target is in sync", || in_sync() == 2).await;
    assert!(scene.cluster.stop_broker(2));
    scene.publish(5..10).await;

    scene.cancel().await;
    scene.publish(10..15).await;
    assert!(scene.is_moving(), "only the new replica has all records");
    scene.cluster.start_broker(2);
    scene.until_on(&[2]).await;
    scene.assert_records(15).await;
    scene.until_folders(1, &[]).await;
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn tombstone_expires_while_the_target_is_down() {
    let mut cluster = Cluster::start_with_sole_controller(0);
    for number in 1..=2 {
        let config = cluster.config(number);
        cluster.start_with(number, BrokerConfig { replica_lag_ms_max: Millis::new(500), ..config });
    }
    let configs = [("cleanup.policy", "compact"), ("delete.retention.ms", "0")];
    let mut scene = Scene::on(cluster, compacted::TOPIC, &configs, &[1]).await;
    let producer = scene.client.producer().build().await.unwrap();
    compacted::publish(&producer, "a", Some(&"deleted".repeat(1_000))).await;
    compacted::publish(&producer, "b", Some("1")).await;
    scene.throttle(2, 1).await;
    scene.start_move(&[2]).await;
    scene.until_copied(2, "deleted").await;
    assert!(scene.cluster.stop_broker(2));
    compacted::publish(&producer, "a", None).await;
    compacted::publish(&producer, "b", Some("2")).await;
    compacted::compact(&scene.client).await;

    scene.cluster.start_broker(2);
    scene.throttle(2, 0).await;
    scene.until_on(&[2]).await;
    assert_eq!(compacted::keys(&scene.client).await, ["b"]);
}

#[tokio::test]
#[ignore = "slow: waits for checks of the free space"]
async fn move_waits_while_the_disk_of_the_target_is_full() {
    let mut scene = Scene::start(1, &[1]).await;
    let disk = SimDisk::new(1);
    let padding = "0".repeat(500_000);
    scene.cluster.start_on(2, &disk);
    for number in 0..20 {
        publish_value(&scene.client, TOPIC, &format!("{padding}{number}")).await;
    }
    disk.set_capacity(Some(disk.used_bytes() + 5_000_000));
    scene.start_move(&[2]).await;
    until_async("the move names the disk", async || {
        let moves = scene.client.admin().describe_moves().await.unwrap().moves;
        let names_disk = |reason: &str| reason.contains("disk is full");
        moves.iter().filter_map(|it| it.waits_for.as_deref()).any(names_disk)
    })
    .await;
    scene.publish(20..25).await;

    disk.set_capacity(None);
    scene.until_on(&[2]).await;
    scene.assert_records(25).await;
}
