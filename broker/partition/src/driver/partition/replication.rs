//! The part of a replica in replication: it takes the role that the image gives it, and then serves
//! the fetches of its followers, or applies the responses of its leader.
//!
//! A follower's *history* is compared with the leader's by leader epochs and by the checksum of its
//! last batch. The follower then continues, truncates, *starts over* (drops its log and copies it
//! again), or *halts* (keeps its log and stops following, because the bytes differ).
//!
//! Each call for a fetch contains the exact leader epoch, and has no effect in another epoch,
//! because progress under another leader does not count.
//!
//! A replica that drops records first lowers the high watermark, then its checkpoint, then the log
//! end. Otherwise a restart could treat records as committed that another leader has replaced.

use std::ops::Range;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use thalweg_config::MirrorState;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TimestampMs};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::{AppendError, EpochEnd, Head, Log, LogSlice, Read, ReadError};

use super::Partition;
use super::truncation::{Divergence, truncate_diverged};
use crate::error::PartitionError;
use crate::state::alignment::{Alignment, ElectedLog, align};
use crate::state::following::{FollowerState, Following, LeaderOffsets};
use crate::state::high_watermark::ReplicaEnds;
use crate::state::history::{Follower, HistoryCheck, LeaderLog, ReplicaPosition, ReplicaRecords};
use crate::state::leader::{FollowerStatus, Leader, MatchedProgress};
use crate::state::leadership::Leadership;
use crate::state::replica::Input;

/// Changes of the role.
impl Partition {
    /// The image names this broker as the leader, or has a new entry for the epoch that it leads.
    pub fn lead(
        self: &Arc<Self>,
        leadership: &Leadership,
        now: Monotonic,
    ) -> Result<(), PartitionError> {
        let mut log = self.lock_log_for_role()?;
        self.role.note_epoch(leadership.epoch);
        self.unclean_epoch.fetch_max(leadership.unclean_epoch.get(), Ordering::AcqRel);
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
        if !was_leading {
            self.gap_grace.locked().elected(leadership.epoch, now);
        }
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

    /// Whether this log would keep its records if it won an unclean election with this head.
    pub fn keeps_records_under(&self, head: &Head) -> bool {
        self.alignment_under(head) == Alignment::Keep
    }

    /// Whether such an election would also cost the log its records beyond the remote end.
    pub fn starts_over_under(&self, head: &Head) -> bool {
        self.alignment_under(head) == Alignment::StartOver
    }

    fn alignment_under(&self, head: &Head) -> Alignment {
        let offsets = self.reader.local_start()..self.reader.log_end();
        align(head, self.elected_log(head, offsets, true))
    }

    /// The facts for `align`. A log `is_suspect` if an unclean election came after its last batch.
    fn elected_log(&self, head: &Head, offsets: Range<Offset>, is_suspect: bool) -> ElectedLog {
        let reader = &self.reader;
        let last = head.remote_end.plus(-1);
        ElectedLog {
            log_end: offsets.end,
            is_suspect,
            epoch_below_remote_end: reader.epoch_at(last).filter(|_| offsets.contains(&last)),
            has_transactions: reader.may_have_markers() || !reader.open_transactions().is_empty(),
        }
    }

    /// Makes the log of a new leader agree with the store. After an error the replica has no role.
    fn align_with(
        &self,
        head: &Head,
        unclean_epoch: LeaderEpoch,
        log: &mut Log,
    ) -> Result<(), PartitionError> {
        let remote_end = head.remote_end;
        let is_suspect =
            self.reader.latest_epoch().unwrap_or(LeaderEpoch::UNCHECKED) < unclean_epoch;
        let elected = self.elected_log(head, log.local_start()..log.log_end(), is_suspect);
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
            self.dir()
                .lower_high_watermarks([(self.topic_partition(), lowered)])
                .map_err(unwritten)?;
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

    /// Gives the log of a new leader the outcomes that the store shows. After an error the replica
    /// must not lead.
    fn end_stored_transactions(
        &self,
        head: &Head,
        epoch: LeaderEpoch,
        log: &mut Log,
    ) -> Result<(), PartitionError> {
        let pending = self.head.pending_markers();
        let now = self.directory.flusher().stamp();
        let appended = log.append_pending_markers(&pending, head.remote_end, epoch, now);
        if let transactions @ 1.. = appended.map_err(|error| self.append_failed(error))? {
            tracing::info!(partition = %self, transactions, "wrote the markers of the store's last transactions again");
        }
        Ok(())
    }

    /// Sets whether this replica is outside the ISR. It then syncs its log as soon as it has caught
    /// up. Call it before the replica takes the role from the same image.
    pub fn set_joining(&self, is_joining: bool) {
        self.role.set_joining(is_joining);
    }

    /// Sets whether this replica is being copied for an operator's move. Unlike a repair, such a
    /// copy can wait for room.
    pub fn set_ordered_copy(&self, is_ordered_copy: bool) {
        self.is_ordered_copy.store(is_ordered_copy, Ordering::Release);
    }

    /// Refuses further bytes of an ordered copy that would take the last space of the disk.
    pub(super) fn check_room_for_copy(&self, bytes: usize) -> Result<(), PartitionError> {
        if self.directory.shares().has_room_for_copy(bytes as u64) {
            return Ok(());
        }
        // The work that frees this log's space must not wait for the appends that are refused.
        self.set_slack_bytes(Some(0));
        let path = self.dir().path().display().to_string();
        Err(PartitionError::NoRoomForCopy { name: self.to_string(), path })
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
        self.role.note_epoch(following.epoch);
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
}

/// The leader's side: compares histories, serves records up to the log end, and tracks the progress
/// of followers.
impl Partition {
    /// Compares a follower's history with this log. If they match, records the follower's progress.
    ///
    /// The fetches of a follower must be processed in the order in which it sent them; the caller
    /// rejects fetches of older sessions. Otherwise a late fetch would count records that the
    /// follower has dropped to start over.
    pub fn follower_fetched(
        self: &Arc<Self>,
        follower: Follower,
        position: &ReplicaPosition,
        now: Monotonic,
    ) -> Result<HistoryCheck, PartitionError> {
        let epoch = position.leader_epoch;
        let mut leads = self.check_leads_exactly(epoch);
        if planted(Defect::CountOldFetch) {
            leads = Ok(());
        }
        leads?;
        self.check_replica(follower.broker)?;
        // Read the ends before the epochs. Otherwise an epoch that begins in between would seem to
        // end before its start.
        let log_start = self.reader.local_start();
        let log_end = self.reader.log_end();
        let epochs = self.reader.epochs();
        let log = LeaderLog { log_start, log_end, epochs: &epochs };
        let mut check = log.compare(position);
        // The epoch of a disputed batch may be wrong, and the comparison with it. Trust the result
        // only if the follower matches beyond that batch.
        let mut disputed = self.reader.disputed_batches().into_iter();
        let matches_beyond = |end| check == HistoryCheck::Matches && position.log_end > end;
        if let Some(batch) = disputed.find(|batch| !matches_beyond(batch.next_offset())) {
            let name = self.to_string();
            return Err(PartitionError::Repairing { name, offset: batch.base_offset });
        }
        let mut compares_deleted = log.compares_deleted(position);
        if planted(Defect::KeepUncomparedProducers) {
            compares_deleted = true;
        }
        let needs_copy = position.is_damaged && !self.serves_without_copy(position);
        if check == HistoryCheck::Matches {
            if self.contradicts(position)? {
                check = HistoryCheck::Contradicts;
            } else if needs_copy && self.is_damaged() {
                // Each log may have records that the other one lacks, so neither is dropped.
                let name = self.to_string();
                return Err(PartitionError::BothDamaged { name, broker: follower.broker });
            } else if !compares_deleted && !self.is_electable(follower.broker)? {
                // An electable replica has all committed records, and nothing else was deleted.
                check = HistoryCheck::StartOver { at: log_start };
            } else if needs_copy
                || self.copied_another_log(position)
                || self.keeps_records_deleted_by(follower.broker, position.log_start)?
                || self.record_progress(follower, position, now)?
            {
                check = HistoryCheck::StartOver { at: log_start };
            }
        }
        match check {
            HistoryCheck::Matches | HistoryCheck::Diverges(_) => {}
            HistoryCheck::StartOver { .. } | HistoryCheck::Contradicts => {
                let mut is_electable = false;
                self.step(&Input::FollowerUnusable { follower, epoch, now }, |replica| {
                    let leader = replica.leader();
                    is_electable =
                        leader.is_some_and(|leader| leader.is_electable(follower.broker));
                })?;
                // An electable follower must not drop records that an election may need. An image
                // has to remove it from the ISR first.
                if is_electable && check != HistoryCheck::Contradicts {
                    let name = self.to_string();
                    return Err(PartitionError::StillElectable { name, broker: follower.broker });
                }
            }
        }
        Ok(check)
    }

    /// Whether a follower that delays a deletion until its new copy has to go on without that copy,
    /// because this log stays damaged. A follower with a disputed epoch cannot go on.
    fn serves_without_copy(&self, position: &ReplicaPosition) -> bool {
        position.log_start < self.reader.local_start()
            && position.last_epoch != LeaderEpoch::UNCHECKED
            && self.is_repair_late()
    }

    /// Refuses a follower that is not in this leader's image yet. It sends its position again only
    /// after a refusal or when its log has grown, so a new replica of an idle partition would never
    /// join the ISR.
    fn check_replica(&self, broker: BrokerId) -> Result<(), PartitionError> {
        let replica = self.replica.lock().map_err(|_| self.poisoned())?;
        let is_known = |leader: &Leader| leader.follower_brokers().any(|it| it == broker);
        if replica.leader().is_none_or(is_known) {
            return Ok(());
        }
        Err(PartitionError::UnknownReplica { name: self.to_string(), broker })
    }

    /// Whether the controller may elect `broker`. Also true once another leader may know better.
    fn is_electable(&self, broker: BrokerId) -> Result<bool, PartitionError> {
        let replica = self.replica.lock().map_err(|_| self.poisoned())?;
        Ok(replica.leader().is_none_or(|leader| leader.is_electable(broker)))
    }

    /// Records the follower's progress. Returns true if the follower has to start over because it
    /// was offline and lacks tombstones that have been removed since: it would keep the deleted
    /// records forever. This also applies to an empty log that does not know up to which offset
    /// tombstones were removed, because it needs this offset when it leads. If it knows the offset,
    /// it has copied a log that no longer contained the deleted records, and can continue.
    fn record_progress(
        &self,
        follower: Follower,
        position: &ReplicaPosition,
        now: Monotonic,
    ) -> Result<bool, PartitionError> {
        let ReplicaPosition { leader_epoch: epoch, log_start, log_end, synced_end, .. } = *position;
        let ends = ReplicaEnds { log_end, synced_end };
        let progress = MatchedProgress { follower, epoch, log_start, ends, now };
        let mut has_returned = false;
        self.step(&Input::FollowerFetched(progress), |replica| {
            let leader = replica.leader();
            has_returned = leader.is_some_and(|leader| leader.has_returned(follower.broker));
        })?;
        // Check this after the step, because from then on tombstones are kept for the follower. A
        // concurrent compaction has either recorded before the step which tombstones it removes, or
        // will see that it must keep them.
        Ok(has_returned && self.lacks_tombstones(position))
    }

    /// Whether the follower was still copying a log from which more tombstones were removed than
    /// from this one. It knows that log's offset of removed tombstones, so `lacks_tombstones` would
    /// not notice if it missed some of this log.
    fn copied_another_log(&self, position: &ReplicaPosition) -> bool {
        position.removed_tombstones_end > position.log_end.max(self.reader.removed_tombstones_end())
    }

    /// Whether tombstones were removed that the follower has not copied yet.
    fn lacks_tombstones(&self, position: &ReplicaPosition) -> bool {
        let removed_end = self.reader.removed_tombstones_end().min(self.reader.log_end());
        position.log_end.max(position.removed_tombstones_end) < removed_end
    }

    /// Whether the follower's last batch differs from the batch that ends at the same offset in
    /// this log. Returns false if either log was compacted there, or this batch is damaged, because
    /// then the batches cannot be compared.
    fn contradicts(&self, position: &ReplicaPosition) -> Result<bool, PartitionError> {
        let Some(theirs) = position.last_checksum else { return Ok(false) };
        let failed = |error| PartitionError::Read { name: self.to_string(), error };
        let ours = self.reader.checksum_before(position.log_end).map_err(failed)?;
        Ok(ours.is_some_and(|ours| ours != theirs)
            && !self.reader.is_damaged_at(position.log_end.plus(-1)).map_err(failed)?)
    }

    /// Reads records up to the log end, for a follower whose history was compared at this position.
    /// May block on the disk.
    pub fn read_replica(
        &self,
        position: &ReplicaPosition,
        bytes_max: usize,
        at_least_one: bool,
    ) -> Result<ReplicaRecords, PartitionError> {
        let read = self.read_replica_by(position, || {
            self.reader.slice_replica(position.log_end, bytes_max, at_least_one).map(Some)
        })?;
        Ok(read.expect("a read that may wait gives an answer"))
    }

    /// Like [`Partition::read_replica`], but returns `None` instead of blocking on the disk.
    pub fn read_replica_now(
        &self,
        position: &ReplicaPosition,
        bytes_max: usize,
        at_least_one: bool,
    ) -> Result<Option<ReplicaRecords>, PartitionError> {
        self.read_replica_by(position, || {
            self.reader.read_replica_nonblocking(position.log_end, bytes_max, at_least_one)
        })
    }

    fn read_replica_by(
        &self,
        position: &ReplicaPosition,
        read: impl FnOnce() -> Result<Option<Read<LogSlice>>, ReadError>,
    ) -> Result<Option<ReplicaRecords>, PartitionError> {
        let epoch = position.leader_epoch;
        self.check_leads_exactly(epoch)?;
        let read =
            read().map_err(|error| PartitionError::Read { name: self.to_string(), error })?;
        let Some(read) = read else { return Ok(None) };
        let append_times = self.reader.append_times(&(position.log_end..read.next()));
        // Check again: if the role has changed during the read, the log may have been truncated.
        self.check_leads_exactly(epoch)?;
        // Check this after the read: compaction records which tombstones it removes before it
        // removes them.
        let mut lacks_tombstones = self.lacks_tombstones(position);
        if planted(Defect::ForgetAbsentReplicas) {
            lacks_tombstones = false;
        }
        if lacks_tombstones {
            let name = self.to_string();
            return Err(PartitionError::TombstonesGone { name, offset: position.log_end });
        }
        Ok(Some(ReplicaRecords {
            high_watermark: self.high_watermark(),
            log_start: self.reader.local_start(),
            tombstones_kept_from: self.tombstones_kept_from(),
            // After the read, too: state is discarded before compaction removes the batches that
            // contain it.
            discarded_producers_end: self.reader.discarded_producers_end(),
            records: read.into_bytes(),
            append_times,
        }))
    }

    /// The state for a follower that starts over: its new log start, and the state of the records
    /// below.
    pub fn start_state(&self, epoch: LeaderEpoch) -> Result<(Offset, Bytes), PartitionError> {
        let mut guard = self.lock_log()?;
        self.check_leads_exactly(epoch)?;
        let log = self.open(&mut guard)?;
        let at = log.local_start();
        Ok((at, log.start_state(at)))
    }

    /// A follower's fetch arrived, but its response has no space for this partition.
    pub fn follower_waits(
        &self,
        follower: Follower,
        epoch: LeaderEpoch,
        now: Monotonic,
    ) -> Result<(), PartitionError> {
        self.step(&Input::FollowerWaits { follower, epoch, now }, |_| {})
    }

    /// No tombstone at or above this offset may be removed, because a replica may still have to
    /// copy it.
    pub fn tombstones_kept_from(&self) -> Offset {
        // If a panic has poisoned the lock, keep all tombstones.
        self.replica.lock().map_or(Offset::ZERO, |replica| replica.tombstones_kept_from())
    }

    /// The progress of the other replicas while this one leads.
    pub fn followers(&self, now: Monotonic) -> Vec<FollowerStatus> {
        // These numbers are only informative, so ignore a poisoned lock.
        let replica = self.replica.lock().unwrap_or_else(PoisonError::into_inner);
        replica.leader().map_or_default(|leader| leader.followers(now))
    }

    /// The epoch in which this replica leads, and the other brokers that may be elected after it.
    pub fn electable_followers(&self) -> Option<(LeaderEpoch, Vec<BrokerId>)> {
        let replica = self.replica.lock().ok()?;
        let leader = replica.leader()?;
        let electable = leader.follower_brokers().filter(|broker| leader.is_electable(*broker));
        Some((leader.epoch(), electable.collect()))
    }

    /// A follower has synced more of the records that it had fetched in this epoch.
    pub fn follower_synced(
        &self,
        follower: Follower,
        epoch: LeaderEpoch,
        synced_end: Offset,
        now: Monotonic,
    ) -> Result<(), PartitionError> {
        self.check_leads_exactly(epoch)?;
        self.step(&Input::FollowerSynced { follower, epoch, synced_end, now }, |_| {})
    }

    /// Unlike clients, replicas must always send the exact leader epoch.
    fn check_leads_exactly(&self, epoch: LeaderEpoch) -> Result<(), PartitionError> {
        let current = self.check_leads(LeaderEpoch::UNCHECKED)?;
        if epoch == current { Ok(()) } else { Err(self.wrong_epoch(epoch, current)) }
    }
}

/// The follower's side: appends the leader's batches, starts over, or halts.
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
        if self.is_ordered_copy.load(Ordering::Acquire) {
            self.check_room_for_copy(records.len())?;
        }
        self.append_as_follower(epoch, leaders, |log| {
            log.raise_discarded_producers_end(fetched.discarded_producers_end);
            let batches = log.append_copied(&records, &fetched.append_times, now)?;
            if batches > 0 && !self.role.is_joining() {
                self.count_space(records.len());
            }
            Ok(())
        })
    }

    /// Appends with `append` what follows from a response of the leader of `epoch`, and adopts the
    /// leader's offsets.
    pub(super) fn append_as_follower(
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
        let priority = log.priority_of_copies(leaders.high_watermark);
        let appended = log.with_priority(priority, append);
        let has_grown = log.log_end() > log_end;
        let wants_preparation = log.wants_preparation();
        let unprepared_appends = log.take_unprepared_appends();
        guard.check()?;
        // Run this step even after an error: the batches before the failed one are in the log.
        self.step(&Input::Fetched { log: self.log_state(), leaders }, |replica| {
            let has_caught_up = replica.follower().is_some_and(FollowerState::has_caught_up);
            self.role.set_caught_up(has_caught_up);
            // The replica may join the ISR and leave it again between two images.
            if has_caught_up {
                self.role.note_in_sync(epoch);
            }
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
        if unprepared_appends > 0 {
            self.directory.metrics().made_in_append.increment(unprepared_appends);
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

    /// The divergence that drops this whole log, if an unclean election followed its last batch,
    /// and this replica has not joined the ISR since. The leadership may have moved on. A replica
    /// that has started only after that move cannot tell whether it had joined, so it halts.
    pub fn overruled(self: &Arc<Self>, epoch: LeaderEpoch) -> Option<Divergence> {
        let replica = self.replica.lock().ok()?;
        let follower = replica.follower().filter(|follower| follower.following().epoch == epoch)?;
        let has_not_joined = self.role.is_joining_since(follower.following().unclean_epoch);
        let leaders = EpochEnd { epoch: follower.log().last_epoch, end: self.reader.local_start() };
        let divergence = Divergence { partition: Arc::clone(self), epoch, leaders };
        (follower.may_follow_loss() && has_not_joined).then_some(divergence)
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

    /// Lowers the checkpoint of the high watermark to the current value.
    fn lower_high_watermark(&self) -> Result<(), PartitionError> {
        let written =
            self.dir().lower_high_watermarks([(self.topic_partition(), self.high_watermark())]);
        written.map_err(|error| PartitionError::Checkpoint { name: self.to_string(), error })
    }
}
