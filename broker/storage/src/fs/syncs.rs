//! How a step makes its writes durable: each at once, or together with those of many other logs.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use super::aligned::BLOCK_BYTES;
use super::file_system::{FileSystem, Space, WholeSync};

/// Fewer logs are synced one by one.
const SHARING_LOGS_MIN: usize = 64;

/// A shared sync also waits for unrelated data. A disk writes about this much in the time that the
/// syncs of one log take.
const DIRTY_BYTES_PER_LOG_MAX: u64 = 512 * 1024;

/// Logs that take their steps together would all stay unfinished if the disk filled up. So each
/// needs this many free inodes, and a block for each inode.
const FREE_INODES_PER_LOG_MIN: u64 = 8;

/// Invariant: nothing may rely on a deferred sync before [`complete`](Self::complete) has
/// succeeded.
pub(crate) struct Syncs {
    whole: Option<WholeSync>,
    has_deferred: AtomicBool,
}

impl Syncs {
    pub(crate) const fn at_once() -> Self {
        Self { whole: None, has_deferred: AtomicBool::new(false) }
    }

    /// Shares the syncs of logs in `dir` if that is safe and saves time. Each log has one of
    /// `paths`.
    pub(crate) fn of_many(fs: &dyn FileSystem, dir: &Path, paths: &[PathBuf]) -> Self {
        let inodes = paths.len() as u64 * FREE_INODES_PER_LOG_MIN;
        let suffices = |space: Space| {
            space.free >= inodes * BLOCK_BYTES as u64
                && space.free_inodes.is_none_or(|free| free >= inodes)
        };
        if paths.len() < SHARING_LOGS_MIN || !fs.space(dir).is_ok_and(suffices) {
            return Self::at_once();
        }
        let whole = fs.whole_sync(dir, paths, paths.len() as u64 * DIRTY_BYTES_PER_LOG_MAX);
        Self { whole, has_deferred: AtomicBool::new(false) }
    }

    pub(crate) const fn are_shared(&self) -> bool {
        self.whole.is_some()
    }

    pub(crate) fn run_or_defer(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        if !self.are_shared() {
            return sync();
        }
        self.has_deferred.store(true, Ordering::Release);
        Ok(())
    }

    /// Makes up for the deferred syncs. Returns whether there were any.
    pub(crate) fn complete(&self) -> io::Result<bool> {
        match &self.whole {
            Some(sync) if self.has_deferred.swap(false, Ordering::AcqRel) => sync().map(|()| true),
            _ => Ok(false),
        }
    }
}
