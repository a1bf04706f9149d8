//! Proves that concurrent handlers finish every record, run no key twice at a time within a member,
//! and never commit too much or move their group back.
//!
//! Handlers take uneven times, fail and panic, while members join, stop, pause beyond their session
//! and are killed. Each member has its own thread and runtime, so that a pause or a kill also hits
//! its heartbeats. The seed chooses the records, the faults and their order; `SEED=7` repeats them.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use fastrand::Rng;
use thalweg_client::{
    Client, ConsumedRecord, Consumer, GroupEvent, HandlerError, OnFailure, Order, Producer, Record,
    StartAt,
};
use thalweg_harness::{until, until_async};
use thalweg_test::internal::one_broker::create;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio_util::sync::CancellationToken;

use super::members::{GROUP, broker, subscribed};

const PARTITIONS: u8 = 6;
const KEYS: u8 = 40;
const RECORDS_PER_FAULT: usize = 300;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Join,
    Stop,
    Pause,
    Kill,
}

#[derive(Default)]
struct History {
    finished: BTreeSet<(i32, i64)>,
    overlaps: usize,
    errors: usize,
    panics: usize,
    losses: usize,
}

type SharedHistory = Arc<Mutex<History>>;

enum Interruption {
    /// Blocks the member's thread until the sender is dropped.
    Pause(mpsc::Receiver<()>),
    Kill,
}

struct MemberThread {
    id: String,
    stop: CancellationToken,
    interruptions: UnboundedSender<Interruption>,
    thread: JoinHandle<()>,
}

impl MemberThread {
    async fn start(address: String, history: SharedHistory, seed: u64) -> Self {
        let stop = CancellationToken::new();
        let stopped = stop.clone();
        let (interruptions, interrupted) = unbounded_channel();
        let (joined, id) = tokio::sync::oneshot::channel();
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.unwrap().block_on(async {
                let consumer = join(address, Arc::clone(&history)).await;
                joined.send(consumer.member_id().unwrap()).unwrap();
                tokio::select! {
                    () = process(consumer, &history, seed, stopped) => {}
                    () = until_killed(interrupted) => {}
                }
            });
        });
        Self { id: id.await.unwrap(), stop, interruptions, thread }
    }

    async fn end(self) {
        until("the end of a member", || self.thread.is_finished()).await;
        self.thread.join().unwrap();
    }
}

async fn until_killed(mut interruptions: UnboundedReceiver<Interruption>) {
    while let Some(Interruption::Pause(resume)) = interruptions.recv().await {
        resume.recv().unwrap_err();
    }
}

async fn join(address: String, history: SharedHistory) -> Consumer {
    let client = Client::builder().bootstrap(address).build().unwrap();
    let builder = subscribed(&client, &["events"]).session_timeout(Duration::from_secs(1));
    let builder = builder.auto_commit(Duration::from_millis(10)).on_group_event(move |event| {
        history.lock().unwrap().losses += usize::from(matches!(event, GroupEvent::Lost { .. }));
    });
    // Partitions also pause for memory, and handlers outlast revocations.
    let builder = builder.prefetch_bytes_max(8 * 1024).drain_timeout(Duration::from_millis(150));
    builder.build().await.unwrap()
}

/// Marks a key as running until its handler ends, panics or is cancelled.
struct RunningKey<'a>(&'a RefCell<BTreeSet<u8>>, u8);

impl Drop for RunningKey<'_> {
    fn drop(&mut self) {
        self.0.borrow_mut().remove(&self.1);
    }
}

async fn process(consumer: Consumer, history: &SharedHistory, seed: u64, stop: CancellationToken) {
    let running = RefCell::new(BTreeSet::new());
    let rng = RefCell::new(Rng::with_seed(seed));
    let process = consumer.process().concurrency(16).ordered_by(Order::Key);
    let run = process.on_failure(OnFailure::Retry).until(stop.cancelled()).run(async |record| {
        let key = record.key.as_ref().unwrap()[0];
        history.lock().unwrap().overlaps += usize::from(!running.borrow_mut().insert(key));
        let _running = RunningKey(&running, key);
        let rng = rng.borrow_mut().fork();
        handle(&record, history, rng).await
    });
    run.await.unwrap();
}

async fn handle(
    record: &ConsumedRecord,
    history: &SharedHistory,
    mut rng: Rng,
) -> Result<(), HandlerError> {
    match rng.u8(..100) {
        0 => tokio::time::sleep(Duration::from_millis(rng.u64(..250))).await,
        1..60 => tokio::time::sleep(Duration::from_millis(rng.u64(..10))).await,
        _ => {}
    }
    let mut history = history.lock().unwrap();
    match rng.u8(..50) {
        0 => {
            history.errors += 1;
            Err("an outage".into())
        }
        1 => {
            history.panics += 1;
            drop(history);
            std::panic::resume_unwind(Box::new("a bug"))
        }
        _ => {
            history.finished.insert((record.partition.get(), record.offset.get()));
            Ok(())
        }
    }
}

/// Checks the committed offsets again and again, until they cover `total` records.
async fn watch_commits(client: &Client, history: &SharedHistory, total: usize) {
    let reader = client.consumer().group(GROUP).topic("events", StartAt::Latest).manual_commit();
    let reader = reader.build().await.unwrap();
    let mut known = [0; PARTITIONS as usize];
    while usize::try_from(known.iter().sum::<i64>()).unwrap() < total {
        for (partition, known) in (0..).zip(&mut known) {
            let committed = reader.committed("events", partition).await.unwrap();
            let offset = committed.map_or(0, |committed| committed.offset.get());
            assert!(offset >= *known, "partition {partition} fell from {known} to {offset}");
            let history = history.lock().unwrap();
            let skipped = (*known..offset).find(|at| !history.finished.contains(&(partition, *at)));
            assert_eq!(skipped, None, "committed, but unfinished in partition {partition}");
            *known = offset;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn publish(producer: &Producer, rng: &mut Rng) {
    for _ in 0..RECORDS_PER_FAULT {
        // Low keys are the more frequent ones.
        let key = [rng.u8(..KEYS).min(rng.u8(..KEYS))];
        let record = Record::to("events").partition(i32::from(key[0] % PARTITIONS)).key(&key);
        drop(producer.send(record).await.unwrap());
    }
    producer.flush().await.unwrap();
}

async fn run(rounds: usize) {
    let seed = std::env::var("SEED").map_or_else(|_| fastrand::u64(..), |it| it.parse().unwrap());
    eprintln!("SEED={seed}");
    let mut rng = Rng::with_seed(seed);
    let broker = broker();
    let client = broker.client();
    create(&client, "events", PARTITIONS.into(), &[]).await;
    let producer = client.producer().build().await.unwrap();
    let history = SharedHistory::default();
    let mut faults = [Fault::Join, Fault::Stop, Fault::Pause, Fault::Kill].repeat(rounds);
    rng.shuffle(&mut faults);
    let total = faults.len() * RECORDS_PER_FAULT;
    let start = |seed| MemberThread::start(broker.address(), Arc::clone(&history), seed);
    let members_of = async || client.admin().describe_group(GROUP).await.unwrap().group.members;
    let mut members = Vec::new();
    let disturb = async {
        for fault in faults {
            while members.len() < 2 {
                members.push(start(rng.u64(..)).await);
            }
            let index = rng.usize(..members.len());
            let id = members[index].id.clone();
            until_async("partitions for the member", async || {
                members_of().await.iter().any(|it| it.member == id && !it.owned.is_empty())
            })
            .await;
            let before = history.lock().unwrap().finished.len();
            publish(&producer, &mut rng).await;
            until("work", || history.lock().unwrap().finished.len() > before + 30).await;
            match fault {
                Fault::Join if members.len() < 4 => members.push(start(rng.u64(..)).await),
                Fault::Join | Fault::Stop => {
                    members[index].stop.cancel();
                    members.remove(index).end().await;
                }
                Fault::Kill => {
                    assert!(members[index].interruptions.send(Interruption::Kill).is_ok());
                    members.remove(index).end().await;
                }
                Fault::Pause => {
                    let (_resume, paused) = mpsc::channel();
                    assert!(members[index].interruptions.send(Interruption::Pause(paused)).is_ok());
                    let is_out = async || members_of().await.iter().all(|it| it.member != id);
                    until_async("the end of the session", is_out).await;
                }
            }
        }
    };
    let both = async { tokio::join!(disturb, watch_commits(&client, &history, total)) };
    tokio::time::timeout(Duration::from_mins(5), both).await.unwrap();
    until("the loss", || history.lock().unwrap().losses > 0).await;
    for member in members {
        member.stop.cancel();
        member.end().await;
    }
    let history = history.lock().unwrap();
    assert_eq!((history.finished.len(), history.overlaps), (total, 0));
    assert!(history.errors > 0 && history.panics > 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn handlers_finish_every_record_through_each_fault() {
    run(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for many sessions to expire"]
async fn handlers_finish_every_record_through_many_faults() {
    run(8).await;
}
