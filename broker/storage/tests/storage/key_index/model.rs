//! Random histories with transactions, rolls, truncations, retention, compaction, kills and power
//! failures. The indexer takes some steps in between, and its files are damaged or replaced by
//! earlier versions. After each step, searches with random filters, ranges and limits must equal a
//! plain scan. Each history ends with damage to a segment.
//!
//! `SEED=7 cargo test -p thalweg-storage --test storage key_index::model` replays one seed, `N=…`
//! sets the number of seeds.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::env;
use std::path::PathBuf;

use fastrand::Rng;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::batch::{BatchBuilder, BatchHeader, BatchReader, Compression, NO_HEADERS};
use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::{LeaderEpoch, Offset, Sequence, TransactionNumber};
use thalweg_safeguards::defects::Defect;
use thalweg_scenarios::assert_caught_by_any;
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::{Crash, SimDisk};
use thalweg_storage::{
    CheckedBatch, CompactionOptions, CompactionRequest, KeyIndexOptions, Log, LogOptions,
    SearchRequest, compact,
};

use super::support::{by_key, content, index_all, index_files, options, overwrite, plain_scan};
use crate::transactions::bench::{Bench, NOW, pair};

/// The first two have the same CRC-32.
const KEYS: [&str; 8] = ["plumless", "buckeroo", "", "a", "b", "c", "d", "e"];

const WRONG_HITS: &str = "the hits differ from those of a scan";

/// How often each kind of step has had an effect.
type Seen = BTreeMap<&'static str, u64>;

struct World<'a> {
    random: Rng,
    bench: Bench,
    options: KeyIndexOptions,
    /// Rises with every truncation and restart, as in a cluster.
    epoch: i32,
    high_watermark: Offset,
    /// Versions that index files have had.
    versions: Vec<(PathBuf, Vec<u8>)>,
    seen: &'a mut Seen,
}

impl World<'_> {
    fn note(&mut self, what: &'static str, count: impl TryInto<u64>) {
        *self.seen.entry(what).or_default() += count.try_into().ok().unwrap();
    }

    fn any_offset(&mut self) -> Offset {
        let reader = self.bench.reader();
        Offset::new(self.random.i64(reader.local_start().get()..=reader.log_end().get()))
    }

    fn step(&mut self) {
        match self.random.u8(0..100) {
            0..45 => (0..3).for_each(|_| self.append()),
            45..70 => self.index(),
            70..75 => self.bench.log().roll().unwrap(),
            75..78 => {
                // Also below the high watermark, as after an unclean election.
                let to = self.any_offset().max(self.any_offset());
                self.epoch += 1;
                self.change("interrupted truncations", |log| log.truncate(to, NOW).is_ok());
            }
            78..80 => {
                let to = self.any_offset().min(self.any_offset()).min(self.high_watermark);
                self.change("interrupted deletions", |log| log.delete_below(to).is_ok());
            }
            80..84 => self.compact(),
            84..87 => self.power_failure(),
            87..89 => self.restart(SimDisk::kill),
            89..94 => self.damage_index(),
            _ => self.restore_index(),
        }
        let reader = self.bench.reader();
        self.high_watermark = self.high_watermark.clamp(reader.local_start(), reader.log_end());
        (0..2).for_each(|_| self.check());
    }

    fn append(&mut self) {
        let codec = self.random.choice([Compression::None, Compression::None, Compression::Lz4]);
        let mut builder = BatchBuilder::new(codec.unwrap(), 1 << 20);
        for _ in 0..self.random.u8(1..5) {
            let key = self.random.choice(KEYS).filter(|_| self.random.u8(0..8) > 0);
            let value = format!("value {}", self.random.u16(..));
            let value = (self.random.u8(0..8) > 0).then_some(value.as_bytes());
            builder.try_append(NOW, key.map(str::as_bytes), value, NO_HEADERS).unwrap();
        }
        let checked =
            |bytes: bytes::Bytes| CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
        let producer = pair(self.random.i64(1..3), 0);
        let epoch = LeaderEpoch::new(self.epoch);
        let log = self.bench.log();
        let last = log.producers().last_marker(producer.id);
        let number = TransactionNumber::new(last.map_or(1, |last| last.number.get() + 1));
        let batch = match self.random.u8(0..10) {
            0..5 => checked(builder.build_unsequenced()),
            5..8 => {
                let batches = log.producers().batches(producer.id);
                let last = batches.and_then(|(_, batches)| Some(batches.last()?.last.get()));
                let sequence = Sequence::new(last.map_or(0, |last| last + 1));
                checked(builder.build_transactional(producer.id, producer.epoch, sequence))
                    .permitted(number)
            }
            kind => {
                let marker = if kind == 8 { Marker::Abort } else { Marker::Commit };
                log.append_marker(producer, number, marker, epoch, NOW).unwrap();
                return;
            }
        };
        log.append(&batch, epoch, NOW).unwrap();
    }

    /// Commits all records and takes some steps, sometimes up to a power failure in the middle of a
    /// write.
    fn index(&mut self) {
        self.bench.checkpoint();
        let reader = self.bench.reader();
        let disk = self.bench.disk.clone();
        self.high_watermark = reader.log_end();
        let is_doomed = self.random.u8(0..8) == 0;
        if is_doomed {
            disk.crash_at_write(self.random.u64(1..4));
        }
        for _ in 0..self.random.u8(1..30) {
            // A step fails if its file was replaced.
            drop(reader.index_keys(self.high_watermark, &self.options));
        }
        if is_doomed {
            self.note("interrupted index writes", disk.is_down());
            return self.power_failure();
        }
        assert!(self.bench.dir.refusal().is_none());
        if let Some(path) = self.random.choice(index_files(&disk, &reader)) {
            self.versions.push((path.clone(), content(&disk, &path)));
        }
    }

    fn compact(&mut self) {
        let reader = self.bench.reader();
        let high_watermark = self.high_watermark;
        let request = CompactionRequest {
            high_watermark,
            now: NOW,
            uncertainty_ms: 0,
            memory_bytes_max: 1 << 16,
            is_asked: true,
        };
        let mut removed = 0;
        self.change("interrupted compactions", |log| {
            let log = RefCell::new(log);
            let with_log = |work: &mut dyn FnMut(&mut Log)| {
                work(&mut log.borrow_mut());
                true
            };
            let done = compact(&reader, &with_log, &|| high_watermark, &request, &mut |_| true);
            done.map(|stats| removed = stats.removed_records).is_ok()
        });
        self.note("compacted records", removed);
    }

    /// Runs `change`, sometimes with a power failure at one of its syncs or after it.
    fn change(&mut self, interrupted: &'static str, change: impl FnOnce(&mut Log) -> bool) {
        if self.random.u8(0..3) > 0 {
            return assert!(change(self.bench.log()));
        }
        self.bench.disk.crash_at_sync(self.random.u64(1..5));
        let is_done = change(self.bench.log());
        self.note(interrupted, !is_done);
        self.power_failure();
    }

    fn power_failure(&mut self) {
        let crash = Crash::seeded(self.random.u64(..));
        self.restart(|disk| disk.crash(crash));
    }

    fn restart(&mut self, end: impl FnOnce(&SimDisk)) {
        self.bench.restart(end);
        self.epoch += 1;
    }

    fn damage_index(&mut self) {
        let disk = self.bench.disk.clone();
        let Some(path) = self.random.choice(index_files(&disk, &self.bench.reader())) else {
            return;
        };
        let mut bytes = content(&disk, &path);
        let Some(position) = self.random.choice(0..bytes.len()) else { return };
        match self.random.u8(0..4) {
            0 => bytes.truncate(position),
            1 => bytes[position..].fill(0),
            _ => bytes[position] ^= 1 << self.random.u8(0..8),
        }
        overwrite(&disk, &path, &bytes);
        self.note("damaged indexes", 1);
    }

    /// Brings back an earlier version of a file, as a crash may after its deletion.
    fn restore_index(&mut self) {
        let Some((path, bytes)) = self.random.choice(&self.versions) else { return };
        let disk = &self.bench.disk;
        if disk.exists(&path.with_extension("log")) {
            overwrite(disk, path, bytes);
            self.note("restored indexes", 1);
        }
    }

    /// Flips a bit in the records of a batch, before or after the batch is indexed.
    fn damage_segment(&mut self) {
        let reader = self.bench.reader();
        let disk = self.bench.disk.clone();
        self.bench.checkpoint();
        self.high_watermark = reader.log_end();
        let mut files = disk.list(reader.folder()).unwrap();
        files.retain(|path| path.extension().is_some_and(|it| it == "log"));
        let path = self.random.choice(files).unwrap();
        let batches = BatchReader::new(content(&disk, &path).into()).map_while(Result::ok);
        let sizes: Vec<_> = batches.map(|batch| batch.bytes().len()).collect();
        let Some(batch) = self.random.choice(0..sizes.len()) else { return };
        disk.flip_bit(&path, sizes[..=batch].iter().sum::<usize>() - 1, 0).unwrap();
        (0..2).for_each(|_| reader.expire_freshness());
        if self.random.bool() {
            self.restart(SimDisk::kill);
            for path in index_files(&disk, &reader) {
                disk.remove(&path).unwrap();
            }
            index_all(&self.bench.reader(), &self.options);
        }
        self.high_watermark = self.bench.reader().log_end();
        (0..10).for_each(|_| self.check());
    }

    fn any_filter(&mut self) -> RecordFilter {
        let key = by_key(self.random.choice(KEYS).unwrap());
        match self.random.u8(0..8) {
            0 => RecordFilter::new(),
            1 => RecordFilter::new().contains("7"),
            2 => key.contains("1"),
            // The key of an abort marker.
            3 => by_key("\0\0\0\0"),
            _ => key,
        }
    }

    fn check(&mut self) {
        let reader = self.bench.reader();
        let filter = self.any_filter();
        let mut request = SearchRequest::new(&filter, self.high_watermark);
        if self.random.bool() {
            request.offsets = self.any_offset().plus(-20)..self.any_offset().plus(20);
        }
        let uncommitted = plain_scan(&reader, &request).0.len();
        request.is_read_committed = self.random.bool();
        let (expected, unreadable) = plain_scan(&reader, &request);
        self.note("hidden records", uncommitted - expected.len());
        request.hits_max = self.random.choice([1, 3, usize::MAX]).unwrap();
        request.hit_bytes_max = self.random.choice([30, usize::MAX]).unwrap();
        request.read_bytes_max = self.random.choice([0, 500, u64::MAX]).unwrap();
        let asked = Cell::new(0_u32);
        let period = self.random.choice([1, 4, u32::MAX]).unwrap();
        let goes_on = || !(asked.replace(asked.get() + 1) + 1).is_multiple_of(period);
        let mut hits = Vec::new();
        let mut damaged = Vec::new();
        let mut skipped = 0;
        loop {
            let found = reader.search(&request, &goes_on).unwrap();
            assert!(found.hits.len() <= request.hits_max);
            hits.extend(found.hits);
            damaged.extend(found.damaged.iter().flat_map(|it| it.from.get()..it.next_good.get()));
            skipped += found.skipped_offsets;
            if found.resume == found.offsets.start {
                break;
            }
            assert!(found.resume < found.offsets.end, "no progress in {request:?}");
            request.offsets.end = found.resume;
        }
        assert_eq!(hits, expected, "{WRONG_HITS}: {request:?}");
        // The index may know that a damaged batch lacks the key.
        damaged.sort_unstable();
        assert!(damaged.iter().all(|offset| unreadable.contains(offset)), "{damaged:?}");
        assert!(skipped > 0 || damaged == unreadable, "{damaged:?} and {unreadable:?}");
        self.note("hits through the index", if skipped > 0 { hits.len() } else { 0 });
        self.note("damaged offsets", damaged.len());
    }
}

fn run_history(seed: u64, seen: &mut Seen) {
    eprintln!("seed {seed}");
    let mut random = Rng::with_seed(seed);
    let bench = Bench::with(LogOptions {
        segment_bytes: random.choice([1_000, 4_000, 20_000]).unwrap(),
        compaction: Some(CompactionOptions::default()),
        preallocate: false,
        ..LogOptions::default()
    });
    let mut options = options(random.choice([1, 300, 1_000]).unwrap());
    options.merged_entries_max = random.choice([10, 1_000]).unwrap();
    options.quiet_since = random.bool().then_some(NOW);
    let high_watermark = Offset::ZERO;
    let versions = Vec::new();
    let mut world = World { random, bench, options, epoch: 0, high_watermark, versions, seen };
    (0..120).for_each(|_| world.step());
    world.damage_segment();
}

#[test]
fn searches_equal_plain_scans() {
    let number = |name| env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let seeds = number("SEED").map_or_else(|| 0..number("N").unwrap_or(6), |seed| seed..seed + 1);
    let mut seen = Seen::new();
    seeds.clone().for_each(|seed| run_history(seed, &mut seen));
    eprintln!("{seen:?}");
    if seeds.count() > 1 {
        assert!(seen.len() == 10 && seen.values().all(|count| *count > 0), "vacuous: {seen:?}");
    }
}

#[test]
#[ignore = "slow: tries many histories"]
fn searches_equal_plain_scans_in_many_histories() {
    (6..100).for_each(|seed| run_history(seed, &mut Seen::new()));
}

#[test]
fn planted_defects_change_the_hits() {
    // Begin with a seed that is known to reveal the defect. A changed model may need a later seed.
    for (defect, first) in [(Defect::TrustStaleKeyIndex, 16), (Defect::TrustKeyBucket, 1)] {
        assert_caught_by_any(&[(defect, WRONG_HITS)], first..first + 100, |seed, _| {
            run_history(seed, &mut Seen::new());
        });
    }
}
