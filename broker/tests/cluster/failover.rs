//! Leaders that stop while records are produced.

use thalweg_client::{Acks, Client, NewTopic, OffsetQuery, Producer, Record};
use thalweg_config::{Address, BrokerConfig};
use thalweg_harness::{assert_passes_with, has_defect, until, until_async};
use thalweg_safeguards::defects::Defect;
use thalweg_test::internal::cluster::{
    Cluster, number, partition_until, read_values, topic_on, within,
};

async fn create(client: &Client, topic: &str) {
    let topic = NewTopic::new(topic).partitions(1).replication_factor(3);
    within(client.admin().create_topic(topic)).await.unwrap();
}

/// Produces the numbers in order, each acknowledged by all in-sync replicas.
async fn publish(producer: &Producer, topic: &str, numbers: std::ops::Range<usize>) {
    for number in numbers {
        let value = number.to_string();
        let record = Record::to(topic).partition(0).value(&value);
        within(producer.send(record).await.unwrap()).await.unwrap();
    }
}

fn expected(count: usize) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}

#[tokio::test]
async fn nothing_is_lost_when_a_leader_stops() {
    let mut cluster = Cluster::start(3);
    let client = cluster.client();
    create(&client, "events").await;
    let in_sync =
        |count: usize| move |it: &thalweg_client::DescribedPartition| it.isr.len() == count;
    let before = partition_until(&client, "events", "three replicas in sync", in_sync(3)).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "events", 0..50).await;

    let former = number(before.leader);
    assert!(cluster.stop_broker(former));
    publish(&producer, "events", 50..100).await;
    let elected =
        |it: &thalweg_client::DescribedPartition| it.leader.get() > 0 && it.isr.len() == 2;
    let after = partition_until(&client, "events", "another leader", elected).await;
    assert!(after.leader != before.leader && after.leader_epoch > before.leader_epoch);
    assert_eq!(read_values(&client, "events", 100).await, expected(100));

    cluster.start_broker(former);
    partition_until(&client, "events", "the stopped broker in sync again", in_sync(3)).await;
    publish(&producer, "events", 100..110).await;
    assert_eq!(read_values(&client, "events", 110).await, expected(110));
}

#[tokio::test]
async fn nothing_is_lost_with_several_fetchers() {
    const PARTITIONS: i32 = 12;
    let mut cluster = Cluster::start_with_sole_controller(0);
    for broker in 1..=3 {
        cluster.start_with(broker, BrokerConfig { replica_fetchers: 4, ..cluster.config(broker) });
    }
    let client = cluster.client_of(1);
    let topic = NewTopic::new("events").partitions(PARTITIONS).replication_factor(3);
    within(client.admin().create_topic(topic)).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    let mut sent = Vec::new();
    let mut publish_to_all = async || {
        for partition in 0..PARTITIONS {
            let value = format!("{:02}", sent.len());
            let record = Record::to("events").partition(partition).value(&value);
            within(producer.send(record).await.unwrap()).await.unwrap();
            sent.push(value);
        }
    };
    publish_to_all().await;
    cluster.abandon_broker(2);
    publish_to_all().await;

    // Its partitions are in other lanes after the restart.
    cluster.start_with(2, BrokerConfig { replica_fetchers: 3, ..cluster.config(2) });
    until("all replicas are in sync", || {
        cluster.image(1).partitions().all(|(_, partition)| !partition.is_under_replicated())
    })
    .await;
    publish_to_all().await;
    let mut values = read_values(&client, "events", sent.len()).await;
    values.sort();
    assert_eq!(values, sent);
}

#[tokio::test]
async fn nothing_is_lost_when_a_leader_crashes() {
    let mut cluster = Cluster::start(3);
    let client = cluster.client();
    create(&client, "events").await;
    let in_sync = |it: &thalweg_client::DescribedPartition| it.isr.len() == 3;
    let before = partition_until(&client, "events", "three replicas in sync", in_sync).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "events", 0..50).await;
    cluster.abandon_broker(number(before.leader));
    publish(&producer, "events", 50..100).await;
    assert_eq!(read_values(&client, "events", 100).await, expected(100));
}

/// Rolling restarts wait for `/readyz`.
#[tokio::test]
async fn restarted_broker_is_ready_once_it_is_in_sync() {
    let mut cluster = Cluster::start(2);
    let client = cluster.client_of(1);
    let topic = NewTopic::new("events").partitions(20).replication_factor(2);
    within(client.admin().create_topic(topic)).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    assert!(cluster.stop_broker(2));
    publish(&producer, "events", 0..100).await;
    let mut config = cluster.config(2);
    config.http_address = Some(Address::new("127.0.0.1", 0));
    cluster.start_with(2, config);
    until_async("the broker is ready", async || cluster.get(2, "/readyz").await.0 == 200).await;
    let partitions = client.admin().describe_topic("events").await.unwrap().partitions;
    assert!(partitions.iter().all(|it| it.isr.len() == 2), "{partitions:?}");
}

/// Both replicas follow their leader, which proves that there is no other leader, even if the
/// controller is offline.
#[tokio::test]
async fn newest_offset_is_known_without_the_controller() {
    let mut cluster = Cluster::start_with_sole_controller(1);
    for number in [2, 3] {
        let http_address = Some(Address::new("127.0.0.1", 0));
        cluster.start_with(number, BrokerConfig { http_address, ..cluster.config(number) });
    }
    let client = cluster.client();
    let topic = topic_on(&client, &[2, 3], &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, &topic, 0..3).await;
    cluster.abandon_broker(1);
    for number in [2, 3] {
        let is_silent = "thalweg_controller_answers 0";
        until_async("the metrics show the silence", async || {
            cluster.get(number, "/metrics").await.1.contains(is_silent)
        })
        .await;
    }
    let admin = client.admin();
    let newest = admin.list_offset(&topic, 0, OffsetQuery::Latest);
    assert_eq!(within(newest).await.unwrap().offset.get(), 3);
}

/// Brokers reserve producer ids when they start.
#[tokio::test]
async fn producers_start_without_the_controller() {
    let mut cluster = Cluster::start_with_sole_controller(3);
    let client = cluster.client();
    let topic = topic_on(&client, &[2, 3], &[]).await;
    until("all brokers have producer ids", || cluster.producer_ids(1) >= 3 * 1_000).await;
    // A replica that still needed the controller would wait for ever. This producer takes no id.
    let plain = client.producer().idempotence(false).build().await.unwrap();
    publish(&plain, &topic, 0..1).await;
    cluster.abandon_broker(1);
    let producer = within(client.producer().build()).await.unwrap();
    publish(&producer, &topic, 0..3).await;
}

#[tokio::test]
async fn defective_leader_is_replaced() {
    if !has_defect() {
        return assert_passes_with(Defect::CommitBelowMinimum);
    }
    let mut cluster = Cluster::start_with_sole_controller(0);
    for broker in 1..=3 {
        let http_address = Some(Address::new("127.0.0.1", 0));
        cluster.start_with(broker, BrokerConfig { http_address, ..cluster.config(broker) });
    }
    let client = cluster.client();
    let topic = topic_on(&client, &[1, 2, 3], &[("min.insync.replicas", "3")]).await;
    let before = partition_until(&client, &topic, "in sync", |it| it.isr.len() == 3).await;
    // The sole controller does not lead while another broker can.
    let former = number(before.leader);
    assert!(cluster.stop_broker(if former == 2 { 3 } else { 2 }));
    partition_until(&client, &topic, "below the minimum", |it| it.isr.len() == 2).await;
    let producer = client.producer().acks(Acks::Leader).build().await.unwrap();
    let _sent = producer.send(Record::to(&topic).value("uncommitted")).await.unwrap();

    partition_until(&client, &topic, "another leader", |it| it.leader.get() == 1).await;
    let (_, metrics) = cluster.get(former, "/metrics").await;
    for series in ["thalweg_invariant_violations_total", "thalweg_partitions{state=\"offline\"}"] {
        assert!(metrics.contains(&format!("\n{series} 1\n")), "{series}: {metrics}");
    }
    let other = NewTopic::new("other").partitions(1).replication_factor(2);
    within(client.admin().create_topic(other)).await.unwrap();
    publish(&client.producer().build().await.unwrap(), "other", 0..1).await;
    let both = partition_until(&client, "other", "described", |_| true).await;
    assert!(both.isr.contains(&before.leader), "the broker goes on: {both:?}");
}
