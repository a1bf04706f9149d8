//! The progress of one assignment of a partition. It alone decides which offset may be committed.
//!
//! ```text
//!     40 41 | 42 43 44 | 45 | 46
//!           ^ finished: the first record of `Unfinished`, or else `done`
//!                      ^ done: the application has made its next call
//!                           ^ position: the next record to return
//! ```
//!
//! Invariants: no commit covers an unfinished record; no commit lies below the committed offset,
//! unless the position was moved back. A record that is done at the next call takes no lock.

use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use thalweg_protocol::{LeaderEpoch, Offset};

use super::unfinished::{Unfinished, WorkId};

/// One partition's progress from its assignment to its revocation.
///
/// The handle writes `position` and `done`. It adds a record to `unfinished` before `done` passes
/// the record, and others read `done` under that lock. So relaxed ordering suffices.
#[derive(Debug)]
pub(crate) struct ConsumerProgress {
    /// The offset at which reading began.
    begin: Offset,
    position: AtomicI64,
    /// Each record below is finished, or is in `unfinished`.
    done: AtomicI64,
    /// The leader epoch of the last of these records, or a later one.
    epoch: AtomicI32,
    /// The last committed offset, or -1.
    committed: AtomicI64,
    /// The position was moved back, and no commit has followed it yet.
    is_rewound: AtomicBool,
    /// The partition was revoked: no more records of it may be returned.
    over: AtomicBool,
    /// Other members may read the partition.
    released: AtomicBool,
    unfinished: Mutex<Unfinished>,
}

impl ConsumerProgress {
    pub(crate) fn new(begin: Offset) -> Self {
        Self {
            begin,
            position: AtomicI64::new(begin.get()),
            done: AtomicI64::new(begin.get()),
            epoch: AtomicI32::new(LeaderEpoch::UNCHECKED.get()),
            committed: AtomicI64::new(Offset::NONE.get()),
            is_rewound: AtomicBool::new(false),
            over: AtomicBool::new(false),
            released: AtomicBool::new(false),
            unfinished: Mutex::default(),
        }
    }

    pub(super) fn unfinished(&self) -> MutexGuard<'_, Unfinished> {
        // Every change leaves the records consistent, so a panic elsewhere does no harm.
        self.unfinished.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn position(&self) -> Offset {
        Offset::new(self.position.load(Ordering::Relaxed))
    }

    pub(crate) fn set_position(&self, next: Offset) {
        self.position.store(next.get(), Ordering::Relaxed);
    }

    /// Continues at another offset, lower or higher.
    pub(crate) fn restart(&self, at: Offset) {
        let mut unfinished = self.unfinished();
        unfinished.forget_from(at);
        if at < self.position().max(self.committed()) {
            self.is_rewound.store(true, Ordering::Relaxed);
        }
        self.set_position(at);
        self.set_done(at);
    }

    /// Marks all records below `next` as done, except for the unfinished ones.
    pub(crate) fn set_done(&self, next: Offset) {
        self.done.store(next.get(), Ordering::Relaxed);
    }

    /// Sets the leader epoch of the records that are being returned.
    pub(crate) fn set_epoch(&self, epoch: LeaderEpoch) {
        self.epoch.store(epoch.get(), Ordering::Relaxed);
    }

    pub(crate) fn done(&self) -> Offset {
        Offset::new(self.done.load(Ordering::Relaxed))
    }

    /// The leader epoch to commit with `offset`. It is not known for an offset that is held back.
    pub(crate) fn epoch_at(&self, offset: Offset) -> LeaderEpoch {
        if offset < self.done() {
            return LeaderEpoch::UNCHECKED;
        }
        LeaderEpoch::new(self.epoch.load(Ordering::Relaxed))
    }

    /// Registers work on a record. `None` if the record belongs to an earlier assignment, or is
    /// committed.
    pub(super) fn begin_work(&self, offset: Offset) -> Option<WorkId> {
        let mut unfinished = self.unfinished();
        if self.moves_back(offset) {
            // No work can mark the committed records of a stream, so they must not hold commits.
            unfinished.mark_below(self.committed());
            return None;
        }
        (offset < self.position()).then(|| unfinished.begin(offset))
    }

    /// The offset for an automatic commit.
    pub(crate) fn finished(&self) -> Offset {
        let unfinished = self.unfinished();
        let done = unfinished.limit(self.done());
        unfinished.finished_work().map_or(done, |worked| worked.max(done))
    }

    /// The offset to commit for finished work; `None` if that is committed.
    pub(crate) fn uncommitted_work(&self) -> Option<Offset> {
        let finished = self.unfinished().finished_work();
        finished.filter(|offset| *offset != self.stable() && !self.moves_back(*offset))
    }

    /// The offset to commit if the application says that all records below `end` are done. Its word
    /// does not finish registered work.
    pub(crate) fn declare_done(&self, end: Offset) -> Offset {
        let mut unfinished = self.unfinished();
        unfinished.mark_below(end);
        unfinished.limit_by_work(end)
    }

    /// Whether a commit of `offset` would move the group back without a seek.
    pub(crate) fn moves_back(&self, offset: Offset) -> bool {
        offset < self.committed() && !self.is_rewound.load(Ordering::Relaxed)
    }

    pub(crate) fn committed(&self) -> Offset {
        Offset::new(self.committed.load(Ordering::Relaxed))
    }

    /// The offset to which an aborted transaction returns.
    pub(crate) fn stable(&self) -> Offset {
        Some(self.committed()).filter(|offset| *offset != Offset::NONE).unwrap_or(self.begin)
    }

    pub(crate) fn commit(&self, offset: Offset) {
        let _excludes_restart = self.unfinished();
        self.committed.store(offset.get(), Ordering::Relaxed);
        // A higher offset was sent before the position moved back.
        if offset <= self.position() {
            self.is_rewound.store(false, Ordering::Relaxed);
        }
    }

    /// Whether a revocation has to wait: for open work, and with manual commits also for the commit
    /// of finished work.
    pub(crate) fn delays_release(&self, commits_manually: bool) -> bool {
        let has_open_work = self.unfinished().open_count() > 0;
        !self.is_released()
            && (has_open_work || commits_manually && self.uncommitted_work().is_some())
    }

    /// Revokes the partition: no more records of it are returned.
    pub(crate) fn end(&self) {
        self.over.store(true, Ordering::Release);
    }

    pub(crate) fn is_over(&self) -> bool {
        self.over.load(Ordering::Acquire)
    }

    /// Notes that other members may read the partition: work that is still open no longer counts.
    pub(crate) fn release(&self) {
        self.released.store(true, Ordering::Release);
    }

    pub(crate) fn is_released(&self) -> bool {
        self.released.load(Ordering::Acquire)
    }
}
