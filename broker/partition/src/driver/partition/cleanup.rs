//! Removes records from logs: leaders on request and by retention, followers as their leaders have
//! done, and both by compaction and by retention for lack of space.
//!
//! A leader answers a request to delete records once all in-sync replicas have reported the new log
//! start. So a follower makes its log start durable before its next fetch. Retention or one request
//! deletes in hundreds of logs at the same time; these share one write of their directory's
//! checkpoint.
//!
//! Retention and compaction need [current settings](thalweg_storage::LogDir::has_current_settings).
//! Compaction and the default retention also stop at the [holds](crate::QueueHolds) of queues.
//!
//! In a tiered partition, the [head](thalweg_storage::Head) in the metadata has the log start for
//! clients, and the disk begins at the local start. Without tiering the two starts are equal.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_protocol::{BrokerId, DirectoryId, LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_runtime::Clock;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::checkpoint::CheckpointError;
use thalweg_storage::{
    CompactionError, CompactionOptions, CompactionPlan, CompactionRequest, CompactionStats,
    DeletedSegments, Head, Log, LogError, Reclaiming, SegmentAge, SegmentAppend, compact_below,
};

use super::Partition;
use crate::driver::watch::wait_until;
use crate::error::PartitionError;
use crate::queue_holds::TopicHold;
use crate::state::history::ReplicaPosition;
use crate::state::leader::Leader;
use crate::state::replica::Input;

/// The offsets that limit the deletion of local records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DeletionBounds {
    /// The records below it are deleted for clients, and need not stay on the disk.
    pub(crate) deleted_end: Offset,
    /// Retention may delete the records below it.
    pub(crate) retention_end: Offset,
}

/// Raising the log start.
impl Partition {
    /// Deletes the records below `before`, or all committed ones. The new log start is durable when
    /// this returns. Blocks on the disk. A tiered partition fails with
    /// [`PartitionError::StartNotCommitted`] until its head has the new log start.
    pub fn delete_below(&self, before: Option<Offset>) -> Result<Offset, PartitionError> {
        let epoch = self.raise_log_start(before)?;
        self.store_log_start(epoch)
    }

    /// The first half of [`Partition::delete_below`]. Returns the epoch in which this broker leads.
    pub(crate) fn raise_log_start(
        &self,
        before: Option<Offset>,
    ) -> Result<LeaderEpoch, PartitionError> {
        let mut guard = self.lock_log()?;
        let epoch = self.check_leads(LeaderEpoch::UNCHECKED)?;
        let high_watermark = self.high_watermark();
        let before = before.unwrap_or(high_watermark);
        let mut is_committed = before <= high_watermark;
        if planted(Defect::DeleteAboveHighWatermark) {
            is_committed = true;
        }
        if !is_committed {
            return Err(PartitionError::OutOfRange {
                name: self.to_string(),
                offset: before,
                log_start: self.log_start(),
                high_watermark,
            });
        }
        self.check_start_is_committed(before, epoch)?;
        let removed =
            self.open(&mut guard)?.delete_below(before).map_err(|error| self.log_failed(error))?;
        drop(guard);
        self.count_removed(&removed);
        Ok(epoch)
    }

    /// Refuses to delete the local records below `before` until the head has that log start.
    /// Otherwise the next leader would offer records that are gone. Call it under the `log` lock.
    fn check_start_is_committed(
        &self,
        before: Offset,
        epoch: LeaderEpoch,
    ) -> Result<(), PartitionError> {
        let log_start = self.log_start();
        let mut is_committed = !self.is_tiered() || before <= log_start;
        if planted(Defect::DeleteBeforeRaise) {
            is_committed = true;
        }
        if is_committed {
            return Ok(());
        }
        Err(PartitionError::StartNotCommitted { name: self.to_string(), epoch, log_start: before })
    }

    /// The second half: makes the log start durable, and returns it.
    fn store_log_start(&self, epoch: LeaderEpoch) -> Result<Offset, PartitionError> {
        let log_start = self.reader.local_start();
        // Read the log start under the checkpoint's lock. Otherwise the later of two concurrent
        // deletions could write the older value.
        let starts = std::iter::once(self).filter_map(Self::log_start_row);
        self.dir()
            .write_log_starts(starts)
            .map_err(|error| PartitionError::Checkpoint { name: self.to_string(), error })?;
        // From now on, a replica that still has these records cannot join the ISR.
        self.step(&Input::Deleted { epoch, log_start }, |_| {})?;
        Ok(self.log_start().min(log_start))
    }

    /// Its row in the checkpoint of log starts; call it under the checkpoint's lock. `None` during
    /// a truncation, which may have written a newer row already.
    pub(crate) fn log_start_row(&self) -> Option<(TopicPartition, Offset)> {
        Some((self.topic_partition, self.reader.local_start_to_checkpoint()?))
    }

    /// Waits until every in-sync replica has deleted the records below `log_start`, or until this
    /// one no longer leads. A mirror also needs `min.insync.replicas`. The caller has to set a
    /// deadline.
    pub async fn deleted_in_sync(
        self: &Arc<Self>,
        log_start: Offset,
    ) -> Result<(), PartitionError> {
        let starts_there = |leader: &Leader| leader.all_start_at(log_start);
        let is_over = || {
            let replica = self.replica.lock();
            replica.map_or(true, |replica| replica.leader().is_none_or(starts_there))
        };
        wait_until(self, is_over).await;
        self.check_leads(LeaderEpoch::UNCHECKED)?;
        // With too few replicas in sync, a replica outside the ISR may be elected. It would still
        // have the records of a mirror, and would append the copier's next gap without a seal.
        if self.is_mirror() { self.check_can_commit() } else { Ok(()) }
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
            "the first records are missing, and no other in-sync replica has them; they count as deleted, because earlier releases did not record each deletion. \
             If their files were lost, copy your backup now: its next update drops these records"
        );
        let removed = self.open(&mut guard)?.delete_below(start);
        drop(guard);
        self.count_removed(&removed.map_err(|error| self.log_failed(error))?);
        self.store_log_start(epoch).map(drop)
    }

    /// Whether the state of producers and transactions lacks damaged batches below `end`.
    fn lacks_state_below(&self, end: Offset) -> bool {
        self.reader.skipped_damage().iter().any(|range| range.from < end)
    }

    /// Counts the deletion, and notifies the followers so that they delete the same records.
    /// Consumers learn the new log start.
    fn count_removed(&self, removed: &DeletedSegments) {
        self.directory.metrics().removed_segments.increment(removed.segments as u64);
        self.waiters.wake_readers();
        self.waiters.wake_replicas();
    }
}

/// Retention.
impl Partition {
    /// Deletes records by age and size. Returns the number of deleted segments.
    pub fn clean(&self, clock: &dyn Clock) -> Result<usize, PartitionError> {
        // Before the lock, because it may read a whole segment.
        self.reader.examine_future_times(clock.stamp(), self.settings().log.timestamp_type);
        let mut guard = self.lock_log()?;
        let log = self.open(&mut guard)?;
        let now = prepare_expiry(log, clock);
        if let Some(now) = now {
            // A merge needs the producers of a deleted topic to recognise their retries.
            if !self.naming.load().is_in_trash() {
                log.expire_producers(now);
            }
            log.thin_append_times(now);
        }
        self.naming.load().traffic.displaced_producers.increment(log.take_displaced_producers());
        if !self.leads_in(LeaderEpoch::FIRST) {
            // A follower deletes the same records as its leader.
            self.head.confirm(Offset::ZERO);
            return Ok(0);
        }
        if !self.dir().has_current_settings() {
            return Ok(0);
        }
        if self.check_state_is_whole().is_err() {
            // No replica repairs deleted batches, so their producers would stay unknown.
            return Ok(0);
        }
        let bounds = self.deletion_bounds();
        let local_start = log.local_start();
        let failed = |error| self.log_failed(error);
        // The log start of a tiered partition rises first, possibly under an earlier leader.
        let mut removed = log.delete_below(bounds.deleted_end).map_err(failed)?;
        let retention_end = self.limit_to_confirmed(log, now, bounds.retention_end);
        let age_end = self.local_age_end().min(retention_end);
        // Without a time, only sizes count, and they wait for no queue.
        for (now, end) in [(now, age_end), (None, retention_end)] {
            removed.segments += log.apply_retention(now, end).map_err(failed)?.segments;
            removed.segments += log.delete_overdue(now, end).map_err(failed)?.segments;
        }
        if let Some(start) = self.start_of_followers(log, now) {
            removed.segments += log.delete_below(start).map_err(failed)?.segments;
        }
        drop(guard);
        if !self.is_tiered() {
            self.set_held_bytes(self.count_held_bytes(now));
        }
        if removed.segments > 0 || self.reader.local_start() > local_start {
            self.count_removed(&removed);
        }
        Ok(removed.segments)
    }

    /// The end of the records that are due, and that a follower has deleted already. Otherwise a
    /// longer retention would promise records that the next leader lacks.
    fn start_of_followers(&self, log: &Log, now: Option<TimestampMs>) -> Option<Offset> {
        let latest = self.replica.lock().ok()?.leader()?.latest_follower_start();
        let is_later = latest > log.local_start() && !self.is_tiered();
        is_later.then(|| self.exact_start(log, now, latest.min(self.high_watermark())))
    }

    /// [`Log::retention_start`], with regard to queues.
    fn exact_start(&self, log: &Log, now: Option<TimestampMs>, end: Offset) -> Offset {
        let by_age = log.retention_start(now, self.local_age_end().min(end));
        by_age.max(log.retention_start(None, end))
    }

    /// Whether a follower that starts at `start`, and is not in sync, has deleted records that this
    /// leader keeps. As the next leader it would make all replicas delete them. May block on the
    /// disk.
    pub(super) fn keeps_records_deleted_by(
        &self,
        follower: BrokerId,
        start: Offset,
    ) -> Result<bool, PartitionError> {
        if planted(Defect::JoinWithLaterStart) {
            return Ok(false);
        }
        // A damaged leader may need the follower's other records.
        if start <= self.reader.local_start() || self.is_damaged() {
            return Ok(false);
        }
        let replica = self.replica.lock().map_err(|_| self.poisoned())?;
        if replica.leader().is_none_or(|leader| leader.is_in_sync(follower)) {
            return Ok(false);
        }
        drop(replica);
        if self.is_tiered() {
            // The disks need no record that is deleted, or in the store.
            return Ok(self.head().is_none_or(|head| start > head.remote_end.max(head.log_start)));
        }
        let mut guard = self.lock_log()?;
        Ok(!self.open(&mut guard)?.is_nearly_due(start, self.directory.flusher().stamp()))
    }

    /// Lowers `end` to the expired records whose objects are intact in the store, and asks for a
    /// check of the others. An object may have been lost or damaged since its upload.
    fn limit_to_confirmed(&self, log: &Log, now: Option<TimestampMs>, end: Offset) -> Offset {
        let is_required = self.directory.awaits_object_checks.load(Ordering::Acquire);
        let Some(head) = self.head().filter(|_| is_required) else { return end };
        // Also during a suspicion, which objects that stay lost renew in each sweep.
        let saved_end = head.saved_end.max(log.local_start()).min(self.high_watermark());
        let expired_end = if self.is_under_pressure() {
            log.retention_start(now, saved_end)
        } else {
            log.expired_end(now, saved_end).unwrap_or(Offset::ZERO)
        };
        self.head.request_check(expired_end).max(log.local_start()).min(end)
    }

    /// The offsets that local retention deletes once their objects are confirmed. Each round of
    /// retention offers them once.
    pub fn take_unconfirmed(&self) -> Option<Range<Offset>> {
        let requested = self.head.take_requested_check();
        let start = requested.start.max(self.reader.local_start());
        (start < requested.end).then_some(start..requested.end)
    }

    /// Notes that the store has the objects of the local records below `end`.
    pub fn confirm_objects(&self, end: Offset) {
        self.head.confirm(end);
    }

    /// Whether more than the [slack](Self::slack_bytes) is deleted, or past its retention. May
    /// block on the disk.
    pub(crate) fn is_retention_urgent(&self, clock: &dyn Clock) -> bool {
        let slack = self.slack_bytes();
        let now = clock.expiry_time();
        let Ok(guard) = self.lock_log() else { return false };
        let Some(log) = guard.as_ref().filter(|log| log.may_free_more_than(slack, now)) else {
            return false;
        };
        let bounds = self.deletion_bounds();
        let start = self.exact_start(log, now, bounds.retention_end).max(bounds.deleted_end);
        drop(guard);
        // No replica repairs deleted batches, so their producers would stay unknown.
        self.check_state_is_whole().is_ok()
            && self.reader.bytes_on_disk().saturating_sub(self.reader.bytes_from(start)) > slack
    }

    /// Applies retention without regard to segments, for lack of space. A follower does so itself:
    /// its leader may have space, and then keeps whole segments. It needs the leader's
    /// defaults for that, because once it is elected, all replicas delete up to its log start.
    pub(crate) fn retain_exactly(
        self: &Arc<Self>,
        clock: &dyn Clock,
    ) -> Result<(), PartitionError> {
        let mut guard = self.lock_log()?;
        let log = self.open(&mut guard)?;
        let now = prepare_expiry(log, clock);
        if !self.dir().has_current_settings() {
            return Ok(());
        }
        let bounds = self.deletion_bounds();
        let mut end = bounds.retention_end;
        if !self.dir().is_full() {
            end = self.limit_to_confirmed(log, now, end);
        }
        let log_start = self.exact_start(log, now, end).max(bounds.deleted_end);
        if log_start == log.local_start() {
            return Ok(());
        }
        if self.leads_in(LeaderEpoch::FIRST) {
            let removed = log.delete_below(log_start).map_err(|error| self.log_failed(error))?;
            drop(guard);
            self.count_removed(&removed);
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

    /// The limits of deletion: the high watermark, and with tiering also the end of the records
    /// that are safe in the store. Call it under the `log` lock, under which the settings change.
    pub(crate) fn deletion_bounds(&self) -> DeletionBounds {
        let high_watermark = self.high_watermark();
        if !self.is_tiered() {
            return DeletionBounds { deleted_end: Offset::ZERO, retention_end: high_watermark };
        }
        let head = self.head().unwrap_or(Head::at(Offset::ZERO));
        // The disks may have the last copy of objects that the store lacks.
        let mut saved_end = if head.suspicion.is_some() { Offset::ZERO } else { head.saved_end };
        if planted(Defect::TrimUnsaved) {
            saved_end = head.remote_end;
        }
        if planted(Defect::TrimUnuploaded) {
            saved_end = high_watermark;
        }
        DeletionBounds {
            deleted_end: head.log_start.min(high_watermark),
            retention_end: saved_end.max(self.reader.local_start()).min(high_watermark),
        }
    }

    /// Whether settings or head show tiering. While it is switched on or off, one of them is ahead.
    fn is_tiered(&self) -> bool {
        self.settings.load().tiering.is_some() || self.head().is_some()
    }

    /// The time of the last append to each segment; empty if the log is closed or poisoned.
    pub fn segment_appends(&self) -> Vec<SegmentAppend> {
        let log = self.log.lock().ok();
        log.and_then(|log| log.as_ref().map(Log::segment_appends)).unwrap_or_default()
    }

    /// See [`Log::deleted_share`](thalweg_storage::Log::deleted_share).
    pub(crate) fn deleted_share(&self) -> Option<u64> {
        self.lock_log().ok()?.as_ref()?.deleted_share()
    }

    /// See [`Log::has_overdue_bytes`].
    pub fn has_overdue_bytes(&self, clock: &dyn Clock) -> bool {
        let now = clock.expiry_time();
        self.log.lock().is_ok_and(|log| log.as_ref().is_some_and(|log| log.has_overdue_bytes(now)))
    }

    /// Takes one step to free the space of deleted records. Blocks on the disk.
    pub fn reclaim(&self) -> Result<Reclaiming, PartitionError> {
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

/// The holds of queues.
impl Partition {
    /// The first offset that a queue [holds](crate::QueueHolds); `None` if that is not known.
    pub(crate) fn first_held(&self) -> Option<Offset> {
        match self.directory.queue_holds.get().filter(|_| self.settings.load().may_have_jobs) {
            Some(holds) => holds.first_held(self.topic_partition, self.directory.flusher().now()),
            None => Some(TopicHold::NOTHING),
        }
    }

    /// Whether it is known to have unfinished jobs or dead letters of a queue.
    pub fn has_jobs(&self) -> bool {
        self.first_held().is_some_and(|first| first.max(self.log_start()) < self.high_watermark())
    }

    /// The records from this offset on must not be deleted for their age.
    pub fn age_end(&self) -> Offset {
        if !self.settings.load().retention_waits() {
            return TopicHold::NOTHING;
        }
        self.first_held().unwrap_or(Offset::ZERO)
    }

    /// The same for the disk. Queues read the records of a tiered partition from the store.
    fn local_age_end(&self) -> Offset {
        if self.is_tiered() { TopicHold::NOTHING } else { self.age_end() }
    }

    /// The bytes that only queues have kept from retention or compaction, when this broker last
    /// checked the retention as the leader.
    pub fn held_bytes(&self) -> u64 {
        self.held_bytes.load(Ordering::Relaxed)
    }

    pub fn set_held_bytes(&self, bytes: u64) {
        self.held_bytes.store(bytes, Ordering::Relaxed);
    }

    /// May block on the disk.
    fn count_held_bytes(&self, now: Option<TimestampMs>) -> u64 {
        let settings = self.settings();
        let is_compacted = settings.log.compaction.is_some();
        if !is_compacted && !settings.retention_waits() {
            return 0;
        }
        let Some(first) = self.first_held() else { return self.held_bytes() };
        if first >= self.high_watermark() {
            return 0;
        }
        let due_before = now.zip(settings.retention_ms()).map(|(now, ms)| now.plus(-ms));
        let is_due = |age: &&SegmentAge| {
            is_compacted || Some(age.last_append.max(age.largest_timestamp)) < due_before
        };
        let ages = self.reader.ages_from(first.max(self.reader.local_start()));
        ages.iter().take_while(is_due).map(|age| age.bytes).sum()
    }
}

/// Compaction.
impl Partition {
    /// Whether the topic's log is compacted.
    pub fn is_compacted(&self) -> bool {
        self.settings().log.compaction.is_some()
    }

    /// Whether compaction has changed the log before it was switched off. Replicas then differ.
    pub fn was_compacted(&self) -> bool {
        !self.is_compacted() && self.reader.cleaned_end() > self.reader.local_start()
    }

    /// The plan of a run that would start now; `None` if the topic is not compacted.
    pub fn plan_compaction(&self, clock: &dyn Clock) -> Option<CompactionPlan> {
        let rules: CompactionOptions = self.settings().log.compaction?;
        let request = self.compaction_request(clock.expiry_time(), clock.stamp());
        Some(self.reader.plan_compaction(&rules, &request))
    }

    /// Whether a run would compact more new bytes than the [slack](Self::slack_bytes).
    pub(crate) fn is_compaction_urgent(&self, clock: &dyn Clock) -> bool {
        let slack = self.slack_bytes();
        let Some(rules) = self.settings().log.compaction else { return false };
        if self.reader.uncompacted_bytes() <= slack {
            return false;
        }
        let mut request = self.compaction_request(clock.expiry_time(), clock.stamp());
        let first_held = self.first_held().unwrap_or(Offset::ZERO);
        request.high_watermark = request.high_watermark.min(first_held);
        self.reader.plan_compaction(&rules, &request).dirty_bytes > slack
    }

    /// The request for a run that no user has asked for, still without memory for keys.
    pub(crate) fn compaction_request(
        &self,
        expiry_time: Option<TimestampMs>,
        stamp: TimestampMs,
    ) -> CompactionRequest {
        let now = expiry_time.unwrap_or(stamp);
        CompactionRequest {
            high_watermark: self.high_watermark(),
            now,
            uncertainty_ms: stamp.since(now).max(0),
            memory_bytes_max: 0,
            is_asked: false,
        }
    }

    /// Compacts the log. Keeps tombstones that a replica still has to copy.
    pub fn compact(
        &self,
        request: &CompactionRequest,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<CompactionStats, CompactionError> {
        self.compact_keeping(false, request, None, pace)
    }

    /// With `keeps_tombstones`, no tombstone or marker expires. See [`compact_below`] for
    /// `keys_end`.
    pub(crate) fn compact_keeping(
        &self,
        keeps_tombstones: bool,
        request: &CompactionRequest,
        keys_end: Option<Offset>,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<CompactionStats, CompactionError> {
        let with_log = |with: &mut dyn FnMut(&mut _)| self.with_log(with);
        let kept_from =
            || if keeps_tombstones { Offset::ZERO } else { self.tombstones_kept_from() };
        compact_below(&self.reader, &with_log, &kept_from, request, keys_end, pace)
    }

    pub(crate) fn has_minimum_lag(&self) -> bool {
        self.settings().log.compaction.is_some_and(|rules| rules.lag_ms_min > 0)
    }

    /// Closes the active segment if it is old enough, or at once on request, and has it synced.
    pub fn close_segment(
        self: &Arc<Self>,
        now: TimestampMs,
        is_asked: bool,
    ) -> Result<(), LogError> {
        let mut closed = Ok(false);
        self.with_log(&mut |log| {
            closed =
                if is_asked { log.roll().map(|()| true) } else { log.roll_for_compaction(now) };
        });
        if closed? {
            self.directory.flusher().dirty(self);
        }
        Ok(())
    }
}

/// Brings the log's times up to date, and returns the time against which its records and producers
/// may expire. The caller holds the log, so no append has a later time.
pub(crate) fn prepare_expiry(log: &mut Log, clock: &dyn Clock) -> Option<TimestampMs> {
    if let Some(now) = clock.trusted_time() {
        log.lower_future_times(now);
    }
    clock.expiry_time()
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

/// On followers, deletes the records below their leaders' log starts. The results have the order of
/// `deletions`. A replica that would forget damaged batches for good asks for a new copy instead,
/// unless that was refused.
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
