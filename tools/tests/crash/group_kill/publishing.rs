//! Publishes numbered records at a steady rate.

use std::time::Duration;

use thalweg_client::{Client, Producer, Record};
use thalweg_harness::DEADLINE;
use thalweg_test::history::{Action, Journal, Outcome, RecordId, TopicPartition};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use super::TOPIC;

const PARTITIONS: u32 = 24;

/// Records per second. At this rate, 1,000,000 records take about a minute.
const RECORDS_PER_SECOND: u64 = 17_000;
/// Short runs are slowed down to this duration, so that some pauses fit in.
const PUBLISHING_MIN: Duration = Duration::from_secs(8);

/// The record with this number, and its partition.
fn record(number: u64) -> (RecordId, i32) {
    let number = u32::try_from(number).unwrap();
    (RecordId { producer: 0, number }, (number % PARTITIONS).cast_signed())
}

/// Waits for the order to begin, then publishes numbered records at a steady rate until the order
/// to end, or until all are published. Returns the number of records.
async fn publish(producer: Producer, records: u64, mut orders: watch::Receiver<Order>) -> u64 {
    orders.wait_for(|order| *order != Order::Wait).await.unwrap();
    let lasting = Duration::from_millis(records * 1_000 / RECORDS_PER_SECOND).max(PUBLISHING_MIN);
    let mut ticks = tokio::time::interval(Duration::from_millis(10));
    let begun = ticks.tick().await;
    let mut sent = 0;
    while sent < records && *orders.borrow() != Order::End {
        let share = Instant::now().duration_since(begun).as_secs_f64() / lasting.as_secs_f64();
        while sent < records && (sent as f64) < share * records as f64 {
            let (id, partition) = record(sent);
            let value = id.value(20..30);
            let record = Record::to(TOPIC).partition(partition).value(&value);
            // `close` waits for records in flight and reports their errors.
            drop(producer.send(record).await.unwrap());
            sent += 1;
        }
        ticks.tick().await;
    }
    producer.close().await.unwrap();
    sent
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    Wait,
    Begin,
    End,
}

/// The publisher, which runs in its own task.
pub struct Publishing {
    orders: watch::Sender<Order>,
    task: JoinHandle<u64>,
}

impl Publishing {
    /// Starts the task, which publishes nothing before `begin`.
    pub async fn start(address: &str, records: u64) -> Self {
        let client = Client::builder().bootstrap(address).client_name("chain").build().unwrap();
        let producer = client.producer().build().await.unwrap();
        let (orders, ordered) = watch::channel(Order::Wait);
        Self { orders, task: tokio::spawn(publish(producer, records, ordered)) }
    }

    pub fn begin(&self) {
        self.orders.send_replace(Order::Begin);
    }

    pub fn is_finished(&self) -> bool {
        self.task.is_finished()
    }

    /// Waits until all records are acknowledged, and adds them to the history. Returns their
    /// number.
    pub async fn all(self, journal: &Journal) -> u64 {
        let published = timeout(DEADLINE, self.task).await.unwrap().unwrap();
        for (record, partition) in (0..published).map(record) {
            let send = Action::Send { record, outcome: Outcome::Ok(None) };
            journal.add(TopicPartition { topic: TOPIC, partition }, Duration::ZERO, send);
        }
        published
    }

    /// Stops publishing now.
    pub async fn end(self) {
        self.orders.send_replace(Order::End);
        timeout(DEADLINE, self.task).await.unwrap().unwrap();
    }
}
