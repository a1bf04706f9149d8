//! The periodic round: observes the groups that do not [rest](super::visits), and updates the
//! series of all groups.
//!
//! All work that grows with the offsets runs on a blocking thread.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_groups::{
    Activity, GroupCensus, GroupFigures, GroupObservation, GroupState, Name, ObservedPartition,
    RestingGroups,
};
use thalweg_metrics::{GroupSeries, GroupShown, GroupUpdate, LagShown};
use thalweg_progress::LONG_UNUSED;
use thalweg_protocol::native::DescribedProgress;
use thalweg_protocol::{Offset, TimestampMs, TopicPartition};
use thalweg_safeguards::MutexExt;

use super::elsewhere::FOR_FINDINGS;
use super::lookup::{KnownEnds, LagLookup, WantedOffsets, count_queue};
use super::record_time::TimePrecision;
use super::visits::{GroupVisit, PartitionLag};

/// From here on, a group without series that has never come back is not expected to.
const GIVEN_UP: Activity = Activity::Unused { minutes: 60 };

/// From here on, a group has no series, and so no alerts.
const FORGOTTEN: Activity = Activity::Unused { minutes: LONG_UNUSED.as_secs() / 60 };

/// The partitions in which queues have work without a worker.
type Wakes = Vec<(Name, TopicPartition)>;

/// Runs one round at a time. Cheap to clone; clones share their state.
#[derive(Clone, Debug)]
pub(in crate::coordinator) struct LagRounds {
    lag: LagLookup,
    series: Arc<GroupSeries>,
    interval: Duration,
    visits: Arc<Mutex<HashMap<Name, GroupVisit>>>,
}

/// A group within a round.
struct RankedGroup {
    name: Name,
    activity: Activity,
    /// `None` while the group rests.
    figures: Option<GroupFigures>,
    visit: GroupVisit,
    /// Whether it is expected to get any series. Otherwise nothing needs the ages of its records.
    is_shown: bool,
    /// Whether only its readers are observed, and none of its partitions.
    is_given_up: bool,
}

impl RankedGroup {
    fn new(
        name: Name,
        activity: Activity,
        figures: Option<GroupFigures>,
        visit: GroupVisit,
    ) -> Self {
        Self { name, activity, figures, visit, is_shown: false, is_given_up: false }
    }

    /// The series are limited. Among equally lively groups they stay where they are.
    fn rank(&self) -> (Activity, bool, &Name) {
        (self.activity, !self.visit.had_room_for_group, &self.name)
    }

    /// Shows as many of these lags as there is room for, and remembers those. `left_out` counts the
    /// further partitions, whose lags are not at hand.
    fn show_lags(
        &mut self,
        lags: Vec<PartitionLag>,
        left_out: usize,
        showing: &mut GroupUpdate<'_>,
    ) {
        let visit = &mut self.visit;
        visit.had_room_for_lags = showing.has_room_for_lag(&self.name);
        visit.lags = Vec::new();
        visit.lags_left_out = left_out;
        for (topic, partition, lag) in lags {
            if showing.has_room_for_lag(&self.name) {
                showing.lag(&self.name, &topic, partition, lag);
                visit.lags.push((topic, partition, lag));
            } else {
                visit.lags_left_out += 1;
            }
        }
        showing.leave_out_lags(visit.lags_left_out);
        let could_show_more = left_out > 0 && showing.has_room_for_lag(&self.name);
        let lacks_ages = !self.is_shown && (visit.had_room_for_group || visit.had_room_for_lags);
        if could_show_more || lacks_ages {
            visit.end_rest();
        }
    }
}

impl LagRounds {
    pub(in crate::coordinator) fn new(
        lag: LagLookup,
        series: Arc<GroupSeries>,
        interval: Duration,
    ) -> Self {
        Self { lag, series, interval, visits: Arc::default() }
    }

    pub(in crate::coordinator) fn remembers_groups(&self) -> bool {
        !self.lag.watches.is_empty()
    }

    /// The groups whose figures the next round does not need.
    pub(in crate::coordinator) fn resting(&self) -> RestingGroups {
        let now = self.lag.clock.now();
        let visits = self.visits.locked();
        let resting = |(name, visit): (&Name, &GroupVisit)| {
            visit.resting(now).map(|stamp| (Name::clone(name), stamp))
        };
        visits.iter().filter_map(resting).collect()
    }

    /// `is_whole`: whether `census` has all groups that are led here.
    pub(in crate::coordinator) async fn run(&self, census: GroupCensus, is_whole: bool) -> Wakes {
        let this = self.clone();
        let ranked = self.lag.on_blocking_thread(move |_| {
            let groups = this.rank(census);
            (wanted_offsets(&groups), groups)
        });
        let Some((offsets, groups)) = ranked.await else { return Wakes::new() };
        let ends = self.lag.ask_elsewhere(offsets, FOR_FINDINGS, true, TimePrecision::Second).await;
        let this = self.clone();
        let shown = self.lag.on_blocking_thread(move |_| this.show(groups, ends, is_whole));
        shown.await.unwrap_or_default()
    }

    /// Sorts the groups by their claim to series. Takes their visits until the end of the round.
    fn rank(&self, census: GroupCensus) -> Vec<RankedGroup> {
        let wall = self.lag.clock.wall();
        let mut visits = self.visits.locked();
        let mut groups = Vec::new();
        for name in census.resting {
            let visit = visits.remove(&name).unwrap_or_default();
            groups.push(RankedGroup::new(name, visit.activity(wall), None, visit));
        }
        for figures in census.figures {
            let name = Name::clone(&figures.group);
            let visit = visits.remove(&name).unwrap_or_default();
            groups.push(RankedGroup::new(name, figures.activity, Some(figures), visit));
        }
        groups.sort_unstable_by(|one, other| one.rank().cmp(&other.rank()));
        for (rank, group) in groups.iter_mut().enumerate() {
            let had_room = group.visit.had_room_for_group || group.visit.had_room_for_lags;
            let is_forgotten = group.activity >= FORGOTTEN;
            group.is_shown = !is_forgotten && (rank < self.series.groups_max() || had_room);
            group.is_given_up = group.figures.is_some()
                && !group.is_shown
                && group.activity >= GIVEN_UP
                && (is_forgotten || !self.lag.watches.has_returned(&group.name));
        }
        groups
    }

    /// May wait for the disk.
    fn show(&self, groups: Vec<RankedGroup>, mut ends: KnownEnds, is_whole: bool) -> Wakes {
        let mut wakes = Wakes::new();
        let mut showing = self.series.begin();
        let mut reports = Vec::new();
        for mut group in groups {
            let progress = self.visit(&mut group, &mut ends, &mut showing, &mut wakes);
            reports.push((group, progress));
        }
        // A wide group must not take the series of many narrow groups.
        reports.sort_by_key(|(group, _)| (group.activity, group.visit.offsets));
        let mut groups = Vec::new();
        for (mut group, progress) in reports {
            if group.activity >= FORGOTTEN {
                group.visit.forget_series();
            } else if let Some(progress) = progress {
                group.show_lags(self.lags_of(&progress), 0, &mut showing);
            } else if group.is_given_up {
                group.show_lags(Vec::new(), group.visit.offsets, &mut showing);
            } else {
                let lags = std::mem::take(&mut group.visit.lags);
                group.show_lags(lags, group.visit.lags_left_out, &mut showing);
            }
            groups.push(group);
        }
        let now = self.lag.clock.now();
        let present: HashSet<&Name> = groups.iter().map(|group| &group.name).collect();
        let is_present = |name: &Name| present.contains(name);
        let wall = self.lag.clock.wall();
        for (group, progress) in self.lag.watches.end_round(is_present, is_whole, now, wall) {
            showing.group(&group, &GroupShown::between_restarts(&progress));
        }
        showing.end(is_whole);
        // Descriptions ask for the times of groups in use, also of those without series.
        let timed = groups.iter().filter(|group| group.is_shown || group.visit.due <= now);
        self.lag.limit_times(timed.map(|group| group.visit.offsets).sum());
        let mut visits = self.visits.locked();
        // The groups of a shard that was too busy to respond go on resting.
        visits.retain(|_, visit| !is_whole && now < visit.due);
        visits.extend(groups.into_iter().map(|group| (group.name, group.visit)));
        wakes
    }

    /// Updates or keeps the series of a group, except those of single partitions. Returns its
    /// progress if its partitions were observed.
    fn visit(
        &self,
        group: &mut RankedGroup,
        ends: &mut KnownEnds,
        showing: &mut GroupUpdate<'_>,
        wakes: &mut Wakes,
    ) -> Option<DescribedProgress> {
        let is_forgotten = group.activity >= FORGOTTEN;
        let has_room = !is_forgotten && showing.has_room_for_group(&group.name);
        let keep_series = |showing: &mut GroupUpdate<'_>| {
            if !is_forgotten {
                showing.keep_group(&group.name);
            }
        };
        group.visit.had_room_for_group = has_room;
        let Some(figures) = group.figures.take() else {
            if has_room && !showing.has_series(&group.name) {
                group.visit.end_rest();
            }
            keep_series(showing);
            return None;
        };
        let now = self.lag.clock.now();
        if group.is_given_up {
            let wall = self.lag.clock.wall();
            let seen = GroupObservation { now, wall, readers: &figures.readers, partitions: &[] };
            self.lag.watches.observe_readers(&group.name, &seen);
            group.visit.renew(&figures, false, self.interval, now);
            keep_series(showing);
            return None;
        }
        let progress = self.show_group(&figures, group.is_shown, ends, showing, wakes);
        let is_followed = group.is_shown || progress.absent_ms.is_none();
        group.visit.renew(&figures, is_followed, self.interval, now);
        Some(progress)
    }

    fn lags_of(&self, progress: &DescribedProgress) -> Vec<PartitionLag> {
        let image = self.lag.metadata.image();
        let lags = progress.partitions.iter().filter_map(|partition| {
            let topic = image.live_topic(partition.topic)?;
            let age = partition.lag_ms.map(Duration::from_millis);
            let lag = LagShown { records: partition.lag_records?, age };
            Some((topic.name.clone(), partition.partition, lag))
        });
        lags.collect()
    }

    /// Observes one group, and shows its figures except those of single partitions.
    fn show_group(
        &self,
        group: &GroupFigures,
        is_shown: bool,
        ends: &mut KnownEnds,
        showing: &mut GroupUpdate<'_>,
        wakes: &mut Wakes,
    ) -> DescribedProgress {
        let wall = self.lag.clock.wall();
        let settings = group.queue.as_ref().map(|_| self.lag.settings(&group.group));
        let finish_time = settings.as_ref().map(|_| group.finish_time.unwrap_or(TimestampMs::NONE));
        wakes.extend(
            group
                .outdated
                .iter()
                .map(|topic_partition| (Name::clone(&group.group), *topic_partition)),
        );
        let mut jobs = Vec::new();
        let mut partitions = Vec::new();
        for (index, &(topic_partition, committed, commit_time)) in group.offsets.iter().enumerate()
        {
            let position = self.lag.position(topic_partition, committed, ends);
            let mut position = position.filter(|_| !group.outdated.contains(&topic_partition));
            let saved = group.queue.as_ref().and_then(|queue| queue.get(index));
            let figures = saved.zip(settings.as_ref()).map(|(saved, settings)| {
                let Some(position) = &mut position else { return saved.totals() };
                if saved.needs_leader(position, settings, wall) {
                    wakes.push((Name::clone(&group.group), topic_partition));
                }
                count_queue(position, saved, settings, wall)
            });
            jobs.extend(figures);
            // Without an offset, the time tells the watch whether the records are unread.
            let timed = position.filter(|_| is_shown || committed < Offset::ZERO);
            partitions.push(ObservedPartition {
                partition: topic_partition,
                committed,
                commit_time: finish_time.unwrap_or(commit_time),
                position,
                next_time: timed
                    .and_then(|it| self.lag.next_time(topic_partition, &it, TimePrecision::Second)),
                ready: figures.map(|figures| figures.ready),
            });
        }
        let now = self.lag.clock.now();
        let seen = GroupObservation { now, wall, readers: &group.readers, partitions: &partitions };
        let progress = self.lag.watches.observe(&group.group, &seen);
        let positions: Vec<_> = partitions.iter().filter_map(|it| it.position).collect();
        let shown = GroupShown {
            members: group.members,
            state: match group.state {
                GroupState::Empty => "empty",
                GroupState::Assigning => "assigning",
                GroupState::Reconciling => "reconciling",
                GroupState::Stable => "stable",
            },
            rebalances: group.rebalances,
            stall: group.stall,
            commits: group.commits,
            unknown: partitions.len() - positions.len(),
            positions: &positions,
            queue: group.queue.as_ref().map(|_| &jobs[..]),
            progress: &progress,
        };
        showing.group(&group.group, &shown);
        progress
    }
}

fn wanted_offsets(groups: &[RankedGroup]) -> WantedOffsets {
    let mut wanted = WantedOffsets::new();
    for group in groups.iter().filter(|group| !group.is_given_up) {
        for &(partition, committed, _) in group.figures.iter().flat_map(|it| &it.offsets) {
            let timed = wanted.entry(partition).or_default();
            if group.is_shown || committed < Offset::ZERO {
                timed.insert(committed);
            }
        }
    }
    wanted
}
