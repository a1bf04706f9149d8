//! Faults of every kind hit three brokers while producers, consumers, a group, transactional
//! copiers and the workers of a queue run. All that the clients see goes into a history, which
//! `thalweg_test::history` judges at the end. Most topics are tiered, and their store has faults of
//! its own.
//!
//! With `ALL=1`, the cluster requires TLS, logins and rights, and also has the work of `combined`.
//!
//! `SEED` chooses the faults, their order, their length and the brokers. The run ends after
//! `MINUTES`, or after `N` faults; without either, after one fault of each kind. It goes on until
//! every feature has made progress. The first fault of each kind hits the controller, because a run
//! in which one never does fails as vacuous.
//!
//! No partition may be without writes for more than 15 s (`GAP_SECONDS`) while two brokers are
//! healthy. To show that, the first fault of each kind, and half of the later ones, last until all
//! partitions are written to in spite of it.
//!
//! # The parts that `ALL=1` adds
//!
//! - A compacted topic: Five producers overwrite and delete keys. Each broker has the last record
//!   of every key, and no deleted key.
//! - Rival schemas: Three clients register incompatible schemas in the same subject, each at
//!   another broker. On each broker, no confirmed schema is lost, no id is given twice, and no
//!   subject has two rivals.
//! - Mirrors: `thalweg migrate` copies two topics from another broker. One mirror is tiered; the
//!   other is compacted, and has transactions. A queue works through both. The queue gets every
//!   record of the tiered mirror, and no aborted record. `migrate verify` passes with each broker
//!   as the leader. `migrate promote` loses no record and no offset.
//! - Backups: `thalweg backup create` updates one backup, with a pause of 5 s. A run may fail, but
//!   never reports lost or damaged records. The last good run is restored without the store. It has
//!   all records and transactions that were committed before it began, the last record of every
//!   key, the offsets of groups and queues, the schemas of its records, and the users with their
//!   rights.
//! - Erasures: The records of one person after the other are written and erased. No broker has a
//!   file with an erased person, and each has all other records unchanged.
//! - Kafka's protocol: A producer with `acks=1` loses no acknowledged record. A group that begins
//!   at the end skips no record through its restarts, and gets none from before its first start.
//! - Visitors: A user with a denial writes and reads, and a client without a login reads. Every
//!   attempt fails. The application is never refused.
//!
//! A proxy cannot see an acknowledgement inside TLS. So two of the four producers connect to the
//! proxies without TLS, and the proxies add it. All other clients and the brokers have TLS from end
//! to end.

mod backups;
mod bits;
mod combined;
pub mod copiers;
mod disks;
mod erasures;
mod faults;
mod features;
mod guest;
mod kafka;
mod member;
mod mirrors;
pub mod readers;
mod schemas;
mod store;
mod tally;
mod users;
pub mod verdict;
mod visitors;
mod workers;
pub mod writers;

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use thalweg_client::{Client, NewTopic};
use thalweg_harness::{number, say};
use thalweg_test::history::{Journal, TopicPartition};
use tokio::time::Instant;

use super::brokers::{BROKERS, Cluster, lead};
use super::keys::Keys;
use super::source::COUNTED;
use super::tiering::bucket::Bucket;
use crate::load::Load;
use combined::Combined;
use copiers::Copiers;
use disks::Disks;
use faults::{Chaos, FaultTarget, PlannedFault};
use features::{FeatureCounts, Features};
use readers::Readers;
use store::Store;
use tally::FaultCounts;
use users::Users;
use verdict::HistoryJudge;
use workers::{JOBS, Workers};

/// A topic that is acknowledged when it is synced on disk, and one that is acknowledged when it is
/// in memory.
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
async fn run(
    chaos: &mut Chaos<'_>,
    journal: &Journal,
    counts: impl Fn() -> FeatureCounts,
    random: &mut Rng,
) -> (FaultCounts, Features) {
    let started = Instant::now();
    let length = number("MINUTES").map(|minutes| Duration::from_secs(60 * minutes));
    let count = number("N").unwrap_or(0);
    let mut tally = FaultCounts::new(&chaos.faults());
    let mut next = Vec::new();
    let mut features = Features::new(&counts());
    while tally.lacks_any()
        || features.lacks_any()
        || tally.total() < count
        || length.is_some_and(|length| started.elapsed() < length)
    {
        if next.is_empty() {
            next = chaos.faults();
            random.shuffle(&mut next);
        }
        let fault = next.pop().unwrap();
        let targets = [FaultTarget::Controller, FaultTarget::Leader, FaultTarget::Any];
        let target = if tally.lacks(fault) { targets[0] } else { targets[random.usize(..3)] };
        // With any broker as the target, the others may not have recovered from the fault before.
        let must_be_overcome =
            tally.lacks(fault) || (target != FaultTarget::Any && random.u8(..4) > 0);
        let (hit, gap) = chaos.fail(PlannedFault { fault, target, must_be_overcome }, random).await;
        tally.add(fault, hit, gap);
        journal.check_problems();
        features.update(&counts());
    }
    (tally, features)
}

/// With keys, the cluster is secured.
fn start_cluster(disks: Option<&Disks>, bucket: &Bucket, keys: Option<Keys>) -> Cluster {
    // Each broker fails again and again, and is soon in quarantine for 30 times this time.
    let mut settings = vec!["quarantine_ms=100", "initial_balance=on"];
    settings.extend(["storage.free_bytes_min=4MiB", "storage.compaction_check_interval_ms=2s"]);
    // Enough for every broker to be a coordinator, and few enough for quick drains.
    settings.extend(keys.is_some().then_some("groups.offsets_partitions=6"));
    let secured: Vec<_> = keys.iter().flat_map(Keys::settings).collect();
    settings.extend(store::SETTINGS.into_iter().chain(secured.iter().map(String::as_str)));
    settings.extend(keys.is_some().then_some(store::MEMORY_FOR_BACKUPS));
    let folders = disks.map(Disks::folders);
    let mut cluster = Cluster::start_with_shims(folders.as_deref(), &bucket.settings(&settings));
    if let Some(keys) = keys {
        cluster.log_in(keys);
    }
    cluster
}

/// All clients of a run.
struct Clients {
    /// The application's user in a secured cluster.
    client: Client,
    writers: Load,
    readers: Readers,
    copiers: Copiers,
    workers: Workers,
    combined: Option<Combined>,
    store: Store,
}

impl Clients {
    async fn start(cluster: &Cluster, bucket: Arc<Bucket>, journal: &Journal, seed: u64) -> Self {
        let admin = cluster.client();
        let addresses = cluster.addresses();
        let users = if cluster.keys().is_some() { Some(Users::add(cluster).await) } else { None };
        let (client, visible, pause) = match &users {
            Some(users) => {
                let client = users.application(&addresses).build().unwrap();
                // A quarter of the rate leaves time for TLS and for the other features.
                (client, users.application_without_tls(&addresses), 4 * writers::PAUSE)
            }
            None => (admin.clone(), admin.clone(), writers::PAUSE),
        };
        create_topics(&client).await;
        // Generators of their own, so that a seed keeps its faults.
        let random = || Rng::with_seed(seed);
        let writers = writers::start([&client, &visible], pause, journal).await;
        let readers = Readers::start(&client, journal, random()).await;
        let copiers = Copiers::start(&client, journal).await;
        let workers = Workers::start(&client, random()).await;
        let (combined, others) = match users {
            Some(users) => {
                (Some(Combined::start(cluster, users, &client, journal).await), vec![JOBS, COUNTED])
            }
            None => (None, vec![JOBS]),
        };
        let tiered = (TOPICS[usize::from(seed.is_multiple_of(2))], others);
        let store = Store::start(bucket, (&admin, journal), tiered, random()).await;
        writers.catches_up().await;
        Self { client, writers, readers, copiers, workers, combined, store }
    }

    fn counts(&self) -> FeatureCounts {
        let mut counts = vec![
            ("records acknowledged", self.writers.acknowledged()),
            ("transactions committed", self.copiers.committed()),
            ("jobs delivered and decoded", self.workers.delivered()),
            ("reads of remote records", self.store.remote_reads()),
        ];
        counts.extend(self.combined.iter().flat_map(Combined::counts));
        counts
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn clients_see_no_anomaly() {
    let seed = number("SEED").unwrap_or(1);
    let keys = (number("ALL") > Some(0)).then(|| Keys::init(&[]));
    let disks = Disks::create();
    let bucket = Arc::new(Bucket::start());
    let mut cluster = start_cluster(disks.as_ref(), &bucket, keys);
    say(&format!("seed {seed}; logs of the brokers: {}", cluster.folder().display()));
    let admin = cluster.client();
    let journal = Journal::start(&ALL_TOPICS);
    let verdict = HistoryJudge::new(&journal, cluster.folder().join("history.txt"));
    let mut clients = Box::pin(Clients::start(&cluster, Arc::clone(&bucket), &journal, seed)).await;

    let mut chaos = Chaos::new(&mut cluster, disks.as_ref(), &clients.writers, &journal);
    let mut random = Rng::with_seed(seed);
    let (tally, features) = run(&mut chaos, &journal, || clients.counts(), &mut random).await;
    let moved = chaos.moved;
    say(&format!("{}\n{}", tally.table(), features.table()));
    say(&format!("{moved} replicas have moved to a fourth broker, and back"));

    clients.combined.iter().for_each(Combined::stop_backups);
    say(&clients.store.end_faults().await);
    chaos.until_healthy(None).await;
    say(&clients.writers.finish().await.counts.to_string());
    clients.readers.finish(&clients.client).await;
    clients.copiers.finish(&clients.client).await;
    clients.workers.finish(&clients.client).await;
    if let Some(combined) = clients.combined {
        Box::pin(combined.finish(&cluster)).await;
    }
    clients.store.verify(&admin).await;
    for place in 0..BROKERS {
        // Consumers read from leaders, so this compares the copies of all brokers.
        lead(&admin.admin(), &ALL_TOPICS, place).await;
        readers::read_everything(&clients.client, &journal).await;
    }
    journal.check_problems();
    cluster.stop();
    assert_eq!(verdict.anomalies(), 0, "anomalies with SEED={seed}");
    tally.check();
}
