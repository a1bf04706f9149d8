//! Which writes go on when a disk has less than its minimum of free space.
//!
//! Consumers must be able to finish before an operator deletes their records. Each priority has a
//! lower limit than the priority before it, so larger writes cannot starve smaller writes.

/// How much of the minimum of free space a write may use, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WritePriority {
    /// New records, and everything else that can wait for space.
    Ordinary,
    /// Records that hold up other work: dead letters, and the copies that a leader needs for a
    /// commit.
    Awaited,
    /// Markers, and the copies that a follower needs to reach a marker.
    Transaction,
    /// The state of groups, queues and transactions.
    Coordinator,
}

impl WritePriority {
    /// The bytes that such a write leaves free.
    pub(super) const fn floor(self, free_bytes_min: u64) -> u64 {
        match self {
            Self::Ordinary => free_bytes_min,
            Self::Awaited => free_bytes_min / 2,
            Self::Transaction => free_bytes_min / 4,
            Self::Coordinator => free_bytes_min / 8,
        }
    }
}
