//! Looks up offsets at the leaders of partitions.

use std::collections::BTreeMap;
use std::iter::once;

use futures_util::future::{BoxFuture, try_join_all};
use thalweg_protocol::native::{
    ApiError, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
    ListedPartition, OffsetQuery,
};
use thalweg_protocol::{
    ErrorCode, Isolation, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName,
};

use super::{Route, Router};
use crate::clock::{Instant, now};
use crate::error::AdminError;
use crate::metadata::CachedTopic;

/// The most lookups in one request. It is below the lowest `limits.request_elements_max`.
const LOOKUPS_MAX: usize = 512;

/// The most searches by time in one request. The broker runs them one after the other, and each
/// search may wait for the disk.
const SEARCHES_MAX: usize = 8;

/// An offset returned by a lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedOffset {
    /// The partition.
    pub partition: PartitionIndex,
    /// The offset, or -1 if no record is that recent.
    pub offset: Offset,
    /// The record's timestamp, or -1 for the ends of the log.
    pub timestamp: TimestampMs,
    /// The leader epoch of the record at the offset, or -1.
    pub leader_epoch: LeaderEpoch,
}

/// The results of each partition, in the order of the queries.
type ByPartition = BTreeMap<PartitionIndex, Vec<ListedOffset>>;

impl Router {
    /// Finds an offset in one partition.
    pub(crate) fn list_offset<'a>(
        &'a self,
        topic: &'a TopicName,
        partition: PartitionIndex,
        query: OffsetQuery,
        isolation: Isolation,
    ) -> BoxFuture<'a, Result<ListedOffset, AdminError>> {
        Box::pin(async move {
            let listed =
                self.ask_for_offsets(topic, partition, &[], &[query], isolation, now()).await?;
            Ok(listed[&partition][0])
        })
    }

    /// Finds an offset in each partition. Partitions with the same leader share requests. The
    /// results are in the order of `partitions`.
    pub(crate) fn list_offsets<'a>(
        &'a self,
        topic: &'a TopicName,
        partitions: &'a [PartitionIndex],
        query: OffsetQuery,
        isolation: Isolation,
    ) -> BoxFuture<'a, Result<Vec<ListedOffset>, AdminError>> {
        Box::pin(async move {
            Ok(self.list_each(topic, partitions, &[query], isolation).await?.concat())
        })
    }

    /// Like [`Self::list_offsets`], with several queries in the same requests. Each partition has a
    /// result for each query, in their order.
    pub(crate) fn list_each<'a>(
        &'a self,
        topic: &'a TopicName,
        partitions: &'a [PartitionIndex],
        queries: &'a [OffsetQuery],
        isolation: Isolation,
    ) -> BoxFuture<'a, Result<Vec<Vec<ListedOffset>>, AdminError>> {
        Box::pin(async move {
            let started_at = now();
            let is_end = |query| matches!(query, OffsetQuery::Earliest | OffsetQuery::Latest);
            let lookups_max =
                if queries.iter().copied().all(is_end) { LOOKUPS_MAX } else { SEARCHES_MAX };
            let partitions_max = lookups_max.div_ceil(queries.len());
            let mut found = ByPartition::new();
            let mut pending = partitions.to_vec();
            pending.sort_unstable();
            pending.dedup();
            // Each round fails, or settles at least the first partition of each request.
            while !pending.is_empty() {
                let mut by_leader: BTreeMap<_, Vec<PartitionIndex>> = BTreeMap::new();
                for partition in &pending {
                    let address = self.leader(topic, *partition).map(|it| it.address);
                    by_leader.entry(address).or_default().push(*partition);
                }
                let asked: Vec<_> = by_leader
                    .values()
                    .flat_map(|led| led.chunks(partitions_max))
                    .filter_map(<[PartitionIndex]>::split_first)
                    .map(|(first, others)| {
                        self.ask_for_offsets(topic, *first, others, queries, isolation, started_at)
                    })
                    .collect();
                found.extend(try_join_all(asked).await?.into_iter().flatten());
                pending.retain(|partition| !found.contains_key(partition));
            }
            Ok(partitions.iter().filter_map(|partition| found.get(partition).cloned()).collect())
        })
    }

    /// Retries until `first` has a result. Also returns the results of those `others` that have the
    /// same leader and no error.
    async fn ask_for_offsets(
        &self,
        topic: &TopicName,
        first: PartitionIndex,
        others: &[PartitionIndex],
        queries: &[OffsetQuery],
        isolation: Isolation,
        started_at: Instant,
    ) -> Result<ByPartition, AdminError> {
        let query = queries[0];
        let operation = format!("find offset {query:?} in partition {first} of topic {topic}");
        let make = |topic: &CachedTopic, leader_epoch| {
            let leader = topic.leadership(first).map(|it| it.leader);
            let others = others.iter().filter_map(|&partition| {
                let led = topic.leadership(partition).filter(|it| Some(it.leader) == leader)?;
                Some((partition, led.epoch))
            });
            let lookups = |(partition, leader_epoch)| {
                queries.iter().map(move |&query| ListOffsetsPartition {
                    partition,
                    leader_epoch,
                    query,
                })
            };
            let partitions = once((first, leader_epoch)).chain(others).flat_map(lookups).collect();
            let topics = vec![ListOffsetsTopic { topic: topic.id, partitions }];
            ListOffsetsRequest { topics, isolation, for_lag: false }
        };
        let judge = |answer: ListOffsetsResponse| -> Result<_, ApiError> {
            let mut found = ByPartition::new();
            for result in answer.topics.into_iter().flat_map(|it| it.partitions) {
                let partition = result.partition;
                match listed_offset(result) {
                    Ok(listed) => found.entry(partition).or_default().push(listed),
                    Err(error) if partition == first => return Err(error),
                    Err(_) => {}
                }
            }
            found.retain(|_, listed| listed.len() == queries.len());
            if !found.contains_key(&first) {
                let message = format!("the response lacks a result for partition {first}");
                return Err(ApiError::new(ErrorCode::Internal, message));
            }
            Ok(found)
        };
        let attempts = self.attempts(&operation).since(started_at);
        self.ask_leader_with(Route::QUICK, attempts, topic, first, make, judge).await
    }
}

fn listed_offset(listed: ListedPartition) -> Result<ListedOffset, ApiError> {
    let ListedPartition { partition, error, offset, timestamp, leader_epoch } = listed;
    error.map_or(Ok(ListedOffset { partition, offset, timestamp, leader_epoch }), Err)
}

/// Unwraps the result of a request about a single item.
pub(crate) fn only<T>(answered: Vec<T>) -> Result<T, ApiError> {
    let count = answered.len();
    let mut answered = answered.into_iter();
    match (answered.next(), answered.next()) {
        (Some(one), None) => Ok(one),
        _ => Err(ApiError::new(
            ErrorCode::Internal,
            format!("the response has {count} results, expected 1"),
        )),
    }
}
