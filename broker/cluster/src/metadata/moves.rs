//! A move: the change of a partition's replicas from one list of brokers to another, while the
//! partition stays available.

use std::fmt;

use thalweg_protocol::BrokerId;

use super::field::{fields, variants};

fields! {
    /// A move that has not finished. Until then the partition has replicas on the brokers of both
    /// lists.
    pub struct Move {
        /// The brokers before the move.
        pub from: Vec<BrokerId>,
        /// The brokers after the move, the preferred leader first.
        pub to: Vec<BrokerId>,
        pub reason: MoveReason,
    }
}

impl Move {
    /// Whether the move leads back to where it began.
    pub fn is_cancelled(&self) -> bool {
        self.to == self.from
    }

    /// Whether the partition is pinned when the move finishes.
    pub fn pins(&self) -> bool {
        self.reason == MoveReason::Manual && !self.is_cancelled()
    }
}

variants! {
    /// Why a move was started, the most urgent reason first.
    #[derive(Copy, PartialOrd, Ord)]
    pub enum MoveReason {
        /// An operator has named the brokers.
        Manual = 1,
        /// An operator has changed the replication factor.
        Factor = 2,
        /// The partition has fewer replicas than its topic's factor.
        Grow = 3,
        /// A replica has been offline for too long.
        Heal = 4,
        /// A replica is on a draining broker.
        Drain = 5,
        /// The replicas can be in more racks.
        Rack = 6,
        /// A replica is on a disk that is nearly full.
        Disk = 7,
        /// The brokers have different numbers of replicas or leaders.
        Balance = 8,
    }
}

impl MoveReason {
    /// Whether an operator has asked for the move. The balancer leaves such a move alone.
    pub const fn is_manual(self) -> bool {
        matches!(self, Self::Manual | Self::Factor)
    }
}

impl fmt::Display for MoveReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.name().to_ascii_lowercase())
    }
}
