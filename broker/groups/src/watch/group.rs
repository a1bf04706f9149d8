//! Combines the members, runs and partitions of a group into the report of its progress.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use thalweg_protocol::TopicPartition;
use thalweg_protocol::native::{DescribedPartitionProgress, DescribedProgress};
use thalweg_runtime::Monotonic;

use super::membership::{MemberRestarts, MemberWatch, RESTART_GAP_MAX};
use super::observation::{GroupObservation, ObservedPartition};
use super::partition::{ASSUMED_INTERVAL, PartitionWatch, is_all_unread, is_held};
use super::runs::RunWatch;
use super::trend::LagTrend;
use super::usual::UsualLength;

/// The longest commit interval that counts before it has recurred. It may be an incident.
const FIRST_INTERVAL_MAX: Duration = Duration::from_hours(1);

/// The longest commit interval that a group may have had before its shard was loaded.
const FORGOTTEN_INTERVAL_MAX: Duration = Duration::from_mins(15);

/// Covers the time between two observations, and a commit that is a little late.
const SLACK: Duration = Duration::from_secs(10);

/// The least time without progress that is a problem, even for a group that commits often.
const STALL_MIN: Duration = Duration::from_secs(40);

/// The same for a queue, whose jobs differ more in length.
const QUEUE_STALL_MIN: Duration = Duration::from_secs(100);

/// The past of one group.
#[derive(Debug, Default)]
pub struct GroupWatch {
    members: MemberWatch,
    runs: RunWatch,
    partitions: HashMap<TopicPartition, PartitionWatch>,
    trend: LagTrend,
    period_began: Option<Monotonic>,
    /// Whether no log had a record at the last observation of the group's partitions.
    are_logs_empty: bool,
    last_observed: Monotonic,
    was_direct: bool,
    /// The last time with partitions, but without any offset.
    uncommitted_until: Option<Monotonic>,
}

/// The times that follow from a group's commit interval.
#[derive(Clone, Copy, Debug)]
struct CommitLimits {
    /// `None` until the group has shown it.
    interval: Option<Duration>,
    /// The age up to which uncommitted records are normal.
    delay: Duration,
    /// The longest normal time without progress, and without a sign of a direct reader.
    stall: Duration,
}

impl GroupWatch {
    pub fn observe(&mut self, seen: &GroupObservation<'_>) {
        let had_members = self.members.observe(seen.readers, seen.now);
        let has_progressed = self.observe_partitions(seen);
        if !seen.partitions.is_empty() {
            self.are_logs_empty = seen.partitions.iter().all(ObservedPartition::has_empty_log);
        }
        let waiting_since = self.partitions.values().filter_map(|it| it.waiting_since).min();
        if seen.has_offsets() {
            self.uncommitted_until = None;
            self.members.note_progress(waiting_since);
        } else if !seen.partitions.is_empty() {
            self.uncommitted_until = Some(seen.now);
        }
        let limits = self.limits(seen);
        let is_running = had_members || self.is_read(seen, limits);
        self.runs.observe(is_running, has_progressed || waiting_since.is_none(), seen.now);
        self.observe_lag(seen, limits);
        self.last_observed = seen.now;
        self.was_direct = seen.readers.direct_time.is_some();
    }

    /// Whether a reader has ever come back after a pause, so that the group may have a schedule.
    pub const fn has_returned(&self) -> bool {
        self.runs.has_returned
    }

    /// Frees the past of all partitions. The times with and without a reader remain.
    pub fn forget_partitions(&mut self) {
        self.partitions = HashMap::new();
        self.trend = LagTrend::default();
    }

    /// Whether the past matters although the group has ended. A group without offsets ends with its
    /// last member, which may be about to restart.
    pub fn awaits_restart(&self, now: Monotonic) -> bool {
        self.uncommitted_until.is_some_and(|until| now.since(until) <= RESTART_GAP_MAX)
    }

    /// Returns whether any partition has progressed.
    fn observe_partitions(&mut self, seen: &GroupObservation<'_>) -> bool {
        // A backlog must show well before the other partitions count as stuck.
        let backlog_step = self.limits(seen).stall / 4;
        let is_direct = self.was_direct && seen.readers.direct_time.is_some();
        let has_reader = is_direct || !seen.readers.members.is_empty();
        // A new member looks up its first position shortly after it has joined.
        let is_joining =
            !seen.readers.members.is_empty() && self.members.has_changed_since(self.last_observed);
        let mut has_progressed = false;
        let owner_of = |partition: &TopicPartition| seen.readers.owners.get(partition);
        let mut busy_owners = HashSet::new();
        for partition in seen.partitions {
            let entry = self.partitions.entry(partition.partition);
            let watch = entry.or_insert_with(|| PartitionWatch::new(partition));
            has_progressed |= watch.has_progressed(partition);
            if watch.works_on_backlog(partition, backlog_step, seen.now) {
                busy_owners.insert(owner_of(&partition.partition));
            }
            // The commits around a rebalance or a restart show no habit.
            let since = watch.waiting_since.unwrap_or(seen.now);
            if has_reader && !self.members.has_changed_since(since.min(self.last_observed)) {
                watch.learn(partition, seen.now.since(since.max(watch.busy_until)), is_direct);
            }
            if is_joining {
                watch.count_from_end();
            }
            watch.observe(partition, seen);
        }
        if !busy_owners.is_empty() {
            for (partition, watch) in &mut self.partitions {
                let owner = owner_of(partition);
                if owner.is_none() || busy_owners.contains(&owner) {
                    watch.busy_until = seen.now;
                }
            }
        }
        if self.partitions.len() > seen.partitions.len() {
            let read: HashSet<_> = seen.partitions.iter().map(|it| it.partition).collect();
            self.partitions.retain(|partition, _| read.contains(partition));
        }
        has_progressed
    }

    fn observe_lag(&mut self, seen: &GroupObservation<'_>, limits: CommitLimits) {
        // The lag says something about the speed of a reader only while the reader can read.
        let free_lag = |partition: &ObservedPartition| {
            let watch = self.partitions.get(&partition.partition)?;
            let blocked_for = if is_held(partition) && partition.ready.is_none() {
                watch.least_delay(seen.now)
            } else {
                self.stall(watch, seen.now)?
            };
            watch.unread(partition, seen).filter(|_| blocked_for <= limits.delay)
        };
        let lag: Option<u64> = seen.partitions.iter().map(free_lag).sum();
        match lag {
            Some(lag) => self.trend.observe(lag, seen.now),
            None => self.trend = LagTrend::default(),
        }
        let length = seen.now.since(*self.period_began.get_or_insert(seen.now));
        if length >= limits.interval.unwrap_or(ASSUMED_INTERVAL) + SLACK {
            self.period_began = Some(seen.now);
            self.trend.end_period();
            for partition in seen.partitions {
                if let Some(watch) = self.partitions.get_mut(&partition.partition) {
                    watch.end_period(partition, length);
                }
            }
        }
    }

    fn limits(&self, seen: &GroupObservation<'_>) -> CommitLimits {
        let all = || self.partitions.values().map(|watch| watch.intervals);
        let established = all().filter(UsualLength::is_established);
        let first = all().filter(|it| it.count() > 0).map(|it| it.get());
        let first = first.map(|first| first.min(FIRST_INTERVAL_MAX)).max();
        // One or two short gaps may be chance.
        let first = first.filter(|first| *first > ASSUMED_INTERVAL);
        let interval = established.map(|it| it.get()).max().or(first);
        let delay = interval.unwrap_or(ASSUMED_INTERVAL) * 2 + SLACK;
        let stall = delay.max(if seen.is_queue() { QUEUE_STALL_MIN } else { STALL_MIN });
        CommitLimits { interval, delay, stall }
    }

    /// Members have nothing to commit if their group only coordinates, or if its logs are empty.
    fn restarts(&self) -> Option<MemberRestarts> {
        let has_partitions = self.uncommitted_until.is_some() || !self.partitions.is_empty();
        self.members.restarts().filter(|_| has_partitions && !self.are_logs_empty)
    }

    fn is_read(&self, seen: &GroupObservation<'_>, limits: CommitLimits) -> bool {
        !seen.readers.members.is_empty()
            || seen.direct_age().is_some_and(|age| age <= limits.stall)
            || self.restarts().is_some()
    }

    /// The time for which the present reader has left records waiting; `None` without a reader.
    fn stall(&self, watch: &PartitionWatch, now: Monotonic) -> Option<Duration> {
        if self.restarts().is_some() {
            return Some(now.since(watch.waiting_since.unwrap_or(now)));
        }
        let free_since = self.runs.running_since()?.max(watch.busy_until);
        Some(now.since(watch.waiting_since.unwrap_or(now).max(free_since)))
    }

    /// The stall, if it exceeds the group's habits.
    fn stuck_for(
        &self,
        watch: &PartitionWatch,
        partition: &ObservedPartition,
        seen: &GroupObservation<'_>,
        limits: CommitLimits,
    ) -> Option<Duration> {
        // A direct worker with a long job looks like a worker that has gone.
        let has_reader = if partition.ready.is_some() {
            !seen.readers.members.is_empty()
        } else {
            self.is_read(seen, limits)
        };
        let is_standing = !watch.has_progressed(partition) && watch.is_waiting(partition, seen);
        // A new owner needs its own time for a commit.
        let has_new_owner = self.members.has_changed_since(watch.waiting_since?.plus(SLACK));
        let stall_max = if has_new_owner { limits.stall * 2 } else { limits.stall };
        self.stall(watch, seen.now).filter(|stall| has_reader && is_standing && *stall > stall_max)
    }

    /// The progress of the group, with one entry for each of its partitions. `seen` may be newer
    /// than the last observation.
    pub fn report(&self, seen: &GroupObservation<'_>) -> DescribedProgress {
        let limits = self.limits(seen);
        let has_offsets = seen.has_offsets();
        let may_commit_rarely = seen.readers.was_loaded
            && limits.interval.is_none()
            && !seen.is_queue()
            && seen.commit_age().is_some_and(|age| age <= FORGOTTEN_INTERVAL_MAX);
        let may_be_stuck = has_offsets && !may_commit_rarely;
        let mut uncommitted_records = 0;
        let mut partitions = Vec::new();
        for partition in seen.partitions {
            let unseen = PartitionWatch::new(partition);
            let watch = self.partitions.get(&partition.partition).unwrap_or(&unseen);
            let unread = watch.unread(partition, seen);
            if !partition.has_offset() {
                uncommitted_records += unread.unwrap_or(0);
            }
            // A group that has never committed may be reading all the same.
            let is_certain = has_offsets || is_all_unread(partition, seen);
            let lag = unread.filter(|count| partition.has_offset() || (is_certain && *count > 0));
            let age = match lag {
                None => None,
                Some(0) => Some(Duration::ZERO),
                Some(_) if is_all_unread(partition, seen) => {
                    partition.next_time.map(|time| seen.age(time))
                }
                Some(_) => Some(watch.least_delay(seen.now)),
            };
            let stuck = self.stuck_for(watch, partition, seen, limits).filter(|_| may_be_stuck);
            partitions.push(DescribedPartitionProgress {
                topic: partition.partition.topic,
                partition: partition.partition.partition,
                lag_records: lag,
                lag_ms: age.map(ms),
                delay_ms: watch.delay(partition, seen.now).map(ms),
                stuck_ms: stuck.map(ms),
                written_per_hour: watch.written_per_hour,
            });
        }
        let written: u64 = partitions.iter().map(|it| it.written_per_hour).sum();
        let is_read = self.is_read(seen, limits);
        let restarts = self.restarts();
        DescribedProgress {
            commit_interval_ms: limits.interval.map(ms),
            delay_limit_ms: ms(limits.delay),
            absent_ms: (!is_read).then(|| ms(self.runs.paused_for(seen.now))),
            usual_pause_ms: self.runs.usual_pause(seen.now).map(ms),
            direct_age_ms: seen.direct_age().map(ms),
            restarts: restarts.map_or(0, |restarts| restarts.count),
            restarting_ms: restarts.map_or(0, |restarts| ms(restarts.last.since(restarts.first))),
            growth_per_hour: self.trend.growth_per_hour(written),
            uncommitted_records,
            partitions,
        }
    }
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use thalweg_progress::GroupPosition;
    use thalweg_protocol::{GroupEpoch, Offset, PartitionIndex, TimestampMs, TopicId};

    use super::*;
    use crate::watch::GroupReaders;

    fn partition(index: i32) -> TopicPartition {
        TopicPartition::new(TopicId::from_bytes([7; 16]), PartitionIndex::new(index))
    }

    fn observed(index: i32, committed: i64, end: i64) -> ObservedPartition {
        let high_watermark = Offset::new(end);
        let position = GroupPosition {
            committed: Offset::new(committed),
            log_start: Offset::ZERO,
            high_watermark,
            lag_records: end - committed.max(0),
            last_stable: high_watermark,
            stable_records_end: high_watermark,
        };
        ObservedPartition {
            partition: partition(index),
            committed: Offset::new(committed),
            // A commit every five seconds takes five records.
            commit_time: TimestampMs::new(committed * 1_000),
            position: Some(position),
            next_time: None,
            ready: None,
        }
    }

    /// Observes a group every five seconds for five minutes, and returns the last report.
    fn report_after(
        state_at: impl Fn(u32) -> (GroupReaders, Vec<ObservedPartition>),
    ) -> DescribedProgress {
        let mut watch = GroupWatch::default();
        let reports = (0..300).step_by(5).map(|second| {
            let (readers, partitions) = state_at(second);
            let now = Monotonic::from_ms(u64::from(second) * 1_000);
            let wall = TimestampMs::new(i64::from(second) * 1_000);
            let seen = GroupObservation { now, wall, readers: &readers, partitions: &partitions };
            watch.observe(&seen);
            watch.report(&seen)
        });
        reports.collect::<Vec<_>>().pop().unwrap()
    }

    #[test]
    fn backlog_excuses_only_the_partitions_of_its_owner() {
        for (second_owner, is_stuck) in [("a", false), ("b", true)] {
            let owners = [(partition(0), "a".into()), (partition(1), second_owner.into())];
            let members = vec!["a".into(), "b".into()];
            let readers = GroupReaders { members, owners: owners.into(), ..GroupReaders::NONE };
            let report = report_after(|second| {
                (readers.clone(), vec![observed(0, second.into(), 5_000), observed(1, 4, 10)])
            });
            assert_eq!(report.partitions[1].stuck_ms.is_some(), is_stuck, "{second_owner}");
        }
    }

    #[test]
    fn loaded_group_is_stuck_only_after_a_long_silence() {
        let old = TimestampMs::new(-3_600_000);
        let cases = [(false, None, true), (true, None, false), (true, Some(old), true)];
        for (was_loaded, commit_time, is_stuck) in cases {
            let members = vec!["a".into()];
            let readers = GroupReaders { members, was_loaded, ..GroupReaders::NONE };
            let mut partition = observed(0, 4, 10);
            partition.commit_time = commit_time.unwrap_or(partition.commit_time);
            let report = report_after(|_| (readers.clone(), vec![partition]));
            assert_eq!(report.partitions[0].stuck_ms.is_some(), is_stuck, "{commit_time:?}");
        }
    }

    #[test]
    fn restarts_on_empty_logs_are_no_fault() {
        for (end, is_restarting) in [(100, true), (0, false)] {
            let report = report_after(|second| {
                let start = second / 30;
                let members = vec![start.to_string().into()];
                let epoch = GroupEpoch::new(start.cast_signed() + 1);
                (GroupReaders { members, epoch, ..GroupReaders::NONE }, vec![observed(0, -1, end)])
            });
            assert_eq!(report.restarts > 0, is_restarting, "{end}");
        }
    }
}
