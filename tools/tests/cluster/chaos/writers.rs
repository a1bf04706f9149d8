//! Producers that write to every partition all the time. Half of them give up early, so that some
//! results are unknown.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use thalweg_client::{Client, Delivered, Offset, Producer, Record, SendError};
use thalweg_harness::{DEADLINE, number, until};
use thalweg_test::history::{Action, Journal, Outcome, RecordId, TopicPartition};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::partitions;
use super::progress::Progress;
use super::visitors::is_refusal;
use crate::cluster::load::CODECS;

const PRODUCERS: u32 = 4;

/// The interval at which each producer sends a record to every partition. All together send 960
/// records per second.
pub const PAUSE: Duration = Duration::from_millis(25);

/// The delivery timeout of the impatient producers, shorter than most faults.
const IMPATIENCE: Duration = Duration::from_millis(700);

/// The longest time without writes to a partition while two of the three brokers are healthy.
const GAP_MAX: Duration = Duration::from_secs(15);

/// The number of records with each result.
#[derive(Debug, Default)]
pub struct Sent {
    acknowledged: AtomicU64,
    failed: AtomicU64,
    unknown: AtomicU64,
}

impl fmt::Display for Sent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let get = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let acknowledged = get(&self.acknowledged);
        let failed = get(&self.failed);
        let unknown = get(&self.unknown);
        write!(f, "{acknowledged} records acknowledged, {failed} failed, {unknown} unknown")
    }
}

pub struct Writers {
    sent: Arc<Sent>,
    progress: Arc<Progress>,
    journal: Journal,
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl Writers {
    pub async fn start(client: &Client, journal: &Journal) -> Self {
        Self::start_with([client, client], PAUSE, journal).await
    }

    /// Each client gets a patient and an impatient producer, which send at this interval.
    pub async fn start_with(clients: [&Client; 2], pause: Duration, journal: &Journal) -> Self {
        let sent = Arc::new(Sent::default());
        let progress = Arc::new(Progress::new());
        let stop = watch::Sender::new(false);
        let mut tasks = JoinSet::new();
        for (number, compression) in (0..PRODUCERS).zip(CODECS) {
            let client = clients[usize::from(number >= PRODUCERS / 2)];
            let builder = client.producer().compression(compression);
            let builder = match number % 2 {
                0 => builder,
                _ => builder.delivery_timeout(IMPATIENCE),
            };
            let producer = builder.build().await.unwrap();
            let writer = Writer {
                number,
                journal: journal.clone(),
                sent: Arc::clone(&sent),
                progress: Arc::clone(&progress),
            };
            tasks.spawn(writer.write(producer, pause, stop.subscribe()));
        }
        Self { sent, progress, journal: journal.clone(), stop, tasks }
    }

    pub fn acknowledged(&self) -> u64 {
        self.sent.acknowledged.load(Ordering::Relaxed)
    }

    /// Begins to measure the time without writes anew.
    pub fn measure_from_now(&self) {
        self.progress.measure_from(self.journal.now());
    }

    /// Waits until every partition has acknowledged a record that is sent from now on.
    pub async fn go_on(&self) {
        let asked_at = self.journal.now();
        until("every partition is written to", || {
            self.progress.all_written_after(asked_at).then_some(())
        })
        .await;
    }

    /// Like [`Self::go_on`], and returns the longest time for which a partition has acknowledged
    /// nothing since [`Self::measure_from_now`]. Panics as soon as that time exceeds the bound.
    pub async fn go_on_in_time(&self, situation: &str) -> Duration {
        let gap_max = number("GAP_SECONDS").map_or(GAP_MAX, Duration::from_secs);
        let asked_at = self.journal.now();
        until("every partition is written to", || {
            let (gap, partition) = self.progress.longest_gap(self.journal.now());
            assert!(gap <= gap_max, "{situation}: no writes to {partition:?} for {gap:.1?}");
            self.progress.all_written_after(asked_at).then_some(gap)
        })
        .await
    }

    /// Stops the producers, and waits for the results of all records.
    pub async fn finish(mut self) -> Arc<Sent> {
        self.stop.send_replace(true);
        while let Some(ended) = timeout(DEADLINE, self.tasks.join_next()).await.unwrap() {
            ended.unwrap();
        }
        self.sent
    }
}

struct Writer {
    number: u32,
    journal: Journal,
    sent: Arc<Sent>,
    progress: Arc<Progress>,
}

impl Writer {
    async fn write(self, producer: Producer, pause: Duration, stop: watch::Receiver<bool>) {
        let mut ticks = interval(pause);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut waiting = FuturesUnordered::new();
        let mut number = 0;
        while !*stop.borrow() {
            tokio::select! {
                Some((partition, record, start, result)) = waiting.next() => {
                    self.note(partition, record, start, result);
                }
                _ = ticks.tick() => {
                    for partition in partitions() {
                        number += 1;
                        let record = RecordId { producer: self.number, number };
                        let start = self.journal.now();
                        let value = record.value(0..100);
                        let new = Record::to(partition.topic).partition(partition.partition);
                        let sent = producer.send(new.value(&value)).await;
                        waiting.push(async move {
                            let result = match sent {
                                Ok(receipt) => receipt.await,
                                Err(error) => Err(error),
                            };
                            (partition, record, start, result)
                        });
                    }
                }
            }
        }
        while let Some((partition, record, start, result)) = waiting.next().await {
            self.note(partition, record, start, result);
        }
    }

    fn note(
        &self,
        partition: TopicPartition,
        record: RecordId,
        start: Duration,
        result: Result<Delivered, SendError>,
    ) {
        if let Err(error) = &result
            && is_refusal(error.code())
        {
            self.journal
                .add_trouble(format!("producer {} has lost its rights: {error}", self.number));
        }
        let (count, outcome) = match result {
            Ok(at) => {
                let offset = (at.offset != Offset::NONE).then(|| at.offset.get());
                self.progress.acknowledged(partition, start, self.journal.now());
                (&self.sent.acknowledged, Outcome::Ok(offset))
            }
            Err(error) if error.maybe_stored() => (&self.sent.unknown, Outcome::Unknown),
            Err(_) => (&self.sent.failed, Outcome::Failed),
        };
        self.journal.add(partition, start, Action::Send { record, outcome });
        count.fetch_add(1, Ordering::Relaxed);
    }
}
