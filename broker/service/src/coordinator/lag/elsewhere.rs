//! Asks other brokers about the logs of which this broker has no in-sync replica.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use futures_util::future::join_all;
use thalweg_cluster::MetadataHandle;
use thalweg_partition::Follower;
use thalweg_progress::GroupPosition;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_runtime::run_blocking;
use tokio::sync::Semaphore;

use super::record_time::{Scan, TimePrecision, read_sizes, scan};
use crate::coordinator::log_ends::{AskLogEnds, BatchRead, LogEnd};

/// The reads of batches that are under way at once, for all groups together. Further reads wait.
pub(super) const READS_AT_ONCE: usize = 8;

/// The ends that the lag needs.
pub(super) const FOR_LAG: &[LogEnd] = &[LogEnd::Start, LogEnd::Records];

/// The ends that the lag and the findings of [`GroupPosition`] need.
pub(super) const FOR_FINDINGS: &[LogEnd] = &[
    LogEnd::Start,
    LogEnd::Records,
    LogEnd::HighWatermark,
    LogEnd::LastStable,
    LogEnd::StableRecords,
];

/// The ends of logs whose leaders have answered.
#[derive(Debug, Default)]
pub(super) struct RemoteLogEnds(HashMap<(TopicPartition, LogEnd), Offset>);

impl RemoteLogEnds {
    /// `None` if the lag is not known.
    pub(super) fn position(
        &self,
        topic_partition: TopicPartition,
        committed: Offset,
    ) -> Option<GroupPosition> {
        let end = |end: LogEnd| self.0.get(&(topic_partition, end)).copied();
        let log_start = end(LogEnd::Start)?;
        Some(GroupPosition {
            committed,
            log_start,
            high_watermark: end(LogEnd::HighWatermark).unwrap_or(Offset::NONE),
            lag_records: end(LogEnd::Records)?.since(committed.max(log_start)).max(0),
            last_stable: end(LogEnd::LastStable).unwrap_or(Offset::NONE),
            stable_records_end: end(LogEnd::StableRecords).unwrap_or(Offset::NONE),
        })
    }
}

/// The leaders on other brokers.
#[derive(Debug)]
pub(super) struct Elsewhere {
    me: BrokerId,
    metadata: MetadataHandle,
    leaders: Arc<dyn AskLogEnds>,
    reads: Semaphore,
}

impl Elsewhere {
    pub(super) fn new(
        me: BrokerId,
        metadata: MetadataHandle,
        leaders: Arc<dyn AskLogEnds>,
    ) -> Self {
        Self { me, metadata, leaders, reads: Semaphore::new(READS_AT_ONCE) }
    }

    /// Asks for the `wanted` ends of those partitions that other brokers lead.
    pub(super) async fn ends(
        &self,
        partitions: &[TopicPartition],
        wanted: &[LogEnd],
    ) -> RemoteLogEnds {
        let image = self.metadata.image();
        let mut by_leader: BTreeMap<BrokerId, BTreeSet<TopicPartition>> = BTreeMap::new();
        for topic_partition in partitions {
            if let Some(entry) = image.partition(*topic_partition)
                && entry.leader != BrokerId::NONE
                && entry.leader != self.me
            {
                by_leader.entry(entry.leader).or_default().insert(*topic_partition);
            }
        }
        let mut asked = Vec::new();
        for (leader, led) in &by_leader {
            for end in wanted {
                asked.push(self.ask(*leader, led, *end));
            }
        }
        RemoteLogEnds(join_all(asked).await.into_iter().flat_map(|ends| ends.0).collect())
    }

    async fn ask(
        &self,
        leader: BrokerId,
        led: &BTreeSet<TopicPartition>,
        end: LogEnd,
    ) -> RemoteLogEnds {
        let partitions =
            led.iter().map(|topic_partition| (*topic_partition, LeaderEpoch::UNCHECKED)).collect();
        match self.leaders.log_ends(leader, partitions, end).await {
            Ok(ends) => RemoteLogEnds(
                ends.into_iter()
                    .map(|(topic_partition, offset)| ((topic_partition, end), offset))
                    .collect(),
            ),
            Err(error) => {
                tracing::debug!(%leader, %error, "the lag of groups there is not known");
                RemoteLogEnds::default()
            }
        }
    }

    /// The time of the first record at or after `from`.
    pub(super) async fn record_time(
        &self,
        topic_partition: TopicPartition,
        mut from: Offset,
        precision: TimePrecision,
    ) -> Option<TimestampMs> {
        let _permit = self.reads.acquire().await.ok()?;
        let image = self.metadata.image();
        let reader = Follower { broker: self.me, epoch: image.broker(self.me)?.epoch };
        let (leader, leader_epoch) =
            image.partition(topic_partition).map(|entry| (entry.leader, entry.leader_epoch))?;
        for bytes_max in read_sizes() {
            let read = BatchRead { reader, topic_partition, leader_epoch, from, bytes_max };
            let batches = self.leaders.batches(leader, read).await.ok()??;
            // Decompressing a large batch takes too long for a worker thread.
            match run_blocking(move || scan(batches, from, precision)).await? {
                Scan::Found(time) => return Some(time),
                Scan::Continue(next) => from = next,
            }
        }
        None
    }
}
