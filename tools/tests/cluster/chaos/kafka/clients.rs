//! Runs the producer and the group, and judges what they have seen.

use std::collections::BTreeSet;
use std::time::Duration;

use thalweg_client::{Admin, AlterTopic, Client, NewTopic};
use thalweg_harness::{DEADLINE, say, until};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use super::member::LatestMember;
use super::producer::produce;
use super::progress::{KafkaProgress, PlacedRecord, SharedProgress, TOPIC};
use super::router::{BACKOFF, Router};
use crate::cluster::brokers::{BROKERS, lead};
use crate::cluster::chaos::readers::from_start;

/// The successful polls between a member's start and its end.
const POLLS: usize = 10;

/// For each busy partition, this time passes before the next one becomes busy. So a run of ten
/// minutes has about 25 partitions.
const GROWTH_PAUSE: Duration = Duration::from_secs(2);

pub struct KafkaClients {
    admin: Client,
    progress: SharedProgress,
    /// The records from before the group's first start.
    history: BTreeSet<PlacedRecord>,
    producer: JoinHandle<()>,
    group: JoinSet<()>,
}

impl KafkaClients {
    /// Returns when the group has committed. Until then, it may begin at the end again.
    pub async fn start(admin: Client, router: impl Fn() -> Router) -> Self {
        admin.admin().create_topic(NewTopic::new(TOPIC).partitions(2)).await.unwrap();
        let progress =
            SharedProgress::new(KafkaProgress { busy_partitions: 1, ..Default::default() });
        let producer = tokio::spawn(produce(router(), progress.clone()));
        until("acks=1 is acknowledged", || progress.borrow().has_written_everywhere()).await;
        let history = progress.borrow().acknowledged.clone();
        let mut group = JoinSet::new();
        group.spawn(restart_group(router(), admin.admin(), progress.clone()));
        until("the group commits", || progress.borrow().first_commit).await;
        Self { admin, progress, history, producer, group }
    }

    pub fn acknowledged(&self) -> u64 {
        self.progress.borrow().acknowledged.len() as u64
    }

    pub fn restarts(&self) -> u64 {
        self.progress.borrow().restarts
    }

    /// Ends both clients, and compares their records with those of each broker.
    pub async fn finish(mut self) {
        let progress = &self.progress;
        until("a partition is added", || progress.borrow().busy_partitions > 2).await;
        progress.send_modify(|progress| progress.is_ending = true);
        timeout(DEADLINE, self.producer).await.unwrap().unwrap();
        let acknowledged = progress.borrow().acknowledged.clone();
        let mut stored = BTreeSet::new();
        let mut lost = BTreeSet::new();
        for place in 0..BROKERS {
            lead(&self.admin.admin(), &[TOPIC], place).await;
            stored = read_stored(&self.admin).await;
            lost.extend(acknowledged.difference(&stored).copied());
        }
        until("the group reaches the end", || {
            assert!(self.group.try_join_next().is_none(), "the member has failed");
            let positions = &progress.borrow().positions;
            stored.iter().all(|record| positions.get(&record.partition) > Some(&record.offset))
        })
        .await;

        let KafkaProgress { read, first_commit, restarts, busy_partitions, .. } =
            &*progress.borrow();
        let is_due = |it: &&PlacedRecord| it.partition > 0 || Some(it.offset) >= *first_commit;
        let skipped = stored.difference(read).filter(is_due);
        let replayed = self.history.intersection(read);
        let faults = [
            fault("acknowledged with acks=1, but lost", lost.iter()),
            fault("skipped by the group", skipped),
            fault("read, but older than the group", replayed),
        ];
        let faults: Vec<_> = faults.into_iter().flatten().collect();
        assert!(faults.is_empty(), "in Kafka's protocol:\n{}", faults.join("\n"));
        say(&format!(
            "{} records with acks=1 are stored in {busy_partitions} partitions, and the group that \
             begins at the end has skipped none in {restarts} restarts",
            acknowledged.len()
        ));
    }
}

/// Describes the records, if there are any.
fn fault<'a>(what: &str, mut records: impl Iterator<Item = &'a PlacedRecord>) -> Option<String> {
    let first = records.next()?;
    Some(format!("{} records were {what}; the first is {first:?}", records.count() + 1))
}

/// Starts one member after the other. Every second one is killed, and so does not leave the group.
async fn restart_group(mut router: Router, admin: Admin, progress: SharedProgress) {
    let mut next_growth = Instant::now();
    loop {
        let mut member = LatestMember::new(&mut router, &progress);
        let mut polls = 0;
        while polls < POLLS || progress.borrow().first_commit.is_none() {
            polls += usize::from(member.poll().await.is_ok());
        }
        if progress.borrow().restarts.is_multiple_of(2) {
            member.leave().await;
        }
        if Instant::now() >= next_growth {
            write_to_next_partition(&admin, &progress).await;
            let busy_partitions = progress.borrow().busy_partitions.cast_unsigned();
            next_growth = Instant::now() + GROWTH_PAUSE * busy_partitions;
        }
        progress.send_modify(|progress| progress.restarts += 1);
    }
}

/// Returns when that partition has a record. Partitions are added in pairs, so the second one stays
/// quiet while the next member runs.
async fn write_to_next_partition(admin: &Admin, progress: &SharedProgress) {
    let next = progress.borrow().busy_partitions;
    if next % 2 == 0 {
        let adding = add_partitions(admin, next + 2);
        timeout(DEADLINE, adding).await.expect("no partitions can be added");
    }
    progress.send_modify(|progress| progress.busy_partitions += i32::from(!progress.is_ending));
    until("the next partition has a record", || progress.borrow().has_written_everywhere()).await;
}

/// A request may fail during a fault, and still take effect.
async fn add_partitions(admin: &Admin, count: i32) {
    while admin.alter_topic(AlterTopic::new(TOPIC).partitions(count)).await.is_err() {
        let described = admin.describe_topic(TOPIC).await;
        if described.is_ok_and(|topic| i32::try_from(topic.partitions.len()) == Ok(count)) {
            return;
        }
        sleep(BACKOFF).await;
    }
}

async fn read_stored(client: &Client) -> BTreeSet<PlacedRecord> {
    let mut consumer = from_start(client, &[TOPIC]).stop_at_end().build().await.unwrap();
    let mut stored = BTreeSet::new();
    while let Some(record) = timeout(DEADLINE, consumer.next()).await.unwrap() {
        let record = record.unwrap();
        let value = record.value.as_deref();
        stored.insert(PlacedRecord::new(record.partition.get(), record.offset.get(), value));
    }
    stored
}
