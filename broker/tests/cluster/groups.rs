//! Groups in a cluster: the coordinator's metrics for partitions that other brokers lead.

use thalweg_client::admin::LeaderChoice;
use thalweg_client::{
    BrokerId, Client, CommitOffset, DescribedPartition, NewTopic, Offset, Record,
};
use thalweg_config::Address;
use thalweg_harness::{until, until_async};
use thalweg_runtime::{Clock, SystemClock};
use thalweg_test::internal::cluster::{Cluster, number, partition_until, within};
use thalweg_units::Millis;

#[tokio::test]
async fn lag_in_partitions_of_other_leaders() {
    let mut cluster = Cluster::start_with_sole_controller(0);
    for number in 1..=2 {
        let mut config = cluster.config(number);
        config.http_address = Some(Address::new("127.0.0.1", 0));
        config.groups.lag_interval_ms = Millis::new(20);
        cluster.start_with(number, config);
    }
    until("broker 2 is unfenced", || cluster.image(1).live_brokers().count() == 2).await;
    let client = cluster.client();
    let admin = client.admin();
    let producer = client.producer().build().await.unwrap();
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
    await_metrics(&cluster, coordinator, &expected).await;
    let has_all_ages = async {
        loop {
            let topics = admin.describe_group("g").await.unwrap().group.offsets;
            if topics.iter().all(|topic| topic.partitions[0].lag_ms >= 0) {
                return topics.len();
            }
        }
    };
    assert_eq!(within(has_all_ages).await, 3);
    check_findings(&cluster, &client, coordinator).await;
}

/// A follower learns of a new record's commit after the leader. Until then, a coordinator that
/// follows the partition cannot tell the record's age.
#[tokio::test]
async fn follower_reports_no_false_age_for_a_new_lag() {
    const AGE_MS: i64 = 3_600_000;
    let mut cluster = Cluster::start_with_sole_controller(0);
    for number in 1..=2 {
        cluster.start_with(number, cluster.config(number));
    }
    until("broker 2 is unfenced", || cluster.image(1).live_brokers().count() == 2).await;
    let client = cluster.client();
    let admin = client.admin();
    let topic = NewTopic::new("copied").partitions(1).replication_factor(2);
    within(admin.create_topic(topic)).await.unwrap();
    let coordinator = within(admin.find_coordinator("g")).await.unwrap().broker;
    let other = BrokerId::new(3 - coordinator.get());
    within(admin.elect_leader("copied", 0, LeaderChoice::Broker(other))).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    let time = SystemClock::new().wall().plus(-AGE_MS);

    let follower_was_behind = async {
        for end in 0.. {
            let caught_up = CommitOffset::new("copied", 0, Offset::new(end));
            admin.commit_group_offsets("g", [caught_up]).await.unwrap();
            let record = Record::to("copied").value("v").timestamp(time);
            producer.send(record).await.unwrap().await.unwrap();
            let group = admin.describe_group("g").await.unwrap().group;
            let lag = &group.offsets[0].partitions[0];
            assert_eq!(lag.lag_records, 1);
            if lag.lag_ms == -1 {
                return;
            }
            assert!(lag.lag_ms > AGE_MS / 2, "{lag:?}");
        }
    };
    within(follower_was_behind).await;
}

/// Each topic has three records, of which the group has read one.
async fn check_findings(cluster: &Cluster, client: &Client, coordinator: BrokerId) {
    const TOPICS: [&str; 3] = ["copied", "one", "two"];
    let admin = client.admin();
    let commit = async |topic: &str, offset: i64| {
        let offsets = [CommitOffset::new(topic, 0, Offset::new(offset))];
        within(admin.commit_group_offsets("g", offsets)).await.unwrap();
    };
    for topic in TOPICS {
        within(admin.delete_records(topic, 0, Offset::new(3))).await.unwrap();
    }
    let deleted = ["thalweg_group_deleted_unread_records{group=\"g\"} 6"];
    await_metrics(cluster, coordinator, &deleted).await;

    // A coordinator refuses such an offset only in the partitions that it leads.
    for topic in TOPICS {
        let leader = within(admin.describe_topic(topic)).await.unwrap().partitions[0].leader;
        commit(topic, if leader == coordinator { 3 } else { 4 }).await;
    }
    let beyond = ["thalweg_group_beyond_end_partitions{group=\"g\"} 2"];
    await_metrics(cluster, coordinator, &beyond).await;

    let mut producer = within(client.producer().transactional("open")).await.unwrap();
    let mut transaction = within(producer.begin()).await.unwrap();
    for topic in TOPICS {
        commit(topic, 3).await;
        within(transaction.send(Record::to(topic).value("v"))).await.unwrap();
    }
    within(transaction.flush()).await.unwrap();
    await_metrics(cluster, coordinator, &["thalweg_group_held_records{group=\"g\"} 3"]).await;

    within(transaction.commit()).await.unwrap();
    for topic in TOPICS {
        let has_marker = async || admin.last_stable_offset(topic, 0).await.unwrap().get() == 5;
        until_async("the marker is written", has_marker).await;
        commit(topic, 4).await;
    }
    let no_lag = TOPICS.map(|topic| {
        format!("thalweg_group_lag_records{{group=\"g\",topic=\"{topic}\",partition=\"0\"}} 0")
    });
    await_metrics(cluster, coordinator, &no_lag.each_ref().map(String::as_str)).await;
}

async fn await_metrics(cluster: &Cluster, broker: BrokerId, expected: &[&str]) {
    let shown = async {
        loop {
            let text = cluster.get(number(broker), "/metrics").await.1;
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
