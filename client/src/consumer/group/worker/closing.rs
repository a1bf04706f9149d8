//! Ends a membership: when the consumer is closed or dropped, or temporarily when the application
//! stops asking for records. Always in this order: commit the finished records, wait for the
//! response, leave the group.

use std::time::Duration;

use tokio::sync::oneshot;

use super::super::member::{Member, MemberEffect};
use super::commits::AfterCommit;
use super::{GroupTask, GroupTaskCommand};
use crate::clock::{Instant, millis};
use crate::consumer::commit::CommitError;
use crate::consumer::group_event::GroupEvent;
use crate::error::CallError;

/// How often a closing consumer checks whether its open work has ended.
const WORK_CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// A close that waits for open work. Meanwhile the member keeps its partitions, and commits.
pub(super) struct CloseRequest {
    then: Then,
    until: Instant,
}

/// The progress of leaving.
pub(super) struct Closing {
    then: Then,
    started_at: Instant,
    /// The deadline of the current stage.
    until: Instant,
    outcome: Result<(), CommitError>,
    stage: Stage,
}

/// The next state after leaving.
enum Then {
    /// The worker ends.
    End { for_good: bool, reply: Option<oneshot::Sender<Result<(), CommitError>>> },
    /// The member rejoins when the application asks for records again.
    Idle,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The last commit, or an earlier one, is in flight.
    Committing,
    /// The coordinator has yet to confirm that the member left.
    Leaving,
    /// The member has left.
    Done,
}

/// The part of the close timeout that is reserved for leaving the group. Then the coordinator can
/// reassign the partitions immediately, and does not wait until the session expires.
const LEAVING_SHARE: u32 = 4;

impl Closing {
    /// Whether the worker ends afterwards.
    pub(super) const fn is_last(&self) -> bool {
        matches!(self.then, Then::End { .. })
    }

    /// Whether the member has left or the deadline has passed.
    fn is_over(&self, now: Instant) -> bool {
        self.stage == Stage::Done || (self.stage == Stage::Leaving && now >= self.until)
    }
}

impl GroupTask {
    pub(super) fn request_close(
        &mut self,
        for_good: bool,
        reply: Option<oneshot::Sender<Result<(), CommitError>>>,
    ) {
        let until = crate::clock::now() + self.options.group.close_timeout;
        self.close_request = Some(CloseRequest { then: Then::End { for_good, reply }, until });
    }

    /// Begins a requested close once no work is open, so that the next owner of a partition does
    /// not run the same records at the same time, or once the close timeout has passed.
    pub(super) fn close_if_due(&mut self, now: Instant) {
        let Some(request) = self.close_request.take() else { return };
        let has_open_work =
            self.shared.buffer().partitions.iter().any(|it| it.progress.delays_release(false));
        if has_open_work {
            if now < request.until {
                self.wake_at = self.wake_at.min(now + WORK_CHECK_INTERVAL);
                self.close_request = Some(request);
                return;
            }
            tracing::warn!(group = %self.group, "the close timeout has expired with open work");
        }
        self.close(request.then);
    }

    /// Commits the finished records, leaves the group and ends the worker, within the close timeout
    /// even if no broker responds.
    fn close(&mut self, then: Then) {
        self.warn_of_unmarked(true);
        // Earlier commands go first.
        while let Ok(GroupTaskCommand::Commit(commit)) = self.commands.try_recv() {
            self.commit_explicitly(commit);
        }
        let items = self.last_items();
        {
            let mut buffer = self.shared.buffer();
            let all: Vec<_> = (0..buffer.partitions.len()).collect();
            buffer.drop_partitions(&all);
            buffer.release_partitions(&all);
            buffer.set_open(false);
        }
        match &mut self.closing {
            // A temporary leave already commits the last records, and the caller needs that
            // outcome.
            Some(closing) => closing.then = then,
            None => self.begin_closing(then, items),
        }
    }

    /// The finished records that are not committed yet; empty with manual commits.
    fn last_items(&self) -> Vec<super::CommitItem> {
        if self.commits.are_manual() { Vec::new() } else { self.uncommitted(None) }
    }

    fn begin_closing(&mut self, then: Then, items: Vec<super::CommitItem>) {
        let started_at = crate::clock::now();
        let timeout = self.options.group.close_timeout;
        let until = started_at + timeout.saturating_sub(timeout / LEAVING_SHARE);
        if let Some(member) = &mut self.member {
            member.retire();
        }
        let stage = if items.is_empty() && !self.commits.is_waiting() {
            Stage::Leaving
        } else {
            self.queue_commit(items, AfterCommit::Closing, until);
            Stage::Committing
        };
        self.closing = Some(Closing { then, started_at, until, outcome: Ok(()), stage });
    }

    pub(super) fn continue_closing(&mut self, now: Instant) {
        let Some(closing) = &self.closing else {
            return;
        };
        if closing.stage == Stage::Committing
            && let Some(outcome) = self.last_commit(closing.started_at, closing.until, now)
            && let Some(closing) = &mut self.closing
        {
            closing.outcome = outcome;
            closing.stage = Stage::Leaving;
            closing.until = now + self.options.group.close_timeout / LEAVING_SHARE;
        }
        if let Some(closing) = &self.closing
            && closing.stage == Stage::Leaving
        {
            let for_good = matches!(closing.then, Then::End { for_good: true, .. });
            let mut effects = Vec::new();
            match &mut self.member {
                Some(member) => member.leave(for_good, now, &mut effects),
                None => effects.push(MemberEffect::Left),
            }
            self.execute(effects);
            self.send_heartbeat(now);
        }
        if let Some(closing) = &self.closing {
            self.wake_at = self.wake_at.min(closing.until);
            if closing.is_over(now) && !closing.is_last() {
                self.become_idle();
            }
        }
    }

    /// The outcome of the last commit; `None` while a response may still come.
    fn last_commit(
        &mut self,
        started_at: Instant,
        until: Instant,
        now: Instant,
    ) -> Option<Result<(), CommitError>> {
        if let Some(outcome) = self.commits.take_closed(started_at) {
            return Some(outcome);
        }
        let group = self.group.clone();
        let is_in_flight = self.commits.is_in_flight();
        if !is_in_flight && self.member.as_ref().is_some_and(|member| !member.is_joined()) {
            let message = "it has left already".to_owned();
            return Some(Err(CommitError::NotMember { group, message }));
        }
        if now < until {
            return None;
        }
        let waited_ms = u64::from(millis(now - started_at));
        let last = match &self.coordinator {
            Some(address) if is_in_flight => {
                let address = address.to_string();
                let api = "CommitOffsets";
                CallError::TimedOut { address, api, waited_ms }
            }
            _ => self.commits.last_error().unwrap_or(CallError::NoCoordinator),
        };
        Some(Err(CommitError::Unreachable { group, waited_ms, last }))
    }

    pub(super) fn has_left(&mut self) {
        if let Some(closing) = &mut self.closing
            && closing.stage == Stage::Leaving
        {
            closing.stage = Stage::Done;
        }
    }

    /// Whether the worker has nothing left to do.
    pub(super) fn has_ended(&self) -> bool {
        let is_over = |closing: &Closing| closing.is_last() && closing.is_over(crate::clock::now());
        self.closing.as_ref().is_some_and(is_over)
    }

    /// Handles the end of a temporary leave.
    fn become_idle(&mut self) {
        if let Some(closing) = self.closing.take() {
            self.report_failure(closing.outcome);
        }
        if let Some(member) = &mut self.member {
            member.stop_waiting();
        }
        self.is_idle = true;
        self.wake_at = self.wake_at.min(crate::clock::now() + POLL_CHECK_INTERVAL);
    }

    /// Reports the outcome of closing to the handle.
    pub(super) async fn end(mut self) {
        if let Some(closing) = self.closing
            && let Then::End { reply: Some(reply), .. } = closing.then
        {
            let _ = reply.send(closing.outcome);
        }
        // A command that is being added just now would otherwise outlive the task, and its caller
        // would wait forever.
        self.commands.close();
        while self.commands.recv().await.is_some() {}
    }

    /// Detects an application that has stopped asking for records, or has resumed.
    pub(super) fn check_polls(&mut self, now: Instant) {
        let polls = self.shared.polls();
        let waits = self.shared.buffer().has_waiting_reader();
        let asks = polls != self.polls_seen || waits;
        self.polls_seen = polls;
        if asks || self.owned.is_empty() {
            self.last_poll = now;
        }
        let Some(member) = self.member.as_mut().filter(|_| self.closing.is_none()) else {
            return;
        };
        if self.is_idle {
            if asks {
                self.is_idle = false;
                member.rejoin(now);
            } else {
                self.wake_at = self.wake_at.min(now + POLL_CHECK_INTERVAL);
            }
            return;
        }
        if self.owned.is_empty() {
            return;
        }
        let waited = now - self.last_poll;
        let limit = self.options.group.max_poll_interval;
        if waited >= limit {
            self.leave_idle(waited);
        } else {
            self.wake_at =
                self.wake_at.min((self.last_poll + limit).max(now + POLL_CHECK_INTERVAL));
        }
    }

    fn leave_idle(&mut self, waited: Duration) {
        let event = GroupEvent::PollOverdue { waited };
        self.shared.buffer().push_event(event.clone(), Vec::new());
        self.notify(&event);
        let items = self.last_items();
        let mut effects = Vec::new();
        if let Some(member) = &mut self.member {
            member.give_up("the application stopped asking for records", &mut effects);
        }
        self.execute(effects);
        self.begin_closing(Then::Idle, items);
    }

    /// The number of the current membership; `None` without one.
    pub(super) fn membership(&self) -> Option<u64> {
        self.member.as_ref().map(Member::membership)
    }
}

/// How often to check whether an idle application asks for records again.
const POLL_CHECK_INTERVAL: Duration = Duration::from_millis(100);
