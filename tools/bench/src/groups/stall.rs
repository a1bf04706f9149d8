//! Gaps in reading a partition that keeps its owner while other members join and leave.
//!
//! Each partition gets records at a steady rate. A gap is the time between two consecutive records
//! of a partition at one member, if it owned the partition throughout. The control is the same
//! group without joins and leaves.

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thalweg_client::{Event, GroupEvent, PartitionIndex, Producer, Record};
use thalweg_command::runtime::spawn;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{MissedTickBehavior, interval};

use super::super::figure::Figure;
use super::super::latency::Latencies;
use super::super::number::{float, wide};
use super::broker::GroupBroker;
use super::member;
use super::options::GroupsArgs;

const TOPIC: &str = "steady";
const GROUP: &str = "readers";

const MEMBERS_MIN: usize = 3;
/// The number of members that join before the same number leaves.
const MEMBERS_ADDED: usize = 3;

/// The interval between records in each partition, which is also the shortest possible gap.
const RECORD_INTERVAL: Duration = Duration::from_millis(5);

/// The interval between joins and leaves.
const CHANGE_INTERVAL: Duration = Duration::from_millis(750);

const AIM_MS: f64 = 50.0;

#[derive(Debug)]
struct Stalls {
    gaps: Latencies,
    /// The number of partitions that were revoked or lost.
    revoked: u64,
}

/// A member on its own task.
struct Reader {
    task: JoinHandle<Result<Stalls, Failure>>,
    leave: watch::Sender<bool>,
}

impl Reader {
    async fn join(broker: &GroupBroker, records: Arc<AtomicU64>) -> Result<Self, Failure> {
        let builder = member::builder(broker, GROUP, TOPIC)?;
        let mut consumer = builder.auto_commit(Duration::from_secs(1)).build().await?;
        let (leave, mut left) = watch::channel(false);
        let task = spawn(async move {
            let started = Started::now();
            let mut stalls = Stalls { gaps: Latencies::new(), revoked: 0 };
            let mut last: HashMap<PartitionIndex, Duration> = HashMap::new();
            loop {
                let event = tokio::select! {
                    event = consumer.next_event() => event,
                    _ = left.changed() => break,
                };
                match event.transpose()? {
                    None => break,
                    Some(Event::Record(record)) => {
                        let now = started.elapsed();
                        records.fetch_add(1, Ordering::Relaxed);
                        if let Some(before) = last.insert(record.partition, now) {
                            stalls.gaps.record(now.saturating_sub(before));
                        }
                    }
                    Some(Event::Group(
                        GroupEvent::Revoking { partitions, .. }
                        | GroupEvent::Lost { partitions, .. },
                    )) => {
                        for partition in partitions {
                            let had_records = last.remove(&partition.partition).is_some();
                            stalls.revoked += u64::from(had_records);
                        }
                    }
                    Some(Event::Group(_)) => {}
                }
            }
            consumer.close().await?;
            Ok(stalls)
        });
        Ok(Self { task, leave })
    }

    async fn leave(self) -> Result<Stalls, Failure> {
        self.leave.send_replace(true);
        let ended = self.task.await;
        ended.map_err(|error| Failure::failed(format!("a reader ended too early: {error}")))?
    }
}

/// Measures without joins and leaves, then with them.
pub(super) async fn measure(args: &GroupsArgs, folder: &Path) -> Result<Vec<Figure>, Failure> {
    let broker = GroupBroker::start(folder, &[]).await?;
    broker.create_topic(TOPIC, args.partitions).await?;
    let producer = broker.client()?.producer().build().await?;
    let writing = spawn(write(producer, args.partitions));
    let mut figures = Vec::new();
    for (has_changes, of) in
        [(false, "control: nobody comes or goes"), (true, "members come and go")]
    {
        let Round { stalls, changes, records } = round(&broker, args, has_changes).await?;
        let gaps = stalls.gaps.percentiles();
        let gap = |name, micros: Option<f64>| {
            Figure::new(format!("{name}, {of}"), micros.unwrap_or_default() / 1_000.0, "ms")
        };
        let longest = gap("longest gap of a kept partition", gaps.map(|gaps| gaps.max));
        figures.push(if has_changes { longest.at_most(AIM_MS) } else { longest });
        figures.push(gap("gap, 99.99 %", gaps.map(|gaps| gaps.p9999)));
        figures.push(gap("gap, half", gaps.map(|gaps| gaps.p50)));
        let count = |what: &str, count: u64| Figure::new(format!("{what}, {of}"), float(count), "");
        figures.push(count("records read", records));
        if has_changes {
            figures.push(count("joins and departures", changes));
            figures.push(count("partitions taken from a reader", stalls.revoked));
        }
    }
    writing.abort();
    broker.kill()?;
    Ok(figures)
}

struct Round {
    stalls: Stalls,
    /// The number of joins and leaves.
    changes: u64,
    records: u64,
}

/// Reads for `args.duration`.
async fn round(
    broker: &GroupBroker,
    args: &GroupsArgs,
    has_changes: bool,
) -> Result<Round, Failure> {
    let records = Arc::new(AtomicU64::new(0));
    let mut readers = Vec::new();
    for _ in 0..MEMBERS_MIN {
        readers.push(Reader::join(broker, Arc::clone(&records)).await?);
    }
    let mut stalls = Stalls { gaps: Latencies::new(), revoked: 0 };
    let mut changes = 0;
    let started = Started::now();
    let mut ticks = interval(CHANGE_INTERVAL);
    ticks.tick().await;
    while started.elapsed() < args.duration {
        ticks.tick().await;
        if !has_changes {
            continue;
        }
        let joins = changes % (2 * MEMBERS_ADDED) < MEMBERS_ADDED;
        changes += 1;
        if joins {
            readers.push(Reader::join(broker, Arc::clone(&records)).await?);
        } else {
            // The oldest member leaves.
            stalls.add(&readers.remove(0).leave().await?);
        }
    }
    for reader in readers {
        stalls.add(&reader.leave().await?);
    }
    Ok(Round { stalls, changes: wide(changes), records: records.load(Ordering::Relaxed) })
}

impl Stalls {
    fn add(&mut self, other: &Self) {
        self.gaps.add(&other.gaps);
        self.revoked += other.revoked;
    }
}

async fn write(producer: Producer, partitions: i32) -> Result<(), Failure> {
    let mut ticks = interval(RECORD_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Burst);
    loop {
        ticks.tick().await;
        for partition in 0..partitions {
            drop(producer.send(Record::to(TOPIC).partition(partition).value("steady")).await?);
        }
    }
}
