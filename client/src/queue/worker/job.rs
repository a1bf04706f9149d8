//! A locked record in the hands of the application, and the decision about it.

use std::fmt::Display;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use thalweg_protocol::TopicId;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use super::locks::LockId;
use crate::consumer::ConsumedRecord;
use crate::error::{AdminError, CallError};
use crate::queue::delivery::{Acknowledgement, Delivery, LockReceipt, Verdict};

/// A record that is locked for this worker. Dropping a job releases it, so a panic counts as a
/// failed attempt.
#[derive(Debug)]
#[must_use = "dropping a job releases it"]
pub struct Job {
    id: LockId,
    record: ConsumedRecord,
    receipt: LockReceipt,
    lost: CancellationToken,
    /// `None` after the decision, and for a detached job.
    decisions: Option<UnboundedSender<PendingDecision>>,
    has_begun: bool,
}

/// Completes when the decision about a [`Job`] is durable. The decision is sent even if this future
/// is dropped, and is repeated while it is unconfirmed, for up to the client's `api_timeout`.
///
/// [`ErrorCode::LockLost`](crate::ErrorCode::LockLost) means that the job may run again. The worker
/// goes on after any error.
#[derive(Debug)]
#[must_use = "the result says whether the queue has stored the decision"]
pub struct Confirmation(oneshot::Receiver<Result<(), AdminError>>);

/// The end of a job, on its way to the leader.
#[derive(Debug)]
pub(super) struct PendingDecision {
    pub(super) id: LockId,
    pub(super) acknowledgement: Acknowledgement,
    pub(super) result: oneshot::Sender<Result<(), AdminError>>,
}

impl Job {
    pub(super) fn new(
        id: LockId,
        delivery: Delivery,
        lost: CancellationToken,
        decisions: UnboundedSender<PendingDecision>,
    ) -> Self {
        let (record, receipt) = delivery.into_parts();
        Self { id, record, receipt, lost, decisions: Some(decisions), has_begun: false }
    }

    /// A job that belongs to no queue, for the unit test of a handler. It never loses its lock, and
    /// each decision about it is confirmed at once.
    pub fn detached(record: ConsumedRecord, attempt: u16) -> Self {
        let receipt = LockReceipt {
            topic: record.topic.clone(),
            topic_id: TopicId::from_bytes([0; 16]),
            partition: record.partition,
            offset: record.offset,
            attempt,
            leader_epoch: record.leader_epoch,
            generation: None,
        };
        let lost = CancellationToken::new();
        Self { id: LockId::default(), record, receipt, lost, decisions: None, has_begun: true }
    }

    pub(super) fn begun(mut self) -> Self {
        self.has_begun = true;
        self
    }

    /// The record.
    pub const fn record(&self) -> &ConsumedRecord {
        &self.record
    }

    /// The number of this delivery, from 1.
    pub const fn attempt(&self) -> u16 {
        self.receipt.attempt
    }

    /// Completes when a renewal of the lock is refused, or the lock runs out. Stop the work then:
    /// another worker may get the record.
    pub async fn lost(&self) {
        self.lost.cancelled().await;
    }

    /// Like [`Self::lost`], without borrowing the job.
    pub(crate) fn lost_signal(&self) -> WaitForCancellationFutureOwned {
        self.lost.clone().cancelled_owned()
    }

    /// Whether [`Self::lost`] has completed.
    pub fn is_lost(&self) -> bool {
        self.lost.is_cancelled()
    }

    /// Finishes the record.
    pub fn accept(mut self) -> Confirmation {
        self.decide(self.verdict(Verdict::Accept))
    }

    /// Fails this attempt. The record is delivered again after the queue's back-off. After its last
    /// attempt it becomes a dead letter with this reason.
    pub fn release(mut self, reason: impl Display) -> Confirmation {
        self.decide(self.verdict(Verdict::Release).reason(reason.to_string()))
    }

    /// Like [`Self::release`], with `delay` instead of the back-off.
    pub fn release_after(mut self, delay: Duration, reason: impl Display) -> Confirmation {
        self.decide(self.verdict(Verdict::Release).delay(delay).reason(reason.to_string()))
    }

    /// Makes the record a dead letter with this reason, without a further attempt.
    pub fn reject(mut self, reason: impl Display) -> Confirmation {
        self.decide(self.verdict(Verdict::Reject).reason(reason.to_string()))
    }

    /// Returns a job on which no work was done. The record is available at once, even after its
    /// last attempt.
    ///
    /// The delivery still counts as an attempt. Call [`Worker::close`](crate::Worker::close) first,
    /// or this worker may get the record again at once.
    pub fn put_back(mut self) -> Confirmation {
        self.decide(self.verdict(Verdict::Return))
    }

    fn verdict(&self, verdict: Verdict) -> Acknowledgement {
        Acknowledgement::new(&self.receipt, verdict)
    }

    fn decide(&mut self, acknowledgement: Acknowledgement) -> Confirmation {
        let (result, confirmation) = oneshot::channel();
        if let Some(decisions) = self.decisions.take() {
            // If the driver has ended, the confirmation reports that.
            drop(decisions.send(PendingDecision { id: self.id, acknowledgement, result }));
        } else {
            drop(result.send(Ok(())));
        }
        Confirmation(confirmation)
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        if self.decisions.is_none() {
            return;
        }
        let acknowledgement = if self.has_begun {
            self.verdict(Verdict::Release).reason("the worker has dropped the job")
        } else {
            self.verdict(Verdict::Return)
        };
        drop(self.decide(acknowledgement));
    }
}

impl Future for Confirmation {
    type Output = Result<(), AdminError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let result = Pin::new(&mut self.0).poll(context);
        result.map(|result| result.unwrap_or_else(|_| Err(closed("acknowledge a job"))))
    }
}

/// The error of an operation whose worker has ended.
pub(super) fn closed(operation: &str) -> AdminError {
    AdminError::after(operation, 0, Duration::ZERO, CallError::Closed)
}
