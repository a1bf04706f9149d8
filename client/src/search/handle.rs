//! The driver of a search: sends the requests of its plan, and returns the hits.

use std::collections::HashMap;
use std::panic::resume_unwind;
use std::sync::Arc;

use thalweg_protocol::native::FindRecordsResponse;
use thalweg_protocol::{ErrorCode, PartitionIndex};
use tokio::task::JoinSet;

use super::cursor::SearchCursor;
use super::outcome::{GapReason, SearchGap, SearchPage, SearchProgress};
use super::plan::SearchPlan;
use super::request::Query;
use crate::error::AdminError;

/// A running search, from [`Client::search`](crate::Client::search). Dropping it cancels it.
///
/// The hits of a partition come newest first; those of different partitions are interleaved. Each
/// partition is searched up to the end that it has at the start of the search.
///
/// A partition that cannot be searched does not fail the search, so **check
/// [`is_complete`](Self::is_complete) before concluding that a record does not exist**.
#[derive(Debug)]
pub struct Search {
    query: Arc<Query>,
    plan: SearchPlan,
    requests: JoinSet<(PartitionIndex, Result<FindRecordsResponse, AdminError>)>,
    /// The leaders that did not respond, with `None` for a missing leader. Their other partitions
    /// are given up at once, or each would cost another timeout.
    silent: HashMap<Option<Arc<str>>, GapReason>,
    has_failed: bool,
}

impl Search {
    pub(super) fn new(query: Query, plan: SearchPlan) -> Self {
        let requests = JoinSet::new();
        let silent = HashMap::new();
        Self { query: Arc::new(query), plan, requests, silent, has_failed: false }
    }

    /// Waits for the next step. Returns `None` when nothing more can be searched, at a limit, and
    /// after an error. An error concerns the whole topic, such as a missing right.
    ///
    /// Cancel safe: dropping the future loses no hit.
    pub async fn next(&mut self) -> Option<Result<SearchPage, AdminError>> {
        while !self.has_failed && !self.plan.is_at_limit() {
            self.send_requests();
            let (partition, result) = match self.requests.join_next().await? {
                Ok(finished) => finished,
                // Only a runtime that shuts down cancels a request.
                Err(error) => resume_unwind(error.try_into_panic().ok()?),
            };
            match result {
                Ok(response) => return Some(Ok(self.plan.answered(partition, response))),
                Err(error) if concerns_topic(&error) => {
                    self.has_failed = true;
                    return Some(Err(error));
                }
                Err(error) => self.give_up(partition, error),
            }
        }
        self.requests.abort_all();
        None
    }

    fn send_requests(&mut self) {
        while let Some(step) = self.plan.next_step() {
            if let Some(reason) = self.silent.get(&self.query.leader(step.partition)) {
                self.plan.failed(step.partition, reason.clone());
            } else {
                let query = Arc::clone(&self.query);
                self.requests.spawn(async move { (step.partition, query.send(step).await) });
            }
        }
    }

    fn give_up(&mut self, partition: PartitionIndex, error: AdminError) {
        let is_silent = error.code().is_none();
        let reason = GapReason::Unavailable(Box::new(error));
        if is_silent {
            self.silent.insert(self.query.leader(partition), reason.clone());
        }
        self.plan.failed(partition, reason);
    }

    /// The work so far.
    pub const fn progress(&self) -> SearchProgress {
        self.plan.progress()
    }

    /// Whether every offset of the range was searched, so that no further hit exists. See also
    /// [`SearchProgress::undecoded`].
    pub fn is_complete(&self) -> bool {
        self.plan.is_complete() && self.query.unreadable().is_empty()
    }

    /// The offsets that were not searched, by partition and offset.
    pub fn gaps(&self) -> Vec<SearchGap> {
        let mut gaps = self.plan.gaps();
        gaps.extend(self.query.unreadable());
        gaps.sort_by_key(|gap| (gap.partition, gap.start));
        gaps
    }

    /// The number of offsets below the log starts. They are gaps only if the search begins at an
    /// offset or a time that reaches them.
    pub fn deleted_offsets(&self) -> u64 {
        self.query.deleted_offsets()
    }

    /// The position for [`SearchBuilder::resume`](crate::SearchBuilder::resume): the gaps that
    /// were not reached, or whose leader has failed. `None` if there are no such gaps.
    pub fn cursor(&self) -> Option<SearchCursor> {
        let mut cursor = self.plan.cursor()?;
        cursor.topic = Some(self.query.topic_id);
        Some(cursor)
    }
}

/// Whether the other partitions would fail in the same way.
fn concerns_topic(error: &AdminError) -> bool {
    matches!(error, AdminError::Config(_))
        || matches!(
            error.code(),
            Some(
                ErrorCode::NotAuthorized
                    | ErrorCode::AuthenticationFailed
                    | ErrorCode::UnknownTopic
                    | ErrorCode::InvalidRequest
            )
        )
}
