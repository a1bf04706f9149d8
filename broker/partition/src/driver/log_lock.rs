//! The mutex of a partition's log. The directory counts the threads that hold it or wait for it, so
//! that a disk that blocks one of them is noticed.

use std::ops::{Deref, DerefMut};
use std::sync::{MutexGuard, TryLockError};
use std::time::Duration;

use thalweg_base::{Operation, block_here};
use thalweg_storage::Log;
use thalweg_storage::fs::Waiter;

use super::partition::Partition;
use crate::error::PartitionError;

/// The pause between two attempts to lock the log for a new role.
const LOCK_RETRY: Duration = Duration::from_micros(100);

/// The locked log; `None` once it is closed. Checks the invariants of a changed log before it is
/// unlocked, and syncs the log if too many files are unsynced.
#[derive(Debug)]
pub(crate) struct LockedLog<'a> {
    log: MutexGuard<'a, Option<Log>>,
    partition: &'a Partition,
    /// Whether the log may have changed since the last check.
    is_changed: bool,
    _operation: Operation<'a>,
}

impl<'a> LockedLog<'a> {
    fn new(
        partition: &'a Partition,
        log: MutexGuard<'a, Option<Log>>,
        operation: Operation<'a>,
    ) -> Result<Self, PartitionError> {
        partition.check_online()?;
        Ok(Self { log, partition, is_changed: false, _operation: operation })
    }

    /// Takes the partition offline if the log violates an invariant. Appends call this before their
    /// records count.
    pub(crate) fn check(&mut self) -> Result<(), PartitionError> {
        let is_changed = std::mem::take(&mut self.is_changed);
        let Some(log) = self.log.as_mut().filter(|_| is_changed) else { return Ok(()) };
        log.check_invariants().map_err(|violation| self.partition.violated(violation))
    }
}

impl Drop for LockedLog<'_> {
    fn drop(&mut self) {
        // A panic poisons the lock, which takes the partition offline, too.
        if std::thread::panicking() || self.check().is_err() {
            return;
        }
        let reader = self.partition.reader();
        reader.note_change();
        if reader.exceeds_open_files() && self.log.is_some() {
            // A failure takes the directory offline, and the flusher reports it to the waiting
            // requests.
            drop(block_here(|| reader.sync()));
        }
    }
}

impl Partition {
    pub(crate) fn lock_log(&self) -> Result<LockedLog<'_>, PartitionError> {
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
    pub(crate) fn lock_log_for_role(&self) -> Result<LockedLog<'_>, PartitionError> {
        let locked = self.lock_log_unless_hanging();
        if matches!(locked, Err(PartitionError::DiskHangs { .. })) {
            self.role.stop_leading();
            self.waiters.fail();
        }
        locked
    }

    /// Like [`lock_log`](Self::lock_log), but fails instead of waiting for a disk that hangs.
    pub(crate) fn lock_log_unless_hanging(&self) -> Result<LockedLog<'_>, PartitionError> {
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
}

impl Deref for LockedLog<'_> {
    type Target = Option<Log>;

    fn deref(&self) -> &Self::Target {
        &self.log
    }
}

impl DerefMut for LockedLog<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.is_changed = true;
        &mut self.log
    }
}
