//! The lag of groups, in records and in time, which is the age of the next record to read.
//!
//! Computed outside the data path, on request and periodically for the metrics. For each partition with a lag, reads one
//! batch, and not again until the group commits another offset. For the metrics, other brokers are asked for the ends of logs
//! of which this broker has no in-sync replica.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TimestampMs, TopicPartition};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use super::log_ends::{AskLogEnds, LogEnds};
use crate::base::Clock;
use crate::cluster::MetadataHandle;
use crate::metrics::{GroupSeries, GroupShown, LagShown};
use crate::partition::{Partition, Table};
use thalweg_foundation::MutexExt;
use thalweg_groups::{DescribedGroup, GroupFigures, GroupState};

/// The number of bytes read from a partition at a time.
const READ_BYTES: usize = 64 * 1024;

/// The maximum number of reads to find the next record, because compaction may have emptied batches.
const READS_MAX: usize = 16;

/// The lag of a group in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PartitionLag {
    log_start: Offset,
    high_watermark: Offset,
    records: i64,
    /// -1 if unknown.
    ms: i64,
}

/// Computes the lag of groups. Cheap to clone; clones share their state.
#[derive(Clone, Debug)]
pub(super) struct Lag {
    table: Arc<Table>,
    metadata: MetadataHandle,
    leaders: Arc<dyn AskLogEnds>,
    clock: Arc<dyn Clock>,
    data: Handle,
    permits: Arc<Semaphore>,
    /// The times of the records at committed offsets.
    times: Arc<Mutex<HashMap<(TopicPartition, Offset), TimestampMs>>>,
}

impl Lag {
    pub(super) fn new(
        table: Arc<Table>,
        metadata: MetadataHandle,
        leaders: Arc<dyn AskLogEnds>,
        clock: Arc<dyn Clock>,
        data: Handle,
    ) -> Self {
        let permits = Arc::new(Semaphore::new(2));
        Self { table, metadata, leaders, clock, data, permits, times: Arc::default() }
    }

    /// Runs `look` on a blocking thread, because it may wait for the disk.
    async fn away<T: Send + 'static>(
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

    /// Adds the lag of each partition to the description of a group.
    pub(super) async fn of_group(&self, group: DescribedGroup) -> DescribedGroup {
        let kept = group.clone();
        let filled = self.away(move |this| {
            let mut group = group;
            let wall = this.clock.wall();
            for offset in &mut group.offsets {
                // For other partitions, the client asks their leaders.
                let Some(partition) = this.led(offset.partition) else { continue };
                let behind = this.behind(&partition, offset.committed.offset, wall);
                offset.log_start = behind.log_start;
                offset.high_watermark = behind.high_watermark;
                offset.lag_records = behind.records;
                offset.lag_ms = behind.ms;
            }
            group
        });
        filled.await.unwrap_or(kept)
    }

    /// The partition, if this broker leads it and already knows the high watermark.
    fn led(&self, at: TopicPartition) -> Option<Arc<Partition>> {
        let partition = self.table.get(at).ok()?;
        let leads = partition.leads_in(LeaderEpoch::FIRST) && partition.knows_high_watermark();
        leads.then_some(partition)
    }

    /// The partition, if this broker is an in-sync follower, whose high watermark is nearly current.
    fn followed(&self, at: TopicPartition) -> Option<Arc<Partition>> {
        let image = self.metadata.image();
        let entry = image.partition(at)?;
        let me = self.table.me();
        let follows = entry.leader != me && entry.isr.contains(&me);
        follows.then(|| self.table.get(at).ok()).flatten()
    }

    /// The partition, if this broker leads it or is an in-sync follower, and so knows its high watermark.
    fn held(&self, at: TopicPartition) -> Option<Arc<Partition>> {
        self.led(at).or_else(|| self.followed(at))
    }

    /// The ends of the logs that these groups read and that have no suitable replica on this broker. If a leader does not
    /// answer, its logs are missing.
    async fn ends_elsewhere(&self, groups: &[GroupFigures]) -> HashMap<TopicPartition, LogEnds> {
        let image = self.metadata.image();
        let mut by_leader: BTreeMap<BrokerId, BTreeSet<TopicPartition>> = BTreeMap::new();
        for (at, _) in groups.iter().flat_map(|group| &group.offsets) {
            if let Some(entry) = image.partition(*at)
                && entry.leader != BrokerId::NONE
                && entry.leader != self.table.me()
                && self.held(*at).is_none()
            {
                by_leader.entry(entry.leader).or_default().insert(*at);
            }
        }
        let asked = by_leader.into_iter().map(|(leader, partitions)| async move {
            let ends = self.leaders.log_ends(leader, partitions.into_iter().collect()).await;
            ends.unwrap_or_else(|error| {
                tracing::debug!(%leader, %error, "the lag of groups there is not known");
                Vec::new()
            })
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    fn behind(&self, partition: &Partition, committed: Offset, wall: TimestampMs) -> PartitionLag {
        let (log_start, high_watermark) =
            (partition.reader().log_start(), partition.high_watermark());
        // Deleted records do not count. Without a committed offset, all others do.
        let next = committed.max(log_start);
        // No consumer commits beyond the last record that it gets, so trailing markers and aborted records do not count.
        // Finding them reads the log, which a group at the high watermark does not need.
        let end = if next < high_watermark { partition.records_end() } else { high_watermark };
        let records = end.since(next).max(0);
        let ms = if records == 0 {
            0
        } else {
            self.time_of(partition, next).map_or(-1, |time| wall.since(time).max(0))
        };
        PartitionLag { log_start, high_watermark, records, ms }
    }

    fn time_of(&self, partition: &Partition, offset: Offset) -> Option<TimestampMs> {
        let key = (partition.at(), offset);
        let times = || self.times.locked();
        if let Some(time) = times().get(&key) {
            return Some(*time);
        }
        let time = next_time(partition, offset)?;
        times().insert(key, time);
        Some(time)
    }

    /// Updates the metrics of groups. `is_whole`: whether `figures` has all groups that are led here.
    pub(super) async fn show(
        &self,
        figures: Vec<GroupFigures>,
        is_whole: bool,
        series: Arc<GroupSeries>,
    ) {
        let elsewhere = self.ends_elsewhere(&figures).await;
        self.away(move |this| this.show_all(&figures, &elsewhere, is_whole, &series)).await;
    }

    fn show_all(
        &self,
        groups: &[GroupFigures],
        elsewhere: &HashMap<TopicPartition, LogEnds>,
        is_whole: bool,
        series: &GroupSeries,
    ) {
        let (wall, image) = (self.clock.wall(), self.metadata.image());
        let mut showing = series.begin();
        for group in groups {
            let state = match group.state {
                GroupState::Empty => "empty",
                GroupState::Assigning => "assigning",
                GroupState::Reconciling => "reconciling",
                GroupState::Stable => "stable",
            };
            let lag = |(at, committed): &(TopicPartition, Offset)| {
                let lag = match self.held(*at) {
                    Some(partition) => {
                        let behind = self.behind(&partition, *committed, wall);
                        // A negative value means that the lag is unknown.
                        let age = u64::try_from(behind.ms).ok().map(Duration::from_millis);
                        LagShown { records: u64::try_from(behind.records).unwrap_or(0), age }
                    }
                    None => lag_elsewhere(elsewhere.get(at)?, *committed),
                };
                Some((image.topic(at.topic)?.name.clone(), at.partition, lag))
            };
            let known: Vec<_> = group.offsets.iter().filter_map(lag).collect();
            let shown = GroupShown {
                members: group.members,
                state,
                rebalances: group.rebalances,
                stall: group.stall,
                commits: group.commits,
                unknown: group.offsets.len() - known.len(),
            };
            showing.group(&group.group, &shown);
            for (topic, partition, lag) in known {
                showing.lag(&group.group, &topic, partition, lag);
            }
        }
        showing.end(is_whole);
        // Drop the times of offsets that are no longer committed.
        let mut times = self.times.locked();
        if times.len() > 2 * groups.iter().map(|group| group.offsets.len()).sum::<usize>() + 1_000 {
            times.clear();
        }
    }
}

/// Only the leader knows the age of the next record, unless there is none.
fn lag_elsewhere(ends: &LogEnds, committed: Offset) -> LagShown {
    let records = ends.high_watermark.since(committed.max(ends.log_start));
    let records = u64::try_from(records).unwrap_or(0);
    LagShown { records, age: (records == 0).then_some(Duration::ZERO) }
}

/// The time of the first record at or after `offset`. May wait for the disk.
fn next_time(partition: &Partition, offset: Offset) -> Option<TimestampMs> {
    let end = partition.high_watermark();
    let mut from = offset;
    for _ in 0..READS_MAX {
        let read = partition.reader().read(from, READ_BYTES, end, true).ok()?;
        let next = read.next();
        for batch in BatchReader::new(read.into_bytes()) {
            let records = batch.ok()?.records().ok()?;
            let mut records = records.iter().filter_map(Result::ok);
            if let Some(record) = records.find(|record| record.offset >= offset) {
                return Some(record.timestamp);
            }
        }
        if next <= from {
            return None;
        }
        from = next;
    }
    None
}
