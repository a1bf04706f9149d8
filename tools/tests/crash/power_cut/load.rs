//! The load during a power cut: one producer for each codec, and a consumer that follows them.

use std::sync::Arc;

use thalweg_client::{Client, Compression, ConsumedRecord, NewTopic, Record, StartAt};
use thalweg_test::history::RecordId;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use super::progress::Progress;

/// A topic that acknowledges records after they are synced. It must not lose any of them.
pub const SYNCED: &str = "synced";

/// A topic that acknowledges records before they are synced. A power cut must lose some of them;
/// otherwise the power was not really cut.
pub const REPLICATED: &str = "replicated";

/// The partitions of the replicated topic, and in most tests of the synced topic.
pub const PARTITIONS: i32 = 3;

/// Small segments, so that some cuts happen while a segment is rolled.
const SEGMENT_BYTES: &str = "2097152";

/// The buffer of each producer, which limits its records in flight.
const MEMORY_BYTES: usize = 256 * 1024;

/// The replicated topic gets at most this many records for each one that the synced topic has
/// acknowledged.
const UNSYNCED_SHARE: usize = 2;

/// The number of keys per producer.
const KEYS: u32 = 1000;

const CODECS: [Compression; 5] = [
    Compression::None,
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];

fn key(id: RecordId) -> String {
    format!("{}-{}", id.producer, id.number % KEYS)
}

/// The partition of the record's key. The history needs it even if the record is never
/// acknowledged.
fn partition(id: RecordId, partitions: i32) -> i32 {
    (id.producer * 199 + id.number % KEYS).cast_signed() % partitions
}

/// The id of a record, if its key and value are exactly those of the test.
pub fn identify(record: &ConsumedRecord) -> RecordId {
    let id = RecordId::of(record.value.as_deref());
    if record.key.as_deref() == Some(key(id).as_bytes()) { id } else { RecordId::UNKNOWN }
}

pub async fn create_topics(client: &Client, synced_partitions: i32) {
    for (topic, partitions) in [(SYNCED, synced_partitions), (REPLICATED, PARTITIONS)] {
        let new = NewTopic::new(topic).partitions(partitions);
        let new = new.config("segment.bytes", SEGMENT_BYTES).config("durability", topic);
        client.admin().create_topic(new).await.unwrap();
    }
}

/// The producers and the consumer. They run until `stop`.
pub struct Load {
    tasks: JoinSet<()>,
    stop: watch::Sender<bool>,
}

impl Load {
    pub fn start(client: &Client, progress: &Arc<Progress>, synced_partitions: i32) -> Self {
        let stop = watch::Sender::new(false);
        let mut tasks = JoinSet::new();
        let topics = CODECS.map(|codec| (SYNCED, synced_partitions, codec)).into_iter();
        let topics = topics.chain([(REPLICATED, PARTITIONS, Compression::None)]);
        for (number, (topic, partitions, codec)) in (0..).zip(topics) {
            let publisher = Publisher { client: client.clone(), topic, partitions, number, codec };
            tasks.spawn(publisher.run(progress.clone(), stop.subscribe()));
        }
        tasks.spawn(follow(client.clone(), progress.clone(), stop.subscribe()));
        Self { tasks, stop }
    }

    /// Stops all tasks. The history then contains everything acknowledged so far.
    pub async fn stop(mut self) {
        self.stop.send_replace(true);
        while let Some(ended) = self.tasks.join_next().await {
            ended.unwrap();
        }
    }
}

struct Publisher {
    client: Client,
    topic: &'static str,
    partitions: i32,
    number: u32,
    codec: Compression,
}

impl Publisher {
    async fn run(self, progress: Arc<Progress>, mut stop: watch::Receiver<bool>) {
        let builder = self.client.producer().compression(self.codec);
        let builder = builder.batch_bytes(64 * 1024).memory_bytes_max(MEMORY_BYTES);
        let producer = builder.build().await.unwrap();
        let (receipts, mut waiting) = mpsc::unbounded_channel();
        let topic = self.topic;
        let known = progress.clone();
        let acknowledged = tokio::spawn(async move {
            while let Some((sending, bytes, receipt)) = waiting.recv().await {
                let receipt: thalweg_client::Receipt = receipt;
                // An error means that the record was in flight when the power was cut.
                if let Ok(at) = receipt.await {
                    known.acknowledged(topic == SYNCED, bytes, sending, at);
                }
            }
        });
        for number in 0.. {
            let id = RecordId { producer: self.number, number };
            let key = key(id);
            let value = id.value(100..1500);
            progress.sending(topic == SYNCED, value.len());
            let partition = partition(id, self.partitions);
            let sending = progress.journal.send(topic, Some(partition), id);
            let record = Record::to(topic).partition(partition).key(&key).value(&value);
            let send = async {
                if topic == REPLICATED {
                    // Without this limit, the replicated topic would fill the disk before the
                    // synced topic has enough records.
                    progress.reaches(number as usize / UNSYNCED_SHARE).await;
                }
                producer.send(record).await
            };
            tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => break,
                sent = send => match sent {
                    Ok(receipt) => receipts.send((sending, value.len(), receipt)).unwrap(),
                    Err(_) => break,
                },
            }
        }
        // Dropping the producer abandons the records in flight and ends their receipts.
        drop((producer, receipts));
        acknowledged.await.unwrap();
    }
}

/// Consumes records while they are written.
async fn follow(client: Client, progress: Arc<Progress>, mut stop: watch::Receiver<bool>) {
    let mut consumer = client.consumer().topic(SYNCED, StartAt::Earliest).build().await.unwrap();
    let reader = progress.journal.reader(None);
    loop {
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => break,
            record = consumer.next() => match record {
                Some(Ok(record)) => progress.seen(reader, &record),
                _ => break,
            },
        }
    }
}
