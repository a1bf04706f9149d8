//! `journal.checkpoint`: which entries a [replay](super) applies, and which are void.
//!
//! The numbers below are sizes in bytes.
//!
//! ```text
//!     journal id 16, start 8, end 8,
//!     then rows: topic id 16, partition 4, first frame that is not void 8
//! ```

use std::collections::BTreeMap;
use std::path::Path;

use bytes::{Buf, BufMut};
use thalweg_protocol::TopicPartition;

use super::frame::{FrameNumber, JournalId, get_partition, put_partition};
use crate::fs::FileSystem;
use crate::state::checkpoint::{self, CheckpointDamage, CheckpointError, CheckpointFormat};

pub const JOURNAL_CHECKPOINT_FILE: &str = "journal.checkpoint";

/// Its version is also that of the frames.
pub(crate) const JOURNAL_FORMAT: CheckpointFormat =
    CheckpointFormat { tag: *b"JRNL", version: 1, bytes_max: 64 << 20 };

const FIELDS_BYTES: usize = 32;
const ROW_BYTES: usize = 28;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JournalCheckpoint {
    pub(super) id: JournalId,
    /// The bytes of all earlier frames are on stable storage in their segments.
    pub(super) start: FrameNumber,
    /// All earlier frames were synced, so none of them is torn.
    pub(super) end: FrameNumber,
    /// A partition's entries in earlier frames are void.
    pub(super) void_below: BTreeMap<TopicPartition, FrameNumber>,
}

impl JournalCheckpoint {
    pub(super) fn empty(id: JournalId) -> Self {
        Self { id, start: FrameNumber(0), end: FrameNumber(0), void_below: BTreeMap::new() }
    }

    /// Whether a replay applies the partition's entry in `frame`.
    pub(super) fn applies(&self, partition: TopicPartition, frame: FrameNumber) -> bool {
        frame >= self.start && self.void_below.get(&partition).is_none_or(|first| frame >= *first)
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(FIELDS_BYTES + self.void_below.len() * ROW_BYTES);
        bytes.put_u128(self.id.0);
        bytes.put_u64(self.start.0);
        bytes.put_u64(self.end.0);
        for (partition, first) in &self.void_below {
            put_partition(&mut bytes, *partition);
            bytes.put_u64(first.0);
        }
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (mut fields, rows) = bytes.split_at_checked(FIELDS_BYTES)?;
        let (rows, remainder) = rows.as_chunks::<ROW_BYTES>();
        let row = |mut row: &[u8]| (get_partition(&mut row), FrameNumber(row.get_u64()));
        remainder.is_empty().then(|| Self {
            id: JournalId(fields.get_u128()),
            start: FrameNumber(fields.get_u64()),
            end: FrameNumber(fields.get_u64()),
            void_below: rows.iter().map(|bytes| row(bytes)).collect(),
        })
    }

    /// Reads the file of the log directory `dir`; `None` if it has none.
    pub(crate) fn load(fs: &dyn FileSystem, dir: &Path) -> Result<Option<Self>, CheckpointError> {
        let file = dir.join(JOURNAL_CHECKPOINT_FILE);
        let Some(found) = checkpoint::read(fs, &file, &JOURNAL_FORMAT)? else { return Ok(None) };
        Self::decode(&found.content).map(Some).ok_or_else(|| {
            let reason = format!("{} bytes are not a whole number of rows", found.content.len());
            CheckpointError::Damaged { file, damage: CheckpointDamage::Content(reason) }
        })
    }
}
