//! A topic whose producer writes until it is refused.
//!
//! A stop comes about two seconds late, which on these small disks would be the rest of the disk.
//! So the producer slows down while one of its disks is near the marks.

use std::time::Duration;

use thalweg_client::{Client, Compression, ErrorCode, Record};
use thalweg_harness::{DEADLINE, runtime};
use tokio::time::{sleep, timeout};

use super::fleet::Fleet;

pub const FLOOD: &str = "clicks";
const PARTITIONS: i32 = 4;

/// The part of the line that a broker logs for each new stop.
const STOP_LINE: &str = "a disk stops new records";

const ROUND: Duration = Duration::from_millis(250);
const RECORD_BYTES_MIN: u64 = 16 << 10;
const RECORD_BYTES_MAX: u64 = 512 << 10;

pub struct Flood {
    topic_id: String,
}

impl Flood {
    /// Returns once the cluster has refused a record.
    pub fn until_stopped(fleet: &Fleet) -> Self {
        let create = format!("topic create {FLOOD} --partitions {PARTITIONS}");
        let created = fleet.run(&format!("{create} --config segment.bytes=1MiB --output json"));
        let flood = Self { topic_id: created.good().json()["topic_id"].as_str().unwrap().into() };
        runtime().block_on(async {
            let rounds = async {
                let client = Client::builder().bootstrap(fleet.addresses()).build().unwrap();
                let producer = client.producer().compression(Compression::None);
                let producer = producer.storage_full_timeout(8 * ROUND).build().await.unwrap();
                loop {
                    for partition in 0..PARTITIONS {
                        let value = vec![b'x'; flood.record_bytes(fleet, partition)];
                        let record = Record::to(FLOOD).partition(partition).value(&value);
                        if let Err(error) = producer.send(record).await.unwrap().await {
                            assert_eq!(error.code(), Some(ErrorCode::StorageFull), "{error}");
                            return;
                        }
                    }
                    sleep(ROUND).await;
                }
            };
            timeout(2 * DEADLINE, rounds).await.expect("the flood is stopped");
        });
        flood
    }

    /// Waits until each partition has taken a record.
    pub fn await_resumption(fleet: &Fleet) {
        runtime().block_on(async {
            let client = Client::builder().bootstrap(fleet.addresses()).build().unwrap();
            let producer = client.producer().delivery_timeout(DEADLINE).build().await.unwrap();
            for partition in 0..PARTITIONS {
                let record = Record::to(FLOOD).partition(partition).value("again");
                producer.send(record).await.unwrap().await.expect("the flood resumes");
            }
        });
    }

    /// A quarter of the way to the marks, on the partition's disk that is the nearest to them. A
    /// disk that the cluster can spare fills up, and then slows nothing down.
    fn record_bytes(&self, fleet: &Fleet, partition: i32) -> usize {
        let folder = format!("{}-{partition}", self.topic_id);
        let disks = fleet.machines().flat_map(|(_, machine)| machine.disks());
        let own = disks.filter(|disk| disk.path.join(&folder).exists() && disk.used_percent() < 97);
        let ways = own.map(|disk| (disk.room_bytes() / 100 * 84).saturating_sub(disk.used_bytes()));
        let way = ways.min().unwrap_or(u64::MAX);
        (way / 4).clamp(RECORD_BYTES_MIN, RECORD_BYTES_MAX).try_into().unwrap()
    }
}

/// All lines in which a broker has ever logged a stop.
pub fn logged_stops(fleet: &Fleet) -> Vec<String> {
    let mut stops = Vec::new();
    for (id, machine) in fleet.machines() {
        let log = machine.log();
        let lines = log.lines().filter(|line| line.contains(STOP_LINE));
        stops.extend(lines.map(|line| format!("broker {id}: {line}")));
    }
    stops
}
