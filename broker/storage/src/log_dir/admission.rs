//! Admission of writes to a log directory, depending on its state, its free space and its clean
//! mark.
//!
//! The *clean mark* is a file that a clean stop leaves, and that must be removed before the first
//! change. The *gate* (`state.rs`) has one flag for each blocker of a write: `MARKED`, `FULL` and
//! `OFFLINE`. The *reserve* (`reserve.rs`) is a file whose blocks are released for checkpoints and
//! deletions on a full disk. A write with a *priority* (`priority.rs`) may pass the flag `FULL`.

use std::io;

use thalweg_safeguards::defects::{self, Defect};

use super::error::DirRefusal;
use super::last_stop::distrust_page_cache;
use super::open::LogDir;
use super::priority::WritePriority;
use super::space::SpaceShortage;
use super::state::{DirState, FULL, MARKED, OFFLINE};
use crate::fs::{Resource, Space, is_full};

/// Writes resume with this many free inodes: a segment, its two indexes and a checkpoint.
const FREE_INODES_MIN: u64 = 4;

/// One step of preallocation takes at most one part in this many of the space that is left.
const PREALLOCATED_PARTS: u64 = 16;

/// Steps of up to this size are never reduced.
const PREALLOCATED_BYTES_MIN: u64 = 64 * 1024;

impl LogDir {
    pub fn state(&self) -> DirState {
        self.gate.state()
    }

    /// Whether the directory has failed. A single atomic load.
    #[inline]
    pub fn is_offline(&self) -> bool {
        self.gate.closed() & OFFLINE != 0
    }

    /// Calls `subscriber` after every change of the state or its figures, in order. It must be
    /// quick and must not change the state of this directory itself.
    pub fn subscribe(&self, subscriber: Box<dyn Fn(&DirState) + Send + Sync>) {
        self.gate.subscribe(subscriber);
    }

    /// Call this before every write to a log. Normally a single atomic load. The first call after a
    /// clean stop durably removes the clean mark.
    #[inline]
    pub fn before_write(&self) -> Result<(), DirRefusal> {
        self.before_write_with(WritePriority::Ordinary)
    }

    /// Like [`before_write`](Self::before_write), for a write that may go on on a full disk.
    #[inline]
    pub(crate) fn before_write_with(&self, priority: WritePriority) -> Result<(), DirRefusal> {
        match self.gate.closed() {
            0 => Ok(()),
            closed if self.admits(priority) => self.pass(closed, OFFLINE),
            closed => self.pass(closed, FULL | OFFLINE),
        }
    }

    /// Whether the directory accepts writes with this priority now.
    pub fn admits(&self, priority: WritePriority) -> bool {
        match self.gate.state() {
            DirState::Online => true,
            DirState::ReadOnly(shortage) => shortage.admits(priority),
            DirState::Offline { .. } => false,
        }
    }

    /// Call this before a log allocates `bytes`. A fast writer could fill the disk between two
    /// regular checks of the free space, so this repeats the check when the space that it found is
    /// used up.
    pub(crate) fn before_growth(
        &self,
        bytes: u64,
        priority: WritePriority,
    ) -> Result<(), DirRefusal> {
        if !self.space.take(bytes, priority) {
            let free = self.check_space();
            if !self.space.take(bytes, priority)
                && let Some(free) = free
            {
                self.space.note_refusal(bytes);
                self.set_full(free);
                // No priority helps a write that does not fit.
                return self.before_write();
            }
        }
        self.before_write_with(priority)
    }

    /// Takes `bytes` of the space that the last check found above the minimum. If that is not
    /// enough, takes nothing and returns false.
    pub(crate) fn take_free_bytes(&self, bytes: u64) -> bool {
        self.space.take(bytes, WritePriority::Ordinary)
    }

    /// The bytes that logs can still take before the directory becomes read-only: those of the last
    /// check, less what logs have taken since. Takes no lock.
    #[inline]
    pub fn bytes_left(&self) -> u64 {
        self.space.bytes_left_on_disk()
    }

    /// The most bytes that a log may reserve ahead of its records. Otherwise a few busy logs would
    /// take the last space of a disk before they have written to it.
    pub(crate) fn preallocation_max(&self) -> u64 {
        (self.bytes_left() / PREALLOCATED_PARTS).max(PREALLOCATED_BYTES_MIN)
    }

    /// Call this before records are deleted or truncated. Like
    /// [`before_write`](Self::before_write), but also succeeds on a full disk.
    pub fn before_delete(&self) -> Result<(), DirRefusal> {
        self.pass(self.gate.closed(), OFFLINE)
    }

    /// Refuses if the directory is offline. Unlike the other checks, this leaves the mark of a
    /// clean stop.
    pub(crate) fn check_online(&self) -> Result<(), DirRefusal> {
        self.refusal_of(OFFLINE).map_or(Ok(()), Err)
    }

    /// Fails if one of the flags in `refused` is set in `closed`. Otherwise removes the clean mark.
    #[cold]
    fn pass(&self, closed: u8, refused: u8) -> Result<(), DirRefusal> {
        if closed & refused != 0
            && let Some(refusal) = self.refusal_of(refused)
        {
            return Err(refusal);
        }
        if defects::planted(Defect::KeepCleanMark) {
            return Ok(());
        }
        if closed & MARKED != 0 {
            self.remove_clean_mark()?;
        }
        Ok(())
    }

    /// Whether the directory accepts no ordinary writes for lack of space.
    pub fn is_full(&self) -> bool {
        self.gate.closed() & (FULL | OFFLINE) == FULL
    }

    /// Why the directory accepts no new records; `None` if it does.
    pub fn refusal(&self) -> Option<DirRefusal> {
        self.refusal_of(FULL | OFFLINE)
    }

    pub(super) fn refusal_of(&self, refused: u8) -> Option<DirRefusal> {
        let dir = self.path.clone();
        match self.gate.state() {
            DirState::Offline { reason } => {
                Some(DirRefusal::Offline { dir, reason: reason.to_string() })
            }
            DirState::ReadOnly(shortage) if refused & FULL != 0 => {
                Some(DirRefusal::StorageFull { dir, shortage })
            }
            _ => None,
        }
    }

    /// Takes the directory offline until the process ends, because a sync, write or read failed.
    /// Anything written since the last sync may be lost, even if a later sync succeeds.
    pub fn fail(&self, reason: &str) {
        if self.gate.change(&DirState::Offline { reason: reason.into() }) {
            self.distrust_page_cache();
        }
    }

    /// Call this when a log cannot be opened: the next start must not rely on the page cache.
    pub(crate) fn distrust_page_cache(&self) {
        distrust_page_cache(&*self.fs, &self.path);
    }

    /// Reports a failed file operation. A full disk makes the directory read-only (returns true),
    /// any other error takes it offline (returns false).
    pub fn failed(&self, what: &str, error: &io::Error) -> bool {
        if is_full(error) {
            self.set_full(self.free_bytes());
            return true;
        }
        self.fail(&format!("{what}: {error}"));
        false
    }

    /// Runs a write that frees space or stores a checkpoint. If it finds the disk full, it runs
    /// once more with the blocks of the reserve.
    pub(crate) fn with_reserve<T, E>(
        &self,
        is_full: impl Fn(&E) -> bool,
        mut write: impl FnMut() -> Result<T, E>,
    ) -> Result<T, E> {
        match write() {
            Err(error) if is_full(&error) => self.reserve.lend(&*self.fs, write),
            written => written,
        }
    }

    /// Runs a step of an operation that has no way back. If the disk is full, the directory becomes
    /// read-only, and the step is repeated until there is space or the broker stops. So the step
    /// must not sync bytes that it does not write again.
    pub(crate) fn waiting_for_space<E>(
        &self,
        is_full: impl Fn(&E) -> bool,
        mut step: impl FnMut() -> Result<(), E>,
    ) -> Result<(), E> {
        let mut result = step();
        if result.as_ref().is_err_and(&is_full)
            && let Some(waiter) = self.fs.waiter()
        {
            self.set_full(self.free_bytes());
            let resource = if self.lacks_inodes() { Resource::Inodes } else { Resource::Space };
            waiter.wait(resource, &self.path, &mut || {
                result = step();
                !result.as_ref().is_err_and(&is_full)
            });
        }
        result
    }

    /// Renames a file in an operation that has no way back. The new name may need a block, which
    /// comes from the reserve or [after a wait](Self::waiting_for_space).
    pub(crate) fn complete_rename(&self, rename: impl Fn() -> io::Result<()>) -> io::Result<()> {
        self.waiting_for_space(is_full, || self.with_reserve(is_full, &rename))
    }

    fn lacks_inodes(&self) -> bool {
        let free = self.fs.space(&self.path).ok().and_then(|space| space.free_inodes);
        free.is_some_and(|free| free < FREE_INODES_MIN)
    }

    /// The bytes that a write [with the reserve](Self::with_reserve) can use now.
    pub(crate) fn usable_bytes(&self) -> u64 {
        self.free_bytes() + self.reserve.held_bytes()
    }

    fn free_bytes(&self) -> u64 {
        self.fs.space(&self.path).map_or(0, |space| space.free)
    }

    pub(super) fn set_full(&self, free: u64) {
        let free_min = self.options.free_bytes_min;
        let resume = self.space.resume_bytes();
        let lacks_inodes = self.lacks_inodes();
        let free = if lacks_inodes { self.free_bytes() } else { free };
        let shortage = SpaceShortage { free, free_min, resume, lacks_inodes };
        self.gate.change(&DirState::ReadOnly(shortage));
    }

    /// The size and free space of the disk at the last [check](Self::check_space); `None` if that
    /// failed. Never waits for the disk.
    pub fn last_space(&self) -> Option<Space> {
        self.space.last_check()
    }

    /// Checks the free space and updates the state. Call this every few seconds. Returns the free
    /// bytes, or `None` if the check failed, which takes the directory offline.
    pub fn check_space(&self) -> Option<u64> {
        let space = self.fs.space(&self.path);
        self.space.set_last_check(space.as_ref().ok().copied());
        let free = match space {
            Ok(space) => space.free,
            Err(error) => {
                self.fail(&format!("cannot determine the free space: {error}"));
                return None;
            }
        };
        self.space.set_free(free);
        match self.gate.state() {
            DirState::Online if free >= self.options.free_bytes_min => {}
            DirState::ReadOnly(_) if free > self.space.resume_bytes() && !self.lacks_inodes() => {
                self.reserve.fill(&*self.fs);
                self.space.forget_refusals();
                self.gate.change(&DirState::Online);
            }
            DirState::Online | DirState::ReadOnly(_) => {
                if free >= 2 * self.options.reserve_bytes {
                    self.reserve.fill(&*self.fs);
                } else if free < self.options.reserve_bytes / 2 {
                    self.reserve.share(&*self.fs);
                }
                self.set_full(free);
            }
            DirState::Offline { .. } => {}
        }
        Some(free)
    }
}
