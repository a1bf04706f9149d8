//! One shard: a partition of `__consumer_offsets` that is led here, and the state that results from
//! its records.
//!
//! ```text
//! Loading -> Serving:  the log was read to its end, and all of it is committed; requests have
//!                      waited in the queue
//! Serving -> Loading:  a record could not be written, so the state in memory may be wrong
//! Serving -> Loading:  the worker has panicked or violated an invariant, but not too often
//! any     -> Given up: that has happened too often; requests get an error, and the broker is not
//!                      ready
//! any     -> gone:     this broker no longer leads the partition
//! ```
//! Each shard has one worker, a task that loads the log and then processes requests in the order of
//! its queue (`serving.rs`). The workers of different shards run in parallel. Only the holder of
//! the shard's single *append permit* may append. The log is loaded while holding it, so no earlier
//! writer can append after the load.

use std::sync::Arc;
use std::time::Duration;

use thalweg_groups::ShardResponse;
use thalweg_partition::{Partition, PartitionError};
use thalweg_problems::ProblemKind;
use thalweg_protocol::{LeaderEpoch, PartitionIndex, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariants::Violation;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until, timeout_at};
use tokio_util::sync::CancellationToken;

use super::counts::ShardCounts;
use super::error::CoordinatorError;
use super::load::{self, LoadError, Loaded};
use super::load_failure::LoadFailure;
use super::restarts::Restarts;
use super::serving::{Ended, Serving, ShardJob};
use super::shard_options::ShardOptions;
use super::shares::ShardShares;
use super::writer::WriteFailure;

/// The longest time for which a request waits until its shard is loaded. Most shards are loaded
/// within a second. Clients may send other requests on the same connection, whose responses would
/// have to wait, too.
const LOADING_MAX: Duration = Duration::from_secs(5);

/// The size of a shard's queue. When it is full, requests are refused.
pub(super) const QUEUE_MAX: usize = 8_192;

/// The pause before a shard is loaded again after a failure or a panic.
const RETRY: Duration = Duration::from_millis(500);

/// The way out if the log is damaged.
const SKIP_DAMAGE: &str =
    "no other replica has these records; restart with groups.skip_damage=true";

/// The way out if the log is missing.
const CONTINUE_WITHOUT: &str =
    "or restart with groups.skip_damage=true to continue without its offsets";

/// The worker of one shard.
#[derive(Debug)]
pub(super) struct Shard {
    options: ShardOptions,
    topic_partition: TopicPartition,
    epoch: LeaderEpoch,
    jobs: mpsc::Receiver<ShardJob>,
    is_loaded: watch::Sender<bool>,
    stop: CancellationToken,
    /// The append permit: only its holder may append.
    append_permit: Arc<Semaphore>,
    load_failure: LoadFailure,
    /// Why the groups are reloaded, if they could not be written.
    failure: Option<WriteFailure>,
}

/// A loaded shard with its append permit.
struct Opened {
    partition: Arc<Partition>,
    loaded: Loaded,
    append_permit: OwnedSemaphorePermit,
}

impl Shard {
    /// Creates a shard for the partition `topic_partition`, led here in `epoch`. It takes its
    /// requests from `jobs`, and shows in `is_loaded` whether it can answer them.
    pub(super) fn new(
        options: ShardOptions,
        topic_partition: TopicPartition,
        epoch: LeaderEpoch,
        jobs: mpsc::Receiver<ShardJob>,
        is_loaded: watch::Sender<bool>,
        stop: CancellationToken,
    ) -> Self {
        let append_permit = Arc::new(Semaphore::new(1));
        let load_failure = LoadFailure::new(topic_partition, &options);
        Self {
            options,
            topic_partition,
            epoch,
            jobs,
            is_loaded,
            stop,
            append_permit,
            load_failure,
            failure: None,
        }
    }

    const fn number(&self) -> PartitionIndex {
        self.topic_partition.partition
    }

    /// Loads and processes requests until the shard is no longer led here. Requests that a panic
    /// interrupts are dropped, and their clients are asked to repeat them.
    pub(super) async fn run(mut self) {
        let tasks = self.options.tasks.clone();
        let clock = Arc::clone(&self.options.clock);
        let mut restarts = Restarts::default();
        // `None` is a panic, and `Some(Err(_))` a violated invariant.
        while tasks.watch("group shard", Box::pin(self.work())).await != Some(Ok(())) {
            self.options.metrics.reloads.increment(1);
            if !restarts.may_after_panic(clock.now()) {
                return self.give_up().await;
            }
            let pause = tokio::time::sleep(RETRY);
            if self.answer_during(pause, Self::refuse_while_loading).await.is_none() {
                return;
            }
        }
    }

    async fn work(&mut self) -> Result<(), Violation> {
        let stop = self.stop.clone();
        while !stop.is_cancelled() {
            let Some(mut serving) = self.load().await else { break };
            self.failure = None;
            match serving.run(&mut self.jobs, &stop).await {
                Ended::Stopped => break,
                Ended::Violated(violation) => {
                    tracing::error!(shard = %self.number(), "a shard of __consumer_offsets drops its state: {violation}; report this bug with the broker's log");
                    return Err(violation);
                }
                Ended::Failed(failure) => {
                    self.failure = Some(failure);
                    self.options.metrics.reloads.increment(1);
                }
            }
        }
        Ok(())
    }

    /// Loads the shard. `None` if it is no longer led here.
    async fn load(&mut self) -> Option<Serving> {
        self.is_loaded.send_replace(false);
        let options = self.options.clone();
        let topic_partition = self.topic_partition;
        let epoch = self.epoch;
        let began = options.clock.now();
        let failure = self.load_failure.clone();
        let permit = Arc::clone(&self.append_permit);
        let reading = load_with_retries(options, topic_partition, epoch, permit, failure);
        let opened = self.queue_during(reading).await;
        self.load_failure.clear();
        let opened = opened?;
        let took = self.options.clock.now().since(began);
        let partition = Arc::clone(&opened.partition);
        let records = opened.loaded.records;
        self.options.metrics.loaded(records, took);
        tracing::debug!(%partition, records, ?took, "groups are loaded");
        let options = self.options.clone();
        let serving =
            Serving::begin(options, epoch, partition, opened.loaded, opened.append_permit).await;
        self.is_loaded.send_replace(true);
        Some(serving)
    }

    /// Waits until the shard is loaded. Requests stay in the queue meanwhile, because some clients
    /// report "loading" to the application. If it cannot be loaded, or could not be written before,
    /// they are refused with the reason.
    async fn queue_during<T>(&mut self, loading: impl Future<Output = T>) -> Option<T> {
        tokio::pin!(loading);
        if planted(Defect::AnswerWhileLoading) {
            return self.answer_during(loading, Self::refuse_while_loading).await;
        }
        if self.failure.is_none() {
            let load_failure = self.load_failure.clone();
            tokio::select! {
                loaded = &mut loading => return Some(loaded),
                () = self.stop.cancelled() => return None,
                () = load_failure.happens() => {}
            }
        }
        self.answer_during(loading, Self::refuse_while_loading).await
    }

    /// Refuses all requests until an operator restarts the broker or another broker leads the
    /// shard.
    async fn give_up(&mut self) {
        let part = self.load_failure.part();
        let shard = self.number();
        let reason = CoordinatorError::GivenUp { shard }.to_string();
        self.options.readiness.fail(&part, ProblemKind::BrokerFailed, reason);
        tracing::error!(%shard, "a shard of __consumer_offsets is given up, because its worker has panicked too often, or violated invariants");
        let given_up = |this: &Self, job| this.refuse(job, CoordinatorError::GivenUp { shard });
        self.answer_during(std::future::pending::<()>(), given_up).await;
        self.options.readiness.ready(&part);
    }

    /// Waits for `future`, and answers requests meanwhile. Returns `None` when the shard is no
    /// longer led here.
    async fn answer_during<T>(
        &mut self,
        future: impl Future<Output = T>,
        answer: impl Fn(&Self, ShardJob),
    ) -> Option<T> {
        tokio::pin!(future);
        loop {
            tokio::select! {
                done = &mut future => return Some(done),
                () = self.stop.cancelled() => return None,
                job = self.jobs.recv() => answer(self, job?),
            }
        }
    }

    /// Refuses a request with "loading". It must not be "no offset", which would make a consumer
    /// start from the beginning.
    fn refuse_while_loading(&self, job: ShardJob) {
        let shard = self.number();
        let not_written = || self.failure.as_ref().map(|failure| failure.error(shard));
        let failure = self.load_failure.error().or_else(not_written);
        let error = failure.unwrap_or(CoordinatorError::Loading { shard });
        if planted(Defect::AnswerWhileLoading) {
            let ShardJob::Ask(request, reply) = job else { return self.refuse(job, error) };
            let topics = self.options.topics();
            let counts = ShardCounts::new(Arc::clone(&self.options.totals));
            let shares = ShardShares::new(Arc::clone(&self.options.shares));
            let round = self
                .options
                .empty_state()
                .round(vec![*request], &self.options.context(&topics, &counts, &shares));
            if let Some(answer) = round.answers.into_iter().next() {
                let _ = reply.send(answer.map_err(CoordinatorError::from));
            }
            return;
        }
        self.refuse(job, error);
    }

    #[expect(clippy::unused_self, reason = "all functions for `answer_during` have one signature")]
    fn refuse(&self, job: ShardJob, error: CoordinatorError) {
        match job {
            ShardJob::Ask(_, reply) => {
                let _ = reply.send(Err(error));
            }
            ShardJob::Figures(_, reply) => {
                let _ = reply.send(None);
            }
        }
    }
}

/// Loads a shard, and retries until it succeeds.
async fn load_with_retries(
    options: ShardOptions,
    topic_partition: TopicPartition,
    epoch: LeaderEpoch,
    append_permit: Arc<Semaphore>,
    failure: LoadFailure,
) -> Opened {
    // Waits until the previous writer has released the permit. The semaphore is never closed.
    let append_permit = append_permit.acquire_owned().await.expect("the semaphore is never closed");
    // No advice with `skip_damage`: the broker is already replacing what is lost.
    let skippable = |is_lost: bool, way_out| (is_lost && !options.skip_damage).then_some(way_out);
    let unusable = |error: &PartitionError| {
        // Other errors mean that no disk has space for the partition; nothing is lost then.
        let is_lost = matches!(error, PartitionError::Offline { .. });
        failure.report(error, skippable(is_lost, CONTINUE_WITHOUT));
    };
    loop {
        let partition = options.table.wait_until_led(topic_partition, epoch, &unusable).await;
        let permit = Arc::clone(&options.loads).acquire_owned().await;
        let reading = Arc::clone(&partition);
        let empty = options.empty_state();
        let skip_damage = options.skip_damage;
        let wall = options.clock.stamp();
        let load = move || -> Result<Loaded, LoadError> {
            let _permit = permit;
            let loaded = load::load(&reading, empty, skip_damage)?;
            // Damage is deleted with its whole segment, so that segment must not receive new
            // records.
            if !loaded.skipped.is_empty()
                && let Err(error) = reading.close_segment(wall, true)
            {
                tracing::warn!(partition = %reading, %error, "cannot close the damaged segment of groups");
            }
            Ok(loaded)
        };
        match options.data.spawn_blocking(load).await {
            Ok(Ok(loaded)) => {
                for damage in &loaded.skipped {
                    tracing::error!(%partition, %damage, "skipped damaged records of groups; the commits in them are lost");
                }
                load::committed(&partition, loaded.end).await;
                return Opened { partition, loaded, append_permit };
            }
            Ok(Err(error)) => failure.report(&error, skippable(error.is_damage(), SKIP_DAMAGE)),
            Err(error) => {
                tracing::error!(%partition, %error, "loading groups was interrupted; retrying");
            }
        }
        options.metrics.load_failures.increment(1);
        tokio::time::sleep(RETRY).await;
    }
}

/// The error for a request whose response was lost.
fn no_answer(shard: PartitionIndex) -> Result<ShardResponse, CoordinatorError> {
    Err(CoordinatorError::Reloading { shard })
}

/// A request in the queue of a shard, whose response is awaited.
#[derive(Debug)]
pub(super) struct Queued {
    shard: PartitionIndex,
    answer: oneshot::Receiver<Result<ShardResponse, CoordinatorError>>,
    is_loaded: watch::Receiver<bool>,
    since: Instant,
}

impl Queued {
    pub(super) fn new(
        shard: PartitionIndex,
        answer: oneshot::Receiver<Result<ShardResponse, CoordinatorError>>,
        is_loaded: watch::Receiver<bool>,
    ) -> Self {
        Self { shard, answer, is_loaded, since: Instant::now() }
    }

    /// Waits for the response, at most for `timeout`, unless the group has its own deadline for it.
    pub(super) async fn answer(
        self,
        timeout: Duration,
        has_own_deadline: bool,
    ) -> Result<ShardResponse, CoordinatorError> {
        let Self { shard, mut answer, mut is_loaded, since } = self;
        let is_loading = !*is_loaded.borrow();
        if is_loading {
            // Fails if the shard is no longer led here, which also drops the request.
            let loaded = async { drop(is_loaded.wait_for(|is_loaded| *is_loaded).await) };
            tokio::select! {
                biased;
                // The shard cannot be loaded.
                refused = &mut answer => return refused.unwrap_or_else(|_| no_answer(shard)),
                () = loaded => {}
                () = sleep_until(since + timeout.min(LOADING_MAX)) => {
                    return Err(CoordinatorError::Loading { shard });
                }
            }
        }
        let answered = if has_own_deadline {
            Ok(answer.await)
        } else {
            timeout_at(since + timeout, answer).await
        };
        match answered {
            Ok(Ok(answer)) => answer,
            // The worker has stopped and dropped the request, or its writer has dropped the round.
            Ok(Err(_)) => no_answer(shard),
            Err(_) => Err(CoordinatorError::TimedOut { shard, timeout_ms: timeout.as_millis() }),
        }
    }
}
