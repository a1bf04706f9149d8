//! A consumer that follows all partitions, a group with a changing member, and a client that asks
//! for the group's offsets.

use std::time::Duration;

use fastrand::Rng;
use thalweg_client::{
    Client, ConsumeError, ConsumedBatch, Consumer, ConsumerBuilder, Offset, OffsetQuery, StartAt,
};
use thalweg_harness::DEADLINE;
use thalweg_test::history::{Action, Journal, Reader, RecordId, TopicPartition};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep, timeout};

use super::member::ChaosMember;
use super::{ALL_TOPICS, TOPICS, partitions, partitions_of};

pub const GROUP: &str = "readers";

/// The range from which the time of the changing member in the group is chosen, in milliseconds.
const VISIT_MS: std::ops::Range<u64> = 1_000..6_000;

/// The interval at which the group's offsets are fetched.
const LOOK: Duration = Duration::from_millis(500);

/// Maximum age of the offsets that a coordinator returns to clients outside the group.
const OFFSET_AGE_MAX: Duration = Duration::from_secs(1);

pub struct Readers {
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl Readers {
    pub async fn start(client: &Client, journal: &Journal, random: Rng) -> Self {
        let stop = watch::Sender::new(false);
        let mut tasks = JoinSet::new();
        let consumer = from_start(client, &TOPICS).build().await.unwrap();
        tasks.spawn(follow(consumer, &TOPICS, journal.clone(), stop.subscribe()));
        tasks.spawn(stay(client.clone(), journal.clone(), stop.subscribe()));
        tasks.spawn(come_and_go(client.clone(), journal.clone(), stop.subscribe(), random));
        tasks.spawn(fetch_offsets(client.clone(), journal.clone(), stop.subscribe()));
        Self { stop, tasks }
    }

    /// Waits until the group has committed everything, and stops all readers.
    pub async fn finish(mut self, client: &Client) {
        let caught_up = timeout(DEADLINE, catch_up(client, GROUP, &TOPICS)).await;
        assert!(caught_up.is_ok(), "group {GROUP} has not read everything within {DEADLINE:?}");
        self.stop.send_replace(true);
        while let Some(ended) = timeout(DEADLINE, self.tasks.join_next()).await.unwrap() {
            ended.unwrap();
        }
    }
}

/// A consumer of committed records.
pub fn from_start(client: &Client, topics: &[&str]) -> ConsumerBuilder {
    topics.iter().fold(client.consumer(), |it, topic| it.topic(topic, StartAt::Earliest))
}

fn begin(journal: &Journal, topics: &'static [&'static str]) -> Reader {
    let reader = journal.reader(None);
    for partition in partitions_of(topics) {
        journal.add(partition, journal.now(), Action::Begin { reader, offset: 0 });
    }
    reader
}

/// Adds a batch to the history.
pub fn add(journal: &Journal, reader: Reader, batch: Result<ConsumedBatch, ConsumeError>) {
    let batch = match batch {
        Ok(batch) => batch,
        // The consumer tries again.
        Err(ConsumeError::Unreachable { .. }) => return,
        Err(error) => return journal.add_problem(format!("{reader}: {error}")),
    };
    let records = batch.records().unwrap();
    let records = records.iter().map(|record| record.unwrap());
    let records = records.map(|record| (record.offset.get(), RecordId::of(record.value))).collect();
    let partition = journal.partition(&batch.topic, batch.partition);
    journal.add(partition, journal.now(), Action::Poll { reader, records });
}

pub async fn follow(
    mut consumer: Consumer,
    topics: &'static [&'static str],
    journal: Journal,
    mut stop: watch::Receiver<bool>,
) {
    let reader = begin(&journal, topics);
    loop {
        tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return,
            Some(batch) = consumer.next_batch() => add(&journal, reader, batch),
        }
    }
}

/// Reads all partitions from the start to the end. No transaction may be open.
pub async fn read_everything(client: &Client, journal: &Journal) {
    let start = journal.now();
    let mut consumer = from_start(client, &ALL_TOPICS).stop_at_end().build().await.unwrap();
    let reader = begin(journal, &ALL_TOPICS);
    while let Some(batch) = timeout(DEADLINE, consumer.next_batch()).await.unwrap() {
        add(journal, reader, batch);
    }
    for partition in partitions_of(&ALL_TOPICS) {
        journal.add(partition, start, Action::ReachEnd { reader });
    }
}

/// Reads the batch that begins at `offset`.
pub async fn read_at(client: &Client, journal: &Journal, partition: TopicPartition, offset: i64) {
    let position = (partition.topic, partition.partition, StartAt::Offset(Offset::new(offset)));
    let mut consumer = client.consumer().assign([position]).build().await.unwrap();
    let reader = journal.reader(None);
    journal.add(partition, journal.now(), Action::Begin { reader, offset });
    add(journal, reader, timeout(DEADLINE, consumer.next_batch()).await.unwrap().unwrap());
}

async fn stay(client: Client, journal: Journal, mut stop: watch::Receiver<bool>) {
    let Some(mut member) = ChaosMember::join(&client, &journal, &mut stop).await else { return };
    member.read_until(async { drop(stop.wait_for(|stop| *stop).await) }).await;
    member.leave().await;
}

/// Joins and leaves the group again and again, so that partitions move between members.
async fn come_and_go(
    client: Client,
    journal: Journal,
    mut stop: watch::Receiver<bool>,
    mut random: Rng,
) {
    while !*stop.borrow() {
        let Some(mut member) = ChaosMember::join(&client, &journal, &mut stop).await else {
            return;
        };
        let visit = sleep(Duration::from_millis(random.u64(VISIT_MS)));
        let end = async {
            tokio::select! {
                _ = stop.wait_for(|stop| *stop) => {}
                () = visit => {}
            }
        };
        member.read_until(end).await;
        member.leave().await;
    }
}

async fn fetch_offsets(client: Client, journal: Journal, stop: watch::Receiver<bool>) {
    let admin = client.admin();
    let mut ticks = interval(LOOK);
    while !*stop.borrow() {
        ticks.tick().await;
        let start = journal.now().saturating_sub(OFFSET_AGE_MAX);
        let Ok(committed) = admin.group_offsets(GROUP).await else { continue };
        for partition in partitions() {
            let is_same = |topic, index| journal.partition(topic, index) == partition;
            let found = committed.iter().find(|it| is_same(&it.topic, it.partition));
            let offset = found.map(|it| it.offset.get());
            journal.add(partition, start, Action::FetchCommitted { group: GROUP, offset });
        }
    }
}

/// Waits until a group has committed the end of every partition of these topics.
pub async fn catch_up(client: &Client, group: &str, topics: &[&str]) {
    let admin = client.admin();
    let mut ticks = interval(LOOK);
    for &topic in topics {
        loop {
            ticks.tick().await;
            // A batch whose writer has given up may still be committed.
            let Ok(ends) = admin.list_offsets(topic, OffsetQuery::Latest).await else { continue };
            let Ok(committed) = admin.group_offsets(group).await else { continue };
            let of_topic = committed.iter().filter(|it| it.topic.as_str() == topic);
            let done = of_topic.map(|it| it.offset.get()).sum::<i64>();
            if done == ends.iter().map(|it| it.offset.get()).sum::<i64>() {
                break;
            }
        }
    }
}
