//! Proves that this release writes its files as `docs/formats/disk-format.md` describes them, and
//! reads the files of all earlier releases.
//!
//! `tests/golden/v1/` is a log directory as release 0.1.0 wrote it, and `v2/` and `v3/` have the
//! files that differ since. For the newest version, the same directory is written on a simulated
//! disk with the same ids and times, and compared byte by byte. Every version is opened and its
//! content is checked. `THALWEG_WRITE_GOLDEN=1` regenerates the newest version; only an ADR may
//! require that.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, fs};

use bytes::Bytes;
use thalweg_protocol::batch::{BatchBuilder, BatchHeader, BatchReader, Compression};
use thalweg_protocol::{
    BrokerId, ClusterId, DirectoryId, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch,
    ProducerId, Sequence, TimestampMs, TopicId, TopicPartition,
};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::{
    AppendTime, CheckedBatch, Continuation, DirectoryIdentity, DirectoryOwner, EpochTable,
    FileKind, FileName, LastStop, Log, LogDir, LogDirOptions, LogOptions, OpenFiles,
    PartitionMetadata, ProducerBatch, ProducerTable, RecoveryMark, SegmentAppend,
    TransactionMembership,
};

const DIR: &str = "/data";

/// The versions of the golden directory, oldest first.
const VERSIONS: [&str; 3] = ["v1", "v2", "v3"];

/// The files of a directory by their relative path.
type Files = BTreeMap<String, Vec<u8>>;

fn golden_folder(version: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(version)
}

fn id<T: std::str::FromStr<Err: std::fmt::Debug>>(text: &str) -> T {
    text.parse().unwrap()
}

fn owner() -> DirectoryOwner {
    let cluster: ClusterId = id("f0e0d0c0-0000-4000-8000-000000000001");
    DirectoryOwner { node: BrokerId::new(1), cluster: Some(cluster) }
}

fn identity() -> DirectoryIdentity {
    let directory: DirectoryId = id("10203040-5060-4070-8090-a0b0c0d0e0f0");
    DirectoryIdentity { node: owner().node, directory, cluster: owner().cluster }
}

fn partition(number: i32) -> TopicPartition {
    let topic: TopicId = id("00010203-0405-0607-0809-0a0b0c0d0e0f");
    TopicPartition::new(topic, PartitionIndex::new(number))
}

fn metadata() -> PartitionMetadata {
    PartitionMetadata { topic: partition(0).topic, name: "events".to_owned() }
}

fn epochs() -> EpochTable {
    let mut table = EpochTable::new();
    for (epoch, start) in [(0, 0), (3, 7), (4, 4711)] {
        assert_eq!(table.assign(LeaderEpoch::new(epoch), Offset::new(start)), Ok(true));
    }
    table
}

/// Two producers: one with seven batches, of which five are kept, and one whose sequences wrap
/// around.
fn producers() -> ProducerTable {
    let mut table = ProducerTable::new();
    let mut record = |producer, epoch, first, last, last_offset, ms| {
        let batch = ProducerBatch {
            producer: ProducerId::new(producer),
            epoch: ProducerEpoch::new(epoch),
            first: Sequence::new(first),
            last: Sequence::new(last),
            continuation: Continuation::Never,
            membership: TransactionMembership::Plain,
        };
        table.record(&batch, Offset::new(last_offset), TimestampMs::new(ms), 10);
    };
    for number in 0_i32..7 {
        let first = number * 3;
        let last = number * 3 + 2;
        record(1000, 2, first, last, i64::from(last) + 100, 1_700_000_000_000 + i64::from(number));
    }
    record(7, 0, i32::MAX - 1, 1, 4710, 1_700_000_000_999);
    table
}

fn recovery_marks() -> [RecoveryMark; 2] {
    let mark = |number, end| RecoveryMark {
        partition: partition(number),
        synced_end: Offset::new(end),
        log_end: Offset::new(end + 5),
    };
    [mark(0, 4711), mark(12, 0)]
}

fn appends() -> Vec<SegmentAppend> {
    let append = |base, ms| SegmentAppend {
        base_offset: Offset::new(base),
        last_append: TimestampMs::new(ms),
    };
    vec![append(0, 1_700_000_000_000), append(4000, 1_700_000_060_000)]
}

const CODECS: [Compression; 5] = [
    Compression::None,
    Compression::Gzip,
    Compression::Snappy,
    Compression::Lz4,
    Compression::Zstd,
];

/// A record of the golden logs: timestamp, key, value.
type Row = (i64, Option<Vec<u8>>, Option<Vec<u8>>);

/// The records of batch `number`: a complete one, one without key and headers, one without value.
fn rows(number: i64) -> [Row; 3] {
    let value = format!("value of batch {number} ").repeat(9).into_bytes();
    [
        (1_700_000_000_000 + number, Some(b"key".to_vec()), Some(value)),
        (1_700_000_000_500 - number, None, Some(b"small".to_vec())),
        (1_699_999_999_999, Some(vec![0, 255]), None),
    ]
}

/// Batch `number` of an idempotent producer.
fn build(codec: Compression, number: i32) -> Bytes {
    let mut builder = BatchBuilder::new(codec, 1 << 16);
    for (timestamp, key, value) in rows(i64::from(number)) {
        let headers: &[(&str, Option<&[u8]>)] =
            if key.is_some() { &[("h", Some(b"x")), ("h", None)] } else { &[] };
        let time = TimestampMs::new(timestamp);
        builder.try_append(time, key.as_deref(), value.as_deref(), headers).unwrap();
    }
    let id = ProducerId::new(1000);
    let epoch = ProducerEpoch::new(2);
    builder.build(id, epoch, Sequence::new(number * 3))
}

/// One batch for each codec. They are read from the golden file if it exists, because another
/// release of a codec's library may compress differently, which does not change the format.
fn compressed_batches() -> Vec<Bytes> {
    let path = golden_folder("v1").join(partition(2).to_string());
    match fs::read(FileName::new(Offset::ZERO, FileKind::Log).path(&path)) {
        Err(_) => (0..).zip(CODECS).map(|(number, codec)| build(codec, number)).collect(),
        Ok(log) => BatchReader::new(log.into()).map(|it| it.unwrap().bytes().clone()).collect(),
    }
}

fn log_options() -> LogOptions {
    LogOptions {
        segment_bytes: 2048,
        index_interval_bytes: 600,
        batch_bytes_max: 2048,
        ..LogOptions::default()
    }
}

/// Writes a log of these batches. The epoch rises at every third one.
fn write_log(dir: &Arc<LogDir>, topic_partition: TopicPartition, batches: &[Bytes]) {
    let now = |number: i64| TimestampMs::new(1_700_000_100_000 + number);
    let mut log = Log::create(dir, topic_partition, &metadata(), log_options(), now(0)).unwrap();
    for (number, bytes) in (0_i32..).zip(batches) {
        let batch = CheckedBatch::new(BatchHeader::decode(bytes).unwrap(), bytes.clone());
        log.append(&batch, LeaderEpoch::new(number / 3 * 2), now(number.into())).unwrap();
    }
    log.close().unwrap();
}

/// Reads the whole log: base offset, leader epoch and records of each batch.
fn read_log(dir: &Arc<LogDir>, topic_partition: TopicPartition) -> Vec<(i64, i32, Vec<Row>)> {
    let now = TimestampMs::new(1_700_000_200_000);
    let (log, _) = Log::open(dir, topic_partition, log_options(), now).unwrap();
    let reader = log.reader();
    let mut next = reader.local_start();
    let mut found = Vec::new();
    while next < reader.log_end() {
        let read = reader.read(next, 1 << 20, reader.log_end(), true).unwrap();
        next = read.next();
        for batch in BatchReader::new(read.into_bytes()) {
            let batch = batch.unwrap();
            batch.verify_checksum().unwrap();
            let records = batch.records().unwrap();
            let rows = records.iter().map(|record| {
                let record = record.unwrap();
                let owned = |bytes: Option<&[u8]>| bytes.map(<[u8]>::to_vec);
                (record.timestamp.get(), owned(record.key), owned(record.value))
            });
            let header = batch.header;
            let row = (header.base_offset.get(), header.leader_epoch.get(), rows.collect());
            found.push(row);
        }
    }
    found
}

/// The expected result of [`read_log`] after [`write_log`] with `count` batches.
fn expected_log(count: i32) -> Vec<(i64, i32, Vec<Row>)> {
    let batch = |number: i32| (i64::from(number) * 3, number / 3 * 2, rows(number.into()).to_vec());
    (0..count).map(batch).collect()
}

fn open(disk: &SimDisk) -> Arc<LogDir> {
    let options =
        LogDirOptions { free_bytes_min: 0, reserve_bytes: 4096, open_files: OpenFiles::new(16) };
    LogDir::open(Arc::new(disk.clone()), Path::new(DIR), &owner(), options).unwrap()
}

fn put(disk: &SimDisk, path: &Path, bytes: &[u8]) {
    disk.create_folder(path.parent().unwrap()).unwrap();
    disk.create(path).unwrap().write_at(0, &[bytes]).unwrap();
}

/// Writes one file of each kind.
fn write_directory(disk: &SimDisk) {
    put(disk, &Path::new(DIR).join("meta.properties"), identity().encode().as_bytes());
    let dir = open(disk);
    let folder = dir.create_folder(partition(0), &metadata()).unwrap();
    put(disk, &folder.join(thalweg_storage::EPOCH_FILE), epochs().encode().as_bytes());
    let snapshot = FileName::new(Offset::new(4711), FileKind::Snapshot).path(&folder);
    put(disk, &snapshot, &producers().encode_snapshot());
    let plain: Vec<Bytes> = (0..9).map(|number| build(Compression::None, number)).collect();
    write_log(&dir, partition(1), &plain);
    write_log(&dir, partition(2), &compressed_batches());
    dir.write_recovery_points(recovery_marks).unwrap();
    dir.write_log_starts([(partition(0), Offset::new(40))]).unwrap();
    dir.write_high_watermarks([(partition(0), Offset::new(4700))]).unwrap();
    dir.write_last_appends([(partition(0), appends())]).unwrap();
    dir.close_clean().unwrap();
}

/// Collects the files of the directory that are part of the format.
fn files_on(disk: &SimDisk, folder: &Path, files: &mut Files) {
    for path in disk.list(folder).unwrap() {
        let name = path.strip_prefix(DIR).unwrap().to_string_lossy().into_owned();
        if disk.list(&path).is_ok() {
            files_on(disk, &path, files);
        } else if ![".lock", ".reserve", "boot.checkpoint"].contains(&name.as_str()) {
            files.insert(name, disk.read_small(&path, 1 << 20).unwrap());
        }
    }
}

/// The files of one version: those of its folder, and others as in the versions before.
fn golden_directory(version: &str) -> Files {
    let mut files = Files::new();
    let newest = VERSIONS.iter().position(|it| *it == version).unwrap();
    for version in &VERSIONS[..=newest] {
        let root = golden_folder(version);
        golden_files(&root, &root, &mut files);
    }
    files
}

fn golden_files(root: &Path, folder: &Path, files: &mut Files) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            golden_files(root, &path, files);
        } else {
            let name = path.strip_prefix(root).unwrap().to_string_lossy().into_owned();
            files.insert(name, fs::read(&path).unwrap());
        }
    }
}

/// Copies a golden directory to a simulated disk.
fn load(version: &str) -> SimDisk {
    let files = golden_directory(version);
    assert!(files.len() >= 9, "{version} is not whole: {:?}", files.keys());
    let disk = SimDisk::new(1);
    for (name, bytes) in files {
        put(&disk, &Path::new(DIR).join(name), &bytes);
    }
    disk
}

#[test]
fn golden_files_are_reproduced() {
    let disk = SimDisk::new(1);
    write_directory(&disk);
    let mut written = Files::new();
    files_on(&disk, Path::new(DIR), &mut written);
    if env::var_os("THALWEG_WRITE_GOLDEN").is_some() {
        let before = golden_directory("v2");
        for (name, bytes) in
            written.iter().filter(|(name, bytes)| before.get(*name) != Some(*bytes))
        {
            let path = golden_folder("v3").join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, bytes).unwrap();
        }
    }
    let golden = golden_directory("v3");
    let names = |files: &Files| files.keys().cloned().collect::<Vec<_>>();
    assert_eq!(names(&written), names(&golden));
    for (name, bytes) in &written {
        assert_eq!(bytes, &golden[name], "{name} is written otherwise than before");
    }
}

#[test]
fn append_times_are_written_and_read() {
    let golden = include_bytes!("../golden/ages/append-times.checkpoint");
    let times = [(4000, 1_700_000_000_000), (4700, 1_700_000_060_000)]
        .map(|(end, ms)| AppendTime { end: Offset::new(end), time: TimestampMs::new(ms) });
    let path = Path::new(DIR).join("append-times.checkpoint");
    let disk = load("v3");
    let dir = open(&disk);
    dir.write_append_times(1, [(partition(0), times.to_vec())]).unwrap();
    assert_eq!(disk.read_small(&path, 1 << 20).unwrap(), golden);

    let other = load("v3");
    put(&other, &path, golden);
    assert_eq!(open(&other).append_times(partition(0)), times);
}

#[test]
fn directories_of_all_versions_are_readable() {
    for version in VERSIONS {
        check_directory(version);
    }
}

fn check_directory(version: &str) {
    let disk = load(version);
    let dir = open(&disk);
    assert!(dir.was_clean() && !dir.is_new() && dir.ignored().is_empty());
    assert_eq!(dir.identity(), identity());
    assert_eq!(dir.recovery_point(partition(0)), Some(Offset::new(4711)));
    assert_eq!(dir.recovery_point(partition(12)), Some(Offset::ZERO));
    assert_eq!(dir.log_start(partition(0)), Some(Offset::new(40)));
    assert_eq!(dir.high_watermark(partition(0)), Some(Offset::new(4700)));
    assert_eq!(dir.last_appends(partition(0)), appends());

    let found = dir.folders().unwrap();
    let names: Vec<_> = found.partitions.keys().copied().collect();
    assert_eq!(names, [partition(0), partition(1), partition(2)]);
    assert_eq!((found.deleted, found.strangers), (vec![], vec![]));
    let folder = dir.existing_folder(partition(0)).unwrap();
    let read = |name: &str| disk.read_small(&folder.join(name), 1 << 20).unwrap();
    assert_eq!(PartitionMetadata::decode(&read("partition.metadata")), Ok(metadata()));
    assert_eq!(EpochTable::decode(&read("leader-epoch-checkpoint")), Ok(epochs()));
    let snapshot = read("00000000000000004711.snapshot");
    assert_eq!(ProducerTable::decode_snapshot(&snapshot), Ok(producers()));
}

#[test]
fn logs_of_all_versions_are_readable() {
    for version in VERSIONS {
        let dir = open(&load(version));
        assert_eq!(read_log(&dir, partition(1)), expected_log(9), "{version}");
        assert_eq!(
            read_log(&dir, partition(2)),
            expected_log(5),
            "{version}: a batch of each codec"
        );
    }
}

/// Damage in any file must be repaired or reported with its location. It must not cause a panic or
/// a record that was never written.
#[test]
fn damaged_golden_files_cause_no_panic() {
    let files = golden_directory("v3");
    let mut random = fastrand::Rng::with_seed(7);
    let mut refused = 0;
    let mut opened = 0;
    for (name, bytes) in files.iter().filter(|(_, bytes)| !bytes.is_empty()) {
        for round in 0..60 {
            let mut damaged = bytes.clone();
            match round % 3 {
                0 => damaged.truncate(random.usize(0..bytes.len())),
                1 => damaged.extend((0..random.usize(1..99)).map(|_| random.u8(..))),
                _ => damaged[random.usize(0..bytes.len())] ^= 1 << random.u8(0..8),
            }
            let disk = load("v3");
            let path = Path::new(DIR).join(name);
            disk.remove(&path).unwrap();
            put(&disk, &path, &damaged);
            let options = LogDirOptions {
                free_bytes_min: 0,
                reserve_bytes: 0,
                open_files: OpenFiles::new(16),
            };
            let fs: Arc<dyn FileSystem> = Arc::new(disk.clone());
            let Ok(dir) = LogDir::open(fs, Path::new(DIR), &owner(), options) else {
                refused += 1;
                continue;
            };
            opened += 1;
            for (topic_partition, count) in [(partition(1), 9), (partition(2), 5)] {
                let now = TimestampMs::new(1_700_000_200_000);
                let opened = Log::open(&dir, topic_partition, log_options(), now);
                let own = path.starts_with(dir.folder(topic_partition))
                    && !name.contains("index")
                    && !name.ends_with("snapshot");
                if opened.is_ok() && !own {
                    drop(opened);
                    assert_eq!(
                        read_log(&dir, topic_partition),
                        expected_log(count),
                        "{name} was damaged"
                    );
                }
            }
        }
    }
    assert!(refused > 0 && opened > 0, "vacuous: {refused} refused, {opened} opened");
}

/// Files that were added with replication, in `tests/golden/replicas/`. Another program wrote them.
#[test]
fn files_of_replicas_match_documented_format() {
    let golden = |name: &str| fs::read(golden_folder("replicas").join(name)).unwrap();
    let disk = SimDisk::new(1);
    put(&disk, &Path::new(DIR).join("meta.properties"), identity().encode().as_bytes());
    // Without a clean mark, the directory counts as left by a crash until the broker has
    // registered.
    let dir = open(&disk);
    assert_eq!(dir.last_stop(), LastStop::Unclean);
    dir.add_mark(1).unwrap();
    dir.keep_mark(0x00c0_ffee_00c0_ffee).unwrap();
    dir.add_mark(7).unwrap();
    for name in ["meta.properties", "boot.checkpoint"] {
        let written = disk.read_small(&Path::new(DIR).join(name), 1 << 20).unwrap();
        assert_eq!(written, golden(name), "{name}");
    }
    drop(dir);
    assert_eq!(open(&disk).marks(), [0x00c0_ffee_00c0_ffee, 7]);
}

/// Kafka's format, written here by hand, so that it is not only checked against our own encoder.
#[test]
fn snapshot_in_kafkas_format_is_readable() {
    // Producer 7, epoch 1, last sequence 4, last offset 104, delta 2, timestamp 5, no transaction.
    let row: Vec<u8> = [
        &7_i64.to_be_bytes()[..],
        &1_i16.to_be_bytes(),
        &4_i32.to_be_bytes(),
        &104_i64.to_be_bytes(),
        &2_i32.to_be_bytes(),
        &5_i64.to_be_bytes(),
        &(-1_i32).to_be_bytes(),
        &(-1_i64).to_be_bytes(),
    ]
    .concat();
    let body = [&1_i32.to_be_bytes()[..], &row].concat();
    let crc = crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, &body);
    let crc = u32::try_from(crc).unwrap().to_be_bytes();
    let file = [&1_i16.to_be_bytes()[..], &crc, &body].concat();
    let table = ProducerTable::decode_snapshot(&file).unwrap();
    let (epoch, batches) = table.batches(ProducerId::new(7)).unwrap();
    assert_eq!(epoch, ProducerEpoch::new(1));
    assert_eq!(batches.len(), 1);
    assert_eq!((batches[0].first, batches[0].last), (Sequence::new(2), Sequence::new(4)));
    assert_eq!(batches[0].base_offset(), Offset::new(102));
    assert_eq!(table.encode_snapshot(), file);
}
