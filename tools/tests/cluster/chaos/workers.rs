//! An ordered queue with `read_committed`: a transactional producer sends jobs with keys, delays
//! and schemas, and workers accept, release, reject, return, renew and forget them.
//! `thalweg_test::history::check_queue` judges what the workers have seen.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use fastrand::Rng;
use thalweg_client::{
    Acknowledgement, Client, ConsumedRecord, DELIVER_AT_HEADER, Delivery, Isolation, NewQueue,
    NewTopic, OffsetQuery, Queue, Record, TransactionError, TransactionalProducer, Verdict,
};
use thalweg_harness::{DEADLINE, say, until_async};
use thalweg_test::history::{
    Attempt, DeadLetter, Outcome, QueueHistory, QueuedRecord, RecordAt, RecordId, RecordState,
    TopicPartition, check_queue,
};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use super::PARTITIONS;
use super::copiers::{start_instance, until_stable};
use super::readers::{catch_up, from_start};
use super::schemas::{JobDecoder, JobEncoder};

pub const JOBS: &str = "jobs";
pub const LETTERS: &str = "letters";
pub const GROUP: &str = "mailers";
pub const PRODUCER: &str = "scheduler";
const WORKERS: usize = 4;
const ATTEMPTS_MAX: u16 = 3;
const KEYS: u8 = 64;
/// The number of offsets in which each kind of job and verdict is expected.
const JOBS_MIN: i64 = 300;
/// The jobs in a transaction, and the pause after it.
const TRANSACTION_JOBS: usize = 24;
const PAUSE: Duration = Duration::from_millis(300);
/// The transactions between two versions of the schema.
const VERSION_TRANSACTIONS: u64 = 15;
/// The time for which a worker waits for jobs, and after a failure.
const WAIT: Duration = Duration::from_millis(200);
/// The maximum number of anomalies that are printed.
const SHOWN_MAX: usize = 20;

/// Relates the wall clock, which brokers use for delays and letters, to the time of the history.
#[derive(Clone, Copy, Debug)]
struct Clock {
    started: Instant,
    started_ms: i64,
}

impl Clock {
    /// Covers the rounding of wall clocks, and their small corrections.
    const TOLERANCE: Duration = Duration::from_millis(20);

    fn start() -> Self {
        Self { started: Instant::now(), started_ms: wall_ms() }
    }

    fn now(self) -> Duration {
        self.started.elapsed()
    }

    /// A time of the history that is not after this time of the wall clock.
    fn at_most(self, wall_ms: i64) -> Duration {
        let since = u64::try_from(wall_ms - self.started_ms).unwrap_or(0);
        Duration::from_millis(since).saturating_sub(Self::TOLERANCE)
    }
}

#[expect(clippy::disallowed_methods, reason = "delays refer to the brokers' wall clock")]
fn wall_ms() -> i64 {
    i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Faulty,
    /// No more jobs are sent, and the workers accept every job.
    Calm,
    Stopped,
}

pub struct Workers {
    clock: Clock,
    phase: watch::Sender<Phase>,
    producer: JoinHandle<()>,
    delivered: Arc<AtomicU64>,
    tasks: JoinSet<Vec<Attempt>>,
}

impl Workers {
    pub async fn start(client: &Client, mut random: Rng) -> Self {
        for topic in [JOBS, LETTERS] {
            let new = NewTopic::new(topic).partitions(PARTITIONS).config("durability", "synced");
            client.admin().create_topic(new).await.unwrap();
        }
        let queue = NewQueue::new(GROUP)
            .topic(JOBS)
            .setting("share.ordering", "key")
            .setting("share.isolation.level", "read_committed")
            .setting("share.record.lock.duration.ms", "3000")
            .setting("share.delivery.count.limit", ATTEMPTS_MAX.to_string())
            .setting("share.retry.backoff.ms", "50")
            .setting("errors.deadletterqueue.topic.name", LETTERS)
            .setting("errors.deadletterqueue.copy.record.enable", "true");
        client.admin().create_queue(queue).await.unwrap();
        let clock = Clock::start();
        let phase = watch::Sender::new(Phase::Faulty);
        let register = async || JobEncoder::register(&client.admin(), 0).await;
        let encoder = until_async("the schema of the jobs is registered", register).await;
        let producer =
            tokio::spawn(produce(client.clone(), encoder, phase.subscribe(), random.fork()));
        let mut tasks = JoinSet::new();
        let delivered = Arc::default();
        for _ in 0..WORKERS {
            let queue = client.queue(GROUP);
            let phase = phase.subscribe();
            let random = random.fork();
            let decoder = JobDecoder::new(client.admin());
            let delivered = Arc::clone(&delivered);
            tasks.spawn(Worker { queue, decoder, delivered, clock, phase, random }.run());
        }
        Self { clock, phase, producer, delivered, tasks }
    }

    /// The number of deliveries that the workers have decoded so far.
    pub fn delivered(&self) -> u64 {
        self.delivered.load(Ordering::Relaxed)
    }

    /// Waits until every job is finished. Fails if the history has an anomaly, or proves nothing.
    pub async fn finish(mut self, client: &Client) {
        // In a short run, the faults may have held up most transactions.
        for (topic, count) in [(JOBS, JOBS_MIN), (LETTERS, 1)] {
            until_async(&format!("topic {topic} has {count} records"), async || {
                let ends = client.admin().list_offsets(topic, OffsetQuery::Latest).await.ok()?;
                (ends.iter().map(|it| it.offset.get()).sum::<i64>() >= count).then_some(())
            })
            .await;
        }
        self.phase.send_replace(Phase::Calm);
        timeout(DEADLINE, self.producer).await.unwrap().unwrap();
        // A new instance ends the last transaction, if that has failed.
        drop(start_instance(client, PRODUCER).await);
        until_stable(client, &[JOBS]).await;
        let caught_up = timeout(DEADLINE, catch_up(client, GROUP, &[JOBS])).await;
        self.phase.send_replace(Phase::Stopped);
        let mut history = stored(client, self.clock).await;
        while let Some(attempts) = timeout(DEADLINE, self.tasks.join_next()).await.unwrap() {
            history.attempts.extend(attempts.unwrap());
        }
        let anomalies = check_queue(&history);
        anomalies.iter().take(SHOWN_MAX).for_each(|anomaly| say(&format!("  {anomaly}")));
        assert_eq!(anomalies.len(), 0, "anomalies of the queue");
        assert!(caught_up.is_ok(), "the queue has not reached its end within {DEADLINE:?}");
        summarise(&history);
    }
}

fn summarise(QueueHistory { records, attempts, dead_letters, .. }: &QueueHistory) {
    let aborted = records.iter().filter(|it| it.state == RecordState::Aborted).count();
    let delayed = records.iter().filter(|it| !it.due.is_zero()).count();
    let retries = attempts.iter().filter(|it| it.number > 1).count();
    let verdicts = attempts.iter().filter_map(|it| it.verdict);
    let unconfirmed = verdicts.filter(|it| it.outcome == Outcome::Unknown).count();
    let jobs = records.len();
    let deliveries = attempts.len();
    let letters = dead_letters.len();
    let summary = format!(
        "{jobs} jobs, of these {aborted} aborted and {delayed} delayed; {deliveries} deliveries, of these {retries} retries and {unconfirmed} without a confirmed verdict; {letters} dead letters"
    );
    assert!(![aborted, delayed, retries, letters].contains(&0), "vacuous: {summary}");
    say(&summary);
}

/// The history without attempts. Only the logs tell which transactions have committed.
async fn stored(client: &Client, clock: Clock) -> QueueHistory {
    let mut history = QueueHistory::new(true, ATTEMPTS_MAX);
    let at = |job: &ConsumedRecord| position(job.partition.get(), job.offset.get());
    let committed = read(client, JOBS, Isolation::ReadCommitted).await;
    let committed: BTreeSet<_> = committed.iter().map(at).collect();
    for (job, id) in decode_all(client).await {
        let mut record = QueuedRecord::new(at(&job), id, job.key.as_deref());
        record.due = header(&job, DELIVER_AT_HEADER).map_or(Duration::ZERO, |ms| clock.at_most(ms));
        if !committed.contains(&record.at) {
            record.state = RecordState::Aborted;
        }
        history.records.push(record);
    }
    for letter in read(client, LETTERS, Isolation::ReadUncommitted).await {
        let partition = i32::try_from(header(&letter, "__dlq.errors.partition").unwrap()).unwrap();
        let at = position(partition, header(&letter, "__dlq.errors.offset").unwrap());
        history.dead_letters.push(DeadLetter::new(at, clock.at_most(letter.timestamp.get())));
    }
    history
}

/// Reads all jobs, also aborted jobs, and decodes them with the cluster's registry.
pub async fn decode_all(client: &Client) -> Vec<(ConsumedRecord, RecordId)> {
    let mut decoder = JobDecoder::new(client.admin());
    let mut jobs = Vec::new();
    for job in read(client, JOBS, Isolation::ReadUncommitted).await {
        let id = decoder.identify(job.value.as_deref().unwrap()).await;
        jobs.push((job, id));
    }
    jobs
}

async fn read(client: &Client, topic: &str, isolation: Isolation) -> Vec<ConsumedRecord> {
    let builder = from_start(client, &[topic]).isolation(isolation).stop_at_end();
    let mut consumer = builder.build().await.unwrap();
    let mut records = Vec::new();
    while let Some(record) = timeout(DEADLINE, consumer.next()).await.unwrap() {
        records.push(record.unwrap());
    }
    records
}

fn header(record: &ConsumedRecord, name: &str) -> Option<i64> {
    Some(str::from_utf8(record.headers.last(name)??).unwrap().parse().unwrap())
}

const fn position(partition: i32, offset: i64) -> RecordAt {
    RecordAt::new(TopicPartition { topic: JOBS, partition }, offset)
}

/// Sends transactions until the faults end. After a failure a new instance continues.
async fn produce(
    client: Client,
    mut encoder: JobEncoder,
    phase: watch::Receiver<Phase>,
    mut random: Rng,
) {
    let mut last = RecordId { producer: 0, number: 0 };
    let mut producer = start_instance(&client, PRODUCER).await;
    for number in 0_u64.. {
        if *phase.borrow() != Phase::Faulty {
            return;
        }
        if number % VERSION_TRANSACTIONS == 2 {
            encoder = JobEncoder::register(&client.admin(), number).await.unwrap_or(encoder);
        }
        if send(&mut producer, &encoder, number % 5 == 1, &mut last, &mut random).await.is_err() {
            producer = start_instance(&client, PRODUCER).await;
        }
        sleep(PAUSE).await;
    }
}

async fn send(
    producer: &mut TransactionalProducer,
    encoder: &JobEncoder,
    aborts: bool,
    last: &mut RecordId,
    random: &mut Rng,
) -> Result<(), TransactionError> {
    let mut transaction = producer.begin().await?;
    for _ in 0..TRANSACTION_JOBS {
        last.number += 1;
        let key = [random.u8(..KEYS)];
        let value = encoder.encode(*last);
        let due = (wall_ms() + random.i64(0..1_000)).to_string();
        let record = Record::to(JOBS).value(&value);
        let record = match last.number % 20 {
            0 => record,
            1 => record.key(&key).header(DELIVER_AT_HEADER, &due),
            _ => record.key(&key),
        };
        transaction.send(record).await?;
    }
    if aborts {
        transaction.flush().await?;
        return transaction.abort().await;
    }
    transaction.commit().await
}

struct Worker {
    queue: Queue,
    decoder: JobDecoder,
    delivered: Arc<AtomicU64>,
    clock: Clock,
    phase: watch::Receiver<Phase>,
    random: Rng,
}

impl Worker {
    async fn run(mut self) -> Vec<Attempt> {
        let mut attempts = Vec::new();
        while *self.phase.borrow() != Phase::Stopped {
            let requested = self.clock.now();
            match self.queue.receive(self.random.usize(1..=16), WAIT).await {
                Ok(deliveries) => attempts.extend(self.work(&deliveries, requested).await),
                // Any broker may be away. A lasting failure leaves unfinished jobs.
                Err(_) => sleep(WAIT).await,
            }
        }
        attempts
    }

    /// Sends one acknowledgement for most deliveries. After a renewal, it lets the lock expire.
    async fn work(&mut self, deliveries: &[Delivery], requested: Duration) -> Vec<Attempt> {
        let now = self.clock.now();
        let mut attempts = Vec::new();
        let mut sent = Vec::new();
        for Delivery { record, receipt, lock, .. } in deliveries {
            let at = position(receipt.partition.get(), receipt.offset.get());
            let id = self.decoder.identify(record.value.as_deref().unwrap()).await;
            self.delivered.fetch_add(1, Ordering::Relaxed);
            let mut attempt = Attempt::new(at, id, receipt.attempt, requested, now);
            attempt.lock(requested, *lock);
            if let Some((verdict, delay)) = self.decide() {
                if verdict != Verdict::Renew {
                    attempt.send(
                        verdict,
                        delay.unwrap_or_default().saturating_sub(Clock::TOLERANCE),
                        now,
                    );
                }
                let plain = Acknowledgement::new(receipt, verdict);
                sent.push((attempts.len(), delay.into_iter().fold(plain, Acknowledgement::delay)));
            }
            attempts.push(attempt);
        }
        let (indexes, acknowledgements): (Vec<_>, Vec<_>) = sent.into_iter().unzip();
        // The client repeats acknowledgements, so even a lost lock leaves the result unknown.
        for (index, result) in
            indexes.into_iter().zip(self.queue.acknowledge(acknowledgements).await)
        {
            match (result, &mut attempts[index]) {
                (Ok(lock), attempt) if attempt.verdict.is_none() => attempt.lock(now, lock),
                (Ok(_), attempt) => attempt.end(Outcome::Ok(self.clock.now())),
                (Err(_), _) => {}
            }
        }
        attempts
    }

    /// A verdict with the delay that it names; `None` forgets the job.
    fn decide(&mut self) -> Option<(Verdict, Option<Duration>)> {
        let is_faulty = *self.phase.borrow() == Phase::Faulty;
        Some(match if is_faulty { self.random.u8(..100) } else { u8::MAX } {
            0 => return None,
            1 => (Verdict::Renew, None),
            2..5 => (Verdict::Reject, None),
            5..8 => (Verdict::Return, None),
            8..11 => (Verdict::Release, Some(Duration::from_millis(500))),
            11..20 => (Verdict::Release, None),
            _ => (Verdict::Accept, None),
        })
    }
}
