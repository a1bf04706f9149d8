//! Two mirrors, which `thalweg migrate` fills from a source, and a queue that works through both of
//! them.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_client::{Acknowledgement, Client, Delivery, NewQueue, Queue, Verdict};
use thalweg_harness::{say, until_async};
use thalweg_test::history::Journal;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::store::SEGMENT_MS;
use crate::cluster::brokers::{BROKERS, Cluster, lead};
use crate::cluster::source::{COUNTED, LEDGER, MigrateProcess, Source, check_takeover, is_aborted};

pub const QUEUE: &str = "auditors";

const TOPICS: [&str; 2] = [COUNTED, LEDGER];

/// The pause of the source's writers after each record.
const PAUSE: Duration = Duration::from_millis(200);

/// The most records that the worker takes at a time, and its wait for them and after a failure.
const RECORDS_MAX: usize = 100;
const WAIT: Duration = Duration::from_millis(500);

/// The offsets of [`COUNTED`] that the queue has delivered.
type Delivered = Arc<Mutex<BTreeSet<i64>>>;

pub struct Mirrors {
    source: Source,
    copier: MigrateProcess,
    /// The copier's `--config`, without which it would undo the short segments of the tiered
    /// mirror.
    setting: String,
    delivered: Delivered,
    worker: JoinSet<()>,
}

impl Mirrors {
    pub async fn start(cluster: &Cluster, application: &Client, journal: &Journal) -> Self {
        let source = Source::start(&cluster.folder().join("source"), PAUSE).await;
        let setting = format!("--config=segment.ms={SEGMENT_MS}");
        let copier = source.start_copier(cluster, &[&setting]);
        source.until_followed(&cluster.client()).await;
        let queue = NewQueue::new(QUEUE)
            .topic(COUNTED)
            .topic(LEDGER)
            .setting("share.isolation.level", "read_committed")
            .setting("share.record.lock.duration.ms", "3000")
            .setting("share.delivery.count.limit", "0");
        application.admin().create_queue(queue).await.unwrap();
        let delivered = Delivered::default();
        let mut worker = JoinSet::new();
        worker.spawn(work(application.queue(QUEUE), Arc::clone(&delivered), journal.clone()));
        Self { source, copier, setting, delivered, worker }
    }

    pub fn delivered(&self) -> u64 {
        self.delivered.lock().unwrap().len() as u64
    }

    /// Ends the writes to the source, verifies the mirrors on every broker, and promotes them
    /// without a loss.
    pub async fn finish(mut self, cluster: &Cluster) {
        let client = cluster.client();
        self.copier.assert_runs();
        self.source.until_followed(&client).await;
        self.source.stop_writers().await;
        self.source.end_transaction().await;
        until_async("the queue has finished every record of the source", async || {
            let offsets = client.admin().group_offsets(QUEUE).await.ok()?;
            for topic in TOPICS {
                let start = offsets.iter().find(|it| it.topic.as_str() == topic)?.offset.get();
                self.source.stable_end(topic).await.filter(|end| *end == start)?;
            }
            Some(())
        })
        .await;
        self.worker.shutdown().await;
        let mut equal = 0;
        for place in 0..BROKERS {
            lead(&client.admin(), &TOPICS, place).await;
            // Groups follow in rounds. The promotion waits for them, and they are compared
            // afterwards.
            equal = self.source.verify(cluster, &[&self.setting, "--skip", "groups"]);
        }
        cluster.run(&self.source.migrate(&["promote", "--all", "--yes"])).good();
        self.copier.kill();
        let end = self.source.stable_end(COUNTED).await.unwrap();
        let at_source = (end, self.source.committed().await);
        assert_eq!(check_takeover(cluster).await, at_source, "the end and the group's offset");
        let skipped = (0..end).find(|offset| !self.delivered.lock().unwrap().contains(offset));
        assert_eq!(skipped, None, "queue {QUEUE} has skipped an offset of {COUNTED}");
        say(&format!("{equal} records of the mirrors are verified on each broker, and promoted"));
    }
}

/// Accepts every record, and checks its value.
async fn work(queue: Queue, delivered: Delivered, journal: Journal) {
    loop {
        let Ok(deliveries) = queue.receive(RECORDS_MAX, WAIT).await else {
            sleep(WAIT).await;
            continue;
        };
        for Delivery { record, receipt, .. } in &deliveries {
            let number =
                record.value.as_deref().and_then(|it| str::from_utf8(it).ok()?.parse().ok());
            let is_right = if receipt.topic.as_str() == COUNTED {
                delivered.lock().unwrap().insert(record.offset.get());
                number == Some(record.offset.get())
            } else {
                number.is_some_and(|number| !is_aborted(number))
            };
            if !is_right {
                journal.add_problem(format!("queue {QUEUE} has delivered {receipt:?}: {record:?}"));
            }
        }
        let accepted =
            deliveries.iter().map(|it| Acknowledgement::new(&it.receipt, Verdict::Accept));
        // After a failure, the records are delivered again.
        drop(queue.acknowledge(accepted.collect::<Vec<_>>()).await);
    }
}
