//! Measures how much a consumer that reads a topic from the beginning slows down a producer, with
//! data in memory and with data only on disk.
//!
//! Mapped files stay in the page cache even after `fadvise`. So the broker is stopped before its
//! files are dropped from the cache, and then restarted. `fincore` checks that they are gone, and
//! `/proc/<pid>/io` counts what was then read from disk. Only these two are asserted; all other
//! results are just printed.

use std::fmt;
use std::ops::AddAssign;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

use thalweg_client::{Client, StartAt};
use thalweg_harness::{Broker, runtime, say};
use thalweg_storage::fs::{FileSystem, OsFileSystem};

use crate::good::{self, TARGET};
use crate::measure::{Fixture, PART, ROUNDS, Side, fill, fixture};

/// More than the consumer reads in one round.
const BACKFILL_BYTES: usize = 6 << 30;

const SETTINGS: &[&str] = &["log.level=error"];

pub fn run() {
    let mut fixture = fixture(SETTINGS);
    fill(&fixture, BACKFILL_BYTES);
    let [mut alone, mut hot, mut cold] = [Side::default(), Side::default(), Side::default()];
    let mut hot_cost = Cost::default();
    let mut cold_cost = Cost::default();
    for _ in 0..ROUNDS {
        put_out(&mut fixture);
        alone.latency(&fixture);
        let read = beside_a_reader(&fixture, &mut cold, u64::MAX);
        // The records that were just read are in the page cache.
        hot_cost += beside_a_reader(&fixture, &mut hot, read.read_bytes / 2);
        cold_cost += read;
    }
    assert!(
        cold_cost.disk_bytes * 10 > cold_cost.read_bytes * 9,
        "vacuous: {} of {} bytes were read from the disk",
        cold_cost.disk_bytes,
        cold_cost.read_bytes
    );
    alone.report("alone");
    cold.report(&format!("beside a reader of cold data, {cold_cost}"));
    hot.report(&format!("beside a reader of hot data, {hot_cost}"));
}

/// How much was read, and the CPU time it took.
#[derive(Clone, Copy, Default)]
struct Cost {
    read_bytes: u64,
    disk_bytes: u64,
    broker_cpu_ms: u64,
    test_cpu_ms: u64,
}

impl AddAssign for Cost {
    fn add_assign(&mut self, other: Self) {
        self.read_bytes += other.read_bytes;
        self.disk_bytes += other.disk_bytes;
        self.broker_cpu_ms += other.broker_cpu_ms;
        self.test_cpu_ms += other.test_cpu_ms;
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} MiB read, {} MiB from the disk, broker {} ms and clients {} ms of CPU in {} s",
            self.read_bytes >> 20,
            self.disk_bytes >> 20,
            self.broker_cpu_ms,
            self.test_cpu_ms,
            PART.as_secs() * ROUNDS as u64,
        )
    }
}

/// Measures a producer while a consumer reads from the beginning. The consumer starts again after
/// `again_after` bytes.
fn beside_a_reader(fixture: &Fixture, side: &mut Side, again_after: u64) -> Cost {
    let pid = fixture.broker.pid();
    let me = std::process::id();
    let disk = disk_bytes(pid);
    let broker = cpu_ms(pid);
    let test = cpu_ms(me);
    let done = AtomicBool::new(false);
    let read_bytes = std::thread::scope(|scope| {
        let done = &done;
        let broker = &fixture.broker;
        let reader = scope.spawn(move || {
            let client = good::client(broker);
            runtime().block_on(read_until(&client, done, again_after))
        });
        side.latency(fixture);
        done.store(true, Ordering::Relaxed);
        reader.join().unwrap()
    });
    Cost {
        read_bytes,
        disk_bytes: disk_bytes(pid) - disk,
        broker_cpu_ms: cpu_ms(pid) - broker,
        test_cpu_ms: cpu_ms(me) - test,
    }
}

/// Reads the target topic from its beginning, as fast as possible.
async fn read_until(client: &Client, done: &AtomicBool, again_after: u64) -> u64 {
    let mut bytes = 0;
    while !done.load(Ordering::Relaxed) {
        let builder = client.consumer().topic(TARGET, StartAt::Earliest).stop_at_end();
        let mut consumer = builder.build().await.unwrap();
        let mut taken = 0;
        while let Some(record) = consumer.next().await {
            taken += record.unwrap().value.map_or(0, |value| value.len() as u64);
            if done.load(Ordering::Relaxed) || taken >= again_after {
                break;
            }
        }
        bytes += taken;
    }
    bytes
}

/// Drops all log files from the page cache, and restarts the broker.
fn put_out(fixture: &mut Fixture) {
    assert_eq!(fixture.broker.stop(), 0, "{}", fixture.broker.log());
    let data = fixture.temp.path().join("data");
    let logs = logs(&data);
    for path in &logs {
        let file = OsFileSystem.open(path).unwrap();
        file.sync().unwrap();
        // A length of zero means the whole file.
        file.forget(0, 0);
    }
    match resident(&logs) {
        Some(bytes) => assert!(bytes < 64 << 20, "vacuous: {bytes} bytes are still in memory"),
        None => {
            say("there is no fincore to ask; the bytes read from the disk must show it");
        }
    }
    fixture.broker = Broker::start_set(&data, SETTINGS, &[]);
    fixture.client = good::client(&fixture.broker);
}

fn logs(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(logs(&path));
        } else if path.extension().is_some_and(|end| end == "log") {
            found.push(path);
        }
    }
    found
}

/// The number of bytes of these files in the page cache, or `None` without `fincore`.
fn resident(files: &[PathBuf]) -> Option<u64> {
    let mut command = Command::new("fincore");
    let output = command.args(["--bytes", "--noheadings", "--output", "RES"]).args(files).output();
    let text = String::from_utf8(output.ok()?.stdout).unwrap();
    Some(text.split_whitespace().map(|bytes| bytes.parse::<u64>().unwrap()).sum())
}

/// The bytes that a process has read from disks.
fn disk_bytes(pid: u32) -> u64 {
    let text = std::fs::read_to_string(format!("/proc/{pid}/io")).unwrap();
    let read = text.lines().find_map(|line| line.strip_prefix("read_bytes: ")).unwrap();
    read.parse().unwrap()
}

/// The CPU time of a process, measured in hundredths of a second.
fn cpu_ms(pid: u32) -> u64 {
    let text = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    let fields = text.rsplit(')').next().unwrap().split_whitespace();
    fields.skip(11).take(2).map(|ticks| ticks.parse::<u64>().unwrap() * 10).sum()
}
