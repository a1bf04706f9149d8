//! Merges on a real broker.

mod interruptions;
mod readers;
mod records;

use std::time::Duration;

use thalweg_client::{
    Acknowledgement, Admin, Client, CommitOffset, Delivery, NewQueue, Offset, Record, StartAt,
    Verdict,
};
use thalweg_operations::trash::{self, MergedTopic, TrashEntry};
use thalweg_operations::{Failure, Warned};
use thalweg_test::internal::one_broker::{Fixture, create, read, values, within};
use thalweg_verdicts::Code;

use super::Merge;

const TOPIC: &str = "orders";
const QUEUE: &str = "mail";

/// A broker whose topic is deleted by mistake, and created again.
struct Accident {
    client: Client,
    admin: Admin,
    partitions: i32,
    fixture: Fixture,
}

impl Accident {
    async fn start(partitions: i32, settings: &[(&str, &str)]) -> Self {
        let fixture = Fixture::start_with(|config| config.groups.offsets_partitions = 1);
        let client = fixture.client();
        create(&client, TOPIC, partitions, settings).await;
        Self { admin: client.admin(), client, partitions, fixture }
    }

    /// Sends the values to partition 0. The first letter of each value is its key.
    async fn send(&self, values: &str) {
        let producer = self.fixture.client().producer().build().await.unwrap();
        for value in values.split(' ') {
            let record = Record::to(TOPIC).partition(0).key(&value[..1]).value(value);
            within(producer.send(record).await.unwrap()).await.unwrap();
        }
    }

    async fn replace_topic(&mut self) {
        within(self.admin.delete_topic(TOPIC)).await.unwrap();
        create(&self.client, TOPIC, self.partitions, &[]).await;
        self.reconnect();
    }

    /// Forgets the id of the topic.
    fn reconnect(&mut self) {
        self.client = self.fixture.client();
        self.admin = self.client.admin();
    }

    async fn entry(&self) -> TrashEntry {
        trash::find(&self.admin, TOPIC).await.unwrap()
    }

    async fn check(&self) -> Result<Warned<MergedTopic>, Failure> {
        Merge::new(&self.admin, &self.entry().await, &drop).await?.check().await
    }

    /// Returns the announced result, and the final result.
    async fn merge(&mut self) -> [Warned<MergedTopic>; 2] {
        let entry = self.entry().await;
        let merge = Merge::new(&self.admin, &entry, &drop).await.unwrap();
        let results = [merge.check().await.unwrap(), merge.run().await.unwrap()];
        drop(merge);
        self.reconnect();
        assert_eq!(self.admin.describe_topic(TOPIC).await.unwrap().id, entry.id);
        assert!(self.admin.list_trash().await.unwrap().is_empty());
        results
    }

    /// Checks that the topic has exactly these values.
    async fn assert_values(&self, expected: &str) {
        self.send("last").await;
        let expected = format!("{expected} last");
        let records = read(&self.fixture.client(), TOPIC, expected.split(' ').count()).await;
        assert_eq!(values(&records).join(" "), expected);
    }

    async fn commit(&self, group: &str, offset: i64) {
        let offset = CommitOffset::new(TOPIC, 0, Offset::new(offset));
        within(self.admin.commit_group_offsets(group, [offset])).await.unwrap();
    }

    /// Reads these values as a member of the group, commits them, and leaves.
    async fn consume(&self, group: &str, expected: &str) {
        let member = self.fixture.client().consumer().group(group).subscribe([TOPIC]);
        let mut member = within(member.start_at(StartAt::Earliest).build()).await.unwrap();
        for expected in expected.split(' ') {
            assert_eq!(values(&[within(member.next()).await.unwrap().unwrap()]), [expected]);
        }
        within(member.commit()).await.unwrap();
        within(member.close()).await.unwrap();
    }

    async fn committed(&self, group: &str) -> i64 {
        within(self.admin.group_offsets(group)).await.unwrap()[0].offset.get()
    }

    async fn create_queue(&self, ordering: &str) {
        let queue = NewQueue::new(QUEUE).topic(TOPIC).setting("share.ordering", ordering);
        within(self.admin.create_queue(queue)).await.unwrap();
    }

    /// Receives one job after the other, and checks their values. Returns the `failing` jobs to
    /// the queue at the end, and accepts the others.
    async fn work(&self, expected: &str, failing: &[&str]) {
        let queue = self.fixture.client().queue(QUEUE);
        let mut failed = Vec::new();
        for expected in expected.split(' ') {
            let mut jobs = Vec::new();
            while jobs.is_empty() {
                jobs = within(queue.receive(1, Duration::from_secs(20))).await.unwrap();
            }
            let Delivery { record, receipt, .. } = &jobs[0];
            assert_eq!(record.value.as_deref(), Some(expected.as_bytes()), "{:?}", record.value);
            if failing.contains(&expected) {
                failed.push(Acknowledgement::new(receipt, Verdict::Release));
            } else {
                let accepted = Acknowledgement::new(receipt, Verdict::Accept);
                within(queue.acknowledge([accepted])).await.remove(0).unwrap();
            }
        }
        for result in within(queue.acknowledge(failed)).await {
            result.unwrap();
        }
    }

    /// Checks that the queue has exactly these jobs, in this order.
    async fn assert_jobs(&self, expected: &str) {
        self.work(expected, &[]).await;
        self.send("last").await;
        self.work("last", &[]).await;
    }
}

/// Checks that a message shows this code.
#[track_caller]
fn assert_says(message: &str, code: &Code) {
    assert!(message.contains(&code.label()), "{}: {message}", code.name);
}

/// The repeating groups, such as `billing 3`.
fn repeats(merged: &Warned<MergedTopic>) -> Vec<String> {
    merged.result.repeats.iter().map(|it| format!("{} {}", it.group, it.records)).collect()
}
