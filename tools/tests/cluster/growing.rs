//! One broker grows into a cluster of five, which then retires one broker and loses another, all
//! under load from this project's client and from kcat. The only commands are those of the
//! retirement.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};

use thalweg_client::{Admin, Client};
use thalweg_harness::{Broker, Turn, say, until, until_async};

use super::commands::Running;
use super::feed::{Feed, Lines};
use super::readers::Readers;
use super::stored::check;
use super::workload::{TOPICS, create_topics, start_load};

const KAFKA_TOPIC: &str = "lines";
const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// Starts a broker, which joins the cluster of `first` if there is one.
fn start(folder: &Path, number: usize, first: Option<&Broker>) -> Broker {
    let join = first.map(|first| format!("join={}", first.address));
    // A busy machine must not put brokers into quarantine.
    let settings = ["initial_balance=on", "groups.offsets_partitions=7", "quarantine_ms=0"];
    let settings: Vec<&str> = settings.into_iter().chain(join.as_deref()).collect();
    Broker::start_set(&folder.join(format!("broker-{number}")), &settings, &[])
}

/// Starts kcat. The lines of a [`Feed`] are split into key and value at their first comma, and
/// joined again.
fn kcat(broker: &Broker, args: &[&str], errors: &Path) -> Running {
    let mut command = Command::new("kcat");
    command.args(["-b", &broker.address, "-t", KAFKA_TOPIC, "-E"]).args(args);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(File::create(errors).unwrap());
    Running { child: command.spawn().unwrap(), errors: errors.to_owned() }
}

/// Waits until all partitions have three replicas in sync on these brokers, and until the numbers
/// of replicas and of leaders differ by at most one between the brokers.
async fn until_balanced(admin: &Admin, brokers: &[i32]) {
    until_async(&format!("balanced on {brokers:?}"), async || {
        let mut counts: BTreeMap<i32, [usize; 2]> = BTreeMap::new();
        for topic in TOPICS.into_iter().chain([KAFKA_TOPIC, OFFSETS_TOPIC]) {
            let described = admin.describe_topic(topic).await.map_err(|it| it.to_string())?;
            for partition in described.partitions {
                if (partition.replicas.len(), partition.isr.len()) != (3, 3) {
                    return Err(format!("{topic}: {partition:?}"));
                }
                for broker in partition.replicas {
                    let [replicas, leaders] = counts.entry(broker.get()).or_default();
                    *replicas += 1;
                    *leaders += usize::from(broker == partition.leader);
                }
            }
        }
        let is_even = |kind: usize| {
            let numbers = || counts.values().map(move |it| it[kind]);
            numbers().max() <= numbers().min().map(|fewest| fewest + 1)
        };
        let is_balanced = counts.keys().eq(brokers) && is_even(0) && is_even(1);
        is_balanced.then_some(()).ok_or(format!("replicas and leaders: {counts:?}"))
    })
    .await;
    say(&format!("balanced on the brokers {brokers:?}"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs kcat"]
async fn cluster_grows_drains_and_heals_under_load() {
    let _turn = Turn::take();
    let kept = tempfile::tempdir().unwrap().keep();
    let folder = kept.as_path();
    say(&format!("after a failure, the logs stay in {}", folder.display()));
    let mut first = start(folder, 1, None);
    let client = Client::builder().bootstrap(&first.address).client_name("test").build().unwrap();
    let admin = client.admin();
    create_topics(&client, &TOPICS).await;
    first.run(&["topic", "create", KAFKA_TOPIC, "-p", "4"]).good();
    let load = start_load(&client, &TOPICS).await;
    let readers = Readers::start(&client, load.journal());
    let produce = ["-P", "-K", ",", "-X", "enable.idempotence=true"];
    let mut producer = kcat(&first, &produce, &folder.join("producer.log"));
    let consume = ["-C", "-u", "-q", "-o", "beginning", "-f", "%k,%s\n"];
    let mut consumer = kcat(&first, &consume, &folder.join("consumer.log"));
    let feed = Feed::start(producer.child.stdin.take().unwrap());
    let lines = Lines::read(consumer.child.stdout.take().unwrap());
    load.goes_on().await;
    until("kcat reads its lines", || lines.reach(1)).await;
    until_async("the group exists", async || admin.describe_topic(OFFSETS_TOPIC).await).await;

    let mut others: Vec<_> = (2..=5).map(|number| start(folder, number, Some(&first))).collect();
    until_balanced(&admin, &[1, 2, 3, 4, 5]).await;

    others[0].run(&["cluster", "drain", "1", "--timeout", "1m"]).good();
    others[0].run(&["cluster", "remove", "1", "--timeout", "1m"]).good();
    assert_eq!(first.stop_after_signal(), 0, "{}", first.log());
    until_balanced(&admin, &[2, 3, 4, 5]).await;

    others[0].run(&["cluster", "set", "heal_after_ms=2s", "--timeout", "1m"]).good();
    others[1].kill();
    until_balanced(&admin, &[2, 4, 5]).await;
    load.goes_on().await;

    let fed = feed.stop();
    producer.end();
    until("kcat reads all lines", || lines.reach(fed)).await;
    drop(consumer);
    assert_eq!(lines.finish(), (fed, Vec::new()));
    let sent = load.finish().await.journal;
    readers.finish().await;
    check(&client, &sent).await;
    drop(others);
    std::fs::remove_dir_all(folder).unwrap();
}
