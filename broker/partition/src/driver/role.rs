//! The replica's role: leads, follows or has none. Executes each step of the pure replica and its
//! effects.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, MutexGuard, PoisonError};

use thalweg_base::Monotonic;
use thalweg_base::config::MirrorState;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset};
use thalweg_storage::{Head, Log};

use super::partition::Partition;
use crate::error::PartitionError;
use crate::state::alignment::{Alignment, ElectedLog, align};
use crate::state::effect::Effect;
use crate::state::following::{Following, LogState};
use crate::state::high_watermark::Ends;
use crate::state::leadership::Leadership;
use crate::state::replica::{Input, Replica};

impl Partition {
    /// Whether this broker leads in this epoch or a later one.
    pub fn leads_in(&self, epoch: LeaderEpoch) -> bool {
        self.role.leader_epoch() >= epoch
    }

    /// Whether this broker follows in this epoch or a later one.
    pub fn follows_in(&self, epoch: LeaderEpoch) -> bool {
        let replica = self.replica.lock().unwrap_or_else(PoisonError::into_inner);
        replica.follower().is_some_and(|follower| follower.following().epoch >= epoch)
    }

    /// The image names this broker as the leader, or has a new entry for the epoch that it leads.
    pub fn lead(
        self: &Arc<Self>,
        leadership: &Leadership,
        now: Monotonic,
    ) -> Result<(), PartitionError> {
        let mut log = self.lock_log_for_role()?;
        if let Some(head) = self.head()
            && !self.leads_in(leadership.epoch)
            && !self.follows_in(leadership.epoch)
        {
            self.align_with(&head, leadership.unclean_epoch, self.open(&mut log)?)?;
            // A mirror gets the markers from its source.
            if leadership.mirror != MirrorState::Mirror {
                self.end_stored_transactions(&head, leadership.epoch, self.open(&mut log)?)?;
            }
        }
        self.repair_state.accept_tail();
        let state = self.log_state();
        let high_watermark = self.high_watermark();
        let input = Input::Lead { leadership, log: state, high_watermark, now };
        let was_leading = self.leads_in(leadership.epoch);
        self.step(&input, |replica| {
            if replica.leader().is_some_and(|leader| leader.epoch() == leadership.epoch) {
                self.mirror.set(leadership.mirror);
            }
            self.role.publish(replica);
        })?;
        drop(log);
        if state.ends.synced_end < state.ends.log_end {
            self.directory.flusher().dirty(self);
        }
        if !self.role.has_followers() {
            self.decide_epochs()?;
            if let Some(gap) = self.reader.unexplained_gap() {
                self.explain_gap(gap.next_good)?;
            }
        }
        if !was_leading && self.leads_in(leadership.epoch) {
            self.seal_if_needed();
        }
        // Wake the coordinator's shards that wait until this broker leads.
        self.waiters.wake_readers();
        Ok(())
    }

    /// Makes the log of a new leader agree with the store. After an error the replica has no role.
    fn align_with(
        &self,
        head: &Head,
        unclean_epoch: LeaderEpoch,
        log: &mut Log,
    ) -> Result<(), PartitionError> {
        let reader = &self.reader;
        let remote_end = head.remote_end;
        let has_last = (log.local_start()..log.log_end()).contains(&remote_end.plus(-1));
        let elected = ElectedLog {
            log_end: log.log_end(),
            is_suspect: reader.latest_epoch().unwrap_or(LeaderEpoch::UNCHECKED) < unclean_epoch,
            epoch_below_remote_end: reader.epoch_at(remote_end.plus(-1)).filter(|_| has_last),
            has_transactions: reader.may_have_markers() || !reader.open_transactions().is_empty(),
        };
        let alignment = align(head, elected);
        if alignment == Alignment::Keep {
            return Ok(());
        }
        self.role.stop_leading();
        self.step(&Input::Resign, |_| {})?;
        let unwritten = |error| PartitionError::Checkpoint { name: self.to_string(), error };
        let aligned = if alignment == Alignment::StartOver {
            let log_end = elected.log_end;
            tracing::warn!(partition = %self, %log_end, %remote_end, "the log is shorter than the store or differs from it, and starts over at the store's end");
            // As on a follower: after a crash, no record of the other history may count as
            // committed.
            let lowered = self.high_watermark().min(log.local_start()).min(remote_end);
            self.high_watermark.store(lowered.get(), Ordering::Release);
            self.dir().lower_high_watermarks([(self.at(), lowered)]).map_err(unwritten)?;
            log.start_over(remote_end, &[], self.directory.flusher().stamp())
        } else {
            log.delete_below(remote_end.min(elected.log_end)).map(drop)
        };
        self.high_watermark.fetch_max(log.local_start().get(), Ordering::AcqRel);
        aligned.map_err(|error| self.log_failed(error))?;
        // With its first append the log is no longer suspect, so a restart must not bring the
        // records back.
        let starts = std::iter::once(self).filter_map(Self::log_start_row);
        self.dir().write_log_starts(starts).map_err(unwritten)
    }

    /// Sets whether this replica is outside the ISR. It then syncs its log as soon as it has caught
    /// up.
    pub fn set_joining(&self, is_joining: bool) {
        self.role.set_joining(is_joining);
    }

    /// The image names another leader or none. Waiting requests fail.
    pub fn follow(
        self: &Arc<Self>,
        following: &Following,
        _now: Monotonic,
    ) -> Result<(), PartitionError> {
        if following.leader == BrokerId::NONE {
            // A repair may have failed only because the leader was dead, and not yet fenced.
            self.repair_state.forbid_join();
        }
        let log = self.lock_log_for_role()?;
        let state = self.log_state();
        let high_watermark = self.high_watermark();
        let input = Input::Follow { following: *following, log: state, high_watermark };
        self.step(&input, |replica| self.role.publish(replica))?;
        drop(log);
        if state.ends.synced_end < state.ends.log_end {
            self.directory.flusher().dirty(self);
        }
        // Send waiting consumers back to the leader if this follower may no longer serve them.
        self.waiters.wake_readers();
        Ok(())
    }

    /// The replica no longer has a role. Waiting requests fail.
    pub fn resign(&self) {
        // A poisoned log has failed its waiting requests already, and leads nothing.
        let log = self.log.lock().unwrap_or_else(PoisonError::into_inner);
        self.role.stop_leading();
        let stepped = self.step(&Input::Resign, |_| {});
        drop(log);
        if stepped.is_err() {
            self.waiters.fail();
        }
        // Consumers may also wait at a follower, whose state machine has no effect for them.
        self.waiters.wake_readers();
    }

    /// Like [`resign`](Self::resign), but does not wait for a disk that hangs. The replica then
    /// only refuses requests, until it is closed.
    pub fn resign_unless_hanging(&self) {
        let hangs = matches!(self.lock_log_for_role(), Err(PartitionError::DiskHangs { .. }));
        if !hangs {
            self.resign();
        }
    }

    /// The state of the log. Without the `log` lock only its synced end is reliable.
    pub(crate) fn log_state(&self) -> LogState {
        // Read the synced end first, so that it is never above the log end.
        let synced_end = self.reader.synced_end();
        let ends = Ends { log_end: self.reader.log_end(), synced_end };
        let last_epoch = self.reader.latest_epoch().unwrap_or(LeaderEpoch::UNCHECKED);
        LogState { log_start: self.reader.local_start(), ends, last_epoch }
    }

    /// A sync has ended.
    pub(crate) fn synced(&self, ended: Offset) {
        let Ok(replica) = self.replica.lock() else { return drop(self.poisoned()) };
        // Read the synced end under the lock: since the sync, the log may have been truncated and
        // another leader elected.
        let mut synced_end = self.reader.synced_end();
        if planted(Defect::CountOldSync) {
            synced_end = ended;
        }
        // After an error the partition is offline, and its waiting requests have failed.
        drop(self.step_locked(replica, &Input::Synced { synced_end }, |_| {}));
    }

    /// The epoch in which this broker leads; an error if the request's epoch differs.
    pub fn check_leads(&self, found: LeaderEpoch) -> Result<LeaderEpoch, PartitionError> {
        let current = self.role.leader_epoch();
        if current == LeaderEpoch::UNCHECKED {
            self.check_online()?;
            return Err(self.not_leader());
        }
        if planted(Defect::IgnoreLeaderEpoch) {
            return Ok(current);
        }
        if found == LeaderEpoch::UNCHECKED || found == current {
            return Ok(current);
        }
        Err(self.wrong_epoch(found, current))
    }

    /// An error that names the leader and its epoch, so that the client can go there at once.
    pub(crate) fn not_leader(&self) -> PartitionError {
        let replica = self.replica.lock().unwrap_or_else(PoisonError::into_inner);
        let following = replica.follower().map(|follower| *follower.following());
        PartitionError::NotLeader {
            name: self.to_string(),
            leader: following.map_or(BrokerId::NONE, |it| it.leader),
            epoch: following.map_or(LeaderEpoch::UNCHECKED, |it| it.epoch),
        }
    }

    pub(crate) fn wrong_epoch(&self, found: LeaderEpoch, current: LeaderEpoch) -> PartitionError {
        let name = self.to_string();
        if found < current {
            PartitionError::FencedEpoch { name, found, current }
        } else {
            PartitionError::UnknownEpoch { name, found, current }
        }
    }

    /// Applies an input to the replica, publishes its high watermark, and calls `then` before the
    /// lock is released.
    pub(crate) fn step(
        &self,
        input: &Input<'_>,
        then: impl FnOnce(&Replica),
    ) -> Result<(), PartitionError> {
        self.step_locked(self.replica.lock().map_err(|_| self.poisoned())?, input, then)
    }

    fn step_locked(
        &self,
        mut replica: MutexGuard<'_, Replica>,
        input: &Input<'_>,
        then: impl FnOnce(&Replica),
    ) -> Result<(), PartitionError> {
        let mut effects = Vec::new();
        if self.ticks.is_idle() {
            // Only the first input of an idle replica locks the list.
            let now = self.directory.ticks.insert(self.at());
            replica.step(&Input::Tick { now }, &mut effects);
        }
        self.ticks.note_input(input);
        replica.step(input, &mut effects);
        if let Some(violation) = replica.violation().cloned() {
            drop(replica);
            return Err(self.violated(violation));
        }
        self.publish_high_watermark(&replica);
        then(&replica);
        drop(replica);
        self.carry_out(effects);
        Ok(())
    }

    /// Publishes the replica's high watermark, also a lower one after a truncation.
    fn publish_high_watermark(&self, replica: &Replica) {
        let Some(mut high_watermark) = replica.high_watermark() else { return };
        if planted(Defect::KeepHighWatermark) {
            high_watermark = high_watermark.max(self.high_watermark());
        }
        if high_watermark != self.high_watermark() {
            self.high_watermark.store(high_watermark.get(), Ordering::Release);
            self.reader.note_change();
            // The log forgets the markers that are committed now, even if no consumer ever asks.
            self.reader.last_stable_offset(high_watermark);
            let followed = replica.follower().map(|follower| follower.following().epoch);
            if followed.is_some_and(|epoch| self.role.has_follower_reads_in(epoch)) {
                self.waiters.wake_readers();
            }
        }
    }

    /// Executes the effects after the lock was released. Late execution does no harm, because the
    /// current state decides.
    pub(crate) fn carry_out(&self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::AdvanceHighWatermark { to } => {
                    if planted(Defect::AckByOldHighWatermark) {
                        let answered = self.waiters.committed(&AtomicI64::new(to.get()));
                        self.traffic.acknowledged_batches.increment(answered);
                        self.waiters.wake_readers();
                        continue;
                    }
                    // Readers first, so that a fetch that follows the acknowledgement finds the
                    // notification.
                    self.waiters.wake_readers();
                    let answered = self.waiters.committed(&self.high_watermark);
                    self.traffic.acknowledged_batches.increment(answered);
                    if self.has_redirected() {
                        self.waiters.wake_replicas();
                    }
                }
                Effect::LogStartsChanged => self.waiters.wake_readers(),
                Effect::RefuseWaiters => self.waiters.not_enough_replicas(),
                Effect::FailWaiters => {
                    if planted(Defect::AckOnResigning) {
                        self.waiters.committed(&AtomicI64::new(i64::MAX));
                        continue;
                    }
                    self.waiters.fail();
                }
                Effect::ProposeIsr(proposal) => self.isr_requests.propose(self.at(), proposal),
                Effect::ReportSynced { epoch, synced_end } => {
                    self.follower_events.synced(self.at(), epoch, synced_end);
                }
            }
        }
    }
}
