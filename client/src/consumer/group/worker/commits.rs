//! Commits offsets, one request at a time, in the order of the calls.

mod sending;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::native::TransactionalWriter;
use thalweg_protocol::{LeaderEpoch, Offset, TopicName, TopicPartition};
use tokio::sync::oneshot;

use super::super::event::GroupEvent;
use super::Worker;
use super::partitions::{OwnedPartition, is_gone};
use crate::clock::{Instant, now};
use crate::consumer::commit::CommitError;
use crate::consumer::fetch_buffer::Activity;
use crate::consumer::progress::Progress;
use crate::error::CallError;
use crate::retry::Backoff;

/// One offset to commit.
#[derive(Clone, Debug)]
pub(crate) struct CommitItem {
    pub(crate) at: TopicPartition,
    pub(crate) topic: TopicName,
    pub(crate) offset: Offset,
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) metadata: String,
    /// The assignment in which the offset was read. Updated after the commit.
    pub(crate) progress: Option<Arc<Progress>>,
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
pub(super) enum Purpose {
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
    purpose: Purpose,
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
            Purpose::Transaction(writer, _) => Some(writer),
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
    pub(super) fn last_trouble(&self) -> Option<CallError> {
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

impl Worker {
    /// Appends a commit to the queue.
    pub(super) fn queue_commit(
        &mut self,
        items: Vec<CommitItem>,
        purpose: Purpose,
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
            Some(writer) => Purpose::Transaction(writer, commit.reply),
            None => Purpose::Explicit(commit.reply),
        };
        self.queue_commit(commit.items, purpose, now() + self.router.options().api_timeout);
    }

    /// Finished records that are not committed yet, of the given slots of the fetch buffer or of
    /// all.
    pub(super) fn uncommitted(&self, slots: Option<&[usize]>) -> Vec<CommitItem> {
        let revoking_slot: Vec<usize> =
            self.owned.values().filter_map(OwnedPartition::revoking_slot).collect();
        let buffer = self.shared.buffer();
        let mut items = Vec::new();
        for (slot, state) in buffer.partitions.iter().enumerate() {
            let is_meant = match slots {
                Some(slots) => slots.contains(&slot),
                None => state.activity != Activity::Gone || revoking_slot.contains(&slot),
            };
            // Commit the start offset, too. Otherwise the next owner could start at a later log end
            // if this member dies before its first commit.
            let done = state.progress.done();
            if is_meant && done != state.progress.committed() && state.has_position() {
                items.push(CommitItem {
                    at: TopicPartition::new(state.id, state.partition),
                    topic: state.topic.clone(),
                    offset: done,
                    leader_epoch: state.progress.epoch(),
                    metadata: String::new(),
                    progress: Some(state.progress.clone()),
                });
            }
        }
        items.sort_by_key(|item| item.at);
        items
    }

    pub(super) fn commit_due(&mut self, now: Instant) {
        if let Some(interval) = self.commits.interval
            && self.closing.is_none()
            && !self.commits.is_waiting()
        {
            if now >= self.commits.next_auto {
                self.commits.next_auto = now + interval;
                let items = self.uncommitted(None);
                if !items.is_empty() {
                    let deadline = now + interval.max(self.router.options().request_timeout);
                    self.queue_commit(items, Purpose::Auto, deadline);
                }
            }
            self.wake_at = self.wake_at.min(self.commits.next_auto);
        }
        self.send_commit(now);
    }

    fn finish(&mut self, sent: PendingCommit, outcome: Result<(), CommitError>) {
        match sent.purpose {
            Purpose::Explicit(reply) | Purpose::Transaction(_, reply) => drop(reply.send(outcome)),
            Purpose::Closing => self.commits.closed = Some((sent.started_at, outcome)),
            Purpose::Auto => self.report_failure(outcome),
            Purpose::Revoking(partitions) => {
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
}
