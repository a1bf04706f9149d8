//! The attempts of one operation: what to retry, which errors are final, what to report at the
//! deadline.
//!
//! `failed`, `refused` and `unknown` classify a failure. `Ok` holds an error that is worth a retry,
//! which the caller passes to `pause`. `Err` ends the operation.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::native::ApiError;
use thalweg_protocol::{ErrorCode, PartitionIndex, Retry, TopicName};
use tokio::time::{sleep_until, timeout_at};

use super::waiting::{Wait, WaitList};
use crate::clock::{Instant, now};
use crate::config::ClientOptions;
use crate::connection::Untyped;
use crate::error::{AdminError, CallError};
use crate::metadata::CachedMetadata;
use crate::retry::Backoff;

/// Turns a response into the result of an operation, or into the error that it contains. The second
/// argument is [`Attempts::maybe_done`].
pub(super) type Judge<'a> = Box<dyn FnMut(Untyped, bool) -> Result<Untyped, ApiError> + Send + 'a>;

/// Erases the types of a judge of responses `A`.
pub(super) fn untyped_judge<'a, A: 'static, T: Send + 'static>(
    mut judge: impl FnMut(A, bool) -> Result<T, ApiError> + Send + 'a,
) -> Judge<'a> {
    Box::new(move |answer: Untyped, maybe_done: bool| {
        judge(answer.into_typed(), maybe_done).map(Untyped::new)
    })
}

/// The attempts of one operation, up to its deadline.
pub(super) struct Attempts<'a> {
    operation: &'a str,
    started_at: Instant,
    deadline: Instant,
    backoff: Backoff,
    count: u32,
    request_timeout: Duration,
    /// Whether an attempt may have succeeded although its response was lost.
    pub(super) maybe_done: bool,
    /// The last error, which explains a timeout better than the timeout itself.
    last: Option<CallError>,
    pub(super) wait: Arc<Wait>,
    /// Until then, `UnknownTopic` may come from a broker that has just started.
    grace_ends: Instant,
}

/// How long to ignore `UnknownTopic`.
pub(crate) const UNKNOWN_TOPIC_GRACE: Duration = Duration::from_millis(500);

impl<'a> Attempts<'a> {
    pub(super) fn new(
        operation: &'a str,
        options: &ClientOptions,
        backoff: Backoff,
        waits: &WaitList,
    ) -> Self {
        let started_at = now();
        Self {
            operation,
            started_at,
            deadline: started_at + options.api_timeout,
            backoff,
            count: 0,
            request_timeout: options.request_timeout,
            maybe_done: false,
            last: None,
            wait: Arc::new(waits.add(operation, started_at)),
            grace_ends: started_at + UNKNOWN_TOPIC_GRACE,
        }
    }

    /// Takes the deadline of a larger operation, which began at `started_at`.
    pub(super) fn since(mut self, started_at: Instant) -> Self {
        self.deadline = started_at + (self.deadline - self.started_at);
        self.started_at = started_at;
        self
    }

    /// The timeout of the next attempt: the request timeout or most of the remaining time,
    /// whichever is shorter. The rest of the time is for the broker's response, which says why it
    /// timed out.
    pub(super) fn timeout(&self) -> Duration {
        let remaining = self.deadline.saturating_duration_since(now());
        self.request_timeout.min(remaining / 20 * 19)
    }

    pub(super) async fn run<T>(
        &mut self,
        attempt: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        self.count = self.count.saturating_add(1);
        match timeout_at(self.deadline, attempt).await {
            Ok(outcome) => outcome,
            Err(_) => Err(self.last.clone().unwrap_or_else(|| CallError::TimedOut {
                address: "the brokers".to_owned(),
                api: "the operation",
                waited_ms: self.waited_ms(),
            })),
        }
    }

    /// Handles an error of a call; a final one ends the operation.
    pub(super) fn failed(&mut self, error: CallError) -> Result<CallError, AdminError> {
        self.wait.failed(&error);
        self.last = Some(error.clone());
        match error.retry() {
            Retry::Never => Err(self.give_up(error)),
            Retry::SameSequence => {
                self.maybe_done = true;
                Ok(error)
            }
            Retry::Later | Retry::AfterRefresh => Ok(error),
        }
    }

    /// Handles an error in the response; a retriable one is returned.
    pub(super) fn refused(
        &mut self,
        address: &Arc<str>,
        api: &'static str,
        error: ApiError,
    ) -> Result<CallError, AdminError> {
        let is_final = match error.code {
            ErrorCode::UnknownTopic | ErrorCode::UnknownPartition => now() >= self.grace_ends,
            code => !code.is_retriable(),
        };
        if is_final {
            return Err(self.refusal(error));
        }
        let address = address.to_string();
        self.failed(CallError::Refused { address, api, error })
    }

    /// Handles missing metadata about the partition.
    pub(super) fn unknown(
        &self,
        image: &CachedMetadata,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Result<CallError, AdminError> {
        let is_fresh = image.refreshed.is_some_and(|at| at >= self.started_at);
        if is_fresh && let Some(denial) = image.denied.get(topic) {
            return Err(self.refusal(denial.clone()));
        }
        if now() < self.grace_ends {
            return Ok(CallError::NoLeader);
        }
        if image.missing.contains(topic) {
            let message = format!("topic {topic} does not exist");
            let error = self.refusal(ApiError::new(ErrorCode::UnknownTopic, message));
            return Err(error.about_topic(topic.as_str()));
        }
        match image.topics.get(topic) {
            Some(known) if known.leadership(partition).is_none() => {
                let count = known.partitions.len();
                let message = format!(
                    "topic {topic} has {count} partitions, there is no partition {partition}"
                );
                Err(self.refusal(ApiError::new(ErrorCode::UnknownPartition, message)))
            }
            _ => Ok(CallError::NoLeader),
        }
    }

    pub(super) async fn pause(&mut self, failure: CallError) -> Result<(), AdminError> {
        let chance = fastrand::f64();
        let wake = now()
            + match failure.retry() {
                Retry::AfterRefresh | Retry::SameSequence => self.backoff.soon(chance),
                Retry::Later | Retry::Never => self.backoff.next(chance),
            };
        if wake >= self.deadline {
            return Err(self.give_up(failure));
        }
        sleep_until(wake).await;
        Ok(())
    }

    fn waited_ms(&self) -> u64 {
        u64::try_from((now() - self.started_at).as_millis()).unwrap_or(u64::MAX)
    }

    fn refusal(&self, error: ApiError) -> AdminError {
        AdminError::refused(self.operation, error)
    }

    fn give_up(&self, last: CallError) -> AdminError {
        AdminError::after(self.operation, self.count, now() - self.started_at, last)
    }
}
