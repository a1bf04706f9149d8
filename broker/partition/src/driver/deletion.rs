//! Deletes records of many partitions: leaders on request, followers as their leaders have done,
//! and both by retention on a full disk.
//!
//! A leader answers a request to delete records once all in-sync replicas have reported the new log
//! start. So a follower makes its log start durable before its next fetch. Retention or one request
//! deletes in hundreds of logs at the same time; these share one write of their directory's
//! checkpoint.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_base::Clock;
use thalweg_protocol::{DirectoryId, LeaderEpoch, Offset};
use thalweg_storage::Reclaiming;
use thalweg_storage::checkpoint::CheckpointError;

use super::partition::{Partition, prepare_expiry};
use crate::error::PartitionError;
use crate::state::history::ReplicaPosition;
use crate::state::replica::Input;

/// A follower whose leader's log starts later than its own.
#[derive(Clone, Debug)]
pub struct Deletion {
    pub partition: Arc<Partition>,
    /// The epoch of the leader that sent the log start.
    pub epoch: LeaderEpoch,
    /// The leader's log start.
    pub log_start: Offset,
    /// Whether the leader has answered a request for a new copy with records, because it is damaged
    /// itself.
    pub is_copy_refused: bool,
}

/// Like [`Partition::delete_below`] for each of these partitions. The results have the same order.
pub fn delete_records(
    wanted: &[(Arc<Partition>, Option<Offset>)],
) -> Vec<Result<Offset, PartitionError>> {
    let raised: Vec<_> = wanted.iter().map(|(it, before)| it.raise_log_start(*before)).collect();
    let partitions = || wanted.iter().map(|(partition, _)| partition);
    let changed = partitions().zip(&raised).filter(|(_, epoch)| epoch.is_ok());
    // Afterwards each partition finds its log start stored. If this write has failed, each gets an
    // error of its own.
    write_log_starts(&changed.map(|(partition, _)| partition));
    partitions().zip(raised).map(|(partition, epoch)| partition.store_log_start(epoch?)).collect()
}

/// Stores the log starts with one write for each directory. Returns the errors of directories.
fn write_log_starts<'a>(
    partitions: &(impl Iterator<Item = &'a Arc<Partition>> + Clone),
) -> Vec<(DirectoryId, CheckpointError)> {
    let directories: BTreeMap<_, _> = partitions
        .clone()
        .map(|partition| (partition.dir().directory_id(), partition.dir()))
        .collect();
    let mut errors = Vec::new();
    for (id, dir) in directories {
        let here = partitions.clone().filter(|it| it.dir().directory_id() == id);
        // Filter under the checkpoint's lock, under which a deleted topic removes its rows.
        // Otherwise a removed row could be written again.
        let starts = here.filter(|it| !it.is_deleted()).filter_map(|it| it.log_start_row());
        errors.extend(dir.write_log_starts(starts).err().map(|error| (id, error)));
    }
    errors
}

/// Deletes the records below the leaders' log starts. The results have the order of `deletions`.
/// A replica that would forget damaged batches for good asks for a new copy instead, unless that
/// was refused.
pub fn delete_as_leaders(deletions: &[Deletion]) -> Vec<Result<ReplicaPosition, PartitionError>> {
    let mut done: Vec<_> = deletions.iter().map(Deletion::delete).collect();
    for (id, error) in write_log_starts(&deletions.iter().map(|it| &it.partition)) {
        for (deletion, done) in deletions.iter().zip(&mut done) {
            if deletion.partition.dir().directory_id() == id && done.is_ok() {
                let name = deletion.partition.to_string();
                let reason = error.to_string();
                *done = Err(PartitionError::Offline { name, reason });
            }
        }
    }
    let answer = |(deletion, done): (&Deletion, Result<(), PartitionError>)| {
        done?;
        let Deletion { partition, epoch, .. } = deletion;
        let log_start = partition.reader().local_start();
        partition.step(&Input::Deleted { epoch: *epoch, log_start }, |_| {})?;
        Ok(partition.position())
    };
    deletions.iter().zip(done).map(answer).collect()
}

impl Deletion {
    fn delete(&self) -> Result<(), PartitionError> {
        let Self { partition, epoch, log_start, is_copy_refused } = self;
        let mut guard = partition.lock_log()?;
        partition.check_follows(*epoch)?;
        let log = partition.open(&mut guard)?;
        let to = (*log_start).min(log.log_end());
        if *is_copy_refused {
            partition.repair_state.set_wants_copy(false);
        } else if to > log.local_start() && partition.lacks_state_below(to) {
            // No replica repairs deleted batches, so only a new copy brings their producers back.
            // Until then the damage stays, also through a restart.
            partition.request_copy();
            return Ok(());
        }
        let removed = log.delete_below(to);
        // Read the log start even after an error, which may have occurred after the deletion: the
        // leader deletes only committed records.
        let log_start = partition.reader().local_start();
        partition.step(&Input::LogStartRaised { log_start }, |_| {})?;
        let removed = removed.map_err(|error| partition.log_failed(error))?;
        drop(guard);
        partition.count_removed(&removed);
        Ok(())
    }
}

impl Partition {
    /// Whether the state of producers and transactions lacks damaged batches below `end`.
    fn lacks_state_below(&self, end: Offset) -> bool {
        self.reader.skipped_damage().iter().any(|range| range.from < end)
    }

    /// Decides that the records of the [unexplained
    /// gap](thalweg_storage::LogReader::unexplained_gap) below `start` were deleted, because no
    /// other in-sync replica has them. Does nothing until they are known to be committed. Only for
    /// a leader; blocks on the disk.
    pub fn explain_gap(&self, start: Offset) -> Result<(), PartitionError> {
        let mut guard = self.lock_log()?;
        let epoch = self.check_leads(LeaderEpoch::UNCHECKED)?;
        let Some(gap) = self.reader.unexplained_gap() else { return Ok(()) };
        assert!(start <= gap.next_good, "only missing records are given up");
        if start > self.high_watermark() {
            return Ok(());
        }
        tracing::warn!(
            partition = %self, from = %gap.from, %start,
            "the first records are missing, and no other in-sync replica has them; they count as deleted, because earlier releases did not record each deletion"
        );
        let removed = self.open(&mut guard)?.delete_below(start);
        drop(guard);
        self.count_removed(&removed.map_err(|error| self.log_failed(error))?);
        self.store_log_start(epoch).map(drop)
    }

    /// Applies retention without regard to segments, for a full disk. A follower does so itself:
    /// its leader may have space, and then keeps whole segments. It needs current settings for
    /// that, because once it is elected, all replicas delete up to its log start.
    pub(crate) fn retain_exactly(
        self: &Arc<Self>,
        clock: &dyn Clock,
        has_current_settings: bool,
    ) -> Result<(), PartitionError> {
        let mut guard = self.lock_log()?;
        let log = self.open(&mut guard)?;
        let now = prepare_expiry(log, clock);
        let bounds = self.deletion_bounds();
        let log_start = log.retention_start(now, bounds.retention_end).max(bounds.deleted_end);
        if log_start == log.local_start() {
            return Ok(());
        }
        if self.leads_in(LeaderEpoch::FIRST) {
            let removed = log.delete_below(log_start).map_err(|error| self.log_failed(error))?;
            drop(guard);
            self.count_removed(&removed);
            return Ok(());
        }
        if !has_current_settings {
            return Ok(());
        }
        let replica = self.replica.lock().map_err(|_| self.poisoned())?;
        // Until the histories are compared, the records below the high watermark may be replaced.
        let follower =
            replica.follower().filter(|follower| follower.is_compared() && !follower.is_halted());
        let Some(epoch) = follower.map(|it| it.following().epoch) else { return Ok(()) };
        drop((replica, guard));
        let deletion =
            Deletion { partition: Arc::clone(self), epoch, log_start, is_copy_refused: false };
        delete_as_leaders(&[deletion]).into_iter().try_for_each(|done| done.map(drop))
    }

    /// See [`Log::deleted_share`](thalweg_storage::Log::deleted_share).
    pub(crate) fn deleted_share(&self) -> Option<u64> {
        self.lock_log().ok()?.as_ref()?.deleted_share()
    }

    /// Takes one step to free the space of deleted records. Blocks on the disk.
    pub(crate) fn reclaim(&self) -> Result<Reclaiming, PartitionError> {
        let mut guard = self.lock_log()?;
        let reclaimed = self.open(&mut guard)?.reclaim();
        drop(guard);
        let (next, removed) = reclaimed.map_err(|error| self.log_failed(error))?;
        if removed.segments > 0 {
            self.count_removed(&removed);
        }
        Ok(next)
    }
}
