//! The leader's side of replication: compares histories, serves records up to the log end, and
//! tracks the progress of followers.
//!
//! Each call contains the exact leader epoch, because progress under another leader does not count.

use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use thalweg_base::Monotonic;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset};
use thalweg_storage::{LogSlice, Read, ReadError};

use super::partition::Partition;
use crate::error::PartitionError;
use crate::state::high_watermark::Ends;
use crate::state::history::{Follower, HistoryCheck, LeaderLog, ReplicaPosition, ReplicaRecords};
use crate::state::leader::{FollowerStatus, Leader, Progress};
use crate::state::replica::Input;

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
        // Only a follower that matches beyond a disputed batch does so whatever its epoch is.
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
        let ends = Ends { log_end, synced_end };
        let progress = Progress { follower, epoch, log_start, ends, now };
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
        replica.leader().map(|leader| leader.followers(now)).unwrap_or_default()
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
