//! The balancer with real brokers: usage reports, rounds on the controller, and their metrics.

use thalweg_client::NewTopic;
use thalweg_client::admin::AlterCluster;
use thalweg_cluster::Partition;
use thalweg_config::{Address, Balance, BrokerConfig};
use thalweg_harness::{until, until_async};
use thalweg_protocol::BrokerId;
use thalweg_test::internal::cluster::{Cluster, publish_value, read_values, topic_on, within};

fn start(cluster: &mut Cluster, number: u16) {
    let http_address = Some(Address::new("127.0.0.1", 0));
    let config =
        BrokerConfig { initial_balance: Balance::On, http_address, ..cluster.config(number) };
    cluster.start_with(number, config);
}

/// For each broker, the partitions for which `counts` holds.
fn count(cluster: &Cluster, counts: fn(&Partition, BrokerId) -> bool) -> Vec<usize> {
    let image = cluster.image(1);
    let of = |broker| image.partitions().filter(|(_, it)| counts(it, broker)).count();
    image.brokers().map(|broker| of(broker.id)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: the balancer waits five seconds for more brokers"]
async fn brokers_that_join_take_their_shares() {
    let mut cluster = Cluster::start(0);
    start(&mut cluster, 1);
    let client = cluster.client();
    within(client.admin().create_topic(NewTopic::new("events").partitions(8))).await.unwrap();
    publish_value(&client, "events", "kept").await;
    (2..=4).for_each(|number| start(&mut cluster, number));
    until("each broker has its share", || {
        count(&cluster, |it, broker| it.replica(broker).is_some()) == [6; 4]
            && count(&cluster, |it, broker| it.isr.contains(&broker)) == [6; 4]
            && count(&cluster, |it, broker| it.leader == broker) == [2; 4]
    })
    .await;
    assert_eq!(read_values(&client, "events", 1).await, ["kept"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn blocked_move_shows_in_the_metrics_of_the_controller() {
    let mut cluster = Cluster::start(0);
    start(&mut cluster, 1);
    start(&mut cluster, 2);
    let client = cluster.client();
    topic_on(&client, &[1, 2], &[]).await;
    let admin = client.admin();
    within(admin.alter_cluster(AlterCluster::new().set("heal_after_ms", "1s"))).await.unwrap();
    assert!(cluster.stop_broker(2));
    until_async("the lost replica cannot be replaced", async || {
        cluster.get(1, "/metrics").await.1.contains("\nthalweg_balancer_blocked_moves 1\n")
    })
    .await;
}
