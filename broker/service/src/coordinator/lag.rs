//! The lag of groups, in records and in time, which is the age of the next record to read.
//!
//! Computed outside the data path, on request and periodically for the metrics. For each partition
//! with a lag, reads one batch, and not again until the group commits another offset. Other brokers
//! are asked about the logs of which this broker has no in-sync replica. The time of a record that
//! only the store has is that of its block, and is unknown until the object's trailer is loaded.
//!
//! The lag of a queue is the unfinished records in its saved state, plus the records that it had
//! not scanned yet when it was saved. It is unknown while the log may have been replaced since.
//!
//! Each periodic round is also an observation for the group's `GroupWatch`, whose report says how
//! the group reads.
//!
//! `broker/base/src/group_position.rs` derives the findings from a position, such as unread records
//! that were deleted, or an offset beyond the end. They need more offsets of a log (`FOR_FINDINGS`)
//! than the lag alone (`FOR_LAG`).

mod elsewhere;
mod record_time;
mod watches;

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use thalweg_protocol::native::DescribedProgress;
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_tiering::{Cache, Chain};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use self::elsewhere::{Elsewhere, Ends, FOR_FINDINGS, FOR_LAG, READS_AT_ONCE};
use self::watches::Watches;
use super::log_ends::{AskLogEnds, LogEnd};
use crate::base::{Clock, GroupPosition, QueueFigures, SavedProgress};
use crate::cluster::MetadataHandle;
use crate::config::GroupSettings;
use crate::metrics::{GroupSeries, GroupShown, GroupUpdate, LagShown};
use crate::partition::{Partition, Table};
use crate::tiering::remote_reads;
use thalweg_foundation::MutexExt;
use thalweg_groups::{
    DescribedGroup, GroupFigures, GroupKind, GroupObservation, GroupState, Name, ObservedPartition,
};

/// The time for which the description of a group waits for other brokers. Later ages stay unknown.
const DESCRIPTION_WAIT_MAX: Duration = Duration::from_millis(500);

/// The time for the records that one round reads from other brokers. The next round continues with
/// the others.
const READING_MAX: Duration = Duration::from_secs(2);

/// Computes the lag of groups. Cheap to clone; clones share their state.
#[derive(Clone, Debug)]
pub(super) struct Lag {
    table: Arc<Table>,
    cache: Option<Cache>,
    metadata: MetadataHandle,
    elsewhere: Arc<Elsewhere>,
    clock: Arc<dyn Clock>,
    data: Handle,
    permits: Arc<Semaphore>,
    /// The times of the records at committed offsets.
    times: Arc<Mutex<HashMap<(TopicPartition, Offset), TimestampMs>>>,
    watches: Arc<Watches>,
}

impl Lag {
    pub(super) fn new(
        table: Arc<Table>,
        cache: Option<Cache>,
        metadata: MetadataHandle,
        leaders: Arc<dyn AskLogEnds>,
        clock: Arc<dyn Clock>,
        data: Handle,
    ) -> Self {
        let permits = Arc::new(Semaphore::new(2));
        let elsewhere = Arc::new(Elsewhere::new(table.me(), metadata.clone(), leaders));
        let times = Arc::default();
        let watches = Arc::default();
        Self { table, cache, metadata, elsewhere, clock, data, permits, times, watches }
    }

    /// Runs `look` on a blocking thread, because it may wait for the disk.
    async fn on_blocking_thread<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Option<T> {
        let permit = Arc::clone(&self.permits).acquire_owned().await.ok()?;
        let this = self.clone();
        let look = move || {
            let _permit = permit;
            look(&this)
        };
        self.data.spawn_blocking(look).await.ok()
    }

    /// Adds the lag of each partition, and the progress, to the description of a group.
    pub(super) async fn of_group(&self, group: DescribedGroup) -> DescribedGroup {
        let offsets = group
            .offsets
            .iter()
            .map(|offset| (offset.partition, offset.committed.offset))
            .collect();
        // A client completes the lag of other groups. That of a queue is final here, so it needs
        // the ends that the leaders have.
        let is_queue = group.kind == GroupKind::Queue;
        let wanted = if is_queue { FOR_FINDINGS } else { FOR_LAG };
        let asked = timeout(DESCRIPTION_WAIT_MAX, self.ask_elsewhere(offsets, wanted, !is_queue));
        let ends = asked.await.unwrap_or_default();
        let kept = group.clone();
        let filled = self.on_blocking_thread(move |this| this.fill(group, &ends));
        filled.await.unwrap_or(kept)
    }

    /// May wait for the disk.
    fn fill(&self, mut group: DescribedGroup, ends: &Ends) -> DescribedGroup {
        let wall = self.clock.wall();
        let is_queue = group.kind == GroupKind::Queue;
        let settings = is_queue.then(|| self.settings(&group.group));
        let finish_time = is_queue.then(|| group.finish_time.unwrap_or(TimestampMs::NONE));
        let mut partitions = Vec::new();
        for offset in &mut group.offsets {
            let at = offset.partition;
            let is_led = self.led(at).is_some();
            let committed = offset.committed.offset;
            let mut position = self.position(at, committed, ends).filter(|_| !offset.is_outdated);
            let mut next_time = None;
            if let Some(position) = &mut position {
                let queue = offset.progress.as_ref().zip(settings.as_ref());
                offset.figures =
                    queue.map(|(queue, settings)| count_queue(position, queue, settings, wall));
                next_time = self.next_time(at, position);
                offset.lag_ms = next_time.map_or(-1, |time| wall.since(time).max(0));
                // For other partitions, the client asks their leaders, which may have newer
                // records.
                if is_led || is_queue {
                    offset.log_start = position.log_start;
                    offset.high_watermark = position.high_watermark;
                    offset.lag_records = position.lag_records;
                    if position.lag_records == 0 {
                        offset.lag_ms = 0;
                    }
                }
            }
            if !group.former_topics.contains(&at.topic) {
                partitions.push(ObservedPartition {
                    partition: at,
                    committed,
                    commit_time: finish_time.unwrap_or(offset.committed.commit_time),
                    position,
                    next_time,
                    ready: is_queue.then(|| offset.figures.map_or(0, |figures| figures.ready)),
                });
            }
        }
        let now = self.clock.now();
        let seen = GroupObservation { now, wall, readers: &group.readers, partitions: &partitions };
        group.progress = Some(self.watches.report(&group.group, &seen));
        group
    }

    pub(super) fn remembers_groups(&self) -> bool {
        !self.watches.is_empty()
    }

    fn settings(&self, group: &str) -> GroupSettings {
        GroupSettings::of(self.metadata.image().group_configs().of(group))
    }

    /// The partition, if this broker leads it and already knows the high watermark.
    fn led(&self, at: TopicPartition) -> Option<Arc<Partition>> {
        let partition = self.table.get(at).ok()?;
        let leads = partition.leads_in(LeaderEpoch::FIRST) && partition.knows_high_watermark();
        leads.then_some(partition)
    }

    /// The partition, if this broker is an in-sync follower, whose high watermark is nearly
    /// current.
    fn followed(&self, at: TopicPartition) -> Option<Arc<Partition>> {
        let image = self.metadata.image();
        let entry = image.partition(at)?;
        let me = self.table.me();
        let follows = entry.leader != me && entry.isr.contains(&me);
        follows.then(|| self.table.get(at).ok()).flatten()
    }

    /// The partition, if this broker leads it or is an in-sync follower, and so knows its high
    /// watermark.
    fn in_sync(&self, at: TopicPartition) -> Option<Arc<Partition>> {
        self.led(at).or_else(|| self.followed(at))
    }

    /// Returns the `wanted` ends of the logs that have no suitable replica on this broker, and
    /// stores the times of the records at these committed offsets.
    async fn ask_elsewhere(
        &self,
        mut offsets: Vec<(TopicPartition, Offset)>,
        wanted: &[LogEnd],
        trusts_followers: bool,
    ) -> Ends {
        let replica = if trusts_followers { Self::in_sync } else { Self::led };
        offsets.retain(|(at, _)| replica(self, *at).is_none());
        let partitions: Vec<_> = offsets.iter().map(|(at, _)| *at).collect();
        let ends = self.elsewhere.ends(&partitions, wanted).await;
        let mut unread = BTreeSet::new();
        for (at, committed) in offsets {
            if let Some(position) = ends.position(at, committed)
                && position.lag_records > 0
                && self.in_sync(at).is_none()
                && self.known_time(at, position.next_offset()).is_none()
            {
                unread.insert((at, position.next_offset()));
            }
        }
        let read = stream::iter(unread).for_each_concurrent(READS_AT_ONCE, |key| async move {
            if let Some(time) = self.elsewhere.record_time(key.0, key.1).await {
                self.times.locked().insert(key, time);
            }
        });
        let _ = timeout(READING_MAX, read).await;
        ends
    }

    /// `None` if the lag is not known. May wait for the disk.
    fn position(
        &self,
        at: TopicPartition,
        committed: Offset,
        elsewhere: &Ends,
    ) -> Option<GroupPosition> {
        if let Some(partition) = self.led(at) {
            return Some(position_in(self.cache.as_ref(), &partition, committed));
        }
        if let Some(position) = elsewhere.position(at, committed) {
            return Some(position);
        }
        let partition = self.followed(at)?;
        let mut position = position_in(self.cache.as_ref(), &partition, committed);
        // A follower learns of the high watermark later than a consumer, which is not beyond the
        // end then.
        if position.is_beyond_end() {
            position.high_watermark = partition.reader().log_end();
        }
        Some(position)
    }

    /// The timestamp of the next record to read, if there is one and it is known. May wait for the
    /// disk.
    fn next_time(&self, at: TopicPartition, position: &GroupPosition) -> Option<TimestampMs> {
        if position.lag_records == 0 {
            return None;
        }
        let next = position.next_offset();
        let time = self.known_time(at, next).or_else(|| {
            let local =
                self.in_sync(at).and_then(|partition| record_time::read_here(&partition, next));
            let time = local.or_else(|| self.remote_time(at, next))?;
            self.times.locked().insert((at, next), time);
            Some(time)
        })?;
        (time != TimestampMs::NONE).then_some(time)
    }

    fn remote_time(&self, at: TopicPartition, offset: Offset) -> Option<TimestampMs> {
        let head = self.metadata.image().tiering().head(at)?;
        self.cache.as_ref()?.time_at(&Chain::of(at, &head)?, offset)
    }

    fn known_time(&self, at: TopicPartition, offset: Offset) -> Option<TimestampMs> {
        self.times.locked().get(&(at, offset)).copied()
    }

    /// Updates the metrics of groups. `is_whole`: whether `figures` has all groups that are led
    /// here. Returns the partitions in which queues have work without a worker.
    pub(super) async fn show(
        &self,
        figures: Vec<GroupFigures>,
        is_whole: bool,
        series: Arc<GroupSeries>,
    ) -> Vec<(Name, TopicPartition)> {
        let offsets = figures.iter().flat_map(|group| &group.offsets);
        let offsets = offsets.map(|(at, committed, _)| (*at, *committed)).collect();
        let elsewhere = self.ask_elsewhere(offsets, FOR_FINDINGS, true).await;
        self.on_blocking_thread(move |this| this.show_all(&figures, &elsewhere, is_whole, &series))
            .await
            .unwrap_or_default()
    }

    fn show_all(
        &self,
        groups: &[GroupFigures],
        elsewhere: &Ends,
        is_whole: bool,
        series: &GroupSeries,
    ) -> Vec<(Name, TopicPartition)> {
        let mut wakes = Vec::new();
        let mut showing = series.begin();
        // The series are limited. Among equally lively groups they stay where they are.
        let mut ranked: Vec<_> = groups.iter().collect();
        ranked.sort_by_cached_key(|&group| {
            (group.activity, !showing.has_series(&group.group), &group.group)
        });
        let mut reports = Vec::new();
        for group in ranked {
            reports.push((group, self.show_group(group, elsewhere, &mut showing, &mut wakes)));
        }
        // A wide group must not take the series of many narrow groups.
        reports.sort_by_key(|(group, _)| (group.activity, group.offsets.len()));
        let image = self.metadata.image();
        for (group, progress) in reports {
            for partition in progress.partitions {
                let topic = image.live_topic(partition.topic);
                if let Some((topic, records)) = topic.zip(partition.lag_records) {
                    let lag =
                        LagShown { records, age: partition.lag_ms.map(Duration::from_millis) };
                    showing.lag(&group.group, &topic.name, partition.partition, lag);
                }
            }
        }
        let restarting =
            self.watches.end_round(groups, is_whole, self.clock.now(), self.clock.wall());
        for (group, progress) in restarting {
            showing.group(&group, &GroupShown::between_restarts(&progress));
        }
        showing.end(is_whole);
        // Empty the cache once most of its offsets are no longer committed.
        let mut times = self.times.locked();
        if times.len() > 2 * groups.iter().map(|group| group.offsets.len()).sum::<usize>() + 1_000 {
            times.clear();
        }
        wakes
    }

    /// Observes one group, and shows its figures except those of single partitions.
    fn show_group(
        &self,
        group: &GroupFigures,
        elsewhere: &Ends,
        showing: &mut GroupUpdate<'_>,
        wakes: &mut Vec<(Name, TopicPartition)>,
    ) -> DescribedProgress {
        let wall = self.clock.wall();
        let settings = group.queue.as_ref().map(|_| self.settings(&group.group));
        let finish_time = settings.as_ref().map(|_| group.finish_time.unwrap_or(TimestampMs::NONE));
        wakes.extend(group.outdated.iter().map(|at| (Name::clone(&group.group), *at)));
        let mut jobs = Vec::new();
        let mut partitions = Vec::new();
        for (index, &(at, committed, commit_time)) in group.offsets.iter().enumerate() {
            let position = self.position(at, committed, elsewhere);
            let mut position = position.filter(|_| !group.outdated.contains(&at));
            let saved = group.queue.as_ref().and_then(|queue| queue.get(index));
            let figures = saved.zip(settings.as_ref()).map(|(saved, settings)| {
                let Some(position) = &mut position else { return saved.totals() };
                if saved.needs_leader(position, settings, wall) {
                    wakes.push((Name::clone(&group.group), at));
                }
                count_queue(position, saved, settings, wall)
            });
            jobs.extend(figures);
            partitions.push(ObservedPartition {
                partition: at,
                committed,
                commit_time: finish_time.unwrap_or(commit_time),
                position,
                next_time: position.and_then(|position| self.next_time(at, &position)),
                ready: figures.map(|figures| figures.ready),
            });
        }
        let now = self.clock.now();
        let seen = GroupObservation { now, wall, readers: &group.readers, partitions: &partitions };
        let progress = self.watches.observe(&group.group, &seen);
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

/// The unfinished records of a queue, which become the lag of its `position`.
fn count_queue(
    position: &mut GroupPosition,
    progress: &SavedProgress,
    settings: &GroupSettings,
    wall: TimestampMs,
) -> QueueFigures {
    let figures = progress.figures(position, settings, wall);
    position.lag_records = figures.lag_records();
    figures
}

/// The position of a group in a local replica. May wait for the disk.
fn position_in(cache: Option<&Cache>, partition: &Partition, committed: Offset) -> GroupPosition {
    let log_start = partition.log_start();
    let high_watermark = partition.high_watermark();
    let last_stable = partition.reader().last_stable_offset(high_watermark);
    // Deleted records do not count. Without a committed offset, the position is the log start.
    let next = committed.max(log_start);
    // No consumer commits beyond the last record that it gets, so trailing markers and aborted
    // records do not count. Finding them reads the log, which a group at or beyond that end does
    // not need.
    let records_end = |end: Offset| {
        if next < end { remote_reads::records_end(cache, partition, end) } else { end }
    };
    let lag_end = records_end(high_watermark);
    let is_open = last_stable < high_watermark;
    GroupPosition {
        committed,
        log_start,
        high_watermark,
        lag_records: lag_end.since(next).max(0),
        last_stable,
        stable_records_end: if is_open { records_end(last_stable) } else { lag_end },
    }
}
