//! The causes for which a copy may still have erased records.

use thalweg_protocol::native;

/// Why a copy has not confirmed an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum ErasureWait {
    /// The copy has not been checked yet, or another broker knows the cause.
    Unknown,
    /// The replica's broker is down.
    BrokerDown,
    /// The replica is not in sync, so it may still copy the records.
    OutOfSync,
    /// The replica or its disk is offline.
    Offline,
    /// Segments or objects are being rewritten.
    Rewriting,
    /// The last attempt has failed, and is repeated.
    Failed,
    /// The disk has no space for the copy of one segment.
    NoSpace,
    /// Damaged bytes may have named records, and wait for their repair.
    Damaged,
    /// Replaced or deleted files have not been removed yet.
    OldFiles,
    /// A move between the broker's disks has a second copy.
    DiskMove,
    /// The journal has not been overwritten yet.
    Journal,
    /// The broker's cache of the store has not been dropped yet.
    StoreCache,
    /// The store fails, is not configured, or belongs to another cluster.
    StoreUnusable,
    /// The store lacks conditional writes.
    NoConditionalWrites,
    /// Objects that the log does not use wait for the sweep.
    Sweep,
    /// A take-over of the store keeps objects.
    TakeOver,
    /// The store confirms after the replicas.
    Replicas,
}

impl ErasureWait {
    pub(super) const fn of(received: native::ErasureWait) -> Self {
        match received {
            native::ErasureWait::BrokerDown => Self::BrokerDown,
            native::ErasureWait::OutOfSync => Self::OutOfSync,
            native::ErasureWait::Offline => Self::Offline,
            native::ErasureWait::Rewriting => Self::Rewriting,
            native::ErasureWait::Failed => Self::Failed,
            native::ErasureWait::NoSpace => Self::NoSpace,
            native::ErasureWait::Damaged => Self::Damaged,
            native::ErasureWait::OldFiles => Self::OldFiles,
            native::ErasureWait::DiskMove => Self::DiskMove,
            native::ErasureWait::Journal => Self::Journal,
            native::ErasureWait::StoreCache => Self::StoreCache,
            native::ErasureWait::StoreUnusable => Self::StoreUnusable,
            native::ErasureWait::NoConditionalWrites => Self::NoConditionalWrites,
            native::ErasureWait::Sweep => Self::Sweep,
            native::ErasureWait::TakeOver => Self::TakeOver,
            native::ErasureWait::Replicas => Self::Replicas,
            _ => Self::Unknown,
        }
    }
}

/// A kind of place that may have erased records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum LeftoverKind {
    /// A folder of the partition that was set aside.
    StrayFolder,
    /// A `.cut` file, with bytes that a recovery has cut off.
    TruncatedTail,
    /// The copy of a damaged journal.
    DamagedJournal,
    /// A log directory that cannot be read.
    OfflineDirectory,
    /// The folder of a replica that has left this broker, until it is deleted.
    FormerReplica,
    /// The journal's frames of a replica that has left this broker, until they are overwritten.
    Journal,
    /// The objects from before a topic's purge or an end of its tiering, until the sweep.
    Objects,
    /// A store that cannot be listed.
    UnreadableStore,
    /// The replicas of a log that is no longer compacted, which may have different records.
    FormerCompaction,
}

impl LeftoverKind {
    pub(super) const fn of(received: native::LeftoverKind) -> Self {
        match received {
            native::LeftoverKind::TruncatedTail => Self::TruncatedTail,
            native::LeftoverKind::DamagedJournal => Self::DamagedJournal,
            native::LeftoverKind::OfflineDirectory => Self::OfflineDirectory,
            native::LeftoverKind::FormerReplica => Self::FormerReplica,
            native::LeftoverKind::Journal => Self::Journal,
            native::LeftoverKind::Objects => Self::Objects,
            native::LeftoverKind::UnreadableStore => Self::UnreadableStore,
            native::LeftoverKind::FormerCompaction => Self::FormerCompaction,
            _ => Self::StrayFolder,
        }
    }

    /// Whether the brokers remove it without an operator.
    pub const fn ends_by_itself(self) -> bool {
        matches!(self, Self::FormerReplica | Self::Journal | Self::Objects)
    }
}
