//! Sends one step of a search to the leader of its partition.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_protocol::batch::Record;
use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::native::{ApiError, FindRecordsRequest, FindRecordsResponse};
use thalweg_protocol::{ErrorCode, Isolation, Offset, PartitionIndex, TopicId, TopicName};

use super::plan::Step;
use crate::consumer::{StartAt, look_up};
use crate::error::AdminError;
use crate::metadata::Topic;
use crate::pool::Lane;
use crate::router::Router;

/// Large responses must not delay a producer's acknowledgements, and a leader that searches for a
/// second is not suspected of having failed.
const ROUTE: (Lane, Duration) = (Lane::Fetch, Duration::from_secs(1));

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
    pub(super) async fn send(&self, step: Step) -> Result<FindRecordsResponse, AdminError> {
        let partition = step.partition;
        let (start, end) = self.range(step).await?;
        // A refinement may drop most hits, so only the leader's own limits apply.
        let hits_max = if self.refinement.is_some() { u64::MAX } else { step.limits.hits_max };
        let make = |_: &Topic, leader_epoch| FindRecordsRequest {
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
            .ask_leader_over(ROUTE, &operation, &self.topic, partition, make, judge)
            .await?;
        if let Some(Refinement(refine)) = &self.refinement {
            response.hits = refine(response.hits).await;
        }
        Ok(response)
    }

    /// The address of the partition's leader, if it is known.
    pub(super) fn leader(&self, partition: PartitionIndex) -> Option<Arc<str>> {
        self.router.leader(&self.topic, partition).map(|leader| leader.address)
    }

    async fn range(&self, step: Step) -> Result<(Offset, Offset), AdminError> {
        if let (Some(start), Some(end)) = (step.start, step.end) {
            return Ok((start, end));
        }
        let start = self.offset(step.partition, self.start_at).await?;
        let end = self.offset(step.partition, self.stop_before).await?;
        Ok((start, step.end.map_or(end, |resume| resume.min(end))))
    }

    async fn offset(&self, partition: PartitionIndex, at: StartAt) -> Result<Offset, AdminError> {
        // The leader limits the range to its log, so the ends need no request.
        let offset = match at {
            StartAt::Earliest => Offset::ZERO,
            StartAt::Latest => Offset::new(i64::MAX),
            _ => look_up(&self.router, &self.topic, partition, at, self.isolation).await?,
        };
        Ok(offset.max(Offset::ZERO))
    }
}

/// Refuses a response with which a search would never end.
fn advancing(response: FindRecordsResponse, end: Offset) -> Result<FindRecordsResponse, ApiError> {
    if response.resume <= response.start || response.resume < end {
        return Ok(response);
    }
    let message = format!("a search below offset {end} is to resume at {}", response.resume);
    Err(ApiError::new(ErrorCode::Internal, message))
}
