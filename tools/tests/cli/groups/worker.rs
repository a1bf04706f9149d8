//! A worker that a test moves step by step, through the client's requests.

use std::time::Duration;

use serde_json::Value;
use thalweg_client::{
    Acknowledgement, Client, LockReceipt, NewQueue, Queue, Record, TimestampMs, Verdict,
};
use thalweg_harness::{Broker, DEADLINE};
use thalweg_protocol::MemberEpoch;
use tokio::runtime::Runtime;

pub const ORDERED: (&str, &str) = ("share.ordering", "key");
pub const DEAD_LETTERS: (&str, &str) = ("errors.deadletterqueue.topic.name", "dead");

/// Outlasts every test, however slow the machine is.
const LONG: Duration = Duration::from_hours(1);

pub struct Worker {
    queue: Queue,
    client: Client,
    runtime: Runtime,
}

impl Worker {
    pub fn of(broker: &Broker, group: &str) -> Self {
        let runtime = Runtime::new().unwrap();
        let client =
            runtime.block_on(async { Client::builder().bootstrap(&broker.address).build() });
        let client = client.unwrap();
        Self { queue: client.queue(group), client, runtime }
    }

    /// Creates a queue whose locks do not expire.
    pub fn create(broker: &Broker, group: &str, topic: &str, settings: &[(&str, &str)]) -> Self {
        let worker = Self::of(broker, group);
        let lock_ms = LONG.as_millis().to_string();
        let queue =
            NewQueue::new(group).topic(topic).setting("share.record.lock.duration.ms", lock_ms);
        let queue = settings.iter().fold(queue, |queue, (key, value)| queue.setting(*key, *value));
        worker.runtime.block_on(worker.client.admin().create_queue(queue)).unwrap();
        worker
    }

    /// Becomes a member for the length of a session.
    pub fn join(&self) {
        self.runtime.block_on(self.queue.heartbeat("worker", MemberEpoch::JOIN)).unwrap();
    }

    /// The first letter of each value is its key. The timestamps are old, so that no diagnosis
    /// takes the records for recent.
    pub fn publish(&self, topic: &str, values: &[&str]) {
        self.runtime.block_on(async {
            let producer = self.client.producer().build().await.unwrap();
            for value in values {
                let time = TimestampMs::new(1_700_000_000_000);
                let record = Record::to(topic).key(&value[..1]).value(*value).timestamp(time);
                producer.send(record).await.unwrap().await.unwrap();
            }
        });
    }

    /// Receives exactly these values.
    pub fn take(&self, expected: &[&str]) -> Vec<LockReceipt> {
        let mut all = Vec::new();
        while all.len() < expected.len() {
            let received = self.runtime.block_on(self.queue.receive(100, DEADLINE)).unwrap();
            assert!(!received.is_empty(), "expected {expected:?}, and got only {all:?}");
            all.extend(received);
        }
        let values =
            all.iter().map(|it| str::from_utf8(it.record.value.as_deref().unwrap()).unwrap());
        assert_eq!(values.collect::<Vec<_>>(), expected);
        all.into_iter().map(|delivery| delivery.receipt).collect()
    }

    pub fn decide(&self, receipt: &LockReceipt, verdict: Verdict) {
        self.acknowledge(Acknowledgement::new(receipt, verdict));
    }

    pub fn reject(&self, receipt: &LockReceipt, reason: &str) {
        self.acknowledge(Acknowledgement::new(receipt, Verdict::Reject).reason(reason));
    }

    /// Releases a record for longer than the test runs.
    pub fn postpone(&self, receipt: &LockReceipt) {
        self.acknowledge(Acknowledgement::new(receipt, Verdict::Release).delay(LONG));
    }

    fn acknowledge(&self, acknowledgement: Acknowledgement) {
        self.runtime.block_on(self.queue.acknowledge([acknowledgement])).remove(0).unwrap();
    }
}

/// The settings that were set for a described queue, as `key=value`.
pub fn settings(described: &Value) -> Vec<String> {
    let all = described["settings"].as_array().unwrap().iter();
    let text =
        |it: &Value| format!("{}={}", it["key"].as_str().unwrap(), it["value"].as_str().unwrap());
    all.filter(|it| it["source"] == "group").map(text).collect()
}
