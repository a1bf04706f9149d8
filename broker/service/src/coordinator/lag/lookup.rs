//! Looks up the positions of groups and the times of their next records, and completes the
//! description of a group with them.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use thalweg_cluster::MetadataHandle;
use thalweg_config::GroupSettings;
use thalweg_groups::{DescribedGroup, GroupKind, GroupObservation, ObservedPartition};
use thalweg_partition::{Partition, PartitionTable};
use thalweg_progress::{GroupPosition, QueueFigures, SavedProgress};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_runtime::Clock;
use thalweg_safeguards::MutexExt;
use thalweg_tiering::{Cache, Chain};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::elsewhere::{Elsewhere, FOR_FINDINGS, FOR_LAG, READS_AT_ONCE, RemoteLogEnds};
use super::record_time::{self, TimePrecision};
use super::watches::Watches;
use crate::coordinator::log_ends::{AskLogEnds, LogEnd};
use crate::tiering::remote_reads;

/// The time for which the description of a group waits for other brokers. Later ages stay unknown.
const DESCRIPTION_WAIT_MAX: Duration = Duration::from_millis(500);

/// The time for the records that one round reads from other brokers. The next round continues with
/// the others.
const READING_MAX: Duration = Duration::from_secs(2);

/// The partitions whose ends are needed, each with the committed offsets whose times are needed.
pub(super) type WantedOffsets = HashMap<TopicPartition, BTreeSet<Offset>>;

/// The ends of logs that one round or description has found so far.
#[derive(Debug, Default)]
pub(super) struct KnownEnds {
    elsewhere: RemoteLogEnds,
    /// The end of the records below an offset of a local log. All groups share the search for it.
    records: HashMap<(TopicPartition, Offset), Offset>,
}

type RecordTimes = HashMap<(TopicPartition, Offset, TimePrecision), TimestampMs>;

/// Computes the lag of groups. Cheap to clone; clones share their state.
#[derive(Clone, Debug)]
pub(in crate::coordinator) struct LagLookup {
    table: Arc<PartitionTable>,
    cache: Option<Cache>,
    pub(super) metadata: MetadataHandle,
    elsewhere: Arc<Elsewhere>,
    pub(super) clock: Arc<dyn Clock>,
    data: Handle,
    permits: Arc<Semaphore>,
    /// The times of the records at committed offsets.
    times: Arc<Mutex<RecordTimes>>,
    pub(super) watches: Arc<Watches>,
}

impl LagLookup {
    pub(in crate::coordinator) fn new(
        table: Arc<PartitionTable>,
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
    pub(super) async fn on_blocking_thread<T: Send + 'static>(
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
    pub(in crate::coordinator) async fn of_group(&self, group: DescribedGroup) -> DescribedGroup {
        let offsets = group
            .offsets
            .iter()
            .map(|offset| (offset.partition, BTreeSet::from([offset.committed.offset])))
            .collect();
        // A client completes the lag of other groups. That of a queue is final here, so it needs
        // the ends that the leaders have.
        let is_queue = group.kind == GroupKind::Queue;
        let wanted = if is_queue { FOR_FINDINGS } else { FOR_LAG };
        let asked = self.ask_elsewhere(offsets, wanted, !is_queue, TimePrecision::Exact);
        let ends = timeout(DESCRIPTION_WAIT_MAX, asked).await.unwrap_or_default();
        let kept = group.clone();
        let filled = self.on_blocking_thread(move |this| this.fill(group, ends));
        filled.await.unwrap_or(kept)
    }

    /// May wait for the disk.
    fn fill(&self, mut group: DescribedGroup, mut ends: KnownEnds) -> DescribedGroup {
        let wall = self.clock.wall();
        let is_queue = group.kind == GroupKind::Queue;
        let settings = is_queue.then(|| self.settings(&group.group));
        let finish_time = is_queue.then(|| group.finish_time.unwrap_or(TimestampMs::NONE));
        let mut partitions = Vec::new();
        for offset in &mut group.offsets {
            let topic_partition = offset.partition;
            let is_led = self.led(topic_partition).is_some();
            let committed = offset.committed.offset;
            let mut position = self
                .position(topic_partition, committed, &mut ends)
                .filter(|_| !offset.is_outdated);
            let mut next_time = None;
            if let Some(position) = &mut position {
                let queue = offset.progress.as_ref().zip(settings.as_ref());
                offset.figures =
                    queue.map(|(queue, settings)| count_queue(position, queue, settings, wall));
                next_time = self.next_time(topic_partition, position, TimePrecision::Exact);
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
            if !group.former_topics.contains(&topic_partition.topic) {
                partitions.push(ObservedPartition {
                    partition: topic_partition,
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

    pub(super) fn settings(&self, group: &str) -> GroupSettings {
        GroupSettings::of(self.metadata.image().group_configs().of(group))
    }

    /// The partition, if this broker leads it and already knows the high watermark.
    fn led(&self, topic_partition: TopicPartition) -> Option<Arc<Partition>> {
        let partition = self.table.get(topic_partition).ok()?;
        let leads = partition.leads_in(LeaderEpoch::FIRST) && partition.knows_high_watermark();
        leads.then_some(partition)
    }

    /// The partition, if this broker is an in-sync follower, whose high watermark is nearly
    /// current.
    fn followed(&self, topic_partition: TopicPartition) -> Option<Arc<Partition>> {
        let image = self.metadata.image();
        let entry = image.partition(topic_partition)?;
        let me = self.table.me();
        let follows = entry.leader != me && entry.isr.contains(&me);
        follows.then(|| self.table.get(topic_partition).ok()).flatten()
    }

    /// The partition, if this broker leads it or is an in-sync follower, and so knows its high
    /// watermark.
    fn in_sync(&self, topic_partition: TopicPartition) -> Option<Arc<Partition>> {
        self.led(topic_partition).or_else(|| self.followed(topic_partition))
    }

    /// Returns the `wanted` ends of the logs that have no suitable replica on this broker, and
    /// stores the times of the records at these committed offsets.
    pub(super) async fn ask_elsewhere(
        &self,
        mut offsets: WantedOffsets,
        wanted: &[LogEnd],
        trusts_followers: bool,
        precision: TimePrecision,
    ) -> KnownEnds {
        let replica = if trusts_followers { Self::in_sync } else { Self::led };
        offsets.retain(|topic_partition, _| replica(self, *topic_partition).is_none());
        let partitions: Vec<_> = offsets.keys().copied().collect();
        let ends = self.elsewhere.ends(&partitions, wanted).await;
        offsets.retain(|topic_partition, _| self.in_sync(*topic_partition).is_none());
        let mut unread = BTreeSet::new();
        for (topic_partition, committed) in offsets {
            let positions =
                committed.into_iter().filter_map(|offset| ends.position(topic_partition, offset));
            let next = positions.filter(|it| it.lag_records > 0).map(|it| it.next_offset());
            let unknown =
                next.filter(|next| self.known_time(topic_partition, *next, precision).is_none());
            unread.extend(unknown.map(|next| (topic_partition, next)));
        }
        let read = stream::iter(unread).for_each_concurrent(
            READS_AT_ONCE,
            |(topic_partition, next)| async move {
                if let Some(time) =
                    self.elsewhere.record_time(topic_partition, next, precision).await
                {
                    self.times.locked().insert((topic_partition, next, precision), time);
                }
            },
        );
        let _ = timeout(READING_MAX, read).await;
        KnownEnds { elsewhere: ends, records: HashMap::new() }
    }

    /// `None` if the lag is not known. May wait for the disk.
    pub(super) fn position(
        &self,
        topic_partition: TopicPartition,
        committed: Offset,
        ends: &mut KnownEnds,
    ) -> Option<GroupPosition> {
        if let Some(partition) = self.led(topic_partition) {
            return Some(position_in(self.cache.as_ref(), &partition, committed, ends));
        }
        if let Some(position) = ends.elsewhere.position(topic_partition, committed) {
            return Some(position);
        }
        let partition = self.followed(topic_partition)?;
        let mut position = position_in(self.cache.as_ref(), &partition, committed, ends);
        // A follower learns of the high watermark later than a consumer, which is not beyond the
        // end then.
        if position.is_beyond_end() {
            position.high_watermark = partition.reader().log_end();
        }
        Some(position)
    }

    /// The timestamp of the next record to read, if there is one and it is known. May wait for the
    /// disk.
    pub(super) fn next_time(
        &self,
        topic_partition: TopicPartition,
        position: &GroupPosition,
        precision: TimePrecision,
    ) -> Option<TimestampMs> {
        if position.lag_records == 0 {
            return None;
        }
        let next = position.next_offset();
        let read = || {
            let replica = self.in_sync(topic_partition);
            let local = replica.and_then(|it| record_time::read_here(&it, next, precision));
            let time = local.or_else(|| self.remote_time(topic_partition, next))?;
            self.times.locked().insert((topic_partition, next, precision), time);
            Some(time)
        };
        // A description cannot wait long for another broker, which a round may have asked.
        let from_round = || self.known_time(topic_partition, next, TimePrecision::Second);
        let time =
            self.known_time(topic_partition, next, precision).or_else(read).or_else(from_round)?;
        (time != TimestampMs::NONE).then_some(time)
    }

    fn remote_time(&self, topic_partition: TopicPartition, offset: Offset) -> Option<TimestampMs> {
        let head = self.metadata.image().tiering().head(topic_partition)?;
        self.cache.as_ref()?.time_at(&Chain::of(topic_partition, &head)?, offset)
    }

    fn known_time(
        &self,
        topic_partition: TopicPartition,
        offset: Offset,
        precision: TimePrecision,
    ) -> Option<TimestampMs> {
        self.times.locked().get(&(topic_partition, offset, precision)).copied()
    }

    /// Forgets the times of records once most of them are not among the `committed` offsets any
    /// more.
    pub(super) fn limit_times(&self, committed: usize) {
        let mut times = self.times.locked();
        if times.len() > 3 * committed + 1_000 {
            *times = RecordTimes::new();
        }
    }
}

/// The unfinished records of a queue, which become the lag of its `position`.
pub(super) fn count_queue(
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
fn position_in(
    cache: Option<&Cache>,
    partition: &Partition,
    committed: Offset,
    known: &mut KnownEnds,
) -> GroupPosition {
    let log_start = partition.log_start();
    let high_watermark = partition.high_watermark();
    let last_stable = partition.reader().last_stable_offset(high_watermark);
    // Deleted records do not count. Without a committed offset, the position is the log start.
    let next = committed.max(log_start);
    // No consumer commits beyond the last record that it gets, so trailing markers and aborted
    // records do not count. Finding them reads the log, which a group at or beyond that end does
    // not need.
    let mut records_end = |end: Offset| {
        if next >= end || !partition.may_end_without_records() {
            return end;
        }
        let find = || remote_reads::records_end(cache, partition, end);
        *known.records.entry((partition.topic_partition(), end)).or_insert_with(find)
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
