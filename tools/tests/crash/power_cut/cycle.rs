//! One cycle: publish, cut the power, restart, and compare the stored records with the acknowledged ones.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;
use std::sync::Arc;

use fastrand::Rng;
use thalweg_client::{Client, Record, StartAt};
use tokio::time::timeout;

use super::history::{History, Id, RecordPosition, check_order, identify};
use super::load::{Load, REPLICATED, SYNCED, create_topics};
use super::server::{Planted, Server};
use crate::support::DEADLINE;
use crate::support::image::Image;

/// Acknowledged records before syncs are blocked. Few enough not to fill a segment, because a new segment waits for a sync.
const BEFORE_HOLD: u64 = 200;

/// Records that are sent and acknowledged while syncs are blocked.
const AFTER_HOLD: u64 = 100;

/// Totals over all cycles.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    pub cuts: usize,
    /// Power cuts while records were in flight.
    pub cuts_in_load: usize,
    pub in_flight_bytes: usize,
    pub acknowledged: usize,
    /// Lost records that the synced topic had acknowledged.
    pub lost: usize,
    /// Records that were read before the cut.
    pub seen: usize,
    /// Records that were read before the cut and are lost or changed after it.
    pub unseen: usize,
    /// Lost records that the replicated topic had acknowledged before a sync. They prove that the power was really cut.
    pub lost_unsynced: usize,
    /// Bytes that recovery removed as torn writes.
    pub recovery_cut_bytes: u64,
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.cuts += other.cuts;
        self.cuts_in_load += other.cuts_in_load;
        self.in_flight_bytes += other.in_flight_bytes;
        self.acknowledged += other.acknowledged;
        self.lost += other.lost;
        self.seen += other.seen;
        self.unseen += other.unseen;
        self.lost_unsynced += other.lost_unsynced;
        self.recovery_cut_bytes += other.recovery_cut_bytes;
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} power cuts, {} of them in load; at the cuts {} bytes in flight; {} records acknowledged as synced, \
             {} of them lost; {} records read before, {} of them gone or changed; {} records lost that were \
             acknowledged unsynced, as asked for; recovery truncated {} bytes",
            self.cuts,
            self.cuts_in_load,
            self.in_flight_bytes,
            self.acknowledged,
            self.lost,
            self.seen,
            self.unseen,
            self.lost_unsynced,
            self.recovery_cut_bytes,
        )
    }
}

/// Runs one cycle on a new image. Fails on wrong order or content. Lost records are counted; without a planted defect they
/// fail the test, too.
pub async fn run(mut image: Image, seed: u64, planted: Option<&Planted>) -> Tally {
    let (data, log) = (image.mount_point().join("data"), image.beside("broker"));
    let server = Server::start(&data, &log, planted);
    let history = Arc::new(History::new(SYNCED));
    let in_flight_bytes = load_until_cut(&server, &image, &history, seed, planted).await;
    server.kill();
    image.power_on().unwrap();

    // Restart without the defect: its damage is already on disk.
    let server = Server::start(&data, &log, None);
    let recovery_cut_bytes = server.counter("thalweg_recovery_cut_bytes_total").await;
    let client = server.client();
    let mut read = read_all(&client, SYNCED).await;
    read.append(&mut read_all(&client, REPLICATED).await);
    check_order(&read);
    let (lost, unseen) = (history.lost(SYNCED, &read), history.unseen(SYNCED, &read));
    if planted.is_none() && !(lost.is_empty() && unseen.is_empty()) {
        let broker = server.log();
        panic!("seed {seed}: lost {lost:?}; read before the cut, but lost: {unseen:?}\n{broker}");
    }
    goes_on(&client).await;
    drop(client);
    server.kill();
    Tally {
        cuts: 1,
        cuts_in_load: usize::from(in_flight_bytes > 0),
        in_flight_bytes,
        acknowledged: history.acknowledged_of(SYNCED),
        lost: lost.len(),
        seen: history.seen_count(),
        unseen: unseen.len(),
        lost_unsynced: history.lost(REPLICATED, &read).len(),
        recovery_cut_bytes,
    }
}

/// Publishes until the number of acknowledgements that the seed determines, then cuts the power while records are in flight.
async fn load_until_cut(
    server: &Server,
    image: &Image,
    history: &Arc<History>,
    seed: u64,
    planted: Option<&Planted>,
) -> usize {
    let client = server.client();
    create_topics(&client).await;
    let load = Load::start(&client, history);
    if let Some(planted) = planted {
        reach(history, BEFORE_HOLD, server).await;
        planted.shim.hold_syncs();
        // A sync that was already running may still store the records sent before.
        reach(history, history.sent() + AFTER_HOLD, server).await;
    } else {
        reach(history, Rng::with_seed(seed).u64(200..6_000), server).await;
    }
    let in_flight_bytes = history.end();
    image.cut_power().unwrap();
    load.stop().await;
    in_flight_bytes
}

async fn reach(history: &History, acknowledged: u64, server: &Server) {
    let reached = timeout(DEADLINE, history.reaches(acknowledged)).await;
    assert!(reached.is_ok(), "{acknowledged} acknowledgements took too long:\n{}", server.log());
}

async fn read_all(client: &Client, topic: &'static str) -> BTreeMap<RecordPosition, Id> {
    let builder = client.consumer().topic(topic, StartAt::Earliest).stop_at_end();
    let mut consumer = builder.build().await.unwrap();
    let mut read = BTreeMap::new();
    while let Some(record) =
        timeout(DEADLINE, consumer.next()).await.expect("no record within the deadline")
    {
        let (position, id) = identify(topic, &record.unwrap());
        read.insert(position, id);
    }
    read
}

/// Checks that the topics accept records after the restart.
async fn goes_on(client: &Client) {
    let producer = client.producer().build().await.unwrap();
    for topic in [SYNCED, REPLICATED] {
        for partition in 0..3 {
            let receipt =
                producer.send(Record::to(topic).partition(partition).value("after")).await;
            timeout(DEADLINE, receipt.unwrap()).await.expect("no answer").unwrap();
        }
    }
}
