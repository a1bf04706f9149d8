//! Samples the cluster in the background, so that a page waits for no broker and its charts have a
//! past.
//!
//! Each set of credentials has its own sampler, which uses their client: no page can show more than
//! its user may see. With logins, a sampler runs from the first visit until an hour after the last,
//! or until the end of its last session. Without logins, the only sampler always runs.
//!
//! A *sampling round* polls the brokers, and publishes a `Snapshot`. A sampler runs a round every 2
//! seconds while a page is open, and up to every 8 with thousands of partitions. Otherwise it
//! pauses 3 seconds for each broker, but at least 10, plus 20 ms for each partition and 20 times
//! the duration of the last round. It then also leaves out the groups without members, if there are
//! many.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use thalweg_client::{Admin, AdminError, ErrorCode};
use thalweg_operations::clock::{Started, wall_clock};
use thalweg_operations::health;
use thalweg_operations::monitor::poll::{self, GroupChoice, Scope};
use thalweg_operations::monitor::{Figures, Metric, Monitor, RoundResult, Series, Timeline};
use thalweg_operations::{Failure, FailureKind};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};

use super::snapshot::Snapshot;
use crate::caller::Caller;
use crate::clock;
use crate::web::Web;

/// The pause between rounds while somebody has a page open, which is assumed for
/// `WATCHED_AFTER_VISIT` after each request.
const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(8);
const PAUSE_PER_PARTITION: Duration = Duration::from_millis(1);
const WATCHED_AFTER_VISIT: Duration = Duration::from_secs(30);

/// The pause at other times. It grows with the cost of a round, which keeps an idle broker idle.
const IDLE_PAUSE_MIN: Duration = Duration::from_secs(10);
const IDLE_PAUSE_PER_BROKER: Duration = Duration::from_secs(3);
const IDLE_PAUSE_PER_PARTITION: Duration = Duration::from_millis(20);

/// Multiplies the duration of the last round. A round that has timed out shows no partitions.
const IDLE_PAUSE_FACTOR: u32 = 20;

/// The time after its last visit at which a user's sampler ends.
const UNVISITED_MAX: Duration = Duration::from_hours(1);

const ROUND_MAX: Duration = Duration::from_secs(5);

/// The longest time for which a page waits for a new sample.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// Spans two commits of a consumer with the usual interval of 5 s.
const RATE_WINDOW: Duration = Duration::from_secs(10);

/// The interval at which a cluster is checked while the last check has passed. Each check opens a
/// connection to every broker.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The time after which a refused request is repeated. Each refusal is an entry in the audit log.
const REFUSAL_KEPT: Duration = Duration::from_mins(1);

/// The memory for the charts of all samplers in this process, which share it equally.
const TIMELINES_BYTES_MAX: usize = 32 * 1024 * 1024;
static RUNNING: AtomicUsize = AtomicUsize::new(0);

/// Starts the sampler of a console without logins, so that its charts have data at the first visit.
pub(crate) fn start_sampling(web: &Web) {
    if let Some(caller) = web.anonymous() {
        caller.cached::<Sampler>().ensure_running(&caller, web);
    }
}

#[derive(Default)]
pub(super) struct Sampler {
    state: Mutex<State>,
    snapshot: watch::Sender<Arc<Snapshot>>,
    /// Ends the pause.
    wake: Notify,
}

#[derive(Default)]
struct State {
    is_running: bool,
    visited_at: Option<Instant>,
    /// Counts the calls of `resample`. A snapshot carries the count from the start of its round, by
    /// which a caller recognises a round that began after its call.
    requests: u64,
    timeline: Timeline,
}

impl Sampler {
    /// Notes a visit. After a time without visits, waits for a new sample.
    pub(super) async fn visit(caller: &Caller, web: &Web) -> Arc<Self> {
        let sampler = caller.cached::<Self>();
        let was_watched = sampler.was_visited_within(WATCHED_AFTER_VISIT);
        sampler.state().visited_at = Some(clock::now());
        sampler.ensure_running(caller, web);
        if !was_watched || sampler.snapshot().requests == 0 {
            sampler.resample().await;
        }
        sampler
    }

    pub(super) fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.snapshot.borrow())
    }

    /// Ends with the snapshot's round, so that a chart agrees with the figures beside it. A newer
    /// round is in the timeline before its snapshot is published.
    pub(super) fn series(&self, metric: &Metric, snapshot: &Snapshot) -> Series {
        let mut series = self.state().timeline.series(metric);
        series.points.retain(|(time_ms, _)| *time_ms <= snapshot.sampled_at_ms);
        series
    }

    /// Waits for a round that begins after this call, but at most for `WAIT_MAX`.
    pub(super) async fn resample(&self) {
        let request = {
            let mut state = self.state();
            state.requests += 1;
            state.requests
        };
        self.wake.notify_one();
        let mut snapshots = self.snapshot.subscribe();
        let _ = timeout(WAIT_MAX, snapshots.wait_for(|it| it.requests >= request)).await;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn was_visited_within(&self, time: Duration) -> bool {
        self.state().visited_at.is_some_and(|at| clock::now() - at < time)
    }

    fn ensure_running(self: &Arc<Self>, caller: &Caller, web: &Web) {
        if std::mem::replace(&mut self.state().is_running, true) {
            return;
        }
        let worker = Worker {
            sampler: Arc::clone(self),
            admin: caller.client().admin(),
            is_permanent: !web.has_logins(),
            started: Started::now(),
            monitor: Monitor::new(RATE_WINDOW),
            sampled_at_ms: 0,
            refusal: None,
            checked_at: None,
        };
        let sampler = Arc::clone(self);
        let stopping = web.stopping().clone();
        let dropped = caller.dropped();
        tokio::spawn(async move {
            RUNNING.fetch_add(1, Ordering::Relaxed);
            let running = dropped.run_until_cancelled(Box::pin(worker.run()));
            let ended = stopping.run_until_cancelled(running).await.flatten();
            RUNNING.fetch_sub(1, Ordering::Relaxed);
            let silence = ended.and_then(Result::err).map(|error| {
                Failure::quoting(FailureKind::Unavailable, &error.to_string())
                    .with_detail(error.detail())
                    .into_wording()
                    .for_http()
            });
            // Reset the state, so that the next visit starts a new worker. Only the count of
            // requests stays, because callers of `resample` compare it.
            let requests = std::mem::take(&mut *sampler.state()).requests;
            sampler.state().requests = requests;
            let last = Snapshot { silence, requests, ..Snapshot::default() };
            sampler.snapshot.send_replace(Arc::new(last));
        });
    }
}

struct Worker {
    sampler: Arc<Sampler>,
    admin: Admin,
    is_permanent: bool,
    started: Started,
    monitor: Monitor,
    sampled_at_ms: i64,
    /// When the brokers have refused to describe the cluster, and their message.
    refusal: Option<(Instant, String)>,
    checked_at: Option<Instant>,
}

impl Worker {
    /// Fails if the brokers no longer accept the credentials.
    async fn run(mut self) -> Result<(), AdminError> {
        let mut took = Duration::ZERO;
        while self.is_wanted() {
            let is_watched = self.sampler.was_visited_within(WATCHED_AFTER_VISIT);
            let figures = &self.monitor.figures;
            let pause = if is_watched { watched_pause(figures) } else { idle_pause(figures, took) };
            let _ = timeout(pause, self.sampler.wake.notified()).await;
            let began = clock::now();
            self.round().await?;
            took = clock::now() - began;
        }
        Ok(())
    }

    fn is_wanted(&self) -> bool {
        self.is_permanent || self.sampler.was_visited_within(UNVISITED_MAX)
    }

    async fn round(&mut self) -> Result<(), AdminError> {
        let requests = self.sampler.state().requests;
        self.sample().await?;
        let bytes_max = TIMELINES_BYTES_MAX / RUNNING.load(Ordering::Relaxed).max(1);
        self.sampled_at_ms = wall_clock().get();
        self.sampler.state().timeline.add(&self.monitor, self.sampled_at_ms, bytes_max);

        let can_check = self.monitor.silence.is_none() && self.refusal.is_none();
        let is_recent = self.checked_at.is_some_and(|at| clock::now() - at < CHECK_INTERVAL);
        let has_passed = self.monitor.health.as_ref().is_some_and(|health| health.passes());
        if !can_check || !self.sampler.was_visited_within(WATCHED_AFTER_VISIT) {
            // The next visitor must not get an old verdict.
            self.monitor.health = None;
        } else if !has_passed || !is_recent {
            // The health check is slow while a broker does not answer, so publish bad figures
            // before it.
            if self.monitor.figures.show_problem() {
                self.publish(requests);
            }
            let health = Box::pin(health::ask_and_find(&self.admin)).await;
            self.monitor.apply(RoundResult::Health(Box::new(health)));
            self.checked_at = Some(clock::now());
        }
        self.publish(requests);
        Ok(())
    }

    /// A user who may not describe the cluster still gets the permitted topics and groups.
    async fn sample(&mut self) -> Result<(), AdminError> {
        let is_watched = self.sampler.was_visited_within(WATCHED_AFTER_VISIT);
        let choice = if is_watched { GroupChoice::All } else { GroupChoice::Cheap };
        self.refusal.take_if(|(at, _)| clock::now() - *at >= REFUSAL_KEPT);
        if self.refusal.is_none() {
            match poll::round(&self.admin, Scope::Cluster, choice, self.started, ROUND_MAX).await {
                Err(error) if error.code() == Some(ErrorCode::NotAuthorized) => {
                    self.refusal =
                        Some((clock::now(), Failure::from(error).into_wording().for_http()));
                    self.monitor.forget_brokers();
                }
                result => return result.map(|it| self.monitor.apply(it)),
            }
        }
        let result =
            poll::round(&self.admin, Scope::TopicsAndGroups, choice, self.started, ROUND_MAX).await;
        result.map(|it| self.monitor.apply(it))
    }

    fn publish(&self, requests: u64) {
        let snapshot = Snapshot {
            figures: Arc::clone(&self.monitor.figures),
            sampled_at_ms: self.sampled_at_ms,
            silence: self.monitor.silence.clone(),
            answered_at: match self.monitor.silence {
                None => Some(wall_clock()),
                Some(_) => self.sampler.snapshot().answered_at,
            },
            groups_unknown: self.monitor.groups_unknown.clone(),
            health: self.monitor.health.clone(),
            refusal: self.refusal.as_ref().map(|(_, message)| message.clone()),
            requests,
        };
        self.sampler.snapshot.send_replace(Arc::new(snapshot));
    }
}

/// The partitions of all topics, and those that each group reads.
fn sampled_partitions(figures: &Figures) -> u32 {
    let of_topics = figures.topics.iter().map(|it| it.partitions.len());
    let of_groups = figures.groups.iter().map(|it| it.partitions.len());
    u32::try_from(of_topics.chain(of_groups).sum::<usize>()).unwrap_or(u32::MAX)
}

fn watched_pause(figures: &Figures) -> Duration {
    (PAUSE_PER_PARTITION * sampled_partitions(figures)).clamp(PAUSE_MIN, PAUSE_MAX)
}

fn idle_pause(figures: &Figures, last_round: Duration) -> Duration {
    let brokers = u32::try_from(figures.brokers.len()).unwrap_or(u32::MAX);
    IDLE_PAUSE_MIN.max(IDLE_PAUSE_PER_BROKER * brokers)
        + IDLE_PAUSE_PER_PARTITION * sampled_partitions(figures)
        + last_round * IDLE_PAUSE_FACTOR
}
