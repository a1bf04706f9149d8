//! Proves that a search by time finds exactly the records of its times, and reads little, whether
//! the zone maps come from appends, from their files or from the indexer.

use std::path::PathBuf;

use thalweg_protocol::batch::{
    BatchBuilder, BatchHeader, BatchLimits, Compression, NO_HEADERS, Scratch, check_visiting,
};
use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::{TimeRange, TimestampMs};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::{
    CheckedBatch, KeyIndexOptions, KeyIndexStep, LogOptions, SearchRequest, ZONE_MAP_SUFFIX,
};

use crate::transactions::bench::{Bench, NOW};

const MIB: u64 = 1 << 20;

/// The record in the middle of a batch that is far older than its neighbours.
const LATE: i64 = 1_201;

const LIMITS: BatchLimits = BatchLimits {
    delay: None,
    batch_bytes_max: 1 << 20,
    inflated_bytes_max: 1 << 20,
    ratio_max: 1_000,
    timestamp_max: TimestampMs::new(i64::MAX),
    timestamp_min: TimestampMs::new(0),
    keys_required: false,
};

/// 24 MiB in three segments. A record's time is its offset, but that of `LATE` is 15.
fn filled(compression: Compression) -> Bench {
    let mut bench = Bench::with(LogOptions { segment_bytes: 10 << 20, ..LogOptions::default() });
    let mut random = fastrand::Rng::with_seed(1);
    let mut value = vec![0; 16 << 10];
    for base in (0..1_500).step_by(3) {
        let mut builder = BatchBuilder::new(compression, 1 << 20);
        for offset in base..base + 3 {
            random.fill(&mut value[..15 << 10]);
            let time = NOW.plus(if offset == LATE { 15 } else { offset });
            builder.try_append(time, None, Some(&value), NO_HEADERS).unwrap();
        }
        let bytes = builder.build_unsequenced();
        let valid = check_visiting(&bytes, &LIMITS, &mut Scratch::new(), None::<&mut ()>).unwrap();
        bench.store(&CheckedBatch::of(valid, bytes));
    }
    bench
}

/// Checks the hits of the times from 10 to 20, and returns the bytes that were read for them.
fn search(bench: &Bench) -> u64 {
    let mut filter = RecordFilter::new();
    filter.times = TimeRange::new(Some(NOW.plus(10)), Some(NOW.plus(20)));
    let reader = bench.reader();
    let found = reader.search(&SearchRequest::new(&filter, reader.log_end()), &|| true).unwrap();
    let offsets: Vec<_> = found.hits.iter().rev().map(|hit| hit.offset.get()).collect();
    assert_eq!(offsets, (10..20).chain([LATE]).collect::<Vec<_>>());
    found.bytes_read
}

fn index_all(bench: &Bench) {
    let step = || bench.reader().index_times(&KeyIndexOptions::default()).unwrap();
    assert!((0..100).any(|_| step() == KeyIndexStep::Idle), "the indexer never gets idle");
}

fn files(bench: &Bench) -> Vec<PathBuf> {
    let mut files = bench.disk.list(bench.reader().folder()).unwrap();
    files.retain(|path| path.to_str().unwrap().ends_with(ZONE_MAP_SUFFIX));
    files.sort();
    files
}

#[test]
fn appends_and_files_spare_a_search_the_other_zones() {
    for compression in [Compression::None, Compression::Lz4] {
        let mut bench = filled(compression);
        assert!(search(&bench) < 6 * MIB);
        bench.close();
        bench.restart(SimDisk::kill);
        assert_eq!(files(&bench).len(), 3);
        assert!(search(&bench) < 6 * MIB);
    }
}

#[test]
fn indexer_adds_compressed_copies() {
    let leader = filled(Compression::Lz4);
    let mut follower = Bench::with(leader.options.clone());
    follower.catch_up_with(&leader);
    assert!(search(&follower) > 20 * MIB);
    index_all(&follower);
    assert!(search(&follower) < 6 * MIB);
}

#[test]
fn missing_and_stale_files_cost_only_time() {
    let mut bench = filled(Compression::None);
    let files = files(&bench);
    // The first segment gets the map of other batches, none of which has the wanted times.
    let mut other = Bench::with(bench.options.clone());
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    for _ in 0..30 {
        builder.try_append(NOW, None, Some(&[0; 4096]), NO_HEADERS).unwrap();
    }
    let bytes = builder.build_unsequenced();
    other.store(&CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes));
    other.close();
    let stale = other.disk.read_small(&files[0], 1 << 20).unwrap();
    bench.close();
    bench.restart(|disk| {
        disk.kill();
        for path in &files {
            disk.remove(path).unwrap();
        }
        disk.create(&files[0]).unwrap().write_at(0, &[&stale]).unwrap();
    });
    assert!(search(&bench) > 19 * MIB);
    index_all(&bench);
    bench.close();
    bench.restart(SimDisk::kill);
    assert!(search(&bench) < 6 * MIB);
}
