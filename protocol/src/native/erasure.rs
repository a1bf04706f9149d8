//! Erases records for good, and tells which copies may still have them.

use super::wire::message;
use super::{Api, Request};
use crate::declare::enumeration;
use crate::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};

/// The most ranges in one [`EraseRecordsRequest`].
pub const ERASED_RANGES_MAX: usize = 10_000;

message! {
    /// Orders all copies of a partition to remove the named records. All other records keep their
    /// offsets. Send it to the leader; it needs the rights to read and to delete, and metadata
    /// version 9.
    ///
    /// Each order also names all offsets below the log start, and ends only when no old file or
    /// journal has removed records. So a request without ranges is useful, too. A partition has one
    /// order at most: a further request adds its ranges, and raises the order's number. Without
    /// ranges, it changes nothing if the last order has had the same log start and leader epoch.
    ///
    /// A range is `OffsetOutOfRange` if it ends above the high watermark, and in a protected topic
    /// `TopicProtected`. `InvalidRequest` refuses more than 10,000 ranges, internal topics, ranges
    /// in a compacted log, and a topic that a merge holds. `TooManyErasures` means that the open
    /// orders of the cluster would have more than 100,000 ranges.
    pub struct EraseRecordsRequest {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The records to erase.
        pub ranges: Vec<RangeToErase>,
        /// Only check whether the request would be accepted.
        pub validate_only: bool,
    }

    /// Consecutive offsets in the batches of one leader epoch.
    #[derive(Copy)]
    pub struct RangeToErase {
        /// The first offset.
        pub start: Offset,
        /// The offset after the last.
        pub end: Offset,
        /// The leader epoch in the headers of the batches, or -1 for the records that the leader
        /// has at these offsets now. After an unclean election, those may be other records.
        pub leader_epoch: LeaderEpoch,
    }

    /// The order is committed, and the brokers carry it out by themselves.
    pub struct EraseRecordsResponse {
        /// The order's number. The records are gone once `ended` in `DescribeErasures` has reached
        /// it.
        pub number: u64,
    }

    /// Asks a broker for the erasures in its metadata, and for the state of its own copies. It
    /// needs the right to describe each topic; a search without topics needs that on the cluster.
    ///
    /// Each search also lists the leftovers of all topics that are deleted for good, except those
    /// whose last name the caller may not describe.
    pub struct DescribeErasuresRequest {
        /// The topics.
        pub topics: Vec<TopicId>,
        /// Whether the broker also searches its disks for leftovers.
        pub lists_leftovers: bool,
        /// Whether it searches the store for them.
        pub lists_store: bool,
        /// The broker waits until its metadata has this index, or fails with `TimedOut`.
        pub metadata_index_min: u64,
    }

    /// The view of the responding broker.
    pub struct DescribeErasuresResponse {
        /// The responding broker.
        pub broker: BrokerId,
        /// The index of the last change in its metadata.
        pub metadata_index: u64,
        /// All registered brokers, including those that are down.
        pub brokers: Vec<BrokerId>,
        /// The partitions that have or had an order.
        pub partitions: Vec<DescribedErasure>,
        /// The places that may have records of the topics, and that no order covers.
        pub leftovers: Vec<DescribedLeftover>,
    }

    /// The orders of one partition. Their numbers rise, with gaps.
    pub struct DescribedErasure {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The number of the last order that has ended, or 0.
        pub ended: u64,
        /// The same among the orders with ranges. A copy of the log is outdated if this has
        /// changed.
        pub ended_with_records: u64,
        /// The order that has not ended.
        pub order: Option<DescribedOrder>,
    }

    /// An order that has not ended.
    pub struct DescribedOrder {
        /// Its number.
        pub number: u64,
        /// The time of its first request.
        pub ordered: TimestampMs,
        /// The copies that have not confirmed it.
        pub awaited: Vec<DescribedCopy>,
    }

    /// A copy of a partition that has not confirmed an order.
    pub struct DescribedCopy {
        /// The broker of the replica, or -1 for the store.
        pub broker: BrokerId,
        /// The cause. A broker knows it for its own replica, and the leader for the store.
        pub wait: ErasureWait,
        /// The values of the cause, for people; may be empty.
        pub detail: String,
    }

    /// A file or folder that may have erased records.
    pub struct DescribedLeftover {
        /// The kind of leftover.
        pub kind: LeftoverKind,
        /// The topic; all zeros if it may have records of any topic.
        pub topic: TopicId,
        /// The partition, or -1 without a topic.
        pub partition: PartitionIndex,
        /// The last name of the topic, if it is deleted for good and that name is still known.
        pub former_name: Option<String>,
        /// Its path on the broker or in the store; for `UnreadableStore`, the cause.
        pub path: String,
    }

    /// Has the objects of a topic deleted without `tiering.sweep_delay_ms`, if the topic is deleted
    /// for good or no longer tiered, or if an erasure may have missed its store. Any other topic
    /// stays as it is.
    ///
    /// Send it to the controller, which forgets it at a restart. It needs the right to delete the
    /// topic by its last name, or that on the cluster if the name is no longer known.
    pub struct SweepTopicRequest {
        /// The topic.
        pub topic: TopicId,
    }

    /// The controller sweeps once it has stored a catalog without those objects.
    pub struct SweepTopicResponse {}
}

enumeration! {
    /// Why a copy has not confirmed an order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    #[non_exhaustive]
    pub enum ErasureWait as u8 {
        /// The copy has not been checked yet, or another broker knows the cause.
        0 => Unknown,
        /// The replica's broker is down.
        1 => BrokerDown,
        /// The replica is not in sync, so it may still copy the records.
        2 => OutOfSync,
        /// The replica or its disk is offline.
        3 => Offline,
        /// Segments or objects are being rewritten.
        4 => Rewriting,
        /// The last attempt has failed, and is repeated.
        5 => Failed,
        /// The disk has no space for the copy of one segment.
        6 => NoSpace,
        /// Damaged bytes may have named records, and wait for their repair.
        7 => Damaged,
        /// Replaced or deleted files have not been removed yet.
        8 => OldFiles,
        /// A move between the broker's disks has a second copy.
        9 => DiskMove,
        /// The journal has not been overwritten yet.
        10 => Journal,
        /// The broker's cache of the store has not been dropped yet.
        11 => StoreCache,
        /// The store fails, is not configured, or belongs to another cluster.
        12 => StoreUnusable,
        /// The store lacks conditional writes.
        13 => NoConditionalWrites,
        /// Objects that the log does not use wait for the sweep.
        14 => Sweep,
        /// A take-over of the store keeps objects.
        15 => TakeOver,
        /// The store confirms after the replicas.
        16 => Replicas,
    }
}

enumeration! {
    /// A kind of place that may have erased records.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    #[non_exhaustive]
    pub enum LeftoverKind as u8 {
        /// A folder of the partition that was set aside.
        0 => StrayFolder,
        /// A `.cut` file, with bytes that a recovery has cut off.
        1 => TruncatedTail,
        /// The copy of a damaged journal.
        2 => DamagedJournal,
        /// A log directory that cannot be read.
        3 => OfflineDirectory,
        /// The folder of a replica that has left this broker, until it is deleted.
        4 => FormerReplica,
        /// The journal's frames of a replica that has left this broker, until they are overwritten.
        5 => Journal,
        /// The objects from before a topic's purge or an end of its tiering, until the sweep.
        6 => Objects,
        /// A store that cannot be listed.
        7 => UnreadableStore,
        /// The replicas of a log that is no longer compacted, which may have different records.
        8 => FormerCompaction,
    }
}

impl ErasureWait {
    /// The cause's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::BrokerDown => "broker-down",
            Self::OutOfSync => "out-of-sync",
            Self::Offline => "offline",
            Self::Rewriting => "rewriting",
            Self::Failed => "failed",
            Self::NoSpace => "no-space",
            Self::Damaged => "damaged",
            Self::OldFiles => "old-files",
            Self::DiskMove => "disk-move",
            Self::Journal => "journal",
            Self::StoreCache => "store-cache",
            Self::StoreUnusable => "store-unusable",
            Self::NoConditionalWrites => "no-conditional-writes",
            Self::Sweep => "sweep",
            Self::TakeOver => "take-over",
            Self::Replicas => "replicas",
        }
    }
}

impl Request for EraseRecordsRequest {
    const API: Api = Api::EraseRecords;
    type Response = EraseRecordsResponse;
}

impl Request for DescribeErasuresRequest {
    const API: Api = Api::DescribeErasures;
    type Response = DescribeErasuresResponse;
}

impl Request for SweepTopicRequest {
    const API: Api = Api::SweepTopic;
    type Response = SweepTopicResponse;
}
