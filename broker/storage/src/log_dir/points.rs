//! The offsets and times that a log directory stores for its partitions, in one small file for each kind.
//!
//! There are several files because the recovery points are written every second, but the log starts
//! only when records are deleted, and then before the response. Each file has the rows of all
//! partitions, sorted by key, so that 10,000 partitions cost one sync per second and not 10,000.
//!
//! ```text
//!     recovery-point, log-start, high-watermark:   count 4, then rows: topic id 16, partition 4, offset 8
//!     lost-frame:    the same rows, with the offset 0
//!     last-append:   count 4, then rows: topic id 16, partition 4, segment's base offset 8, milliseconds 8
//!     synced-end:    count 4, then rows: topic id 16, partition 4, recovery point 8, synced end 8
//! ```

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use thalweg_foundation::MutexExt;
use thalweg_foundation::defects::{self, Defect};
use thalweg_protocol::{Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition};

use crate::fs::FileSystem;
use crate::state::checkpoint::{self, CheckpointError, CheckpointFormat, Damage};

/// How far a log is on stable storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecoveryMark {
    pub partition: TopicPartition,
    /// Everything below it is on stable storage in the log's own files.
    pub synced_end: Offset,
    /// At or above the synced end.
    pub log_end: Offset,
}

impl RecoveryMark {
    pub(super) fn recovery_point(&self) -> Offset {
        if defects::planted(Defect::CheckpointBeforeSync) {
            return self.log_end;
        }
        self.synced_end
    }
}

/// Upper limits for the checkpoints of a log, set before it is truncated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoweredPoints {
    pub partition: TopicPartition,
    /// The highest recovery point.
    pub recovery_point: Offset,
    /// The highest log start.
    pub log_start: Offset,
}

/// The time of the last append to a segment, by the broker's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentAppend {
    /// The segment's base offset.
    pub base_offset: Offset,
    pub last_append: TimestampMs,
}

/// A partition, and the offset to which the value refers if the file has such offsets.
type Key = (TopicPartition, Offset);

/// Identifies one of the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    RecoveryPoint,
    LogStart,
    HighWatermark,
    LastAppend,
    LostFrame,
    SyncedEnd,
}

impl Kind {
    const fn file_name(self) -> &'static str {
        match self {
            Self::RecoveryPoint => "recovery-point.checkpoint",
            Self::LogStart => "log-start.checkpoint",
            Self::HighWatermark => "high-watermark.checkpoint",
            Self::LastAppend => "last-append.checkpoint",
            Self::LostFrame => "lost-frame.checkpoint",
            Self::SyncedEnd => "synced-end.checkpoint",
        }
    }

    const fn format(self) -> CheckpointFormat {
        let tag = match self {
            Self::RecoveryPoint => *b"RECP",
            Self::LogStart => *b"LOGS",
            Self::HighWatermark => *b"HIGH",
            Self::LastAppend => *b"LAST",
            Self::LostFrame => *b"LOST",
            Self::SyncedEnd => *b"SYNC",
        };
        // Enough for some two million rows.
        CheckpointFormat { tag, version: 1, bytes_max: 64 << 20 }
    }

    /// Whether the keys of the rows have an offset.
    const fn has_offset(self) -> bool {
        matches!(self, Self::LastAppend | Self::SyncedEnd)
    }

    const fn row_bytes(self) -> usize {
        if self.has_offset() { 36 } else { 28 }
    }
}

/// Writes the content of a checkpoint file durably.
pub(super) type Write<'a> =
    &'a dyn Fn(&Path, &CheckpointFormat, &[u8]) -> Result<(), CheckpointError>;

/// The rows of one file.
#[derive(Debug)]
pub(super) struct Points {
    kind: Kind,
    file: PathBuf,
    rows: Mutex<Rows>,
}

#[derive(Debug)]
struct Rows {
    values: BTreeMap<Key, i64>,
    /// The file does not contain these values yet.
    changed: bool,
}

impl Points {
    /// Reads the file in `dir`. A missing file has no rows.
    pub(super) fn load(
        fs: &dyn FileSystem,
        dir: &Path,
        kind: Kind,
    ) -> Result<Self, CheckpointError> {
        let file = dir.join(kind.file_name());
        let values = match checkpoint::read(fs, &file, &kind.format())? {
            None => BTreeMap::new(),
            Some(found) => decode(kind, &found.content).map_err(|damage| {
                CheckpointError::Damaged { file: file.clone(), damage: Damage::Content(damage) }
            })?,
        };
        Ok(Self { kind, file, rows: Mutex::new(Rows { values, changed: false }) })
    }

    /// Like [`load`](Self::load), but ignores a damaged file and reports it. For values that can be restored or only
    /// affect when something happens.
    pub(super) fn load_or_none(
        fs: &dyn FileSystem,
        dir: &Path,
        kind: Kind,
        ignored: &mut Vec<CheckpointError>,
    ) -> Result<Self, CheckpointError> {
        match Self::load(fs, dir, kind) {
            Err(damaged @ CheckpointError::Damaged { .. }) => {
                ignored.push(damaged);
                // That file stands for a lost frame in all logs, so it has to be replaced.
                let changed = kind == Kind::LostFrame;
                let rows = Mutex::new(Rows { values: BTreeMap::new(), changed });
                Ok(Self { kind, file: dir.join(kind.file_name()), rows })
            }
            other => other,
        }
    }

    pub(super) fn get(&self, partition: TopicPartition) -> Option<i64> {
        self.rows.locked().values.get(&(partition, Offset::ZERO)).copied()
    }

    /// The rows of one partition, with the second half of the key.
    pub(super) fn of(&self, partition: TopicPartition) -> Vec<(Offset, i64)> {
        let range = (partition, Offset::new(i64::MIN))..=(partition, Offset::new(i64::MAX));
        self.rows.locked().values.range(range).map(|((_, base), value)| (*base, *value)).collect()
    }

    /// Stores the values that `collect` returns, and writes the file if that changed anything.
    ///
    /// `collect` runs under the lock. If a value is lowered after `collect` has read it, [`lower`](Self::lower) waits
    /// for the lock and then lowers the value in the file, too.
    pub(super) fn update<I>(
        &self,
        write: Write<'_>,
        collect: impl FnOnce() -> I,
    ) -> Result<(), CheckpointError>
    where
        I: IntoIterator<Item = (TopicPartition, i64)>,
    {
        let mut rows = self.rows.locked();
        let new =
            collect().into_iter().map(|(partition, value)| ((partition, Offset::ZERO), value));
        for (key, value) in without_known(&rows.values, new) {
            let before = rows.values.insert(key, value);
            rows.changed |= before != Some(value);
        }
        self.write(&mut rows, write)
    }

    /// Replaces the rows of each given partition, and writes the file if that changed anything. Iterates under the lock.
    pub(super) fn replace_partitions<R: IntoIterator<Item = (Offset, i64)>>(
        &self,
        write: Write<'_>,
        partitions: impl IntoIterator<Item = (TopicPartition, R)>,
    ) -> Result<(), CheckpointError> {
        let mut rows = self.rows.locked();
        for (partition, new) in partitions {
            let new = new.into_iter().map(|(offset, value)| ((partition, offset), value));
            let new: BTreeMap<Key, i64> = new.collect();
            let old: Vec<Key> = keys(&rows.values, partition);
            let same = old.len() == new.len()
                && new.iter().all(|(key, value)| rows.values.get(key) == Some(value));
            if !same {
                for key in old {
                    rows.values.remove(&key);
                }
                rows.values.extend(new);
                rows.changed = true;
            }
        }
        self.write(&mut rows, write)
    }

    /// Whether there are rows, or the file may still have some.
    pub(super) fn needs_update(&self) -> bool {
        let rows = self.rows.locked();
        rows.changed || !rows.values.is_empty()
    }

    /// Replaces all rows by these partitions with the value 0, and writes the file if necessary.
    pub(super) fn replace(
        &self,
        write: Write<'_>,
        partitions: &[TopicPartition],
    ) -> Result<(), CheckpointError> {
        let mut rows = self.rows.locked();
        let values = partitions.iter().map(|partition| ((*partition, Offset::ZERO), 0)).collect();
        rows.changed |= rows.values != values;
        rows.values = values;
        self.write(&mut rows, write)
    }

    /// Lowers each value that is above the given one, and writes the file if necessary.
    pub(super) fn lower(
        &self,
        write: Write<'_>,
        lowered: impl IntoIterator<Item = (TopicPartition, Offset)>,
    ) -> Result<(), CheckpointError> {
        let mut rows = self.rows.locked();
        for (partition, to) in lowered {
            if let Some(value) = rows.values.get_mut(&(partition, Offset::ZERO))
                && *value > to.get()
            {
                *value = to.get();
                rows.changed = true;
            }
        }
        // Also write if an earlier call lowered the values but failed to write them.
        self.write(&mut rows, write)
    }

    /// Removes partitions. Writes the file at once if `write` is given and a partition had rows.
    pub(super) fn forget(
        &self,
        write: Option<Write<'_>>,
        partitions: &[TopicPartition],
    ) -> Result<(), CheckpointError> {
        // An earlier call may have removed the rows, but failed to write the file.
        let is_outdated = self.kind == Kind::SyncedEnd && self.rows.locked().changed;
        if !self.remove(partitions) && !is_outdated {
            return Ok(());
        }
        // The lock was released in between, so one of several concurrent calls writes for all.
        write.map_or(Ok(()), |write| self.write(&mut self.rows.locked(), write))
    }

    /// Removes the rows of partitions. Returns whether there were any.
    fn remove(&self, partitions: &[TopicPartition]) -> bool {
        let mut rows = self.rows.locked();
        let known: Vec<Key> = partitions.iter().flat_map(|at| keys(&rows.values, *at)).collect();
        for key in &known {
            rows.values.remove(key);
        }
        rows.changed |= !known.is_empty();
        !known.is_empty()
    }

    fn write(&self, rows: &mut Rows, write: Write<'_>) -> Result<(), CheckpointError> {
        if rows.changed {
            write(&self.file, &self.kind.format(), &encode(self.kind, &rows.values))?;
            rows.changed = false;
        }
        Ok(())
    }
}

/// Drops the new rows that are in `values` already, in one pass over both. Thousands of idle partitions thus need no search.
/// Rows that are out of order are kept.
fn without_known(
    values: &BTreeMap<Key, i64>,
    new: impl Iterator<Item = (Key, i64)>,
) -> Vec<(Key, i64)> {
    let mut new = new.peekable();
    let Some((first, _)) = new.peek().copied() else { return Vec::new() };
    let mut known = values.range(first..).peekable();
    let is_unknown = |(key, value): &(Key, i64)| {
        while known.next_if(|(earlier, _)| *earlier < key).is_some() {}
        known.next_if(|(same, _)| *same == key).is_none_or(|(_, old)| old != value)
    };
    new.filter(is_unknown).collect()
}

fn keys(values: &BTreeMap<Key, i64>, partition: TopicPartition) -> Vec<Key> {
    let range = (partition, Offset::new(i64::MIN))..=(partition, Offset::new(i64::MAX));
    values.range(range).map(|(key, _)| *key).collect()
}

fn encode(kind: Kind, values: &BTreeMap<Key, i64>) -> Vec<u8> {
    let count = u32::try_from(values.len()).expect("rows are bounded by the partitions");
    let mut bytes = Vec::with_capacity(4 + values.len() * kind.row_bytes());
    bytes.extend(count.to_be_bytes());
    for ((partition, base), value) in values {
        bytes.extend(partition.topic.as_bytes());
        bytes.extend(partition.partition.get().to_be_bytes());
        if kind.has_offset() {
            bytes.extend(base.get().to_be_bytes());
        }
        bytes.extend(value.to_be_bytes());
    }
    bytes
}

fn decode(kind: Kind, bytes: &[u8]) -> Result<BTreeMap<Key, i64>, String> {
    let length = || format!("{} bytes are not a whole number of rows", bytes.len());
    let (count, rows) = bytes.split_first_chunk().ok_or_else(length)?;
    let count = usize::try_from(u32::from_be_bytes(*count)).map_err(|_| length())?;
    let chunks = rows.chunks_exact(kind.row_bytes());
    if !chunks.remainder().is_empty() || chunks.len() != count {
        return Err(format!("expected {count} rows, found {} bytes of rows", rows.len()));
    }
    let values: Option<BTreeMap<Key, i64>> = chunks.map(|row| decode_row(kind, row)).collect();
    match values {
        Some(values) if values.len() == count => Ok(values),
        _ => Err("a partition has two rows, or a row has a negative number".to_owned()),
    }
}

/// `None` if a number is negative.
fn decode_row(kind: Kind, row: &[u8]) -> Option<(Key, i64)> {
    let (topic, rest) = row.split_first_chunk::<16>()?;
    let (partition, rest) = rest.split_first_chunk::<4>()?;
    let (base, rest) = if kind.has_offset() {
        let (base, rest) = rest.split_first_chunk::<8>()?;
        (i64::from_be_bytes(*base), rest)
    } else {
        (0, rest)
    };
    let value = i64::from_be_bytes(*rest.first_chunk::<8>()?);
    let partition = i32::from_be_bytes(*partition);
    let partition =
        TopicPartition::new(TopicId::from_bytes(*topic), PartitionIndex::new(partition));
    let good = partition.partition.get() >= 0 && base >= 0 && (value >= 0 || kind.has_offset());
    good.then_some(((partition, Offset::new(base)), value))
}
