//! Decides the stops of one disk, and how much each topic may append until the next measurement.
//!
//! | stop | begins | ends |
//! |---|---|---|
//! | limit | the bytes of its topics exceed it | they fall to 95 % of it, or the limit changes |
//! | flood | a topic's [growth](super::growth) exceeds the free space, and 1 % of the capacity | its growth falls to half of the free space |
//! | full | the disk becomes read-only, and there are other brokers to tell | it takes writes again |
//!
//! So no topic takes more of the last space than it leaves free: one flood stops at 92.5 %, and
//! resumes at 90 %. A flood is stopped only while another topic without a stop was written in the
//! last week. That topic may be on another disk: a full disk makes the whole broker unready.
//!
//! Kept records may fit without reaching the mark for resuming. So once the stopped topics have
//! ceased to shrink, a stop also ends if it would not begin now.
//!
//! The *room* of a limit or a disk is the number of bytes until its stop. Its logs share the room
//! as their *slack*: the bytes that a log need not free yet. So the work that frees space becomes
//! more frequent only as a stop approaches, and all of it is due during the stop.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use thalweg_config::{RuleDemand, TopicRule};
use thalweg_protocol::{BrokerId, DirectoryId, TopicId, TopicPartition};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};

use super::growth::{Growth, MeasuredDisk};
use super::in_force::partitions_needing;
use crate::metadata::image::{Image, Topic};
use crate::metadata::record::SAFE_DEFAULTS_SINCE;
use crate::metadata::space_stop::{SpaceStop, StopCause, StopTopics};

/// The share of a limit at which its topics resume.
const RESUME_PERCENT: u128 = 95;

/// The share of a limit from which the check warns.
pub(super) const NEAR_PERCENT: u128 = 90;

/// Stopped topics that have not shrunk for this long have nothing more to free.
const SETTLED_AFTER: Duration = Duration::from_secs(10);

/// The most protected topics that a stop lists in the metadata.
const PROTECTED_MAX: usize = 1_000;

/// The state of one disk.
#[derive(Debug)]
pub struct DiskSharing {
    broker: BrokerId,
    /// `None` while floods are not stopped.
    growth: Option<Growth>,
    /// The stops of limits and floods.
    stops: Vec<SpaceStop>,
    /// The stop of a full disk. Only the leaders on other disks need it.
    full: Option<SpaceStop>,
    limits: Vec<LimitUse>,
    flood_bytes_min: Option<u64>,
    /// The bytes of the stopped topics, and since when they have not fallen.
    stopped: Option<(u64, Monotonic)>,
}

/// How much of a limit is used on one disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LimitUse {
    pub rule: TopicRule,
    pub bytes: u64,
    pub bytes_max: u64,
    pub is_stopped: bool,
}

/// The bytes that the leaders on a disk may append to a topic until the next measurement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicAllowance {
    /// The bytes that are left, and the explanation for producers once they are used up.
    pub bytes_left: Option<(u64, Arc<str>)>,
    /// Whether the topic must leave free space for other topics.
    pub leaves_space: bool,
    /// The rooms of the disk and of the topic's limits.
    rooms: Vec<Room>,
}

/// The room of a limit or a disk, with the logs that share it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Room {
    bytes: u64,
    log_bytes: u64,
    logs: u64,
}

/// A topic of users on the disk.
struct TopicOnDisk<'a> {
    id: TopicId,
    name: &'a str,
    /// Without the copies that a move is still adding.
    bytes: u64,
    logs: u64,
    is_stopped: bool,
    allowance: TopicAllowance,
}

impl DiskSharing {
    /// Continues with the stops that an earlier start of the broker has reported.
    pub fn resume(image: &Image, broker: BrokerId, directory: DirectoryId) -> Self {
        let mut stops = image.space_stops(broker).to_vec();
        stops.retain(|stop| stop.directory == directory);
        let full = stops.iter().find(|stop| stop.cause == StopCause::Full).cloned();
        stops.retain(|stop| stop.cause != StopCause::Full);
        let mut growth = Growth::of(stops.iter().filter_map(|stop| match stop.cause {
            StopCause::Flood { topic, growth_bytes, .. } => Some((topic, growth_bytes)),
            StopCause::Limit { .. } | StopCause::Full => None,
        }));
        if planted(Defect::ForgetGrowth) {
            growth = Growth::default();
        }
        let growth = Some(growth);
        Self {
            broker,
            growth,
            stops,
            full,
            limits: Vec::new(),
            flood_bytes_min: None,
            stopped: None,
        }
    }

    /// The stops of limits and floods.
    pub fn stops(&self) -> &[SpaceStop] {
        &self.stops
    }

    /// The stops for the metadata: those of limits and floods, and that of a full disk.
    pub fn reported_stops(&self) -> impl Iterator<Item = &SpaceStop> {
        self.stops.iter().chain(&self.full)
    }

    /// All limits of the cluster, as of the last measurement.
    pub fn limits(&self) -> &[LimitUse] {
        &self.limits
    }

    /// A topic that takes no more than this is no flood. `None` if floods are not stopped.
    pub const fn flood_bytes_min(&self) -> Option<u64> {
        self.flood_bytes_min
    }

    /// Takes a measurement, and returns the allowances of the topics that can be stopped. `obeyed`
    /// has the stops that this broker's leaders know from the metadata.
    pub fn measure(
        &mut self,
        image: &Image,
        disk: &MeasuredDisk,
        obeyed: &[SpaceStop],
    ) -> BTreeMap<TopicId, TopicAllowance> {
        self.growth = image.shares_disks().then(|| {
            // Growth from before `share_disks` was switched on is no flood.
            let Some(mut growth) = self.growth.take() else { return Growth::beginning_at(disk) };
            growth.measure(image, self.broker, disk);
            growth
        });
        self.flood_bytes_min = image.shares_disks().then(|| disk.usage().capacity() / 100);
        let mut topics = self.topics_by_name(image, disk);
        let mut stops = self.judge_limits(image, disk, &mut topics);
        if image.shares_disks() {
            stops.extend(self.judge_floods(image, disk, &mut topics, obeyed));
        }
        if image.metadata_version() < SAFE_DEFAULTS_SINCE {
            for stop in &mut stops {
                stop.topics = None;
            }
        }
        let bytes = topics.iter().filter(|topic| topic.is_stopped).map(|topic| topic.bytes).sum();
        let is_unchanged = stops.iter().all(|stop| stop.is_among(&self.stops));
        let steady = self.stopped.filter(|(former, _)| is_unchanged && bytes >= *former);
        self.stopped = Some((bytes, steady.map_or(disk.time, |(_, since)| since)));
        self.stops = stops;
        let can_tell = image.brokers().len() > 1 && image.metadata_version() >= SAFE_DEFAULTS_SINCE;
        self.full = (can_tell && disk.free_bytes == 0).then(|| stop_on(disk, StopCause::Full));
        topics.into_iter().map(|topic| (topic.id, topic.allowance)).collect()
    }

    fn is_settled(&self, disk: &MeasuredDisk) -> bool {
        self.stopped.is_some_and(|(_, since)| disk.time.since(since) >= SETTLED_AFTER)
    }

    fn topics_by_name<'a>(&self, image: &'a Image, disk: &MeasuredDisk) -> Vec<TopicOnDisk<'a>> {
        let mut sizes: BTreeMap<TopicId, (u64, u64)> = BTreeMap::new();
        for (partition, log_bytes) in &disk.logs {
            let counts = image.partition(*partition).is_some_and(|it| !it.is_added(self.broker));
            let (bytes, logs) = sizes.entry(partition.topic).or_default();
            *bytes += if counts { *log_bytes } else { 0 };
            *logs += 1;
        }
        let on_disk = |(id, (bytes, logs))| {
            let name = image.topic(id).filter(|topic| topic.is_user_topic())?.name.as_str();
            let allowance = TopicAllowance::default();
            Some(TopicOnDisk { id, name, bytes, logs, is_stopped: false, allowance })
        };
        let mut topics: Vec<_> = sizes.into_iter().filter_map(on_disk).collect();
        topics.sort_unstable_by_key(|topic| topic.name);
        topics
    }

    /// Returns the stops of floods, and completes the allowances.
    fn judge_floods(
        &self,
        image: &Image,
        disk: &MeasuredDisk,
        topics: &mut [TopicOnDisk<'_>],
        obeyed: &[SpaceStop],
    ) -> Vec<SpaceStop> {
        let mut floods = self.find_floods(disk, topics);
        let mut others = disk.written.clone();
        others.retain(|id| image.topic(*id).is_some_and(|topic| topic.is_user_topic()));
        others.retain(|id| floods.iter().all(|(flood, _)| flood != id));
        if others.is_empty() {
            others.extend(floods.pop().map(|(last, _)| last));
        }
        let mut floods: BTreeMap<_, _> = floods.into_iter().collect();
        // An idle topic may be written before the next measurement.
        let has_neighbours = topics.len() - floods.len() > 1;
        let room = Room::shared_by(topics, disk.room_bytes());
        for topic in topics {
            topic.allowance.rooms.push(room);
            let Some(stop) = floods.get_mut(&topic.id) else {
                topic.allowance.leaves_space =
                    has_neighbours || others.iter().any(|other| *other != topic.id);
                continue;
            };
            topic.is_stopped = true;
            stop.topics = Some(topic.facts(disk, self.protected(image, disk, &others)));
            // Afterwards the metadata decides, and lets the topic go on if this disk can be spared.
            if !stop.is_among(obeyed) {
                topic.allowance.reduce(0, &stop.explanation(self.broker).into());
            }
        }
        floods.into_values().collect()
    }

    /// Those of the `written` topics that need the disk, or else all of them, by name.
    fn protected(
        &self,
        image: &Image,
        disk: &MeasuredDisk,
        written: &BTreeSet<TopicId>,
    ) -> Vec<TopicId> {
        let needs_disk = |topic: &Topic| {
            let mut needing = partitions_needing(topic, self.broker);
            needing.any(|it| disk.logs.contains_key(&TopicPartition::new(topic.id, it.index)))
        };
        let (needing, others): (Vec<_>, Vec<_>) =
            written.iter().filter_map(|id| image.topic(*id)).partition(|topic| needs_disk(topic));
        let mut protected = if needing.is_empty() { others } else { needing };
        protected.sort_unstable_by_key(|topic| topic.name.as_str());
        protected.iter().take(PROTECTED_MAX).map(|topic| topic.id).collect()
    }

    /// Returns the stops of limits, and reduces the allowances to what the limits leave.
    fn judge_limits(
        &mut self,
        image: &Image,
        disk: &MeasuredDisk,
        topics: &mut [TopicOnDisk<'_>],
    ) -> Vec<SpaceStop> {
        let capacity = disk.usage().capacity();
        let mut stops = Vec::new();
        self.limits.clear();
        for (name, rule) in image.settings().topic_rules() {
            let RuleDemand::Space(limit) = rule.demand else { continue };
            let first = topics.partition_point(|topic| topic.name < rule.pattern.start());
            let count = topics[first..].partition_point(|topic| rule.pattern.matches(topic.name));
            let covered = &mut topics[first..first + count];
            let bytes = covered.iter().map(|topic| topic.bytes).sum();
            let bytes_max = limit.bytes_of(capacity);
            let cause = StopCause::Limit { name: name.clone(), value: rule.value() };
            let largest = covered.iter().max_by_key(|topic| topic.bytes);
            let topics = largest.map(|topic| topic.facts(disk, Vec::new()));
            let stop = SpaceStop { topics, ..stop_on(disk, cause) };
            let mut used = LimitUse { rule: rule.clone(), bytes, bytes_max, is_stopped: false };
            let is_shrinking = stop.is_among(&self.stops) && !self.is_settled(disk);
            used.is_stopped = used.exceeds(if is_shrinking { RESUME_PERCENT } else { 100 });
            let bytes_left =
                if used.is_stopped { 0 } else { (bytes_max - bytes).saturating_add(1) };
            let explanation = stop.explanation(self.broker).into();
            let room = Room::shared_by(covered, bytes_left);
            for topic in covered {
                topic.is_stopped |= used.is_stopped;
                topic.allowance.reduce(bytes_left, &explanation);
                topic.allowance.rooms.push(room);
            }
            stops.extend(used.is_stopped.then_some(stop));
            self.limits.push(used);
        }
        stops
    }

    /// Lists the floods that are stopped already, and then the largest.
    fn find_floods(
        &self,
        disk: &MeasuredDisk,
        topics: &[TopicOnDisk<'_>],
    ) -> Vec<(TopicId, SpaceStop)> {
        let Some((growth, bytes_min)) = self.growth.as_ref().zip(self.flood_bytes_min) else {
            return Vec::new();
        };
        let free_bytes = disk.free_bytes;
        let mut floods = Vec::new();
        for topic in topics.iter().map(|topic| topic.id) {
            let growth_bytes = growth.bytes(topic);
            let former = self.stops.iter().find(|stop| stop.flooding_topic() == Some(topic));
            let is_flood = growth_bytes > free_bytes.max(bytes_min);
            let stop = match former {
                Some(_) if self.is_settled(disk) && !is_flood => continue,
                Some(stop) if growth_bytes > free_bytes / 2 => stop.clone(),
                None if is_flood => {
                    stop_on(disk, StopCause::Flood { topic, growth_bytes, free_bytes })
                }
                _ => continue,
            };
            floods.push(((former.is_none(), Reverse(growth_bytes)), topic, stop));
        }
        floods.sort_by_key(|(rank, ..)| *rank);
        floods.into_iter().map(|(_, topic, stop)| (topic, stop)).collect()
    }
}

fn stop_on(disk: &MeasuredDisk, cause: StopCause) -> SpaceStop {
    SpaceStop { directory: disk.directory, path: disk.path.clone(), cause, topics: None }
}

impl TopicOnDisk<'_> {
    /// The facts for a stop of which this is the largest topic.
    fn facts(&self, disk: &MeasuredDisk, protected: Vec<TopicId>) -> StopTopics {
        StopTopics { largest: self.id, has_jobs: disk.with_jobs.contains(&self.id), protected }
    }
}

impl Room {
    fn shared_by(topics: &[TopicOnDisk<'_>], bytes: u64) -> Self {
        let log_bytes = topics.iter().map(|topic| topic.bytes).sum();
        Self { bytes, log_bytes, logs: topics.iter().map(|topic| topic.logs).sum() }
    }

    /// A log's share by its size. A small log gets an equal share, because it frees too little to
    /// be worth frequent work.
    fn share_of(self, log_bytes: u64) -> u64 {
        let scaled = u128::from(self.bytes) * u128::from(log_bytes);
        let by_size = scaled / u128::from(self.log_bytes.max(1));
        u64::try_from(by_size).unwrap_or(u64::MAX).max(self.bytes / self.logs.max(1))
    }
}

impl LimitUse {
    /// Whether the topics will soon be stopped.
    pub fn is_near(&self) -> bool {
        !self.is_stopped && self.exceeds(NEAR_PERCENT)
    }

    fn exceeds(&self, percent: u128) -> bool {
        u128::from(self.bytes) * 100 > u128::from(self.bytes_max) * percent
    }
}

impl TopicAllowance {
    /// The slack of one of the topic's logs; `None` if the whole log is within its slack.
    pub fn slack_bytes(&self, log_bytes: u64) -> Option<u64> {
        let slack = self.rooms.iter().map(|room| room.share_of(log_bytes)).min();
        slack.filter(|slack| *slack < log_bytes)
    }

    fn reduce(&mut self, bytes: u64, explanation: &Arc<str>) {
        if self.bytes_left.as_ref().is_none_or(|(left, _)| bytes < *left) {
            self.bytes_left = Some((bytes, Arc::clone(explanation)));
        }
    }
}
