//! A compacted topic with a replica that was offline while keys were deleted.

use std::time::Duration;

use thalweg_client::admin::LeaderChoice;
use thalweg_client::{
    BrokerId, Client, DescribedPartition, NewTopic, OffsetQuery, Producer, Record, StartAt,
};
use thalweg_harness::STEP_TIMEOUT;
use thalweg_test::internal::cluster::{Cluster, number, partition_until, within};
use thalweg_units::Millis;

pub const TOPIC: &str = "accounts";

/// The time after which an offline follower no longer delays the removal of tombstones.
const LAG_MAX: Millis = Millis::new(500);

pub async fn publish(producer: &Producer, key: &str, value: Option<&str>) {
    let record = Record::to(TOPIC).partition(0).key(key);
    let record = value.into_iter().fold(record, Record::value);
    within(producer.send(record).await.unwrap()).await.unwrap();
}

/// The keys in the log, in order, including those of tombstones.
pub async fn keys(client: &Client) -> Vec<String> {
    let latest = client.admin().list_offset(TOPIC, 0, OffsetQuery::Latest).await.unwrap();
    let consumer = client.consumer().topic(TOPIC, StartAt::Earliest).build();
    let mut consumer = within(consumer).await.unwrap();
    let mut keys = Vec::new();
    loop {
        let record = within(consumer.next()).await.unwrap().unwrap();
        keys.push(String::from_utf8(record.key.unwrap().to_vec()).unwrap());
        if record.offset.next() == latest.offset {
            return keys;
        }
    }
}

/// Compacts until the tombstones are removed.
pub async fn compact(client: &Client) {
    let compacted = async {
        while keys(client).await != ["b"] {
            client.admin().compact(TOPIC, 0).await.unwrap();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(STEP_TIMEOUT, compacted).await.expect("the tombstone stays");
}

#[tokio::test]
async fn tombstones_reach_a_broker_that_was_offline() {
    let mut cluster = Cluster::start_with_sole_controller(0);
    for number in 1..=3 {
        let mut config = cluster.config(number);
        config.replica_lag_ms_max = LAG_MAX;
        cluster.start_with(number, config);
    }
    let client = cluster.client();
    let topic = NewTopic::new(TOPIC).partitions(1).replication_factor(3);
    let topic = topic.config("cleanup.policy", "compact").config("delete.retention.ms", "0");
    within(client.admin().create_topic(topic)).await.unwrap();
    let in_sync = |count: usize| move |it: &DescribedPartition| it.isr.len() == count;
    let before = partition_until(&client, TOPIC, "three replicas in sync", in_sync(3)).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "a", Some("1")).await;
    publish(&producer, "b", Some("1")).await;

    // Do not stop the first broker, which owns the metadata.
    let is_away = |it: &&BrokerId| **it != before.leader && number(**it) != 1;
    let away = *before.replicas.iter().find(is_away).unwrap();
    assert!(cluster.stop_broker(number(away)));
    partition_until(&client, TOPIC, "two replicas in sync", in_sync(2)).await;
    publish(&producer, "a", None).await;
    publish(&producer, "b", Some("2")).await;
    compact(&client).await;

    cluster.start_broker(number(away));
    partition_until(&client, TOPIC, "three replicas in sync again", in_sync(3)).await;
    let election = client.admin().elect_leader(TOPIC, 0, LeaderChoice::Broker(away)).await;
    election.unwrap();
    partition_until(&client, TOPIC, "the broker leads", |it| it.leader == away).await;
    assert_eq!(keys(&client).await, ["b"]);
}
