//! Starting over at an offset, with the leader's state for the records below it.
//!
//! A follower that begins at its leader's log start has never seen the earlier batches. Without the
//! sequence numbers of their producers it would, once it leads, reject valid batches or store
//! duplicates. Without their open transactions and last markers it would accept late batches and
//! markers. It also has to know up to where tombstones were removed, because another follower may
//! have been away for longer.

use bytes::Bytes;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{Offset, TimestampMs};

use super::log::Log;
use crate::error::LogError;
use crate::producer::ProducerTable;
use crate::state::CompactionProgress;
use crate::state::checkpoint::{self, CheckpointFormat};

const FORMAT: CheckpointFormat =
    CheckpointFormat { tag: *b"OVER", version: 1, bytes_max: 256 << 20 };

/// State of the records below the first one.
#[derive(Debug, Default)]
pub(super) struct StartState {
    /// Producers with batches below the log start.
    pub(super) producers: ProducerTable,
    /// Tombstones below this offset were removed; 0 for none.
    removed_tombstones_end: i64,
}

impl StartState {
    /// The compaction progress of a log that begins with this state.
    pub(super) const fn compaction_progress(&self) -> CompactionProgress {
        let removed_tombstones_end = Offset::new(self.removed_tombstones_end);
        CompactionProgress { removed_tombstones_end, ..CompactionProgress::NOTHING }
    }

    /// The format: `removed_tombstones_end` in 8 bytes, then a producer snapshot.
    fn decode(bytes: &[u8]) -> Result<Self, String> {
        let state = checkpoint::decode(&FORMAT, bytes).map_err(|damage| damage.to_string())?;
        let (tombstones, snapshot) = state.content.split_first_chunk().ok_or("it is too short")?;
        let producers = ProducerTable::decode_snapshot(snapshot).map_err(|it| it.to_string())?;
        Ok(Self { producers, removed_tombstones_end: i64::from_be_bytes(*tombstones).max(0) })
    }
}

impl Log {
    /// Encodes the state that a follower needs for [`start_over`](Self::start_over) at `at`.
    pub fn start_state(&self, at: Offset) -> Bytes {
        let tombstones = self.reader().removed_tombstones_end().get().to_be_bytes();
        // A batch that cannot be read is reported by the reads of followers.
        let producers = self.producers_below(at).unwrap_or_else(|_| self.producers.below(at));
        let content = [&tombstones[..], &producers.encode_snapshot()].concat();
        checkpoint::encode(&FORMAT, &content).into()
    }

    /// Drops all records and begins again at `at`, with the state that the leader's log returned
    /// for that offset; an empty `state` means no producers. On return the empty log is on stable
    /// storage.
    pub fn start_over(
        &mut self,
        at: Offset,
        state: &[u8],
        now: TimestampMs,
    ) -> Result<(), LogError> {
        let decoded =
            if state.is_empty() { Ok(StartState::default()) } else { StartState::decode(state) };
        let mut state = decoded.map_err(|reason| LogError::StartState { at, reason })?;
        if at.get() < state.removed_tombstones_end {
            state.producers.forget_open_transactions(|_| true);
        }
        if planted(Defect::StartOverWithoutMarkers) {
            state.producers.forget_markers();
        }
        self.shared.dir.before_delete()?;
        self.begin_at(at, Some(state), now)
    }
}
