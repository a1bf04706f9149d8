//! Groups in a cluster: the coordinator's metrics for partitions that other brokers lead.

use thalweg_broker::base::Millis;
use thalweg_broker::config::Address;
use thalweg_client::{
    BrokerId, CommitOffset, DescribedPartition, LeaderChoice, NewTopic, Offset, Record,
};

use crate::support::{Cluster, number, partition_until, within};

#[tokio::test]
async fn lag_in_partitions_of_other_leaders() {
    let mut cluster = Cluster::start_with_sole_controller(0);
    for number in 1..=2 {
        let mut config = cluster.config(number);
        config.http_address = Some(Address::new("127.0.0.1", 0));
        config.groups.lag_interval_ms = Millis::new(20);
        cluster.start_with(number, config);
    }
    let client = cluster.client();
    let (admin, producer) = (client.admin(), client.producer().build().await.unwrap());
    // Each broker leads one of the two topics without copies.
    for (topic, replicas) in [("copied", 2), ("one", 1), ("two", 1)] {
        let topic = NewTopic::new(topic).partitions(1).replication_factor(replicas);
        within(admin.create_topic(topic)).await.unwrap();
    }
    for topic in ["copied", "one", "two"] {
        for _ in 0..3 {
            within(producer.send(Record::to(topic).value("v")).await.unwrap()).await.unwrap();
        }
        let begin = CommitOffset::new(topic, 0, Offset::new(1));
        within(admin.commit_group_offsets("g", [begin])).await.unwrap();
    }
    let coordinator = within(admin.find_coordinator("g")).await.unwrap().broker;
    let other = BrokerId::new(3 - coordinator.get());
    within(admin.elect_leader("copied", 0, LeaderChoice::Broker(other))).await.unwrap();
    let expected = [
        "thalweg_group_lag_records{group=\"g\",topic=\"copied\",partition=\"0\"} 2",
        "thalweg_group_lag_records{group=\"g\",topic=\"one\",partition=\"0\"} 2",
        "thalweg_group_lag_records{group=\"g\",topic=\"two\",partition=\"0\"} 2",
        "thalweg_group_lag_unknown_partitions{group=\"g\"} 0",
    ];
    let shown = async {
        loop {
            let text = cluster.get(number(coordinator), "/metrics").await.1;
            if expected.iter().all(|line| text.lines().any(|it| it == *line)) {
                return;
            }
        }
    };
    within(shown).await;
}

/// A lost replica is not elected. Its broker copies it again once the operator has given it up.
#[tokio::test]
async fn lost_replica_of_groups_is_copied_again() {
    const INTERNAL: &str = "__consumer_offsets";
    let mut cluster = Cluster::start_with_sole_controller(3);
    let client = cluster.client_of(1);
    let admin = client.admin();
    within(admin.create_topic(NewTopic::new("events").partitions(1))).await.unwrap();
    within(admin.commit_group_offsets("g", [CommitOffset::new("events", 0, Offset::ZERO)]))
        .await
        .unwrap();
    partition_until(&client, INTERNAL, "in sync on three", |it| it.isr.len() == 3).await;
    assert!(cluster.stop_broker(2));
    let folders = std::fs::read_dir(&cluster.config(2).data_dirs[0]).unwrap();
    let mut removed = 0;
    for folder in folders.map(|entry| entry.unwrap().path()) {
        let metadata = std::fs::read_to_string(folder.join("partition.metadata"));
        if metadata.is_ok_and(|text| text.contains(INTERNAL)) {
            std::fs::remove_dir_all(folder).unwrap();
            removed += 1;
        }
    }
    assert_eq!(removed, 2, "vacuous");
    cluster.start_broker(2);
    assert_eq!(within(admin.group_offsets("g")).await.unwrap().len(), 1);
    let is_out = |it: &DescribedPartition| !it.isr.contains(&BrokerId::new(2));
    partition_until(&client, INTERNAL, "without the lost replica", is_out).await;
    assert!(cluster.stop_broker(2));
    let mut config = cluster.config(2);
    config.groups.skip_damage = true;
    cluster.start_with(2, config);
    partition_until(&client, INTERNAL, "in sync on three again", |it| it.isr.len() == 3).await;
    assert_eq!(within(admin.group_offsets("g")).await.unwrap().len(), 1);
}
