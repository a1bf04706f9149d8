//! The task that has damaged replicas of this broker repaired, whether they lead or follow.
//!
//! Each such replica has a *case*, which tracks its attempts. A damaged leader *hands over*: it has
//! the controller elect another replica, so that clients need not wait for the repair. A damaged
//! replica outside the ISR waits for its repair before it joins, unless writes need it or
//! `GRACE_ATTEMPTS` attempts have failed.
//!
//! ```text
//!     intact   -> damaged : a start, a read, the scrub or compaction has found a damaged range
//!     damaged  -> damaged : an attempt (`healer/attempt.rs`) has left damage; the pause before the
//!                           next one doubles
//!     damaged  -> intact  : repaired, copied again, or deleted; the preferred replica leads again
//!                           a little later
//! ```
//!
//! A damaged member of the ISR stays in it: all its other records remain a copy, also for the
//! repair of other replicas. A replica that a bug has taken offline is not repaired, but its
//! leadership is handed over.
//!
//! Invariant: a replica has at most one running job, an attempt or an election, and keeps its case
//! until that job ends. Two repairs of one log would write the same file.

mod attempt;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use thalweg_cluster::MetadataHandle;
use thalweg_metrics::amount;
use thalweg_partition::Partition;
use thalweg_protocol::{BrokerId, TopicPartition};
use thalweg_runtime::Monotonic;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use self::attempt::{Attempted, GRACE_ATTEMPTS, RepairAttempt, Repairer};
use super::fetcher_options::FetcherOptions;
use super::fetchers::FollowerReports;

/// The interval at which faulty logs are examined, and the first pause between two attempts.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The longest pause between two attempts.
const PAUSE_MAX: Duration = Duration::from_secs(8);

/// The maximum number of concurrent attempts; further replicas wait. A broken disk may have damaged
/// thousands.
const RUNNING_MAX: usize = 64;

/// A repaired replica gets its leadership back after this time without new damage. Readers often
/// find more soon.
const HAND_BACK_AFTER: Duration = Duration::from_secs(10);

/// A replica that is damaged, or waits to get its leadership back.
#[derive(Debug, Default)]
struct Case {
    is_running: bool,
    /// The attempts since the damage last changed, or since the partition has a leader again.
    attempts: u32,
    /// Whether the partition has lacked a leader since the last attempt began. A failure then says
    /// nothing about a repair, and must not let the replica join the ISR with its damage.
    was_leaderless: bool,
    /// The number of damaged ranges after the last attempt.
    ranges: usize,
    next_attempt: Monotonic,
    has_handed_over: bool,
    intact_since: Option<Monotonic>,
}

pub(super) struct Healer {
    repairer: Arc<Repairer>,
    reports: Arc<FollowerReports>,
    cases: BTreeMap<TopicPartition, Case>,
    running: FuturesUnordered<BoxFuture<'static, (Arc<Partition>, Attempted)>>,
}

impl Healer {
    pub(super) fn new(
        options: FetcherOptions,
        metadata: MetadataHandle,
        reports: Arc<FollowerReports>,
        stop: &CancellationToken,
    ) -> Self {
        let rewrites = Semaphore::new(1);
        let stop = stop.clone();
        let repairer = Arc::new(Repairer { options, metadata, rewrites, stop });
        Self { repairer, reports, cases: BTreeMap::new(), running: FuturesUnordered::new() }
    }

    /// Runs until the broker stops.
    pub(super) async fn run(mut self) {
        let stop = self.repairer.stop.clone();
        let mut looks = tokio::time::interval(CHECK_INTERVAL);
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                Some((partition, attempted)) = self.running.next() => self.ended(&partition, attempted),
                _ = looks.tick() => self.look(),
            }
        }
    }

    fn look(&mut self) {
        let options = self.repairer.options.clone();
        let now = options.clock.now();
        self.cases.retain(|topic_partition, case| {
            case.is_running || options.table.contains(*topic_partition)
        });
        let mut damaged = 0;
        for partition in self.candidates() {
            let ranges = partition.damage().len();
            if partition.offline_reason().is_some() {
                self.look_at_offline(partition, now);
            } else if ranges > 0 {
                damaged += 1;
                self.look_at_damaged(partition, ranges, now);
            } else if self.cases.contains_key(&partition.topic_partition()) {
                self.look_at_intact(partition, now);
            }
        }
        options.metrics.damaged_replicas.set(amount(damaged));
        let running_cases = self.cases.values().filter(|case| case.is_running).count();
        assert_eq!(running_cases, self.running.len(), "each running case has one job");
    }

    /// The faulty replicas, and those with a case: a rebuilt replica may still have a case.
    fn candidates(&self) -> Vec<Arc<Partition>> {
        let table = &self.repairer.options.table;
        let mut candidates = table.faulty();
        candidates.retain(|partition| !self.cases.contains_key(&partition.topic_partition()));
        candidates.extend(
            self.cases.keys().filter_map(|topic_partition| table.get(*topic_partition).ok()),
        );
        candidates
    }

    /// Has another in-sync replica elected. Tries them in turn, because the same bug may stop the
    /// first one.
    fn look_at_offline(&mut self, partition: Arc<Partition>, now: Monotonic) {
        let case = self.cases.entry(partition.topic_partition()).or_default();
        if case.is_running || now < case.next_attempt || self.running.len() >= RUNNING_MAX {
            return;
        }
        let successors = self.repairer.successors(&partition);
        let turn = (case.attempts as usize).checked_rem(successors.len());
        let Some(&successor) = turn.and_then(|turn| successors.get(turn)) else { return };
        assert_ne!(successor, self.repairer.options.me.broker, "a successor is another broker");
        self.elect(partition, successor);
    }

    fn elect(&mut self, partition: Arc<Partition>, leader: BrokerId) {
        let repairer = Arc::clone(&self.repairer);
        let replica = Arc::clone(&partition);
        self.start(partition, async move {
            repairer.elect(&replica, leader).await;
            Attempted::default()
        });
    }

    fn start(
        &mut self,
        partition: Arc<Partition>,
        job: impl Future<Output = Attempted> + Send + 'static,
    ) {
        let case =
            self.cases.get_mut(&partition.topic_partition()).expect("a job belongs to a case");
        assert!(!case.is_running, "{partition} has one job at a time");
        assert!(self.running.len() < RUNNING_MAX, "the number of jobs is bounded");
        case.is_running = true;
        self.running.push(async move { (partition, job.await) }.boxed());
    }

    fn look_at_damaged(&mut self, partition: Arc<Partition>, ranges: usize, now: Monotonic) {
        partition.report_new_damage();
        self.join_if_needed(&partition);
        let case = self.cases.entry(partition.topic_partition()).or_default();
        let is_leaderless = self.repairer.is_leaderless(&partition);
        case.was_leaderless |= is_leaderless;
        if case.is_running || self.running.len() >= RUNNING_MAX {
            return;
        }
        let has_leader_again = case.was_leaderless && !is_leaderless;
        if case.intact_since.take().is_some() || ranges != case.ranges || has_leader_again {
            case.attempts = 0;
        } else if now < case.next_attempt {
            return;
        }
        case.was_leaderless = is_leaderless;
        let attempt =
            RepairAttempt::new(Arc::clone(&self.repairer), Arc::clone(&partition), case.attempts);
        self.start(partition, attempt.run());
    }

    /// Lets a damaged replica join an ISR that is below its minimum. Does not wait for an attempt
    /// to end: repairs rewrite one segment at a time, so that may take hours.
    fn join_if_needed(&self, partition: &Partition) {
        let image = self.repairer.metadata.image();
        let topic_partition = partition.topic_partition();
        if let Some((topic, entry)) =
            image.topic(topic_partition.topic).zip(image.partition(topic_partition))
            && partition.join_if_needed(entry.isr.len(), topic.insync_replicas_min())
        {
            self.reports.repair_changed(topic_partition);
        }
    }

    fn look_at_intact(&mut self, partition: Arc<Partition>, now: Monotonic) {
        let topic_partition = partition.topic_partition();
        let Some(case) = self.cases.get_mut(&topic_partition).filter(|case| !case.is_running)
        else {
            return;
        };
        if case.intact_since.is_none() {
            partition.end_repair();
            self.reports.repair_changed(topic_partition);
        }
        let intact_for = now.since(*case.intact_since.get_or_insert(now));
        if !case.has_handed_over {
            self.cases.remove(&topic_partition);
        } else if intact_for >= HAND_BACK_AFTER && self.running.len() < RUNNING_MAX {
            case.has_handed_over = false;
            self.elect(partition, BrokerId::NONE);
        }
    }

    fn ended(&mut self, partition: &Partition, attempted: Attempted) {
        let case =
            self.cases.get_mut(&partition.topic_partition()).expect("a case outlives its job");
        assert!(case.is_running, "only a running job of {partition} ends");
        let pause = CHECK_INTERVAL.saturating_mul(1 << case.attempts.min(16)).min(PAUSE_MAX);
        case.next_attempt = self.repairer.options.clock.now().plus(pause);
        case.is_running = false;
        case.attempts = case.attempts.saturating_add(1);
        case.ranges = partition.damage().len();
        case.has_handed_over |= attempted.has_handed_over;
        case.was_leaderless |= self.repairer.is_leaderless(partition);
        if !partition.is_damaged() {
            // The repair has ended, so nothing of it may carry over to later damage.
            return;
        }
        if case.attempts >= GRACE_ATTEMPTS {
            partition.note_late_repair();
        }
        let wants_copy = partition.wants_copy();
        let ends_wait = wants_copy || (case.attempts >= GRACE_ATTEMPTS && !case.was_leaderless);
        if (ends_wait && partition.stop_awaiting_repair()) || wants_copy {
            self.reports.repair_changed(partition.topic_partition());
        }
    }
}
