//! The role and the head of a replica, as requests read them without the `log` and `replica` locks.
//!
//! Decides nothing: the values are copies from the pure [`Replica`] and from the image.

use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, Ordering};

use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_safeguards::MutexExt;
use thalweg_storage::Head;
use thalweg_storage::object::PendingMarker;

use crate::state::leader::Leader;
use crate::state::replica::Replica;

#[derive(Debug)]
pub(crate) struct PublishedRole {
    /// The epoch in which this broker leads, or -1.
    leading: AtomicI32,
    /// The log end at the start of that epoch; `i64::MIN` if no request should wait for its commit.
    epoch_start: AtomicI64,
    /// Whether other replicas follow this leader.
    has_followers: AtomicBool,
    /// Whether this replica had followers when it last led. A read may outlast the leadership.
    had_followers: AtomicBool,
    /// Whether this replica is outside the ISR. It joins with a synced log, even in a `replicated`
    /// topic.
    is_joining: AtomicBool,
    /// The last epoch in which this replica may have been in the ISR; `i32::MAX` before its first
    /// role. Written under the `log` lock.
    in_sync_epoch: AtomicI32,
    /// Whether this follower had all committed records after its last fetch.
    has_caught_up: AtomicBool,
    /// The last epoch in which this leader has sent a consumer to a follower, or this follower has
    /// served a consumer. Written under the `replica` lock.
    follower_read_epoch: AtomicI32,
}

impl PublishedRole {
    /// Neither leader nor follower.
    pub(crate) fn new() -> Self {
        Self {
            leading: AtomicI32::new(LeaderEpoch::UNCHECKED.get()),
            epoch_start: AtomicI64::new(i64::MIN),
            has_followers: AtomicBool::new(false),
            had_followers: AtomicBool::new(false),
            is_joining: AtomicBool::new(false),
            in_sync_epoch: AtomicI32::new(i32::MAX),
            has_caught_up: AtomicBool::new(false),
            follower_read_epoch: AtomicI32::new(i32::MIN),
        }
    }

    /// Call it under the `replica` lock.
    pub(crate) fn publish(&self, replica: &Replica) {
        let leader = replica.leader();
        // If `min.insync.replicas` is above the number of replicas, nothing will ever be committed,
        // so do not let requests wait.
        let commits = |leader: &&Leader| leader.has_followers() || leader.has_enough_in_sync();
        let start = leader.filter(commits).map_or(i64::MIN, |leader| leader.epoch_start().get());
        self.epoch_start.store(start, Ordering::Release);
        let has_followers = leader.is_some_and(Leader::has_followers);
        self.has_followers.store(has_followers, Ordering::Release);
        if leader.is_some() {
            self.had_followers.store(has_followers, Ordering::Release);
        }
        let epoch = leader.map_or(LeaderEpoch::UNCHECKED, Leader::epoch);
        // Store it last: a request that sees the epoch sees the other values, too.
        self.leading.store(epoch.get(), Ordering::Release);
    }

    /// Refuses the requests for a leader from now on. Needs no lock.
    pub(crate) fn stop_leading(&self) {
        self.leading.store(LeaderEpoch::UNCHECKED.get(), Ordering::Release);
    }

    /// The epoch in which this broker leads, or -1.
    pub(crate) fn leader_epoch(&self) -> LeaderEpoch {
        LeaderEpoch::new(self.leading.load(Ordering::Acquire))
    }

    /// Whether `offset` is at or above the start of the epoch that this replica leads. Always true
    /// on a follower, and on a leader that can never commit.
    pub(crate) fn reaches_epoch_start(&self, offset: Offset) -> bool {
        offset.get() >= self.epoch_start.load(Ordering::Acquire)
    }

    /// Whether this broker leads in `epoch`, and that epoch began below `offset`.
    pub(crate) fn has_led_below(&self, epoch: LeaderEpoch, offset: Offset) -> bool {
        epoch == self.leader_epoch()
            && (0..offset.get()).contains(&self.epoch_start.load(Ordering::Acquire))
    }

    pub(crate) fn has_followers(&self) -> bool {
        self.has_followers.load(Ordering::Acquire)
    }

    pub(crate) fn had_followers(&self) -> bool {
        self.had_followers.load(Ordering::Acquire)
    }

    pub(crate) fn is_joining(&self) -> bool {
        self.is_joining.load(Ordering::Acquire)
    }

    pub(crate) fn set_joining(&self, is_joining: bool) {
        self.is_joining.store(is_joining, Ordering::Release);
    }

    /// Notes that this replica has a role in `epoch`. It may have been in the ISR in any epoch
    /// before its first role. Call it under the `log` lock.
    pub(crate) fn note_epoch(&self, epoch: LeaderEpoch) {
        if !self.is_joining() {
            self.note_in_sync(epoch);
        } else if self.in_sync_epoch.load(Ordering::Acquire) == i32::MAX {
            self.in_sync_epoch.store(epoch.get() - 1, Ordering::Release);
        }
    }

    /// Call it under the `log` lock.
    pub(crate) fn note_in_sync(&self, epoch: LeaderEpoch) {
        self.in_sync_epoch.store(epoch.get(), Ordering::Release);
    }

    /// Whether this replica has been outside the ISR ever since `epoch` began.
    pub(crate) fn is_joining_since(&self, epoch: LeaderEpoch) -> bool {
        self.is_joining() && self.in_sync_epoch.load(Ordering::Acquire) < epoch.get()
    }

    pub(crate) fn set_caught_up(&self, has_caught_up: bool) {
        self.has_caught_up.store(has_caught_up, Ordering::Release);
    }

    /// Whether this follower lacks only a sync to join the ISR.
    pub(crate) fn joins_after_sync(&self) -> bool {
        self.is_joining() && self.has_caught_up.load(Ordering::Acquire)
    }

    /// Call it under the `replica` lock.
    pub(crate) fn note_follower_read(&self, epoch: LeaderEpoch) {
        self.follower_read_epoch.store(epoch.get(), Ordering::Release);
    }

    /// Whether the last reads from a follower were in an earlier epoch.
    pub(crate) fn had_follower_reads_before(&self, epoch: LeaderEpoch) -> bool {
        (0..epoch.get()).contains(&self.follower_read_epoch.load(Ordering::Acquire))
    }

    pub(crate) fn has_follower_reads_in(&self, epoch: LeaderEpoch) -> bool {
        self.follower_read_epoch.load(Ordering::Acquire) == epoch.get()
    }

    /// Whether this replica leads, and has sent a consumer to a follower in its epoch.
    pub(crate) fn has_redirected(&self) -> bool {
        self.follower_read_epoch.load(Ordering::Acquire) == self.leading.load(Ordering::Acquire)
    }
}

/// The head of a tiered partition, which says what the object store has. It comes from the image,
/// on leaders and on followers: a partition never uses the store.
#[derive(Debug)]
pub(crate) struct PublishedHead {
    head: Mutex<Option<Head>>,
    /// Those of the last object of the head.
    pending_markers: Mutex<Vec<PendingMarker>>,
    /// The log start of the head, or -1. Each fetch reads it.
    log_start: AtomicI64,
    /// The end of the records that local retention wants to delete; 0 once their check has begun.
    expired_end: AtomicI64,
    /// The end of the expired records whose objects were verified in the store.
    confirmed_end: AtomicI64,
}

impl PublishedHead {
    pub(crate) fn new() -> Self {
        Self {
            head: Mutex::default(),
            pending_markers: Mutex::default(),
            log_start: AtomicI64::new(Offset::NONE.get()),
            expired_end: AtomicI64::new(0),
            confirmed_end: AtomicI64::new(0),
        }
    }

    pub(crate) fn get(&self) -> Option<Head> {
        *self.head.locked()
    }

    /// Returns whether the log start has changed.
    pub(crate) fn set(&self, head: Option<Head>) -> bool {
        *self.head.locked() = head;
        let log_start = head.map_or(Offset::NONE, |head| head.log_start).get();
        self.log_start.swap(log_start, Ordering::AcqRel) != log_start
    }

    /// `None` without a head. Takes no lock.
    pub(crate) fn log_start(&self) -> Option<Offset> {
        let log_start = Offset::new(self.log_start.load(Ordering::Acquire));
        (log_start != Offset::NONE).then_some(log_start)
    }

    /// Asks for a check of the objects below `end`, and returns how far they are confirmed. A
    /// confirmation beyond `end` is dropped: it would be outdated when those records expire.
    pub(crate) fn request_check(&self, end: Offset) -> Offset {
        let confirmed_end = self.confirmed_end.fetch_min(end.get(), Ordering::AcqRel);
        self.expired_end.store(end.get(), Ordering::Release);
        Offset::new(confirmed_end).min(end)
    }

    pub(crate) fn take_requested_check(&self) -> Range<Offset> {
        let end = self.expired_end.swap(0, Ordering::AcqRel);
        Offset::new(self.confirmed_end.load(Ordering::Acquire))..Offset::new(end)
    }

    pub(crate) fn confirm(&self, end: Offset) {
        self.confirmed_end.store(end.get(), Ordering::Release);
    }

    pub(crate) fn pending_markers(&self) -> Vec<PendingMarker> {
        self.pending_markers.locked().clone()
    }

    pub(crate) fn set_pending_markers(&self, markers: &[PendingMarker]) {
        *self.pending_markers.locked() = markers.to_vec();
    }
}
