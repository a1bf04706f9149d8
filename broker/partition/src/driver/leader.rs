//! The steps before and after each append of a leader, for batches and markers alike.

use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_storage::{AppendError, SequenceError};

use super::gathering::Gathering;
use super::log_lock::LockedLog;
use super::partition::Partition;
use super::waiters::Commit;
use crate::error::PartitionError;
use crate::state::replica::Input;

/// The effect of an append on its log.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Growth<'a> {
    /// Nothing was written, as for a duplicate.
    None,
    /// The new records are announced at once, or with this gathering.
    Records(Option<&'a Gathering>),
}

impl<'a> Growth<'a> {
    pub(crate) const fn of(has_grown: bool, gathering: Option<&'a Gathering>) -> Self {
        if has_grown { Self::Records(gathering) } else { Self::None }
    }
}

impl Partition {
    /// Locks the log for any writer but a copier, and returns the leader epoch. An append that
    /// `waits` for its commit also needs enough in-sync replicas.
    pub(crate) fn lock_for_append(
        self: &Arc<Self>,
        leader_epoch: LeaderEpoch,
        waits: bool,
    ) -> Result<(LockedLog<'_>, LeaderEpoch), PartitionError> {
        let (log, epoch) = self.lock_as_leader(leader_epoch)?;
        self.check_is_no_mirror()?;
        if self.needs_seal(&log, epoch) {
            self.seal(log, epoch)?;
            return self.lock_for_append(leader_epoch, waits);
        }
        if waits {
            self.check_can_commit()?;
        }
        Ok((log, epoch))
    }

    /// Locks the log if this replica leads, and returns its epoch.
    pub(crate) fn lock_as_leader(
        &self,
        leader_epoch: LeaderEpoch,
    ) -> Result<(LockedLog<'_>, LeaderEpoch), PartitionError> {
        if !self.log.is_poisoned() {
            // Check before waiting for the lock: a hanging disk may block it long after another
            // broker has taken over.
            self.check_leads(leader_epoch)?;
        }
        let log = self.lock_log()?;
        let epoch = self.check_leads(leader_epoch)?;
        self.check_state_is_whole()?;
        Ok((log, epoch))
    }

    pub(crate) fn check_can_commit(&self) -> Result<(), PartitionError> {
        // If all disks are full, the followers have left the ISR. Name the cause.
        self.check_in_sync().map_err(|error| match self.dir().refusal() {
            Some(refusal) => self.append_failed(refusal.into()),
            None => error,
        })
    }

    /// Reports the log end to the replica, unlocks the log, and has new records synced and copied.
    /// Returns a future that completes when the high watermark reaches `awaited`, unless it has
    /// done so already.
    pub(crate) fn finish_append(
        self: &Arc<Self>,
        log: LockedLog<'_>,
        epoch: LeaderEpoch,
        awaited: Option<Offset>,
        growth: Growth<'_>,
    ) -> Result<Option<Commit>, PartitionError> {
        let mut commit = None;
        self.finish_appends(log, epoch, awaited.map(|end| (end, &mut commit)), growth)?;
        Ok(commit)
    }

    /// Like [`finish_append`](Self::finish_append), for several offsets. Each offset comes with the
    /// place for its future.
    pub(crate) fn finish_appends<'a>(
        self: &Arc<Self>,
        mut log: LockedLog<'_>,
        epoch: LeaderEpoch,
        awaited: impl IntoIterator<Item = (Offset, &'a mut Option<Commit>)>,
        growth: Growth<'_>,
    ) -> Result<(), PartitionError> {
        let open = self.open(&mut log)?;
        let wants_preparation = open.wants_preparation();
        let made = open.take_unprepared_appends();
        log.check()?;
        let mut committed = 0;
        self.step(&Input::Appended { epoch, log_end: self.reader.log_end() }, |_| {
            // Under the replica's lock, so that the high watermark cannot pass the offset in
            // between.
            for (end, commit) in awaited {
                *commit = (self.high_watermark() < end).then(|| self.waiters.wait_for_commit(end));
                committed += u64::from(commit.is_none());
            }
        })?;
        drop(log);
        if let Growth::Records(gathering) = growth {
            self.announce(gathering);
        }
        if wants_preparation {
            self.directory.preparer().wanted(self);
        }
        if made > 0 {
            self.directory.metrics().made_in_append.increment(made);
        }
        if committed > 0 {
            self.traffic.acknowledged_batches.increment(committed);
        }
        Ok(())
    }

    pub(crate) fn append_failed(&self, error: AppendError) -> PartitionError {
        let name = self.to_string();
        // These errors end a producer, but the batch that it continues may only be damaged here.
        if let AppendError::Sequence(
            SequenceError::OutOfOrder { .. } | SequenceError::UnknownProducer { .. },
        ) = error
            && let Some(offset) = self.skipped_until_repair()
        {
            return PartitionError::Repairing { name, offset };
        }
        PartitionError::Append { name, error }
    }

    fn check_in_sync(&self) -> Result<(), PartitionError> {
        let replica = self.replica.lock().map_err(|_| self.poisoned())?;
        match replica.leader() {
            Some(leader) if !leader.has_enough_in_sync() => {
                let (in_sync, needed) = leader.in_sync();
                Err(PartitionError::NotEnoughReplicas { name: self.to_string(), in_sync, needed })
            }
            _ => Ok(()),
        }
    }
}
