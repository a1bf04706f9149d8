//! Checks the copies that somebody orders against the room of their targets.
//!
//! A copy is refused if it would take the last space of a disk, or exceed a limit of bytes there.
//! The sizes are those of the last reports, so they are lower bounds, and a broker without a report
//! refuses nothing. A copy that outgrows them pauses: see [`DiskUsage::copy_floor`].

use std::cmp::Reverse;
use std::collections::BTreeMap;

use thalweg_protocol::{BrokerId, DirectoryId, TopicId, TopicPartition};
use thalweg_units::readable_size;

use super::limit_room::LimitRoom;
use crate::metadata::image::{Image, Partition, Replica, Topic};
use crate::usage::{DiskUsage, UsageReports, listed_disk};

/// The room that the disks have beside the moves under way, and beside the admitted copies.
pub(crate) struct CopyRoom<'a> {
    image: &'a Image,
    reports: &'a UsageReports,
    /// A topic whose bytes leave its limits with the end of the copy.
    replaced: Option<TopicId>,
    /// The disks of the brokers that were targets so far.
    brokers: BTreeMap<BrokerId, Vec<DiskRoom>>,
}

struct DiskRoom {
    id: DirectoryId,
    bytes: u64,
    limits: LimitRoom,
}

impl<'a> CopyRoom<'a> {
    pub(crate) const fn new(image: &'a Image, reports: &'a UsageReports) -> Self {
        Self { image, reports, replaced: None, brokers: BTreeMap::new() }
    }

    /// Admits a copy of the partition on each of the `brokers` that has no replica of it. A
    /// refusal has the reason and the remedy.
    pub(crate) fn admit_replicas(
        &mut self,
        topic: &Topic,
        partition: &Partition,
        brokers: impl Iterator<Item = BrokerId>,
    ) -> Result<(), String> {
        let bytes = self.size(topic, partition);
        for broker in brokers.filter(|broker| partition.replica(*broker).is_none()) {
            let target = Replica { broker, directory: DirectoryId::NONE };
            self.admit(&target, topic, bytes, bytes)?;
        }
        Ok(())
    }

    /// Admits a copy of the `newer` topic into each replica of the `deleted` topic, which then
    /// takes its place within the limits.
    pub(crate) fn admit_merge(mut self, deleted: &Topic, newer: &Topic) -> Result<(), String> {
        self.replaced = Some(newer.id);
        for (target, source) in deleted.partitions.iter().zip(newer.partitions.iter()) {
            let stored = self.size(deleted, target);
            // After an interrupted merge, any part of the deleted topic may consist of copies.
            let copied_max = if deleted.merge().is_some() { stored } else { 0 };
            let bytes = self.size(newer, source).saturating_sub(copied_max);
            for replica in &target.replicas {
                self.admit(replica, newer, bytes, stored.saturating_add(bytes))?;
            }
        }
        Ok(())
    }

    /// Takes room for `bytes` on the disk of `target`, and for `limited_bytes` within the limits of
    /// the topic there.
    fn admit(
        &mut self,
        target: &Replica,
        topic: &Topic,
        bytes: u64,
        limited_bytes: u64,
    ) -> Result<(), String> {
        let broker = target.broker;
        let Some(disk) = self.disk_for(target) else { return Ok(()) };
        if bytes > disk.bytes {
            let [bytes, room] = [bytes, disk.bytes].map(readable_size);
            return Err(format!(
                "the copy of a partition needs {bytes} on broker {broker}, whose disk can take only \
                 {room} more before it passes {} %; free space there, or add a disk",
                DiskUsage::FULL_PERCENT
            ));
        }
        if let Some(room) = disk.limits.of(topic).filter(|room| limited_bytes > *room) {
            let [bytes, room] = [limited_bytes, room].map(readable_size);
            return Err(format!(
                "a partition needs {bytes} on broker {broker}, where the topic's `space_limit` leaves \
                 only {room} more; raise that limit with `thalweg cluster set`"
            ));
        }
        disk.take(topic, bytes, limited_bytes);
        Ok(())
    }

    /// The bytes of the partition's largest replica.
    fn size(&self, topic: &Topic, partition: &Partition) -> u64 {
        let topic_partition = TopicPartition::new(topic.id, partition.index);
        let sizes = partition.brokers().map(|broker| self.reports.stored(topic_partition, broker));
        sizes.max().unwrap_or(0)
    }

    /// The replica's disk. A broker gives a new copy the disk with the most room.
    fn disk_for(&mut self, replica: &Replica) -> Option<&mut DiskRoom> {
        let report = self.reports.of(self.image, replica.broker)?;
        if !self.brokers.contains_key(&replica.broker) {
            self.add_broker(replica.broker);
        }
        let mut disks = self.brokers.get_mut(&replica.broker)?.iter_mut();
        if replica.directory == DirectoryId::NONE {
            return disks.min_by_key(|disk| Reverse(disk.bytes));
        }
        let id = listed_disk(&report.shared, replica.directory);
        disks.find(|disk| disk.id == id)
    }

    fn add_broker(&mut self, broker: BrokerId) {
        let image = self.image;
        let Some(report) = self.reports.of(image, broker) else { return };
        let disk_of = |partition: TopicPartition| {
            let replica = image.partition(partition)?.replica(broker)?;
            Some(listed_disk(&report.shared, replica.directory))
        };
        let room = |usage: &DiskUsage| {
            let on_disk =
                report.replicas.iter().filter(|it| disk_of(it.0) == Some(usage.directory));
            let logs = on_disk.map(|(partition, bytes)| (partition.topic, *bytes));
            let logs = logs.filter(|(topic, _)| Some(*topic) != self.replaced);
            DiskRoom {
                id: usage.directory,
                bytes: usage.room_below(DiskUsage::FULL_PERCENT),
                limits: LimitRoom::below(100, image, usage.capacity(), logs),
            }
        };
        let disks = report.disks.iter().map(room).collect();
        self.brokers.insert(broker, disks);
        for (topic, partition, _) in image.moves() {
            let is_arriving = partition.adding().any(|added| added == broker);
            let Some(replica) = partition.replica(broker).filter(|_| is_arriving) else { continue };
            let copied =
                self.reports.stored(TopicPartition::new(topic.id, partition.index), broker);
            let missing = self.size(topic, partition).saturating_sub(copied);
            if let Some(disk) = self.disk_for(replica) {
                disk.take(topic, missing, missing);
            }
        }
    }
}

impl DiskRoom {
    fn take(&mut self, topic: &Topic, bytes: u64, limited_bytes: u64) {
        self.bytes = self.bytes.saturating_sub(bytes);
        self.limits.take(topic, limited_bytes);
    }
}
