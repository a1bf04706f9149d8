//! Scripted cases. Most logs have ten records in each batch, and each record has its offset as its
//! key.

use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

use thalweg_protocol::batch::{BatchBuilder, BatchHeader, Compression, NO_HEADERS};
use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::{
    BadRange, CheckedBatch, DirectoryOwner, FileKind, KeyIndexStep, KeyRun, Log, LogDir,
    LogDirOptions, LogOptions, OpenFiles, SearchRequest,
};

use super::support::{by_key, content, find, index_all, index_files, offsets, options, overwrite};
use crate::transactions::bench::{Bench, NOW, partition};

const RUN_BYTES: u64 = 5_000;

fn append(bench: &mut Bench, keys: Range<i64>, value: &[u8], epoch: i32) {
    for first in keys.step_by(10) {
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        for key in first..first + 10 {
            let key = format!("{key:05}");
            builder.try_append(NOW, Some(key.as_bytes()), Some(value), NO_HEADERS).unwrap();
        }
        let bytes = builder.build_unsequenced();
        let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
        bench.log().append(&batch, LeaderEpoch::new(epoch), NOW).unwrap();
    }
}

/// A log with 1,000 records in a closed segment, and no index yet.
fn closed() -> Bench {
    let mut bench = Bench::with(LogOptions { preallocate: false, ..LogOptions::default() });
    append(&mut bench, 0..1000, &[b'v'; 100], 0);
    bench.log().roll().unwrap();
    bench.checkpoint();
    bench
}

fn indexed() -> Bench {
    let bench = closed();
    index_all(&bench.reader(), &options(RUN_BYTES));
    bench
}

/// The offsets of each run in the only index file.
fn runs(bench: &Bench) -> Vec<(i64, i64)> {
    let [path] = &index_files(&bench.disk, &bench.reader())[..] else { panic!("not one file") };
    let bytes = content(&bench.disk, path);
    let mut rest = &bytes[..];
    let runs = std::iter::from_fn(|| KeyRun::read(&mut rest).unwrap());
    runs.map(|run| run.unwrap().0).map(|run| (run.from.get(), run.end.get())).collect()
}

/// The hits and the number of skipped offsets.
fn lookup(bench: &Bench, key: &str) -> (Vec<i64>, u64) {
    let found = find(&bench.reader(), key);
    (offsets(&found.hits), found.skipped_offsets)
}

#[test]
fn lookup_reads_one_bucket_and_one_batch() {
    let bench = closed();
    let scanned = find(&bench.reader(), "00512");
    assert!(scanned.bytes_read >= bench.reader().bytes_on_disk());
    index_all(&bench.reader(), &options(RUN_BYTES));
    assert_eq!(runs(&bench), [(0, 1000)]);
    let found = find(&bench.reader(), "00512");
    assert_eq!((&found.hits, found.skipped_offsets), (&scanned.hits, 990));
    assert!(found.bytes_read < 4096, "{} bytes", found.bytes_read);
}

#[test]
fn merged_runs_are_bounded_and_survive_a_restart() {
    let mut bench = closed();
    let mut options = options(RUN_BYTES);
    options.merged_entries_max = 400;
    index_all(&bench.reader(), &options);
    assert_eq!(runs(&bench), [(0, 400), (400, 800), (800, 1000)]);
    bench.restart(SimDisk::kill);
    bench.reader().sync().unwrap();
    let writes = bench.disk.writes();
    index_all(&bench.reader(), &options);
    assert_eq!((bench.disk.writes(), lookup(&bench, "00000")), (writes, (vec![0], 990)));
}

#[test]
fn only_committed_and_synced_batches_are_indexed() {
    let mut bench = Bench::new();
    append(&mut bench, 0..200, &[b'v'; 100], 0);
    let reader = bench.reader();
    let options = options(RUN_BYTES);
    let index_below = |high_watermark| {
        let step = || reader.index_keys(Offset::new(high_watermark), &options).unwrap();
        assert!((0..100).any(|_| step() == KeyIndexStep::Idle));
    };
    index_below(200);
    assert!(index_files(&bench.disk, &reader).is_empty());
    reader.sync().unwrap();
    index_below(120);
    assert_eq!(runs(&bench), [(0, 50), (50, 100)]);
}

/// Appends this number of batches with one record of 5,000 bytes and no key.
fn append_keyless(bench: &mut Bench, batches: usize) {
    for _ in 0..batches {
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        builder.try_append(NOW, None, Some(&[b'v'; 5_000]), NO_HEADERS).unwrap();
        let bytes = builder.build_unsequenced();
        let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
        bench.log().append(&batch, LeaderEpoch::FIRST, NOW).unwrap();
    }
}

/// Indexes all that is due below the high watermark, and returns the number of bytes read.
fn bytes_to_index(bench: &Bench, high_watermark: i64) -> u64 {
    let reader = bench.reader();
    reader.sync().unwrap();
    let step = || match reader.index_keys(Offset::new(high_watermark), &options(RUN_BYTES)) {
        Ok(KeyIndexStep::Worked { bytes_read }) => Some(bytes_read),
        Ok(KeyIndexStep::Idle) => None,
        other => panic!("{other:?}"),
    };
    std::iter::from_fn(step).take(1_000).sum()
}

#[test]
fn batches_without_keys_are_not_read_again() {
    let mut leader = Bench::with(LogOptions::default());
    append_keyless(&mut leader, 100);
    let batches = leader.reader().read(Offset::ZERO, usize::MAX, Offset::new(100), true).unwrap();
    let mut follower = Bench::with(LogOptions::default());
    follower.log().append_replicated(batches.bytes(), NOW).unwrap();
    for bench in [leader, follower] {
        assert!(bytes_to_index(&bench, 60) + bytes_to_index(&bench, 100) < 1_000);
        assert_eq!(runs(&bench), [(0, 60), (60, 100)]);
        assert_eq!(lookup(&bench, "00000"), (vec![], 100));
    }
}

#[test]
fn keys_between_batches_without_keys_are_found() {
    for indexes_early in [false, true] {
        let mut bench = Bench::with(LogOptions::default());
        append_keyless(&mut bench, 20);
        if indexes_early {
            bytes_to_index(&bench, 10);
        }
        append(&mut bench, 20..30, b"value", 0);
        append_keyless(&mut bench, 20);
        append(&mut bench, 50..60, b"value", 0);
        bench.log().roll().unwrap();
        index_all(&bench.reader(), &options(RUN_BYTES));
        assert_eq!(runs(&bench), [(0, 60)]);
        assert_eq!(lookup(&bench, "00025"), (vec![25], 50));
        assert_eq!(lookup(&bench, "00055"), (vec![55], 50));
    }
}

#[test]
fn rest_of_a_quiet_segment_gets_a_short_run() {
    let mut bench = Bench::new();
    let mut options = options(RUN_BYTES);
    append(&mut bench, 0..70, &[b'v'; 100], 0);
    options.quiet_since = Some(NOW.plus(-1));
    index_all(&bench.reader(), &options);
    assert_eq!(runs(&bench), [(0, 50)]);
    options.quiet_since = Some(NOW);
    index_all(&bench.reader(), &options);
    assert_eq!(runs(&bench), [(0, 50), (50, 70)]);
}

#[test]
fn number_of_short_runs_is_bounded() {
    let mut bench = Bench::new();
    let mut options = options(1 << 20);
    options.quiet_since = Some(NOW);
    for first in (0..2600).step_by(10) {
        append(&mut bench, first..first + 10, b"", 0);
        index_all(&bench.reader(), &options);
    }
    bench.restart(SimDisk::kill);
    index_all(&bench.reader(), &options);
    assert_eq!((runs(&bench).len(), lookup(&bench, "02599")), (256, (vec![2599], 2560)));
}

#[test]
fn each_limit_stops_a_search_after_some_progress() {
    let bench = closed();
    let all = RecordFilter::new();
    let resume = |limit: fn(&mut SearchRequest<'_>), batches: u32| {
        let mut request = SearchRequest::new(&all, Offset::new(1000));
        let asked = Cell::new(0);
        limit(&mut request);
        let goes_on = || asked.replace(asked.get() + 1) + 1 < batches;
        let found = bench.reader().search(&request, &goes_on).unwrap();
        assert_eq!(offsets(&found.hits), (found.resume.get()..1000).rev().collect::<Vec<_>>());
        found.resume.get()
    };
    assert_eq!(resume(|it| it.hits_max = 13, u32::MAX), 987);
    assert_eq!(resume(|it| it.hit_bytes_max = 250, u32::MAX), 997);
    assert_eq!(resume(|it| it.read_bytes_max = 0, u32::MAX), 990);
    assert_eq!(resume(|_| {}, 3), 970);
}

#[test]
fn scan_of_uneven_records_reads_little_twice() {
    let mut bench = Bench::with(LogOptions { preallocate: false, ..LogOptions::default() });
    append(&mut bench, 0..100, &vec![b'v'; 50_000], 0);
    append(&mut bench, 100..10_000, b"", 0);
    let found = find(&bench.reader(), "00042");
    assert_eq!(offsets(&found.hits), [42]);
    assert!(found.bytes_read < 3 * bench.reader().bytes_on_disk(), "{}", found.bytes_read);
}

#[test]
fn stale_index_is_ignored_and_rebuilt() {
    let mut bench = indexed();
    let path = index_files(&bench.disk, &bench.reader()).remove(0);
    let stale = content(&bench.disk, &path);
    bench.log().truncate(Offset::ZERO, NOW).unwrap();
    assert!(!bench.disk.exists(&path));
    // Only the leader epoch tells the last batch from the batch that it replaces.
    append(&mut bench, 5000..5990, &[b'v'; 100], 1);
    append(&mut bench, 990..1000, &[b'v'; 100], 1);
    overwrite(&bench.disk, &path, &stale);
    assert_eq!(lookup(&bench, "05007"), (vec![7], 0));
    index_all(&bench.reader(), &options(RUN_BYTES));
    assert_eq!(lookup(&bench, "05007"), (vec![7], 990));
}

#[test]
fn damaged_bucket_is_ignored_and_rebuilt() {
    let bench = indexed();
    let path = index_files(&bench.disk, &bench.reader()).remove(0);
    let hash = crc32fast::hash(b"00512").to_be_bytes();
    let entry = content(&bench.disk, &path).windows(4).position(|it| it == hash).unwrap();
    bench.disk.flip_bit(&path, entry + 3, 0).unwrap();
    assert_eq!(lookup(&bench, "00512"), (vec![512], 0));
    index_all(&bench.reader(), &options(RUN_BYTES));
    assert_eq!(lookup(&bench, "00512"), (vec![512], 990));
}

#[test]
fn unreadable_index_is_ignored() {
    let bench = indexed();
    let path = index_files(&bench.disk, &bench.reader()).remove(0);
    bench.disk.make_unreadable(&path, 100..10_000).unwrap();
    assert_eq!(lookup(&bench, "00512"), (vec![512], 0));
}

#[test]
fn damaged_batch_stays_outside_of_runs_and_is_reported() {
    let bench = closed();
    let reader = bench.reader();
    let path = bench.path(0, FileKind::Log);
    bench.disk.flip_bit(&path, content(&bench.disk, &path).len() / 2 + 100, 0).unwrap();
    index_all(&reader, &options(RUN_BYTES));
    assert_eq!((runs(&bench), reader.bad_ranges()), (vec![(0, 500), (510, 1000)], vec![]));
    let found = find(&reader, "00007");
    assert_eq!(found.damaged, [BadRange { from: Offset::new(500), next_good: Offset::new(510) }]);
    assert_eq!((offsets(&found.hits), found.skipped_offsets), (vec![7], 980));
}

#[test]
fn failed_writes_leave_the_directory_online() {
    let bench = closed();
    let reader = bench.reader();
    let options = options(RUN_BYTES);
    let step = || reader.index_keys(reader.log_end(), &options);
    bench.disk.set_capacity(Some(bench.disk.used_bytes()));
    assert!((0..5).any(|_| step().unwrap() == KeyIndexStep::Paused));
    bench.disk.set_capacity(None);
    bench.disk.fail_write(2);
    assert!((0..5).any(|_| step().is_err()));
    assert!(bench.dir.refusal().is_none());
    index_all(&reader, &options);
    assert_eq!(lookup(&bench, "00512"), (vec![512], 990));
}

#[test]
fn indexing_pauses_above_the_minimum_of_free_space() {
    const FREE_BYTES_MIN: u64 = 1 << 20;
    let mut bench = closed();
    bench.close();
    let disk = &bench.disk;
    let owner = DirectoryOwner { node: BrokerId::new(1), cluster: None };
    disk.kill();
    let open_files = OpenFiles::new(4);
    let limits = LogDirOptions { free_bytes_min: FREE_BYTES_MIN, reserve_bytes: 0, open_files };
    let dir = LogDir::open(Arc::new(disk.clone()), bench.dir.path(), &owner, limits).unwrap();
    let (log, _) = Log::open(&dir, partition(), bench.options.clone(), NOW).unwrap();
    let reader = log.reader();
    let options = options(RUN_BYTES);
    let leave_free = |bytes| {
        disk.set_capacity(Some(disk.used_bytes() + bytes));
        assert_eq!(dir.check_space(), Some(bytes));
    };
    let step = || reader.index_keys(reader.log_end(), &options).unwrap();
    // At the minimum the directory still accepts writes, and below it the directory is read-only.
    for (bytes, is_read_only) in [(FREE_BYTES_MIN, false), (FREE_BYTES_MIN / 2, true)] {
        leave_free(bytes);
        assert!((0..5).any(|_| step() == KeyIndexStep::Paused));
        assert_eq!((dir.refusal().is_some(), index_files(disk, &reader)), (is_read_only, vec![]));
    }
    leave_free(2 * FREE_BYTES_MIN);
    index_all(&reader, &options);
    assert_eq!(find(&reader, "00512").skipped_offsets, 990);
}

#[test]
fn failing_segment_does_not_hold_up_older_segments() {
    let mut bench = closed();
    append(&mut bench, 1000..2000, &[b'v'; 100], 0);
    bench.log().roll().unwrap();
    bench.checkpoint();
    // No file can be written under the name of a folder.
    let blocker = bench.path(1000, FileKind::Log).with_extension("keys");
    bench.disk.create_folder(&blocker).unwrap();
    let reader = bench.reader();
    let options = options(RUN_BYTES);
    let failures = (0..100).filter(|_| reader.index_keys(reader.log_end(), &options).is_err());
    assert!(failures.count() > 1);
    assert_eq!(lookup(&bench, "00512"), (vec![512], 990));
}

#[test]
fn unfinished_merge_is_deleted_with_its_segment() {
    let mut bench = closed();
    let mut options = options(RUN_BYTES);
    options.merged_entries_max = 400;
    let reader = bench.reader();
    assert!((0..100).any(|_| {
        reader.index_keys(reader.log_end(), &options).unwrap();
        index_files(&bench.disk, &reader).len() == 2
    }));
    bench.log().delete_below(Offset::new(1000)).unwrap();
    index_all(&reader, &options);
    assert!(index_files(&bench.disk, &reader).is_empty());
}

#[test]
fn deleted_partition_is_not_indexed() {
    let mut bench = closed();
    let reader = bench.reader();
    bench.close();
    reader.discard();
    let step = reader.index_keys(reader.log_end(), &options(RUN_BYTES));
    assert_eq!(step.unwrap(), KeyIndexStep::Idle);
}

#[test]
fn search_ends_when_retention_overtakes_it() {
    let bench = std::cell::RefCell::new(closed());
    let reader = bench.borrow().reader();
    let filter = by_key("00007");
    let delete = || bench.borrow_mut().log().delete_below(Offset::new(1000)).is_ok();
    let found = reader.search(&SearchRequest::new(&filter, reader.log_end()), &delete).unwrap();
    assert_eq!((found.resume, found.hits, found.damaged), (Offset::ZERO, vec![], vec![]));
}
