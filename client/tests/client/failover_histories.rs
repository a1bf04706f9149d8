//! Proves that every record arrives once and in order per partition while leaders are killed or
//! paused, responses are lost, and metadata and leader hints are outdated or wrong.
//!
//! How: seeded histories against three fake brokers (`N` sets their number, `SEED` the first seed),
//! with a producer and a consumer that have default options. A run in which a planned fault never
//! occurred fails as vacuous.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thalweg_client::{Client, Consumer, Producer, Receipt, Record, StartAt};

use crate::support::{FakeCluster, Faults, ProduceFault};

const BROKERS: usize = 3;
const MS: Duration = Duration::from_millis(1);

/// The records of one history, spread over its duration.
const RECORDS: usize = 240;

/// The number of consecutive faults in one history.
const FAULTS: usize = 3;

type Counts = BTreeMap<&'static str, usize>;

struct History {
    random: fastrand::Rng,
    cluster: FakeCluster,
    partitions: usize,
    counts: Counts,
}

impl History {
    async fn start(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let partitions = random.usize(1..5);
        let cluster = FakeCluster::start(BROKERS).await;
        cluster.create("events", partitions);
        let chances = [(ProduceFault::CutAfter, 0.02), (ProduceFault::CutBefore, 0.01)];
        cluster.state().faults = Faults::random(seed, &chances, 6);
        if random.bool() {
            cluster.state().membership.wrong_hints = Some(fastrand::Rng::with_seed(seed));
        }
        Self { random, cluster, partitions, counts: Counts::new() }
    }

    fn note(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    async fn pass(&mut self, ms: std::ops::Range<u32>) {
        tokio::time::sleep(self.random.u32(ms) * MS).await;
    }

    /// Disturbs one broker after another and restores it.
    async fn cause_faults(&mut self) {
        for _ in 0..FAULTS {
            self.pass(0..100).await;
            let broker = self.random.usize(..BROKERS);
            let behind = (broker + 1 + self.random.usize(..BROKERS - 1)) % BROKERS;
            let is_behind = self.random.bool();
            if is_behind {
                self.cluster.state().freeze(behind);
            }
            let leads = self.cluster.state().topics["events"]
                .partitions
                .iter()
                .any(|log| log.leader == broker);
            if self.random.bool() {
                self.cluster.kill(broker);
                self.note(if leads { "leader killed" } else { "other broker killed" });
                self.pass(0..150).await;
                self.cluster.state().fence(broker);
                self.pass(0..300).await;
                self.cluster.restart(broker).await;
            } else {
                self.cluster.pause(broker);
                self.note(if leads { "leader silent" } else { "other broker silent" });
                self.pass(0..900).await;
                self.cluster.state().fence(broker);
                self.pass(0..1500).await;
                self.cluster.resume(broker);
            }
            self.cluster.state().membership.fenced.remove(&broker);
            if is_behind {
                self.pass(0..100).await;
                self.cluster.state().unfreeze(behind);
            }
        }
    }

    /// Publishes records whose values contain their order in the partition.
    async fn publish(producer: &Producer, partitions: usize, seed: u64) -> Vec<Receipt> {
        let mut random = fastrand::Rng::with_seed(seed + 1);
        let mut receipts = Vec::new();
        for number in 0..RECORDS {
            let partition = i32::try_from(number % partitions).unwrap();
            let value = format!("{number:04}");
            let record = Record::to("events").partition(partition).value(&value);
            receipts.push(producer.send(record).await.unwrap());
            if random.bool() {
                tokio::time::sleep(random.u32(..40) * MS).await;
            }
        }
        receipts
    }

    /// Reads all records; returns their values by partition.
    async fn read(mut consumer: Consumer, partitions: usize) -> Vec<Vec<usize>> {
        let mut read = vec![Vec::new(); partitions];
        for _ in 0..RECORDS {
            let record = consumer.next().await.unwrap().unwrap();
            let number = std::str::from_utf8(record.value.as_ref().unwrap()).unwrap().parse();
            read[usize::try_from(record.partition.get()).unwrap()].push(number.unwrap());
        }
        read
    }

    async fn run(mut self, seed: u64) -> Counts {
        let addresses = (0..BROKERS).map(|broker| self.cluster.address(broker));
        let addresses: Vec<_> = addresses.collect();
        // Timeouts are longer than the history, so that a call that depends on one fails the test.
        let client =
            Client::builder().bootstrap(addresses).request_timeout(Duration::from_mins(10));
        let client = client.connect_timeout(Duration::from_mins(10)).build().unwrap();
        let producer = client.producer().batch_bytes(1024).build().await.unwrap();
        let consumer = client.consumer().topic("events", StartAt::Earliest);
        let consumer = consumer.build().await.unwrap();
        let partitions = self.partitions;
        let cluster = self.cluster.clone();
        let all = async {
            let published = Self::publish(&producer, partitions, seed);
            let reading = Self::read(consumer, partitions);
            tokio::join!(published, reading, self.cause_faults())
        };
        let all = tokio::time::timeout(Duration::from_secs(100), all).await;
        let (receipts, read, ()) =
            all.unwrap_or_else(|_| panic!("SEED={seed}: not finished in time"));
        for receipt in receipts {
            receipt.await.unwrap_or_else(|error| panic!("SEED={seed}: {error}"));
        }
        for (partition, read) in read.iter().enumerate() {
            let sent: Vec<_> = (0..RECORDS).filter(|it| it % partitions == partition).collect();
            let stored = cluster.values("events", partition);
            let stored = stored.iter().map(|it| std::str::from_utf8(it).unwrap().parse().unwrap());
            assert_eq!(stored.collect::<Vec<usize>>(), sent, "SEED={seed}: stored in {partition}");
            assert_eq!(*read, sent, "SEED={seed}: read from {partition}");
        }
        let state = cluster.state();
        let logs = &state.topics["events"].partitions;
        let mut counts = self.counts;
        counts.insert("answer lost", state.faults.happened.values().sum());
        counts.insert("outdated metadata", state.membership.stale_answers);
        counts.insert("wrong hint", state.membership.wrong_hints_given);
        counts.insert("repeated batch", logs.iter().map(|log| log.duplicates).sum());
        counts
    }
}

#[test]
#[ignore = "slow: tries many cases"]
fn records_arrive_once_and_in_order_despite_faults() {
    let first = thalweg_harness::number("SEED").unwrap_or(0);
    let count = thalweg_harness::number("N").unwrap_or(48);
    let next = AtomicU64::new(first);
    let happened = Mutex::new(Counts::new());
    // Histories mostly wait, so run many at a time.
    std::thread::scope(|scope| {
        for _ in 0..count.min(16) {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first + count {
                        return;
                    }
                    let runtime =
                        tokio::runtime::Builder::new_current_thread().enable_all().build();
                    let counts = runtime
                        .unwrap()
                        .block_on(async { History::start(seed).await.run(seed).await });
                    let mut happened = happened.lock().unwrap();
                    for (what, count) in counts {
                        *happened.entry(what).or_default() += count;
                    }
                }
            });
        }
    });
    let happened = happened.lock().unwrap();
    println!("{count} histories: {happened:?}");
    let planned = [
        "leader killed",
        "leader silent",
        "answer lost",
        "outdated metadata",
        "wrong hint",
        "repeated batch",
    ];
    for what in planned.iter().filter(|_| count >= 48) {
        assert!(
            happened.get(what).is_some_and(|count| *count > 5),
            "vacuous: {what}, {happened:?}"
        );
    }
}
