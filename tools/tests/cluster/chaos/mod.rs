//! Faults of every kind hit three brokers while producers, consumers, a group, transactional copiers and the workers of a
//! queue run. All that the clients see goes into a history, which `thalweg_test::history` judges at the end. Most
//! topics are tiered, and their store has faults of its own.
//!
//! `SEED` chooses the faults, their order, their length and the brokers. The run ends after `MINUTES`, or after `N` faults;
//! without either, after one fault of each kind. The first fault of each kind hits the controller, because a run in which one
//! never does fails as vacuous.
//!
//! No partition may be without writes for more than 15 s (`GAP_SECONDS`) while two brokers are healthy. To show that, the first
//! fault of each kind, and half of the later ones, last until all partitions are written to in spite of it.

mod bits;
pub mod copiers;
mod disks;
mod faults;
mod guest;
mod member;
mod progress;
pub mod readers;
mod store;
mod tally;
pub mod verdict;
mod workers;
pub mod writers;

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use thalweg_client::{Client, NewTopic};
use thalweg_harness::{number, say};
use thalweg_test::history::{Journal, TopicPartition};
use tokio::time::Instant;

use crate::brokers::{BROKERS, Cluster, lead};
use crate::tiering::bucket::Bucket;
use copiers::Copiers;
use disks::Disks;
use faults::{Chaos, Plan, Target};
use readers::Readers;
use store::Store;
use tally::Tally;
use verdict::Verdict;
use workers::Workers;
use writers::Writers;

/// A topic that is acknowledged when it is synced on disk, and one that is acknowledged when it is in memory.
pub const TOPICS: [&str; 2] = ["synced", "replicated"];

/// The output of the copiers.
pub const COPIES: &str = "copies";

pub const ALL_TOPICS: [&str; 3] = [TOPICS[0], TOPICS[1], COPIES];

const PARTITIONS: i32 = 3;

/// The partitions of the writers.
fn partitions() -> impl Iterator<Item = TopicPartition> {
    partitions_of(&TOPICS)
}

fn partitions_of(topics: &'static [&'static str]) -> impl Iterator<Item = TopicPartition> {
    let of_topic =
        |topic| (0..PARTITIONS).map(move |partition| TopicPartition { topic, partition });
    topics.iter().copied().flat_map(of_topic)
}

pub async fn create_topics(client: &Client) {
    for topic in TOPICS {
        let new = NewTopic::new(topic).partitions(PARTITIONS).config("durability", topic);
        // Small, so that segments are rolled during faults.
        client.admin().create_topic(new.config("segment.bytes", "1MiB")).await.unwrap();
    }
}

/// Injects faults until the time is over, and at least one of each kind.
async fn run(chaos: &mut Chaos<'_>, journal: &Journal, random: &mut Rng) -> Tally {
    let started = Instant::now();
    let length = number("MINUTES").map(|minutes| Duration::from_secs(60 * minutes));
    let count = number("N").unwrap_or(0);
    let (mut tally, mut next) = (Tally::new(&chaos.faults()), Vec::new());
    while tally.lacks_any()
        || tally.total() < count
        || length.is_some_and(|length| started.elapsed() < length)
    {
        if next.is_empty() {
            next = chaos.faults();
            random.shuffle(&mut next);
        }
        let fault = next.pop().unwrap();
        let targets = [Target::Controller, Target::Leader, Target::Any];
        let target = if tally.lacks(fault) { targets[0] } else { targets[random.usize(..3)] };
        // With any broker as the target, the others may not have recovered from the fault before.
        let must_be_overcome = tally.lacks(fault) || (target != Target::Any && random.u8(..4) > 0);
        let (hit, gap) = chaos.fail(Plan { fault, target, must_be_overcome }, random).await;
        tally.add(fault, hit, gap);
        journal.check_troubles();
    }
    tally
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn clients_see_no_anomaly() {
    let seed = number("SEED").unwrap_or(1);
    let mut random = Rng::with_seed(seed);
    let disks = Disks::create();
    // Each broker fails again and again, and is soon in quarantine for 30 times this time.
    let settings = ["storage.free_bytes_min=4MiB", "quarantine_ms=100", "initial_balance=on"];
    let bucket = Arc::new(Bucket::start());
    let settings = bucket.settings(&[&settings[..], &store::SETTINGS].concat());
    let folders = disks.as_ref().map(Disks::folders);
    let mut cluster = Cluster::start_with_shims(folders.as_deref(), &settings);
    say(&format!("seed {seed}; logs of the brokers: {}", cluster.folder().display()));
    let client = cluster.client();
    create_topics(&client).await;
    let journal = Journal::start(&ALL_TOPICS);
    let verdict = Verdict::new(&journal, cluster.folder().join("history.txt"));
    let writers = Writers::start(&client, &journal).await;
    let readers = Readers::start(&client, &journal, random.fork()).await;
    let copiers = Copiers::start(&client, &journal).await;
    // A generator of its own, so that a seed keeps its faults.
    let workers = Workers::start(&client, Rng::with_seed(seed)).await;
    let tiered = TOPICS[usize::from(seed.is_multiple_of(2))];
    let store =
        Store::start(Arc::clone(&bucket), (&client, &journal), tiered, Rng::with_seed(seed)).await;
    writers.go_on().await;

    let mut chaos = Chaos::new(&mut cluster, disks.as_ref(), &writers, &journal);
    let tally = run(&mut chaos, &journal, &mut random).await;

    let store_table = store.finish(&client).await;
    chaos.until_healthy(None).await;
    let sent = writers.finish().await;
    readers.finish(&client).await;
    copiers.finish(&client).await;
    workers.finish(&client).await;
    for place in 0..BROKERS {
        // Consumers read from leaders, so this compares the copies of all brokers.
        lead(&client.admin(), &ALL_TOPICS, place).await;
        readers::read_everything(&client, &journal).await;
    }
    journal.check_troubles();
    cluster.stop();
    say(&format!("{}\n{store_table}{sent}", tally.table()));
    assert_eq!(verdict.anomalies(), 0, "anomalies with SEED={seed}");
    tally.check();
}
