//! Running partitions follow the cluster's defaults, and the longest retention of all brokers.

use thalweg_client::admin::{AlterCluster, LeaderChoice};
use thalweg_client::{BrokerId, Client, NewTopic, PartitionIndex};
use thalweg_config::{BrokerConfig, TopicOverrides};
use thalweg_harness::until;
use thalweg_test::internal::cluster::{
    Cluster, partition_until, publish_value, voters_until, within,
};
use thalweg_units::Millis;

const RETENTION: &str = "topic_defaults.retention.ms";

fn config(cluster: &Cluster, number: u16, defaults: &[(&str, &str)]) -> BrokerConfig {
    let mut config = cluster.config(number);
    config.topic_defaults = TopicOverrides::from_entries(defaults.iter().copied()).unwrap();
    config.storage.retention_check_interval_ms = Millis::new(50);
    config
}

/// Creates a topic with one record, and lets broker 1 lead it.
async fn fill(client: &Client, topic: NewTopic, name: &str) {
    within(client.admin().create_topic(topic.partitions(1).replication_factor(3))).await.unwrap();
    partition_until(client, name, "led", |it| it.leader.get() > 0).await;
    let admin = client.admin();
    let first = LeaderChoice::Broker(BrokerId::new(1));
    within(admin.elect_leader(name, PartitionIndex::new(0), first)).await.unwrap();
    publish_value(client, name, "record").await;
}

async fn until_deleted(client: &Client, topic: &str) {
    partition_until(client, topic, "empty", |it| {
        it.log_end.get() > 0 && it.log_start == it.log_end
    })
    .await;
}

/// Checks that the record of "events" outlives a whole round of retention on its leader.
async fn check_kept(client: &Client) {
    for _ in 0..2 {
        publish_value(client, "expiring", "record").await;
        until_deleted(client, "expiring").await;
    }
    let events = partition_until(client, "events", "led", |it| it.log_end.get() > 0).await;
    assert_eq!((events.leader.get(), events.log_start.get()), (1, 0));
}

/// Three brokers with these defaults. Broker 1 leads the topics "events" and "expiring".
async fn start(defaults: [&[(&str, &str)]; 3]) -> (Cluster, Client) {
    let mut cluster = Cluster::start(0);
    for (number, defaults) in (1..).zip(defaults) {
        cluster.start_with(number, config(&cluster, number, defaults));
    }
    let client = cluster.client_of(1);
    voters_until(&client, 3).await;
    let expiring = NewTopic::new("expiring").config("cleanup.policy", "delete");
    fill(&client, expiring.config("retention.ms", "1"), "expiring").await;
    fill(&client, NewTopic::new("events"), "events").await;
    (cluster, client)
}

#[tokio::test]
async fn short_retention_needs_all_brokers_and_a_confirmation() {
    let short: &[_] = &[("retention.ms", "1"), ("retention.bytes", "0")];
    let (mut cluster, client) = start([short, short, &[]]).await;
    check_kept(&client).await;
    let warnings = within(client.admin().check_cluster(None)).await.unwrap().warnings;
    assert_eq!(warnings.iter().map(|it| &it.code).collect::<Vec<_>>(), ["defaults-differ"; 2]);

    cluster.stop_broker(3);
    check_kept(&client).await;
    cluster.start_with(3, config(&cluster, 3, short));
    until("both are held", || cluster.image(1).settings().held_defaults().len() == 2).await;
    check_kept(&client).await;
    within(client.admin().alter_cluster(AlterCluster::new().reset(RETENTION))).await.unwrap();
    until_deleted(&client, "events").await;
}

#[tokio::test]
async fn default_of_the_cluster_reaches_running_partitions() {
    let (cluster, client) = start([&[], &[("cleanup.policy", "")], &[]]).await;
    let set = async |name: &str, value: &str| {
        within(client.admin().alter_cluster(AlterCluster::new().set(name, value))).await.unwrap()
    };
    set(RETENTION, "1").await;
    check_kept(&client).await;
    set("topic_defaults.cleanup.policy", "delete").await;
    until_deleted(&client, "events").await;
    let agrees = |number| cluster.image(number).settings().disagreements().is_empty();
    until("all brokers have the default", || (1..=3).all(agrees)).await;
    assert_eq!(within(client.admin().check_cluster(None)).await.unwrap().warnings, []);
}
