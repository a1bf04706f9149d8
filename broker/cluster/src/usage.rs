//! The measurements that each broker sends to the controller, which keeps them in memory only.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_config::DISK_FULL_PERCENT;
use thalweg_protocol::{BrokerId, DirectoryId, TopicPartition};

use crate::metadata::field::fields;
use crate::metadata::image::Image;

/// A report lists this many of the largest replicas, and up to as many smaller ones that move.
/// A replica that is not listed takes at most a thousandth of its broker's space.
const LISTED_MAX: usize = 1_000;

fields! {
    /// The measurements of one start of a broker.
    pub struct BrokerUsage {
        pub broker: BrokerId,
        /// The random number of this start.
        pub incarnation: u64,
        /// The median of the recent syncs on its slowest disk, in whole milliseconds; `None` if
        /// there were too few.
        pub sync_median: Option<Duration>,
        /// The brokers to which it has just failed to open a connection.
        pub unreachable: Vec<BrokerId>,
        /// Its file systems that may get replicas, each under the id of one of its directories.
        pub disks: Vec<DiskUsage>,
        /// The bytes of its largest replicas, and of those that take part in a move, in no order.
        pub replicas: Vec<(TopicPartition, u64)>,
        /// The bytes of the largest replica that is not listed.
        pub other_replica_bytes_max: u64,
        /// Each further directory on one of the `disks`, with the id of that disk.
        pub shared: Vec<(DirectoryId, DirectoryId)> = since 2 else Vec::new(),
        /// The duration of the slowest of its last probes, in whole milliseconds; `None` before
        /// metadata version 9.
        pub probe_time: Option<Duration> = since 2 else None,
    }

    /// The space of the file system of a log directory, with the logs of all directories on it.
    /// Files of other programs count as a smaller disk, not as a fuller one.
    #[derive(Copy)]
    pub struct DiskUsage {
        pub directory: DirectoryId,
        pub log_bytes: u64,
        /// The bytes that can be written before the directory becomes read-only.
        pub free_bytes: u64,
    }
}

/// How full the disks of a broker are together. The placement of new replicas weighs this.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BrokerFullness {
    pub percent: u8,
    /// Whether the broker is much fuller than the others.
    pub is_crowded: bool,
}

/// The last report of each broker.
#[derive(Clone, Debug, Default)]
pub struct UsageReports(BTreeMap<BrokerId, Arc<BrokerUsage>>);

impl UsageReports {
    pub(crate) fn insert(&mut self, mut usage: BrokerUsage) {
        usage.replicas.sort_unstable();
        self.0.insert(usage.broker, Arc::new(usage));
    }

    /// `None` unless the current start of the broker has reported.
    pub(crate) fn of(&self, image: &Image, broker: BrokerId) -> Option<&BrokerUsage> {
        let incarnation = image.broker(broker)?.incarnation;
        self.0.get(&broker).map(AsRef::as_ref).filter(|report| report.incarnation == incarnation)
    }

    /// The bytes that the broker's replica has, at least.
    pub(crate) fn stored(&self, partition: TopicPartition, broker: BrokerId) -> u64 {
        let Some(report) = self.0.get(&broker) else { return 0 };
        let found = report.replicas.binary_search_by_key(&partition, |(listed, _)| *listed);
        found.map_or(0, |index| report.replicas[index].1)
    }
}

/// The id under which a report with these [`shared`](BrokerUsage::shared) directories lists the
/// disk of `directory`.
pub(crate) fn listed_disk(
    shared: &[(DirectoryId, DirectoryId)],
    directory: DirectoryId,
) -> DirectoryId {
    shared.iter().find(|(further, _)| *further == directory).map_or(directory, |(_, disk)| *disk)
}

impl BrokerUsage {
    /// A report without measurements.
    pub const fn new(broker: BrokerId, incarnation: u64) -> Self {
        Self {
            broker,
            incarnation,
            sync_median: None,
            unreachable: Vec::new(),
            disks: Vec::new(),
            replicas: Vec::new(),
            other_replica_bytes_max: 0,
            shared: Vec::new(),
            probe_time: None,
        }
    }

    /// Lists those of the broker's replicas whose sizes matter to the balancer.
    pub fn list_replicas(&mut self, image: &Image, mut sizes: Vec<(TopicPartition, u64)>) {
        sizes.retain(|(_, bytes)| *bytes > 0);
        if sizes.len() > LISTED_MAX {
            let largest_first = |(topic_partition, bytes): &(TopicPartition, u64)| {
                (Reverse(*bytes), *topic_partition)
            };
            let (_, (_, bytes), _) = sizes.select_nth_unstable_by_key(LISTED_MAX, largest_first);
            self.other_replica_bytes_max = *bytes;
        }
        let smaller = sizes.split_off(sizes.len().min(LISTED_MAX));
        let is_moving = |(partition, _): &(TopicPartition, u64)| {
            image.partition(*partition).is_some_and(|entry| entry.moving.is_some())
        };
        sizes.extend(smaller.into_iter().filter(is_moving).take(LISTED_MAX));
        self.replicas = sizes;
    }
}

impl DiskUsage {
    /// The bytes that the logs may take together.
    pub const fn capacity(&self) -> u64 {
        self.log_bytes.saturating_add(self.free_bytes)
    }

    /// Whether at most a hundredth of the capacity is free. Such a disk may fill, and be freed by
    /// retention, between two reports.
    pub(crate) const fn is_nearly_full(&self) -> bool {
        self.free_bytes <= self.capacity() / 100
    }

    /// Whether `bytes` of logs would fill more than this share of the capacity.
    pub fn is_exceeded_by(&self, bytes: u64, percent: u8) -> bool {
        let allowed = u128::from(self.capacity()) * u128::from(percent);
        self.capacity() == 0 || u128::from(bytes) * 100 > allowed
    }

    /// This share of the capacity, in bytes.
    pub fn share(&self, percent: u8) -> u64 {
        let bytes = u128::from(self.capacity()) * u128::from(percent) / 100;
        u64::try_from(bytes).unwrap_or(u64::MAX)
    }

    /// The bytes that the logs can gain without filling more than this share of the capacity.
    pub fn room_below(&self, percent: u8) -> u64 {
        self.share(percent).saturating_sub(self.log_bytes)
    }

    /// The free bytes that ordered copies leave, by pausing.
    pub fn copy_floor(&self) -> u64 {
        self.capacity() - self.share(Self::PAUSE_PERCENT)
    }

    /// Whether the balancer moves replicas away from this directory.
    pub fn is_overfull(&self) -> bool {
        self.is_exceeded_by(self.log_bytes, Self::FULL_PERCENT)
    }

    /// The share above which a disk is relieved, and takes no replica at all.
    pub const FULL_PERCENT: u8 = DISK_FULL_PERCENT;

    /// The share at which an ordered copy pauses. The gap to [`Self::FULL_PERCENT`] lets an
    /// accepted copy end although logs have grown or preallocated meanwhile.
    pub(crate) const PAUSE_PERCENT: u8 = 90;

    /// The share up to which a disk takes replicas that could stay where they are. The gap to
    /// [`Self::FULL_PERCENT`] keeps two disks from trading a replica.
    pub const FILLED_PERCENT: u8 = 75;
}
