//! Restarts with older copies of disks, and after different kinds of shutdown.

use std::path::{Path, PathBuf};

use thalweg_client::admin::{DeleteTopic, LeaderChoice};
use thalweg_client::{
    Acks, BrokerId, Client, CommitOffset, DescribedPartition, Offset, Record, StartAt,
};
use thalweg_config::Address;
use thalweg_harness::{Gate, copy_folder, until_async};
use thalweg_storage::fs::sim::SimDisk;
use thalweg_test::internal::cluster::{
    Cluster, number, partition_until, publish_value, read_values, topic_on, within,
};

/// Waits until the cluster reports this state for a broker.
async fn state_until(client: &Client, broker: u16, expected: &str) {
    until_async(&format!("broker {broker} is {expected}"), async || {
        let brokers = client.admin().describe_cluster().await.unwrap().brokers;
        brokers.iter().any(|it| number(it.id) == broker && it.state == expected)
    })
    .await;
}

#[tokio::test]
async fn older_copy_of_a_disk_leads_only_when_accepted() {
    let mut cluster = Cluster::start(2);
    let client = cluster.client_of(1);
    let topic = topic_on(&client, &[2], &[]).await;
    publish_value(&client, &topic, "first").await;
    let folder = cluster.config(2).data_dirs[0].clone();
    let backup = folder.with_extension("backup");

    assert!(cluster.stop_broker(2));
    copy_folder(&folder, &backup);
    cluster.start_broker(2);
    publish_value(&client, &topic, "second").await;
    assert!(cluster.stop_broker(2));
    std::fs::remove_dir_all(&folder).unwrap();
    copy_folder(&backup, &folder);
    cluster.start_broker(2);
    let has_no_leader = |it: &DescribedPartition| it.leader.get() < 0 && it.isr.is_empty();
    partition_until(&client, &topic, "without a leader", has_no_leader).await;
    state_until(&client, 2, "restoring").await;

    let accept = LeaderChoice::Unclean(BrokerId::new(2));
    within(client.admin().elect_leader(&topic, 0, accept)).await.unwrap();
    state_until(&client, 2, "online").await;
    assert_eq!(read_values(&client, &topic, 1).await, ["first"]);
}

/// Kills the last in-sync replica and an eligible one.
async fn last_in_sync_replica_killed(cluster: &mut Cluster) -> (Client, String) {
    let client = cluster.client_of(1);
    let configs = [("durability", "replicated"), ("min.insync.replicas", "2")];
    let topic = topic_on(&client, &[2, 3], &configs).await;
    publish_value(&client, &topic, "kept").await;
    cluster.abandon_broker(3);
    let is_last = |it: &DescribedPartition| it.isr.len() == 1 && it.eligible.len() == 1;
    partition_until(&client, &topic, "in sync on one", is_last).await;
    cluster.abandon_broker(2);
    partition_until(&client, &topic, "without a leader", |it| it.leader.get() < 0).await;
    (client, topic)
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn killed_broker_keeps_its_replicas() {
    let mut cluster = Cluster::start_with_sole_controller(3);
    let (client, topic) = last_in_sync_replica_killed(&mut cluster).await;
    cluster.start_broker(2);
    partition_until(&client, &topic, "led again", |it| it.leader.get() == 2).await;
    cluster.start_broker(3);
    assert_eq!(read_values(&client, &topic, 1).await, ["kept"]);
}

#[tokio::test]
async fn power_cut_moves_leadership_to_others() {
    let mut cluster = Cluster::start_with_sole_controller(3);
    let (client, topic) = last_in_sync_replica_killed(&mut cluster).await;
    // Simulate a restart of the machine: without this file, the page cache is assumed to be lost.
    std::fs::remove_file(cluster.config(2).data_dirs[0].join("boot.checkpoint")).unwrap();
    cluster.start_broker(2);
    let lost_its_place = |it: &DescribedPartition| it.isr.is_empty() && it.leader.get() < 0;
    partition_until(&client, &topic, "without an in-sync replica", lost_its_place).await;
    cluster.start_broker(3);
    // Broker 3 leads only until the preferred leader has caught up. The order of the ISR shows
    // which one was elected.
    let both = partition_until(&client, &topic, "in sync on both", |it| it.isr.len() == 2).await;
    assert_eq!(both.isr, [3, 2].map(BrokerId::new));
    assert_eq!(read_values(&client, &topic, 1).await, ["kept"]);
}

/// Starts broker 2 with an empty data folder, and with its HTTP port.
fn start_blank(cluster: &mut Cluster) {
    std::fs::remove_dir_all(&cluster.config(2).data_dirs[0]).unwrap();
    let mut blank = cluster.config(2);
    blank.node_id = Some(BrokerId::new(2));
    blank.http_address = Some(Address::new("127.0.0.1", 0));
    cluster.start_with(2, blank);
}

#[tokio::test]
async fn blank_disk_is_not_ready_while_it_copies() {
    let mut cluster = Cluster::start_with_sole_controller(2);
    let client = cluster.client_of(1);
    let topic = topic_on(&client, &[1, 2], &[]).await;
    partition_until(&client, &topic, "in sync on both", |it| it.isr.len() == 2).await;
    publish_value(&client, &topic, "kept").await;
    assert!(cluster.stop_broker(2));
    start_blank(&mut cluster);
    // Poll without a pause, because the copy takes only milliseconds.
    within(async { while cluster.get(2, "/readyz").await.0 != 200 {} }).await;
    let described = client.admin().describe_topic(&topic).await.unwrap();
    assert_eq!(described.partitions[0].isr.len(), 2);
}

#[tokio::test]
async fn blank_disk_counts_only_once_it_has_the_records() {
    let mut cluster = Cluster::start_with_sole_controller(3);
    let client = cluster.client_of(1);
    let topic = topic_on(&client, &[2, 3], &[]).await;
    // Broker 2 would copy the topics of earlier attempts from broker 1, and be ready to serve them.
    for other in client.admin().list_topics().await.unwrap() {
        if other.name != topic {
            client.admin().delete_topic(DeleteTopic::new(&other.name).purge(true)).await.unwrap();
        }
    }
    partition_until(&client, &topic, "in sync on both", |it| it.isr.len() == 2).await;
    publish_value(&client, &topic, "kept").await;
    cluster.abandon_broker(2);
    partition_until(&client, &topic, "in sync on the other", |it| it.isr.len() == 1).await;
    assert!(cluster.stop_broker(3));
    start_blank(&mut cluster);
    state_until(&client, 2, "online").await;
    let advice = "thalweg cluster rebuild 2";
    until_async("the broker is no longer fenced", async || {
        let (status, ready) = cluster.get(2, "/readyz").await;
        assert!(status == 503 && ready.contains(advice), "{ready}");
        !ready.contains("fenced")
    })
    .await;
    let nobody = |it: &DescribedPartition| it.leader.get() < 0 && it.isr == [BrokerId::new(3)];
    partition_until(&client, &topic, "without a leader", nobody).await;

    cluster.start_broker(3);
    partition_until(&client, &topic, "in sync on both again", |it| it.isr.len() == 2).await;
    until_async("the broker is ready", async || cluster.get(2, "/readyz").await.0 == 200).await;
    assert!(cluster.stop_broker(3));
    partition_until(&client, &topic, "led by the new disk", |it| it.leader.get() == 2).await;
    assert_eq!(read_values(&client, &topic, 1).await, ["kept"]);
}

/// The folder of the topic's only partition.
fn folder_of(data: &Path, topic: &str) -> PathBuf {
    let mut folders = std::fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path());
    let is_topics = |folder: &PathBuf| {
        let metadata = std::fs::read(folder.join("partition.metadata")).unwrap_or_default();
        folder.extension().is_none() && String::from_utf8_lossy(&metadata).contains(topic)
    };
    folders.find(is_topics).unwrap()
}

/// Removes the files of a log, but not the folder.
fn empty(folder: &Path) {
    for entry in std::fs::read_dir(folder).unwrap().map(Result::unwrap) {
        if entry.file_name() != "partition.metadata" {
            std::fs::remove_file(entry.path()).unwrap();
        }
    }
}

#[tokio::test]
async fn lost_log_counts_only_after_a_rebuild() {
    let mut cluster = Cluster::start_with_sole_controller(3);
    let client = cluster.client_of(1);
    let topic = topic_on(&client, &[2, 3], &[]).await;
    partition_until(&client, &topic, "in sync on both", |it| it.isr.len() == 2).await;
    publish_value(&client, &topic, "kept").await;
    assert!(cluster.stop_broker(2));
    let folder = folder_of(&cluster.config(2).data_dirs[0], &topic);
    std::fs::remove_dir_all(folder).unwrap();
    let mut config = cluster.config(2);
    config.http_address = Some(Address::new("127.0.0.1", 0));
    cluster.start_with(2, config);
    let is_named = |ready: &str| ready.contains("thalweg cluster rebuild 2");
    until_async("/readyz names the partition", async || {
        let (status, ready) = cluster.get(2, "/readyz").await;
        status == 200 && is_named(&ready)
    })
    .await;

    assert!(cluster.stop_broker(3));
    let nobody = |it: &DescribedPartition| it.leader.get() < 0 && it.isr == [BrokerId::new(3)];
    partition_until(&client, &topic, "without a leader", nobody).await;
    cluster.start_broker(3);
    partition_until(&client, &topic, "led again", |it| it.leader.get() == 3).await;

    let ordered = within(client.admin().rebuild_replicas(BrokerId::new(2))).await.unwrap();
    assert_eq!((ordered.replicas, ordered.without_copy), (1, 0));
    partition_until(&client, &topic, "in sync on both again", |it| it.isr.len() == 2).await;
    until_async("/readyz no longer names the partition", async || {
        !is_named(&cluster.get(2, "/readyz").await.1)
    })
    .await;
    assert!(cluster.stop_broker(3));
    partition_until(&client, &topic, "led by the new log", |it| it.leader.get() == 2).await;
    assert_eq!(read_values(&client, &topic, 1).await, ["kept"]);
}

/// The folder tells that records are missing, so no command is needed.
#[tokio::test]
async fn emptied_log_counts_only_after_it_is_copied() {
    let mut cluster = Cluster::start_with_sole_controller(3);
    let client = cluster.client_of(1);
    let topic = topic_on(&client, &[2, 3], &[]).await;
    partition_until(&client, &topic, "in sync on both", |it| it.isr.len() == 2).await;
    publish_value(&client, &topic, "kept").await;
    assert!(cluster.stop_broker(2));
    empty(&folder_of(&cluster.config(2).data_dirs[0], &topic));
    assert!(cluster.stop_broker(3));
    cluster.start_broker(2);
    let nobody = |it: &DescribedPartition| it.leader.get() < 0 && it.isr == [BrokerId::new(3)];
    partition_until(&client, &topic, "without a leader", nobody).await;

    cluster.start_broker(3);
    partition_until(&client, &topic, "in sync on both again", |it| it.isr.len() == 2).await;
    assert!(cluster.stop_broker(3));
    partition_until(&client, &topic, "led by the copied log", |it| it.leader.get() == 2).await;
    assert_eq!(read_values(&client, &topic, 1).await, ["kept"]);
}

/// Only `groups.skip_damage` gives up offsets of groups that no other broker has.
#[tokio::test]
async fn rebuild_keeps_the_place_of_a_single_lost_replica() {
    let mut cluster = Cluster::start_with_sole_controller(1);
    let client = cluster.client();
    let topic = topic_on(&client, &[1], &[]).await;
    let commit = CommitOffset::new(&topic, 0, Offset::new(0));
    within(client.admin().commit_group_offsets("g", [commit])).await.unwrap();
    assert!(cluster.stop_broker(1));
    let folder = folder_of(&cluster.config(1).data_dirs[0], "__consumer_offsets");
    std::fs::remove_dir_all(folder).unwrap();
    cluster.start_broker(1);
    let ordered = within(client.admin().rebuild_replicas(BrokerId::new(1))).await.unwrap();
    assert_eq!((ordered.replicas, ordered.without_copy), (0, 1));
}

/// The former leader does not learn that another broker leads. If it still acknowledged writes that
/// no other replica confirms, these records would be lost.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn deposed_leader_with_blocked_metadata_refuses_writes() {
    let mut cluster = Cluster::start_with_sole_controller(1);
    let disk = SimDisk::new(2);
    cluster.start_on(2, &disk);
    cluster.start_broker(3);
    let client = cluster.client_of(1);
    let topic = topic_on(&client, &[2, 3], &[]).await;
    partition_until(&client, &topic, "in sync on both", |it| it.isr.len() == 2).await;
    let lead = async |number| {
        let choice = LeaderChoice::Broker(BrokerId::new(number));
        within(client.admin().elect_leader(&topic, 0, choice)).await.unwrap();
        let client = cluster.client_of(u16::try_from(number).unwrap());
        partition_until(&client, &topic, "elected", |it| it.leader.get() == number).await;
        client
    };
    let producer = lead(2).await.producer().acks(Acks::Leader).build().await.unwrap();
    let publish = async || {
        within(producer.send(Record::to(&topic).value("x")).await.unwrap()).await.unwrap();
    };
    publish().await;

    let gate = Gate::before_writes_of("metadata", &disk);
    gate.close();
    let successor = lead(3).await;
    let mut consumer =
        within(successor.consumer().topic(&topic, StartAt::Latest).build()).await.unwrap();
    let publish_on = async {
        loop {
            publish().await;
        }
    };
    // Once it is refused, the producer looks for the new leader.
    tokio::select! {
        () = publish_on => {}
        record = within(consumer.next()) => drop(record.unwrap().unwrap()),
    }
}

#[tokio::test]
async fn others_lead_while_a_disk_blocks_writes() {
    let mut cluster = Cluster::start_with_sole_controller(1);
    let disks = [2, 3].map(|number| {
        let disk = SimDisk::new(number.into());
        cluster.start_on(number, &disk);
        disk
    });
    let client = cluster.client_of(1);
    let topic = topic_on(&client, &[2, 3], &[("min.insync.replicas", "1")]).await;
    publish_value(&client, &topic, "before").await;
    let in_sync = |it: &DescribedPartition| it.isr.len() == 2;
    let leader = partition_until(&client, &topic, "in sync on both", in_sync).await.leader;

    let gate = Gate::before_writes(&disks[usize::from(number(leader) - 2)]);
    gate.close();
    publish_value(&client, &topic, "during").await;
    let is_alone = |it: &DescribedPartition| it.leader != leader && it.isr == [it.leader];
    partition_until(&client, &topic, "led by the other", is_alone).await;
    drop(gate);
    partition_until(&client, &topic, "in sync on both again", in_sync).await;

    // The former leader drops its copy of the record, which it has written late.
    let prefers = LeaderChoice::Broker(leader);
    within(client.admin().elect_leader(&topic, 0, prefers)).await.unwrap();
    publish_value(&client, &topic, "after").await;
    let mut consumer =
        within(client.consumer().topic(&topic, StartAt::Earliest).build()).await.unwrap();
    for expected in ["before", "during", "after"] {
        let record = within(consumer.next()).await.unwrap().unwrap();
        assert_eq!(record.value.unwrap(), expected.as_bytes());
    }
}
