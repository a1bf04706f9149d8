//! The state of a queue partition for a backup or a standby: one snapshot without locks and leader
//! epochs.
//!
//! ```text
//!     version u16 | scanned end | waiting records u64 | the entries of a save
//! ```

use std::collections::{BTreeSet, HashMap, HashSet};

use bytes::Bytes;
use thalweg_groups::{Basis, ENTRIES_BYTES_MAX, Save};
use thalweg_progress::ExportHeader;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_runtime::Monotonic;

use crate::backlog::Backlog;
use crate::chunk::key_hash;
use crate::entries::{ATTEMPTS_MAX, EntryState, JobEntry};
use crate::history::DeadLetterHistory;
use crate::stored::{ENTRIES_MAX, Preamble, StoredQueue, begin_entries, put_entry};

/// Joins a snapshot and its deltas. The result is empty if the queue's start offset alone describes
/// its state.
pub fn export_saves(saves: &[Save]) -> Result<Bytes, DecodeError> {
    let Some(newest) = saves.last() else { return Ok(Bytes::new()) };
    let mut stored = StoredQueue::default();
    for save in saves {
        stored.replay(save.start, &save.entries, Monotonic::ZERO)?;
    }
    let has_losses = stored.preamble.is_some_and(|it| it.summary.lost_jobs > 0);
    if stored.entries.is_empty() && stored.history.is_empty() && !has_losses {
        return Ok(Bytes::new());
    }
    let mut writer = Writer::new();
    ExportHeader { end: newest.progress.end, waiting: newest.progress.waiting }.write(&mut writer);
    writer.put(&encode(stored.entries.iter(), stored.preamble, &stored.history));
    Ok(writer.into_bytes())
}

/// Lowers the scanned end of an export to `end_max`, so that an import ignores the later entries.
/// An export that is empty or cannot be read stays as it is.
pub fn truncate_export(exported: &Bytes, end_max: Offset) -> Bytes {
    let Ok(mut header) = ExportHeader::read(&mut Reader::new(exported.clone())) else {
        return exported.clone();
    };
    header.end = header.end.min(end_max);
    let mut writer = Writer::new();
    header.write(&mut writer);
    writer.put(&exported[ExportHeader::BYTES..]);
    writer.into_bytes()
}

/// The first save of a queue that continues from an export. The log has the exported records only
/// below `end_max`.
pub fn import_save(exported: &Bytes, end_max: Offset) -> Result<Save, DecodeError> {
    let mut reader = Reader::new(exported.clone());
    let ExportHeader { end, waiting } = ExportHeader::read(&mut reader)?;
    let end = end.min(end_max);
    require(end >= Offset::ZERO, "export.end", end.get())?;
    require(reader.remaining() <= ENTRIES_BYTES_MAX, "export.bytes", 0)?;
    let mut stored = StoredQueue::default();
    stored.replay(Offset::ZERO, &exported.slice(ExportHeader::BYTES..), Monotonic::ZERO)?;
    let mut heads = HashSet::new();
    for (offset, entry) in &stored.entries {
        let is_valid = *offset >= Offset::ZERO
            && entry.attempts <= ATTEMPTS_MAX
            && entry.lock().is_none()
            && entry.head_of().is_none_or(|hash| heads.insert(hash));
        require(is_valid, "export.entry", offset.get())?;
    }
    stored.history.truncate(end);
    let backlog = Backlog::restore(stored.entries, end, waiting);
    require(backlog.entries.weight() <= ENTRIES_MAX, "export.entries", 0)?;
    // A limit of the other cluster says nothing about this cluster.
    if let Some(preamble) = &mut stored.preamble {
        preamble.summary.limit = None;
    }
    Ok(Save {
        id: 0,
        follows: Basis::Save { id: 0 },
        leader_epoch: LeaderEpoch::COPIED,
        slot: 0,
        start: backlog.start(),
        end_epoch: LeaderEpoch::UNCHECKED,
        epochs: Vec::new(),
        lock_ms: 0,
        progress: backlog.progress(),
        entries: encode(backlog.entries.by_offset().iter(), stored.preamble, &stored.history)
            .into(),
    })
}

/// The figures at the beginning of an export.
#[derive(Clone, Copy, Debug)]
pub struct ExportSummary {
    /// The offset up to which the log is scanned.
    pub scanned_end: Offset,
    /// No job from this offset on was delivered or changed. `None` for an old export.
    pub touched_end: Option<Offset>,
    pub dead_jobs: u64,
}

impl ExportSummary {
    /// `None` if the export is empty or cannot be read.
    pub fn of_export(exported: &Bytes) -> Option<Self> {
        let mut reader = Reader::new(exported.clone());
        let header = ExportHeader::read(&mut reader).ok()?;
        let preamble = Preamble::read(&mut reader).ok();
        Some(Self {
            scanned_end: header.end,
            touched_end: preamble.map(|it| it.scan.touched_end),
            dead_jobs: preamble.map_or(0, |it| it.summary.dead_jobs),
        })
    }
}

/// The records of one partition that a queue has not finished.
#[derive(Debug)]
pub struct UnfinishedJobs {
    /// All records from this offset on are unfinished.
    end: Offset,
    offsets: BTreeSet<Offset>,
    /// By the hash of a key, the offset behind which all its records wait.
    heads: HashMap<u64, Offset>,
}

impl UnfinishedJobs {
    pub fn all_from(start: Offset) -> Self {
        Self { end: start, offsets: BTreeSet::new(), heads: HashMap::new() }
    }

    /// `None` if the export is empty or cannot be read, so that only the start offset is known.
    pub fn of_export(exported: &Bytes) -> Option<Self> {
        let header = ExportHeader::read(&mut Reader::new(exported.clone())).ok()?;
        let entries = exported.slice(ExportHeader::BYTES..);
        let mut stored = StoredQueue::default();
        stored.replay(Offset::ZERO, &entries, Monotonic::ZERO).ok()?;
        let mut jobs = Self::all_from(header.end);
        for (offset, entry) in stored.entries {
            jobs.heads.extend(entry.head_of().map(|hash| (hash, offset)));
            if entry.state != EntryState::Cursor {
                jobs.offsets.insert(offset);
            }
        }
        Some(jobs)
    }

    pub fn contains(&self, offset: Offset, key: Option<&[u8]>) -> bool {
        let head = key.and_then(|key| self.heads.get(&key_hash(key)));
        let is_waiting = head.is_some_and(|head| *head < offset);
        offset >= self.end || self.offsets.contains(&offset) || is_waiting
    }
}

/// The workers of the other cluster cannot acknowledge here, so their locks end.
pub(crate) fn encode<'a>(
    entries: impl Iterator<Item = (&'a Offset, &'a JobEntry)>,
    preamble: Option<Preamble>,
    history: &DeadLetterHistory,
) -> Vec<u8> {
    let mut bytes = begin_entries(preamble, &history.all());
    for (offset, entry) in entries {
        let unlocked =
            entry.lock().map(|_| JobEntry { state: EntryState::Available, ..entry.clone() });
        put_entry(&mut bytes, *offset, Some(unlocked.as_ref().unwrap_or(entry)), 0);
    }
    bytes
}

const fn require(is_valid: bool, what: &'static str, found: i64) -> Result<(), DecodeError> {
    if is_valid { Ok(()) } else { Err(DecodeError::Value { what, found }) }
}
