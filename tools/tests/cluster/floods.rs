//! A topic that floods real disks, or exceeds its limit, is stopped. The other topics see no error,
//! and each remedy that the messages name resumes it.

use std::collections::VecDeque;
use std::time::Duration;

use thalweg_client::{Acks, Admin, Client, NewTopic, Producer, Record};
use thalweg_harness::{Broker, thalweg, until, until_async};
use thalweg_launcher::process::{self, ANY_PORT};
use thalweg_shutdown::MountedImage;

use super::brokers::{BROKERS, Cluster, in_sync, voters};

const DISK_BYTES: u64 = 96 << 20;
const RECORD_BYTES: usize = 128 << 10;

const SETTINGS: [&str; 3] = [
    "storage.free_bytes_min=2MiB",
    "storage.journal_bytes_max=4MiB",
    "storage.retention_check_interval_ms=100ms",
];

pub(super) fn client_of(broker: &Broker) -> Client {
    Client::builder().bootstrap(&broker.address).build().unwrap()
}

/// A producer whose records fail with their first refusal for lack of space.
pub(super) async fn intolerant(client: &Client) -> Producer {
    client
        .producer()
        .linger(Duration::ZERO)
        .storage_full_timeout(Duration::ZERO)
        .build()
        .await
        .unwrap()
}

pub(super) async fn publish(producer: &Producer, topic: &str, bytes: usize) -> Result<(), String> {
    let receipt = producer.send(Record::to(topic).value(&vec![b'x'; bytes])).await.unwrap();
    receipt.await.map(drop).map_err(|error| format!("{error:?}"))
}

pub(super) async fn stop_of(admin: &Admin, topic: &str) -> Option<String> {
    admin.topic_limits(topic).await.unwrap().stop
}

/// Publishes numbered records as fast as it can, and retries each until it is stored.
async fn publish_numbers(client: Client, topic: &str, partitions: i32, count: i32) {
    let builder = client.producer().delivery_timeout(Duration::from_mins(10));
    let producer = builder.build().await.unwrap();
    let value = vec![b'x'; RECORD_BYTES];
    let mut receipts = VecDeque::new();
    for number in 0..count {
        let key = number.to_string();
        let record = Record::to(topic).partition(number % partitions).key(&key);
        receipts.push_back(producer.send(record.value(&value)).await.unwrap());
        if receipts.len() > 64 {
            receipts.pop_front().unwrap().await.unwrap();
        }
    }
    for receipt in receipts {
        receipt.await.unwrap();
    }
}

/// Publishes to the steady and the small topic.
async fn publish_beside(producer: &Producer) {
    publish(producer, "steady", 32 << 10).await.unwrap();
    publish(producer, "small", 10).await.unwrap();
}

/// Floods until the stop, beside a steady and a small topic. Returns the flood, which goes on if it
/// may.
async fn flood_until_stopped(client: &Client, replicas: i16) -> tokio::task::JoinHandle<()> {
    let admin = client.admin();
    let topic = |name| NewTopic::new(name).partitions(1).replication_factor(replicas);
    let steady =
        topic("steady").config("segment.bytes", "256KiB").config("retention.bytes", "2MiB");
    for topic in [steady, topic("small"), topic("flood").partitions(4)] {
        admin.create_topic(topic).await.unwrap();
    }
    let producer = intolerant(client).await;
    for _ in 0..80 {
        publish_beside(&producer).await;
    }
    let count = i32::try_from(DISK_BYTES / RECORD_BYTES as u64).unwrap();
    let flood = tokio::spawn(publish_numbers(client.clone(), "flood", 4, count));
    while stop_of(&admin, "flood").await.is_none() {
        assert!(!flood.is_finished(), "the flood has ended without a stop");
        publish_beside(&producer).await;
    }
    for _ in 0..40 {
        publish_beside(&producer).await;
    }
    flood
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn flood_on_a_single_broker_stops_no_other_topic() {
    let image = MountedImage::with_bytes(DISK_BYTES).unwrap();
    let start = || {
        let mut command = thalweg();
        let data = image.mount_point().join("data");
        process::serve(&mut command, &data, ANY_PORT, ANY_PORT, &SETTINGS);
        Broker::spawn(&mut command, &image.beside("broker"))
    };
    let mut broker = start();
    flood_until_stopped(&client_of(&broker), 1).await.abort();
    broker.metrics_until("the stop counts", |now| now.sum("thalweg_space_stops", "") > 0.5);
    broker.log_until("a disk stops new records of flood: it has taken");

    broker.kill();
    let broker = start();
    let client = client_of(&broker);
    let producer = intolerant(&client).await;
    let refusal = publish(&producer, "flood", 10).await.unwrap_err();
    assert!(refusal.contains("add space; as a last resort, delete"), "{refusal}");
    publish_beside(&producer).await;

    broker.run(&["topic", "delete-records", "flood", "--before=end", "--yes"]).good();
    until_async("it resumes", async || publish(&producer, "flood", 10).await).await;
    broker.metrics_until("no stop counts", |now| now.sum("thalweg_space_stops", "") < 0.5);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn flood_on_three_brokers_stops_no_other_topic() {
    let images: Vec<_> =
        (0..BROKERS).map(|_| MountedImage::with_bytes(DISK_BYTES).unwrap()).collect();
    let files =
        images.iter().map(|image| (image.mount_point().join("data"), image.beside("broker")));
    let cluster = Cluster::start_on(files.collect(), &SETTINGS);
    let client = cluster.client();
    voters(&client.admin()).await;
    let flood = flood_until_stopped(&client, 3).await;
    let check = cluster.run(&["cluster", "check"]);
    let said = format!("{}{}", check.stdout, check.stderr);
    assert!(check.code == 1 && said.contains("flood takes no records: it has taken"), "{said}");
    assert!(said.contains("the stop protects small, steady"), "{said}");
    for command in [
        "client list --topic flood",
        "topic alter flood --config retention.bytes=SIZE_OF_EACH_PARTITION",
    ] {
        assert!(said.contains(&format!("`thalweg {command}`")), "{said}");
    }
    assert!(cluster.run(&["client", "list", "--topic", "flood"]).good().stdout.contains("flood"));
    in_sync(&client.admin(), "flood").await;

    cluster.run(&["topic", "alter", "flood", "--config", "retention.bytes=1MiB", "--yes"]).good();
    flood.await.unwrap();
    let described = client.admin().describe_topic("flood").await.unwrap();
    let stored: i64 = described.partitions.iter().map(|it| it.log_end.get()).sum();
    assert_eq!(stored.unsigned_abs(), DISK_BYTES / RECORD_BYTES as u64);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn limit_stops_a_prefix_and_loses_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    let client = client_of(&broker);
    broker.run(&["topic", "create", "a.logs", "b.logs", "--partitions", "1"]).good();
    broker.run(&["cluster", "set", "space_limit.a.*=2MiB"]).good();
    let flood = tokio::spawn(publish_numbers(client.clone(), "a.logs", 1, 60));
    let stop =
        until_async("it is stopped", async || stop_of(&client.admin(), "a.logs").await).await;
    assert!(stop.starts_with("the limit space_limit.a.*=2MiB is reached on "), "{stop}");
    assert!((16..=24).contains(&broker.records("a.logs")), "at most one batch is above the limit");

    broker.run(&["topic", "create", "a.new"]).good();
    let producer = intolerant(&client).await;
    assert!(publish(&producer, "a.new", 10).await.unwrap_err().contains("raise the limit"));
    publish(&producer, "b.logs", 10).await.unwrap();
    assert!(broker.run(&["topic", "describe", "a.logs"]).good().stdout.contains(&stop));
    let described = broker.run(&["topic", "describe", "a.logs", "--output=json"]).good().json();
    assert_eq!(described["rules"][0], "space_limit.a.*=2MiB");
    until("the console shows it", || broker.get("/topics/a.logs").1.contains("take no records"))
        .await;
    assert!(broker.get("/topics/a.logs").1.contains("data-named"), "the name gets no capital");
    broker.metrics_until("the limit shows", |now| now.sum("thalweg_space_limit_ratio", "") > 1.0);

    broker.run(&["cluster", "set", "space_limit.a.*=8MiB"]).good();
    flood.await.unwrap();
    let keys = broker.run(&["consume", "a.logs", "--format", "%k"]).good().stdout;
    assert!(keys.lines().eq((0..60).map(|number| number.to_string())), "{keys}");
    let warns =
        || broker.run(&["cluster", "check", "--output=json"]).stdout.contains("space-limit-near");
    until("the check warns", warns).await;
    broker.run(&["cluster", "set", "--reset", "space_limit.a.*"]).good();
    until("the warning ends", || !warns()).await;
}

/// The segments and the interval of retention are the defaults.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn deleting_a_part_of_a_segment_ends_a_stop() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    let client = client_of(&broker);
    broker.run(&["topic", "create", "logs", "--partitions", "1"]).good();
    publish_numbers(client.clone(), "logs", 1, 24).await;
    broker.run(&["cluster", "set", "space_limit.logs=2MiB"]).good();
    until_async("it is stopped", async || stop_of(&client.admin(), "logs").await).await;

    broker
        .run(&["topic", "delete-records", "logs", "--partition=0", "--before=20", "--yes"])
        .good();
    let producer = intolerant(&client).await;
    until_async("it resumes", async || publish(&producer, "logs", 10).await).await;
    let keys = broker.run(&["consume", "logs", "--format", "%k"]).good().stdout;
    assert!(keys.starts_with("20\n21\n22\n23\n"), "{keys}");
}

/// The neighbour's retention deletes its record at once, so only the time of the write remains.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn flood_is_stopped_only_for_topics_of_the_last_week() {
    let image = MountedImage::with_bytes(DISK_BYTES).unwrap();
    let machine = tempfile::tempdir().unwrap();
    let start = || {
        let mut command = thalweg();
        let data = image.mount_point().join("data");
        process::serve(&mut command, &data, ANY_PORT, ANY_PORT, &SETTINGS);
        Broker::spawn(command.env("STAGED_MACHINE", machine.path()), &image.beside("broker"))
    };
    let mut broker = start();
    broker.run(&["topic", "create", "empty", "flood", "--config", "retention.ms=-1"]).good();
    broker.run(&["topic", "create", "brief", "--config", "retention.ms=100ms"]).good();
    broker.run_with(&["produce", "brief"], b"gone\n").good();
    until("it is deleted", || broker.run(&["consume", "brief"]).good().stdout.is_empty()).await;
    let client = client_of(&broker);
    let producer = intolerant(&client).await;
    while stop_of(&client.admin(), "flood").await.is_none() {
        drop(publish(&producer, "flood", RECORD_BYTES).await);
    }

    for is_restarted in [false, true] {
        if is_restarted {
            broker.kill();
            broker = start();
        }
        // The first measurement after a start has then renewed the stop.
        broker.metrics_until("the stop counts", |now| now.sum("thalweg_space_stops", "") > 0.5);
        let check = broker.run(&["cluster", "check", "--output=json"]).stdout;
        assert!(check.contains("; the stop protects brief") && !check.contains("empty"), "{check}");
    }
    let skipped = std::fs::File::create(machine.path().join("skipped-seconds")).unwrap();
    skipped.set_len(8 * 24 * 60 * 60).unwrap();
    let producer = intolerant(&client_of(&broker)).await;
    until_async("it resumes", async || publish(&producer, "flood", 10).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn stop_drops_no_unacknowledged_write_of_another_topic() {
    const COUNT: i64 = 500;
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    let client = client_of(&broker);
    broker.run(&["topic", "create", "clicks", "visits", "--partitions", "1"]).good();
    publish(&intolerant(&client).await, "clicks", 1_000).await.unwrap();
    broker.run(&["cluster", "set", "space_limit.clicks=10"]).good();
    until_async("it is stopped", async || stop_of(&client.admin(), "clicks").await).await;

    let producer = client.producer().acks(Acks::None).linger(Duration::ZERO).build().await.unwrap();
    for _ in 0..COUNT {
        for topic in ["clicks", "visits"] {
            publish(&producer, topic, 10).await.unwrap();
        }
    }
    until("all visits are stored", || broker.records("visits") == COUNT).await;
    assert_eq!(broker.records("clicks"), 1);
}
