//! The figures that only queues have: their unfinished records by state, their lost locks, and a
//! full disk that stops them.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::iter::Sum;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{
    DescribedBroker, DescribedGroup, GroupDetails, GroupProgress, LostLocks, QueuePartition,
};
use thalweg_client::{Admin, BrokerId, Offset, PartitionIndex, TopicId};

use super::queue_findings::QueueFindings;
use crate::broker_state::full_directories;
use crate::values::{grouped, signed_ms};

/// The unfinished records of a queue. They add up to its lag.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct QueueRecords {
    /// Records that a worker can get now.
    pub ready: u64,
    /// Records on which workers are working.
    pub locked: u64,
    /// Records that wait for their back-off or their time of delivery.
    pub delayed: u64,
    /// Records behind an earlier record of their key, an open transaction, or a limit.
    pub waiting: u64,
    /// Records whose dead letters are not written yet. Tables call them `unwritten`.
    pub dead: u64,
}

impl QueueRecords {
    /// The names of the states for people, in the order of [`Self::counts`]. The word "dead" is
    /// left to the dead jobs.
    pub const STATES: [&str; 5] = ["ready", "locked", "delayed", "waiting", "unwritten"];

    pub(super) const fn of(it: &QueuePartition) -> Self {
        let QueuePartition { ready, locked, delayed, waiting, dead, .. } = *it;
        Self { ready, locked, delayed, waiting, dead }
    }

    pub const fn counts(self) -> [u64; 5] {
        [self.ready, self.locked, self.delayed, self.waiting, self.dead]
    }
}

impl Sum for QueueRecords {
    fn sum<I: Iterator<Item = Self>>(records: I) -> Self {
        records.fold(Self::default(), |sum, part| Self {
            ready: sum.ready + part.ready,
            locked: sum.locked + part.locked,
            delayed: sum.delayed + part.delayed,
            waiting: sum.waiting + part.waiting,
            dead: sum.dead + part.dead,
        })
    }
}

/// Names the states that have records; empty if there are none.
impl fmt::Display for QueueRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let states = Self::STATES.into_iter().zip(self.counts()).filter(|(_, count)| *count > 0);
        let parts = states.map(|(state, count)| format!("{} {state}", grouped(count)));
        f.write_str(&parts.collect::<Vec<_>>().join(", "))
    }
}

/// The queues among some described groups, and the progress and the hidden and former topics of
/// all these groups.
#[derive(Clone, Debug, Default)]
pub struct Queues {
    by_name: BTreeMap<String, MonitoredQueue>,
    hidden_topics: BTreeMap<String, u32>,
    former_topics: BTreeMap<String, Vec<String>>,
    progress: BTreeMap<String, GroupProgress>,
    unused_for: BTreeMap<String, Duration>,
}

#[derive(Clone, Debug)]
pub(super) struct MonitoredQueue {
    partitions: HashMap<(TopicId, PartitionIndex), QueuePartition>,
    /// Whether a record was finished in the last minute.
    is_advancing: bool,
    /// The coordinator, if its disk is too full to store locks and acknowledgements.
    pub(super) full_broker: Option<BrokerId>,
    pub(super) lost_locks: LostLocks,
}

impl Queues {
    /// Separates the descriptions from the figures of those groups that are queues. Removes their
    /// former topics, so that no lag and no diagnosis counts them.
    pub fn split(details: Vec<GroupDetails>) -> (Vec<DescribedGroup>, Self) {
        let mut groups = Vec::new();
        let mut queues = Self::default();
        for mut details in details {
            correct_lag(&mut details);
            queues
                .unused_for
                .extend(details.unused_for.map(|time| (details.group.group.clone(), time)));
            let GroupDetails { mut group, queue, hidden_topics, former_topics, progress, .. } =
                details;
            queues.progress.extend(progress.map(|progress| (group.group.clone(), progress)));
            if let Some(figures) = queue {
                let partitions =
                    figures.iter().map(|entry| ((entry.topic, entry.partition), *entry)).collect();
                let is_advancing = group.commits_per_minute > 0;
                let lost_locks = LostLocks::default();
                let queue =
                    MonitoredQueue { partitions, is_advancing, full_broker: None, lost_locks };
                queues.by_name.insert(group.group.clone(), queue);
            }
            if hidden_topics > 0 {
                queues.hidden_topics.insert(group.group.clone(), hidden_topics);
            }
            if !former_topics.is_empty() {
                let former = group.offsets.extract_if(.., |it| former_topics.contains(&it.topic));
                let names = former.map(|topic| topic.name).collect();
                queues.former_topics.insert(group.group.clone(), names);
            }
            groups.push(group);
        }
        (groups, queues)
    }

    pub(super) fn unused_for(&self, group: &str) -> Option<Duration> {
        self.unused_for.get(group).copied()
    }

    /// The number of the group's topics that the user may not describe.
    pub(super) fn hidden_topics(&self, group: &str) -> u32 {
        self.hidden_topics.get(group).copied().unwrap_or(0)
    }

    /// The names of the topics that the group has left.
    pub(super) fn former_topics(&self, group: &str) -> Vec<String> {
        self.former_topics.get(group).cloned().unwrap_or_default()
    }

    pub(super) fn progress(&self, group: &str) -> Option<&GroupProgress> {
        self.progress.get(group)
    }

    pub(super) fn get(&self, group: &str) -> Option<&MonitoredQueue> {
        self.by_name.get(group)
    }

    /// Whether any queue has unfinished records.
    pub(crate) fn have_lag(&self) -> bool {
        self.by_name.values().any(MonitoredQueue::has_lag)
    }

    /// Asks the brokers for the causes that the descriptions do not show. `brokers` must include
    /// those with a full disk.
    pub(crate) async fn find_causes(&mut self, admin: &Admin, brokers: &[DescribedBroker]) {
        self.find_full_disks(admin, brokers).await;
        if self.by_name.is_empty() {
            return;
        }
        let lost = admin.lost_locks(self.by_name.keys().cloned().collect()).await;
        for (name, lost_locks) in lost.unwrap_or_default() {
            self.by_name.entry(name).and_modify(|queue| queue.lost_locks = lost_locks);
        }
    }

    /// Marks the queues with a lag whose coordinator has no space even for their state. Sends no
    /// request unless one of `brokers` has a full disk.
    async fn find_full_disks(&mut self, admin: &Admin, brokers: &[DescribedBroker]) {
        if brokers.iter().all(|broker| full_directories(broker).next().is_none()) {
            return;
        }
        for (name, queue) in self.by_name.iter_mut().filter(|(_, queue)| queue.has_lag()) {
            let Ok(coordinator) = admin.find_coordinator(name).await else { continue };
            let Some(broker) = brokers.iter().find(|it| it.id == coordinator.broker) else {
                continue;
            };
            let full = full_directories(broker).filter(|it| it.is_full_for_consumers).count();
            // It is not known which disk stores the queue's state. So if only some disks are full,
            // the queue counts as stopped only if it finishes no records.
            let is_stopped = full > 0 && (full == broker.directories.len() || !queue.is_advancing);
            queue.full_broker = is_stopped.then_some(broker.id);
        }
    }
}

/// Replaces the lag in partitions without an offset. A description counts it from the start of the
/// log, but the reader may have begun anywhere.
pub(crate) fn correct_lag(details: &mut GroupDetails) {
    if details.queue.is_some() {
        return;
    }
    let watched = details.progress.iter().flat_map(|progress| &progress.partitions);
    let watched: HashMap<_, _> = watched.map(|it| ((it.topic, it.partition), it)).collect();
    for topic in &mut details.group.offsets {
        for offset in topic.partitions.iter_mut().filter(|it| it.committed == Offset::NONE) {
            let watched = watched.get(&(topic.topic, offset.partition));
            offset.lag_records = watched.and_then(|it| it.lag_records).map_or(-1, u64::cast_signed);
            offset.lag_ms = watched.and_then(|it| it.lag_age).map_or(-1, signed_ms);
        }
    }
}

impl MonitoredQueue {
    /// `None` if the lag in the partition is not known.
    pub(super) fn partition(
        &self,
        topic: TopicId,
        index: PartitionIndex,
    ) -> Option<&QueuePartition> {
        self.partitions.get(&(topic, index))
    }

    pub(super) fn records(&self) -> QueueRecords {
        self.partitions.values().map(QueueRecords::of).sum()
    }

    pub(super) fn findings(&self) -> QueueFindings {
        self.partitions.values().map(QueueFindings::of).sum()
    }

    fn has_lag(&self) -> bool {
        self.records() != QueueRecords::default()
    }
}
