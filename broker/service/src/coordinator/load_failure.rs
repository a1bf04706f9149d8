//! Reports why the groups of a shard cannot be loaded: to clients, in `/readyz`, in the list of
//! problems and in the log.

use std::fmt::Display;
use std::sync::Arc;

use thalweg_problems::{ProblemKind, Readiness};
use thalweg_protocol::TopicPartition;
use thalweg_runtime::Clock;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use tokio::sync::watch;

use super::error::CoordinatorError;
use super::shard_options::ShardOptions;

/// The reason why a shard cannot be loaded, if there is one. Clones share their state.
#[derive(Clone, Debug)]
pub(super) struct LoadFailure {
    topic_partition: TopicPartition,
    readiness: Readiness,
    log_limiter: Arc<LogRateLimiter>,
    clock: Arc<dyn Clock>,
    reason: Arc<watch::Sender<Option<String>>>,
}

impl LoadFailure {
    pub(super) fn new(topic_partition: TopicPartition, options: &ShardOptions) -> Self {
        Self {
            topic_partition,
            readiness: options.readiness.clone(),
            log_limiter: Arc::clone(&options.log_limiter),
            clock: Arc::clone(&options.clock),
            reason: Arc::default(),
        }
    }

    /// Reports a failure, and logs it unless it is the same as before. `way_out` says what else an
    /// operator can do.
    pub(super) fn report(&self, error: &dyn Display, way_out: Option<&str>) {
        let way_out = way_out.map_or_default(|text| format!("; {text}"));
        let new = format!("{error}{way_out}");
        if self.reason.borrow().as_ref() == Some(&new) {
            return;
        }
        let is_new = self.log_limiter.is_new_fault("loading", error, self.clock.now());
        thalweg_runtime::error_or_debug!(is_new, shard = %self.topic_partition.partition, reason = new, "groups cannot be loaded; retrying");
        // Other shards still work, so clients need not be sent to another broker.
        let problem = format!("cannot be loaded, and requests for them are refused: {new}");
        self.readiness.report(self.part(), ProblemKind::ShardNotLoaded, problem);
        self.reason.send_replace(Some(new));
    }

    /// The shard is loaded, or no longer led here.
    pub(super) fn clear(&self) {
        self.reason.send_replace(None);
        self.readiness.ready(&self.part());
    }

    /// Waits for a failure.
    pub(super) async fn happens(&self) {
        // This cannot fail, because `self` has the sender.
        drop(self.reason.subscribe().wait_for(Option::is_some).await);
    }

    /// The error for requests, if loading has failed.
    pub(super) fn error(&self) -> Option<CoordinatorError> {
        let reason = self.reason.borrow().clone()?;
        Some(CoordinatorError::NotLoaded { shard: self.topic_partition.partition, reason })
    }

    /// The shard's name in `/readyz`.
    pub(super) fn part(&self) -> String {
        format!("groups of __consumer_offsets:{}", self.topic_partition.partition)
    }
}
