//! Tracks the free space of a log directory between two checks, and describes a shortage for errors
//! and health reports.
//!
//! Space belongs to a file system, which this code calls a *disk*. The directories on one disk
//! count their free bytes together.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use thalweg_protocol::DirectoryId;
use thalweg_safeguards::MutexExt;
use thalweg_units::readable_size;

use super::priority::WritePriority;
use crate::fs::{BLOCK_BYTES, Resource, Space};

/// Counts the space that logs take, so that a write need not ask the file system.
pub(super) struct FreeSpace {
    /// The directory becomes read-only when less is free.
    free_bytes_min: u64,
    own: Arc<DiskCount>,
    /// The count of an earlier directory on the same disk, which replaces `own`.
    shared: OnceLock<Arc<DiskCount>>,
    /// The result of the last check of the free space.
    last_space: Mutex<Option<Space>>,
    /// The most bytes that a log could not allocate since writes stopped.
    refused_bytes: AtomicU64,
}

struct DiskCount {
    /// The first directory on the disk.
    id: DirectoryId,
    /// The free bytes at the last check, less the bytes that logs have taken since.
    free_bytes: AtomicU64,
    /// The free bytes at the last check.
    checked_bytes: AtomicU64,
}

impl FreeSpace {
    pub(super) fn new(id: DirectoryId, free_bytes_min: u64) -> Self {
        let own = DiskCount { id, free_bytes: AtomicU64::new(0), checked_bytes: AtomicU64::new(0) };
        Self {
            free_bytes_min,
            own: Arc::new(own),
            shared: OnceLock::new(),
            last_space: Mutex::default(),
            refused_bytes: AtomicU64::new(0),
        }
    }

    pub(super) fn share_with(&self, earlier: &Self) {
        self.shared.get_or_init(|| Arc::clone(earlier.disk()));
    }

    pub(super) fn disk_id(&self) -> DirectoryId {
        self.disk().id
    }

    fn disk(&self) -> &Arc<DiskCount> {
        self.shared.get().unwrap_or(&self.own)
    }

    pub(super) fn last_check(&self) -> Option<Space> {
        *self.last_space.locked()
    }

    pub(super) fn set_last_check(&self, space: Option<Space>) {
        *self.last_space.locked() = space;
    }

    pub(super) fn set_free(&self, free: u64) {
        self.disk().checked_bytes.store(free, Ordering::Relaxed);
        // Without a minimum, the file system itself reports a full disk.
        let free = if self.free_bytes_min == 0 { u64::MAX } else { free };
        self.disk().free_bytes.store(free, Ordering::Relaxed);
    }

    /// The bytes above the minimum.
    pub(super) fn bytes_left(&self) -> u64 {
        self.disk().free_bytes.load(Ordering::Relaxed).saturating_sub(self.free_bytes_min)
    }

    /// Like [`bytes_left`](Self::bytes_left), but also limited without a minimum.
    pub(super) fn bytes_left_on_disk(&self) -> u64 {
        if self.free_bytes_min > 0 {
            return self.bytes_left();
        }
        let taken = u64::MAX - self.bytes_left();
        self.disk().checked_bytes.load(Ordering::Relaxed).saturating_sub(taken)
    }

    /// Takes nothing and returns false if fewer than `bytes` are left for this priority.
    pub(super) fn take(&self, bytes: u64, priority: WritePriority) -> bool {
        let floor = priority.floor(self.free_bytes_min);
        let take = |free: u64| (free.saturating_sub(floor) >= bytes).then(|| free - bytes);
        self.disk().free_bytes.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok()
    }

    pub(super) fn note_refusal(&self, bytes: u64) {
        self.refused_bytes.fetch_max(bytes, Ordering::Relaxed);
    }

    pub(super) fn forget_refusals(&self) {
        self.refused_bytes.store(0, Ordering::Relaxed);
    }

    /// Writes resume above this number of free bytes. It is 10 % above the minimum, and leaves
    /// space for the refused write, so that the state does not flap.
    pub(super) fn resume_bytes(&self) -> u64 {
        let floor = self.free_bytes_min;
        floor.saturating_add(self.refused_bytes.load(Ordering::Relaxed).max(floor / 10))
    }
}

/// Why a log directory accepts no ordinary writes, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpaceShortage {
    /// The free space at the last check.
    pub free: u64,
    /// The setting `storage.free_bytes_min`.
    pub free_min: u64,
    /// Writes resume when more than this is free.
    pub resume: u64,
    /// No file can be created, however many bytes are free.
    pub lacks_inodes: bool,
}

impl SpaceShortage {
    /// Whether writes with this priority go on. Without a minimum, no space is set aside for them.
    pub fn admits(&self, priority: WritePriority) -> bool {
        let floor = priority.floor(self.free_min);
        floor < self.free_min && self.free.saturating_sub(floor) >= BLOCK_BYTES as u64
    }
}

impl fmt::Display for SpaceShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [free, free_min, resume] = [self.free, self.free_min, self.resume].map(readable_size);
        if self.lacks_inodes {
            return write!(f, "{free} free, but {}", Resource::Inodes);
        }
        if self.free > self.resume {
            return write!(
                f,
                "{free} free, but the file system has refused a write; check its quotas and its \
                 inodes (`df -i`)"
            );
        }
        write!(
            f,
            "only {free} free, and writes resume above {resume} \
             (storage.free_bytes_min is {free_min}); delete records or other files, or lower \
             the setting"
        )
    }
}
