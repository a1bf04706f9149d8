//! Commits offsets, one request at a time, in the order of the calls. Retries after temporary
//! errors, as long as the membership that made the commit lasts.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::native::{
    CommitOffsetsRequest, CommitOffsetsResponse, CommitPartition, CommitTopic, TransactionalWriter,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, MemberEpoch, Offset, TopicName, TopicPartition};
use tokio::sync::oneshot;

use super::super::member::{HeartbeatFailure, Member};
use super::calls::failure;
use super::owned::OwnedPartition;
use super::{GroupTask, Outcome};
use crate::clock::{Instant, millis, now};
use crate::consumer::commit::{CommitError, FailedCommit, GroupPartition};
use crate::consumer::fetch_buffer::{Activity, PartitionState};
use crate::consumer::group_event::GroupEvent;
use crate::consumer::progress::ConsumerProgress;
use crate::error::CallError;
use crate::retry::Backoff;
use crate::router::{BrokerRole, CoordinatorKey};

/// One offset to commit.
#[derive(Clone, Debug)]
pub(crate) struct CommitItem {
    pub(crate) topic_partition: TopicPartition,
    pub(crate) topic: TopicName,
    pub(crate) offset: Offset,
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) metadata: String,
    /// The assignment in which the offset was read. Updated after the commit.
    pub(crate) progress: Option<Arc<ConsumerProgress>>,
}

impl CommitItem {
    /// An offset of the partition's current assignment.
    pub(crate) fn of(state: &PartitionState, offset: Offset) -> Self {
        Self {
            topic_partition: TopicPartition::new(state.id, state.partition),
            topic: state.topic.clone(),
            offset,
            leader_epoch: state.progress.epoch_at(offset),
            metadata: String::new(),
            progress: Some(state.progress.clone()),
        }
    }

    fn moves_back(&self) -> bool {
        self.progress.as_ref().is_some_and(|it| it.moves_back(self.offset))
    }
}

/// A commit that the application has asked for.
#[derive(Debug)]
pub(crate) struct ExplicitCommit {
    pub(crate) items: Vec<CommitItem>,
    /// The producer with whose transaction the offsets take effect.
    pub(crate) transaction: Option<TransactionalWriter>,
    pub(crate) reply: oneshot::Sender<Result<(), CommitError>>,
}

/// The next step after a commit.
#[derive(Debug)]
pub(super) enum AfterCommit {
    Auto,
    Explicit(oneshot::Sender<Result<(), CommitError>>),
    /// The offsets are pending until the transaction ends.
    Transaction(TransactionalWriter, oneshot::Sender<Result<(), CommitError>>),
    /// These partitions are released afterwards.
    Revoking(Vec<TopicPartition>),
    /// The member leaves afterwards.
    Closing,
}

/// A commit with its deadline and last error.
#[derive(Debug)]
pub(super) struct PendingCommit {
    items: Vec<CommitItem>,
    purpose: AfterCommit,
    started_at: Instant,
    deadline: Instant,
    last: CallError,
    /// The membership at the time of the call. A later membership owns other partitions, and other
    /// members may have committed higher offsets for these.
    membership: Option<u64>,
}

impl PendingCommit {
    const fn transaction(&self) -> Option<&TransactionalWriter> {
        match &self.purpose {
            AfterCommit::Transaction(writer, _) => Some(writer),
            _ => None,
        }
    }
}

/// The queue of commits. It needs no limit: each explicit commit has a waiting caller, and there
/// are few others.
pub(super) struct Commits {
    /// `None` for manual commits.
    interval: Option<Duration>,
    next_auto: Instant,
    queue: VecDeque<PendingCommit>,
    in_flight: bool,
    retry_at: Option<Instant>,
    /// Whether the member epoch was refused as stale: the next heartbeat brings a new one.
    needs_epoch: bool,
    backoff: Backoff,
    /// The start and the outcome of the commit on closing.
    closed: Option<(Instant, Result<(), CommitError>)>,
}

impl Commits {
    pub(super) fn new(interval: Option<Duration>, now: Instant) -> Self {
        Self {
            interval,
            next_auto: now + interval.unwrap_or_default(),
            queue: VecDeque::new(),
            in_flight: false,
            retry_at: None,
            needs_epoch: false,
            backoff: Backoff::new(Duration::from_millis(20), Duration::from_millis(500)),
            closed: None,
        }
    }

    pub(super) const fn are_manual(&self) -> bool {
        self.interval.is_none()
    }

    /// Whether a commit is queued or in flight.
    pub(super) fn is_waiting(&self) -> bool {
        self.in_flight || !self.queue.is_empty()
    }

    pub(super) const fn is_in_flight(&self) -> bool {
        self.in_flight
    }

    /// The last error of the first queued commit.
    pub(super) fn last_error(&self) -> Option<CallError> {
        self.queue.front().map(|first| first.last.clone())
    }

    /// Makes the next automatic commit due now.
    pub(super) const fn commit_soon(&mut self, now: Instant) {
        self.next_auto = now;
    }

    pub(super) const fn epoch_may_have_changed(&mut self) {
        self.needs_epoch = false;
    }

    pub(super) fn note_failure(&mut self, error: &CallError) {
        if let Some(first) = self.queue.front_mut() {
            first.last = error.clone();
        }
    }

    /// Takes the outcome of the commit on closing, if known. A commit from before `since` belongs
    /// to an earlier, temporary leave.
    pub(super) fn take_closed(&mut self, since: Instant) -> Option<Result<(), CommitError>> {
        let (started_at, outcome) = self.closed.take()?;
        (started_at >= since).then_some(outcome)
    }
}

impl GroupTask {
    /// Appends a commit to the queue.
    pub(super) fn queue_commit(
        &mut self,
        items: Vec<CommitItem>,
        purpose: AfterCommit,
        deadline: Instant,
    ) {
        let started_at = now();
        let last = CallError::NoCoordinator;
        let membership = self.membership();
        self.commits.queue.push_back(PendingCommit {
            items,
            purpose,
            started_at,
            deadline,
            last,
            membership,
        });
    }

    pub(super) fn commit_explicitly(&mut self, commit: ExplicitCommit) {
        let purpose = match commit.transaction {
            Some(writer) => AfterCommit::Transaction(writer, commit.reply),
            None => AfterCommit::Explicit(commit.reply),
        };
        self.queue_commit(commit.items, purpose, now() + self.router.options().api_timeout);
    }

    /// Finished records that are not committed yet, of the given slots of the fetch buffer or of
    /// all.
    pub(super) fn uncommitted(&self, slots: Option<&[usize]>) -> Vec<CommitItem> {
        let revoking_slots: Vec<usize> =
            self.owned.values().filter_map(OwnedPartition::revoking_slot).collect();
        let buffer = self.shared.buffer();
        let mut items = Vec::new();
        for (slot, state) in buffer.partitions.iter().enumerate() {
            let is_selected = match slots {
                Some(slots) => slots.contains(&slot),
                None => state.activity != Activity::Gone || revoking_slots.contains(&slot),
            };
            // Commit the start offset, too. Otherwise the next owner could start at a later log end
            // if this member dies before its first commit.
            let finished = state.progress.finished();
            let is_news =
                finished != state.progress.committed() && !state.progress.moves_back(finished);
            if is_selected && is_news && state.has_position() {
                items.push(CommitItem::of(state, finished));
            }
        }
        items.sort_by_key(|item| item.topic_partition);
        items
    }

    pub(super) fn commit_due(&mut self, now: Instant) {
        if let Some(interval) = self.commits.interval
            && self.closing.is_none()
            && !self.commits.is_waiting()
        {
            if now >= self.commits.next_auto {
                self.commits.next_auto = now + interval;
                self.warn_of_unmarked(false);
                let abandoned = self.shared.buffer().abandoned();
                self.report_failure(abandoned.map_or(Ok(()), Err));
                let items = self.uncommitted(None);
                if !items.is_empty() {
                    let deadline = now + interval.max(self.router.options().request_timeout);
                    self.queue_commit(items, AfterCommit::Auto, deadline);
                }
            }
            self.wake_at = self.wake_at.min(self.commits.next_auto);
        }
        self.send_commit(now);
    }

    fn finish(&mut self, sent: PendingCommit, outcome: Result<(), CommitError>) {
        self.shared.counters.failed_commits.add(u64::from(outcome.is_err()));
        match sent.purpose {
            AfterCommit::Explicit(reply) | AfterCommit::Transaction(_, reply) => {
                drop(reply.send(outcome));
            }
            AfterCommit::Closing => self.commits.closed = Some((sent.started_at, outcome)),
            AfterCommit::Auto => self.report_failure(outcome),
            AfterCommit::Revoking(partitions) => {
                self.report_failure(outcome);
                self.release(&partitions);
            }
        }
    }

    pub(super) fn report_failure(&self, outcome: Result<(), CommitError>) {
        let Err(error) = outcome else {
            return;
        };
        // A deleted topic needs no committed offsets.
        if let CommitError::Partitions { failed, .. } = &error
            && failed.iter().all(|one| is_gone(one.code))
        {
            return;
        }
        tracing::warn!(group = %self.group, %error, "automatic commit failed");
        let event = GroupEvent::CommitFailed { error };
        self.shared.buffer().push_event(event.clone(), Vec::new());
        self.notify(&event);
    }

    fn send_commit(&mut self, now: Instant) {
        if self.commits.in_flight {
            return;
        }
        while let Some((first, outcome)) = self.take_settled(now) {
            self.finish(first, outcome);
        }
        let Some(first) = self.commits.queue.front() else {
            return;
        };
        self.wake_at = self.wake_at.min(first.deadline);
        if let Some(retry_at) = self.commits.retry_at.filter(|at| *at > now) {
            self.wake_at = self.wake_at.min(retry_at);
            return;
        }
        let (Some(address), Some((member, epoch))) =
            (self.coordinator.clone(), self.commit_identity())
        else {
            return;
        };
        if self.commits.needs_epoch {
            return;
        }
        let Some(sent) = self.commits.queue.pop_front() else {
            return;
        };
        self.commits.in_flight = true;
        let request = CommitOffsetsRequest {
            group: self.group.clone(),
            member,
            epoch,
            topics: topics(&sent.items),
            transaction: sent.transaction().cloned(),
        };
        let router = self.router.clone();
        let deadline = sent.deadline;
        let timeout = self.router.options().request_timeout.min(deadline - now);
        self.outcomes.push(Box::pin(async move {
            let role = BrokerRole::Coordinator(CoordinatorKey::Group(&request.group));
            let answer = router.call_as(role, &address, &request, timeout).await;
            Outcome::Committed { sent, answer }
        }));
    }

    /// Member id and epoch for requests to the coordinator; `None` if the member has not joined.
    fn commit_identity(&self) -> Option<(String, MemberEpoch)> {
        match &self.member {
            None => Some((String::new(), MemberEpoch::NONE)),
            Some(member) => member.is_joined().then(|| (member.id().to_owned(), member.epoch())),
        }
    }

    /// Takes the first queued commit if it has nothing to send, its membership or one of its
    /// assignments has ended, or its deadline has passed.
    fn take_settled(&mut self, now: Instant) -> Option<(PendingCommit, Result<(), CommitError>)> {
        let membership = self.membership();
        let mut first = self.commits.queue.pop_front()?;
        // Checked only now, because the commits of several tasks arrive in any order.
        if first.transaction().is_none() {
            first.items.retain(|item| !item.moves_back());
        }
        let group = self.group.clone();
        let outcome = if first.items.is_empty() {
            Ok(())
        } else if first.membership != membership {
            let message = "the membership ended while the commit was queued".to_owned();
            Err(CommitError::NotMember { group, message })
        } else if self.member.as_ref().is_some_and(Member::is_out) {
            let message = "the member has left until the application asks for records".to_owned();
            Err(CommitError::NotMember { group, message })
        } else if let Some(item) = first.items.iter().find(|item| self.is_outdated(&first, item)) {
            let message = format!(
                "the offset in partition {} of topic {} was read before the member lost that partition",
                item.topic_partition.partition, item.topic
            );
            Err(CommitError::NotMember { group, message })
        } else if now >= first.deadline {
            let waited_ms = u64::from(millis(now - first.started_at));
            Err(CommitError::Unreachable { group, waited_ms, last: first.last.clone() })
        } else {
            self.commits.queue.push_front(first);
            return None;
        };
        Some((first, outcome))
    }

    /// Whether the partition was assigned again after the offset was read. The coordinator would
    /// accept that offset, although other members may have committed higher ones in between. A
    /// transaction also needs the partition to be owned still, because others repeat its work.
    fn is_outdated(&self, commit: &PendingCommit, item: &CommitItem) -> bool {
        let Some(progress) = item.progress.as_ref().filter(|progress| progress.is_over()) else {
            return false;
        };
        let buffer = self.shared.buffer();
        let slot = buffer.find(item.topic.as_str(), item.topic_partition.partition);
        let state = slot.and_then(|slot| buffer.partitions.get(slot));
        state.is_some_and(|state| !Arc::ptr_eq(&state.progress, progress))
            || self
                .owned
                .get(&item.topic_partition)
                .map_or(commit.transaction().is_some(), OwnedPartition::is_starting)
    }

    pub(super) fn committed(
        &mut self,
        mut sent: PendingCommit,
        answer: Result<CommitOffsetsResponse, CallError>,
    ) {
        self.commits.in_flight = false;
        let now = now();
        match answer {
            Ok(answer) => {
                self.coordinator_answered();
                self.commits.backoff.reset();
                let outcome = self.outcome(&sent, answer);
                self.finish(sent, outcome);
            }
            Err(error) => {
                self.lose_coordinator(&error);
                if error.code() == Some(ErrorCode::StaleMemberEpoch)
                    && let Some(member) = &mut self.member
                {
                    self.commits.needs_epoch = true;
                    member.heartbeat_now(now);
                }
                sent.last = error.clone();
                match failure(error) {
                    HeartbeatFailure::Fenced(message) => self.fenced_by_commit(sent, message, now),
                    HeartbeatFailure::Final(error) => {
                        let group = self.group.clone();
                        let code = error.code;
                        let message = error.message;
                        let detail = sent.last.detail();
                        let refused = CommitError::Refused { group, code, message, detail };
                        self.finish(sent, Err(refused));
                    }
                    _ => {
                        let pause = self.commits.backoff.soon(fastrand::f64());
                        self.commits.retry_at = Some(now + pause);
                        self.commits.queue.push_front(sent);
                    }
                }
            }
        }
    }

    fn fenced_by_commit(&mut self, sent: PendingCommit, message: String, now: Instant) {
        let mut effects = Vec::new();
        if let (Some(member), Some(membership)) = (&mut self.member, sent.membership) {
            member.fenced(membership, &message, now, &mut effects);
        }
        let group = self.group.clone();
        self.finish(sent, Err(CommitError::NotMember { group, message }));
        self.execute(effects);
    }

    /// Applies the response to each offset.
    fn outcome(
        &self,
        sent: &PendingCommit,
        answer: CommitOffsetsResponse,
    ) -> Result<(), CommitError> {
        let items = &sent.items;
        let mut failed = Vec::new();
        let mut answers = answer.topics.into_iter().flat_map(|topic| {
            let id = topic.topic;
            topic.partitions.into_iter().map(move |one| (id, one))
        });
        for item in items {
            let answered = answers.next().filter(|(topic, one)| {
                TopicPartition::new(*topic, one.partition) == item.topic_partition
            });
            let error = match answered {
                Some((_, one)) => one.error.map(|error| (error.code, error.message)),
                None => Some((ErrorCode::Internal, "missing in the response".to_owned())),
            };
            match error {
                None if sent.transaction().is_some() => {}
                None => {
                    if let Some(progress) = &item.progress {
                        progress.commit(item.offset);
                    }
                }
                Some((code, message)) => failed.push(FailedCommit {
                    partition: GroupPartition {
                        topic: item.topic.clone(),
                        partition: item.topic_partition.partition,
                    },
                    code,
                    message,
                }),
            }
        }
        if failed.is_empty() {
            return Ok(());
        }
        let group = self.group.clone();
        let was_read = items.iter().all(|item| item.progress.is_some());
        if was_read && failed.iter().all(|one| one.code == ErrorCode::NotOwned) {
            let lost: Vec<_> = failed.iter().map(|one| one.partition.to_string()).collect();
            let message = format!("it has lost {}", lost.join(", "));
            return Err(CommitError::NotMember { group, message });
        }
        Err(CommitError::Partitions { group, failed, of: items.len() })
    }
}

fn topics(items: &[CommitItem]) -> Vec<CommitTopic> {
    let mut topics: Vec<CommitTopic> = Vec::new();
    for item in items {
        let partition = CommitPartition {
            partition: item.topic_partition.partition,
            offset: item.offset,
            leader_epoch: item.leader_epoch,
            metadata: item.metadata.clone(),
        };
        match topics.last_mut() {
            Some(last) if last.topic == item.topic_partition.topic => {
                last.partitions.push(partition);
            }
            _ => topics.push(CommitTopic {
                topic: item.topic_partition.topic,
                partitions: vec![partition],
            }),
        }
    }
    topics
}

/// Whether the partition no longer exists.
fn is_gone(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::UnknownTopic | ErrorCode::UnknownPartition)
}
