//! The format of the checkpoints that have rows for partitions.
//!
//! ```text
//!     | all rows | amendment | amendment | torn amendment
//!
//!     rows:        count 4, then for each: topic id 16, partition 4, [offset 8,] value 8
//!     amendment:   checksum of the first part 4, own position 8, removed rows, new rows
//! ```
//!
//! Each part has the header of a [checkpoint](crate::checkpoint). An amendment is appended only
//! after everything before it was synced, so only the last amendment can be torn.

use std::collections::BTreeMap;
use std::path::Path;

use thalweg_protocol::{Offset, PartitionIndex, TopicId, TopicPartition};

use crate::fs::FileSystem;
use crate::state::checkpoint::{
    self, CheckpointDamage, CheckpointError, CheckpointFormat, HEAD_BYTES,
};

/// Enough for some two million rows.
const PART_BYTES_MAX: usize = 64 << 20;

/// A file of one block is always replaced, and so keeps one checksum for all its bytes.
pub(super) const UNAMENDED_BYTES_MAX: usize = 4096;

const AMENDMENT: CheckpointFormat =
    CheckpointFormat { tag: *b"MORE", version: 1, bytes_max: PART_BYTES_MAX };

/// A partition, and the offset to which the value refers if the file has such offsets.
pub(super) type CheckpointKey = (TopicPartition, Offset);

pub(super) type CheckpointValues = BTreeMap<CheckpointKey, i64>;

/// Identifies one of the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowKind {
    RecoveryPoint,
    LogStart,
    HighWatermark,
    /// A row has a segment's base offset and a time in milliseconds.
    LastAppend,
    /// A row has an offset, and the time by which the records below it were appended.
    AppendTime,
    /// All values are 0.
    LostFrame,
    /// A row has the recovery point and the synced end.
    SyncedEnd,
    /// All values are 0.
    Incoming,
}

/// The sizes of a file's parts.
#[derive(Clone, Copy, Debug)]
pub(super) struct CheckpointLayout {
    pub(super) first_bytes: usize,
    pub(super) file_bytes: usize,
    /// Tells amendments from those of an earlier file, whose blocks a crash may expose.
    first_checksum: u32,
}

impl CheckpointLayout {
    /// The layout of a file that has nothing but these encoded rows.
    pub(super) fn of_rows(content: &[u8]) -> Self {
        let bytes = HEAD_BYTES + content.len();
        Self { first_bytes: bytes, file_bytes: bytes, first_checksum: crc32fast::hash(content) }
    }

    pub(super) const fn is_amended(self) -> bool {
        self.file_bytes > self.first_bytes
    }

    /// The start of the content of an amendment at `position`.
    fn label(self, position: usize) -> Vec<u8> {
        [&self.first_checksum.to_be_bytes()[..], &(position as u64).to_be_bytes()].concat()
    }

    /// The encoded rows and the size of the intact amendment at `position`.
    fn amendment_at(self, file: &[u8], position: usize) -> Option<(Vec<u8>, usize)> {
        let part = checkpoint::first_part(file.get(position..)?);
        let content = checkpoint::decode(&AMENDMENT, part).ok()?.content;
        Some((content.strip_prefix(self.label(position).as_slice())?.to_vec(), part.len()))
    }
}

impl RowKind {
    /// The values in the file at `path`, by partition and offset. A missing file has none.
    pub fn read(
        self,
        fs: &dyn FileSystem,
        path: &Path,
    ) -> Result<BTreeMap<(TopicPartition, Offset), i64>, CheckpointError> {
        Ok(self.load(fs, path)?.map_or_default(|(values, _)| values))
    }

    pub(super) fn load(
        self,
        fs: &dyn FileSystem,
        path: &Path,
    ) -> Result<Option<(CheckpointValues, CheckpointLayout)>, CheckpointError> {
        // The amendments are never larger than the first part.
        let file = checkpoint::read_bytes(fs, path, 2 * PART_BYTES_MAX + HEAD_BYTES)?;
        let decoded = file.map(|file| self.decode_file(&file)).transpose();
        decoded.map_err(|damage| CheckpointError::Damaged { file: path.to_owned(), damage })
    }

    pub(super) const fn file_name(self) -> &'static str {
        match self {
            Self::RecoveryPoint => "recovery-point.checkpoint",
            Self::LogStart => "log-start.checkpoint",
            Self::HighWatermark => "high-watermark.checkpoint",
            Self::LastAppend => "last-append.checkpoint",
            Self::AppendTime => "append-times.checkpoint",
            Self::LostFrame => "lost-frame.checkpoint",
            Self::SyncedEnd => "synced-end.checkpoint",
            Self::Incoming => "incoming.checkpoint",
        }
    }

    pub(super) const fn format(self) -> CheckpointFormat {
        let tag = match self {
            Self::RecoveryPoint => *b"RECP",
            Self::LogStart => *b"LOGS",
            Self::HighWatermark => *b"HIGH",
            Self::LastAppend => *b"LAST",
            Self::AppendTime => *b"AGES",
            Self::LostFrame => *b"LOST",
            Self::SyncedEnd => *b"SYNC",
            Self::Incoming => *b"INCO",
        };
        CheckpointFormat { tag, version: 1, bytes_max: PART_BYTES_MAX }
    }

    /// Whether the keys of the rows have an offset.
    const fn has_offset(self) -> bool {
        matches!(self, Self::LastAppend | Self::AppendTime | Self::SyncedEnd)
    }

    const fn row_bytes(self) -> usize {
        if self.has_offset() { 36 } else { 28 }
    }

    pub(super) fn encode(self, values: &CheckpointValues) -> Vec<u8> {
        let count = u32::try_from(values.len()).expect("rows are bounded by the partitions");
        let mut bytes = Vec::with_capacity(4 + values.len() * self.row_bytes());
        bytes.extend(count.to_be_bytes());
        for ((partition, base), value) in values {
            bytes.extend(partition.topic.as_bytes());
            bytes.extend(partition.partition.get().to_be_bytes());
            if self.has_offset() {
                bytes.extend(base.get().to_be_bytes());
            }
            bytes.extend(value.to_be_bytes());
        }
        bytes
    }

    /// The bytes to append to a file with this layout.
    pub(super) fn encode_amendment(
        self,
        layout: CheckpointLayout,
        removed: &CheckpointValues,
        new: &CheckpointValues,
    ) -> Vec<u8> {
        let content = [layout.label(layout.file_bytes), self.encode(removed), self.encode(new)];
        checkpoint::encode(&AMENDMENT, &content.concat())
    }

    fn decode_file(
        self,
        file: &[u8],
    ) -> Result<(CheckpointValues, CheckpointLayout), CheckpointDamage> {
        let first = checkpoint::first_part(file);
        let first = if first.len() > UNAMENDED_BYTES_MAX { first } else { file };
        let content = checkpoint::decode(&self.format(), first)?.content;
        let mut values = self.decode(&content)?;
        let layout =
            CheckpointLayout { file_bytes: file.len(), ..CheckpointLayout::of_rows(&content) };
        let mut position = layout.first_bytes;
        while let Some((rows, bytes)) = layout.amendment_at(file, position) {
            let (removed, rest) = self.decode_first(&rows)?;
            for key in removed.keys() {
                values.remove(key);
            }
            values.extend(self.decode(rest)?);
            position += bytes;
        }
        if (position..file.len()).any(|later| layout.amendment_at(file, later).is_some()) {
            return Err(CheckpointDamage::Content(format!(
                "the amendment at byte {position} is invalid"
            )));
        }
        Ok((values, layout))
    }

    fn decode(self, bytes: &[u8]) -> Result<CheckpointValues, CheckpointDamage> {
        match self.decode_first(bytes)? {
            (values, []) => Ok(values),
            (_, rest) => {
                Err(CheckpointDamage::Content(format!("{} bytes follow the rows", rest.len())))
            }
        }
    }

    /// The rows at the start of `bytes`, and the bytes after them.
    fn decode_first(self, bytes: &[u8]) -> Result<(CheckpointValues, &[u8]), CheckpointDamage> {
        let short =
            || CheckpointDamage::Content(format!("{} bytes are too few for the rows", bytes.len()));
        let (count, rest) = bytes.split_first_chunk().ok_or_else(short)?;
        let count = u32::from_be_bytes(*count) as usize;
        let length = count.saturating_mul(self.row_bytes());
        let (rows, rest) = rest.split_at_checked(length).ok_or_else(short)?;
        let rows = rows.chunks_exact(self.row_bytes());
        let values: CheckpointValues = rows.filter_map(|row| self.decode_row(row)).collect();
        if values.len() < count {
            let reason = "a partition has two rows, or a row has a negative number";
            return Err(CheckpointDamage::Content(reason.to_owned()));
        }
        Ok((values, rest))
    }

    /// `None` if a number is negative.
    fn decode_row(self, row: &[u8]) -> Option<(CheckpointKey, i64)> {
        let (topic, rest) = row.split_first_chunk::<16>()?;
        let (partition, rest) = rest.split_first_chunk::<4>()?;
        let (base, rest) = if self.has_offset() {
            let (base, rest) = rest.split_first_chunk::<8>()?;
            (i64::from_be_bytes(*base), rest)
        } else {
            (0, rest)
        };
        let value = i64::from_be_bytes(*rest.first_chunk::<8>()?);
        let partition = i32::from_be_bytes(*partition);
        let partition =
            TopicPartition::new(TopicId::from_bytes(*topic), PartitionIndex::new(partition));
        let good = partition.partition.get() >= 0 && base >= 0 && (value >= 0 || self.has_offset());
        good.then_some(((partition, Offset::new(base)), value))
    }
}
