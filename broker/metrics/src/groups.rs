//! Metrics of single groups, and of the partitions that they read; both have a maximum number.
//!
//! A series ends when its group or partition is missing in an update, which frees its place. Its
//! counters start at 0 if it appears again. Unknown values have no series, since 0 would look like
//! no lag.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_foundation::MutexExt;
use thalweg_protocol::{PartitionIndex, TopicName};

use super::names::{self, Metric};
use super::queue::QueueGauges;
use super::registry::{Registry, amount};
use crate::group_position::GroupPosition;
use crate::queue_progress::QueueFigures;

/// Metrics with the single label `group`.
const OF_GROUP: [&Metric; 8] = [
    names::GROUP_MEMBERS,
    names::GROUP_REBALANCES,
    names::GROUP_STALL,
    names::GROUP_COMMITS,
    names::GROUP_LAG_UNKNOWN,
    names::GROUP_DELETED,
    names::GROUP_BEYOND_END,
    names::GROUP_HELD,
];

/// Incomplete updates for which the series of missing groups are kept. While a shard reloads,
/// graphs then have no gap; if it cannot be loaded, its outdated series still end.
const INCOMPLETE_UPDATES_MAX: u64 = 12;

#[derive(Debug)]
struct GroupMetrics {
    members: Gauge,
    states: Vec<(&'static str, Gauge)>,
    rebalances: Counter,
    stall: Gauge,
    commits: Counter,
    unknown: Gauge,
    deleted: Gauge,
    beyond_end: Gauge,
    held: Gauge,
    queue: Option<QueueGauges>,
    /// Rebalances and commits of the last update.
    last: (u64, u64),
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
}

pub const GROUP_STATES: [&str; 4] = ["empty", "assigning", "reconciling", "stable"];

impl GroupMetrics {
    fn new(registry: &Registry, group: &str) -> Self {
        let state = |state| (state, registry.gauge(names::GROUP_STATE, &[group, state]));
        Self {
            members: registry.gauge(names::GROUP_MEMBERS, &[group]),
            states: GROUP_STATES.into_iter().map(state).collect(),
            rebalances: registry.counter(names::GROUP_REBALANCES, &[group]),
            stall: registry.gauge(names::GROUP_STALL, &[group]),
            commits: registry.counter(names::GROUP_COMMITS, &[group]),
            unknown: registry.gauge(names::GROUP_LAG_UNKNOWN, &[group]),
            deleted: registry.gauge(names::GROUP_DELETED, &[group]),
            beyond_end: registry.gauge(names::GROUP_BEYOND_END, &[group]),
            held: registry.gauge(names::GROUP_HELD, &[group]),
            queue: None,
            last: (0, 0),
        }
    }

    fn end(&mut self, registry: &Registry, group: &str) {
        for metric in OF_GROUP {
            registry.remove(metric, &[group]);
        }
        for state in GROUP_STATES {
            registry.remove(names::GROUP_STATE, &[group, state]);
        }
        self.show_queue(registry, group, None);
    }

    /// A name may stand for a queue first, and for another group after a deletion.
    fn show_queue(&mut self, registry: &Registry, group: &str, figures: Option<&[QueueFigures]>) {
        if let Some(figures) = figures {
            let gauges = self.queue.get_or_insert_with(|| QueueGauges::new(registry, group));
            gauges.show(registry, group, figures);
        } else if let Some(gauges) = self.queue.take() {
            gauges.end(registry, group);
        }
    }

    fn show(&mut self, group: &GroupShown<'_>) {
        self.members.set(amount(group.members as u64));
        for (state, gauge) in &self.states {
            gauge.set(u32::from(*state == group.state));
        }
        self.stall.set(group.stall);
        self.unknown.set(amount(group.unknown as u64));
        let sum = |value: fn(&GroupPosition) -> i64| {
            amount(group.positions.iter().map(|it| value(it).unsigned_abs()).sum())
        };
        self.deleted.set(sum(GroupPosition::likely_deleted_records));
        self.beyond_end.set(sum(|it| it.is_beyond_end().into()));
        self.held.set(sum(|it| if it.is_held() { it.lag_records } else { 0 }));
        self.rebalances.increment(increase(self.last.0, group.rebalances));
        self.commits.increment(increase(self.last.1, group.commits));
        self.last = (group.rebalances, group.commits);
    }
}

/// A lower number than before was counted from 0, because the coordinator has loaded the group
/// again.
const fn increase(before: u64, now: u64) -> u64 {
    if now >= before { now - before } else { now }
}

/// Group and partition.
type PartitionKey = (String, TopicName, PartitionIndex);

/// The lag of a group in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LagShown {
    pub records: u64,
    /// The age of the next record to read, if known.
    pub age: Option<Duration>,
}

#[derive(Debug)]
struct LagMetrics {
    records: Gauge,
    /// `None` while the age is unknown.
    seconds: Option<Gauge>,
}

impl LagMetrics {
    fn show(&mut self, registry: &Registry, labels: &[&str; 3], lag: LagShown) {
        self.records.set(amount(lag.records));
        if let Some(age) = lag.age {
            let new = || registry.gauge(names::GROUP_LAG_SECONDS, labels);
            self.seconds.get_or_insert_with(new).set(age);
        } else if self.seconds.take().is_some() {
            registry.remove(names::GROUP_LAG_SECONDS, labels);
        }
    }
}

/// Groups with longer names get no series: every line of every scrape would repeat the name.
const NAME_BYTES_MAX: usize = 2_048;

/// The series of all groups and their partitions.
#[derive(Debug)]
pub struct GroupSeries {
    registry: Registry,
    groups_max: usize,
    partitions_max: usize,
    groups: Gauge,
    left_out: Gauge,
    current: Mutex<Current>,
}

/// Groups and partitions with series, each with the number of the last update that contained it.
#[derive(Debug, Default)]
struct Current {
    groups: HashMap<String, (GroupMetrics, u64)>,
    partitions: HashMap<PartitionKey, (LagMetrics, u64)>,
    /// Updates so far.
    updates: u64,
}

/// An update of all groups.
#[derive(Debug)]
pub struct GroupUpdate<'a> {
    series: &'a GroupSeries,
    current: MutexGuard<'a, Current>,
    count: u64,
    left_out: u64,
}

impl GroupSeries {
    pub(super) fn new(registry: Registry, groups_max: u32, partitions_max: u32) -> Self {
        let bound = |max: u32| usize::try_from(max).unwrap_or(usize::MAX);
        Self {
            groups: registry.gauge(names::GROUPS, &[]),
            left_out: registry.gauge(names::GROUP_LEFT_OUT, &[]),
            registry,
            groups_max: bound(groups_max),
            partitions_max: bound(partitions_max),
            current: Mutex::default(),
        }
    }

    /// Starts an update. Other updates wait for its end; rendering does not.
    pub fn begin(&self) -> GroupUpdate<'_> {
        // After a panic during an update, this one ends the series that are no longer needed.
        let mut current = self.current.locked();
        current.updates += 1;
        GroupUpdate { series: self, current, count: 0, left_out: 0 }
    }
}

impl GroupUpdate<'_> {
    pub fn group(&mut self, name: &str, group: &GroupShown<'_>) {
        self.count += 1;
        let update = self.current.updates;
        if !self.current.groups.contains_key(name) {
            if self.current.groups.len() >= self.series.groups_max || name.len() > NAME_BYTES_MAX {
                self.left_out += 1;
                return;
            }
            let metrics = GroupMetrics::new(&self.series.registry, name);
            self.current.groups.insert(name.to_owned(), (metrics, update));
        }
        if let Some((metrics, last)) = self.current.groups.get_mut(name) {
            metrics.show(group);
            metrics.show_queue(&self.series.registry, name, group.queue);
            *last = update;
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
        let update = self.current.updates;
        let registry = &self.series.registry;
        let labels = [group, topic.as_str(), &partition.to_string()];
        let key = (group.to_owned(), topic.clone(), partition);
        if !self.current.partitions.contains_key(&key) {
            if self.current.partitions.len() >= self.series.partitions_max
                || group.len() > NAME_BYTES_MAX
            {
                self.left_out += 1;
                return;
            }
            let records = registry.gauge(names::GROUP_LAG, &labels);
            let metrics = LagMetrics { records, seconds: None };
            self.current.partitions.insert(key.clone(), (metrics, update));
        }
        if let Some((metrics, last)) = self.current.partitions.get_mut(&key) {
            metrics.show(registry, &labels, lag);
            *last = update;
        }
    }

    /// Ends the series of groups and partitions that are missing in this update. If it is not
    /// `complete`, because some shards did not respond, their series are kept for up to
    /// `INCOMPLETE_UPDATES_MAX` updates.
    pub fn end(mut self, complete: bool) {
        let registry = &self.series.registry;
        let Current { groups, partitions, updates } = &mut *self.current;
        let age_max = if complete { 0 } else { INCOMPLETE_UPDATES_MAX };
        let stays = |last: u64| *updates - last <= age_max;
        groups.retain(|name, (metrics, last)| {
            let stays = stays(*last);
            if !stays {
                metrics.end(registry, name);
            }
            stays
        });
        partitions.retain(|(group, topic, partition), (_, last)| {
            let stays = stays(*last);
            if !stays {
                let labels = [group.as_str(), topic.as_str(), &partition.to_string()];
                registry.remove(names::GROUP_LAG, &labels);
                registry.remove(names::GROUP_LAG_SECONDS, &labels);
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

    const P0: PartitionIndex = PartitionIndex::new(0);

    fn series(groups_max: u32, partitions_max: u32) -> (Registry, GroupSeries) {
        let registry = Registry::new();
        let series = GroupSeries::new(registry.clone(), groups_max, partitions_max);
        (registry, series)
    }

    const fn stable(members: usize) -> GroupShown<'static> {
        let rebalances = 2;
        let stall = Duration::from_secs(1);
        let commits = 30;
        GroupShown {
            members,
            state: "stable",
            rebalances,
            stall,
            commits,
            unknown: 0,
            positions: &[],
            queue: None,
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
