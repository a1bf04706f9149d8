//! The sizes of disks and replicas that each broker has last reported, and the balancer's estimates
//! from them.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::{BrokerId, DirectoryId, TopicPartition};
use thalweg_runtime::Monotonic;

use super::fullness::{Fullness, FullnessMarks};
use crate::metadata::image::{Image, Partition, Replica};
use crate::space::LimitRoom;
use crate::usage::{BrokerFullness, BrokerUsage, DiskUsage, listed_disk};

#[derive(Debug, Default)]
pub(super) struct Measurements {
    brokers: BTreeMap<BrokerId, Measurement>,
    /// The last time at which a move took a replica from each broker.
    relieved_at: BTreeMap<BrokerId, Monotonic>,
}

#[derive(Debug)]
pub(super) struct Measurement {
    incarnation: u64,
    pub(super) received_at: Monotonic,
    pub(super) disks: Vec<DiskUsage>,
    shared: Vec<(DirectoryId, DirectoryId)>,
    /// The bytes of the listed replicas.
    pub(super) replicas: BTreeMap<TopicPartition, u64>,
    /// An upper bound for the size of each replica that the report does not list.
    other_replica_bytes_max: u64,
}

impl Measurements {
    pub(super) fn insert(&mut self, usage: BrokerUsage, now: Monotonic) {
        let measurement = Measurement {
            incarnation: usage.incarnation,
            received_at: now,
            disks: usage.disks,
            shared: usage.shared,
            replicas: usage.replicas.into_iter().collect(),
            other_replica_bytes_max: usage.other_replica_bytes_max,
        };
        self.brokers.insert(usage.broker, measurement);
    }

    /// Forgets the reports that are too old, or from another start of their broker.
    pub(super) fn expire(&mut self, image: &Image, now: Monotonic, age_max: Duration) {
        self.brokers.retain(|broker, report| {
            image.broker(*broker).is_some_and(|known| known.incarnation == report.incarnation)
                && now.since(report.received_at) <= age_max
        });
        self.relieved_at.retain(|broker, _| image.broker(*broker).is_some());
    }

    pub(super) fn of(&self, broker: BrokerId) -> Option<&Measurement> {
        self.brokers.get(&broker)
    }

    /// The replica with the id under which its broker's report lists its disk.
    pub(super) fn located(&self, replica: &Replica) -> Replica {
        let shared = self.of(replica.broker).map_or(&[][..], |report| report.shared.as_slice());
        Replica { broker: replica.broker, directory: listed_disk(shared, replica.directory) }
    }

    /// The bytes that a new replica has to copy, at most. `None` without a leader that has
    /// reported.
    pub(super) fn size(
        &self,
        topic_partition: TopicPartition,
        partition: &Partition,
    ) -> Option<u64> {
        let leader = self.of(partition.leader)?;
        let bytes = leader
            .replicas
            .get(&topic_partition)
            .copied()
            .unwrap_or(leader.other_replica_bytes_max);
        // A new replica may lead before it has reported its full size.
        let former = partition.moving.iter().flat_map(|moving| &moving.from);
        Some(former.map(|broker| self.stored(topic_partition, *broker)).fold(bytes, u64::max))
    }

    /// The bytes that the broker's replica has, at least.
    pub(super) fn stored(&self, topic_partition: TopicPartition, broker: BrokerId) -> u64 {
        self.of(broker)
            .and_then(|report| report.replicas.get(&topic_partition))
            .copied()
            .unwrap_or(0)
    }

    /// The bytes that the broker's replica still has to copy, at most.
    pub(super) fn missing(
        &self,
        topic_partition: TopicPartition,
        entry: &Partition,
        broker: BrokerId,
    ) -> u64 {
        self.size(topic_partition, entry)
            .unwrap_or(0)
            .saturating_sub(self.stored(topic_partition, broker))
    }

    /// The bytes of all logs of each broker.
    pub(super) fn log_bytes(&self) -> Vec<(BrokerId, u64)> {
        self.brokers.keys().map(|broker| (*broker, self.fullness(*broker).bytes)).collect()
    }

    /// The fullness of all disks of the broker together, as it has reported them.
    pub(super) fn fullness(&self, broker: BrokerId) -> Fullness {
        self.of(broker).map_or_default(|report| Fullness::of_disks(&report.disks))
    }

    /// The room that the limits leave beside the listed replicas of one of the broker's disks.
    pub(super) fn limit_room(
        &self,
        image: &Image,
        broker: BrokerId,
        disk: &DiskUsage,
    ) -> LimitRoom {
        let is_on_disk = |partition: TopicPartition| {
            let replica = image.partition(partition).and_then(|entry| entry.replica(broker));
            replica.is_some_and(|replica| self.located(replica).directory == disk.directory)
        };
        let listed = self.of(broker).into_iter().flat_map(|report| &report.replicas);
        let on_disk = listed.filter(|(partition, _)| is_on_disk(**partition));
        let logs = on_disk.map(|(partition, bytes)| (partition.topic, *bytes));
        LimitRoom::new(image, disk.capacity(), logs)
    }

    /// Compares the brokers that have reported, and are neither fenced nor draining.
    pub(super) fn compare(&self, image: &Image) -> BTreeMap<BrokerId, BrokerFullness> {
        let brokers = image.staying_brokers().filter(|it| !it.fenced && self.of(it.id).is_some());
        let brokers: Vec<_> = brokers.map(|broker| (broker.id, self.fullness(broker.id))).collect();
        let high = FullnessMarks::new(image, brokers.iter().map(|(_, fullness)| *fullness)).high;
        let compared = brokers.into_iter().map(|(broker, fullness)| {
            let is_crowded = fullness.exceeds(high);
            (broker, BrokerFullness { percent: fullness.percent(), is_crowded })
        });
        compared.collect()
    }

    /// The bytes of the replicas that the broker's report still lists, but the image no longer has.
    pub(super) fn departed_bytes(&self, image: &Image, broker: BrokerId) -> u64 {
        let has_left = |partition: TopicPartition| {
            image.partition(partition).is_none_or(|it| it.replica(broker).is_none())
        };
        let listed = self.of(broker).into_iter().flat_map(|report| &report.replicas);
        let departed = listed.filter(|(partition, _)| has_left(**partition));
        departed.map(|(_, bytes)| *bytes).fold(0, u64::saturating_add)
    }

    /// Whether the broker's report is at least `settle` later than its last loss of a replica,
    /// whose files take time to delete.
    pub(super) fn shows_relief(&self, broker: BrokerId, settle: Duration) -> bool {
        let times = self.of(broker).zip(self.relieved_at.get(&broker));
        times.is_none_or(|(report, relieved_at)| report.received_at >= relieved_at.plus(settle))
    }

    /// Accounts for a move that is about to end, because the next image no longer shows it and the
    /// reports do not show it yet.
    pub(super) fn anticipate_end(
        &mut self,
        topic_partition: TopicPartition,
        entry: &Partition,
        now: Monotonic,
    ) {
        self.relieved_at.extend(entry.leaving().map(|broker| (broker, now)));
        for replica in entry.adding().filter_map(|broker| entry.replica(broker)) {
            let missing = self.missing(topic_partition, entry, replica.broker);
            let replica = self.located(replica);
            let Some(report) = self.brokers.get_mut(&replica.broker) else { continue };
            *report.replicas.entry(topic_partition).or_default() += missing;
            for disk in report.disks.iter_mut().filter(|disk| disk.directory == replica.directory) {
                disk.log_bytes = disk.log_bytes.saturating_add(missing);
                disk.free_bytes = disk.free_bytes.saturating_sub(missing);
            }
        }
    }
}
