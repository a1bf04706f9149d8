//! The driver of one replica: its log and the pure [`Replica`], each under a mutex, and the values
//! that they publish.
//!
//! Its operations are in `append.rs`, `read.rs`, `role.rs`, `transactions.rs` and `mirror.rs`.

mod tier;

pub use tier::RemoteRead;

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use arc_swap::ArcSwap;
use thalweg_base::Clock;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_foundation::invariants::Violation;
use thalweg_metrics::{PartitionFigures, PartitionMetrics, TopicSeries};
use thalweg_protocol::{
    LeaderEpoch, Offset, ProducerId, Sequence, TimestampMs, TopicName, TopicPartition,
};
use thalweg_storage::{
    DeletedSegments, Log, LogDir, LogError, LogReader, ResumedSequences, SegmentAppend, Urgency,
};

use super::mirror_state::PublishedMirrorState;
use super::published::{PublishedHead, PublishedRole};
use super::repair_state::RepairState;
use super::ticks::TicksLeft;
use super::waiters::Waiters;
use crate::disk::announced::Announced;
use crate::disk::directory::Directory;
use crate::disk::sync_target::SyncTarget;
use crate::error::PartitionError;
use crate::peers::{FollowerEvents, IsrRequests};
use crate::settings::Settings;
use crate::state::high_watermark::Durability;
use crate::state::replica::{Input, Replica};

/// The offsets and the size of a replica's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Description {
    pub log_start: Offset,
    /// Consumers with `read_committed` read below it.
    pub last_stable_offset: Offset,
    /// Consumers read below it.
    pub high_watermark: Offset,
    pub log_end: Offset,
    /// The size on disk.
    pub bytes: u64,
}

/// The parts of a new partition.
#[derive(Debug)]
pub struct Parts {
    pub at: TopicPartition,
    /// For messages.
    pub topic: TopicName,
    pub log: Log,
    /// It must not have a role yet.
    pub replica: Replica,
    pub settings: Settings,
    pub directory: Arc<Directory>,
    /// The value from the checkpoint.
    pub high_watermark: Offset,
    /// The metrics of the topic.
    pub traffic: TopicSeries,
    /// The metrics of the partition.
    pub figures: PartitionMetrics,
    /// Receives its ISR proposals while it leads.
    pub isr_requests: Arc<dyn IsrRequests>,
    /// Receives its reports while it follows.
    pub follower_events: Arc<dyn FollowerEvents>,
}

/// One replica of one partition on this broker.
#[derive(Debug)]
pub struct Partition {
    at: TopicPartition,
    topic: TopicName,
    /// The only writer of the log; `None` once it is closed. Locked before `replica`.
    pub(crate) log: Mutex<Option<Log>>,
    pub(crate) replica: Mutex<Replica>,
    pub(crate) reader: LogReader,
    pub(crate) directory: Arc<Directory>,
    pub(crate) settings: ArcSwap<Settings>,
    pub(crate) waiters: Waiters,
    pub(crate) resumed_sequences: Mutex<ResumedSequences>,
    pub(crate) repair_state: RepairState,
    /// Written by effects of `replica`, read without a lock.
    pub(crate) high_watermark: AtomicI64,
    pub(crate) role: PublishedRole,
    /// From the same image as the epoch in which this broker leads.
    pub(crate) mirror: PublishedMirrorState,
    head: PublishedHead,
    pub(crate) ticks: TicksLeft,
    pub(crate) isr_requests: Arc<dyn IsrRequests>,
    pub(crate) follower_events: Arc<dyn FollowerEvents>,
    /// Whether the flusher already knows of unsynced bytes.
    dirty: Announced,
    /// Whether its topic was deleted.
    deleted: AtomicBool,
    /// Why it is out of service until the next start: a violated invariant, or a panic under one of
    /// its locks.
    offline: OnceLock<String>,
    pub(crate) traffic: TopicSeries,
    figures: PartitionMetrics,
}

/// `<topic>:<partition>`.
impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.topic, self.at.partition)
    }
}

impl Partition {
    /// A replica with an open log. It neither leads nor serves before [`Partition::lead`].
    pub fn new(parts: Parts) -> Self {
        let reader = parts.log.reader();
        let high_watermark = parts.high_watermark.min(reader.log_end()).max(reader.local_start());
        let repair_state = RepairState::new(&reader, parts.high_watermark);
        let mirror = PublishedMirrorState::new(parts.settings.mirror.state);
        Self {
            at: parts.at,
            topic: parts.topic,
            log: Mutex::new(Some(parts.log)),
            replica: Mutex::new(parts.replica),
            reader,
            directory: parts.directory,
            settings: ArcSwap::from_pointee(parts.settings),
            waiters: Waiters::default(),
            resumed_sequences: Mutex::default(),
            repair_state,
            high_watermark: AtomicI64::new(high_watermark.get()),
            role: PublishedRole::new(),
            mirror,
            head: PublishedHead::new(),
            ticks: TicksLeft::default(),
            isr_requests: parts.isr_requests,
            follower_events: parts.follower_events,
            dirty: Announced::new(),
            deleted: AtomicBool::new(false),
            offline: OnceLock::new(),
            traffic: parts.traffic,
            figures: parts.figures,
        }
    }

    /// For messages.
    pub const fn topic(&self) -> &TopicName {
        &self.topic
    }

    pub const fn at(&self) -> TopicPartition {
        self.at
    }

    pub fn dir(&self) -> &Arc<LogDir> {
        self.directory.dir()
    }

    pub(crate) const fn directory(&self) -> &Arc<Directory> {
        &self.directory
    }

    pub(crate) const fn repair_state(&self) -> &RepairState {
        &self.repair_state
    }

    /// A read-only view of the log.
    pub const fn reader(&self) -> &LogReader {
        &self.reader
    }

    /// The requests that wait for this partition.
    pub const fn waiters(&self) -> &Waiters {
        &self.waiters
    }

    pub fn settings(&self) -> Arc<Settings> {
        self.settings.load_full()
    }

    /// Consumers read below it.
    pub fn high_watermark(&self) -> Offset {
        Offset::new(self.high_watermark.load(Ordering::Acquire))
    }

    /// The last sequence of a producer in this log.
    pub fn last_sequence(&self, producer: ProducerId) -> Option<Sequence> {
        let log = self.log.lock().ok()?;
        let (_, batches) = log.as_ref()?.producers().batches(producer)?;
        batches.last().map(|batch| batch.last)
    }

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

    /// The second half: makes the log start durable, and returns it.
    pub(crate) fn store_log_start(&self, epoch: LeaderEpoch) -> Result<Offset, PartitionError> {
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

    /// Counts the deletion, and notifies the followers so that they delete the same records.
    /// Consumers learn the new log start.
    pub(crate) fn count_removed(&self, removed: &DeletedSegments) {
        self.directory.metrics().removed_segments.increment(removed.segments as u64);
        self.waiters.wake_readers();
        self.waiters.wake_replicas();
    }

    pub fn describe(&self) -> Description {
        let log_start = self.log_start();
        let high_watermark = self.high_watermark();
        Description {
            log_start,
            last_stable_offset: self.reader.last_stable_offset(high_watermark),
            high_watermark,
            log_end: self.reader.log_end(),
            bytes: self.reader.bytes_on_disk(),
        }
    }

    /// Applies new settings of the topic.
    pub fn alter(self: &Arc<Self>, settings: Settings) -> Result<(), PartitionError> {
        let mut log = self.lock_log()?;
        self.open(&mut log)?.set_options(settings.log.clone());
        let durability = settings.durability;
        self.settings.store(Arc::new(settings));
        self.step(&Input::DurabilityChanged(durability), |_| {})?;
        if durability == Durability::Synced && self.reader.synced_end() < self.reader.log_end() {
            // A replica that loses power from now on counts as one that has all committed records.
            self.directory.flusher().dirty(self);
        }
        Ok(())
    }

    /// Commits only synced records from now on, before the other settings [change](Self::alter).
    /// Does not wait for a disk.
    pub fn require_syncs(&self) -> Result<(), PartitionError> {
        self.step(&Input::DurabilityChanged(Durability::Synced), |_| {})
    }

    /// Its row in the checkpoint of log starts; call it under the checkpoint's lock. `None` during
    /// a truncation, which may have written a newer row already.
    pub(crate) fn log_start_row(&self) -> Option<(TopicPartition, Offset)> {
        Some((self.at, self.reader.local_start_to_checkpoint()?))
    }

    /// The time of the last append to each segment; empty if the log is closed or poisoned.
    pub fn segment_appends(&self) -> Vec<SegmentAppend> {
        let log = self.log.lock().ok();
        log.and_then(|log| log.as_ref().map(Log::segment_appends)).unwrap_or_default()
    }

    /// Rolls and deletes segments by age and size. Returns the number of deleted segments.
    pub fn clean(&self, clock: &dyn Clock) -> Result<usize, PartitionError> {
        // Before the lock, because it may read a whole segment.
        self.reader.examine_future_times(clock.stamp(), self.settings().log.timestamp_type);
        let mut guard = self.lock_log()?;
        let log = self.open(&mut guard)?;
        let now = prepare_expiry(log, clock);
        if let Some(now) = now {
            log.expire_producers(now);
        }
        self.traffic.displaced_producers.increment(log.take_displaced_producers());
        if !self.leads_in(LeaderEpoch::FIRST) {
            // A follower deletes the same records as its leader.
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
        let expired = log.apply_retention(now, bounds.retention_end).map_err(failed)?;
        removed.segments += expired.segments;
        drop(guard);
        if removed.segments > 0 || self.reader.local_start() > local_start {
            self.count_removed(&removed);
        }
        Ok(removed.segments)
    }

    /// Takes a deleted partition out of use before its folder is removed: removes it from the
    /// checkpoints, and counts the bytes that readers still hold.
    pub fn delete(&self) -> Result<(), PartitionError> {
        // Set this before its rows are removed, so that a concurrent write of the checkpoint does
        // not restore them.
        self.deleted.store(true, Ordering::Release);
        let closed = self.close();
        self.reader.discard();
        self.dir().troubled_logs().remove(self.at);
        closed
    }

    /// Whether it was deleted.
    pub(crate) fn is_deleted(&self) -> bool {
        self.deleted.load(Ordering::Acquire)
    }

    /// Closes the log for good: later appends and reads fail.
    pub fn close(&self) -> Result<(), PartitionError> {
        self.resign();
        self.directory.flusher().forget(self.at);
        let closed = self.lock_log()?.take().map(Log::close).transpose();
        closed.map_err(|error| self.log_failed(error))?;
        Ok(())
    }

    /// Calls `with` with the locked log; returns false if the log is closed or poisoned.
    pub(crate) fn with_log(&self, with: &mut dyn FnMut(&mut Log)) -> bool {
        self.lock_log().is_ok_and(|mut log| log.as_mut().map(with).is_some())
    }

    /// The locked log, unless it is closed.
    pub(crate) fn open<'a>(&self, log: &'a mut Option<Log>) -> Result<&'a mut Log, PartitionError> {
        log.as_mut().ok_or_else(|| PartitionError::Offline {
            name: self.to_string(),
            reason: "its log is closed".to_owned(),
        })
    }

    pub(crate) fn log_failed(&self, error: LogError) -> PartitionError {
        PartitionError::Log { name: self.to_string(), error }
    }

    /// The error after a panic that may have left the log inconsistent. The log is not used again.
    pub(crate) fn poisoned(&self) -> PartitionError {
        self.go_offline("an earlier fault left it in doubt; restart the broker".to_owned())
    }

    /// Takes the replica offline after a violation in its log or its state. Call it without the
    /// `replica` lock.
    pub(crate) fn violated(&self, violation: Violation) -> PartitionError {
        let reason =
            format!("{violation}; report this bug with the broker's log, and restart the broker");
        self.replica.lock().unwrap_or_else(PoisonError::into_inner).stop(violation);
        self.go_offline(reason)
    }

    fn go_offline(&self, reason: String) -> PartitionError {
        let reason = self.offline.get_or_init(|| {
            tracing::error!(partition = %self, "the replica is offline: {reason}");
            reason
        });
        self.dir().troubled_logs().insert(self.at);
        self.role.stop_leading();
        self.waiters.fail();
        PartitionError::Offline { name: self.to_string(), reason: reason.clone() }
    }

    /// Why a bug has taken this replica out of service, if one has. The replica then neither leads
    /// nor follows.
    pub fn offline_reason(&self) -> Option<&str> {
        self.offline.get().map(String::as_str)
    }

    pub(crate) fn check_online(&self) -> Result<(), PartitionError> {
        let Some(reason) = self.offline_reason() else { return Ok(()) };
        Err(PartitionError::Offline { name: self.to_string(), reason: reason.to_owned() })
    }

    /// Updates the metrics; returns the size of the log.
    pub fn show(&self) -> u64 {
        let Description {
            log_start,
            last_stable_offset,
            high_watermark,
            log_end,
            bytes: log_bytes,
        } = self.describe();
        self.figures.show(&PartitionFigures {
            log_start,
            last_stable_offset,
            high_watermark,
            log_end,
            log_bytes,
        });
        log_bytes
    }

    pub fn durability(&self) -> Durability {
        self.settings.load().durability
    }
}

/// Brings the log's times up to date, and returns the time against which its records and producers
/// may expire. The caller holds the log, so no append has a later time.
pub(crate) fn prepare_expiry(log: &mut Log, clock: &dyn Clock) -> Option<TimestampMs> {
    let now = clock.expiry_time();
    if let Some(now) = now {
        log.lower_future_times(now);
    }
    log.sample_append_time(now.unwrap_or_else(|| clock.stamp()));
    now
}

impl SyncTarget for Partition {
    fn at(&self) -> TopicPartition {
        self.at
    }

    fn is_awaited(&self) -> bool {
        self.durability() == Durability::Synced
    }

    fn urgency(&self) -> Urgency {
        if self.is_awaited() || self.role.joins_after_sync() {
            Urgency::Now
        } else {
            Urgency::Within(self.settings.load().sync_within)
        }
    }

    fn reader(&self) -> &LogReader {
        &self.reader
    }

    fn announced(&self) -> &Announced {
        &self.dirty
    }

    fn synced(&self, end: Offset) {
        Self::synced(self, end);
    }

    fn fail_waiting(&self) {
        self.waiters.fail();
    }
}
