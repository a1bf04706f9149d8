//! A member of the group, which reads and commits.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_client::{
    AssignedPartition, Client, CommitOffset, ConsumeError, ConsumedRecord, Consumer, Event,
    GroupEvent, GroupPartition,
};
use thalweg_test::history::{Action, Journal, Outcome, Reader, RecordId, TopicPartition};
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

use super::TOPICS;
use super::readers::GROUP;

const COMMIT_INTERVAL: Duration = Duration::from_millis(100);

pub struct ChaosMember {
    reader: Reader,
    journal: Journal,
    consumer: Consumer,
    /// Records that are not in the journal yet.
    polled: BTreeMap<TopicPartition, Vec<(i64, RecordId)>>,
    /// The next offset to read where it is not committed yet.
    uncommitted: BTreeMap<TopicPartition, i64>,
}

impl ChaosMember {
    /// Joins the group; `None` if the run ends before.
    pub async fn join(
        client: &Client,
        journal: &Journal,
        stop: &mut watch::Receiver<bool>,
    ) -> Option<Self> {
        loop {
            let builder = client.consumer().group(GROUP).subscribe(TOPICS).manual_commit();
            let consumer = tokio::select! {
                _ = stop.wait_for(|stop| *stop) => return None,
                consumer = builder.build() => consumer,
            };
            match consumer {
                Ok(consumer) => {
                    let reader = journal.reader(Some(GROUP));
                    let journal = journal.clone();
                    let polled = BTreeMap::new();
                    let uncommitted = BTreeMap::new();
                    return Some(Self { reader, journal, consumer, polled, uncommitted });
                }
                Err(ConsumeError::Unreachable { .. }) => {}
                Err(error) => panic!("cannot join group {GROUP}: {error}"),
            }
        }
    }

    /// Reads and commits until `end` is ready.
    pub async fn read_until(&mut self, end: impl Future<Output = ()>) {
        let mut commits = interval(COMMIT_INTERVAL);
        commits.set_missed_tick_behavior(MissedTickBehavior::Delay);
        tokio::pin!(end);
        loop {
            // Events come first. The client joins again by itself, and would then commit offsets of
            // partitions that were lost.
            let event = tokio::select! {
                biased;
                event = self.consumer.next_event() => event.unwrap(),
                () = &mut end => return,
                _ = commits.tick() => {
                    self.commit().await;
                    continue;
                }
            };
            match event {
                Ok(Event::Record(record)) => self.add(&record),
                Ok(Event::Group(event)) => self.handle(event).await,
                Err(ConsumeError::Unreachable { .. }) => {}
                Err(error) => self.journal.add_problem(format!("{}: {error}", self.reader)),
            }
        }
    }

    pub async fn leave(mut self) {
        self.commit().await;
        // If no coordinator responds, the group removes the member later.
        drop(self.consumer.close().await);
    }

    fn add(&mut self, record: &ConsumedRecord) {
        let partition = self.journal.partition(&record.topic, record.partition);
        let read = (record.offset.get(), RecordId::of(record.value.as_deref()));
        self.polled.entry(partition).or_default().push(read);
        self.uncommitted.insert(partition, record.offset.get() + 1);
    }

    async fn handle(&mut self, event: GroupEvent) {
        match event {
            GroupEvent::Assigned { partitions } => self.begin(&partitions),
            // The partitions are released by the next call of `next_event`.
            GroupEvent::Revoking { .. } => self.commit().await,
            GroupEvent::Revoked { partitions, .. } | GroupEvent::Lost { partitions, .. } => {
                self.forget(&partitions);
            }
            GroupEvent::OffsetOutOfRange { partition, wanted, next } => {
                let problem = format!("{partition} has no offset {wanted}, but {next}");
                self.journal.add_problem(format!("{}: {problem}", self.reader));
            }
            _ => {}
        }
    }

    fn begin(&mut self, partitions: &[AssignedPartition]) {
        self.flush();
        for assigned in partitions {
            let partition = self.journal.partition(&assigned.topic, assigned.partition);
            let reader = self.reader;
            let offset = assigned.offset.get();
            let now = self.journal.now();
            self.journal.add(partition, now, Action::Begin { reader, offset });
            let offset = assigned.committed.then_some(offset);
            self.journal.add(partition, now, Action::FetchCommitted { group: GROUP, offset });
        }
    }

    fn forget(&mut self, partitions: &[GroupPartition]) {
        for gone in partitions {
            self.uncommitted.remove(&self.journal.partition(&gone.topic, gone.partition));
        }
    }

    /// Adds the records since the last call to the journal.
    fn flush(&mut self) {
        for (partition, records) in std::mem::take(&mut self.polled) {
            let reader = self.reader;
            let now = self.journal.now();
            self.journal.add(partition, now, Action::Poll { reader, records });
        }
    }

    async fn commit(&mut self) {
        self.flush();
        if self.uncommitted.is_empty() {
            return;
        }
        let offsets = self.uncommitted.iter();
        let offsets = offsets.map(|(topic_partition, offset)| {
            CommitOffset::new(topic_partition.topic, topic_partition.partition, *offset)
        });
        let start = self.journal.now();
        let result = self.consumer.commit_offsets(offsets.collect::<Vec<_>>()).await;
        // After an error, some partitions may be committed.
        let outcome = result.map_or(Outcome::Unknown, Outcome::Ok);
        for (partition, offset) in &self.uncommitted {
            let commit = Action::Commit { group: GROUP, offset: *offset, outcome };
            self.journal.add(*partition, start, commit);
        }
        if outcome == Outcome::Ok(()) {
            self.uncommitted.clear();
        }
    }
}
