//! Finds the part of a scan that still holds at another leader.
//!
//! An unclean election or a lost disk may replace records that were scanned, even by records of an
//! earlier epoch that another election had lost. One leader writes all records of an epoch. So two
//! logs are equal up to the last offset at which both have the same epoch. Below the local start,
//! only the batches in the store tell their epochs.

use thalweg_foundation::defects::{Defect, planted};
use thalweg_groups::{Basis, Opened, ScannedEpoch};
use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::context::{LogFacts, Logs};

/// The most epochs in a snapshot.
const EPOCHS_MAX: usize = 1_000;

/// The log as an earlier leader has scanned it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scanned<'a> {
    end: Offset,
    /// No scanned record has a later epoch; -1 if nothing is known.
    epoch: LeaderEpoch,
    /// The newest first. Records below the oldest were deleted or in the store, where they never
    /// change.
    epochs: &'a [ScannedEpoch],
}

impl<'a> Scanned<'a> {
    /// `first` is the offset at which to begin if the stored state has none.
    pub(crate) fn of(opened: &'a Opened, first: Offset) -> Self {
        let (end, epoch) = match (opened.saves.last(), opened.basis) {
            (Some(save), _) => (save.progress.end, save.end_epoch),
            (None, Basis::Commit { offset, .. }) if offset >= Offset::ZERO => {
                (offset, opened.commit_epoch)
            }
            (None, _) => (first, LeaderEpoch::UNCHECKED),
        };
        Self {
            end,
            epoch,
            epochs: opened.saves.first().map_or(&[], |snapshot| &snapshot.epochs[..]),
        }
    }

    /// The offset up to which the scan holds, as far as the epochs on the disk tell.
    pub(crate) fn local_end(self, logs: &dyn Logs, at: TopicPartition, log: LogFacts) -> Offset {
        if planted(Defect::IgnoreLostTail) {
            return self.end;
        }
        let epoch_end = logs.epoch_end(at, self.epoch).filter(|_| self.epoch >= LeaderEpoch::FIRST);
        let end = self.end.min(log.log_end).min(epoch_end.unwrap_or(self.end));
        common_end(logs, at, end, self.epochs)
    }

    /// Whether the record before `end` may have been replaced, and only the store has its epoch.
    pub(crate) fn needs_store(self, end: Offset, log: LogFacts) -> bool {
        (LeaderEpoch::FIRST..log.unclean_epoch).contains(&self.epoch)
            && (log.log_start..log.local_start).contains(&end.plus(-1))
    }

    /// Whether the record at `offset`, which now has `epoch`, is the record that was scanned.
    pub(crate) fn has(self, offset: Offset, epoch: LeaderEpoch) -> bool {
        let scanned = self.epochs.iter().find(|it| it.start <= offset);
        epoch <= self.epoch && scanned.is_none_or(|it| it.epoch == epoch)
    }
}

/// The epochs of the records below `end`, the newest first.
pub(crate) fn epochs_below(
    logs: &dyn Logs,
    at: TopicPartition,
    mut end: Offset,
) -> Vec<ScannedEpoch> {
    let mut epochs = Vec::new();
    while epochs.len() < EPOCHS_MAX
        && let Some(epoch) = logs.epoch_at(at, end.plus(-1))
        && let Some(start) = logs.epoch_end(at, LeaderEpoch::new(epoch.get() - 1))
        && start < end
    {
        epochs.push(ScannedEpoch { epoch, start });
        end = start;
    }
    epochs
}

/// The offset, at most `end`, up to which the log equals the log that had these epochs.
fn common_end(
    logs: &dyn Logs,
    at: TopicPartition,
    mut end: Offset,
    epochs: &[ScannedEpoch],
) -> Offset {
    for &ScannedEpoch { epoch, start } in epochs {
        end = end.min(logs.epoch_end(at, epoch).unwrap_or(end));
        // Below the local start, the records are deleted, or the store decides.
        if start < end && logs.epoch_at(at, end.plus(-1)).is_none_or(|found| found == epoch) {
            break;
        }
        end = end.min(start);
    }
    end
}
