//! The task of a worker: it sends the requests that `locks` and `links` ask for, and feeds their
//! results back.
//!
//! The jobs here are those that are locked for this worker. A *decision* is the application's
//! verdict on a job. `locks` schedules the renewals. `links` batches the decisions with the
//! requests for further jobs, by leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use thalweg_protocol::native::Verdict;
use thalweg_protocol::{ErrorCode, MemberEpoch, Retry, TopicName};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::time::Instant;

use super::calls::{self, CallEvent, Response};
use super::job::{Job, PendingDecision};
use super::links::{ACKNOWLEDGEMENTS_MAX, Links};
use super::locks::Locks;
use super::metrics::{WorkerCounters, WorkerMetrics};
use crate::clock::now;
use crate::error::{AdminError, CallError};
use crate::queue::handle::{Queue, QueueMembership, Round};
use crate::retry::Backoff;
use crate::router::Wait;

const RETRY_PAUSE_MIN: Duration = Duration::from_millis(20);
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(500);

/// The time for which a worker first waits for its jobs to end, for the sake of a job that must run
/// alone.
const DRAIN_MIN: Duration = Duration::from_secs(2);

type JobSender = UnboundedSender<Result<Job, AdminError>>;

#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    pub(super) concurrency: usize,
    pub(super) renew_for: Duration,
    pub(super) jobs_max: usize,
}

/// The steps towards a job that must run alone, because its previous attempt may have crashed a
/// worker.
#[derive(Debug, PartialEq, Eq)]
enum Solo {
    Off,
    /// The worker finishes its jobs, and then asks the leader at this address. At the deadline it
    /// gives up, and takes other jobs again.
    Draining(Arc<str>, Instant),
    /// The single job is requested or held, and no other job is taken.
    Running,
}

pub(super) struct Driver {
    queue: Arc<Queue>,
    member: String,
    topics: Vec<TopicName>,
    concurrency: usize,
    /// The number of jobs that may still be locked.
    jobs_left: usize,
    /// `None` once the worker is stopping.
    jobs: Option<JobSender>,
    /// Each job gets a clone.
    decisions: UnboundedSender<PendingDecision>,
    counters: Arc<WorkerCounters>,
    locks: Locks,
    links: Links,
    calls: FuturesUnordered<BoxFuture<'static, CallEvent>>,
    /// The decisions that `links` could not deliver. `calls::repeat` sends them with retries.
    unconfirmed: Vec<PendingDecision>,
    /// The number of such calls in flight.
    repetitions: usize,
    is_refreshing: bool,
    backoff: Backoff,
    /// The entry of `Client::waiting` while requests fail.
    outage: Option<Wait>,
    /// Such an entry for each leader that has a damaged partition.
    damage: BTreeMap<Arc<str>, Wait>,
    solo: Solo,
    /// Doubles after each drain in vain. So a long job keeps other jobs waiting only briefly, and
    /// some drain succeeds.
    drain_max: Duration,
}

impl Driver {
    pub(super) fn new(
        queue: Arc<Queue>,
        member: String,
        options: Options,
        jobs: JobSender,
        decisions: UnboundedSender<PendingDecision>,
    ) -> Self {
        let counters = WorkerCounters { queue: queue.group.clone(), ..Default::default() };
        Self {
            counters: Arc::new(counters),
            queue,
            member,
            topics: Vec::new(),
            concurrency: options.concurrency,
            jobs_left: options.jobs_max,
            jobs: Some(jobs),
            decisions,
            locks: Locks::new(options.renew_for),
            links: Links::default(),
            calls: FuturesUnordered::new(),
            unconfirmed: Vec::new(),
            repetitions: 0,
            is_refreshing: false,
            backoff: Backoff::new(RETRY_PAUSE_MIN, RETRY_PAUSE_MAX),
            outage: None,
            damage: BTreeMap::new(),
            solo: Solo::Off,
            drain_max: DRAIN_MIN,
        }
    }

    pub(super) fn metrics(&self) -> WorkerMetrics {
        WorkerMetrics(Arc::clone(&self.counters))
    }

    /// Works until the worker has stopped and its jobs have ended, and then leaves the queue.
    pub(super) async fn run(
        mut self,
        membership: QueueMembership,
        mut decided: UnboundedReceiver<PendingDecision>,
    ) -> Result<(), AdminError> {
        self.on_heartbeat(Ok(membership));
        loop {
            while let Ok(decision) = decided.try_recv() {
                self.on_decision(decision);
            }
            self.jobs.take_if(|jobs| jobs.is_closed() || self.jobs_left == 0);
            self.send();
            if self.jobs.is_none() && self.is_settled() && self.locks.are_all_lost() {
                break;
            }
            let timers = [self.locks.next_check(), self.links.next_overdue(), self.drain_end()];
            let due = timers.into_iter().flatten().min();
            tokio::select! {
                Some(decision) = decided.recv() => self.on_decision(decision),
                Some(event) = self.calls.next() => self.on_event(event),
                () = tokio::time::sleep_until(due.unwrap_or_else(now)), if due.is_some() => {}
                () = stopped(self.jobs.as_ref()) => {}
            }
        }
        self.counters.is_closed.store(true, Ordering::Relaxed);
        let Self { queue, member, calls, .. } = self;
        drop((calls, decided));
        queue.heartbeat(&member, MemberEpoch::LEAVE).await.map(drop)
    }

    fn send(&mut self) {
        // One call for each partition, so that a leader that is down delays the results of no
        // other.
        let mut renewals = BTreeMap::<_, Vec<_>>::new();
        for (id, renewal) in self.locks.check(now()) {
            let partition = (renewal.wire.topic, renewal.wire.partition);
            renewals.entry(partition).or_default().push((id, renewal));
        }
        for renewals in renewals.into_values() {
            self.calls.push(Box::pin(calls::renew(Arc::clone(&self.queue), renewals)));
        }
        self.advance_solo();
        let concurrency = if self.solo == Solo::Off { self.concurrency } else { 0 };
        let room = concurrency.saturating_sub(self.locks.len()).min(self.jobs_left);
        for request in self.links.requests(self.jobs.is_some().then_some(room)) {
            let call = calls::ask(Arc::clone(&self.queue), request, self.concurrency > 1);
            self.calls.push(Box::pin(call));
        }
        self.unconfirmed.extend(self.links.overdue(now()));
        while !self.unconfirmed.is_empty() {
            let rest = self.unconfirmed.len().saturating_sub(ACKNOWLEDGEMENTS_MAX);
            let decisions = self.unconfirmed.split_off(rest);
            self.repetitions += 1;
            self.calls.push(Box::pin(calls::repeat(Arc::clone(&self.queue), decisions)));
        }
    }

    /// Whether the queue has answered all decisions, and no request may bring a job.
    fn is_settled(&self) -> bool {
        self.repetitions == 0 && self.links.are_idle()
    }

    const fn drain_end(&self) -> Option<Instant> {
        if let Solo::Draining(_, end) = self.solo { Some(end) } else { None }
    }

    fn advance_solo(&mut self) {
        let is_idle = self.locks.len() == 0 && self.unconfirmed.is_empty() && self.is_settled();
        // An idle worker leaves either state: `Running` ends, and `Draining` asks for its job.
        if is_idle
            && let Solo::Draining(address, _) = std::mem::replace(&mut self.solo, Solo::Off)
            && self.jobs.is_some()
            && let Some(request) = self.links.ask_for_one(address)
        {
            self.solo = Solo::Running;
            self.drain_max = DRAIN_MIN;
            self.calls.push(Box::pin(calls::ask(Arc::clone(&self.queue), request, false)));
        }
        if self.drain_end().is_some_and(|end| end <= now()) {
            self.solo = Solo::Off;
            self.drain_max *= 2;
        }
    }

    fn on_decision(&mut self, decision: PendingDecision) {
        let count = match decision.acknowledgement.wire.verdict {
            Verdict::Accept => &self.counters.accepted,
            Verdict::Release => &self.counters.released,
            Verdict::Reject => &self.counters.rejected,
            _ => &self.counters.returned,
        };
        count.add(1);
        let was_lost = self.locks.remove(decision.id);
        self.counters.lost.add(u64::from(was_lost));
        self.unconfirmed.extend(self.links.push(decision));
    }

    fn on_event(&mut self, event: CallEvent) {
        match event {
            CallEvent::Response(response) => self.on_response(response),
            CallEvent::Repeated => self.repetitions -= 1,
            CallEvent::Renewed(results, trip) => {
                for (id, result) in results {
                    self.locks.on_renewal(id, &result, trip);
                }
            }
            CallEvent::Heartbeat(result) => self.on_heartbeat(result),
            CallEvent::Refreshed => {
                self.is_refreshing = false;
                self.find_leaders();
            }
        }
    }

    fn on_response(&mut self, response: Response) {
        let Response { address, deliveries, unconfirmed, failure, damage, trip, .. } = response;
        self.links.on_response(&address, response.is_wait, response.has_more);
        if response.needs_idle_worker && self.solo == Solo::Off {
            self.solo = Solo::Draining(Arc::clone(&address), now() + self.drain_max);
        }
        if let Some(damage) = damage {
            self.on_damage(&address, damage.first());
        }
        self.unconfirmed.extend(unconfirmed);
        // The failure of one partition does not pause the other partitions while they have records.
        if failure.is_some() && deliveries.is_empty() {
            self.unconfirmed.extend(self.links.on_failure(&address));
        }
        self.jobs_left = self.jobs_left.saturating_sub(deliveries.len());
        self.counters.received.add(deliveries.len() as u64);
        for delivery in deliveries {
            let (id, lost) = self.locks.add(delivery.receipt.clone(), delivery.lock, trip);
            let job = Job::new(id, delivery, lost, self.decisions.clone());
            // A job that nobody takes is dropped, which returns it to the queue.
            if let Some(jobs) = &self.jobs {
                drop(jobs.send(Ok(job)));
            }
        }
        if let Some(failure) = failure {
            self.on_failure(failure);
        } else if !self.is_refreshing {
            self.backoff.reset();
            self.outage = None;
        }
    }

    fn operation(&self) -> String {
        format!("receive from queue {}", self.queue.group)
    }

    fn on_damage(&mut self, address: &Arc<str>, error: Option<&CallError>) {
        let Some(error) = error else { return drop(self.damage.remove(address)) };
        let operation = self.operation();
        let begin = || self.queue.router.waits().add(&operation, now());
        self.damage.entry(Arc::clone(address)).or_insert_with(begin).failed(error);
    }

    fn on_failure(&mut self, failure: CallError) {
        let operation = self.operation();
        if failure.retry() == Retry::Never {
            return self.stop(AdminError::after(&operation, 1, Duration::ZERO, failure));
        }
        let waits = self.queue.router.waits();
        self.outage.get_or_insert_with(|| waits.add(&operation, now())).failed(&failure);
        self.refresh();
    }

    fn refresh(&mut self) {
        if !std::mem::replace(&mut self.is_refreshing, true) {
            let pause = self.backoff.soon(fastrand::f64());
            self.calls.push(Box::pin(calls::refresh(Arc::clone(&self.queue), pause)));
        }
    }

    fn on_heartbeat(&mut self, result: Result<QueueMembership, AdminError>) {
        let (epoch, pause) = match result {
            Ok(QueueMembership { epoch, interval, topics }) => {
                self.topics =
                    topics.iter().filter_map(|it| TopicName::new(&it.name).ok()).collect();
                self.find_leaders();
                // The metadata may be from the time between the deletion of a topic and its new
                // creation.
                let image = self.queue.router.image();
                if self.topics.iter().any(|topic| image.missing.contains(topic)) {
                    self.refresh();
                }
                (epoch, interval)
            }
            Err(error) if error.code().is_some_and(ends_membership) => return self.stop(error),
            // The session may have ended. Locks do not depend on it, so the worker only joins
            // again.
            Err(_) => (MemberEpoch::JOIN, RETRY_PAUSE_MAX),
        };
        let queue = Arc::clone(&self.queue);
        let member = self.member.clone();
        self.calls.push(Box::pin(calls::heartbeat(queue, member, epoch, pause)));
    }

    fn find_leaders(&mut self) {
        let mut round = Round::default();
        let leaders = self.queue.leaders(&self.topics, &mut round);
        self.damage.retain(|address, _| leaders.iter().any(|(other, _)| other == address));
        for decision in self.links.set_leaders(leaders) {
            self.unconfirmed.extend(self.links.push(decision));
        }
        if let Some(failure) = round.failure {
            self.on_failure(failure);
        }
    }

    fn stop(&mut self, error: AdminError) {
        if let Some(jobs) = self.jobs.take() {
            drop(jobs.send(Err(error)));
        }
    }
}

const fn ends_membership(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::UnknownGroup
            | ErrorCode::GroupKind
            | ErrorCode::NotAuthorized
            | ErrorCode::AuthenticationFailed
    )
}

/// Completes when the application closes or drops the worker.
async fn stopped(jobs: Option<&JobSender>) {
    match jobs {
        Some(jobs) => jobs.closed().await,
        None => std::future::pending().await,
    }
}
