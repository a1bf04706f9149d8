//! The requests of a worker. Each is a future that owns its data and ends with a [`CallEvent`].

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::MemberEpoch;
use thalweg_protocol::native::Acknowledged;

use super::job::PendingDecision;
use super::links::Request;
use super::locks::{LockId, RoundTrip};
use crate::clock::now;
use crate::error::{AdminError, CallError};
use crate::queue::delivery::{Acknowledgement, Delivery};
use crate::queue::handle::{Queue, QueueMembership, Round, WAIT_MAX, WantedRecords};

pub(super) enum CallEvent {
    Response(Response),
    Repeated,
    Renewed(Vec<(LockId, Result<Duration, AdminError>)>, RoundTrip),
    Heartbeat(Result<QueueMembership, AdminError>),
    Refreshed,
}

/// The outcome of an exchange, which acknowledges and locks records, or of a wait, which is a long
/// poll that locks nothing.
pub(super) struct Response {
    pub(super) address: Arc<str>,
    pub(super) is_wait: bool,
    pub(super) has_more: bool,
    /// Whether the leader has a job that must run alone.
    pub(super) needs_idle_worker: bool,
    pub(super) deliveries: Vec<Delivery>,
    /// The decisions that may or may not be stored.
    pub(super) unconfirmed: Vec<PendingDecision>,
    /// Of the request, or of one of its partitions.
    pub(super) failure: Option<CallError>,
    /// The errors of the leader's damaged partitions; `None` unless the request has asked for
    /// records.
    pub(super) damage: Option<Vec<CallError>>,
    pub(super) trip: RoundTrip,
}

/// Sends one request to a leader. `shares_process` tells it that other jobs may run beside the
/// requested jobs.
pub(super) async fn ask(queue: Arc<Queue>, request: Request, shares_process: bool) -> CallEvent {
    let Request { address, led, decisions, records_max, is_wait } = request;
    let wires = decisions.iter().map(|decision| decision.acknowledgement.wire.clone()).collect();
    let wait = if is_wait { WAIT_MAX } else { Duration::ZERO };
    let sent = now();
    let wanted = WantedRecords { count: records_max, wait, shares_process };
    let mut response = queue.ask(&address, &led, wires, wanted).await;
    let needs_idle_worker = response.as_ref().is_ok_and(|it| it.needs_idle_worker);
    let trip = RoundTrip { sent, answered: now() };
    let (is_ready, unconfirmed) = match &mut response {
        Ok(response) if response.acknowledged.len() == decisions.len() => {
            let results = std::mem::take(&mut response.acknowledged);
            (response.is_ready, confirm(&queue.group, decisions, results))
        }
        _ => (false, decisions),
    };
    let mut round = Round::default();
    let deliveries = round.take(&address, &led, response);
    let has_more = is_ready || (records_max > 0 && deliveries.len() >= records_max);
    CallEvent::Response(Response {
        address,
        is_wait,
        has_more,
        needs_idle_worker,
        deliveries,
        unconfirmed,
        failure: round.failure,
        damage: (records_max > 0).then_some(round.damage),
        trip,
    })
}

/// Passes on the final results, and returns the other decisions.
fn confirm(
    group: &str,
    decisions: Vec<PendingDecision>,
    results: Vec<Acknowledged>,
) -> Vec<PendingDecision> {
    let mut unconfirmed = Vec::new();
    for (decision, Acknowledged { error }) in decisions.into_iter().zip(results) {
        if error.as_ref().is_some_and(|error| error.code.is_retriable()) {
            unconfirmed.push(decision);
            continue;
        }
        let refused =
            |error| Err(AdminError::refused(&format!("acknowledge a job of queue {group}"), error));
        drop(decision.result.send(error.map_or(Ok(()), refused)));
    }
    unconfirmed
}

/// Sends decisions until they are confirmed, to whichever broker leads their partitions.
pub(super) async fn repeat(queue: Arc<Queue>, decisions: Vec<PendingDecision>) -> CallEvent {
    let (acknowledgements, senders): (Vec<_>, Vec<_>) =
        decisions.into_iter().map(|decision| (decision.acknowledgement, decision.result)).unzip();
    let results = queue.acknowledge(acknowledgements).await;
    for (sender, result) in senders.into_iter().zip(results) {
        drop(sender.send(result.map(drop)));
    }
    CallEvent::Repeated
}

pub(super) async fn renew(
    queue: Arc<Queue>,
    renewals: Vec<(LockId, Acknowledgement)>,
) -> CallEvent {
    let (ids, acknowledgements): (Vec<_>, Vec<_>) = renewals.into_iter().unzip();
    let sent = now();
    let results = queue.acknowledge(acknowledgements).await;
    CallEvent::Renewed(ids.into_iter().zip(results).collect(), RoundTrip { sent, answered: now() })
}

pub(super) async fn heartbeat(
    queue: Arc<Queue>,
    member: String,
    epoch: MemberEpoch,
    pause: Duration,
) -> CallEvent {
    tokio::time::sleep(pause).await;
    CallEvent::Heartbeat(queue.heartbeat(&member, epoch).await)
}

pub(super) async fn refresh(queue: Arc<Queue>, pause: Duration) -> CallEvent {
    let version = queue.router.image().version;
    tokio::time::sleep(pause).await;
    // If the refresh fails, so does the next request, which leads to another refresh.
    let _ = queue.router.refresh(version).await;
    CallEvent::Refreshed
}
