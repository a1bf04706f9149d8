//! A loaded shard: processes queued requests in [rounds](super) with the pure [`ShardState`], and
//! passes records, responses and markers to its [`ShardWriter`]. Rounds do not wait for the disk.
//!
//! `counts` and `shares` tell the other shards how much of the broker's and of each user's limits
//! this shard takes. Shards run in parallel, except for rounds that may take more of those limits.

use std::collections::HashMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use thalweg_cluster::Image;
use thalweg_groups::{
    EndReason, GroupCensus, GroupError, LogRanges, LostRange, Name, Notices, PendingId, Request,
    RestingGroups, Round, SESSION_CHECK, ShardRecord, ShardResponse, ShardState,
    TransactionDecision, TransactionError, TransactionFigures,
};
use thalweg_partition::Partition;
use thalweg_protocol::{LeaderEpoch, MemberEpoch, Offset};
use thalweg_runtime::run_blocking;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariants::Violation;
use thalweg_units::timestamp;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::counts::{CoordinatorCounts, ShardCounts};
use super::heartbeat_watermark::HeartbeatWatermark;
use super::load::Loaded;
use super::shard_options::ShardOptions;
use super::shares::ShardShares;
use super::topics::{ImageTopics, changes_between};
use super::writer::{Answered, ROUNDS_MAX, ResponseSender, ShardWriter, WriteFailure, Written};

/// The maximum number of requests in one round.
const ROUND_MAX: usize = 1_024;

/// The most look-ups of log ranges that are under way. Further groups get their starts when their
/// members ask for offsets.
const LOOK_UPS_MAX: usize = 1_024;

/// A shard that processes requests. Dropping it stops its writer, after that has written the rounds
/// it received.
pub(super) struct Serving {
    options: ShardOptions,
    state: ShardState,
    rounds: mpsc::Sender<Written>,
    failure: WriteFailure,
    partition: Arc<Partition>,
    heartbeat_watermark: HeartbeatWatermark,
    counts: ShardCounts,
    shares: Arc<ShardShares>,
    /// The channels of requests that get their response in a later round.
    pending: HashMap<PendingId, ResponseSender>,
    /// The log ranges that groups have wanted for their starts.
    look_ups: FuturesUnordered<BoxFuture<'static, (Name, LogRanges)>>,
    next_tick: Instant,
    next_cleanup: Instant,
    /// The image that the groups have seen last; `None` while the shard is empty.
    seen_image: Option<Arc<Image>>,
}

/// Why processing ended.
pub(super) enum Ended {
    /// A record could not be written.
    Failed(WriteFailure),
    /// The state has violated an invariant. Nothing of that round was written or answered.
    Violated(Violation),
    /// The shard is no longer led here.
    Stopped,
}

impl Serving {
    /// Starts with the loaded state. `append_permit` excludes other writers.
    pub(super) async fn begin(
        options: ShardOptions,
        leader_epoch: LeaderEpoch,
        partition: Arc<Partition>,
        loaded: Loaded,
        append_permit: OwnedSemaphorePermit,
    ) -> Self {
        let (rounds, written) = mpsc::channel(ROUNDS_MAX);
        let failure = WriteFailure::default();
        let mut writer = ShardWriter {
            shard: partition.topic_partition().partition,
            partition: Arc::clone(&partition),
            leader_epoch,
            clock: Arc::clone(&options.clock),
            tasks: options.tasks.clone(),
            failure: failure.clone(),
            markers: options.markers.clone(),
            append_permit: Some(append_permit),
        };
        if planted(Defect::ReadBesideWriter) {
            writer.append_permit = None;
        }
        options.tasks.spawn("group writer", &options.data, writer.run(written));
        let now = Instant::now();
        let topics = options.topics();
        let shares = Arc::new(ShardShares::new(Arc::clone(&options.shares)));
        shares.publish(&loaded.state);
        let mut serving = Self {
            state: loaded.state,
            rounds,
            failure,
            partition,
            heartbeat_watermark: HeartbeatWatermark::new(options.clock.now()),
            counts: ShardCounts::new(Arc::clone(&options.totals)),
            shares: Arc::clone(&shares),
            pending: HashMap::new(),
            look_ups: FuturesUnordered::new(),
            next_tick: now + SESSION_CHECK,
            next_cleanup: now + options.cleanup_interval,
            seen_image: Some(Arc::clone(&topics.image)),
            options,
        };
        let round =
            serving.state.loaded(&serving.options.context(&topics, &serving.counts, &shares));
        serving.write(round, Vec::new()).await;
        if !loaded.skipped.is_empty() {
            serving.replace_log(loaded.end).await;
        }
        serving
    }

    /// Writes the whole state again, then deletes the log below `end`, which is damaged: the next
    /// start can load it without skipping anything. After a crash in between, the next start that
    /// skips damage repeats both.
    async fn replace_log(&mut self, end: Offset) {
        let (reply, written) = oneshot::channel();
        // Any answer would do: its arrival shows that the round is committed.
        let answers = vec![Ok(ShardResponse::Deleted)];
        let round = Round { records: self.state.stored(), answers, ..Round::default() };
        self.write(round, vec![reply]).await;
        let partition = Arc::clone(&self.partition);
        let delete = async move {
            if !matches!(written.await, Ok(Ok(_))) {
                return;
            }
            let name = partition.to_string();
            if let Err(error) = run_blocking(move || partition.delete_below(Some(end))).await {
                tracing::warn!(partition = name, %error, "cannot delete damaged records of groups; keep groups.skip_damage set");
                return;
            }
            tracing::info!(
                partition = name,
                "damaged records of groups are deleted; groups.skip_damage is no longer needed for them"
            );
        };
        self.options.tasks.spawn("group log", &self.options.data, delete);
    }

    /// Processes requests until an error or the end of the leadership.
    pub(super) async fn run(
        &mut self,
        queue: &mut mpsc::Receiver<ShardJob>,
        stop: &CancellationToken,
    ) -> Ended {
        let mut jobs = Vec::with_capacity(ROUND_MAX);
        loop {
            if let Some(violation) = self.state.violation() {
                return Ended::Violated(violation.clone());
            }
            let has_deadlines = self.state.has_deadlines();
            if !has_deadlines {
                // Without ticks, the shard would keep an old image in memory.
                self.seen_image = None;
            }
            let next_tick = self.next_tick;
            tokio::select! {
                biased;
                () = stop.cancelled() => return Ended::Stopped,
                () = self.failure.happens() => return Ended::Failed(self.failure.clone()),
                // Set no timer for an empty shard, so that it costs nothing.
                () = tokio::time::sleep_until(next_tick), if has_deadlines => {
                    self.tick(queue.len()).await;
                }
                Some((group, ranges)) = self.look_ups.next() => {
                    self.note_log_ranges(&group, &ranges).await;
                }
                count = queue.recv_many(&mut jobs, ROUND_MAX) => {
                    if count == 0 {
                        return Ended::Stopped;
                    }
                    self.heartbeat_watermark.dequeued(count);
                    self.round(&mut jobs).await;
                }
            }
        }
    }

    /// Returns the current topics, after the groups have adapted to them.
    async fn follow_topics(&mut self) -> ImageTopics {
        let topics = self.options.topics();
        let seen = self.seen_image.replace(Arc::clone(&topics.image));
        let Some(seen) = seen.filter(|seen| !Arc::ptr_eq(seen, &topics.image)) else {
            return topics;
        };
        let changes = changes_between(&seen, &topics.image);
        if !changes.is_empty() {
            let context = self.options.context(&topics, &self.counts, &self.shares);
            let round = self.state.topics_changed(&changes, &context);
            self.write(round, Vec::new()).await;
        }
        topics
    }

    async fn round(&mut self, jobs: &mut Vec<ShardJob>) {
        let topics = self.follow_topics().await;
        let shares = Arc::clone(&self.shares);
        let mut requests = Vec::with_capacity(jobs.len());
        let mut replies = Vec::new();
        for job in jobs.drain(..) {
            match job {
                ShardJob::Ask(request, reply)
                    if reply.is_closed() && !outlives_timeout(&request) => {}
                ShardJob::Ask(request, reply) => {
                    requests.push(*request);
                    replies.push(reply);
                }
                ShardJob::Figures(resting, reply) => {
                    let context = self.options.context(&topics, &self.counts, &shares);
                    let groups = self.state.group_census(&resting, &context);
                    let transactions = self.state.transaction_figures(&context);
                    let _ = reply.send(Some(ShardFigures { groups, transactions }));
                }
            }
        }
        let may_grow = requests.iter().any(|request| self.state.may_grow_by(request));
        let growth =
            if may_grow { Some(Arc::clone(&self.options.growth).lock_owned().await) } else { None };
        let context = self.options.context(&topics, &self.counts, &shares);
        let round = self.state.round(requests, &context);
        self.publish_counts(&round);
        // The writer may wait for its disk, which must not delay other shards.
        drop(growth);
        self.pass_to_writer(round, replies).await;
    }

    async fn tick(&mut self, waiting: usize) {
        let topics = self.follow_topics().await;
        let shares = Arc::clone(&self.shares);
        let context = self.options.context(&topics, &self.counts, &shares);
        let processed_until = self.heartbeat_watermark.check(context.now, waiting);
        let round = self.state.tick(&context, processed_until);
        self.write(round, Vec::new()).await;
        let gone = self.pending.extract_if(|_, reply| reply.is_closed());
        let gone: Vec<PendingId> = gone.map(|(id, _)| id).collect();
        if !gone.is_empty() {
            let round = self.state.abandon(&gone, &context);
            self.write(round, Vec::new()).await;
        }
        if Instant::now() >= self.next_cleanup {
            self.next_cleanup = Instant::now() + self.options.cleanup_interval;
            let round = self.state.clean(&context);
            self.write(round, Vec::new()).await;
        }
        // Start the interval after the check, so that checks and requests alternate even if either
        // is slow.
        self.next_tick = Instant::now() + SESSION_CHECK;
    }

    async fn note_log_ranges(&mut self, group: &Name, ranges: &LogRanges) {
        let topics = self.follow_topics().await;
        let context = self.options.context(&topics, &self.counts, &self.shares);
        let round = self.state.note_log_ranges(group, ranges, &context);
        self.write(round, Vec::new()).await;
    }

    /// Begins the look-ups, and reports the losses.
    fn follow_notices(&mut self, notices: Notices) {
        let ShardOptions { leader_offsets, metadata, metrics, .. } = &self.options;
        let room = LOOK_UPS_MAX.saturating_sub(self.look_ups.len());
        for (group, partitions) in notices.wanted_ranges.into_iter().take(room) {
            let ranges = leader_offsets.log_ranges(metadata.clone(), partitions);
            self.look_ups.push(ranges.map(|ranges| (group, ranges)).boxed());
        }
        for LostRange { group, partition, first, end } in notices.lost_ranges {
            let last = end.plus(-1);
            metrics.missed_offsets.increment(end.since(first).unsigned_abs());
            tracing::warn!(
                %group, partition, %first, %last,
                "offsets were deleted before the group committed them; it continues at the log start"
            );
        }
        for (evicted, offsets) in notices.evicted {
            let unused_since = timestamp::print(evicted.unused_since);
            metrics.evicted.increment(1);
            tracing::info!(
                group = %evicted.group, %unused_since, offsets,
                "an unused group was deleted to make room for a new group (groups.groups_max)"
            );
        }
    }

    /// Matches responses with their channels. Keeps the channels of pending requests.
    fn match_replies(
        &mut self,
        answers: Vec<Result<ShardResponse, GroupError>>,
        completed: Vec<(PendingId, Result<ShardResponse, GroupError>)>,
        replies: Vec<ResponseSender>,
    ) -> Vec<Answered> {
        let mut matched = Vec::with_capacity(replies.len() + completed.len());
        for (reply, answer) in replies.into_iter().zip(answers) {
            if let Ok(ShardResponse::Pending(id)) = answer {
                self.pending.insert(id, reply);
            } else {
                matched.push((reply, answer.map_err(Into::into)));
            }
        }
        for (id, answer) in completed {
            let reply = self.pending.remove(&id);
            matched.extend(reply.map(|reply| (reply, answer.map_err(Into::into))));
        }
        matched
    }

    async fn write(&mut self, round: Round, replies: Vec<ResponseSender>) {
        self.publish_counts(&round);
        self.pass_to_writer(round, replies).await;
    }

    /// Shows the other shards what this shard takes after the round.
    fn publish_counts(&mut self, round: &Round) {
        if self.state.violation().is_some() {
            return;
        }
        let groups = self.state.groups();
        self.counts.set(CoordinatorCounts {
            groups: groups.count(),
            members: groups.members_and_joining(),
            classic_bytes: groups.classic_bytes(),
            transactional_ids: self.state.transactional_ids(),
            save_bytes: groups.save_bytes(),
        });
        if round.records.iter().any(ShardRecord::changes_shares) {
            self.shares.publish(&self.state);
        }
    }

    /// Waits while too many rounds are being written.
    async fn pass_to_writer(&mut self, round: Round, replies: Vec<ResponseSender>) {
        if self.state.violation().is_some() {
            // The replies are dropped, so the clients are asked to repeat their requests.
            return;
        }
        for fenced in &round.fenced {
            tracing::info!(group = %fenced.group, member = %fenced.member, reason = fenced.reason, "a member was fenced");
        }
        for group in &round.expired {
            tracing::info!(
                %group,
                "unused offsets have expired (groups.offsets_retention_ms), so the next reader \
                 begins like a new group"
            );
        }
        self.options.metrics.fenced.increment(round.fenced.len() as u64);
        self.options.metrics.transactions.displaced_ids.increment(round.displaced_ids);
        self.log_refused_participants(&round);
        for decision in &round.decisions {
            self.count(decision);
        }
        self.follow_notices(round.notices);
        let answers = self.match_replies(round.answers, round.completed, replies);
        let records = round.records;
        let markers = round.markers;
        if records.is_empty() && answers.is_empty() && markers.is_empty() {
            return;
        }
        // If the writer has stopped, the replies are dropped, and `failure` or the end of the
        // runtime shows the cause.
        if self.rounds.send(Written { records, answers, markers }).await.is_err() {
            self.failure.report("its writer has ended".to_owned());
        }
    }

    /// Connections log the other limits by their error codes, but this limit has no code of its
    /// own.
    fn log_refused_participants(&self, round: &Round) {
        for answer in &round.answers {
            if let Err(GroupError::Transaction(error)) = answer
                && matches!(error, TransactionError::TooManyParticipants { .. })
                && self.options.log_limiter.is_new("participants", self.options.clock.now())
            {
                tracing::warn!(%error, "a limit refuses requests");
            }
        }
    }

    fn count(&self, decision: &TransactionDecision) {
        let metrics = &self.options.metrics.transactions;
        let TransactionDecision { id, open_for, .. } = decision;
        let counter = match decision.cause {
            EndReason::Commit => &metrics.committed,
            EndReason::Abort => &metrics.aborted,
            EndReason::Init => &metrics.fenced,
            EndReason::Timeout => {
                tracing::info!(transactional_id = %id, ?open_for, "a transaction has timed out and is aborted");
                &metrics.timed_out
            }
        };
        counter.increment(1);
    }
}

/// Whether to process a request whose client has timed out: heartbeats, including leaves, because
/// the broker may have been suspended past the client's deadline, and confirmations, for which
/// nobody waits. Joins and other requests are dropped.
fn outlives_timeout(request: &Request) -> bool {
    match request.bare() {
        Request::Heartbeat(beat) | Request::QueueHeartbeat(beat, _) => {
            beat.epoch != MemberEpoch::JOIN
        }
        Request::ClassicHeartbeat(_) | Request::Leave(_) | Request::Confirm(_) => true,
        _ => false,
    }
}

/// An entry in a shard's queue.
#[derive(Debug)]
pub(super) enum ShardJob {
    Ask(Box<Request>, ResponseSender),
    /// Requests the figures for the metrics; the result is `None` while the shard is loading.
    Figures(Arc<RestingGroups>, oneshot::Sender<Option<ShardFigures>>),
}

#[derive(Debug)]
pub(super) struct ShardFigures {
    pub(super) groups: GroupCensus,
    pub(super) transactions: TransactionFigures,
}

#[cfg(test)]
mod tests {
    use super::*;
    use thalweg_groups::{ClientInfo, Heartbeat, Viewer};

    fn heartbeat(epoch: MemberEpoch) -> Request {
        Request::Heartbeat(Heartbeat {
            group: "g".to_owned(),
            member: "m".to_owned(),
            instance: None,
            epoch,
            session_timeout_ms: 0,
            drain_timeout_ms: 0,
            names: None,
            pattern: None,
            assignor: None,
            owned: None,
            client: ClientInfo::default(),
            viewer: Viewer::Unrestricted,
        })
    }

    /// A heartbeat must count even if its deadline passed while the broker was suspended. Otherwise
    /// its member would be fenced.
    #[test]
    fn heartbeat_outlives_its_timeout() {
        assert!(outlives_timeout(&heartbeat(MemberEpoch::new(3))));
        assert!(outlives_timeout(&heartbeat(MemberEpoch::LEAVE)));
        assert!(outlives_timeout(&heartbeat(MemberEpoch::new(3)).sent_by("billing")));
        assert!(
            !outlives_timeout(&heartbeat(MemberEpoch::JOIN)),
            "its client would not send the next heartbeat"
        );
        assert!(!outlives_timeout(&Request::Describe("g".to_owned())));
    }
}
