//! Makes the [saves](thalweg_groups::Save) of one queue partition: a snapshot, then deltas until a
//! new snapshot is cheaper to read.
//!
//! A snapshot has the entries of all unfinished records, and a delta only the changes since the
//! previous save.

use std::time::Duration;

use thalweg_groups::{Basis, Opened, Save};
use thalweg_protocol::{LeaderEpoch, Offset};

use crate::backlog::Backlog;
use crate::context::QueueContext;
use crate::effect::QueuePartitionId;
use crate::epochs::epochs_below;
use crate::history::DeadLetterHistory;
use crate::request::Generation;
use crate::stored::{Preamble, begin_entries, put_entry, put_generation};

/// The size that the deltas may reach together, however small their snapshot is.
const DELTAS_BYTES_MIN: usize = 16 * 1024;

/// The state that a save stores.
pub(crate) struct SaveContent<'a> {
    pub(crate) backlog: &'a mut Backlog,
    pub(crate) history: &'a mut DeadLetterHistory,
    pub(crate) preamble: Preamble,
    /// No lock lasts longer than this from now.
    pub(crate) lock: Duration,
}

#[derive(Debug)]
pub(crate) struct Saver {
    /// The newest save that was made, or the basis of the open.
    basis: Basis,
    generation: Generation,
    /// `None` before the first save.
    newest: Option<NewestSave>,
    /// The leader epoch of the record before the scanned end of the newest save, if the log had
    /// that record.
    end_epoch: Option<LeaderEpoch>,
    snapshot_bytes: usize,
    deltas_bytes: usize,
    /// The number of saves that were made.
    made: u64,
}

#[derive(Clone, Copy, Debug)]
struct NewestSave {
    /// 0 for a snapshot; its deltas count on from there.
    slot: u8,
    /// The scanned end.
    end: Offset,
}

impl Saver {
    /// Continues the `stored` generation. A state that no leader of this cluster has saved yet gets
    /// a new generation from the random `seed`.
    pub(crate) fn new(opened: &Opened, stored: Generation, seed: u64) -> Self {
        let is_new =
            opened.saves.last().is_none_or(|save| save.leader_epoch == LeaderEpoch::COPIED);
        let random = Generation::from_seed(seed);
        let generation = if is_new { random } else { stored };
        Self {
            basis: opened.basis,
            generation,
            newest: None,
            end_epoch: None,
            snapshot_bytes: 0,
            deltas_bytes: 0,
            made: 0,
        }
    }

    pub(crate) const fn generation(&self) -> Generation {
        self.generation
    }

    pub(crate) const fn basis(&self) -> Basis {
        self.basis
    }

    pub(crate) const fn made(&self) -> u64 {
        self.made
    }

    pub(crate) fn has_changes(&self, backlog: &Backlog) -> bool {
        backlog.entries.has_changes()
            || self.newest.is_none_or(|newest| newest.end != backlog.end())
    }

    pub(crate) fn save(
        &mut self,
        partition: QueuePartitionId,
        id: u64,
        SaveContent { backlog, history, preamble, lock }: SaveContent<'_>,
        context: &QueueContext<'_>,
    ) -> Save {
        let attempts_max = context.settings.attempts_max;
        let start = backlog.start();
        let end = backlog.end();
        let changed = backlog.entries.take_changes();
        let end_epoch = context.logs.epoch_at(partition.topic_partition, end.plus(-1));
        let is_same_epoch = std::mem::replace(&mut self.end_epoch, end_epoch) == end_epoch;
        // Only a snapshot lists the leader epochs, so no delta follows a change of the epoch.
        let before =
            self.newest.filter(|newest| is_same_epoch && newest.slot < context.limits.deltas_max);
        let mut slot = before.map_or(0, |before| before.slot + 1);
        let mut entries = begin_entries(Some(preamble), &history.take_unsaved());
        let mut epochs = Vec::new();
        if slot > 0 {
            for offset in changed.iter_from(start) {
                put_entry(&mut entries, offset, backlog.entries.get(offset), attempts_max);
            }
            self.deltas_bytes += entries.len();
            if self.deltas_bytes > self.snapshot_bytes.max(DELTAS_BYTES_MIN) {
                slot = 0;
            }
        }
        if slot == 0 {
            epochs = epochs_below(context.logs, partition.topic_partition, end);
            entries = begin_entries(Some(preamble), &history.all());
            put_generation(&mut entries, self.generation);
            for (offset, entry) in backlog.entries.by_offset() {
                put_entry(&mut entries, *offset, Some(entry), attempts_max);
            }
            self.snapshot_bytes = entries.len();
            self.deltas_bytes = 0;
        }
        self.newest = Some(NewestSave { slot, end });
        self.made += 1;
        Save {
            id,
            follows: std::mem::replace(&mut self.basis, Basis::Save { id }),
            leader_epoch: partition.leader_epoch,
            slot,
            start,
            // If that record is deleted, this leader's epoch still shows where a later leader has
            // replaced the log.
            end_epoch: end_epoch.unwrap_or(partition.leader_epoch),
            epochs,
            lock_ms: u32::try_from(lock.as_micros().div_ceil(1_000)).unwrap_or(u32::MAX),
            progress: backlog.progress(),
            entries: entries.into(),
        }
    }
}
