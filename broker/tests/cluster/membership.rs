//! Brokers as one cluster: a change through any of them reaches all, and a dead broker is fenced
//! until it returns.

use thalweg_client::{Client, NewTopic};
use thalweg_test::internal::cluster::{
    Cluster, number, partition_until, publish_value, read_values, within,
};

async fn create(client: &Client, topic: &str) {
    let topic = NewTopic::new(topic).partitions(1).replication_factor(1);
    within(client.admin().create_topic(topic)).await.unwrap();
}

#[tokio::test]
async fn change_through_any_broker_reaches_all() {
    let mut cluster = Cluster::start(3);
    for creator in 1..=3 {
        let topic = format!("by-{creator}");
        create(&cluster.client_of(creator), &topic).await;
        for other in 1..=3 {
            partition_until(&cluster.client_of(other), &topic, "known", |_| true).await;
        }
        publish_value(&cluster.client_of(creator), &topic, &topic).await;
        assert_eq!(read_values(&cluster.client_of(4 - creator), &topic, 1).await, [topic.as_str()]);
    }
    // Restart the controller, which must load its metadata and accept changes again.
    assert!(cluster.stop_broker(1));
    cluster.start_broker(1);
    create(&cluster.client_of(2), "after").await;
    let brokers = cluster.client_of(3).admin().describe_cluster().await.unwrap().brokers;
    assert_eq!(brokers.iter().map(|broker| broker.id.get()).collect::<Vec<_>>(), [1, 2, 3]);
}

#[tokio::test]
async fn dead_broker_is_fenced_and_leads_again_when_back() {
    let mut cluster = Cluster::start(2);
    let controller = cluster.client_of(1);
    // Topics are spread over the brokers, so one of two partitions is not led by the controller.
    for topic in ["a", "b"] {
        create(&controller, topic).await;
    }
    let mut other = None;
    for topic in ["a", "b"] {
        let leader =
            partition_until(&controller, topic, "led", |it| it.leader.get() > 0).await.leader;
        other = other.or((number(leader) == 2).then_some(topic));
    }
    let topic = other.unwrap();
    publish_value(&cluster.client(), topic, "kept").await;
    cluster.abandon_broker(2);
    // Its copy of the metadata contains the addresses of the others.
    let mut config = cluster.config(2);
    config.join.clear();
    let orphaned = partition_until(&controller, topic, "fenced", |it| it.leader.get() < 0).await;
    cluster.start_with(2, config);
    let led = partition_until(&controller, topic, "led again", |it| it.leader.get() == 2).await;
    assert!(led.leader_epoch > orphaned.leader_epoch);
    assert_eq!(read_values(&cluster.client(), topic, 1).await, ["kept"]);
}
