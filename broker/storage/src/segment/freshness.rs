//! Which bytes of a segment may be sent without verifying their checksums.
//!
//! ```text
//!     |batch|batch|batch|batch|batch|
//!                       ^ fresh from  ^ visible
//! ```
//!
//! Bytes are *fresh* if this process wrote them, after it had verified them, and the page cache has
//! held them since. The page cache does not tell where a page came from: after one miss, the kernel
//! reads ahead, and later reads find pages from the disk. So one miss ends the freshness of all
//! bytes written so far. Freshness also expires, because other programs load pages too, and some
//! file systems never report a miss.
//!
//! `verified.rs` applies the same rule to older bytes that a fetch has verified.

use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug)]
pub(super) struct Freshness {
    fresh_from: AtomicU64,
    /// The visible length at the last expiry. Bytes below it expire next.
    expires_next: AtomicU64,
}

impl Freshness {
    /// For a file with `bytes` that this process did not append.
    pub(super) const fn after(bytes: u64) -> Self {
        Self { fresh_from: AtomicU64::new(bytes), expires_next: AtomicU64::new(0) }
    }

    /// Like [`after`](Self::after), once recovery has found the valid length.
    pub(super) fn recovered(&self, bytes: u64) {
        self.fresh_from.store(bytes, Ordering::Release);
    }

    /// Whether all bytes from `position` on are fresh.
    pub(super) fn covers(&self, position: u64) -> bool {
        position >= self.fresh_from.load(Ordering::Acquire)
    }

    pub(super) fn end_below(&self, position: u64) {
        self.fresh_from.fetch_max(position, Ordering::AcqRel);
    }

    /// Ends the freshness of the bytes that were visible at the previous call.
    pub(super) fn expire(&self, visible: u64) {
        self.end_below(self.expires_next.swap(visible, Ordering::AcqRel));
    }
}
