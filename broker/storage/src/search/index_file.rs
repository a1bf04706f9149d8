//! Reads the key index of a segment: its [runs](super), whether they match the segment, and the
//! batches that may have a key.
//!
//! Takes no lock, so the file may belong to an earlier or later segment of the same name, or grow
//! meanwhile.

use std::cell::Cell;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{BatchHeader, HEADER_BYTES};
use thalweg_safeguards::defects::{Defect, planted};

use crate::fs::File;
use crate::index::{KEY_INDEX_SUFFIX, KeyEntry, KeyRun, RUN_HEADER_BYTES, SLOT_BYTES};
use crate::segment::{LocatedBatch, Segment};

/// The path of the segment's file with this suffix.
pub(super) fn path_of(segment: &Segment, suffix: &str) -> PathBuf {
    segment.log_path().with_extension(suffix.trim_start_matches('.'))
}

/// A run and the byte of the index file at which it begins.
#[derive(Clone, Copy, Debug)]
pub(super) struct LocatedRun {
    pub(super) position: u64,
    pub(super) run: KeyRun,
}

impl LocatedRun {
    pub(super) fn end(&self) -> u64 {
        self.position + self.run.bytes()
    }
}

pub(super) struct IndexFile<'a> {
    segment: &'a Segment,
    pub(super) file: Arc<dyn File>,
    pub(super) length: u64,
    /// The runs up to the first header that is damaged or out of order. They are not compared with
    /// the segment yet.
    pub(super) runs: Vec<LocatedRun>,
    bytes_read: Cell<u64>,
}

impl<'a> IndexFile<'a> {
    /// `None` if the segment has no index.
    pub(super) fn open(segment: &'a Segment) -> io::Result<Option<Self>> {
        match segment.fs().open(&path_of(segment, KEY_INDEX_SUFFIX)) {
            Ok(file) => Self::of(segment, file).map(Some),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads the headers of all runs.
    pub(super) fn of(segment: &'a Segment, file: Arc<dyn File>) -> io::Result<Self> {
        let length = file.length()?;
        let mut index = Self { segment, file, length, runs: Vec::new(), bytes_read: Cell::new(0) };
        while let Some(next) = index.next_run() {
            index.runs.push(next);
        }
        Ok(index)
    }

    fn next_run(&self) -> Option<LocatedRun> {
        let position = self.runs_end();
        let run = KeyRun::decode(&self.read(position, RUN_HEADER_BYTES)?).ok()?;
        let next = LocatedRun { position, run };
        let follows = self.runs.last().is_none_or(|last| last.run.end <= run.from);
        let belongs = run.segment == self.segment.base_offset();
        (follows && belongs && next.end() <= self.length).then_some(next)
    }

    /// The byte after the last of the `runs`.
    pub(super) fn runs_end(&self) -> u64 {
        self.runs.last().map_or(0, LocatedRun::end)
    }

    /// The bytes that were read since the last call.
    pub(super) fn take_bytes_read(&self) -> u64 {
        self.bytes_read.take()
    }

    /// The last batch of the run; `None` if the run does not match the segment.
    pub(super) fn last_batch(&self, run: &KeyRun) -> Option<LocatedBatch> {
        let position = run.last_position;
        let visible = self.segment.visible();
        if position >= visible {
            return None;
        }
        let file = self.segment.slot().file_uncounted().ok()?;
        let mut bytes = [0; HEADER_BYTES];
        if file.read_nonblocking(position, &mut bytes).ok() != Some(HEADER_BYTES) {
            self.segment.end_freshness();
            file.read_at(position, &mut bytes).ok()?;
        }
        self.bytes_read.update(|sum| sum + HEADER_BYTES as u64);
        let last = LocatedBatch { position, header: BatchHeader::decode(&bytes).ok()? };
        (run.ends_with(position, &last.header) && last.end() <= visible).then_some(last)
    }

    /// The base offsets of the run's batches that may have one of the `keys`, rising; `None` if the
    /// run is stale or damaged.
    pub(super) fn candidates(&self, located: &LocatedRun, keys: &[Bytes]) -> Option<Vec<Offset>> {
        let LocatedRun { position, run } = *located;
        let mut is_stale = self.last_batch(&run).is_none();
        if planted(Defect::TrustStaleKeyIndex) {
            is_stale = false;
        }
        if is_stale {
            return None;
        }
        let [key] = keys else { return Some(run.batches_with(keys, self.entries(located)?)) };
        let hash = KeyEntry::hash_of(key);
        let bucket = run.bucket_of(hash);
        let slot = self.read(position + KeyRun::slot_position(bucket), SLOT_BYTES)?;
        let slot = run.decode_slot(bucket, &slot).ok()?;
        let entries = self.read(position + slot.position, slot.bytes)?;
        let entries = run.decode_bucket(&slot, &entries).ok()?.into_iter();
        Some(entries.filter(|it| it.hash == hash).map(|it| run.offset_of(it)).collect())
    }

    /// All entries of the run; `None` if it is damaged.
    pub(super) fn entries(&self, located: &LocatedRun) -> Option<Vec<KeyEntry>> {
        let bytes = self.read(located.position, usize::try_from(located.run.bytes()).ok()?)?;
        located.run.decode_entries(&bytes).ok()
    }

    /// `None` if the bytes are missing or unreadable: both count as damage.
    fn read(&self, position: u64, bytes: usize) -> Option<Vec<u8>> {
        let mut buffer = vec![0; bytes];
        let read = self.file.read_at(position, &mut buffer).ok()?;
        self.bytes_read.update(|sum| sum + read as u64);
        (read == bytes).then_some(buffer)
    }
}
