//! The application's side of a worker.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

use super::job::{Job, closed};
use super::metrics::WorkerMetrics;
use crate::client::Client;
use crate::error::AdminError;

/// A member of a queue. It locks jobs, renews their locks, and sends the acknowledgements of many
/// jobs in one request.
///
/// ```no_run
/// # async fn send(_: &thalweg_client::ConsumedRecord) -> std::io::Result<()> { Ok(()) }
/// # async fn example(client: thalweg_client::Client) -> Result<(), Box<dyn std::error::Error>> {
/// let mut worker = client.worker("mailers").build().await?;
/// while let Some(job) = worker.next().await.transpose()? {
///     let confirmation = match send(job.record()).await {
///         Ok(()) => job.accept(),
///         Err(error) => job.release(error),
///     };
///     if let Err(error) = confirmation.await {
///         eprintln!("the job may run again: {error}");
///     }
/// }
/// # Ok(())
/// # }
/// ```
///
/// To work on several jobs at a time, set [`concurrency`](crate::WorkerBuilder::concurrency) and
/// call [`Self::process`].
///
/// Dropping a worker has the effect of [`Self::close`], in the background.
#[derive(Debug)]
pub struct Worker {
    /// Only cloned, so a panic cannot leave it half changed.
    pub(super) client: AssertUnwindSafe<Client>,
    pub(super) metrics: WorkerMetrics,
    pub(super) jobs: UnboundedReceiver<Result<Job, AdminError>>,
    pub(super) member: String,
    pub(super) driver: JoinHandle<Result<(), AdminError>>,
}

impl Worker {
    /// Waits for the next job. Cancel-safe.
    ///
    /// The worker outlasts outages and damaged partitions, which
    /// [`Client::waiting`](crate::Client::waiting) shows. An error is final, such as a deleted
    /// queue or a missing right, and `None` follows it.
    pub async fn next(&mut self) -> Option<Result<Job, AdminError>> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }

    /// The id under which the description of the queue lists this worker.
    pub fn member_id(&self) -> &str {
        &self.member
    }

    /// Returns a handle with which any task can read the worker's figures.
    pub fn metrics(&self) -> WorkerMetrics {
        self.metrics.clone()
    }

    pub(crate) const fn client(&self) -> &Client {
        &self.client.0
    }

    /// Stops in order: returns the jobs that have not begun to the queue, waits until each other
    /// job is acknowledged or has lost its lock, and leaves the queue.
    ///
    /// Locks are renewed meanwhile. So a job that the calling task still holds delays the end by up
    /// to [`renew_for`](crate::WorkerBuilder::renew_for).
    ///
    /// The call itself stops the locking of jobs, before its future is polled.
    pub fn close(self) -> impl Future<Output = Result<(), AdminError>> {
        let Self { jobs, driver, .. } = self;
        drop(jobs);
        async move { driver.await.unwrap_or_else(|_| Err(closed("close the worker"))) }
    }
}

impl Stream for Worker {
    type Item = Result<Job, AdminError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            match ready!(self.jobs.poll_recv(context)) {
                // Another worker may have this record by now.
                Some(Ok(job)) if job.is_lost() => {}
                next => return Poll::Ready(next.map(|job| job.map(Job::begun))),
            }
        }
    }
}
