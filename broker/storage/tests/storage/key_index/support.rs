//! Short forms of indexing and searching, and the plain scan that searches are compared with.

use std::path::{Path, PathBuf};

use thalweg_protocol::Offset;
use thalweg_protocol::batch::{AbortFilter, BatchReader, Record};
use thalweg_protocol::filter::RecordFilter;
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::{
    KEY_INDEX_SUFFIX, KeyIndexOptions, KeyIndexStep, LogReader, ReadError, SearchRequest,
    SearchResult,
};

pub(super) fn options(run_bytes: u64) -> KeyIndexOptions {
    let mut options = KeyIndexOptions::default();
    options.run_bytes = run_bytes;
    options.segment_bytes_min = 1;
    options
}

/// Syncs the log and indexes all of it that is due.
pub(super) fn index_all(reader: &LogReader, options: &KeyIndexOptions) {
    reader.sync().unwrap();
    let step = || reader.index_keys(reader.log_end(), options).unwrap();
    assert!((0..10_000).any(|_| step() == KeyIndexStep::Idle), "the indexer never gets idle");
}

pub(super) fn by_key(key: &str) -> RecordFilter {
    RecordFilter::new().key(key.to_owned())
}

/// Searches the whole log for a key.
pub(super) fn find(reader: &LogReader, key: &str) -> SearchResult {
    let found = reader.search(&SearchRequest::new(&by_key(key), reader.log_end()), &|| true);
    let found = found.unwrap();
    assert_eq!(found.resume, found.offsets.start);
    found
}

pub(super) fn offsets(hits: &[Record]) -> Vec<i64> {
    hits.iter().map(|hit| hit.offset.get()).collect()
}

pub(super) fn index_files(disk: &SimDisk, reader: &LogReader) -> Vec<PathBuf> {
    let mut files = disk.list(reader.folder()).unwrap();
    files.retain(|path| path.to_str().unwrap().contains(KEY_INDEX_SUFFIX));
    files
}

pub(super) fn content(disk: &SimDisk, path: &Path) -> Vec<u8> {
    disk.read_small(path, 1 << 30).unwrap()
}

pub(super) fn overwrite(disk: &SimDisk, path: &Path, bytes: &[u8]) {
    drop(disk.remove(path));
    disk.create(path).unwrap().write_at(0, &[bytes]).unwrap();
}

/// The matches that a consumer gets, newest first, and the offsets that it cannot read, rising.
/// Ignores the limits.
pub(super) fn plain_scan(
    reader: &LogReader,
    request: &SearchRequest<'_>,
) -> (Vec<Record>, Vec<i64>) {
    let mut hits = Vec::new();
    let mut damaged = Vec::new();
    let mut at = reader.local_start();
    let mut end = request.high_watermark;
    if request.is_read_committed {
        end = reader.last_stable_offset(end);
    }
    let wanted = request.offsets.start.max(at)..request.offsets.end.min(end);
    let read = if request.is_read_committed { LogReader::read_committed } else { LogReader::read };
    while at < end {
        let next = match read(reader, at, usize::MAX, reader.log_end(), true) {
            Ok(read) => {
                let mut filter = AbortFilter::new(read.aborted().iter().copied());
                let batches = BatchReader::new(read.bytes().clone()).map(Result::unwrap);
                for batch in batches.filter(|batch| filter.admits(&batch.header)) {
                    hits.extend(batch.records().unwrap().into_iter().map(Result::unwrap));
                }
                read.next()
            }
            Err(ReadError::Corrupt { next_good, .. }) => {
                damaged.extend(at.get()..next_good.get());
                next_good
            }
            Err(error) => panic!("{error}"),
        };
        assert!(next > at, "no progress at {at}");
        at = next;
    }
    hits.retain(|hit| wanted.contains(&hit.offset) && request.filter.matches(&hit.borrow()));
    hits.reverse();
    damaged.retain(|offset| wanted.contains(&Offset::new(*offset)));
    (hits, damaged)
}
