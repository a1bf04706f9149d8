//! A steady load on three topics: for each topic and codec, an idempotent producer that numbers its
//! records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thalweg_client::{Client, Compression, ConsumedRecord, NewTopic, Producer, Receipt, Record};
use thalweg_harness::{DEADLINE, until};
use thalweg_test::history::{Journal, RecordId, Sending};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{interval, timeout};

/// A topic that is acknowledged when it is synced on disk, one that is acknowledged when it is in
/// memory, and a compacted one.
pub const TOPICS: [&str; 3] = ["synced", "replicated", COMPACTED];

pub const COMPACTED: &str = "compacted";

pub const PARTITIONS: i32 = 3;

pub const CODECS: [Compression; 5] = [
    Compression::None,
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];

/// The number of records that a producer sends at a time, and the interval. All producers together
/// send 1,500 records per second.
const RECORDS: u32 = 5;
const PAUSE: Duration = Duration::from_millis(50);

/// The number of keys of each producer, and the number of records after which one of them is
/// deleted.
const KEYS: u32 = 20;
const DELETES: u32 = 7;

/// Small, so that segments are rolled during faults and compaction has enough to do.
const SEGMENT: &str = "64KiB";
const BATCH_BYTES: usize = 16 * 1024;

/// Maximum number of records without an acknowledgement.
const IN_FLIGHT_MAX: usize = 100_000;

pub fn key(id: RecordId) -> String {
    format!("{}-{}", id.producer, id.number % KEYS)
}

/// `None` for a tombstone, which deletes the key.
pub fn value(id: RecordId) -> Option<String> {
    (!id.number.is_multiple_of(DELETES)).then(|| id.value(20..600))
}

/// The id is in a header, because a tombstone has no value.
fn identify(record: &ConsumedRecord) -> RecordId {
    let id = RecordId::of(record.headers.last("id").flatten());
    let is_whole = record.key.as_deref() == Some(key(id).as_bytes())
        && record.value.as_deref() == value(id).as_ref().map(String::as_bytes);
    if is_whole { id } else { RecordId::UNKNOWN }
}

pub async fn create_topics(client: &Client, topics: &[&str]) {
    for topic in topics {
        let new = NewTopic::new(*topic).partitions(PARTITIONS);
        let new = new.config("segment.bytes", SEGMENT).config("max.message.bytes", SEGMENT);
        let new = match *topic {
            COMPACTED => new
                .config("cleanup.policy", "compact")
                .config("min.cleanable.dirty.ratio", "0.1")
                .config("delete.retention.ms", "1000"),
            durability => new.config("durability", durability),
        };
        client.admin().create_topic(new).await.unwrap();
    }
}

/// The number of acknowledged records by topic and partition.
type Progress = Arc<BTreeMap<(&'static str, i32), AtomicU64>>;

pub struct Load {
    stop: watch::Sender<bool>,
    progress: Progress,
    tasks: JoinSet<()>,
    pub journal: Journal,
}

impl Load {
    pub async fn start(client: &Client, topics: &[&'static str]) -> Self {
        Self::start_with_pause(client, topics, PAUSE).await
    }

    pub async fn start_with_pause(
        client: &Client,
        topics: &[&'static str],
        pause: Duration,
    ) -> Self {
        let partitions =
            topics.iter().flat_map(|topic| (0..PARTITIONS).map(move |it| (*topic, it)));
        let progress: Progress = Arc::new(partitions.map(|at| (at, AtomicU64::new(0))).collect());
        let stop = watch::Sender::new(false);
        let mut tasks = JoinSet::new();
        let journal = Journal::start(topics).identify_with(identify);
        for topic in topics.iter().copied() {
            for (codec, compression) in (0..).zip(CODECS) {
                let builder = client.producer().compression(compression).batch_bytes(BATCH_BYTES);
                let producer = builder.build().await.unwrap();
                let (receipts, waiting) = mpsc::channel(IN_FLIGHT_MAX);
                let stop = stop.subscribe();
                let journal = journal.clone();
                tasks.spawn(publish(producer, topic, codec, pause, stop, journal, receipts));
                tasks.spawn(collect(waiting, topic, Arc::clone(&progress)));
            }
        }
        Self { stop, progress, tasks, journal }
    }

    pub fn acknowledged(&self) -> u64 {
        self.progress.values().map(|count| count.load(Ordering::Relaxed)).sum()
    }

    /// Waits until every partition has acknowledged another record.
    pub async fn goes_on(&self) {
        let count = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let before: Vec<u64> = self.progress.values().map(count).collect();
        until("every partition is written to", || {
            let more = |(now, before): (&AtomicU64, &u64)| count(now) > *before;
            self.progress.values().zip(&before).all(more).then_some(())
        })
        .await;
    }

    /// Stops the producers, and waits until every sent record is acknowledged.
    pub async fn finish(mut self) -> Journal {
        self.stop.send_replace(true);
        while let Some(ended) = timeout(DEADLINE, self.tasks.join_next()).await.unwrap() {
            ended.unwrap();
        }
        self.journal
    }
}

async fn publish(
    producer: Producer,
    topic: &'static str,
    codec: u32,
    pause: Duration,
    stop: watch::Receiver<bool>,
    journal: Journal,
    receipts: mpsc::Sender<(Sending, Receipt)>,
) {
    let mut ticks = interval(pause);
    let mut number = 0;
    while !*stop.borrow() {
        ticks.tick().await;
        for _ in 0..RECORDS {
            let id = RecordId { producer: codec, number };
            let name = id.value(0..1);
            let key = key(id);
            let value = value(id);
            let record = Record::to(topic).key(&key).header("id", &name);
            let record = match &value {
                Some(value) => record.value(value),
                None => record,
            };
            let sending = journal.send(topic, None, id);
            receipts.send((sending, producer.send(record).await.unwrap())).await.unwrap();
            number += 1;
        }
    }
    producer.close().await.unwrap();
}

async fn collect(
    mut waiting: mpsc::Receiver<(Sending, Receipt)>,
    topic: &'static str,
    progress: Progress,
) {
    while let Some((sending, receipt)) = waiting.recv().await {
        let id = sending.record();
        let at = receipt.await.unwrap_or_else(|error| panic!("{topic} {id}: {error}"));
        progress[&(topic, at.partition.get())].fetch_add(1, Ordering::Relaxed);
        sending.acknowledge(at);
    }
}
