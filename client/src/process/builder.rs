//! The options that all sources of records share.

use std::fmt;
use std::time::Duration;

use super::backlog::Order;
use super::failure::{FailurePolicy, HandlerFailure, OnFailure};
use super::stop::StopSignal;
use crate::config::in_range;
use crate::error::ConfigError;

const CONCURRENCY_MAX: u64 = 100_000;

/// Runs a handler for each record of `S`, which is a [`Consumer`](crate::Consumer::process), a
/// [`Worker`](crate::Worker::process) or a [transform](crate::TransactionalProducer::transform).
///
/// The handlers run concurrently within the task that awaits `run`, so they may borrow. To use more
/// cores, or for work that blocks, await `tokio::spawn` or `spawn_blocking` in the handler. A
/// handler has no time limit, so give its calls timeouts. Each call runs in the span `handle`.
#[must_use = "`run` processes the records"]
#[non_exhaustive]
pub struct Process<'a, S> {
    pub(super) source: S,
    pub(super) concurrency: usize,
    pub(super) order: Order,
    pub(super) drain_timeout: Duration,
    pub(super) policy: FailurePolicy<'a>,
    pub(super) stop: StopSignal<'a>,
}

impl<'a, S> Process<'a, S> {
    pub(super) fn new(source: S, drain_timeout: Duration) -> Self {
        Self {
            source,
            concurrency: 1,
            order: Order::default(),
            drain_timeout,
            policy: FailurePolicy { retries: 0, choose: Box::new(|_| OnFailure::Stop) },
            stop: StopSignal::new(std::future::pending::<()>()),
        }
    }

    /// Ends the run in order when `stop` completes, such as
    /// [`shutdown_signal`](crate::shutdown_signal). Handlers that outlast the drain timeout are
    /// cancelled, and their records are processed again later.
    pub fn until(mut self, stop: impl Future + Send + 'a) -> Self {
        self.stop = StopSignal::new(stop);
        self
    }

    /// [Retries](OnFailure::Retry) a failed record this often before [`Self::on_failure`] applies;
    /// default 0.
    pub const fn retries(mut self, retries: u32) -> Self {
        self.policy.retries = retries;
        self
    }

    /// Sets the reaction to an error or a panic of the handler. No default skips a record.
    pub fn on_failure(self, reaction: OnFailure) -> Self {
        self.on_failure_with(move |_| reaction.clone())
    }

    /// Like [`Self::on_failure`], with a choice for each failure.
    pub fn on_failure_with(
        mut self,
        choose: impl FnMut(&HandlerFailure<'_>) -> OnFailure + Send + 'a,
    ) -> Self {
        self.policy.choose = Box::new(choose);
        self
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        in_range("concurrency", self.concurrency as u64, 1, CONCURRENCY_MAX)
    }
}

impl<S> fmt::Debug for Process<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Process")
            .field("concurrency", &self.concurrency)
            .field("order", &self.order)
            .field("retries", &self.policy.retries)
            .finish_non_exhaustive()
    }
}
