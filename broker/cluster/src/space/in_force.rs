//! Derives from an image which partitions take no records.
//!
//! A stop counts for a partition only if its disk has an in-sync replica, so the stops of a dead
//! broker need no expiry. A flood goes on while the cluster can *spare* its disk: every partition
//! on that disk, of any topic, keeps `min.insync.replicas` on disks without a flood. So one small
//! disk stops no topic, unless its filling would stop one anyway. A full disk makes its broker
//! unready, so the cluster spares the disks of only one broker at a time.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_config::TopicPattern;
use thalweg_protocol::{BrokerId, DirectoryId, TopicId};
use thalweg_safeguards::defects::{Defect, planted};

use crate::metadata::image::{Image, Partition, Topic};
use crate::metadata::space_stop::{SpaceStop, StopCause};

type DiskId = (BrokerId, DirectoryId);

/// The stops of an image that apply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StopsInForce {
    disks: BTreeMap<DiskId, Vec<(Covered, SpaceStop)>>,
}

/// The topics of a stop.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Covered {
    Pattern(TopicPattern),
    Topic(TopicId),
}

impl StopsInForce {
    /// Visits the partitions only while a disk is flooded.
    pub fn of(image: &Image) -> Self {
        let mut current = Vec::new();
        for (broker, stops) in image.space_stops.iter() {
            let with_topics = |stop| Some((*broker, Covered::by(image, stop)?, stop));
            current.extend(stops.iter().filter_map(with_topics));
        }
        let floods = current.iter().filter(|(_, covered, _)| matches!(covered, Covered::Topic(_)));
        let flooded = floods.map(|(broker, _, stop)| (*broker, stop.directory)).collect();
        let needed = needed_disks(image, &flooded);
        // The directories of one file system have copies of its stops, with the same path.
        let of_needed =
            current.iter().filter(|(id, _, stop)| needed.contains(&(*id, stop.directory)));
        let needed: BTreeSet<_> = of_needed.map(|(id, _, stop)| (*id, stop.path.clone())).collect();
        let mut disks: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (broker, covered, stop) in current {
            let disk = (broker, stop.directory);
            if matches!(covered, Covered::Pattern(_))
                || needed.contains(&(broker, stop.path.clone()))
            {
                disks.entry(disk).or_default().push((covered, stop.clone()));
            }
        }
        Self { disks }
    }

    pub fn is_empty(&self) -> bool {
        self.disks.is_empty()
    }

    pub fn count_on(&self, broker: BrokerId, directory: DirectoryId) -> usize {
        self.disks.get(&(broker, directory)).map_or(0, Vec::len)
    }

    /// A stop for which the partition takes no records, with the broker that has decided it.
    pub fn holding(&self, topic: &Topic, partition: &Partition) -> Option<(BrokerId, &SpaceStop)> {
        if self.is_empty() || !topic.is_of_users() {
            return None;
        }
        in_sync_disks(partition).find_map(|disk| {
            let mut stops = self.disks.get(&disk)?.as_slice();
            if planted(Defect::StopOnlyForLeader) {
                stops = if disk.0 == partition.leader { stops } else { &[] };
            }
            let (_, stop) = stops.iter().find(|(covered, _)| covered.includes(topic))?;
            Some((disk.0, stop))
        })
    }

    /// A stop for which some partition of the topic takes no records.
    pub fn holding_any(&self, topic: &Topic) -> Option<(BrokerId, &SpaceStop)> {
        topic.partitions.iter().find_map(|partition| self.holding(topic, partition))
    }
}

impl Covered {
    /// `None` if the stop has lost its cause, although its broker has not withdrawn it yet.
    fn by(image: &Image, stop: &SpaceStop) -> Option<Self> {
        match &stop.cause {
            StopCause::Limit { name, value } => {
                let rule = image.settings().topic_rules().get(name)?;
                (rule.value() == *value).then(|| Self::Pattern(rule.pattern.clone()))
            }
            StopCause::Flood { topic, .. } => {
                let topic = image.live_topic(*topic).filter(|_| image.shares_disks())?;
                Some(Self::Topic(topic.id))
            }
        }
    }

    fn includes(&self, topic: &Topic) -> bool {
        match self {
            Self::Pattern(pattern) => pattern.matches(topic.name.as_str()),
            Self::Topic(id) => topic.id == *id,
        }
    }
}

/// Those of the `flooded` disks that the cluster cannot spare. Groups go on on a full disk, so
/// internal topics need none.
fn needed_disks(image: &Image, flooded: &BTreeSet<DiskId>) -> BTreeSet<DiskId> {
    let mut brokers: BTreeSet<_> = flooded.iter().map(|(broker, _)| *broker).collect();
    brokers.retain(|broker| image.broker(*broker).is_some_and(|it| !it.fenced));
    if brokers.len() > 1 {
        return flooded.clone();
    }
    let mut needed = BTreeSet::new();
    if planted(Defect::StopForSpareDisk) {
        needed.clone_from(flooded);
    }
    for topic in image.live_topics() {
        if needed.len() == flooded.len() {
            break;
        }
        let minimum = topic.insync_replicas_min().max(1);
        for partition in topic.partitions.iter().filter(|_| !topic.internal) {
            if in_sync_disks(partition).filter(|disk| !flooded.contains(disk)).count() < minimum {
                needed.extend(in_sync_disks(partition).filter(|disk| flooded.contains(disk)));
            }
        }
    }
    needed
}

fn in_sync_disks(partition: &Partition) -> impl Iterator<Item = DiskId> {
    let in_sync = partition.replicas.iter().filter(|it| partition.isr.contains(&it.broker));
    in_sync.map(|replica| (replica.broker, replica.directory))
}
