//! Damaged records are never returned, and are repaired from other replicas.
//!
//! Each test changes bytes in the segments of stopped brokers, where no start looks at them. It
//! then reads with a consumer that fails on any damage, and waits until the files have the written
//! bytes again.

mod missing;

use std::path::PathBuf;

use thalweg_client::admin::LeaderChoice;
use thalweg_client::{
    Acks, BrokerId, Client, CommitOffset, ConsumeError, DescribedPartition, NewTopic, Offset,
    Record, StartAt,
};
use thalweg_config::Address;
use thalweg_harness::{until, until_async};
use thalweg_protocol::batch::{BatchHeader, checksum};
use thalweg_test::internal::cluster::{Cluster, number, partition_until, within};
use thalweg_units::ByteSize;

const TOPIC: &str = "events";
const INTERNAL: &str = "__consumer_offsets";
const RECORDS: usize = 12;

fn value(record: usize) -> String {
    format!("value-{record:02}")
}

/// Starts `brokers` brokers. The topic has a replica on each, and a batch for each record.
async fn filled(brokers: u16) -> (Cluster, Client) {
    filled_with(brokers, ("cleanup.policy", "delete")).await
}

async fn filled_with(brokers: u16, (setting, chosen): (&str, &str)) -> (Cluster, Client) {
    let mut cluster = Cluster::start_with_sole_controller(0);
    (1..=brokers).for_each(|broker| start(&mut cluster, broker, Finder::Reader));
    let client = cluster.client();
    let topic = NewTopic::new(TOPIC).partitions(1).config(setting, chosen);
    within(client.admin().create_topic(topic)).await.unwrap();
    in_sync(&client, TOPIC, brokers).await;
    let producer = client.producer().compression(thalweg_client::Compression::None).build();
    let producer = within(producer).await.unwrap();
    for record in 0..RECORDS {
        let value = value(record);
        let sent = producer.send(Record::to(TOPIC).key("key").value(&value)).await.unwrap();
        within(sent).await.unwrap();
    }
    (cluster, client)
}

/// The part of a broker that finds the damage.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Finder {
    Reader,
    Scrub,
}

fn start(cluster: &mut Cluster, broker: u16, finder: Finder) {
    let mut config = cluster.config(broker);
    config.http_address = Some(Address::new("127.0.0.1", 0));
    config.groups.offsets_partitions = 1;
    if finder == Finder::Reader {
        config.storage.scrub_bytes_per_second = Some(ByteSize::mib(0));
    }
    cluster.start_with(broker, config);
}

async fn in_sync(client: &Client, topic: &str, count: u16) -> DescribedPartition {
    let holds = |it: &DescribedPartition| it.isr.len() == usize::from(count) && it.leader.get() > 0;
    partition_until(client, topic, "in sync", holds).await
}

/// The first segment of the topic's only partition.
fn segment(cluster: &Cluster, broker: u16, topic: &str) -> PathBuf {
    let folders = std::fs::read_dir(&cluster.config(broker).data_dirs[0]).unwrap();
    let is_of_topic = |folder: &PathBuf| {
        std::fs::read_to_string(folder.join("partition.metadata"))
            .is_ok_and(|it| it.contains(topic))
    };
    let folder = folders.map(|entry| entry.unwrap().path()).find(is_of_topic).unwrap();
    folder.join(format!("{:020}.log", 0))
}

fn position(cluster: &Cluster, broker: u16, topic: &str, text: &str) -> Option<usize> {
    // For a moment of the repair, no file has the name.
    let bytes = std::fs::read(segment(cluster, broker, topic)).ok()?;
    bytes.windows(text.len()).position(|found| found == text.as_bytes())
}

/// Restarts a broker with one changed bit in each of these texts.
fn restart_damaged(cluster: &mut Cluster, broker: u16, topic: &str, texts: &[&str], by: Finder) {
    assert!(cluster.stop_broker(broker));
    flip(cluster, broker, topic, texts);
    start(cluster, broker, by);
}

fn flip(cluster: &Cluster, broker: u16, topic: &str, texts: &[&str]) {
    let path = segment(cluster, broker, topic);
    let mut bytes = std::fs::read(&path).unwrap();
    for text in texts {
        bytes[position(cluster, broker, topic, text).expect("vacuous")] ^= 1;
    }
    std::fs::write(path, bytes).unwrap();
}

async fn until_repaired(cluster: &Cluster, broker: u16, topic: &str, text: &str) {
    until("the record is repaired", || position(cluster, broker, topic, text).is_some()).await;
}

async fn until_found(cluster: &Cluster, broker: u16) {
    let counts = |line: &str| line == "thalweg_damaged_replicas 1";
    until_async("the damage is found", async || {
        cluster.get(broker, "/metrics").await.1.lines().any(counts)
    })
    .await;
}

async fn elect(client: &Client, topic: &str, broker: u16) -> DescribedPartition {
    let broker = BrokerId::new(broker.into());
    within(client.admin().elect_leader(topic, 0, LeaderChoice::Broker(broker))).await.unwrap();
    partition_until(client, topic, "elected", |it| it.leader == broker).await
}

/// Reads the records from `from` on, up to the first error.
async fn read(client: &Client, from: usize) -> (Vec<String>, Option<ConsumeError>) {
    let start = StartAt::Offset(Offset::new(from.try_into().unwrap()));
    let consumer = client.consumer().assign([(TOPIC, 0, start)]).build();
    let mut consumer = within(consumer).await.unwrap();
    let mut values = Vec::new();
    while from + values.len() < RECORDS {
        match within(consumer.next()).await.unwrap() {
            Ok(record) => values.push(String::from_utf8(record.value.unwrap().to_vec()).unwrap()),
            Err(error) => return (values, Some(error)),
        }
    }
    (values, None)
}

async fn assert_reads_all(client: &Client) {
    let (values, error) = read(client, 0).await;
    assert!(error.is_none(), "{error:?}");
    assert_eq!(values, (0..RECORDS).map(value).collect::<Vec<_>>());
}

#[tokio::test]
async fn damaged_leader_hands_over_and_is_repaired() {
    let (mut cluster, client) = filled(3).await;
    restart_damaged(&mut cluster, 2, TOPIC, &[&value(5)], Finder::Reader);
    in_sync(&client, TOPIC, 3).await;
    elect(&client, TOPIC, 2).await;
    assert_reads_all(&client).await;
    let is_handed_over = |it: &DescribedPartition| matches!(it.leader.get(), 1 | 3);
    partition_until(&client, TOPIC, "handed over", is_handed_over).await;
    in_sync(&client, TOPIC, 3).await;
    until_repaired(&cluster, 2, TOPIC, &value(5)).await;
    elect(&client, TOPIC, 2).await;
    assert_reads_all(&client).await;
}

#[tokio::test]
async fn scrub_has_an_active_segment_repaired() {
    let (mut cluster, client) = filled(3).await;
    restart_damaged(&mut cluster, 3, TOPIC, &[&value(0), &value(RECORDS - 1)], Finder::Scrub);
    until_repaired(&cluster, 3, TOPIC, &value(0)).await;
    until_repaired(&cluster, 3, TOPIC, &value(RECORDS - 1)).await;
    in_sync(&client, TOPIC, 3).await;
}

/// Neither replica may drop its log, and only the record that both have lost is reported.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn two_damaged_replicas_repair_each_other() {
    let (mut cluster, client) = filled(2).await;
    restart_damaged(&mut cluster, 2, TOPIC, &[&value(2), &value(7)], Finder::Reader);
    in_sync(&client, TOPIC, 2).await;
    let texts = [6, 7, 8].map(value);
    restart_damaged(&mut cluster, 1, TOPIC, &texts.each_ref().map(String::as_str), Finder::Scrub);
    in_sync(&client, TOPIC, 2).await;
    until_repaired(&cluster, 1, TOPIC, &value(6)).await;
    until_repaired(&cluster, 1, TOPIC, &value(8)).await;
    elect(&client, TOPIC, 2).await;
    let (before, error) = read(&client, 0).await;
    until_repaired(&cluster, 2, TOPIC, &value(2)).await;
    assert_eq!(before, (0..7).map(value).collect::<Vec<_>>());
    let Some(ConsumeError::Corrupt { next_good, .. }) = error else { panic!("{error:?}") };
    assert_eq!(next_good, Offset::new(8));
    assert_eq!(read(&client, 8).await.0, (8..RECORDS).map(value).collect::<Vec<_>>());
}

#[tokio::test]
async fn readers_wait_for_the_replica_that_has_the_records() {
    let (mut cluster, client) = filled(2).await;
    assert!(cluster.stop_broker(2));
    restart_damaged(&mut cluster, 1, TOPIC, &[&value(5)], Finder::Reader);
    let returns = async {
        until_found(&cluster, 1).await;
        start(&mut cluster, 2, Finder::Reader);
    };
    tokio::join!(assert_reads_all(&client), returns);
    until_repaired(&cluster, 1, TOPIC, &value(5)).await;
}

#[tokio::test]
async fn damaged_offsets_of_groups_are_repaired() {
    let (mut cluster, client) = filled(3).await;
    let admin = client.admin();
    for (group, offset) in [("first-group", 3), ("second-group", 4)] {
        let commit = CommitOffset::new(TOPIC, 0, Offset::new(offset));
        within(admin.commit_group_offsets(group, [commit])).await.unwrap();
    }
    in_sync(&client, INTERNAL, 3).await;
    restart_damaged(&mut cluster, 2, INTERNAL, &["first-group"], Finder::Reader);
    in_sync(&client, INTERNAL, 3).await;
    let elected = admin.elect_leader(INTERNAL, 0, LeaderChoice::Broker(BrokerId::new(2)));
    within(elected).await.unwrap();
    assert_eq!(within(admin.group_offsets("first-group")).await.unwrap()[0].offset, Offset::new(3));
    until_repaired(&cluster, 2, INTERNAL, "first-group").await;
    elect(&client, INTERNAL, 2).await;
    assert_eq!(within(admin.group_offsets("first-group")).await.unwrap()[0].offset, Offset::new(3));
}

/// The sibling has batches of the same sizes, offsets and epochs, and only a reader looks at them.
#[tokio::test]
async fn batches_of_a_sibling_topic_are_not_served() {
    const SIBLING: &str = "sibling";
    let (mut cluster, client) = filled(3).await;
    within(client.admin().create_topic(NewTopic::new(SIBLING).partitions(1))).await.unwrap();
    in_sync(&client, SIBLING, 3).await;
    let producer = client.producer().compression(thalweg_client::Compression::None).build();
    let producer = within(producer).await.unwrap();
    for record in 0..RECORDS {
        let value = value(record).to_uppercase();
        let sent = producer.send(Record::to(SIBLING).key("key").value(&value)).await.unwrap();
        within(sent).await.unwrap();
    }
    assert!(cluster.stop_broker(2));
    let [own, foreign] = [TOPIC, SIBLING].map(|topic| segment(&cluster, 2, topic));
    let length = std::fs::metadata(&own).unwrap().len();
    assert_eq!(std::fs::copy(foreign, own).unwrap(), length, "vacuous: the batches do not line up");
    start(&mut cluster, 2, Finder::Reader);
    for _ in 0..2 {
        in_sync(&client, TOPIC, 3).await;
        let leader = LeaderChoice::Broker(BrokerId::new(2));
        within(client.admin().elect_leader(TOPIC, 0, leader)).await.unwrap();
        assert_reads_all(&client).await;
        until_repaired(&cluster, 2, TOPIC, &value(0)).await;
    }
}

#[tokio::test]
async fn segment_from_before_its_compaction_is_not_served() {
    let (mut cluster, client) = filled_with(3, ("cleanup.policy", "compact")).await;
    elect(&client, TOPIC, 2).await;
    let path = segment(&cluster, 2, TOPIC);
    let old = std::fs::read(&path).unwrap();
    within(client.admin().compact(TOPIC, 0)).await.unwrap();
    until("the replica is compacted", || {
        std::fs::read(&path).is_ok_and(|bytes| bytes.len() < old.len())
    })
    .await;
    assert!(cluster.stop_broker(2));
    std::fs::write(&path, old).unwrap();
    start(&mut cluster, 2, Finder::Scrub);
    let has_old_value =
        || std::fs::read(&path).is_ok_and(|bytes| bytes.windows(8).any(|it| it == b"value-00"));
    until("the old segment is gone", || !has_old_value()).await;
    in_sync(&client, TOPIC, 3).await;
    // The other replicas have not compacted yet, so the new copy has the old values at first.
    let has_last_value = || position(&cluster, 2, TOPIC, &value(RECORDS - 1)).is_some();
    until("the copy is compacted", || has_last_value() && !has_old_value()).await;
}

/// The other replica has removed the damaged record, so its batches do not fit between the intact
/// ones.
#[tokio::test]
async fn differently_compacted_replica_is_copied_again() {
    let (mut cluster, client) = filled_with(2, ("cleanup.policy", "compact")).await;
    assert!(cluster.stop_broker(2));
    flip(&cluster, 2, TOPIC, &[&value(5)]);
    in_sync(&client, TOPIC, 1).await;
    within(client.admin().compact(TOPIC, 0)).await.unwrap();
    let is_compacted = |cluster: &Cluster, broker| {
        let has = |record| position(cluster, broker, TOPIC, &value(record)).is_some();
        !has(4) && has(RECORDS - 1)
    };
    until("the replica is compacted", || is_compacted(&cluster, 1)).await;
    start(&mut cluster, 2, Finder::Scrub);
    until("the replica is compacted", || is_compacted(&cluster, 2)).await;
    in_sync(&client, TOPIC, 2).await;
}

/// Only the leader has the damaged record, so no follower can copy past it and join the ISR.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn damage_that_no_follower_has_copied_is_dropped() {
    let (mut cluster, client) = filled(3).await;
    elect(&client, TOPIC, 1).await;
    assert!(cluster.stop_broker(2) && cluster.stop_broker(3));
    let send = async |acks, text: &str| {
        let producer = client.producer().acks(acks).compression(thalweg_client::Compression::None);
        let producer = within(producer.build()).await.unwrap();
        within(producer.send(Record::to(TOPIC).value(text)).await.unwrap()).await.unwrap();
    };
    for text in ["uncommitted-1", "uncommitted-2", "uncommitted-3"] {
        send(Acks::Leader, text).await;
    }
    restart_damaged(&mut cluster, 1, TOPIC, &["uncommitted-2"], Finder::Scrub);
    until_found(&cluster, 1).await;
    start(&mut cluster, 2, Finder::Reader);
    let waiting = in_sync(&client, TOPIC, 1).await;
    assert_eq!(number(waiting.leader), 1, "broker 3 may have the record");
    start(&mut cluster, 3, Finder::Reader);
    in_sync(&client, TOPIC, 3).await;
    send(Acks::All, "later").await;
    assert_reads_all(&client).await;
    for broker in 2..=3 {
        let has = |text| position(&cluster, broker, TOPIC, text).is_some();
        assert!(has("uncommitted-1") && !has("uncommitted-3") && has("later"), "broker {broker}");
    }
    // A truncation begins a new segment, and shortens the old file only later.
    let next = segment(&cluster, 1, TOPIC).with_file_name(format!("{:020}.log", RECORDS + 1));
    assert!(std::fs::read(next).unwrap().windows(5).any(|found| found == b"later"));
}

/// As in a folder of release 0.3.0, only the other replicas can tell the batch from the right
/// batch.
#[tokio::test]
async fn unlisted_foreign_batch_is_outvoted() {
    // A foreign last batch stops the replica before the scrub finds it.
    for record in [5, RECORDS - 1] {
        outvote(record).await;
    }
}

/// Gives the stopped broker 2 another batch with a valid checksum, and no checksum list.
fn forge(cluster: &Cluster, record: usize) {
    flip(cluster, 2, TOPIC, &[&value(record)]);
    let path = segment(cluster, 2, TOPIC);
    let mut bytes = std::fs::read(&path).unwrap();
    let batch_bytes = BatchHeader::decode(&bytes).unwrap().total_bytes();
    let batch = bytes.chunks_mut(batch_bytes).nth(record).unwrap();
    let crc = checksum(batch);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
    std::fs::write(&path, bytes).unwrap();
    std::fs::remove_file(path.with_extension("checksums")).unwrap();
}

#[tokio::test]
async fn two_replicas_that_differ_are_a_problem() {
    let (mut cluster, client) = filled(2).await;
    assert!(cluster.stop_broker(2));
    forge(&cluster, 5);
    start(&mut cluster, 2, Finder::Scrub);
    until_async("the check names the difference", async || {
        format!("{:?}", client.admin().overview().await.unwrap().problems(None).await)
            .contains("replicas-differ")
    })
    .await;
}

async fn outvote(record: usize) {
    let (mut cluster, client) = filled(3).await;
    assert!(cluster.stop_broker(2));
    forge(&cluster, record);
    start(&mut cluster, 2, Finder::Scrub);
    until_repaired(&cluster, 2, TOPIC, &value(record)).await;
    in_sync(&client, TOPIC, 3).await;
    elect(&client, TOPIC, 2).await;
    assert_reads_all(&client).await;
}
