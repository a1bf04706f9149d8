//! The driver of one replica: its log and the pure [`Replica`], each under a mutex, and the values
//! that they publish.
//!
//! The *image* is the cluster's metadata as this broker knows it. It includes the
//! [head](thalweg_storage::Head) of each tiered partition.
//!
//! This file has what all operations share: the locks, the steps of the replica with their effects,
//! and the ways out of service. Only its child modules see the fields:
//!
//! | module | job |
//! |---|---|
//! | `append` | the writes of a leader: batches, markers, and the batches of a mirror's source |
//! | `read` | the reads of clients: records, offsets and searches |
//! | `replication` | taking a role, and both sides of a follower's fetch |
//! | `cleanup` | removing records: on request, by retention, and by compaction |
//! | `damage` | serving with damaged records, and repairing them |
//! | `erasure` | removing single records for good |
//! | `truncation` | truncating many followers together |
//! | `log_lock` | the guard of the locked log |

pub(crate) mod append;
pub(crate) mod cleanup;
mod damage;
mod erasure;
mod log_lock;
pub(crate) mod read;
mod replication;
pub(crate) mod retries;
pub(crate) mod truncation;

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, TryLockError};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use thalweg_metrics::PartitionFigures;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TopicName, TopicPartition};
use thalweg_runtime::{Monotonic, block_here};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::fs::Waiter;
use thalweg_storage::object::PendingMarker;
use thalweg_storage::{Head, Log, LogDir, LogError, LogReader, ResumedSequences, Urgency};

use self::log_lock::LockedLog;
use super::erasure_state::ErasureState;
use super::mirror::PublishedMirrorState;
use super::naming::Naming;
use super::published::{PublishedHead, PublishedRole};
use super::repair_state::RepairState;
use super::ticks::TicksLeft;
use super::waiters::Waiters;
use crate::disk::announced::Announced;
use crate::disk::directory::Directory;
use crate::disk::shares::TopicShare;
use crate::disk::sync_target::SyncTarget;
use crate::error::PartitionError;
use crate::peers::{FollowerEvents, IsrRequests};
use crate::settings::PartitionSettings;
use crate::state::effect::ReplicaEffect;
use crate::state::following::LogState;
use crate::state::gap_grace::GapGrace;
use crate::state::high_watermark::{ReplicaDurability, ReplicaEnds};
use crate::state::leader::Leader;
use crate::state::replica::{Input, Replica};

/// The pause between two attempts to lock the log for a new role.
const LOCK_RETRY: Duration = Duration::from_micros(100);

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
    /// False if the log has never had a transaction.
    pub may_have_markers: bool,
}

/// The parts of a new partition.
#[derive(Debug)]
pub struct PartitionParts {
    pub topic_partition: TopicPartition,
    pub naming: Naming,
    pub log: Log,
    /// It must not have a role yet.
    pub replica: Replica,
    pub settings: PartitionSettings,
    pub directory: Arc<Directory>,
    /// The value from the checkpoint.
    pub high_watermark: Offset,
    /// Receives its ISR proposals while it leads.
    pub isr_requests: Arc<dyn IsrRequests>,
    /// Receives its reports while it follows.
    pub follower_events: Arc<dyn FollowerEvents>,
}

/// One replica of one partition on this broker.
#[derive(Debug)]
#[expect(clippy::struct_field_names, reason = "`topic_partition` is the name of its type")]
pub struct Partition {
    topic_partition: TopicPartition,
    naming: ArcSwap<Naming>,
    /// The only writer of the log; `None` once it is closed. Locked before `replica`.
    log: Mutex<Option<Log>>,
    replica: Mutex<Replica>,
    reader: LogReader,
    directory: Arc<Directory>,
    /// The count of the bytes that its topic appends to that directory.
    share: Arc<TopicShare>,
    /// Why the metadata lets it take no records, with the remedy.
    space_stop: ArcSwapOption<String>,
    /// See [`Partition::set_ordered_copy`].
    is_ordered_copy: AtomicBool,
    /// See [`Partition::slack_bytes`].
    slack_bytes: AtomicU64,
    settings: ArcSwap<PartitionSettings>,
    waiters: Waiters,
    resumed_sequences: Mutex<ResumedSequences>,
    gap_grace: Mutex<GapGrace>,
    repair_state: RepairState,
    erasure: ErasureState,
    /// Written by effects of `replica`, read without a lock.
    high_watermark: AtomicI64,
    /// The epoch of the last unclean election, as of the last leadership of this replica.
    unclean_epoch: AtomicI32,
    /// See [`Partition::held_bytes`].
    held_bytes: AtomicU64,
    role: PublishedRole,
    /// From the same image as the epoch in which this broker leads.
    mirror: PublishedMirrorState,
    head: PublishedHead,
    ticks: TicksLeft,
    isr_requests: Arc<dyn IsrRequests>,
    follower_events: Arc<dyn FollowerEvents>,
    /// Whether the flusher already knows of unsynced bytes.
    dirty: Announced,
    /// Whether its topic was deleted.
    deleted: AtomicBool,
    /// Why it is out of service until the next start: a violated invariant, or a panic under one of
    /// its locks.
    offline: OnceLock<String>,
}

/// `<topic>:<partition>`.
impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.topic(), self.topic_partition.partition)
    }
}

/// Parts, settings and offsets.
impl Partition {
    /// A replica with an open log. It neither leads nor serves before [`Partition::lead`].
    pub fn new(parts: PartitionParts) -> Self {
        let reader = parts.log.reader();
        let high_watermark = parts.high_watermark.min(reader.log_end()).max(reader.local_start());
        let repair_state = RepairState::new(&reader, parts.high_watermark);
        let mirror = PublishedMirrorState::new(parts.settings.mirror.state);
        Self {
            topic_partition: parts.topic_partition,
            naming: ArcSwap::from_pointee(parts.naming),
            log: Mutex::new(Some(parts.log)),
            replica: Mutex::new(parts.replica),
            reader,
            share: parts.directory.shares().of(parts.topic_partition.topic),
            space_stop: ArcSwapOption::empty(),
            is_ordered_copy: AtomicBool::new(false),
            slack_bytes: AtomicU64::new(u64::MAX),
            directory: parts.directory,
            settings: ArcSwap::from_pointee(parts.settings),
            waiters: Waiters::default(),
            resumed_sequences: Mutex::default(),
            gap_grace: Mutex::default(),
            repair_state,
            erasure: ErasureState::default(),
            high_watermark: AtomicI64::new(high_watermark.get()),
            unclean_epoch: AtomicI32::new(LeaderEpoch::UNCHECKED.get()),
            held_bytes: AtomicU64::new(0),
            role: PublishedRole::new(),
            mirror,
            head: PublishedHead::new(),
            ticks: TicksLeft::default(),
            isr_requests: parts.isr_requests,
            follower_events: parts.follower_events,
            dirty: Announced::new(),
            deleted: AtomicBool::new(false),
            offline: OnceLock::new(),
        }
    }

    /// The current name of its topic, for messages.
    pub fn topic(&self) -> TopicName {
        self.naming.load().topic.clone()
    }

    /// The name by which clients know its topic. They may use a restored topic before the replica
    /// is renamed.
    pub fn public_name(&self) -> TopicName {
        self.naming.load().public_name.clone()
    }

    /// Whether its topic has this name.
    pub fn is_of(&self, topic: &str) -> bool {
        self.naming.load().topic.as_str() == topic
    }

    /// The series of the former name end, unless another replica has that name.
    pub fn rename(&self, naming: Naming) {
        self.naming.store(Arc::new(naming));
    }

    pub const fn topic_partition(&self) -> TopicPartition {
        self.topic_partition
    }

    pub fn dir(&self) -> &Arc<LogDir> {
        self.directory.dir()
    }

    /// See [`Directory::is_new_fault`]. Work on a replica that was deleted or moved meanwhile may
    /// fail without a fault.
    pub fn is_new_fault(&self, work: &str, error: &dyn fmt::Display) -> bool {
        !self.is_deleted() && self.directory.is_new_fault(work, error)
    }

    pub const fn directory(&self) -> &Arc<Directory> {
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

    pub fn settings(&self) -> Arc<PartitionSettings> {
        self.settings.load_full()
    }

    pub fn durability(&self) -> ReplicaDurability {
        self.settings.load().durability
    }

    /// Applies new settings of the topic.
    pub fn alter(self: &Arc<Self>, settings: PartitionSettings) -> Result<(), PartitionError> {
        let mut log = self.lock_log()?;
        self.open(&mut log)?.set_options(settings.log.clone());
        let durability = settings.durability;
        self.settings.store(Arc::new(settings));
        self.step(&Input::DurabilityChanged(durability), |_| {})?;
        if self.is_compacted() {
            // The followers may not know yet which tombstones they must keep.
            self.waiters.wake_replicas();
        }
        if durability == ReplicaDurability::Synced
            && self.reader.synced_end() < self.reader.log_end()
        {
            // A replica that loses power from now on counts as one that has all committed records.
            self.directory.flusher().dirty(self);
        }
        Ok(())
    }

    /// Commits only synced records from now on, before the other settings [change](Self::alter).
    /// Does not wait for a disk.
    pub fn require_syncs(&self) -> Result<(), PartitionError> {
        self.step(&Input::DurabilityChanged(ReplicaDurability::Synced), |_| {})
    }

    /// `None` without tiering, and until the first leader has created the head.
    pub fn head(&self) -> Option<Head> {
        self.head.get()
    }

    /// Sets the head of an image. Call it before [`lead`](Self::lead) gets the epoch of the same
    /// image.
    pub fn set_head(&self, head: Option<Head>) {
        let has_new_start = self.head.set(head);
        if has_new_start {
            self.waiters.wake_readers();
        }
    }

    /// Sets the pending markers of the head. Call it with [`set_head`](Self::set_head) before
    /// [`lead`](Self::lead).
    pub fn set_pending_markers(&self, markers: &[PendingMarker]) {
        self.head.set_pending_markers(markers);
    }

    /// The first offset that clients can read. The records below the
    /// [local start](thalweg_storage::LogReader::local_start) are only in the store.
    pub fn log_start(&self) -> Offset {
        self.head.log_start().unwrap_or_else(|| self.reader.local_start())
    }

    /// Consumers with `read_committed` read below it. It is between the log start and the high
    /// watermark.
    pub fn last_stable_offset(&self) -> Offset {
        self.reader.last_stable_offset(self.high_watermark())
    }

    /// Consumers read below it.
    pub fn high_watermark(&self) -> Offset {
        Offset::new(self.high_watermark.load(Ordering::Acquire))
    }

    /// The records below it are synced, committed and decided, so no object that has them is ever
    /// contradicted.
    pub fn uploadable_end(&self) -> Offset {
        let mut committed_end = self.high_watermark();
        let mut decided_end = self.reader.last_stable_offset(committed_end);
        if planted(Defect::UploadUncommitted) {
            committed_end = self.reader.log_end();
            decided_end = self.reader.log_end();
        }
        if planted(Defect::UploadUndecided) {
            decided_end = committed_end;
        }
        decided_end.min(committed_end).min(self.reader.synced_end())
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
            may_have_markers: self.reader.may_have_markers(),
        }
    }

    /// Updates the metrics; returns the size of the log.
    pub fn show(&self) -> u64 {
        let Description {
            log_start,
            last_stable_offset,
            high_watermark,
            log_end,
            bytes: log_bytes,
            ..
        } = self.describe();
        if let Some(figures) = &self.naming.load().figures {
            figures.show(&PartitionFigures {
                log_start,
                last_stable_offset,
                high_watermark,
                log_end,
                log_bytes,
            });
        }
        log_bytes
    }
}

/// The lock of the log.
impl Partition {
    fn lock_log(&self) -> Result<LockedLog<'_>, PartitionError> {
        let operation = self.directory.begin_change();
        // The holder may wait for the descriptors of connections, which close only while their
        // tasks run.
        let is_waiting = self.dir().fs().waiter().is_some_and(Waiter::is_waiting);
        let log = if is_waiting { block_here(|| self.log.lock()) } else { self.log.lock() };
        LockedLog::new(self, log.map_err(|_| self.poisoned())?, operation)
    }

    /// Locks the log for a new role. If its disk hangs, fails instead of waiting, so that the
    /// replicas on other disks get their roles. Until the next attempt the replica does not lead,
    /// and its waiting requests fail.
    fn lock_log_for_role(&self) -> Result<LockedLog<'_>, PartitionError> {
        let locked = self.lock_log_unless_hanging();
        if matches!(locked, Err(PartitionError::DiskHangs { .. })) {
            self.role.stop_leading();
            self.waiters.fail();
        }
        locked
    }

    /// Like [`lock_log`](Self::lock_log), but fails instead of waiting for a disk that hangs.
    fn lock_log_unless_hanging(&self) -> Result<LockedLog<'_>, PartitionError> {
        let operation = self.directory.begin_change();
        loop {
            match self.log.try_lock() {
                Ok(log) => return LockedLog::new(self, log, operation),
                Err(TryLockError::Poisoned(_)) => return Err(self.poisoned()),
                Err(TryLockError::WouldBlock) if self.directory.hangs() => {
                    return Err(PartitionError::DiskHangs { name: self.to_string() });
                }
                // The mutex has no lock with a deadline.
                Err(TryLockError::WouldBlock) => std::thread::park_timeout(LOCK_RETRY),
            }
        }
    }

    /// Calls `with` with the locked log; returns false if the log is closed or poisoned.
    pub(crate) fn with_log(&self, with: &mut dyn FnMut(&mut Log)) -> bool {
        self.lock_log().is_ok_and(|mut log| log.as_mut().map(with).is_some())
    }

    /// The locked log, unless it is closed.
    fn open<'a>(&self, log: &'a mut Option<Log>) -> Result<&'a mut Log, PartitionError> {
        log.as_mut().ok_or_else(|| PartitionError::Offline {
            name: self.to_string(),
            reason: "its log is closed".to_owned(),
        })
    }

    fn log_failed(&self, error: LogError) -> PartitionError {
        PartitionError::Log { name: self.to_string(), error }
    }

    /// The state of the log. Without the `log` lock only its synced end is reliable.
    fn log_state(&self) -> LogState {
        // Read the synced end first, so that it is never above the log end.
        let synced_end = self.reader.synced_end();
        let ends = ReplicaEnds { log_end: self.reader.log_end(), synced_end };
        let last_epoch = self.reader.latest_epoch().unwrap_or(LeaderEpoch::UNCHECKED);
        LogState { log_start: self.reader.local_start(), ends, last_epoch }
    }
}

/// The steps of the pure replica, and their effects.
impl Partition {
    /// Applies an input to the replica, publishes its high watermark, and calls `then` before the
    /// lock is released.
    fn step(&self, input: &Input<'_>, then: impl FnOnce(&Replica)) -> Result<(), PartitionError> {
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
            let now = self.directory.ticks.insert(self.topic_partition());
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
    pub(crate) fn carry_out(&self, effects: Vec<ReplicaEffect>) {
        for effect in effects {
            match effect {
                ReplicaEffect::AdvanceHighWatermark { to } => {
                    if planted(Defect::AckByOldHighWatermark) {
                        let answered = self.waiters.committed(&AtomicI64::new(to.get()));
                        self.count_acknowledged(answered);
                        self.waiters.wake_readers();
                        continue;
                    }
                    // Readers first, so that a fetch that follows the acknowledgement finds the
                    // notification.
                    self.waiters.wake_readers();
                    let answered = self.waiters.committed(&self.high_watermark);
                    self.count_acknowledged(answered);
                    if self.has_redirected() {
                        self.waiters.wake_replicas();
                    }
                }
                ReplicaEffect::LogStartsChanged => self.waiters.wake_readers(),
                ReplicaEffect::RefuseWaiters => self.waiters.not_enough_replicas(),
                ReplicaEffect::FailWaiters => {
                    if planted(Defect::AckOnResigning) {
                        self.waiters.committed(&AtomicI64::new(i64::MAX));
                        continue;
                    }
                    self.waiters.fail();
                }
                ReplicaEffect::ProposeIsr(proposal) => {
                    self.isr_requests.propose(self.topic_partition(), proposal);
                }
                ReplicaEffect::ReportSynced { epoch, synced_end } => {
                    self.follower_events.synced(self.topic_partition(), epoch, synced_end);
                }
            }
        }
    }

    fn count_acknowledged(&self, batches: u64) {
        if batches > 0 {
            self.naming.load().traffic.acknowledged_batches.increment(batches);
        }
    }

    /// Reports the end of a sync to the replica. Only a planted defect relies on `ended`.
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

    /// Applies the passage of time. Returns when the next tick is due, if that is soon.
    pub fn tick(&self, now: Monotonic) -> Option<Monotonic> {
        self.reader.expire_recent_batches();
        let mut hold_ends = None;
        let stepped = self.step(&Input::Tick { now }, |replica| {
            hold_ends = replica.leader().and_then(Leader::hold_ends);
        });
        stepped.ok().and(hold_ends)
    }

    /// Ticks a replica that was taken from the list, and lists it again unless it is idle now.
    pub(crate) fn tick_listed(&self, now: Monotonic) -> Option<Monotonic> {
        let due = self.tick(now);
        let replica = self.replica.lock().ok()?;
        if self.ticks.count_down(&replica) {
            self.directory.ticks.insert(self.topic_partition());
        }
        due
    }
}

/// The checks of the role, with which operations begin.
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

    /// Rejects results of another epoch, and everything once the replica has halted. The caller
    /// holds the `log` lock, under which the role changes.
    fn check_follows(&self, epoch: LeaderEpoch) -> Result<(), PartitionError> {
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

    /// An error that names the leader and its epoch, so that the client can go there at once.
    fn not_leader(&self) -> PartitionError {
        let replica = self.replica.lock().unwrap_or_else(PoisonError::into_inner);
        let following = replica.follower().map(|follower| *follower.following());
        PartitionError::NotLeader {
            name: self.to_string(),
            leader: following.map_or(BrokerId::NONE, |it| it.leader),
            epoch: following.map_or(LeaderEpoch::UNCHECKED, |it| it.epoch),
        }
    }

    fn wrong_epoch(&self, found: LeaderEpoch, current: LeaderEpoch) -> PartitionError {
        let name = self.to_string();
        if found < current {
            PartitionError::FencedEpoch { name, found, current }
        } else {
            PartitionError::UnknownEpoch { name, found, current }
        }
    }
}

/// The ways out of service.
impl Partition {
    /// Closes the log for good: later appends and reads fail.
    pub fn close(&self) -> Result<(), PartitionError> {
        self.resign();
        self.directory.flusher().forget(self.topic_partition);
        let closed = self.lock_log()?.take().map(Log::close).transpose();
        closed.map_err(|error| self.log_failed(error))?;
        Ok(())
    }

    /// Takes a deleted partition out of use before its folder is removed: removes it from the
    /// checkpoints, and counts the bytes that readers still hold.
    pub fn delete(&self) -> Result<(), PartitionError> {
        // Set this before its rows are removed, so that a concurrent write of the checkpoint does
        // not restore them.
        self.deleted.store(true, Ordering::Release);
        let closed = self.close();
        self.reader.discard();
        self.dir().faulty_logs().remove(self.topic_partition);
        closed
    }

    /// Ends this replica as if it were deleted, and returns its synced log for a move to another
    /// disk. The producers that wait only for this sync get their acknowledgements first. After an
    /// error the replica still has its log, and needs a role again. Blocks on the disk.
    pub fn give_up_log(&self) -> Result<Log, PartitionError> {
        let unusable = |reason: String| PartitionError::Offline { name: self.to_string(), reason };
        let sync = || self.reader.sync().map_err(|error| unusable(error.to_string()));
        // Most of the work first, so that requests do not wait for the lock meanwhile.
        self.role.stop_leading();
        sync()?;
        let mut guard = self.lock_log()?;
        let synced_end = sync()?;
        if self.reader.recovery_point() < self.reader.log_end() {
            return Err(unusable("its log could not be synced to its end".to_owned()));
        }
        self.synced(synced_end);
        self.step(&Input::Resign, |_| {})?;
        let log = guard.take().ok_or_else(|| unusable("its log is closed".to_owned()))?;
        self.deleted.store(true, Ordering::Release);
        drop(guard);
        self.directory.flusher().forget(self.topic_partition);
        self.waiters.fail();
        Ok(log)
    }

    /// Whether it was deleted, or has [given up its log](Self::give_up_log).
    pub fn is_deleted(&self) -> bool {
        self.deleted.load(Ordering::Acquire)
    }

    /// The error after a panic that may have left the log inconsistent. The log is not used again.
    pub(crate) fn poisoned(&self) -> PartitionError {
        self.go_offline("an earlier fault left its state unknown; restart the broker".to_owned())
    }

    /// Takes the replica offline after a violation in its log or its state. Call it without the
    /// `replica` lock.
    fn violated(&self, violation: Violation) -> PartitionError {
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
        self.dir().faulty_logs().insert(self.topic_partition);
        self.role.stop_leading();
        self.waiters.fail();
        PartitionError::Offline { name: self.to_string(), reason: reason.clone() }
    }

    /// Why a bug has taken this replica out of service, if one has. The replica then neither leads
    /// nor follows.
    pub fn offline_reason(&self) -> Option<&str> {
        self.offline.get().map(String::as_str)
    }

    fn check_online(&self) -> Result<(), PartitionError> {
        let Some(reason) = self.offline_reason() else { return Ok(()) };
        Err(PartitionError::Offline { name: self.to_string(), reason: reason.to_owned() })
    }
}

impl SyncTarget for Partition {
    fn topic_partition(&self) -> TopicPartition {
        self.topic_partition
    }

    fn is_awaited(&self) -> bool {
        self.durability() == ReplicaDurability::Synced
    }

    fn urgency(&self) -> Urgency {
        let settings = self.settings.load();
        if settings.durability == ReplicaDurability::Synced || self.role.joins_after_sync() {
            Urgency::Now
        } else {
            Urgency::Within(settings.sync_within)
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
