//! A member of a group and a worker of a queue, which outlast failures of the brokers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_client::{Acknowledgement, Client, ConsumeError, Delivery, StartAt, Verdict};
use thalweg_test::history::{
    Attempt, Journal, Outcome, QueueAnomaly, QueueHistory, QueuedRecord, RecordAt, RecordId,
    TopicPartition, check_queue,
};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

pub const GROUP: &str = "readers";
pub const QUEUE: &str = "mailers";
/// The topic of the queue.
pub const JOBS: &str = "jobs";

#[derive(Clone)]
pub struct Consumers {
    pub client: Client,
    pub tick: Duration,
    pub journal: Journal,
    /// The deliveries of the queue.
    pub attempts: Arc<Mutex<Vec<Attempt>>>,
}

impl Consumers {
    pub async fn run(self, topics: &[&str], stop: CancellationToken) {
        tokio::join!(self.read(topics, &stop), self.work(&stop));
    }

    /// Judges the deliveries of these jobs, which are all that the queue has had.
    pub fn queue_anomalies(&self, jobs: &BTreeMap<RecordAt, RecordId>) -> Vec<QueueAnomaly> {
        let mut queue = QueueHistory::new(false, 5);
        queue.attempts.clone_from(&self.attempts.lock().unwrap());
        let records = jobs.iter().map(|(position, id)| QueuedRecord::new(*position, *id, None));
        queue.records.extend(records);
        check_queue(&queue)
    }

    async fn read(&self, topics: &[&str], stop: &CancellationToken) {
        let builder = self.client.consumer().group(GROUP).subscribe(topics);
        let builder = builder.start_at(StartAt::Earliest).auto_commit(self.tick / 2);
        let mut consumer = builder.build().await.unwrap();
        let reader = self.journal.reader(Some(GROUP));
        while let Some(event) = stop.run_until_cancelled(consumer.next_event()).await {
            match event.unwrap() {
                Ok(event) => self.journal.add_event(reader, &event),
                Err(ConsumeError::Unreachable { .. }) => {}
                Err(error) => self.journal.add_problem(format!("{reader}: {error}")),
            }
        }
        consumer.close().await.unwrap();
    }

    async fn work(&self, stop: &CancellationToken) {
        let queue = self.client.queue(QUEUE);
        while !stop.is_cancelled() {
            let requested = self.journal.now();
            // Any broker may be away. A lasting failure leaves unfinished jobs.
            let Ok(deliveries) = queue.receive(100, 3 * self.tick).await else {
                sleep(self.tick / 2).await;
                continue;
            };
            let mut attempts = Vec::new();
            let mut acknowledgements = Vec::new();
            for delivery in &deliveries {
                attempts.push(self.accepting(delivery, requested));
                acknowledgements.push(Acknowledgement::new(&delivery.receipt, Verdict::Accept));
            }
            let results = queue.acknowledge(acknowledgements).await;
            for (attempt, result) in attempts.iter_mut().zip(results) {
                attempt.end(result.map_or(Outcome::Unknown, |_| Outcome::Ok(self.journal.now())));
            }
            self.attempts.lock().unwrap().extend(attempts);
        }
    }

    fn accepting(&self, delivery: &Delivery, requested: Duration) -> Attempt {
        let Delivery { record, receipt, .. } = delivery;
        let now = self.journal.now();
        let partition = TopicPartition { topic: JOBS, partition: receipt.partition.get() };
        let id = RecordId::of(record.value.as_deref());
        let position = RecordAt::new(partition, record.offset.get());
        let mut attempt = Attempt::new(position, id, receipt.attempt, requested, now);
        attempt.send(Verdict::Accept, Duration::ZERO, now);
        attempt
    }
}
