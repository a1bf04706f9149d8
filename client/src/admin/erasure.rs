//! Erases records for good, and finds out which copies may still have them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use thalweg_protocol::native::{
    DescribeErasuresRequest, DescribeErasuresResponse, DescribedCopy, DescribedErasure,
    DescribedLeftover, EraseRecordsRequest, RangeToErase, SweepTopicRequest,
};
use thalweg_protocol::{
    BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId,
};

use super::erasure_causes::{ErasureWait, LeftoverKind};
use super::{Admin, name};
use crate::error::{AdminError, CallError};
use crate::metadata::CachedTopic;
use crate::record::Partition;
use crate::router::TargetBroker;

/// The time after which a broker counts as silent.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// Consecutive offsets whose records are to be erased.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ErasureRange {
    /// The offsets; at least one.
    pub offsets: Range<Offset>,
    /// The leader epoch of the records' batches. `None` names the records that the leader has at
    /// these offsets now, which may be other records after an unclean election.
    pub leader_epoch: Option<LeaderEpoch>,
}

impl ErasureRange {
    /// The records at `offsets` in the batches of `leader_epoch`.
    pub const fn new(offsets: Range<Offset>, leader_epoch: Option<LeaderEpoch>) -> Self {
        Self { offsets, leader_epoch }
    }
}

/// The erasures of one partition. Their numbers rise, with gaps.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartitionErasure {
    /// The topic.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The number of the last order that has ended, or 0. All earlier orders have ended, too.
    pub ended: u64,
    /// The same among the orders with ranges. A copy of the log is outdated if this has changed.
    pub ended_with_records: u64,
    /// The order that has not ended.
    pub order: Option<OpenErasure>,
}

/// An order of erasure that has not ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OpenErasure {
    /// Its number.
    pub number: u64,
    /// The time of its first request.
    pub ordered: TimestampMs,
    /// The copies that may still have its records.
    pub awaited: Vec<AwaitedCopy>,
}

/// A copy of a partition that has not confirmed an erasure.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AwaitedCopy {
    /// The broker of the replica; `None` for the store.
    pub broker: Option<BrokerId>,
    /// The cause.
    pub wait: ErasureWait,
    /// The values of the cause, for people; may be empty.
    pub detail: String,
}

/// A file or folder that may have erased records, and that no order removes.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Leftover {
    /// The broker that has it, or has found it in the store.
    pub broker: BrokerId,
    /// The kind of leftover.
    pub kind: LeftoverKind,
    /// `None` if it may have records of any partition.
    pub partition: Option<(TopicId, PartitionIndex)>,
    /// The last name of the topic, if it is deleted for good and that name is still known.
    pub former_name: Option<String>,
    /// Its path on the broker or in the store; for an unreadable store, the cause.
    pub path: String,
}

/// The answers of all brokers about the erasures of some topics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ErasureStatus {
    /// The partitions that have or had an order. An order counts as ended only once every broker
    /// that has answered knows of its end.
    pub partitions: Vec<PartitionErasure>,
    /// The leftovers in the store and on the brokers that have answered. They include those of all
    /// topics that are deleted for good.
    pub leftovers: Vec<Leftover>,
    /// The registered brokers that have not answered, so that their leftovers are unknown.
    pub silent_brokers: Vec<BrokerId>,
}

impl Admin {
    /// Orders all copies of a partition to remove the records in `ranges`, at most 10,000, and the
    /// deleted records below the log start. All other records keep their offsets. **This cannot be
    /// undone.** It needs the rights to read and to delete.
    ///
    /// Returns the order's number at once; the brokers go on by themselves. The records are gone
    /// when [`PartitionErasure::ended`] has reached the number. A compacted topic accepts no
    /// ranges.
    pub async fn erase_records(
        &self,
        topic: &str,
        id: TopicId,
        partition: impl Into<Partition>,
        ranges: &[ErasureRange],
    ) -> Result<u64, AdminError> {
        self.order_erasure(topic, request(id, partition.into().0, ranges, false)).await
    }

    /// Checks whether [`Self::erase_records`] would succeed, without erasing a record.
    pub async fn validate_erasure(
        &self,
        topic: &str,
        id: TopicId,
        partition: impl Into<Partition>,
        ranges: &[ErasureRange],
    ) -> Result<(), AdminError> {
        self.order_erasure(topic, request(id, partition.into().0, ranges, true)).await.map(drop)
    }

    fn order_erasure<'a>(
        &'a self,
        topic: &'a str,
        request: EraseRecordsRequest,
    ) -> BoxFuture<'a, Result<u64, AdminError>> {
        Box::pin(async move {
            let partition = request.partition;
            let operation = format!("erase records in partition {partition} of topic {topic}");
            let topic = name(topic)?;
            let make = |_: &CachedTopic, _| request.clone();
            self.router.ask_leader(&operation, &topic, partition, make, |it| Ok(it.number)).await
        })
    }

    /// The partitions of these topics that have or had an order, as the controller knows them.
    /// Empty in a cluster whose release cannot erase.
    pub async fn erasures(&self, topics: &[TopicId]) -> Result<Vec<PartitionErasure>, AdminError> {
        match self.ask_erasures(topics, false).await {
            Ok(response) => Ok(response.partitions.into_iter().map(partition_erasure).collect()),
            // While a broker lacks the request, the metadata version admits no erasure.
            Err(AdminError::Unreachable { last: CallError::Unsupported { .. }, .. }) => {
                Ok(Vec::new())
            }
            Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    fn ask_erasures(
        &self,
        topics: &[TopicId],
        lists_store: bool,
    ) -> BoxFuture<'_, Result<DescribeErasuresResponse, AdminError>> {
        let request = DescribeErasuresRequest {
            topics: topics.to_vec(),
            lists_leftovers: false,
            lists_store,
            metadata_index_min: 0,
        };
        Box::pin(async move {
            let target = TargetBroker::Controller;
            self.router.ask_cluster("describe erasures", target, &request, |it, _| Ok(it)).await
        })
    }

    /// Like [`Self::erasures`], but asks every broker once why its copies wait, and which leftovers
    /// it has. The controller also searches the store.
    pub async fn erasure_status(&self, topics: &[TopicId]) -> Result<ErasureStatus, AdminError> {
        self.ask_all_about_erasures(topics).await
    }

    fn ask_all_about_erasures<'a>(
        &'a self,
        topics: &'a [TopicId],
    ) -> BoxFuture<'a, Result<ErasureStatus, AdminError>> {
        Box::pin(async move {
            let first = self.ask_erasures(topics, true).await?;
            let known = self.router.image();
            if first.brokers.iter().any(|broker| known.address(*broker).is_none()) {
                // If the refresh fails, the broker counts as silent.
                drop(self.router.refresh(known.version).await);
            }
            let known = self.router.image();
            let request = DescribeErasuresRequest {
                topics: topics.to_vec(),
                lists_leftovers: true,
                lists_store: false,
                metadata_index_min: first.metadata_index,
            };
            let addresses = first.brokers.iter().filter_map(|broker| known.address(*broker));
            let pool = self.router.pool();
            let calls: Vec<_> =
                addresses.map(|address| pool.call_within(address, &request, ANSWER_MAX)).collect();
            let answers = join_all(calls).await.into_iter().flatten().collect();
            Ok(ErasureStatus::of(first, answers))
        })
    }

    /// Has the objects of a topic deleted soon, if they are a leftover of an erasure. It
    /// needs the right to delete the topic. A new controller does not know of the request.
    pub async fn sweep_topic(&self, topic: TopicId) -> Result<(), AdminError> {
        let request = SweepTopicRequest { topic };
        let target = TargetBroker::Controller;
        self.router.ask_cluster("sweep a topic", target, &request, |_, _| Ok(())).await
    }
}

fn request(
    topic: TopicId,
    partition: PartitionIndex,
    ranges: &[ErasureRange],
    validate_only: bool,
) -> EraseRecordsRequest {
    let range = |range: &ErasureRange| RangeToErase {
        start: range.offsets.start,
        end: range.offsets.end,
        leader_epoch: range.leader_epoch.unwrap_or(LeaderEpoch::UNCHECKED),
    };
    let ranges = ranges.iter().map(range).collect();
    EraseRecordsRequest { topic, partition, ranges, validate_only }
}

fn partition_erasure(described: DescribedErasure) -> PartitionErasure {
    let DescribedErasure { topic, partition, ended, ended_with_records, order } = described;
    let copy = |DescribedCopy { broker, wait, detail }| AwaitedCopy {
        broker: (broker != BrokerId::NONE).then_some(broker),
        wait: ErasureWait::of(wait),
        detail,
    };
    let order = order.map(|order| OpenErasure {
        number: order.number,
        ordered: order.ordered,
        awaited: order.awaited.into_iter().map(copy).collect(),
    });
    PartitionErasure { topic, partition, ended, ended_with_records, order }
}

fn leftover(broker: BrokerId, described: DescribedLeftover) -> Leftover {
    let DescribedLeftover { kind, topic, partition, former_name, path } = described;
    let partition = (topic != TopicId::NONE).then_some((topic, partition));
    Leftover { broker, kind: LeftoverKind::of(kind), partition, former_name, path }
}

impl ErasureStatus {
    /// Adds the `answers` of single brokers to the controller's response.
    fn of(first: DescribeErasuresResponse, answers: Vec<DescribeErasuresResponse>) -> Self {
        let mut status = Self {
            partitions: first.partitions.into_iter().map(partition_erasure).collect(),
            leftovers: first.leftovers.into_iter().map(|it| leftover(first.broker, it)).collect(),
            ..Self::default()
        };
        let mut silent: BTreeSet<_> = first.brokers.into_iter().collect();
        for DescribeErasuresResponse { broker, partitions, leftovers, .. } in answers {
            // Another broker may have taken over an address.
            if !silent.remove(&broker) {
                continue;
            }
            let seen = partitions.into_iter().map(partition_erasure);
            let mut seen: BTreeMap<_, _> = seen.map(|it| ((it.topic, it.partition), it)).collect();
            for erasure in &mut status.partitions {
                erasure.add(seen.remove(&(erasure.topic, erasure.partition)));
            }
            status.leftovers.extend(leftovers.into_iter().map(|it| leftover(broker, it)));
        }
        status.silent_brokers = silent.into_iter().collect();
        status
    }
}

impl PartitionErasure {
    /// Adds the view of one broker. A broker that does not know the end of an order may not know
    /// either that its replica has moved away, and then omits that leftover.
    fn add(&mut self, seen: Option<Self>) {
        self.ended = self.ended.min(seen.as_ref().map_or(0, |seen| seen.ended));
        let causes = seen.and_then(|seen| seen.order).into_iter().flat_map(|order| order.awaited);
        for known in causes.filter(|copy| copy.wait != ErasureWait::Unknown) {
            let mut awaited = self.order.iter_mut().flat_map(|order| &mut order.awaited);
            if let Some(copy) = awaited.find(|copy| copy.broker == known.broker) {
                *copy = known;
            }
        }
    }
}
