//! Stands in for a shard and its logs: keeps the state that the events lead to, and passes it to
//! the real watch, metrics and diagnosis.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use thalweg_client::admin::GroupDetails;
use thalweg_config::BrokerConfig;
use thalweg_groups::{GroupObservation, GroupReaders, GroupWatch, ObservedPartition};
use thalweg_metrics::{GroupShown, Metrics};
use thalweg_operations::monitor::{Diagnosed, Queues, Status};
use thalweg_operations::transactions::Holds;
use thalweg_progress::{GroupPosition, QueueFigures};
use thalweg_protocol::native::{
    AssignedTopic, DescribeGroupsResponse, DescribedGroup, DescribedMember, DescribedOffset,
    DescribedProgress, DescribedQueue, DescribedQueuePartition, DescribedTopicOffsets, GroupKind,
    GroupState, GroupSubscription, GroupUsage,
};
use thalweg_protocol::{
    GroupEpoch, LeaderEpoch, MemberEpoch, Offset, PartitionIndex, TimestampMs, TopicId,
    TopicPartition,
};
use thalweg_runtime::Monotonic;

use crate::events::{Events, PARTITIONS, TimelineEvent};

/// The default of `groups.lag_interval_ms`, and the time that a round takes.
const ROUND_MS: i64 = 5_020;

/// The time between two descriptions. It meets every phase of the rounds and of the commits.
const SAMPLE_MS: i64 = 7_300;

pub(crate) const SCRAPE_MS: i64 = 60_000;

/// The wall-clock time at which a timeline begins.
const START_MS: i64 = 1_800_000_000_000;

/// A shard takes this many native commits that move forward for resets.
const FORWARD_RESETS_MAX: usize = 2;

const GROUP: &str = "readers";

pub(crate) struct StatusSample {
    pub(crate) ms: i64,
    pub(crate) status: Status,
    pub(crate) text: String,
}

#[derive(Default)]
pub(crate) struct Replayed {
    pub(crate) samples: Vec<StatusSample>,
    /// The text of the metrics at each scrape.
    pub(crate) scrapes: Vec<String>,
}

/// Takes either samples of the diagnosis, or scrapes of the metrics.
pub(crate) fn replay(events: &Events, scrapes: bool) -> Replayed {
    let metrics = scrapes.then(|| Metrics::new(&BrokerConfig::default()));
    let mut shard = ShardModel { topic: Some(TopicId::random()), ..ShardModel::default() };
    let mut watch = GroupWatch::default();
    let mut replayed = Replayed::default();
    let mut round_ms = ROUND_MS / 2;
    let mut look_ms = 0;
    for (ms, event) in events {
        while round_ms.min(look_ms) < *ms {
            shard.ms = round_ms.min(look_ms);
            if round_ms <= look_ms {
                shard.round(&mut watch, metrics.as_deref());
                round_ms += ROUND_MS;
            } else if let Some(metrics) = &metrics {
                replayed.scrapes.push(metrics.render());
                look_ms += SCRAPE_MS;
            } else {
                replayed.samples.extend(shard.exists().then(|| shard.sample(&watch)));
                look_ms += SAMPLE_MS;
            }
        }
        shard.ms = *ms;
        shard.apply(event, &mut watch);
    }
    replayed
}

#[derive(Default)]
struct Log {
    /// Each end with the time at which the log reached it.
    ends: Vec<(i64, i64)>,
    /// The offset and its time.
    commit: Option<(i64, i64)>,
    jobs: Option<QueueFigures>,
}

#[derive(Default)]
struct ShardModel {
    ms: i64,
    topic: Option<TopicId>,
    logs: [Log; PARTITIONS],
    is_stable: bool,
    is_classic: bool,
    protocol_type: String,
    members: Vec<(u64, Vec<usize>)>,
    epoch: i32,
    empty_since_ms: Option<i64>,
    silent_since_ms: Option<i64>,
    missing_topic: Option<String>,
    record_age_ms: i64,
    commits: u64,
    recent_commits_ms: VecDeque<i64>,
    /// The last commit or delivery.
    active_ms: Option<i64>,
    finish_ms: Option<i64>,
    /// The times of the commits that have moved forward, if commits are native.
    forward_ms: Option<BTreeSet<i64>>,
}

const fn wall(ms: i64) -> TimestampMs {
    TimestampMs::new(START_MS + ms)
}

fn index(partition: usize) -> PartitionIndex {
    PartitionIndex::new(partition.try_into().unwrap())
}

impl ShardModel {
    fn apply(&mut self, event: &TimelineEvent, watch: &mut GroupWatch) {
        match *event {
            TimelineEvent::End { partition, offset } => {
                self.logs[partition].ends.push((offset, self.ms));
            }
            TimelineEvent::Commit { partition, offset } => {
                self.active_ms = Some(self.ms);
                if let Some(times) = &mut self.forward_ms
                    && self.logs[partition].commit.is_none_or(|(before, _)| before < offset)
                {
                    times.insert(self.ms);
                }
                self.commit(partition, offset);
            }
            TimelineEvent::Group { is_stable, ref kind, ref protocol_type } => {
                self.is_stable = is_stable;
                self.is_classic = kind == "classic";
                self.protocol_type =
                    if self.is_classic { protocol_type.clone() } else { String::new() };
            }
            TimelineEvent::Members(ref members) if *members != self.members => {
                self.members.clone_from(members);
                self.epoch += 1;
                self.empty_since_ms = Some(self.ms);
                self.silent_since_ms = None;
            }
            TimelineEvent::Delivery => self.active_ms = Some(self.ms),
            TimelineEvent::Jobs { partition, ready, locked, finished } => {
                self.logs[partition].jobs =
                    Some(QueueFigures { ready, locked, ..QueueFigures::default() });
                if self.logs[partition].commit.is_none_or(|(start, _)| start < finished) {
                    self.finish_ms = Some(self.ms);
                    self.commit(partition, finished);
                }
            }
            TimelineEvent::Silence => self.silent_since_ms = Some(self.ms),
            TimelineEvent::Misspelling => self.missing_topic = Some("ordres".to_owned()),
            TimelineEvent::OldTimestamps => self.record_age_ms = START_MS / 10,
            TimelineEvent::NativeCommits => self.forward_ms = Some(BTreeSet::new()),
            TimelineEvent::NewCoordinator => *watch = GroupWatch::default(),
            TimelineEvent::Members(_) | TimelineEvent::Traffic { .. } | TimelineEvent::Stop => {}
        }
    }

    fn commit(&mut self, partition: usize, offset: i64) {
        self.logs[partition].commit = Some((offset, self.ms));
        self.commits += 1;
        self.recent_commits_ms.push_back(self.ms);
        while self.recent_commits_ms[0] < self.ms - 60_000 {
            self.recent_commits_ms.pop_front();
        }
    }

    fn has_offsets(&self) -> bool {
        self.logs.iter().any(|log| log.commit.is_some())
    }

    fn exists(&self) -> bool {
        self.has_offsets() || !self.members.is_empty()
    }

    fn is_queue(&self) -> bool {
        self.logs[0].jobs.is_some()
    }

    fn readers(&self) -> GroupReaders {
        let is_empty = self.members.is_empty();
        let direct_ms = self.active_ms.filter(|_| is_empty && self.active_ms > self.empty_since_ms);
        let was_reset = self.forward_ms.as_ref().is_some_and(|it| it.len() <= FORWARD_RESETS_MAX);
        let owners = self.members.iter().flat_map(|(member, owned)| {
            let partitions = owned
                .iter()
                .filter_map(|number| Some(TopicPartition::new(self.topic?, index(*number))));
            partitions.map(|partition| (partition, member.to_string().into()))
        });
        GroupReaders {
            owners: owners.filter(|_| !self.is_queue()).collect(),
            members: self.members.iter().map(|(number, _)| number.to_string().into()).collect(),
            epoch: GroupEpoch::new(if self.exists() { self.epoch } else { 0 }),
            direct_time: direct_ms.filter(|_| !was_reset).map(wall),
            unused_since: self.active_ms.max(self.empty_since_ms).filter(|_| is_empty).map(wall),
            ..GroupReaders::NONE
        }
    }

    fn partitions(&self) -> Vec<ObservedPartition> {
        let is_read = self.has_offsets() || self.members.iter().any(|(_, owned)| !owned.is_empty());
        let observed = |(number, log): (usize, &Log)| {
            let committed = log.commit.map_or(-1, |(offset, _)| offset);
            let end = Offset::new(log.ends.last().unwrap().0);
            let next = log.ends.get(log.ends.partition_point(|(end, _)| *end <= committed));
            let commit_ms =
                if self.is_queue() { self.finish_ms } else { log.commit.map(|it| it.1) };
            // A commit may have been recorded before the acknowledgement of its last record.
            let end = end.max(Offset::new(committed));
            let lag = end.get() - committed.max(0);
            ObservedPartition {
                partition: TopicPartition::new(self.topic.unwrap(), index(number)),
                committed: Offset::new(committed),
                commit_time: commit_ms.map_or(TimestampMs::NONE, wall),
                position: Some(GroupPosition {
                    committed: Offset::new(committed),
                    log_start: Offset::ZERO,
                    high_watermark: end,
                    lag_records: log.jobs.map_or(lag, |jobs| jobs.lag_records()),
                    last_stable: end,
                    stable_records_end: end,
                }),
                next_time: next.map(|(_, ms)| wall(ms - self.record_age_ms)),
                ready: log.jobs.map(|jobs| jobs.ready),
            }
        };
        self.logs.iter().enumerate().filter(|_| is_read).map(observed).collect()
    }

    fn with_observation<T>(&self, use_it: impl FnOnce(&GroupObservation<'_>) -> T) -> T {
        use_it(&GroupObservation {
            now: Monotonic::from_ms(self.ms.unsigned_abs()),
            wall: wall(self.ms),
            readers: &self.readers(),
            partitions: &self.partitions(),
        })
    }

    fn age_ms(&self, partition: &ObservedPartition) -> i64 {
        partition.next_time.map_or(0, |time| wall(self.ms).since(time))
    }

    fn jobs(&self, partitions: &[ObservedPartition]) -> Vec<QueueFigures> {
        let with_age = |(log, partition): (&Log, &ObservedPartition)| {
            let jobs = log.jobs?;
            let age = Duration::from_millis(self.age_ms(partition).unsigned_abs());
            Some(QueueFigures { due_age: (jobs.ready > 0).then_some(age), ..jobs })
        };
        self.logs.iter().zip(partitions).filter_map(with_age).collect()
    }

    fn round(&self, watch: &mut GroupWatch, metrics: Option<&Metrics>) {
        self.with_observation(|seen| {
            watch.observe(seen);
            let Some(metrics) = metrics else { return };
            let mut update = metrics.groups.begin();
            let progress = watch.report(seen);
            if self.exists() {
                let positions: Vec<_> =
                    seen.partitions.iter().filter_map(|it| it.position).collect();
                let jobs = self.jobs(seen.partitions);
                let shown = GroupShown {
                    members: self.members.len(),
                    state: "stable",
                    rebalances: 0,
                    stall: Duration::ZERO,
                    commits: self.commits,
                    unknown: 0,
                    positions: &positions,
                    queue: self.is_queue().then_some(&jobs[..]),
                    progress: &progress,
                };
                update.group(GROUP, &shown);
            } else if progress.restarts > 0 {
                update.group(GROUP, &GroupShown::between_restarts(&progress));
            }
            update.end(true);
        });
    }

    fn sample(&self, watch: &GroupWatch) -> StatusSample {
        let response = self.with_observation(|seen| self.describe(seen, watch.report(seen)));
        let (groups, queues) = Queues::split(GroupDetails::all_of(response));
        let diagnosed = Diagnosed::once(&groups[0], &queues, &Holds::default());
        StatusSample { ms: self.ms, status: diagnosed.status, text: diagnosed.diagnosis }
    }

    fn describe(
        &self,
        seen: &GroupObservation<'_>,
        progress: DescribedProgress,
    ) -> DescribeGroupsResponse {
        let offsets = (!seen.partitions.is_empty()).then(|| DescribedTopicOffsets {
            topic: self.topic.unwrap(),
            name: "orders".to_owned(),
            partitions: seen.partitions.iter().map(|it| self.offset(it)).collect(),
        });
        let recent = self.recent_commits_ms.iter().filter(|ms| **ms >= self.ms - 60_000);
        let group = DescribedGroup {
            error: None,
            group: GROUP.to_owned(),
            kind: if self.is_classic { GroupKind::Classic } else { GroupKind::Consumer },
            state: match (self.members.len(), self.is_stable) {
                (0, _) => GroupState::Empty,
                (_, true) => GroupState::Stable,
                (_, false) => GroupState::Assigning,
            },
            epoch: seen.readers.epoch,
            assignor: String::new(),
            members: self
                .members
                .iter()
                .map(|(number, owned)| self.member(*number, owned))
                .collect(),
            offsets: offsets.into_iter().collect(),
            rebalances: 0,
            stall_ms: 0,
            commits_per_minute: recent.count().try_into().unwrap(),
        };
        let jobs = seen.partitions.iter().zip(self.jobs(seen.partitions)).map(described_jobs);
        let queue = DescribedQueue { group: GROUP.to_owned(), partitions: jobs.collect() };
        let usage = GroupUsage {
            group: GROUP.to_owned(),
            former_topics: Vec::new(),
            unused_ms: None,
            protocol_type: self.protocol_type.clone(),
            missing_topics: self.missing_topic.iter().cloned().collect(),
            progress: Some(progress),
        };
        DescribeGroupsResponse {
            groups: vec![group],
            queues: self.is_queue().then_some(queue).into_iter().collect(),
            filtered: Vec::new(),
            usage: vec![usage],
        }
    }

    fn offset(&self, seen: &ObservedPartition) -> DescribedOffset {
        let position = seen.position.unwrap();
        let partition = seen.partition.partition;
        let owner =
            self.members.iter().find(|(_, owned)| owned.iter().any(|it| index(*it) == partition));
        DescribedOffset {
            partition,
            committed: seen.committed,
            leader_epoch: LeaderEpoch::FIRST,
            log_start: position.log_start,
            high_watermark: position.high_watermark,
            lag_records: position.lag_records,
            lag_ms: self.age_ms(seen),
            owner: owner.map_or_default(|(number, _)| number.to_string()),
            metadata: String::new(),
            commit_time: seen.commit_time,
        }
    }

    fn member(&self, number: u64, owned: &[usize]) -> DescribedMember {
        let name = self.missing_topic.clone().unwrap_or_else(|| "orders".to_owned());
        let partitions = owned.iter().copied().map(index).collect();
        let owned =
            vec![AssignedTopic { topic: self.topic.unwrap(), name: name.clone(), partitions }];
        DescribedMember {
            member: number.to_string(),
            instance: None,
            client_name: String::new(),
            host: String::new(),
            epoch: MemberEpoch::new(self.epoch),
            session_timeout_ms: 45_000,
            heartbeat_age_ms: self.silent_since_ms.map_or(0, |since| self.ms.abs_diff(since)),
            subscription: GroupSubscription { names: vec![name], pattern: None },
            target: owned.clone(),
            owned,
        }
    }
}

fn described_jobs((seen, jobs): (&ObservedPartition, QueueFigures)) -> DescribedQueuePartition {
    DescribedQueuePartition {
        topic: seen.partition.topic,
        partition: seen.partition.partition,
        end: seen.committed,
        ready: jobs.ready,
        locked: jobs.locked,
        delayed: 0,
        waiting: 0,
        dead: 0,
        limit: None,
        limited: 0,
        unexamined: 0,
        dead_jobs: 0,
        lost_jobs: 0,
        due_age_ms: jobs.due_age.map(thalweg_operations::values::ms),
    }
}
