//! Whole folders with one damaged file: segments, indexes, checkpoints, the log and snapshot of the
//! metadata, and the log of a voter.
//!
//! The first byte of an input selects the file of the golden folder that the rest of the input
//! replaces.

use std::cell::RefCell;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tempfile::TempDir;
use thalweg_cluster::{FileMetadataLog, FileMetadataLogOptions, MetadataLog, RaftLog};
use thalweg_protocol::batch::{BatchReader, UNCOMPRESSED_BYTES_MAX};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_storage::fs::{FileSystem, OsFileSystem};
use thalweg_storage::{
    CheckpointedState, DirectoryOwner, Log, LogDir, LogDirOptions, LogOptions, OpenFiles,
    ReadError, inspect_journal,
};

use super::storage::mend_checkpoint;
use super::{Decoder, golden};

const STORAGE: &str = "broker/storage/tests/golden/v1";
const JOURNAL: &str = "broker/storage/tests/golden/journal";
const METADATA: &str = "broker/tests/golden/metadata/1/snapshot";
const VOTER: &str = "broker/tests/golden/voter";

/// A batch on disk of any size may decompress to 64 MiB. While a buffer grows by doubling, the old
/// and the new one exist together, hence the factor 3/2. In 595 million executions, one input
/// reached that: 855 bytes with a block that repeats a single byte.
const fn heap_bytes_max(length: usize) -> usize {
    UNCOMPRESSED_BYTES_MAX / 2 * 3 + 64 * 1024 + 48 * length
}

pub(super) fn all() -> Vec<Decoder> {
    let decoder = |name, root, mend, run| Decoder {
        heap_bytes_max,
        opens_folders: true,
        ..Decoder::quick(name, seeds(root), mend, run)
    };
    vec![
        decoder("log directory", STORAGE, mend_directory, log_directory),
        decoder("journal", JOURNAL, mend_journal, journal),
        decoder("metadata folder", METADATA, mend_metadata, metadata_folder),
        decoder("log of a voter", VOTER, mend_metadata, voter_log),
    ]
}

/// The files of a golden folder, with their relative paths.
fn contents(root: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    let mut open = vec![root.to_owned()];
    while let Some(folder) = open.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                open.push(path);
            } else {
                let name = path.strip_prefix(root).unwrap().to_owned();
                found.push((name, fs::read(&path).unwrap()));
            }
        }
    }
    found.sort();
    found
}

fn seeds(root: &str) -> Vec<Vec<u8>> {
    let files = contents(&golden::folder(root));
    let number = |index| u8::try_from(index).unwrap();
    files.iter().enumerate().map(|(at, (_, bytes))| [&[number(at)], &bytes[..]].concat()).collect()
}

/// A temporary folder that is rewritten for each input, in memory if `/dev/shm` exists.
struct ScratchFolder {
    folder: TempDir,
    files: Vec<(PathBuf, Vec<u8>)>,
}

impl ScratchFolder {
    fn new(root: &str) -> Self {
        let memory = Path::new("/dev/shm");
        let folder =
            if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() };
        Self { folder: folder.unwrap(), files: contents(&golden::folder(root)) }
    }

    /// Writes the golden folder with the input in place of one file.
    fn lay_out(&self, input: &[u8]) -> PathBuf {
        let path = self.folder.path().join("folder");
        drop(fs::remove_dir_all(&path));
        let damaged = input.first().map(|number| usize::from(*number) % self.files.len());
        for (index, (name, bytes)) in self.files.iter().enumerate() {
            let file = path.join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            let bytes = if Some(index) == damaged { &input[1..] } else { bytes };
            fs::write(file, bytes).unwrap();
        }
        path
    }
}

thread_local! {
    static LOGS: RefCell<Option<ScratchFolder>> = const { RefCell::new(None) };
    static JOURNAL_FILES: RefCell<Option<ScratchFolder>> = const { RefCell::new(None) };
    static METADATA_FILES: RefCell<Option<ScratchFolder>> = const { RefCell::new(None) };
    static VOTER_FILES: RefCell<Option<ScratchFolder>> = const { RefCell::new(None) };
}

/// Corrects the checksums of checkpoint files and segments, which it recognises by their content.
#[expect(clippy::ptr_arg, reason = "others mend by making inputs shorter")]
fn mend_directory(input: &mut Vec<u8>) {
    let Some((_, bytes)) = input.split_first_mut() else { return };
    if mend_checkpoint(bytes) {
        return;
    }
    // Batches follow each other. Each complete one gets a correct checksum.
    let mut rest = bytes;
    while rest.len() > 61 {
        let length = u32::from_be_bytes([rest[8], rest[9], rest[10], rest[11]]);
        let total = usize::try_from(length).unwrap().saturating_add(12);
        if total < 61 || total > rest.len() {
            return;
        }
        let crc = thalweg_protocol::batch::checksum(&rest[..total]);
        rest[17..21].copy_from_slice(&crc.to_be_bytes());
        rest = &mut rest[total..];
    }
}

/// Corrects the checksum of the checkpoint, or both checksums of the frame in each block.
#[expect(clippy::ptr_arg, reason = "others mend by making inputs shorter")]
fn mend_journal(input: &mut Vec<u8>) {
    let Some((_, bytes)) = input.split_first_mut() else { return };
    if bytes.len() < 4096 {
        mend_checkpoint(bytes);
    }
    for frame in bytes.as_chunks_mut::<4096>().0 {
        let (header, rest) = frame.split_at_mut(44);
        let length = u32::from_be_bytes(header[32..36].try_into().unwrap());
        let entries = rest.get(..length as usize).unwrap_or_default();
        header[36..40].copy_from_slice(&crc32fast::hash(entries).to_be_bytes());
        let crc = crc32fast::hash(&header[..40]);
        header[40..].copy_from_slice(&crc.to_be_bytes());
    }
}

fn journal(input: &[u8]) -> bool {
    JOURNAL_FILES.with_borrow_mut(|scratch| {
        let path = scratch.get_or_insert_with(|| ScratchFolder::new(JOURNAL)).lay_out(input);
        let fs: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
        matches!(inspect_journal(&fs, &path), Ok(Some(report)) if report.damage.is_none())
    })
}

fn log_directory(input: &[u8]) -> bool {
    LOGS.with_borrow_mut(|scratch| {
        let path = scratch.get_or_insert_with(|| ScratchFolder::new(STORAGE)).lay_out(input);
        let owner = DirectoryOwner { node: BrokerId::new(1), cluster: None };
        let options =
            LogDirOptions { free_bytes_min: 0, reserve_bytes: 0, open_files: OpenFiles::new(16) };
        let Ok(dir) = LogDir::open(Arc::new(OsFileSystem), &path, &owner, options) else {
            return false;
        };
        let Ok(found) = dir.folders() else { return false };
        // Skip the first partition: it only has small files. Its log is empty and would be
        // rejected.
        let partitions: Vec<TopicPartition> = found.partitions.keys().copied().skip(1).collect();
        let good = partitions
            .iter()
            .filter(|topic_partition| open_log(&dir, **topic_partition, input.len()));
        good.count() == partitions.len()
    })
}

/// Opens a log with the state from its directory, or as if that state were missing, and reads
/// everything.
fn open_log(dir: &Arc<LogDir>, topic_partition: TopicPartition, length: usize) -> bool {
    let options = LogOptions {
        segment_bytes: 2048,
        index_interval_bytes: 600,
        batch_bytes_max: 2048,
        ..LogOptions::default()
    };
    let now = TimestampMs::new(1_700_000_200_000);
    let mut believed = CheckpointedState::from_dir(dir, topic_partition);
    if length.is_multiple_of(2) {
        believed.recovery_point = Offset::ZERO;
        believed.clean = false;
    }
    let Ok((log, _)) = Log::open_from_state(dir, topic_partition, options, &believed, now) else {
        return false;
    };
    let reader = log.reader();
    let _ = reader.offset_at_time(
        TimestampMs::new(1_700_000_000_001),
        reader.local_start()..reader.log_end(),
    );
    let _ = reader.max_timestamp(reader.local_start()..reader.log_end());
    let _ = reader.epoch_end(LeaderEpoch::new(2));
    let mut next = reader.local_start();
    let mut whole = true;
    while next < reader.log_end() {
        match reader.read(next, 1 << 20, reader.log_end(), true) {
            Ok(read) => {
                assert!(read.next() > next, "a read at {next} goes nowhere");
                next = read.next();
                for batch in BatchReader::new(read.into_bytes()) {
                    let batch = batch.expect("what is read begins with batches");
                    whole &= batch.verify_checksum().is_ok() && batch.records().is_ok();
                }
            }
            Err(ReadError::Corrupt { next_good, .. }) => {
                assert!(next_good > next, "the next good offset after {next} is {next_good}");
                next = next_good;
                whole = false;
            }
            Err(_) => return false,
        }
    }
    log.close().is_ok() && whole
}

/// Corrects all checksums of a metadata log or snapshot, or of the log of a voter.
#[expect(clippy::ptr_arg, reason = "others mend by making inputs shorter")]
fn mend_metadata(input: &mut Vec<u8>) {
    let Some((_, bytes)) = input.split_first_mut() else { return };
    if bytes.starts_with(b"THLWMSNP") && bytes.len() > 12 {
        let end = bytes.len() - 4;
        let crc = crc32fast::hash(&bytes[..end]);
        bytes[end..].copy_from_slice(&crc.to_be_bytes());
        return;
    }
    let head = if bytes.starts_with(b"THLWVOTE") { 28 } else { 24 };
    if bytes.len() < head {
        return;
    }
    let crc = crc32fast::hash(&bytes[..head - 4]);
    bytes[head - 4..head].copy_from_slice(&crc.to_be_bytes());
    let mut rest = &mut bytes[head..];
    while rest.len() > 8 {
        let length = u32::from_be_bytes([rest[0], rest[1], rest[2], rest[3]]);
        let end = usize::try_from(length).unwrap().saturating_add(8);
        if end > rest.len() {
            return;
        }
        let crc = crc32fast::hash(&rest[8..end]);
        rest[4..8].copy_from_slice(&crc.to_be_bytes());
        rest = &mut rest[end..];
    }
}

fn metadata_folder(input: &[u8]) -> bool {
    METADATA_FILES.with_borrow_mut(|scratch| {
        let folder = scratch.get_or_insert_with(|| ScratchFolder::new(METADATA)).lay_out(input);
        let options = FileMetadataLogOptions { folder, snapshot_log_bytes: 1 << 40 };
        let Ok(log) = FileMetadataLog::open(Arc::new(OsFileSystem), options) else { return false };
        log.image().topics().count() < 100
    })
}

fn voter_log(input: &[u8]) -> bool {
    VOTER_FILES.with_borrow_mut(|scratch| {
        let folder = scratch.get_or_insert_with(|| ScratchFolder::new(VOTER)).lay_out(input);
        let files: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
        RaftLog::open(&files, &folder).is_ok_and(|log| log.is_some())
    })
}
