//! Metrics of single groups, and of the partitions that they read; both have a maximum number.
//!
//! A series ends when its group or partition is missing in an update, which frees its place. Its
//! counters start at 0 if it appears again. Unknown values have no series, since 0 would look like
//! no lag.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_progress::{GroupPosition, QueueFigures};
use thalweg_protocol::native::DescribedProgress;
use thalweg_protocol::{PartitionIndex, TopicName};
use thalweg_runtime::declare_metrics;
use thalweg_runtime::metrics::{Labelled, Registry, amount};
use thalweg_safeguards::MutexExt;

use crate::queue::QueueGauges;

/// Incomplete updates for which the series of missing groups are kept. While a shard reloads,
/// graphs then have no gap; if it cannot be loaded, its outdated series still end.
const INCOMPLETE_UPDATES_MAX: u64 = 12;

declare_metrics! {
    #[derive(Debug)]
    pub(crate) struct GroupMetrics {
        members: Gauge = "thalweg_group_members", Count, ["group"],
            "Members of the group.";
        states for GROUP_STATES: [Gauge; GROUP_STATES.len()] =
            "thalweg_group_state", Count, ["group", "state"],
            "1 for the group's state, 0 for the others.";
        rebalances: Counter = "thalweg_group_rebalances_total", Count, ["group"],
            "Rebalances of the group.";
        stall: Gauge = "thalweg_group_stall_seconds", Seconds, ["group"],
            "The summed time that partitions had no owner although the group had members, since this broker took over the group.";
        commits: Counter = "thalweg_group_committed_offsets_total", Count, ["group"],
            "Offsets that the group has committed.";
        unknown: Gauge = "thalweg_group_lag_unknown_partitions", Count, ["group"],
            "Partitions that the group reads and whose lag is unknown: their leader does not answer.";
        deleted: Gauge = "thalweg_group_deleted_unread_records", Count, ["group"],
            "Offsets that were deleted before the group committed them, until it commits newer offsets.";
        beyond_end: Gauge = "thalweg_group_beyond_end_partitions", Count, ["group"],
            "Partitions in which the group's committed offset is beyond the end of the log.";
        held: Gauge = "thalweg_group_held_records", Count, ["group"],
            "The group's lag in the partitions where it has committed up to an open transaction.";
        lag_sum: Gauge = "thalweg_group_lag_sum_records", Count, ["group"],
            "The group's lag in all partitions together, also in those that have no series.";
        lag_max: Gauge = "thalweg_group_lag_max_seconds", Seconds, ["group"],
            "The greatest known age of a next record in any partition of the group.";
        lag_limit: Gauge = "thalweg_group_lag_limit_seconds", Seconds, ["group"],
            "The age up to which uncommitted records are normal for the group: about two of its intervals between commits or runs.";
        catching_up: Gauge = "thalweg_group_catching_up", Count, ["group"],
            "1 while the group's lag shrinks steadily, otherwise 0.";
        stuck: Gauge = "thalweg_group_stuck_seconds", Seconds, ["group"],
            "The longest time for which a partition has been stuck, or the members have kept restarting without progress; otherwise 0.";
        abandoned: Gauge = "thalweg_group_abandoned_seconds", Seconds, ["group"],
            "The time for which the group has had no reader; 0 with a reader, and between the runs of a schedule.";
    } with {
        queue: Option<QueueGauges>,
        last: LastUpdate,
    }
}

/// The last update that contained a group, and the group's counts in it.
#[derive(Debug, Default)]
pub(crate) struct LastUpdate {
    number: u64,
    rebalances: u64,
    commits: u64,
}

/// The present values of one group.
#[derive(Clone, Copy, Debug)]
pub struct GroupShown<'a> {
    pub members: usize,
    /// One of [`GROUP_STATES`].
    pub state: &'static str,
    pub rebalances: u64,
    /// The summed time that partitions had no owner.
    pub stall: Duration,
    /// Committed offsets.
    pub commits: u64,
    /// Partitions whose lag is unknown on this broker.
    pub unknown: usize,
    /// The group's positions in the other partitions.
    pub positions: &'a [GroupPosition],
    /// The figures of a queue in its partitions.
    pub queue: Option<&'a [QueueFigures]>,
    pub progress: &'a DescribedProgress,
}

impl<'a> GroupShown<'a> {
    /// A group without offsets ends with each restart of its members. Its alert needs a series that
    /// lasts.
    pub const fn between_restarts(progress: &'a DescribedProgress) -> Self {
        Self {
            members: 0,
            state: "empty",
            rebalances: 0,
            stall: Duration::ZERO,
            commits: 0,
            unknown: 0,
            positions: &[],
            queue: None,
            progress,
        }
    }
}

pub const GROUP_STATES: [&str; 4] = ["empty", "assigning", "reconciling", "stable"];

impl GroupMetrics {
    fn new(registry: &Registry, group: &str) -> Self {
        Self::register(registry, &[group], None, LastUpdate::default())
    }

    fn end(&mut self, registry: &Registry, group: &str) {
        registry.remove(Self::METRICS, &[group]);
        self.show_queue(registry, group, None);
    }

    /// A name may stand for a queue first, and for another group after a deletion.
    fn show_queue(&mut self, registry: &Registry, group: &str, figures: Option<&[QueueFigures]>) {
        if let Some(figures) = figures {
            let gauges = self.queue.get_or_insert_with(|| QueueGauges::new(registry, group));
            gauges.show(figures);
        } else if self.queue.take().is_some() {
            registry.remove(QueueGauges::METRICS, &[group]);
        }
    }

    fn show(&mut self, group: &GroupShown<'_>, update: u64) {
        self.members.set(amount(group.members as u64));
        for (state, gauge) in GROUP_STATES.iter().zip(&self.states) {
            gauge.set(u32::from(*state == group.state));
        }
        self.stall.set(group.stall);
        self.unknown.set(amount(group.unknown as u64));
        let sum = |value: fn(&GroupPosition) -> i64| {
            amount(group.positions.iter().map(|it| value(it).unsigned_abs()).sum())
        };
        self.deleted.set(sum(GroupPosition::likely_deleted_records));
        self.beyond_end.set(sum(|it| it.is_beyond_end().into()));
        self.held.set(sum(|position| if position.is_held() { position.lag_records } else { 0 }));
        self.show_progress(group.progress);
        self.rebalances.increment(increase(self.last.rebalances, group.rebalances));
        self.commits.increment(increase(self.last.commits, group.commits));
        self.last =
            LastUpdate { number: update, rebalances: group.rebalances, commits: group.commits };
    }

    fn show_progress(&self, progress: &DescribedProgress) {
        let time = |ms: Option<u64>| Duration::from_millis(ms.unwrap_or(0));
        let partitions = || progress.partitions.iter();
        self.lag_sum.set(amount(partitions().filter_map(|it| it.lag_records).sum()));
        self.lag_max.set(time(partitions().filter_map(|it| it.lag_ms).max()));
        let pause = time(progress.usual_pause_ms);
        self.lag_limit.set(Duration::from_millis(progress.delay_limit_ms) + pause * 2);
        self.catching_up.set(u32::from(progress.growth_per_hour.is_some_and(i64::is_negative)));
        let stuck = partitions().filter_map(|it| it.stuck_ms).chain([progress.restarting_ms]);
        self.stuck.set(time(stuck.max()));
        self.abandoned.set(time(progress.absent_ms.filter(|_| progress.usual_pause_ms.is_none())));
    }
}

/// A lower number than before was counted from 0, because the coordinator has loaded the group
/// again.
const fn increase(before: u64, now: u64) -> u64 {
    if now >= before { now - before } else { now }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PartitionKey {
    group: String,
    topic: TopicName,
    partition: PartitionIndex,
}

/// The lag of a group in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LagShown {
    pub records: u64,
    /// The age of the next record to read, if known.
    pub age: Option<Duration>,
}

#[derive(Debug)]
struct LagGauges {
    records: Gauge,
    /// `None` while the age is unknown.
    seconds: Option<Gauge>,
    /// The number of the last update that contained the partition.
    last_update: u64,
}

impl LagGauges {
    fn show(&mut self, series: &GroupSeries, labels: &[&str; 3], lag: LagShown) {
        self.records.set(amount(lag.records));
        if let Some(age) = lag.age {
            let new = || series.lag_seconds.get(labels);
            self.seconds.get_or_insert_with(new).set(age);
        } else if self.seconds.take().is_some() {
            series.lag_seconds.remove(labels);
        }
    }
}

/// Groups with longer names get no series: every line of every scrape would repeat the name.
const NAME_BYTES_MAX: usize = 2_048;

declare_metrics! {
    /// The series of all groups and their partitions.
    #[derive(Debug)]
    pub struct GroupSeries {
        groups: Gauge = "thalweg_groups", Count, [],
            "Groups whose coordinator this broker is.";
        left_out: Gauge = "thalweg_group_series_left_out", Count, [],
            "Groups and partitions of groups without series, because there are too many.";
        lag_records: Labelled<Gauge> =
            "thalweg_group_lag_records", Count, ["group", "topic", "partition"],
            "Records that the group has still to read, by its committed offset. Without an offset, only those that have arrived since its members joined.";
        lag_seconds: Labelled<Gauge> =
            "thalweg_group_lag_seconds", Seconds, ["group", "topic", "partition"],
            "Age of the next record that the group will read; 0 at the end. No series while that record cannot be read.";
    } with {
        registry: Registry,
        groups_max: usize,
        partitions_max: usize,
        current: Mutex<Current>,
    }
}

/// Groups and partitions with series.
#[derive(Debug, Default)]
pub(crate) struct Current {
    groups: HashMap<String, GroupMetrics>,
    partitions: HashMap<PartitionKey, LagGauges>,
    /// Updates so far.
    updates: u64,
}

/// An update of all groups. Those that come first in it get the series.
#[derive(Debug)]
pub struct GroupUpdate<'a> {
    series: &'a GroupSeries,
    current: MutexGuard<'a, Current>,
    count: u64,
    left_out: u64,
    groups_shown: usize,
    partitions_shown: usize,
}

impl GroupSeries {
    pub(crate) fn new(registry: &Registry, groups_max: u32, partitions_max: u32) -> Self {
        let groups_max = usize::try_from(groups_max).unwrap_or(usize::MAX);
        let partitions_max = usize::try_from(partitions_max).unwrap_or(usize::MAX);
        Self::register(
            registry,
            &[],
            registry.clone(),
            groups_max,
            partitions_max,
            Mutex::default(),
        )
    }

    /// The number of groups that can have series.
    pub const fn groups_max(&self) -> usize {
        self.groups_max
    }

    /// Starts an update. Other updates wait for its end; rendering does not.
    pub fn begin(&self) -> GroupUpdate<'_> {
        // After a panic during an update, this one ends the series that are no longer needed.
        let mut current = self.current.locked();
        current.updates += 1;
        GroupUpdate {
            series: self,
            current,
            count: 0,
            left_out: 0,
            groups_shown: 0,
            partitions_shown: 0,
        }
    }
}

impl GroupUpdate<'_> {
    pub fn has_series(&self, group: &str) -> bool {
        self.current.groups.contains_key(group)
    }

    /// Whether the group would get series if it came next.
    pub const fn has_room_for_group(&self, name: &str) -> bool {
        self.groups_shown < self.series.groups_max && name.len() <= NAME_BYTES_MAX
    }

    /// Whether a partition of the group would get series if it came next.
    pub const fn has_room_for_lag(&self, group: &str) -> bool {
        self.partitions_shown < self.series.partitions_max && group.len() <= NAME_BYTES_MAX
    }

    /// Counts a group, and returns whether it has got a place among those with series.
    fn take_room(&mut self, name: &str) -> bool {
        self.count += 1;
        let has_room = self.has_room_for_group(name);
        if has_room {
            self.groups_shown += 1;
        } else {
            self.left_out += 1;
        }
        has_room
    }

    /// Counts a group without new values. Its series keep their values, if there is room for them.
    pub fn keep_group(&mut self, name: &str) {
        let update = self.current.updates;
        if self.take_room(name)
            && let Some(metrics) = self.current.groups.get_mut(name)
        {
            metrics.last.number = update;
        }
    }

    /// Counts partitions that get no series.
    pub const fn leave_out_lags(&mut self, count: usize) {
        self.left_out += count as u64;
    }

    pub fn group(&mut self, name: &str, group: &GroupShown<'_>) {
        if !self.take_room(name) {
            return;
        }
        let update = self.current.updates;
        if !self.has_series(name) {
            let metrics = GroupMetrics::new(&self.series.registry, name);
            self.current.groups.insert(name.to_owned(), metrics);
        }
        if let Some(metrics) = self.current.groups.get_mut(name) {
            metrics.show(group, update);
            metrics.show_queue(&self.series.registry, name, group.queue);
        }
    }

    /// Sets the lag of a group in one partition.
    pub fn lag(
        &mut self,
        group: &str,
        topic: &TopicName,
        partition: PartitionIndex,
        lag: LagShown,
    ) {
        if !self.has_room_for_lag(group) {
            self.left_out += 1;
            return;
        }
        self.partitions_shown += 1;
        let update = self.current.updates;
        let labels = [group, topic.as_str(), &partition.to_string()];
        let key = PartitionKey { group: group.to_owned(), topic: topic.clone(), partition };
        if !self.current.partitions.contains_key(&key) {
            let records = self.series.lag_records.get(&labels);
            let metrics = LagGauges { records, seconds: None, last_update: update };
            self.current.partitions.insert(key.clone(), metrics);
        }
        if let Some(metrics) = self.current.partitions.get_mut(&key) {
            metrics.show(self.series, &labels, lag);
            metrics.last_update = update;
        }
    }

    /// Ends the series of groups and partitions that are missing in this update. If it is not
    /// `complete`, because some shards did not respond, their series are kept for up to
    /// `INCOMPLETE_UPDATES_MAX` updates, unless that would exceed a maximum.
    pub fn end(mut self, complete: bool) {
        let registry = &self.series.registry;
        let Current { groups, partitions, updates } = &mut *self.current;
        let is_crowded =
            groups.len() > self.series.groups_max || partitions.len() > self.series.partitions_max;
        let age_max = if complete || is_crowded { 0 } else { INCOMPLETE_UPDATES_MAX };
        let stays = |last: u64| *updates - last <= age_max;
        groups.retain(|name, metrics| {
            let stays = stays(metrics.last.number);
            if !stays {
                metrics.end(registry, name);
            }
            stays
        });
        partitions.retain(|PartitionKey { group, topic, partition }, metrics| {
            let stays = stays(metrics.last_update);
            if !stays {
                let labels = [group.as_str(), topic.as_str(), &partition.to_string()];
                self.series.lag_records.remove(&labels);
                self.series.lag_seconds.remove(&labels);
            }
            stays
        });
        self.series.groups.set(amount(self.count));
        self.series.left_out.set(amount(self.left_out));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ALL;

    const P0: PartitionIndex = PartitionIndex::new(0);

    fn series(groups_max: u32, partitions_max: u32) -> (Registry, GroupSeries) {
        let registry = Registry::new(&ALL);
        let series = GroupSeries::new(&registry, groups_max, partitions_max);
        (registry, series)
    }

    static PROGRESS: DescribedProgress = DescribedProgress {
        commit_interval_ms: None,
        delay_limit_ms: 0,
        absent_ms: None,
        usual_pause_ms: None,
        direct_age_ms: None,
        restarts: 0,
        restarting_ms: 0,
        growth_per_hour: None,
        uncommitted_records: 0,
        partitions: Vec::new(),
    };

    const fn stable(members: usize) -> GroupShown<'static> {
        GroupShown {
            members,
            state: "stable",
            rebalances: 2,
            stall: Duration::from_secs(1),
            commits: 30,
            unknown: 0,
            positions: &[],
            queue: None,
            progress: &PROGRESS,
        }
    }

    fn behind(records: u64, age_s: Option<u64>) -> LagShown {
        LagShown { records, age: age_s.map(Duration::from_secs) }
    }

    /// All lines with the series of a group.
    fn lines(registry: &Registry, group: &str) -> Vec<String> {
        let label = format!("group=\"{group}\"");
        let text = registry.render();
        text.lines().filter(|line| line.contains(&label)).map(str::to_owned).collect()
    }

    fn number(registry: &Registry, start: &str) -> Option<f64> {
        let text = registry.render();
        let line = text.lines().find(|line| line.starts_with(start))?;
        line.rsplit_once(' ')?.1.parse().ok()
    }

    /// An update with these groups, each with its lag in one partition of `t`.
    fn show(series: &GroupSeries, groups: &[(&str, LagShown)], complete: bool) {
        let topic = TopicName::new("t").unwrap();
        let mut update = series.begin();
        for (group, lag) in groups {
            update.group(group, &stable(1));
            update.lag(group, &topic, P0, *lag);
        }
        update.end(complete);
    }

    #[test]
    fn state_and_lag() {
        let (registry, series) = series(10, 10);
        show(&series, &[("g", behind(7, Some(3)))], true);
        let of = |start: &str| number(&registry, start);
        assert_eq!(of("thalweg_group_members{group=\"g\"}"), Some(1.0));
        assert_eq!(of("thalweg_group_state{group=\"g\",state=\"stable\"}"), Some(1.0));
        assert_eq!(of("thalweg_group_state{group=\"g\",state=\"empty\"}"), Some(0.0));
        assert_eq!(of("thalweg_group_lag_records{group=\"g\""), Some(7.0));
        assert_eq!(of("thalweg_group_lag_seconds{group=\"g\""), Some(3.0));
        assert_eq!(of("thalweg_groups"), Some(1.0));
    }

    /// 0 would look like no lag.
    #[test]
    fn unknown_age_has_no_series() {
        let (registry, series) = series(10, 10);
        let seconds = || number(&registry, "thalweg_group_lag_seconds{");
        show(&series, &[("g", behind(7, None))], true);
        assert_eq!(seconds(), None);
        assert_eq!(number(&registry, "thalweg_group_lag_records{"), Some(7.0));
        show(&series, &[("g", behind(6, Some(9)))], true);
        assert_eq!(seconds(), Some(9.0));
        show(&series, &[("g", behind(6, None))], true);
        assert_eq!(seconds(), None);
    }

    #[test]
    fn lag_ends_with_partition() {
        let (registry, series) = series(10, 10);
        show(&series, &[("g", behind(7, Some(3)))], true);
        let mut update = series.begin();
        update.group("g", &stable(1));
        update.end(true);
        let lag = |line: &String| line.contains("topic=");
        assert!(!lines(&registry, "g").iter().any(lag), "{:?}", lines(&registry, "g"));
        assert!(!lines(&registry, "g").is_empty());
    }

    #[test]
    fn ended_groups_free_their_places() {
        let (registry, series) = series(2, 2);
        for round in 0..10 {
            let names = [format!("flood-{round}-0"), format!("flood-{round}-1"), "late".to_owned()];
            let groups: Vec<_> =
                names.iter().map(|name| (name.as_str(), behind(1, Some(1)))).collect();
            show(&series, &groups, true);
            assert_eq!(number(&registry, "thalweg_group_series_left_out"), Some(2.0));
            show(&series, &[], true);
        }
        show(&series, &[("late", behind(5, Some(1)))], true);
        assert_eq!(number(&registry, "thalweg_group_lag_records{group=\"late\""), Some(5.0));
        assert_eq!(number(&registry, "thalweg_group_series_left_out"), Some(0.0));
        let text = registry.render();
        assert!(!text.contains("flood"), "{text}");
    }

    #[test]
    fn first_groups_of_an_update_displace_others() {
        for complete in [true, false] {
            let (registry, series) = series(2, 2);
            let lag = behind(1, Some(1));
            show(&series, &[("a", lag), ("b", lag)], true);
            show(&series, &[("live", lag), ("a", lag), ("b", lag)], complete);
            assert_eq!(number(&registry, "thalweg_group_members{group=\"live\""), Some(1.0));
            assert_eq!(number(&registry, "thalweg_group_lag_records{group=\"live\""), Some(1.0));
            assert!(lines(&registry, "b").is_empty());
        }
    }

    #[test]
    fn series_survive_shard_reload() {
        let (registry, series) = series(10, 10);
        show(&series, &[("g", behind(7, Some(3)))], true);
        for _ in 0..INCOMPLETE_UPDATES_MAX {
            show(&series, &[("other", behind(0, Some(0)))], false);
            assert!(!lines(&registry, "g").is_empty());
        }
        show(&series, &[("other", behind(0, Some(0)))], false);
        assert!(lines(&registry, "g").is_empty(), "{:?}", lines(&registry, "g"));
        assert!(!lines(&registry, "other").is_empty());
    }

    #[test]
    fn counters_continue_after_shard_reload() {
        let (registry, series) = series(10, 10);
        let commits = || number(&registry, "thalweg_group_committed_offsets_total{");
        let show = |commits| {
            let mut update = series.begin();
            update.group("g", &GroupShown { commits, ..stable(1) });
            update.end(true);
        };
        show(30);
        show(45);
        assert_eq!(commits(), Some(45.0));
        // The coordinator has loaded the group again and counts from 0.
        show(5);
        assert_eq!(commits(), Some(50.0));
    }
}
