//! Sends one step of a search to the leader of its partition.

use std::collections::BTreeMap;
use std::fmt;
use std::slice::from_mut;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_protocol::batch::Record;
use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::native::{FindRecordsRequest, FindRecordsResponse};
use thalweg_protocol::{Isolation, Offset, PartitionIndex, TopicId, TopicName};

use super::outcome::{GapReason, SearchGap};
use super::plan::SearchStep;
use crate::consumer::{
    PartitionRange, RangeLookup, SEARCH_ROUTE, StartAt, advancing, await_transactions,
};
use crate::error::AdminError;
use crate::metadata::CachedTopic;
use crate::router::Router;

/// The parts of the requests that stay the same during a search.
#[derive(Debug)]
pub(super) struct Query {
    pub(super) router: Arc<Router>,
    pub(super) topic: TopicName,
    /// Keeps the search from continuing in a later topic of the same name.
    pub(super) topic_id: TopicId,
    pub(super) filter: RecordFilter,
    pub(super) isolation: Isolation,
    pub(super) start_at: StartAt,
    pub(super) stop_before: StartAt,
    pub(super) refinement: Option<Refinement>,
    pub(super) transaction_wait: Duration,
    pub(super) has_waited_in_vain: AtomicBool,
    /// The ranges that are resolved so far.
    pub(super) ranges: Mutex<BTreeMap<PartitionIndex, PartitionRange>>,
}

type Refine = dyn Fn(Vec<Record>) -> BoxFuture<'static, Vec<Record>> + Send + Sync;

/// Selects among the hits of a response.
#[derive(Clone)]
pub(super) struct Refinement(pub(super) Arc<Refine>);

impl fmt::Debug for Refinement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Refinement").finish_non_exhaustive()
    }
}

impl Query {
    /// Runs a step, with retries until the API timeout.
    pub(super) async fn send(&self, step: SearchStep) -> Result<FindRecordsResponse, AdminError> {
        let partition = step.partition;
        let (start, end) = self.range(step).await?;
        // A refinement may drop most hits, so only the leader's own limits apply.
        let hits_max = if self.refinement.is_some() { u64::MAX } else { step.limits.hits_max };
        let make = |_: &CachedTopic, leader_epoch| FindRecordsRequest {
            topic: self.topic_id,
            partition,
            leader_epoch,
            isolation: self.isolation,
            start,
            end,
            hits_max: u32::try_from(hits_max).unwrap_or(u32::MAX),
            bytes_max: u32::try_from(step.limits.bytes_max).unwrap_or(u32::MAX),
            filter: self.filter.clone(),
        };
        let operation = format!("search partition {partition} of topic {}", self.topic);
        let judge = |response| advancing(response, end);
        let mut response = self
            .router
            .ask_leader_over(SEARCH_ROUTE, &operation, &self.topic, partition, make, judge)
            .await?;
        if response.start > start
            && let Some(range) = self.ranges().get_mut(&partition)
        {
            range.raise_log_start(response.start);
        }
        // A leader of release 0.6.0 ignores the times and the list of keys.
        let filter = &self.filter;
        let tests_keys = !(filter.keys.is_empty() || (filter.passes_framed && filter.decodes_key));
        response.hits.retain(|hit| {
            filter.times.contains(hit.timestamp)
                && (!tests_keys || filter.matches_key(hit.key.as_deref()))
        });
        if let Some(Refinement(refine)) = &self.refinement {
            response.hits = refine(response.hits).await;
        }
        Ok(response)
    }

    /// The address of the partition's leader, if it is known.
    pub(super) fn leader(&self, partition: PartitionIndex) -> Option<Arc<str>> {
        self.router.leader(&self.topic, partition).map(|leader| leader.address)
    }

    /// Resolves the ranges of these partitions, each below its offset if it has one.
    pub(super) async fn resolve(
        &self,
        positions: &[(PartitionIndex, Option<Offset>)],
    ) -> Result<(), AdminError> {
        let lookup =
            RangeLookup { router: &self.router, topic: &self.topic, isolation: self.isolation };
        let partitions: Vec<_> = positions.iter().map(|(partition, _)| *partition).collect();
        let ranges = lookup.resolve(&partitions, self.start_at, self.stop_before).await?;
        for (mut range, (partition, end)) in ranges.into_iter().zip(positions) {
            if let Some(end) = end {
                range.stop_before(*end);
            }
            self.ranges().insert(*partition, range);
        }
        Ok(())
    }

    async fn range(&self, step: SearchStep) -> Result<(Offset, Offset), AdminError> {
        if let (Some(start), Some(end)) = (step.start, step.end) {
            return Ok((start, end));
        }
        loop {
            let known = self.ranges().get(&step.partition).cloned();
            match known {
                Some(range) => return self.after_transactions(range).await,
                None => self.resolve(&[(step.partition, step.end)]).await?,
            }
        }
    }

    /// The offsets of the range once its open transactions have ended. After one wait in vain, no
    /// further partition waits.
    async fn after_transactions(
        &self,
        mut range: PartitionRange,
    ) -> Result<(Offset, Offset), AdminError> {
        if !self.has_waited_in_vain.load(Ordering::Relaxed) {
            await_transactions(&self.router, from_mut(&mut range), self.transaction_wait).await?;
            self.has_waited_in_vain.fetch_or(range.held_back().is_some(), Ordering::Relaxed);
        }
        let offsets = (range.offsets.start, range.offsets.end);
        self.ranges().insert(range.partition, range);
        Ok(offsets)
    }

    /// The requested offsets that no search can read now.
    pub(super) fn unreadable(&self) -> Vec<SearchGap> {
        let mut gaps = Vec::new();
        for (&partition, range) in self.ranges().iter() {
            let parts = [
                (range.deleted(), GapReason::Deleted),
                (range.held_back(), GapReason::OpenTransaction),
            ];
            gaps.extend(parts.into_iter().filter_map(|(offsets, reason)| {
                let (start, end) = offsets.map(|range| (range.start, range.end))?;
                Some(SearchGap { partition, start: Some(start), end: Some(end), reason })
            }));
        }
        gaps
    }

    pub(super) fn deleted_offsets(&self) -> u64 {
        self.ranges().values().map(|range| range.log.start.get().unsigned_abs()).sum()
    }

    fn ranges(&self) -> MutexGuard<'_, BTreeMap<PartitionIndex, PartitionRange>> {
        self.ranges.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
