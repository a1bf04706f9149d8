//! Measures how much of the last space of a disk each topic has taken.
//!
//! The *last space* is the part of a disk above 85 %. A topic's *growth* is the net change of its
//! in-sync logs since the disk has entered the last space, or since the broker began to watch it.
//! So a topic that retention holds steady has no growth, however large it is.
//!
//! Retention and compaction free whole segments, so a steady topic also falls and rises. Regaining
//! a fall of up to half of the last space is no growth, even if the disk was emptier at the fall.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_protocol::{BrokerId, DirectoryId, TopicId, TopicPartition};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};

use crate::metadata::image::Image;
use crate::usage::DiskUsage;

/// One file system at the time of a measurement, under the id and the path of its first directory.
#[derive(Clone, Debug)]
pub struct MeasuredDisk {
    pub directory: DirectoryId,
    pub path: String,
    /// The bytes that can be written before the directory becomes read-only.
    pub free_bytes: u64,
    /// The size of each log.
    pub logs: BTreeMap<TopicPartition, u64>,
    /// The bytes that the in-sync replicas of each topic have appended since the last measurement.
    pub appended: BTreeMap<TopicId, u64>,
    /// The topics that were written in the last week, on any disk of the broker.
    pub written: BTreeSet<TopicId>,
    /// The topics with unfinished jobs or dead letters. Only a disk with stops needs them.
    pub with_jobs: BTreeSet<TopicId>,
    pub time: Monotonic,
}

impl MeasuredDisk {
    pub fn usage(&self) -> DiskUsage {
        let log_bytes = self.logs.values().sum();
        DiskUsage { directory: self.directory, log_bytes, free_bytes: self.free_bytes }
    }

    /// The bytes until a flood would be stopped, in the middle of the last space. A disk that is
    /// steady beyond that point keeps some room, so that it is not rewritten for each new record.
    pub(super) fn room_bytes(&self) -> u64 {
        let usage = self.usage();
        let left_at_stop = (usage.capacity() - mark_of(usage)) / 2;
        self.free_bytes.saturating_sub(left_at_stop).max(self.free_bytes / 8)
    }
}

/// The growth of the topics on one disk.
#[derive(Debug, Default)]
pub(super) struct Growth {
    /// The size of each log at the last measurement.
    sizes: BTreeMap<TopicPartition, u64>,
    /// Negative for a topic that has shrunk. Never positive below the last space.
    topics: BTreeMap<TopicId, i128>,
    /// Where the last space began at the last measurement.
    former_mark: u64,
}

/// The logs of one topic at a measurement.
#[derive(Default)]
struct TopicLogs {
    bytes: u64,
    /// Since the last measurement. A log that is new on the disk counts whole.
    change: i128,
}

impl Growth {
    /// Continues from this growth of some topics.
    pub(super) fn of(topics: impl Iterator<Item = (TopicId, u64)>) -> Self {
        let topics = topics.map(|(topic, bytes)| (topic, i128::from(bytes))).collect();
        Self { topics, ..Self::default() }
    }

    /// Begins to count at this measurement.
    pub(super) fn beginning_at(disk: &MeasuredDisk) -> Self {
        let former_mark = mark_of(disk.usage());
        Self { sizes: disk.logs.clone(), topics: BTreeMap::new(), former_mark }
    }

    pub(super) fn measure(&mut self, image: &Image, broker: BrokerId, disk: &MeasuredDisk) {
        let usage = disk.usage();
        // A disk that has become smaller adds to no growth. Another program may have taken the
        // space, or the space of deleted logs may not count as free yet.
        let mark = mark_of(usage).max(self.former_mark);
        let taken = usage.log_bytes.saturating_sub(mark);
        let former = std::mem::replace(self, Self::beginning_at(disk));
        let fall_max = (usage.capacity() - mark_of(usage)) / 2;
        for (topic, logs) in former.changes(image, broker, disk) {
            // A copy that has caught up, or has come from another disk, was not appended in sync.
            let appended = disk.appended.get(&topic).copied().unwrap_or(0);
            let mut change = logs.change.min(appended.into());
            if planted(Defect::CatchingUpGrows) {
                change = logs.change;
            }
            let growth = former.topics.get(&topic).copied().unwrap_or(0) + change;
            let growth = growth.clamp(-i128::from(fall_max), logs.bytes.min(taken).into());
            self.topics.insert(topic, growth);
        }
    }

    pub(super) fn bytes(&self, topic: TopicId) -> u64 {
        self.topics.get(&topic).and_then(|bytes| u64::try_from(*bytes).ok()).unwrap_or(0)
    }

    fn changes(
        &self,
        image: &Image,
        broker: BrokerId,
        disk: &MeasuredDisk,
    ) -> BTreeMap<TopicId, TopicLogs> {
        let mut topics: BTreeMap<TopicId, TopicLogs> = BTreeMap::new();
        for (partition, bytes) in &disk.logs {
            let logs = topics.entry(partition.topic).or_default();
            logs.bytes += bytes;
            if image.partition(*partition).is_some_and(|entry| entry.isr.contains(&broker)) {
                let before = self.sizes.get(partition).copied().unwrap_or(0);
                logs.change += i128::from(*bytes) - i128::from(before);
            }
        }
        topics
    }
}

/// The bytes of logs at which the last space begins.
fn mark_of(usage: DiskUsage) -> u64 {
    usage.capacity() / 100 * u64::from(DiskUsage::FULL_PERCENT)
}
