//! The follower's side of replication: appends the leader's batches, or truncates the log.
//!
//! Each call contains the leader epoch of its fetch, and has no effect in another epoch. A
//! truncation first lowers the high watermark, then its checkpoint, then the log end. Otherwise a
//! restart could treat records as committed that another leader has replaced.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs};
use thalweg_storage::{AppendError, EpochEnd, Log};

use super::partition::Partition;
use super::truncation::{Divergence, truncate_diverged};
use crate::error::PartitionError;
use crate::state::following::{FollowerState, LeaderOffsets};
use crate::state::history::{ReplicaPosition, ReplicaRecords};
use crate::state::replica::Input;

impl Partition {
    /// The position of this replica for its next fetch. Without a leader, its leader epoch is
    /// unset. May block on the disk until the histories were compared.
    pub fn position(&self) -> ReplicaPosition {
        let is_disputed = self.has_disputed_epoch();
        // After a panic the replica refuses every step, so a position alone commits nothing.
        let replica = self.replica.lock().unwrap_or_else(PoisonError::into_inner);
        let follower = replica.follower();
        let leader_epoch = follower.map_or(LeaderEpoch::UNCHECKED, |it| it.following().epoch);
        let log = follower.map_or_else(|| self.log_state(), |it| *it.log());
        let compares = follower.is_some_and(|it| !it.is_compared());
        drop(replica);
        // Ignore read errors: damage is found by other checks, and the epochs are compared in any
        // case.
        let checksum = || self.reader.checksum_before(log.ends.log_end).ok().flatten();
        let position = ReplicaPosition {
            leader_epoch,
            last_epoch: log.last_epoch,
            last_checksum: compares.then(checksum).flatten(),
            log_start: log.log_start,
            log_end: log.ends.log_end,
            synced_end: log.ends.synced_end,
            removed_tombstones_end: self.reader.removed_tombstones_end(),
            is_damaged: self.wants_copy(),
        };
        if is_disputed { position.for_new_copy(self.high_watermark()) } else { position }
    }

    /// Appends the response to a fetch whose history matched. Call it even if the response has no
    /// records, because it contains the leader's high watermark.
    pub fn append_fetched(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        fetched: &ReplicaRecords,
        now: TimestampMs,
    ) -> Result<ReplicaPosition, PartitionError> {
        let ReplicaRecords { high_watermark, tombstones_kept_from, .. } = *fetched;
        let leaders = LeaderOffsets { high_watermark, tombstones_kept_from };
        let records = fetched.records.to_bytes();
        let records =
            records.map_err(|error| PartitionError::Read { name: self.to_string(), error })?;
        self.append_as_follower(epoch, leaders, |log| {
            log.raise_discarded_producers_end(fetched.discarded_producers_end);
            log.append_replicated(&records, now).map(drop)
        })
    }

    /// Appends with `append` what follows from a response of the leader of `epoch`, and adopts the
    /// leader's offsets.
    pub(crate) fn append_as_follower(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        leaders: LeaderOffsets,
        append: impl FnOnce(&mut Log) -> Result<(), AppendError>,
    ) -> Result<ReplicaPosition, PartitionError> {
        let mut guard = self.lock_log()?;
        self.check_follows(epoch)?;
        let log = self.open(&mut guard)?;
        self.repair_state.accept_tail();
        let log_end = log.log_end();
        let appended = append(log);
        let has_grown = log.log_end() > log_end;
        let wants_preparation = log.wants_preparation();
        let made = log.take_unprepared_appends();
        guard.check()?;
        // Run this step even after an error: the batches before the failed one are in the log.
        self.step(&Input::Fetched { log: self.log_state(), leaders }, |replica| {
            let has_caught_up = replica.follower().is_some_and(FollowerState::has_caught_up);
            self.role.set_caught_up(has_caught_up);
        })?;
        drop(guard);
        // Records from before a restart may be unsynced, too.
        if has_grown || (self.role.is_joining() && self.reader.synced_end() < self.reader.log_end())
        {
            self.directory.flusher().dirty(self);
        }
        if wants_preparation {
            self.directory.preparer().wanted(self);
        }
        if made > 0 {
            self.directory.metrics().made_in_append.increment(made);
        }
        appended.map_err(|error| self.append_failed(error))?;
        Ok(self.position())
    }

    /// Like [`truncate_diverged`] for one log.
    pub fn truncate_to(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        leaders: EpochEnd,
        now: TimestampMs,
    ) -> Result<ReplicaPosition, PartitionError> {
        let diverged = Divergence { partition: Arc::clone(self), epoch, leaders };
        let answers = truncate_diverged(&[diverged], now);
        answers.into_iter().next().expect("one answer for each divergence")
    }

    /// Drops all records and continues at `at`, the leader's log start. `state` is the leader's
    /// state for the records below. The leader requests this only if this replica cannot be
    /// elected.
    pub fn start_over(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        at: Offset,
        state: &Bytes,
        now: TimestampMs,
    ) -> Result<ReplicaPosition, PartitionError> {
        let mut guard = self.lock_log()?;
        if self.is_halted() && self.repair_state.is_outvoted() {
            self.step(&Input::Outvoted, |_| {})?;
        }
        self.check_follows(epoch)?;
        self.step(&Input::StartingOver { at }, |_| {})?;
        if self.is_damaged() {
            // After the step: with the old high watermark, the copy would seem complete.
            self.repair_state.raise_replaced_cleaned_end(self.reader.cleaned_end());
            self.directory.has_new_copies.store(true, Ordering::Release);
        }
        let reset = self.lower_high_watermark().and_then(|()| {
            let log = self.open(&mut guard)?;
            log.start_over(at, state, now).map_err(|error| self.log_failed(error))
        });
        // Even after an error, because the high watermark may be below the log start now.
        self.step(&Input::Truncated { log: self.log_state() }, |_| {})?;
        drop(guard);
        reset?;
        self.end_repair();
        Ok(self.position())
    }

    /// The divergence that drops this whole log, if an operator has chosen the leader's bytes: its
    /// epoch began with an unclean election, and this replica has not joined the ISR since.
    pub fn overruled(self: &Arc<Self>, epoch: LeaderEpoch) -> Option<Divergence> {
        let replica = self.replica.lock().ok()?;
        let follower =
            replica.follower().filter(|follower| follower.following().unclean_epoch == epoch)?;
        let leaders = EpochEnd { epoch: follower.log().last_epoch, end: self.reader.local_start() };
        let divergence = Divergence { partition: Arc::clone(self), epoch, leaders };
        (follower.may_follow_loss() && self.role.is_joining()).then_some(divergence)
    }

    /// Stops following in this epoch, because the leader has other bytes at the same offsets and
    /// epochs. Truncates nothing, so that both logs can be compared.
    ///
    /// Fails with [`PartitionError::Repairing`] if this replica's last batch is damaged, which
    /// explains the difference. The next position then has no checksum. May block on the disk.
    pub fn halt(&self, epoch: LeaderEpoch) -> Result<(), PartitionError> {
        let offset = self.reader.log_end().plus(-1);
        if matches!(self.reader.is_damaged_at(offset), Ok(true)) {
            return Err(PartitionError::Repairing { name: self.to_string(), offset });
        }
        let _log = self.lock_log()?;
        self.check_follows(epoch)?;
        self.step(&Input::Halt, |_| {})
    }

    /// Whether this follower has stopped for the rest of the epoch, because its log contradicts the
    /// leader's.
    pub fn is_halted(&self) -> bool {
        let Ok(replica) = self.replica.lock() else { return false };
        replica.follower().is_some_and(FollowerState::is_halted)
    }

    /// Rejects results of another epoch, and everything once the replica has halted. The caller
    /// holds the `log` lock, under which the role changes.
    pub(crate) fn check_follows(&self, epoch: LeaderEpoch) -> Result<(), PartitionError> {
        let replica = self.replica.lock().map_err(|_| self.poisoned())?;
        let name = || self.to_string();
        match replica.follower() {
            Some(follower) if follower.following().epoch != epoch => {
                Err(self.wrong_epoch(epoch, follower.following().epoch))
            }
            Some(follower) if follower.is_halted() => Err(PartitionError::Halted {
                name: name(),
                epoch,
                high_watermark: follower.high_watermark(),
            }),
            Some(_) => Ok(()),
            None => Err(PartitionError::NotFollower { name: name(), epoch }),
        }
    }

    /// Lowers the checkpoint of the high watermark to the current value.
    fn lower_high_watermark(&self) -> Result<(), PartitionError> {
        let written = self.dir().lower_high_watermarks([(self.at(), self.high_watermark())]);
        written.map_err(|error| PartitionError::Checkpoint { name: self.to_string(), error })
    }
}
