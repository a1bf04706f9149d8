//! A producer and a consumer that count their records.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use thalweg_client::{Client, NewTopic, Record, StartAt};
use thalweg_harness::DEADLINE;
use tokio::task::JoinHandle;

const VALUE_BYTES: usize = 200;
/// Records that are sent before the producer waits for their receipts.
const ROUND: u64 = 50;

/// Acknowledged records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Done {
    pub records: u64,
    pub value_bytes: u64,
}

pub struct Load {
    stop: Arc<AtomicBool>,
    writing: JoinHandle<u64>,
    reading: JoinHandle<()>,
}

pub async fn create(client: &Client, topic: &str) {
    client.admin().create_topic(NewTopic::new(topic).partitions(3)).await.unwrap();
}

impl Load {
    /// Writes to `topic` until `finish`, and reads each record once.
    pub async fn start(client: &Client, topic: &'static str) -> Self {
        let stop = Arc::default();
        let acknowledged = Arc::default();
        let producer = client.producer().build().await.unwrap();
        let consumer = client.consumer().topic(topic, StartAt::Earliest).build();
        let mut consumer = consumer.await.unwrap();
        let stopped = Arc::<AtomicBool>::clone(&stop);
        let count = Arc::<AtomicU64>::clone(&acknowledged);
        let writing = tokio::spawn(async move {
            let value = "v".repeat(VALUE_BYTES);
            while !stopped.load(Ordering::Acquire) {
                let mut receipts = Vec::new();
                for _ in 0..ROUND {
                    let record = Record::to(topic).value(&value);
                    receipts.push(producer.send(record).await.unwrap());
                }
                for receipt in receipts {
                    receipt.await.unwrap();
                    count.fetch_add(1, Ordering::AcqRel);
                }
            }
            producer.close().await.unwrap();
            count.load(Ordering::Acquire)
        });
        let stopped = Arc::<AtomicBool>::clone(&stop);
        let count = Arc::<AtomicU64>::clone(&acknowledged);
        let reading = tokio::spawn(async move {
            let mut read = 0;
            let all =
                |read| stopped.load(Ordering::Acquire) && read == count.load(Ordering::Acquire);
            while !all(read) {
                // The producer may have stopped after its last record was read, so no further
                // record may arrive.
                let next = tokio::time::timeout(Duration::from_millis(200), consumer.next()).await;
                let Ok(next) = next else { continue };
                assert_eq!(next.unwrap().unwrap().value.unwrap().len(), VALUE_BYTES);
                read += 1;
            }
        });
        Self { stop, writing, reading }
    }

    /// Stops the producer, and waits until all records are read.
    pub async fn finish(self) -> Done {
        self.stop.store(true, Ordering::Release);
        let records = tokio::time::timeout(DEADLINE, self.writing).await.unwrap().unwrap();
        tokio::time::timeout(DEADLINE, self.reading).await.unwrap().unwrap();
        Done { records, value_bytes: records * VALUE_BYTES as u64 }
    }
}
