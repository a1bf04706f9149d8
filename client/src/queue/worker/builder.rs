//! The options of a worker, and its start.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_protocol::{MemberEpoch, MemberId};
use tokio::sync::mpsc;

use super::driver::{Driver, Options};
use super::handle::Worker;
use crate::client::Client;
use crate::config::{duration, in_range};
use crate::error::AdminError;
use crate::queue::handle::Queue;

const CONCURRENCY_MAX: u64 = 100_000;

/// The options of a [`Worker`].
#[derive(Clone, Debug)]
#[must_use = "`build` starts the worker"]
pub struct WorkerBuilder {
    client: Client,
    queue: Queue,
    options: Options,
}

impl Client {
    /// The options of a worker of the queue `group`, which
    /// [`Admin::create_queue`](crate::Admin::create_queue) or `thalweg queue create` has created.
    /// The worker's topics are those of the queue.
    pub fn worker(&self, group: impl Into<String>) -> WorkerBuilder {
        let options =
            Options { concurrency: 1, renew_for: Duration::from_hours(1), jobs_max: usize::MAX };
        WorkerBuilder { client: self.clone(), queue: self.queue(group), options }
    }
}

impl WorkerBuilder {
    /// Sets the most jobs that the worker holds without a decision, including those that
    /// [`Worker::next`] has not returned yet. From 1, the default, to 100,000.
    ///
    /// The last attempt of a job whose previous lock has expired runs alone: the worker first
    /// finishes its other jobs.
    pub const fn concurrency(mut self, jobs: usize) -> Self {
        self.options.concurrency = jobs;
        self
    }

    /// Sets the time from the arrival of a job during which its lock is renewed; one hour by
    /// default. Afterwards the lock runs out, so that a job that hangs goes to another worker.
    pub const fn renew_for(mut self, time: Duration) -> Self {
        self.options.renew_for = time;
        self
    }

    /// Lets the worker lock only this many jobs in all, after which [`Worker::next`] returns
    /// `None`.
    pub const fn jobs_max(mut self, jobs: usize) -> Self {
        self.options.jobs_max = jobs;
        self
    }

    /// Joins the queue, and starts to lock jobs. Fails if the queue does not exist.
    pub async fn build(self) -> Result<Worker, AdminError> {
        self.join().await
    }

    fn join(self) -> BoxFuture<'static, Result<Worker, AdminError>> {
        Box::pin(async move {
            let Self { client, queue, options } = self;
            in_range("concurrency", options.concurrency as u64, 1, CONCURRENCY_MAX)?;
            duration("renew_for", options.renew_for, 0)?;
            let member = MemberId::from_bytes(fastrand::u128(..).to_be_bytes()).to_string();
            let membership = queue.heartbeat(&member, MemberEpoch::JOIN).await?;
            // The concurrency bounds both channels.
            let (sender, jobs) = mpsc::unbounded_channel();
            let (decisions, decided) = mpsc::unbounded_channel();
            let driver = Driver::new(Arc::new(queue), member.clone(), options, sender, decisions);
            let metrics = driver.metrics();
            let driver = tokio::spawn(driver.run(membership, decided));
            Ok(Worker { client: AssertUnwindSafe(client), metrics, jobs, member, driver })
        })
    }
}
