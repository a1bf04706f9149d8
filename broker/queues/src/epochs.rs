//! Finds the part of a scan that still holds at another leader.
//!
//! An unclean election or a lost disk may replace records that were scanned, even by records of an earlier epoch that another
//! election had lost. One leader writes all records of an epoch. So two logs are equal up to the last offset at which both have
//! the same epoch.

use thalweg_groups::ScannedEpoch;
use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::context::Logs;

/// The most epochs in a snapshot.
const EPOCHS_MAX: usize = 1_000;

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
pub(crate) fn common_end(
    logs: &dyn Logs,
    at: TopicPartition,
    mut end: Offset,
    epochs: &[ScannedEpoch],
) -> Offset {
    for &ScannedEpoch { epoch, start } in epochs {
        end = end.min(logs.epoch_end(at, epoch).unwrap_or(end));
        // Below the log start, there is nothing that the queue could skip.
        if start < end && logs.epoch_at(at, end.plus(-1)).is_none_or(|found| found == epoch) {
            break;
        }
        end = end.min(start);
    }
    end
}
