//! The sizes in which the simulated disk writes and allocates.

/// The smallest unit that a disk writes atomically.
pub(super) const SECTOR_BYTES: usize = 512;

/// The unit of the page cache and of blocks.
pub(super) const PAGE_BYTES: usize = 4096;
