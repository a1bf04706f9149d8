//! A request in the queue of a shard, whose response is awaited.

use std::time::Duration;

use thalweg_protocol::PartitionIndex;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::error::CoordinatorError;
use super::shard::no_answer;
use thalweg_groups::Answer;

/// The longest time for which a request waits until its shard is loaded. Most shards are loaded
/// within a second. Clients may send other requests on the same connection, whose responses would
/// have to wait, too.
const LOADING_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Queued {
    shard: PartitionIndex,
    answer: oneshot::Receiver<Result<Answer, CoordinatorError>>,
    is_loaded: watch::Receiver<bool>,
    since: Instant,
}

impl Queued {
    pub(super) fn new(
        shard: PartitionIndex,
        answer: oneshot::Receiver<Result<Answer, CoordinatorError>>,
        is_loaded: watch::Receiver<bool>,
    ) -> Self {
        Self { shard, answer, is_loaded, since: Instant::now() }
    }

    /// Waits for the response, at most for `timeout`, unless the group has its own deadline for it.
    pub(super) async fn answer(
        self,
        timeout: Duration,
        has_own_deadline: bool,
    ) -> Result<Answer, CoordinatorError> {
        let Self { shard, mut answer, mut is_loaded, since } = self;
        let is_loading = !*is_loaded.borrow();
        if is_loading {
            // Fails if the shard is no longer led here, which also drops the request.
            let loaded = async { drop(is_loaded.wait_for(|is_loaded| *is_loaded).await) };
            tokio::select! {
                biased;
                // The shard cannot be loaded.
                refused = &mut answer => return refused.unwrap_or_else(|_| no_answer(shard)),
                () = loaded => {}
                () = sleep_until(since + timeout.min(LOADING_MAX)) => {
                    return Err(CoordinatorError::Loading { shard });
                }
            }
        }
        let answered = if has_own_deadline {
            Ok(answer.await)
        } else {
            timeout_at(since + timeout, answer).await
        };
        match answered {
            Ok(Ok(answer)) => answer,
            // The worker has stopped and dropped the request, or its writer has dropped the round.
            Ok(Err(_)) => no_answer(shard),
            Err(_) => Err(CoordinatorError::TimedOut { shard, timeout_ms: timeout.as_millis() }),
        }
    }
}
