//! Proves that a follower of a compacted log ends up with the same keys as its leader, however often it was away: a
//! deleted key stays deleted.
//!
//! Two real logs run on two simulated disks. Random schedules append, compact both sides, and let the follower fetch,
//! go away and come back. At the end it catches up, and both logs must have the same last value for each key.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use fastrand::Rng;
use thalweg_protocol::batch::{BatchBuilder, BatchHeader, BatchReader, Compression, NO_HEADERS};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TimestampMs};
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::{
    CheckedBatch, CompactionOptions, CompactionRequest, Log, LogDir, LogDirOptions, LogOptions,
    OpenFiles, Owner, PartitionMetadata, compact,
};

use super::world::partition;
use crate::lives::number;

/// The last value of each key that is not deleted.
type Values = BTreeMap<Vec<u8>, Vec<u8>>;

/// Counts of all runs together.
#[derive(Debug, Default)]
struct Seen {
    /// Fetches that began inside an empty batch of the leader.
    shortened: u64,
    started_over: u64,
    removed_tombstones: u64,
    /// Cases in which the follower could continue because a tombstone had been kept for it.
    went_on: u64,
}

fn log(seed: u64) -> Log {
    let owner = Owner { node: BrokerId::new(1), cluster: None };
    let options =
        LogDirOptions { free_bytes_min: 0, reserve_bytes: 0, open_files: OpenFiles::new(3) };
    let disk = Arc::new(SimDisk::new(seed));
    let dir = LogDir::open(disk, Path::new("/data"), &owner, options).unwrap();
    let options = LogOptions {
        segment_bytes: 2048,
        compaction: Some(CompactionOptions {
            delete_retention_ms: 3_000,
            ..CompactionOptions::default()
        }),
        ..LogOptions::default()
    };
    let name = PartitionMetadata { topic: partition().topic, name: "keys".to_owned() };
    Log::create(&dir, partition(), &name, options, TimestampMs::new(0)).unwrap()
}

fn append(log: &mut Log, rng: &mut Rng, epoch: i32, now: TimestampMs) {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    for _ in 0..rng.usize(1..4) {
        let value = rng.bool().then(|| vec![rng.u8(..); 20]);
        builder.try_append(now, Some(&[rng.u8(0..40)]), value.as_deref(), NO_HEADERS).unwrap();
    }
    let bytes = builder.build_unsequenced();
    let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
    log.append(&batch, LeaderEpoch::new(epoch), now).unwrap();
}

fn run(log: &mut Log, now: TimestampMs, tombstones_kept_from: Offset) -> u64 {
    log.roll().unwrap();
    let reader = log.reader();
    let high_watermark = reader.sync().unwrap();
    let request =
        CompactionRequest { high_watermark, now, memory_bytes_max: 1 << 20, is_asked: true };
    let log = RefCell::new(log);
    let with_log = |with: &mut dyn FnMut(&mut Log)| {
        with(&mut log.borrow_mut());
        true
    };
    compact(&reader, &with_log, &|| tombstones_kept_from, &request, &mut |_| true)
        .unwrap()
        .removed_tombstones
}

fn fetch(leader: &Log, follower: &mut Log, bytes_max: usize, now: TimestampMs, seen: &mut Seen) {
    let from = follower.log_end();
    let stored = leader.reader().read(from, bytes_max, leader.log_end(), true).unwrap();
    let read = leader.reader().read_replica(from, bytes_max, true).unwrap();
    seen.shortened += u64::from(stored.bytes() != read.bytes());
    follower.append_replicated(read.bytes(), now).unwrap();
}

fn values(log: &Log) -> Values {
    let reader = log.reader();
    let (mut at, mut values) = (reader.log_start(), Values::new());
    while at < reader.log_end() {
        let read = reader.read(at, 10_000, reader.log_end(), true).unwrap();
        at = read.next();
        for batch in BatchReader::new(read.into_bytes()) {
            for record in &batch.unwrap().records().unwrap() {
                let record = record.unwrap();
                let key = record.key.unwrap().to_vec();
                match record.value {
                    Some(value) => drop(values.insert(key, value.to_vec())),
                    None => drop(values.remove(&key)),
                }
            }
        }
    }
    values
}

fn life(seed: u64, seen: &mut Seen) {
    let mut rng = Rng::with_seed(seed);
    let (mut leader, mut follower) = (log(seed), log(seed + 1));
    let (mut now, mut epoch, mut is_away) = (TimestampMs::new(1_000_000), 0, false);
    for _ in 0..400 {
        now = now.plus(rng.i64(0..100));
        match rng.u8(0..100) {
            0..55 => append(&mut leader, &mut rng, epoch, now),
            55..58 => epoch += 1,
            58..64 => {
                let kept = if is_away { Offset::new(i64::MAX) } else { follower.log_end() };
                seen.removed_tombstones += run(&mut leader, now, kept);
            }
            64..67 => drop(run(&mut follower, now, Offset::new(i64::MAX))),
            67..70 if is_away => {
                is_away = false;
                let has_records = follower.log_end() > follower.log_start();
                if has_records && follower.log_end() < leader.reader().removed_tombstones_end() {
                    let at = leader.log_start();
                    follower.start_over(at, &leader.start_state(at), now).unwrap();
                    seen.started_over += 1;
                } else {
                    seen.went_on += 1;
                }
            }
            67..69 => is_away = true,
            _ if !is_away => fetch(&leader, &mut follower, rng.usize(1..2000), now, seen),
            _ => {}
        }
    }
    if is_away && follower.log_end() < leader.reader().removed_tombstones_end() {
        let at = leader.log_start();
        follower.start_over(at, &leader.start_state(at), now).unwrap();
    }
    while follower.log_end() < leader.log_end() {
        fetch(&leader, &mut follower, 5_000, now, seen);
    }
    assert_eq!(values(&follower), values(&leader), "SEED={seed}");
    let removed = |log: &Log| log.reader().removed_tombstones_end();
    assert!(removed(&follower) <= follower.log_end(), "SEED={seed}");
}

#[test]
#[ignore = "slow: takes seconds"]
fn follower_of_compacted_log_has_same_keys() {
    let mut seen = Seen::default();
    let seeds = number("SEED").map_or(1..200, |seed| seed..seed + 1);
    let is_one = seeds.clone().count() == 1;
    for seed in seeds {
        life(seed, &mut seen);
    }
    let Seen { shortened, started_over, removed_tombstones, went_on } = seen;
    let all = [shortened, started_over, removed_tombstones, went_on];
    assert!(is_one || all.iter().all(|times| *times > 10), "vacuous: {seen:?}");
}
