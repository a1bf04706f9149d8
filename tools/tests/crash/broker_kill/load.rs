//! Publishes at full speed and records the acknowledgements.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use thalweg_client::{Client, Producer, Receipt, Record};
use thalweg_harness::DEADLINE;
use thalweg_test::history::{Journal, RecordId, Sending};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

pub const TOPIC: &str = "load";

/// Records in flight: enough to keep the broker busy, and few enough that a kill hits some of them.
const IN_FLIGHT_MAX: usize = 64;

/// Padding that gives the batches a realistic size.
pub const PADDING_BYTES: Range<usize> = 60..70;

/// The producer that keeps running through all kills. Any other producer is given up after one
/// kill.
pub const LASTING: u32 = 0;

pub fn client(address: &str) -> Client {
    Client::builder().bootstrap(address).client_name("load").build().unwrap()
}

/// A producer that runs in its own task.
pub struct Load {
    sent: Arc<AtomicU64>,
    acknowledged: watch::Receiver<u64>,
    stop: Arc<AtomicBool>,
    task: JoinHandle<()>,
}

impl Load {
    pub async fn start(address: &str, journal: &Journal, source: u32) -> Self {
        let mut builder = client(address).producer().linger(Duration::ZERO);
        if source != LASTING {
            // When the broker of this producer is killed, its records in flight may fail.
            builder = builder.delivery_timeout(Duration::from_secs(20));
        }
        let producer = builder.build().await.unwrap();
        let (counter, acknowledged) = watch::channel(0);
        let sent = Arc::new(AtomicU64::new(0));
        let stop = Arc::new(AtomicBool::new(false));
        let journal = journal.clone();
        let stopped = Arc::clone(&stop);
        let task =
            tokio::spawn(publish(producer, journal, source, Arc::clone(&sent), counter, stopped));
        Self { sent, acknowledged, stop, task }
    }

    pub fn acknowledged(&self) -> u64 {
        *self.acknowledged.borrow()
    }

    /// Records that were sent but not yet acknowledged.
    pub fn under_way(&self) -> u64 {
        self.sent.load(Ordering::Acquire).saturating_sub(self.acknowledged())
    }

    /// Waits for this number of acknowledgements. Returns false if the producer failed; the journal
    /// then has the error.
    pub async fn wait_for(&self, acknowledged: u64) -> bool {
        let mut count = self.acknowledged.clone();
        let waiting = count.wait_for(|count| *count >= acknowledged);
        let waited = timeout(DEADLINE, waiting).await;
        waited.unwrap_or_else(|_| panic!("no acknowledgement within the deadline")).is_ok()
    }

    /// Stops sending, and returns the number of acknowledged records. Only the lasting producer
    /// waits for its records in flight, which must all be acknowledged.
    pub async fn finish(self) -> u64 {
        self.stop.store(true, Ordering::Release);
        timeout(DEADLINE, self.task).await.unwrap().unwrap();
        *self.acknowledged.borrow()
    }
}

async fn publish(
    producer: Producer,
    journal: Journal,
    source: u32,
    sent: Arc<AtomicU64>,
    counter: watch::Sender<u64>,
    stop: Arc<AtomicBool>,
) {
    let mut receipts = FuturesUnordered::new();
    let mut number = 0;
    loop {
        let stopping = stop.load(Ordering::Acquire);
        if stopping && (receipts.is_empty() || source != LASTING) {
            return;
        }
        if !stopping && receipts.len() < IN_FLIGHT_MAX {
            let id = RecordId { producer: source, number };
            let partition = number % 3;
            let (sending, receipt) = send(&producer, &journal, id, partition.cast_signed()).await;
            receipts.push(async move { (sending, receipt.await) });
            number += 1;
            sent.fetch_add(1, Ordering::Release);
            continue;
        }
        // Check regularly whether to stop, because a dead broker acknowledges nothing.
        let next = timeout(Duration::from_millis(20), receipts.next()).await;
        if let Ok(Some((sending, result))) = next {
            match result {
                Ok(delivered) => sending.acknowledge(delivered),
                Err(error) => return journal.add_trouble(format!("{}: {error}", sending.record())),
            }
            counter.send_modify(|count| *count += 1);
        }
    }
}

/// Sends a record to one partition.
pub async fn send(
    producer: &Producer,
    journal: &Journal,
    id: RecordId,
    partition: i32,
) -> (Sending, Receipt) {
    let sending = journal.send(TOPIC, Some(partition), id);
    let value = id.value(PADDING_BYTES);
    (sending, producer.send(Record::to(TOPIC).partition(partition).value(&value)).await.unwrap())
}
