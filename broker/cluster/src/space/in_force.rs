//! Derives from an image which partitions take no records.
//!
//! A stop counts for a partition only if its disk has an in-sync replica, so the stops of a dead
//! broker need no expiry. A flood goes on while the cluster can *spare* its disk: every partition
//! of a recently written topic on that disk keeps `min.insync.replicas` on other disks. So one
//! small disk stops no topic, unless its filling would stop one anyway. A full disk makes its
//! broker unready, so the cluster spares the disks of only one broker at a time.
//!
//! A partition also takes no records while it needs a full follower for its `min.insync.replicas`.
//! New records would use up that follower's reserve, so no marker or dead letter could follow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thalweg_config::TopicPattern;
use thalweg_protocol::{BrokerId, DirectoryId, TopicId, TopicName};
use thalweg_safeguards::defects::{Defect, planted};

use super::remedy::remedy_for;
use crate::metadata::image::{Image, Partition, Topic};
use crate::metadata::space_stop::{SpaceStop, StopCause};

type DiskId = (BrokerId, DirectoryId);

/// The stops of an image that apply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StopsInForce {
    disks: BTreeMap<DiskId, Vec<StopInForce>>,
    full_disks: BTreeMap<DiskId, SpaceStop>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StopInForce {
    /// The broker that has decided the stop.
    pub broker: BrokerId,
    pub stop: SpaceStop,
    covered: Covered,
    /// The name of the stop's largest topic, and the remedy that fits its kind.
    largest: Option<(TopicName, String)>,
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
        let mut full_disks = BTreeMap::new();
        for (broker, stops) in image.space_stops.iter() {
            for stop in stops.iter().filter(|stop| stop.cause == StopCause::Full) {
                full_disks.insert((*broker, stop.directory), stop.clone());
            }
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
                let largest = stop.topics.as_ref().map(|it| it.largest).or(stop.flooding_topic());
                let largest = largest.and_then(|topic| image.live_topic(topic));
                let largest = largest.map(|it| (it.name.clone(), remedy_for(image, stop, it)));
                let in_force = StopInForce { broker, stop: stop.clone(), covered, largest };
                disks.entry(disk).or_default().push(in_force);
            }
        }
        Self { disks, full_disks }
    }

    pub fn is_empty(&self) -> bool {
        self.disks.is_empty() && self.full_disks.is_empty()
    }

    pub fn count_on(&self, broker: BrokerId, directory: DirectoryId) -> usize {
        self.disks.get(&(broker, directory)).map_or(0, Vec::len)
    }

    /// Why the leader of the partition refuses new records, with the remedy.
    pub fn refusal(&self, topic: &Topic, partition: &Partition) -> Option<String> {
        let held = self.holding(topic, partition).map(|stop| stop.explanation(topic));
        held.or_else(|| self.refusal_for_full_follower(topic, partition))
    }

    /// A full leader refuses by itself, and names its own disk.
    fn refusal_for_full_follower(&self, topic: &Topic, partition: &Partition) -> Option<String> {
        if self.full_disks.is_empty() || !topic.is_user_topic() {
            return None;
        }
        let with_stop = |disk: DiskId| Some((disk.0, self.full_disks.get(&disk)?));
        let full: Vec<_> = in_sync_disks(partition).filter_map(with_stop).collect();
        let (follower, stop) = full.first()?;
        let is_leader_full = full.iter().any(|(broker, _)| *broker == partition.leader);
        let is_needed = partition.isr.len() < topic.insync_replicas_min() + full.len();
        (is_needed && !is_leader_full).then(|| stop.explanation(*follower))
    }

    /// A limit or a flood for which the partition takes no records.
    pub fn holding(&self, topic: &Topic, partition: &Partition) -> Option<&StopInForce> {
        if self.is_empty() || !topic.is_user_topic() {
            return None;
        }
        in_sync_disks(partition).find_map(|disk| {
            let mut stops = self.disks.get(&disk)?.as_slice();
            if planted(Defect::StopOnlyForLeader) {
                stops = if disk.0 == partition.leader { stops } else { &[] };
            }
            stops.iter().find(|stop| stop.covered.includes(topic))
        })
    }

    /// A limit or a flood for which some partition of the topic takes no records.
    pub fn holding_any(&self, topic: &Topic) -> Option<&StopInForce> {
        topic.partitions.iter().find_map(|partition| self.holding(topic, partition))
    }
}

impl StopInForce {
    /// The remedy for a user who may see the topics for which `shows` is true.
    pub fn remedy(&self, shows: impl Fn(&str) -> bool) -> String {
        let largest = self.largest.as_ref().filter(|(name, _)| shows(name.as_str()));
        largest.map_or_else(|| self.stop.remedy(), |(_, remedy)| remedy.clone())
    }

    /// The reason and the remedy in one line, which names no other topic.
    pub fn explanation(&self, topic: &Topic) -> String {
        let remedy = self.remedy(|name| name == topic.name.as_str());
        format!("{}; {remedy}", self.stop.reason(self.broker))
    }
}

impl Covered {
    /// `None` if the stop has lost its cause, although its broker has not withdrawn it yet, and for
    /// a full disk, which concerns single partitions.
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
            StopCause::Full => None,
        }
    }

    fn includes(&self, topic: &Topic) -> bool {
        match self {
            Self::Pattern(pattern) => pattern.matches(topic.name.as_str()),
            Self::Topic(id) => topic.id == *id,
        }
    }
}

/// Those of the `flooded` disks that the cluster cannot spare.
fn needed_disks(image: &Image, flooded: &BTreeSet<DiskId>) -> BTreeSet<DiskId> {
    if planted(Defect::StopForSpareDisk) {
        return flooded.clone();
    }
    let mut brokers: BTreeSet<_> = flooded.iter().map(|(broker, _)| *broker).collect();
    brokers.retain(|broker| image.broker(*broker).is_some_and(|it| !it.fenced));
    flooded.iter().copied().filter(|disk| brokers.len() > 1 || is_needed(image, *disk)).collect()
}

/// Whether a flood on the disk, or a topic that its stop protects, needs the disk.
fn is_needed(image: &Image, disk: DiskId) -> bool {
    let (broker, directory) = disk;
    let stops = image.space_stops(broker).iter().filter(|stop| stop.directory == directory);
    stops.filter(|stop| stop.flooding_topic().is_some()).any(|stop| match &stop.topics {
        Some(topics) => {
            let written = topics.protected.iter().chain([&topics.largest]);
            written.filter_map(|id| image.live_topic(*id)).any(|topic| needs_disk(topic, disk))
        }
        // Before metadata version 9, any topic may be written. Groups go on on a full disk.
        None => image.live_topics().any(|topic| !topic.internal && needs_disk(topic, disk)),
    })
}

fn needs_disk(topic: &Topic, disk: DiskId) -> bool {
    let mut needing = partitions_needing(topic, disk.0);
    needing.any(|partition| in_sync_disks(partition).any(|other| other == disk))
}

/// The partitions of the topic that would have too few in-sync replicas without the broker.
pub(super) fn partitions_needing(
    topic: &Topic,
    broker: BrokerId,
) -> impl Iterator<Item = &Arc<Partition>> {
    let minimum = topic.insync_replicas_min().max(1);
    topic.partitions.iter().filter(move |it| it.isr.len() <= minimum && it.isr.contains(&broker))
}

fn in_sync_disks(partition: &Partition) -> impl Iterator<Item = DiskId> {
    let in_sync = partition.replicas.iter().filter(|it| partition.isr.contains(&it.broker));
    in_sync.map(|replica| (replica.broker, replica.directory))
}
