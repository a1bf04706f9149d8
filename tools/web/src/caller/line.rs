//! The requests of one caller that wait for the jobs of one queue, in the order of their arrival.
//!
//! The first `FRONT_MAX` requests are the *front* of the line. Each of them asks the brokers once.
//! If there is no job, it waits for its turn to *watch* the queue with a long poll. So an idle
//! queue costs one poll, however long its line is, while a busy queue serves the whole front at a
//! time. A deadline never cancels a request to a broker, which may have locked records.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{Either, select};
use thalweg_client::{Client, Delivery, Queue};
use thalweg_operations::{Failure, FailureKind};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout, timeout_at};

use super::client::Interruption;
use crate::clock;
use crate::error::HttpError;

/// The requests of a line that may ask the brokers at a time.
const FRONT_MAX: usize = 32;

/// The time beyond its deadline for which a request waits behind requests that the brokers have not
/// answered yet.
const OVERTIME_MAX: Duration = Duration::from_secs(10);

/// How long an interrupted request still waits for the brokers, which may have locked records for
/// it. A broker that has stopped never answers.
const INTERRUPTED_WAIT_MAX: Duration = Duration::from_millis(500);

pub(super) struct Line {
    queue: Queue,
    /// Counts this line among the users of the client.
    _client: Arc<Client>,
    front: Semaphore,
    /// Taken only by a request that has found no job.
    watch: Semaphore,
}

impl Line {
    pub(super) fn new(client: Arc<Client>, group: &str) -> Self {
        Self {
            queue: client.queue(group),
            _client: client,
            front: Semaphore::new(FRONT_MAX),
            watch: Semaphore::new(1),
        }
    }

    /// Locks up to `count` records. Returns none if no record arrives within `wait`.
    pub(super) async fn receive(
        &self,
        count: usize,
        wait: Duration,
        mut interruption: Interruption,
    ) -> Result<Vec<Delivery>, HttpError> {
        let deadline = clock::now() + wait;
        let Some(_front) = until(&mut interruption, self.reach_front(deadline)).await? else {
            return Ok(Vec::new());
        };
        // The place at the front may be free only because the earlier requests were interrupted.
        // Check again, because a stopping broker would not answer.
        if let Some(reason) = (&mut interruption).now_or_never() {
            return Err(reason);
        }
        let deliveries = self.ask_once(count, &mut interruption).await?;
        if !deliveries.is_empty() {
            return Ok(deliveries);
        }
        until(&mut interruption, self.watch(count, deadline)).await
    }

    /// Returns `None` if the queue has no job at the deadline.
    async fn reach_front(
        &self,
        deadline: Instant,
    ) -> Result<Option<SemaphorePermit<'_>>, HttpError> {
        let mut turn = pin!(self.front.acquire());
        if let Ok(permit) = timeout_at(deadline, &mut turn).await {
            return Ok(permit.ok());
        }
        // A request that watches has found the queue empty. Without such a request, jobs may exist,
        // so wait beyond the deadline instead of reporting none.
        if self.watch.available_permits() == 0 {
            return Ok(None);
        }
        let permit = timeout(OVERTIME_MAX, turn).await.map_err(|_elapsed| {
            let text = "earlier requests for this queue still wait for the brokers; try again";
            Failure::new(FailureKind::Unavailable, text)
        })?;
        Ok(permit.ok())
    }

    async fn ask_once(
        &self,
        count: usize,
        interruption: &mut Interruption,
    ) -> Result<Vec<Delivery>, HttpError> {
        let request = pin!(self.queue.receive(count, Duration::ZERO));
        let (reason, request) = match select(request, interruption).await {
            Either::Left((deliveries, _)) => return Ok(deliveries?),
            Either::Right(interrupted) => interrupted,
        };
        match timeout(INTERRUPTED_WAIT_MAX, request).await {
            Ok(Ok(deliveries)) if !deliveries.is_empty() => Ok(deliveries),
            _ => Err(reason),
        }
    }

    async fn watch(&self, count: usize, deadline: Instant) -> Result<Vec<Delivery>, HttpError> {
        let Ok(_turn) = timeout_at(deadline, self.watch.acquire()).await else {
            return Ok(Vec::new());
        };
        let left = deadline.saturating_duration_since(clock::now());
        // Boxed, so that the requests further back stay small.
        Ok(Box::pin(self.queue.receive(count, left)).await?)
    }
}

async fn until<T>(
    interruption: &mut Interruption,
    work: impl Future<Output = Result<T, HttpError>>,
) -> Result<T, HttpError> {
    match select(pin!(work), interruption).await {
        Either::Left((result, _)) => result,
        Either::Right((reason, _)) => Err(reason),
    }
}
