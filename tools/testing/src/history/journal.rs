//! Records what clients do and see.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use thalweg_client::{
    Client, ConsumedRecord, Delivered, Event, GroupEvent, Offset, PartitionIndex, StartAt,
    TopicName,
};
use tokio::time::{Instant, timeout};

use super::operation::{Action, Operation, Outcome, Reader, RecordId, TopicPartition};
use super::transactions::{CommitRequest, Input, Transaction};

/// The longest wait for the next record of a log, generous enough for a very busy machine.
const READ_WAIT_MAX: Duration = Duration::from_mins(4);

/// A growing history. Clones add to the same history.
#[derive(Clone, Debug)]
pub struct Journal {
    started: Instant,
    topics: Arc<[&'static str]>,
    identify: fn(&ConsumedRecord) -> RecordId,
    operations: Arc<Mutex<Vec<Operation>>>,
    transactions: Arc<Mutex<Vec<Transaction>>>,
    readers: Arc<AtomicU32>,
    /// Errors that clients must not get.
    problems: Arc<Mutex<Vec<String>>>,
}

impl Journal {
    /// Starts a history of these topics, whose values come from [`RecordId::value`].
    pub fn start(topics: &[&'static str]) -> Self {
        Self {
            started: Instant::now(),
            topics: topics.into(),
            identify: |record| RecordId::of(record.value.as_deref()),
            operations: Arc::default(),
            transactions: Arc::default(),
            readers: Arc::default(),
            problems: Arc::default(),
        }
    }

    /// Identifies records with this function, which returns [`RecordId::UNKNOWN`] for a changed
    /// record.
    #[must_use]
    pub fn identify_with(self, identify: fn(&ConsumedRecord) -> RecordId) -> Self {
        Self { identify, ..self }
    }

    /// A copy of the history, to which operations are added separately.
    #[must_use]
    pub fn fork(&self) -> Self {
        let operations = Arc::new(Mutex::new(self.judge(<[_]>::to_vec)));
        Self { operations, transactions: Arc::new(Mutex::new(self.transactions())), ..self.clone() }
    }

    /// The time since the start of the history.
    pub fn now(&self) -> Duration {
        self.started.elapsed()
    }

    /// The history's name for a partition of its topics.
    pub fn partition(&self, topic: &TopicName, partition: PartitionIndex) -> TopicPartition {
        let known = self.topics.iter().find(|name| **name == topic.as_str());
        let topic = known.unwrap_or_else(|| panic!("{topic} is not among {:?}", self.topics));
        TopicPartition { topic, partition: partition.get() }
    }

    /// A reader with a new number.
    pub fn reader(&self, group: Option<&'static str>) -> Reader {
        Reader { group, number: 1 + self.readers.fetch_add(1, Ordering::Relaxed) }
    }

    /// Adds an operation that ends now.
    pub fn add(&self, partition: TopicPartition, start: Duration, action: Action) {
        let operation = Operation { partition, start, end: self.now(), action };
        lock(&self.operations).push(operation);
    }

    /// Call this before a record is sent. A record without a partition must get an acknowledgement,
    /// which names it.
    pub fn send(&self, topic: &'static str, partition: Option<i32>, record: RecordId) -> Sending {
        let partition = TopicPartition { topic, partition: partition.unwrap_or(-1) };
        let journal = self.clone();
        let start = self.now();
        Sending { journal, partition, record, start, outcome: Outcome::Unknown }
    }

    /// Call this before the first record of a transaction is sent.
    pub fn begin_transaction(&self) -> OpenTransaction {
        OpenTransaction { journal: self.clone(), transaction: Transaction::default() }
    }

    /// A copy of the transactions that have ended so far.
    pub fn transactions(&self) -> Vec<Transaction> {
        lock(&self.transactions).clone()
    }

    /// Adds a record that a reader has got.
    pub fn add_record(&self, reader: Reader, record: &ConsumedRecord) {
        let partition = self.partition(&record.topic, record.partition);
        let records = vec![(record.offset.get(), (self.identify)(record))];
        self.add(partition, self.now(), Action::Poll { reader, records });
    }

    /// Adds a record or an assignment that a member of a group has got, and ignores other events.
    pub fn add_event(&self, reader: Reader, event: &Event) {
        match event {
            Event::Record(record) => self.add_record(reader, record),
            Event::Group(GroupEvent::Assigned { partitions }) => {
                for assigned in partitions {
                    let partition = self.partition(&assigned.topic, assigned.partition);
                    let begin = Action::Begin { reader, offset: assigned.offset.get() };
                    self.add(partition, self.now(), begin);
                }
            }
            Event::Group(_) => {}
        }
    }

    /// Reads all topics from the start to the end, and returns the number of records. Panics if the
    /// consumer gets an error.
    pub async fn read_to_end(&self, client: &Client) -> usize {
        let reader = self.reader(None);
        let start = self.now();
        let known: BTreeSet<_> = lock(&self.operations).iter().map(|it| it.partition).collect();
        let mut read: BTreeMap<_, _> = known.into_iter().map(|it| (it, Vec::new())).collect();
        let topics = self.topics.iter();
        let builder =
            topics.fold(client.consumer(), |builder, name| builder.topic(name, StartAt::Earliest));
        let consumer = builder.stop_at_end().build().await;
        let mut consumer = consumer.unwrap_or_else(|error| panic!("{reader}: {error}"));
        while let Some(record) = timeout(READ_WAIT_MAX, consumer.next())
            .await
            .unwrap_or_else(|_| panic!("{reader} got no record within {READ_WAIT_MAX:?}"))
        {
            let record = record.unwrap_or_else(|error| panic!("{reader}: {error}"));
            let records = read.entry(self.partition(&record.topic, record.partition)).or_default();
            records.push((record.offset.get(), (self.identify)(&record)));
        }
        let count = read.values().map(Vec::len).sum();
        for (partition, records) in read {
            self.add(partition, start, Action::Begin { reader, offset: 0 });
            self.add(partition, start, Action::Poll { reader, records });
            self.add(partition, start, Action::ReachEnd { reader });
        }
        count
    }

    /// Adds an error that no client may get.
    pub fn add_problem(&self, problem: String) {
        lock(&self.problems).push(problem);
    }

    /// Panics if a client got such an error, for example because records are missing.
    pub fn check_problems(&self) {
        let problems = lock(&self.problems).clone();
        assert!(problems.is_empty(), "{}", problems.join("\n"));
    }

    /// Applies a check to the operations so far. Clients that add an operation wait meanwhile.
    pub fn judge<T>(&self, check: impl FnOnce(&[Operation]) -> T) -> T {
        check(&lock(&self.operations))
    }

    /// Takes the operations out of the journal.
    pub fn finish(&self) -> Vec<Operation> {
        std::mem::take(&mut lock(&self.operations))
    }
}

/// A record in flight. If it is dropped without an acknowledgement, it enters the history with an
/// unknown result.
#[derive(Debug)]
pub struct Sending {
    journal: Journal,
    partition: TopicPartition,
    record: RecordId,
    start: Duration,
    outcome: Outcome<Option<i64>>,
}

impl Sending {
    /// The record.
    pub const fn record(&self) -> RecordId {
        self.record
    }

    /// Adds the record to the history as acknowledged.
    pub fn acknowledge(mut self, at: Delivered) {
        self.partition.partition = at.partition.get();
        self.outcome = Outcome::Ok((at.offset != Offset::NONE).then(|| at.offset.get()));
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        let send = Action::Send { record: self.record, outcome: self.outcome };
        self.journal.add(self.partition, self.start, send);
    }
}

/// A transaction that has not ended. If it is dropped, it enters the history as aborted, or with an
/// unknown result if its commit was requested.
#[derive(Debug)]
pub struct OpenTransaction {
    journal: Journal,
    transaction: Transaction,
}

impl OpenTransaction {
    /// Like [`Journal::send`], for a record of this transaction.
    pub fn send(
        &mut self,
        topic: &'static str,
        partition: Option<i32>,
        record: RecordId,
    ) -> Sending {
        self.transaction.written.push(record);
        self.journal.send(topic, partition, record)
    }

    /// Notes that the transaction has processed this record, and commits the offset after it.
    pub fn consumed(&mut self, group: &'static str, record: &ConsumedRecord) {
        let Transaction { read, inputs, .. } = &mut self.transaction;
        read.push((self.journal.identify)(record));
        let partition = self.journal.partition(&record.topic, record.partition);
        let offset = record.offset.get();
        // The offsets between two records of one reader belong to markers and aborted records.
        let last =
            inputs.iter_mut().rfind(|input| (input.group, input.partition) == (group, partition));
        match last.filter(|input| input.offsets.end <= offset) {
            Some(input) => input.offsets.end = offset + 1,
            None => inputs.push(Input { group, partition, offsets: offset..offset + 1 }),
        }
    }

    /// Call this before the commit is sent.
    pub fn request_commit(&mut self) {
        let request = CommitRequest { start: self.journal.now(), outcome: Outcome::Unknown };
        self.transaction.commit.get_or_insert(request);
    }

    /// Adds the transaction to the history. Panics if it has committed without
    /// [`Self::request_commit`].
    pub fn end(mut self, outcome: Outcome<()>) {
        match &mut self.transaction.commit {
            Some(commit) => commit.outcome = outcome,
            None => assert_ne!(outcome, Outcome::Ok(()), "call request_commit before the commit"),
        }
    }
}

impl Drop for OpenTransaction {
    fn drop(&mut self) {
        lock(&self.journal.transactions).push(std::mem::take(&mut self.transaction));
    }
}

/// The history is still needed after a client's task has panicked: it may show the cause.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
