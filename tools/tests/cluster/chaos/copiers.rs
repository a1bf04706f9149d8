//! Transactional producers that copy a topic exactly once, and a consumer that follows their
//! output.
//!
//! Most transactions commit. Some abort after their records are stored, and some are fenced by a
//! new instance of their transactional id. The input offsets are committed in the transactions.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thalweg_client::{
    Client, ConsumeError, ConsumedRecord, Consumer, NewTopic, OffsetQuery, Record, Transaction,
    TransactionError, TransactionalProducer,
};
use thalweg_harness::{DEADLINE, say, until_async};
use thalweg_test::history::{Action, Journal, OpenTransaction, Outcome, Reader, RecordId};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::readers::{catch_up, follow, from_start};
use super::{COPIES, PARTITIONS, TOPICS, partitions_of};

/// Only a `synced` topic keeps all its records through every fault.
const INPUT: &str = TOPICS[0];

pub const GROUP: &str = "copiers";

/// The beginning of the transactional ids.
pub const ID_PREFIX: &str = "copier-";

const COPIERS: u32 = 2;

/// The first producer number in the history, above those of the writers.
const FIRST_PRODUCER: u32 = 100;

/// A transaction ends after this time or this number of records.
const LENGTH: Duration = Duration::from_millis(100);
const RECORDS_MAX: usize = 500;

/// Shorter than the long faults, so that coordinators also abort transactions.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause before a failed start is repeated.
const RETRY: Duration = Duration::from_millis(100);

/// How a copier tries to end a transaction.
#[derive(Clone, Copy, Debug)]
enum Ending {
    Commit,
    Abort,
    /// A new instance starts, and the old instance then tries to commit.
    Fence,
}

impl Ending {
    /// The ending of a copier's transaction with this number. Each kind occurs early, so that short
    /// runs have them all.
    const fn of(number: u64) -> Self {
        match (number % 100, number % 5) {
            (3, _) => Self::Fence,
            (_, 1) => Self::Abort,
            _ => Self::Commit,
        }
    }
}

/// The number of transactions with records, by result.
#[derive(Debug, Default)]
struct Ended {
    committed: AtomicU64,
    aborted: AtomicU64,
    fenced: AtomicU64,
    unknown: AtomicU64,
}

pub struct Copiers {
    ended: Arc<Ended>,
    journal: Journal,
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl Copiers {
    pub async fn start(client: &Client, journal: &Journal) -> Self {
        let topic = NewTopic::new(COPIES).partitions(PARTITIONS).config("durability", "synced");
        // Small, so that transactions span segments.
        client.admin().create_topic(topic.config("segment.bytes", "1MiB")).await.unwrap();
        let ended = Arc::new(Ended::default());
        let stop = watch::Sender::new(false);
        let mut tasks = JoinSet::new();
        let consumer = from_start(client, &[COPIES]).build().await.unwrap();
        tasks.spawn(follow(consumer, &[COPIES], journal.clone(), stop.subscribe()));
        for number in 0..COPIERS {
            let copier = Copier {
                client: client.clone(),
                id: format!("{ID_PREFIX}{number}"),
                journal: journal.clone(),
                ended: Arc::clone(&ended),
                record: RecordId { producer: FIRST_PRODUCER + number, number: 0 },
                transactions: 0,
                successor: None,
            };
            tasks.spawn(copier.run(stop.subscribe()));
        }
        Self { ended, journal: journal.clone(), stop, tasks }
    }

    pub fn committed(&self) -> u64 {
        self.ended.committed.load(Ordering::Relaxed)
    }

    /// Waits until the whole input is copied and no transaction is open. Call it after the writers
    /// have finished.
    pub async fn finish(mut self, client: &Client) {
        let caught_up = timeout(DEADLINE, catch_up(client, GROUP, &[INPUT])).await;
        self.journal.check_problems();
        assert!(
            caught_up.is_ok(),
            "not everything is copied within {DEADLINE:?}: {:?}",
            self.ended
        );
        self.stop.send_replace(true);
        while let Some(ended) = timeout(DEADLINE, self.tasks.join_next()).await.unwrap() {
            ended.unwrap();
        }
        until_stable(client, &[COPIES]).await;
        self.add_committed_offsets(client).await;
        let Ended { committed, aborted, fenced, unknown } = &*self.ended;
        let [committed, aborted, fenced, unknown] =
            [committed, aborted, fenced, unknown].map(|count| count.load(Ordering::Relaxed));
        let summary = format!(
            "{committed} transactions committed, {aborted} aborted, {fenced} fenced, {unknown} unknown"
        );
        assert!(committed > 0 && aborted > 0 && fenced > 0, "vacuous: {summary}");
        say(&summary);
    }

    async fn add_committed_offsets(&self, client: &Client) {
        let admin = client.admin();
        let start = self.journal.now();
        let fetch = async || admin.group_offsets(GROUP).await;
        for committed in until_async("the offsets of the copiers are fetched", fetch).await {
            let partition = self.journal.partition(&committed.topic, committed.partition);
            let offset = Some(committed.offset.get());
            self.journal.add(partition, start, Action::FetchCommitted { group: GROUP, offset });
        }
    }
}

/// Waits until the last stable offset of each partition of these topics is at its end.
pub(super) async fn until_stable(client: &Client, topics: &'static [&'static str]) {
    let admin = client.admin();
    for topic_partition in partitions_of(topics) {
        until_async(&format!("no transaction is open in {topic_partition}"), async || {
            let stable =
                admin.last_stable_offset(topic_partition.topic, topic_partition.partition).await;
            match (
                stable,
                admin
                    .list_offset(
                        topic_partition.topic,
                        topic_partition.partition,
                        OffsetQuery::Latest,
                    )
                    .await,
            ) {
                (Ok(stable), Ok(end)) if stable == end.offset => Ok(()),
                other => Err(other),
            }
        })
        .await;
    }
}

/// The instances of one transactional id.
struct Copier {
    client: Client,
    id: String,
    journal: Journal,
    ended: Arc<Ended>,
    /// The last record that was sent. Each instance has a producer number of its own.
    record: RecordId,
    /// The number of transactions with records.
    transactions: u64,
    /// The instance that has fenced the current instance.
    successor: Option<TransactionalProducer>,
}

impl Copier {
    async fn run(mut self, stop: watch::Receiver<bool>) {
        while !*stop.borrow() {
            let mut producer = match self.successor.take() {
                Some(successor) => successor,
                None => start_instance(&self.client, &self.id).await,
            };
            let mut consumer = join(&self.client).await;
            let reader = self.journal.reader(Some(GROUP));
            self.record = RecordId { producer: self.record.producer + COPIERS, number: 0 };
            let mut is_usable = true;
            while is_usable && !*stop.borrow() {
                is_usable = self.transact(&mut producer, &mut consumer, reader).await;
            }
        }
    }

    /// Runs one transaction. Returns whether this instance can run another.
    async fn transact(
        &mut self,
        producer: &mut TransactionalProducer,
        consumer: &mut Consumer,
        reader: Reader,
    ) -> bool {
        let mut noted = self.journal.begin_transaction();
        let before = self.record;
        let mut result = match producer.begin_with(consumer).await {
            Ok(transaction) => self.copy_and_end(transaction, &mut noted, reader).await,
            Err(error) => Err(error),
        };
        while matches!(result, Err(TransactionError::Unknown { can_retry: true, .. })) {
            sleep(RETRY).await;
            result = producer.retry_commit().await.map(|()| Ending::Commit);
        }
        let Ended { committed, aborted, fenced, unknown } = &*self.ended;
        let (outcome, count, is_usable) = match result {
            Ok(Ending::Commit | Ending::Fence) => (Outcome::Ok(()), committed, true),
            Ok(Ending::Abort) | Err(TransactionError::Aborted { .. }) => {
                (Outcome::Failed, aborted, true)
            }
            Err(TransactionError::Fenced { .. }) => (Outcome::Failed, fenced, false),
            Err(TransactionError::Unknown { .. }) => (Outcome::Unknown, unknown, false),
            Err(error) => {
                self.journal.add_problem(error.to_string());
                (Outcome::Failed, aborted, false)
            }
        };
        if outcome == Outcome::Ok(()) && self.successor.is_some() {
            self.journal.add_problem(format!("{}: a fenced instance has committed", self.id));
        }
        noted.end(outcome);
        count.fetch_add(u64::from(self.record != before), Ordering::Relaxed);
        is_usable && self.successor.is_none()
    }

    /// Returns the ending that has succeeded.
    async fn copy_and_end(
        &mut self,
        mut transaction: Transaction<'_, Consumer>,
        noted: &mut OpenTransaction,
        reader: Reader,
    ) -> Result<Ending, TransactionError> {
        let end = Instant::now() + LENGTH;
        let mut ending = Ending::Commit;
        for index in 0..RECORDS_MAX {
            let Ok(Some(read)) = timeout_at(end, transaction.consumer().next()).await else {
                break;
            };
            let input = match read {
                Ok(input) => input,
                Err(ConsumeError::Unreachable { .. }) => break,
                Err(error) => {
                    self.journal.add_problem(format!("{reader}: {error}"));
                    break;
                }
            };
            if index == 0 {
                ending = Ending::of(self.transactions);
                self.transactions += 1;
            }
            let (partition, value) = self.note(&input, noted, reader);
            transaction.send(Record::to(COPIES).partition(partition).value(&value)).await?;
        }
        match ending {
            Ending::Commit => {}
            Ending::Abort => {
                transaction.flush().await?;
                return transaction.abort().await.map(|()| ending);
            }
            Ending::Fence => {
                transaction.flush().await?;
                self.successor = Some(start_instance(&self.client, &self.id).await);
            }
        }
        noted.request_commit();
        transaction.commit().await.map(|()| ending)
    }

    /// Adds an input record and its copy to the history. Returns the partition and the value of the
    /// copy.
    fn note(
        &mut self,
        input: &ConsumedRecord,
        noted: &mut OpenTransaction,
        reader: Reader,
    ) -> (i32, String) {
        // An abort or a rebalance moves the consumer back. The checker finds skipped input by the
        // transactions instead.
        let topic_partition = self.journal.partition(&input.topic, input.partition);
        let begin = Action::Begin { reader, offset: input.offset.get() };
        self.journal.add(topic_partition, self.journal.now(), begin);
        self.journal.add_record(reader, input);
        noted.consumed(GROUP, input);
        self.record.number += 1;
        // Each transaction writes to all partitions, so that the transactions of the copiers
        // interleave.
        let partition = i32::try_from(self.record.number).unwrap() % PARTITIONS;
        drop(noted.send(COPIES, Some(partition), self.record));
        (partition, self.record.value(0..100))
    }
}

/// Starts an instance, which fences all earlier instances of the id.
pub(super) async fn start_instance(client: &Client, id: &str) -> TransactionalProducer {
    let deadline = Instant::now() + DEADLINE;
    loop {
        let builder = client.producer().transaction_timeout(TRANSACTION_TIMEOUT);
        match builder.transactional(id).await {
            Ok(producer) => return producer,
            Err(error) => assert!(Instant::now() < deadline, "{id} cannot start: {error}"),
        }
        sleep(RETRY).await;
    }
}

async fn join(client: &Client) -> Consumer {
    loop {
        match client.consumer().group(GROUP).subscribe([INPUT]).manual_commit().build().await {
            Ok(consumer) => return consumer,
            Err(ConsumeError::Unreachable { .. }) => {}
            Err(error) => panic!("cannot join group {GROUP}: {error}"),
        }
    }
}
