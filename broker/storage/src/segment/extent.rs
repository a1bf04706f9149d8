//! The written, visible and synced length of a segment's file.
//!
//! ```text
//!     |batch|batch|batch|batch|
//!             ^ synced        ^ visible
//!                             ^ written, or further while a batch is being written
//! ```
//!
//! Owns these three numbers, and the decision how long the file's descriptor must stay open: from
//! before the first write until a sync that covers everything written.
//! Invariants: synced <= visible <= written, as any reader observes them; the descriptor is pinned
//! exactly once while the file is dirty.

use super::primitives::{AtomicU64, Mutex, MutexGuard, Ordering, PoisonError};

/// The lengths of one file, shared by its writer, its readers and the flusher.
#[derive(Debug)]
pub(crate) struct Extent {
    visible: AtomicU64,
    synced: AtomicU64,
    dirty: Mutex<DirtyState>,
}

#[derive(Debug)]
struct DirtyState {
    pinned: bool,
    /// Everything below may have been written.
    written: u64,
}

impl Extent {
    /// An existing file with `bytes` of synced data.
    pub(crate) fn of_synced(bytes: u64) -> Self {
        Self::with(bytes, bytes, DirtyState { pinned: false, written: bytes })
    }

    /// A new file whose descriptor is already pinned. It is dirty until its first sync.
    pub(crate) fn of_new() -> Self {
        Self::with(0, 0, DirtyState { pinned: true, written: 0 })
    }

    fn with(visible: u64, synced: u64, dirty: DirtyState) -> Self {
        Self {
            visible: AtomicU64::new(visible),
            synced: AtomicU64::new(synced),
            dirty: Mutex::new(dirty),
        }
    }

    /// The same file, truncated to `bytes`. The pin moves to the new value, so a sync of the old
    /// one that is still running does not unpin.
    pub(crate) fn sealed(&self, bytes: u64) -> Self {
        let mut dirty = self.dirty();
        let synced = bytes.min(self.synced());
        let sealed = Self::with(bytes, synced, DirtyState { pinned: dirty.pinned, written: bytes });
        dirty.pinned = false;
        sealed
    }

    /// The number of bytes that readers may see.
    pub(crate) fn visible(&self) -> u64 {
        self.visible.load(Ordering::Acquire)
    }

    /// The number of bytes that are on stable storage in the file.
    pub(crate) fn synced(&self) -> u64 {
        self.synced.load(Ordering::Acquire)
    }

    /// Lets readers see everything below `bytes`.
    pub(crate) fn publish(&self, bytes: u64) {
        self.visible.store(bytes, Ordering::Release);
    }

    /// Sets the length that recovery found valid. All of it is on stable storage.
    pub(crate) fn recovered(&self, bytes: u64) {
        self.visible.store(bytes, Ordering::Release);
        self.synced.store(bytes, Ordering::Release);
        self.dirty().written = bytes;
    }

    /// Call this before bytes below `end` are written. Runs `pin` if the file was clean.
    pub(crate) fn mark_dirty(&self, end: u64, pin: impl FnOnce()) {
        let mut dirty = self.dirty();
        dirty.written = dirty.written.max(end);
        if !dirty.pinned {
            dirty.pinned = true;
            pin();
        }
    }

    /// Records that the file was truncated to `bytes`.
    pub(crate) fn truncated(&self, bytes: u64) {
        self.dirty().written = bytes;
    }

    /// Whether a sync is needed.
    pub(crate) fn is_dirty(&self) -> bool {
        self.dirty().pinned
    }

    /// Visible bytes that are not synced yet.
    pub(crate) fn unsynced_bytes(&self) -> u64 {
        self.visible().saturating_sub(self.synced())
    }

    /// Runs `sync`, which must bring everything visible to stable storage. Runs `unpin` if the file
    /// is clean afterwards.
    pub(crate) fn sync<E>(
        &self,
        sync: impl FnOnce() -> Result<(), E>,
        unpin: impl FnOnce(),
    ) -> Result<(), E> {
        // Load this before the sync, which may miss what becomes visible meanwhile.
        let visible = self.visible();
        sync()?;
        self.mark_synced(visible, unpin);
        Ok(())
    }

    /// Records that everything below `bytes` is on stable storage.
    pub(crate) fn mark_synced(&self, bytes: u64, unpin: impl FnOnce()) {
        self.synced.fetch_max(bytes, Ordering::AcqRel);
        let mut dirty = self.dirty();
        if dirty.pinned && dirty.written <= bytes {
            dirty.pinned = false;
            unpin();
        }
    }

    fn dirty(&self) -> MutexGuard<'_, DirtyState> {
        // Two independent fields, so a panic cannot leave them inconsistent.
        self.dirty.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
