//! Repairs a follower whose leader has a damaged log: copies the records from another follower, or
//! marks them as lost if no replica has them.
//!
//! If a replica that may have them does not respond, the repair waits and asks again. It also waits
//! if compaction may have left other records there than the leader had. The leader then repairs its
//! own log, or hands over.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use thalweg_partition::{DamagedRange, Partition, PartitionError, ReplicaPosition, ReplicaRecords};
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::{LeaderEpoch, Offset, ProducerId};
use thalweg_runtime::run_blocking;

use super::fetch_state::FollowerStep;
use super::fetcher_options::FetcherOptions;
use super::search::{CandidateReplicas, SourceSearchOutcome};

/// The maximum number of concurrent repairs: a broken disk may have damaged hundreds of partitions.
const RUNNING_MAX: usize = 4;

/// A partition whose follower cannot continue.
#[derive(Debug)]
pub(super) struct Repair {
    pub(super) partition: Arc<Partition>,
    pub(super) epoch: LeaderEpoch,
    pub(super) range: DamagedRange,
}

/// The result of a repair; `None` if a replica that may have the records does not respond or has
/// no usable batch, or if the leader has to confirm that it has not deleted them.
pub(super) type Repaired = (Arc<Partition>, Option<Result<ReplicaPosition, PartitionError>>);

/// The repairs of partitions that follow one leader broker.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    waiting: VecDeque<Repair>,
    running: FuturesUnordered<BoxFuture<'static, Repaired>>,
}

impl Repairs {
    /// Adds a repair, which starts immediately or when others have ended. Each partition has at
    /// most one, because it fetches nothing meanwhile.
    pub(super) fn add(&mut self, repair: Repair, options: &FetcherOptions) {
        self.waiting.push_back(repair);
        self.start(options);
    }

    fn start(&mut self, options: &FetcherOptions) {
        while self.running.len() < RUNNING_MAX
            && let Some(repair) = self.waiting.pop_front()
        {
            self.running.push(run(repair, options.clone()).boxed());
        }
    }

    /// Waits for the next repair that ends. Returns `None` if none is running.
    pub(super) async fn next(&mut self, options: &FetcherOptions) -> Option<Repaired> {
        let repaired = self.running.next().await;
        self.start(options);
        repaired
    }
}

async fn run(repair: Repair, options: FetcherOptions) -> Repaired {
    let Repair { partition, epoch, range } = repair;
    let now = options.clock.stamp();
    let from = partition.reader().log_end();
    let brokers = range.followers.iter().copied().filter(|it| *it != options.me.broker).collect();
    let sources = CandidateReplicas {
        topic_partition: partition.topic_partition(),
        epoch,
        brokers,
        absent: None,
    };
    let step = match sources.read(from, &options).await {
        SourceSearchOutcome::Found { broker, records } => {
            let records = uncompacted(&records, partition.reader().removed_tombstones_end());
            if records.is_empty() {
                if options.fault_log.is_new("compacted differently", options.clock.now()) {
                    tracing::warn!(%partition, %from, %broker, "the leader's log is damaged, and this replica may be compacted differently; waiting for the leader's repair");
                }
                return (partition, None);
            }
            tracing::info!(%partition, %from, %broker, "the leader's log is damaged: copied from another replica");
            let records = ReplicaRecords {
                records: records.into(),
                high_watermark: range.leaders.high_watermark,
                log_start: Offset::ZERO,
                tombstones_kept_from: range.leaders.tombstones_kept_from,
                // The leader sends these two with its next records.
                discarded_producers_end: ProducerId::new(0),
                append_times: Vec::new(),
            };
            FollowerStep::Append(epoch, records)
        }
        // Give the records up only at the second miss. After the first, all replicas may just have
        // deleted them on purpose.
        SourceSearchOutcome::Lost if !partition.note_not_found(epoch, from) => {
            return (partition, None);
        }
        SourceSearchOutcome::Lost => {
            options.metrics.lost_ranges.increment(1);
            tracing::error!(%partition, %from, next = %range.next, "no replica can read these records any more: this one marks them as lost and goes on");
            FollowerStep::Repair(epoch, range)
        }
        SourceSearchOutcome::Unknown { broker, reason } => {
            if options.fault_log.is_new("silent replica", options.clock.now()) {
                tracing::warn!(%partition, %from, next = %range.next, %broker, reason, "the leader's log is damaged, and this replica may have the records; asking again");
            }
            return (partition, None);
        }
    };
    let replica = Arc::clone(&partition);
    let done = run_blocking(move || step.execute(&replica, now)).await;
    (partition, Some(done))
}

/// The first batches of another follower, as far as they can stand between those of the leader.
///
/// A batch that has lost records may lack the tombstone of a record from the leader.
/// Below `removed_tombstones_end` a batch may have a record whose tombstone the leader has removed.
pub fn uncompacted(records: &Bytes, removed_tombstones_end: Offset) -> Bytes {
    let headers = BatchReader::new(records.clone()).map_while(Result::ok).map(|batch| batch.header);
    let usable = headers
        .take_while(|header| header.base_offset >= removed_tombstones_end && !header.is_thinned());
    records.slice(..usable.map(|header| header.total_bytes()).sum::<usize>())
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::TimestampMs;
    use thalweg_protocol::batch::{Attributes, BatchBuilder, Compression, offsets_only};

    use super::*;

    #[test]
    fn nothing_is_copied_where_either_log_may_lack_tombstones() {
        let mut builder = BatchBuilder::new(Compression::None, 1024);
        builder.try_append(TimestampMs::new(1), Some(b"key"), Some(b"value"), &[]).unwrap();
        let whole = builder.build_unsequenced();
        let (_, emptied) =
            offsets_only(Offset::new(1), 0, LeaderEpoch::FIRST, Attributes::default());
        let records = Bytes::from([&whole[..], &emptied].concat());
        assert_eq!(uncompacted(&records, Offset::ZERO), whole);
        assert_eq!(uncompacted(&records, Offset::new(1)), Bytes::new());
    }
}
