//! Transactions across brokers: through the loss of their coordinator and of a participant's
//! leader, and after the loss of a shard's records.

use std::fs;
use std::path::PathBuf;

use thalweg_client::{Client, NewTopic, Record, Transaction, TransactionalProducer};
use thalweg_cluster::OFFSETS_TOPIC;
use thalweg_config::{Address, BrokerConfig};
use thalweg_groups::shard_of;
use thalweg_harness::until;
use thalweg_test::internal::cluster::{Cluster, number, read_values, voters_until, within};
use thalweg_units::Millis;

const ID: &str = "billing";
const PARTITIONS: i32 = 3;

async fn create(client: &Client, topic: &str, replicas: i16) {
    let topic = NewTopic::new(topic).partitions(PARTITIONS).replication_factor(replicas);
    within(client.admin().create_topic(topic)).await.unwrap();
}

async fn producer(client: &Client, id: &str) -> TransactionalProducer {
    within(client.producer().transactional(id)).await.unwrap()
}

/// Begins a transaction, and stores `value` in each partition of `topic`.
async fn open<'a>(
    producer: &'a mut TransactionalProducer,
    topic: &str,
    value: &str,
) -> Transaction<'a> {
    let mut transaction = within(producer.begin()).await.unwrap();
    for partition in 0..PARTITIONS {
        let record = Record::to(topic).partition(partition).value(value);
        within(transaction.send(record)).await.unwrap();
    }
    within(transaction.flush()).await.unwrap();
    transaction
}

/// Checks that the first committed records of "events" are these values, once in each partition.
async fn assert_committed(client: &Client, sorted: &[&str]) {
    let expected: Vec<_> = sorted.iter().flat_map(|it| (0..PARTITIONS).map(move |_| *it)).collect();
    let mut values = read_values(client, "events", expected.len()).await;
    values.sort();
    assert_eq!(values, expected);
}

/// The broker that coordinates [`ID`], as far as broker `asked` knows.
fn coordinator(cluster: &Cluster, asked: u16) -> u16 {
    let image = cluster.image(asked);
    let shards = image.topic_named(OFFSETS_TOPIC).unwrap();
    number(shards.partition(shard_of(ID, shards.partitions.len())).unwrap().leader)
}

fn leaders(cluster: &Cluster, asked: u16) -> Vec<u16> {
    let image = cluster.image(asked);
    image.topic_named("events").unwrap().partitions.iter().map(|it| number(it.leader)).collect()
}

fn shard_folders(config: &BrokerConfig) -> Vec<PathBuf> {
    let is_shard = |folder: &PathBuf| {
        let metadata = fs::read_to_string(folder.join("partition.metadata"));
        metadata.is_ok_and(|text| text.contains(OFFSETS_TOPIC))
    };
    let folders = fs::read_dir(&config.data_dirs[0]).unwrap();
    folders.map(|it| it.unwrap().path()).filter(is_shard).collect()
}

/// The paths and contents of the files of all shards.
fn shard_files(config: &BrokerConfig) -> Vec<(PathBuf, Vec<u8>)> {
    let files = shard_folders(config).into_iter().flat_map(|it| fs::read_dir(it).unwrap());
    files.map(|it| it.unwrap()).map(|it| (it.path(), fs::read(it.path()).unwrap())).collect()
}

/// Starts an instance of [`ID`], and returns whether it has committed `value` in each partition of
/// "events".
async fn new_instance_commits(client: &Client, value: &str) -> bool {
    let mut producer = producer(client, ID).await;
    let mut transaction = within(producer.begin()).await.unwrap();
    for partition in 0..PARTITIONS {
        let record = Record::to("events").partition(partition).value(value);
        if within(transaction.send(record)).await.is_err() {
            return false;
        }
    }
    within(transaction.commit()).await.is_ok()
}

/// Waits until the cluster can lose any broker.
async fn until_replicated(cluster: &Cluster, client: &Client) {
    voters_until(client, 3).await;
    let is_replicated = |asked| cluster.image(asked).partitions().all(|(_, it)| it.isr.len() == 3);
    until("all replicas are in sync", || (1..=3).all(is_replicated)).await;
}

#[tokio::test]
async fn transactions_reach_three_brokers() {
    let cluster = Cluster::start(3);
    let client = cluster.client();
    create(&client, "events", 3).await;
    let mut producer = producer(&client, ID).await;
    within(open(&mut producer, "events", "aborted").await.abort()).await.unwrap();
    within(open(&mut producer, "events", "a").await.commit()).await.unwrap();
    within(open(&mut producer, "events", "b").await.commit()).await.unwrap();
    assert_committed(&client, &["a", "b"]).await;
    let coordinator = coordinator(&cluster, 1);
    assert!(leaders(&cluster, 1).iter().any(|leader| *leader != coordinator), "vacuous");
}

#[tokio::test]
#[ignore = "slow: waits for two failovers"]
async fn transaction_survives_coordinator_and_leader() {
    let mut cluster = Cluster::start(3);
    let client = cluster.client();
    create(&client, "events", 3).await;
    let mut producer = producer(&client, ID).await;
    until_replicated(&cluster, &client).await;

    let transaction = open(&mut producer, "events", "a").await;
    let lost = coordinator(&cluster, 1);
    cluster.abandon_broker(lost);
    within(transaction.commit()).await.unwrap();
    let survivor = lost % 3 + 1;
    until("another broker coordinates", || coordinator(&cluster, survivor) != lost).await;
    within(open(&mut producer, "events", "aborted").await.abort()).await.unwrap();
    // Leaders return to their preferred replicas with the ISR, so the shard moves a second time.
    cluster.start_broker(lost);
    until_replicated(&cluster, &client).await;

    let transaction = open(&mut producer, "events", "b").await;
    let coordinator = coordinator(&cluster, 1);
    let leader = leaders(&cluster, 1).into_iter().find(|leader| *leader != coordinator).unwrap();
    cluster.abandon_broker(leader);
    // The decision needs that broker only as a replica. Its marker has to find the next leader.
    within(transaction.commit()).await.unwrap();
    within(open(&mut producer, "events", "c").await.commit()).await.unwrap();
    assert_committed(&client, &["a", "b", "c"]).await;
}

/// The client computes the lag of the partitions that the group's coordinator does not lead.
#[tokio::test]
async fn ended_transactions_are_no_lag_on_any_broker() {
    let cluster = Cluster::start(3);
    let client = cluster.client();
    create(&client, "events", 3).await;
    let mut producer = producer(&client, ID).await;
    within(open(&mut producer, "events", "a").await.commit()).await.unwrap();
    within(open(&mut producer, "events", "aborted").await.abort()).await.unwrap();
    let builder = client.consumer().group("readers").subscribe(["events"]).manual_commit();
    let mut consumer = within(builder.build()).await.unwrap();
    for _ in 0..PARTITIONS {
        let record = within(consumer.next()).await.unwrap().unwrap();
        within(consumer.commit_records([&record])).await.unwrap();
    }
    let described = async || {
        let mut groups = within(client.admin().describe_groups(&["readers"])).await.unwrap();
        groups.remove(0).group.offsets.remove(0).partitions
    };
    thalweg_harness::until_async("both markers, and no lag", async || {
        described().await.iter().all(|it| (it.high_watermark.get(), it.lag_records) == (4, 0))
    })
    .await;
    let leaders = leaders(&cluster, 1);
    assert!(leaders.iter().any(|leader| *leader != leaders[0]), "vacuous");
}

#[tokio::test]
async fn deleted_topic_does_not_hold_a_transaction() {
    let cluster = Cluster::start(1);
    let client = cluster.client();
    create(&client, "events", 1).await;
    create(&client, "deleted", 1).await;
    let mut producer = producer(&client, ID).await;
    let transaction = open(&mut producer, "deleted", "a").await;
    within(client.admin().delete_topic("deleted")).await.unwrap();
    within(transaction.commit()).await.unwrap();
    within(open(&mut producer, "events", "b").await.commit()).await.unwrap();
    assert_committed(&client, &["b"]).await;
}

#[tokio::test]
async fn transaction_of_a_lost_shard_is_aborted() {
    let mut cluster = Cluster::start(1);
    let client = cluster.client();
    create(&client, "events", 1).await;
    let mut lost = producer(&client, ID).await;
    let _orphan = open(&mut lost, "events", "orphan").await;
    assert!(cluster.stop_broker(1));
    let mut config = cluster.config(1);
    for folder in shard_folders(&config) {
        fs::remove_dir_all(folder).unwrap();
    }
    config.groups.skip_damage = true;
    config.transactions.orphan_check_interval_ms = Millis::new(20);
    config.http_address = Some(Address::new("127.0.0.1", 0));
    cluster.start_with(1, config);

    let mut live = producer(&client, "live").await;
    within(open(&mut live, "events", "a").await.commit()).await.unwrap();
    assert_committed(&client, &["a"]).await;
    let metrics = cluster.get(1, "/metrics").await.1;
    let counted = format!("thalweg_aborted_orphans_total{{topic=\"events\"}} {PARTITIONS}");
    assert!(metrics.lines().any(|line| line == counted), "{metrics}");
}

/// The partitions know higher epochs and numbers than the coordinator, so they refuse its producers
/// until it has caught up.
#[tokio::test]
async fn transactional_id_recovers_from_lost_records() {
    const BEFORE: [&str; 10] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
    let mut cluster = Cluster::start(1);
    let client = cluster.client();
    create(&client, "events", 1).await;
    assert!(new_instance_commits(&client, BEFORE[0]).await);
    // The first init waits for the markers, and the second stores their confirmations. Otherwise
    // the older shard would repeat the markers, and catch up before any producer is refused.
    producer(&client, ID).await;
    producer(&client, ID).await;
    assert!(cluster.stop_broker(1));
    let mut config = cluster.config(1);
    let older = shard_files(&config);
    cluster.start_broker(1);
    for value in &BEFORE[1..] {
        assert!(new_instance_commits(&client, value).await);
    }
    assert_committed(&client, &BEFORE).await;
    assert!(cluster.stop_broker(1));
    for (path, _) in shard_files(&config) {
        fs::remove_file(path).unwrap();
    }
    for (path, bytes) in older {
        fs::write(path, bytes).unwrap();
    }
    config.groups.skip_damage = true;
    cluster.start_with(1, config);

    assert!(!new_instance_commits(&client, "refused").await, "the shard has lost nothing");
    assert!(new_instance_commits(&client, "k").await || new_instance_commits(&client, "k").await);
    assert_committed(&client, &[BEFORE.as_slice(), &["k"]].concat()).await;
}
