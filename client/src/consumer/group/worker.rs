//! The worker task of a group: executes the member's decisions, such as heartbeats, assignment,
//! revocation and commits.
//!
//! Owns the coordinator's address and the requests in flight to it. Runs separately from the
//! application. Its command queue holds 64 entries; further senders wait.

mod calls;
mod closing;
mod commits;
mod owned;
mod partitions;
mod spare;
mod unmarked;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use thalweg_protocol::TopicPartition;
use thalweg_protocol::native::{
    CommitOffsetsResponse, FetchOffsetsResponse, GroupHeartbeatResponse,
};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep_until;
use tokio_util::sync::CancellationToken;

use super::initial_partitions::InitialPartitions;
use super::member::{Member, MemberEffect, MemberOptions};
use crate::clock::{Instant, now};
use crate::consumer::commit::CommitError;
use crate::consumer::fetch_buffer::PartitionStart;
use crate::consumer::group_event::GroupEvent;
use crate::consumer::options::ConsumerOptions;
use crate::consumer::shared::ConsumerShared;
use crate::error::{CallError, ConsumeError};
use crate::retry::Backoff;
use crate::router::{Router, Wait};

use closing::{CloseRequest, Closing};
pub(crate) use commits::{CommitItem, ExplicitCommit};
use commits::{Commits, PendingCommit};
use owned::OwnedPartition;
use spare::Spare;

/// A command from the handle to the worker.
#[derive(Debug)]
pub(crate) enum GroupTaskCommand {
    /// Commits offsets.
    Commit(ExplicitCommit),
    /// Commits the finished records, leaves the group and ends the task.
    Close { for_good: bool, reply: oneshot::Sender<Result<(), CommitError>> },
}

/// The outcome of an asynchronous operation.
enum Outcome {
    Found(Result<Arc<str>, CallError>),
    Heartbeat {
        membership: u64,
        answer: Result<GroupHeartbeatResponse, CallError>,
    },
    Offsets {
        asked: Vec<(TopicPartition, u64)>,
        answer: Result<FetchOffsetsResponse, CallError>,
    },
    StartFound {
        topic_partition: TopicPartition,
        assignment: u64,
        outcome: Result<PartitionStart, ConsumeError>,
    },
    Committed {
        sent: PendingCommit,
        answer: Result<CommitOffsetsResponse, CallError>,
    },
    Spare(Spare),
}

/// The consumer's handle of the worker task.
#[derive(Debug)]
pub(crate) struct GroupHandle {
    commands: mpsc::Sender<GroupTaskCommand>,
    status: Arc<Mutex<MemberStatus>>,
}

/// Sends commands for [`Committer`](crate::Committer), without keeping the member in its group.
#[derive(Clone, Debug)]
pub(crate) struct GroupCommands(mpsc::WeakSender<GroupTaskCommand>);

impl GroupCommands {
    /// Sends a command to the worker; false if it has ended.
    pub(crate) async fn send(&self, command: GroupTaskCommand) -> bool {
        match self.0.upgrade() {
            Some(commands) => commands.send(command).await.is_ok(),
            None => false,
        }
    }
}

/// The member's state that the handle can read.
#[derive(Debug, Default)]
struct MemberStatus {
    /// The current member id; empty without a membership.
    member: String,
    /// The error of the last failed heartbeat.
    last_error: Option<CallError>,
}

/// The capacity of the command queue.
const COMMANDS_MAX: usize = 64;

/// The longest wait when nothing is due.
const IDLE: Duration = Duration::from_mins(1);

impl GroupHandle {
    /// Sends a command to the worker; false if it has ended.
    pub(crate) async fn send(&self, command: GroupTaskCommand) -> bool {
        self.commands.send(command).await.is_ok()
    }

    pub(crate) fn commands(&self) -> GroupCommands {
        GroupCommands(self.commands.downgrade())
    }

    pub(crate) fn member_id(&self) -> String {
        self.status.lock().unwrap_or_else(PoisonError::into_inner).member.clone()
    }

    /// The reason why the member has not joined yet.
    pub(crate) fn last_error(&self) -> Option<CallError> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner).last_error.clone()
    }
}

/// Everything that a worker needs to start.
pub(crate) struct GroupStart {
    pub(crate) router: Arc<Router>,
    pub(crate) options: Arc<ConsumerOptions>,
    pub(crate) shared: Arc<ConsumerShared>,
    pub(crate) stop: CancellationToken,
    /// The partitions that existed when the consumer was built; `None` if the start policy does not
    /// depend on them.
    pub(crate) initial_partitions: Option<InitialPartitions>,
}

pub(crate) struct GroupTask {
    router: Arc<Router>,
    options: Arc<ConsumerOptions>,
    group: String,
    shared: Arc<ConsumerShared>,
    stop: CancellationToken,
    initial_partitions: Option<InitialPartitions>,
    commands: mpsc::Receiver<GroupTaskCommand>,
    /// `None` when the consumer commits without being a member.
    member: Option<Member>,
    status: Arc<Mutex<MemberStatus>>,
    /// Notified once: the member has joined or never will.
    joined: Option<oneshot::Sender<Result<(), ConsumeError>>>,
    coordinator: Option<Arc<str>>,
    /// Set while no broker responds. A member without partitions has no fetch that would show this.
    outage: Option<Wait>,
    is_finding: bool,
    find_at: Instant,
    find_backoff: Backoff,
    owned: BTreeMap<TopicPartition, OwnedPartition>,
    /// Numbers the assignments, so that late responses about an earlier one are ignored.
    assignments: u64,
    /// Whether committed offsets are being fetched. Partitions that are assigned meanwhile wait for
    /// the next request.
    is_fetching_offsets: bool,
    fetch_offsets_at: Instant,
    fetch_backoff: Backoff,
    spare: Spare,
    commits: Commits,
    close_request: Option<CloseRequest>,
    closing: Option<Closing>,
    polls_seen: u64,
    last_poll: Instant,
    /// Whether the member has left until the application asks for records again.
    is_idle: bool,
    outcomes: FuturesUnordered<BoxFuture<'static, Outcome>>,
    wake_at: Instant,
}

impl GroupStart {
    /// Starts the task. The receiver is notified when the member has joined, and never without a
    /// membership.
    pub(crate) fn spawn(self) -> (GroupHandle, oneshot::Receiver<Result<(), ConsumeError>>) {
        let started_at = now();
        let group = &self.options.group;
        let (sender, commands) = mpsc::channel(COMMANDS_MAX);
        let (joined, has_joined) = oneshot::channel();
        let options = MemberOptions {
            session_timeout: group.session_timeout,
            drain_timeout: group.drain_timeout,
            is_static: group.instance.is_some(),
            backoff: self.router.backoff(),
        };
        let is_member = group.subscription.is_some();
        let member = is_member.then(|| Member::new(options, fastrand::Rng::new(), started_at));
        let id = member.as_ref().map_or_default(|member| member.id().to_owned());
        let status = Arc::new(Mutex::new(MemberStatus { member: id, last_error: None }));
        self.shared.buffer().set_open(is_member);
        let worker = GroupTask {
            group: group.group.clone().unwrap_or_default(),
            commits: Commits::new(group.auto_commit, started_at),
            find_backoff: self.router.backoff(),
            fetch_backoff: self.router.backoff(),
            router: self.router,
            options: self.options,
            shared: self.shared,
            stop: self.stop,
            initial_partitions: self.initial_partitions,
            commands,
            member,
            status: status.clone(),
            joined: Some(joined),
            coordinator: None,
            outage: None,
            is_finding: false,
            find_at: started_at,
            owned: BTreeMap::new(),
            assignments: 0,
            is_fetching_offsets: false,
            fetch_offsets_at: started_at,
            spare: Spare::AskAt(started_at),
            close_request: None,
            closing: None,
            polls_seen: 0,
            last_poll: started_at,
            is_idle: false,
            outcomes: FuturesUnordered::new(),
            wake_at: started_at,
        };
        tokio::spawn(worker.run());
        (GroupHandle { commands: sender, status }, has_joined)
    }
}

impl GroupTask {
    /// Runs until the handle was closed or dropped and the member has left.
    async fn run(mut self) {
        let shared = self.shared.clone();
        let stop = self.stop.clone();
        loop {
            self.work();
            if self.has_ended() {
                return self.end().await;
            }
            let is_ending = self.is_ending();
            let is_open = !is_ending && self.close_request.is_none();
            tokio::select! {
                () = stop.cancelled(), if is_open => self.request_close(false, None),
                Some(command) = self.commands.recv(), if !is_ending => self.handle_command(command),
                Some(outcome) = self.outcomes.next(), if !self.outcomes.is_empty() => {
                    self.handle_outcome(outcome);
                }
                () = shared.released.notified() => {}
                () = sleep_until(self.wake_at) => {}
            }
        }
    }

    /// Whether the consumer was closed or dropped. A temporary leave does not count.
    fn is_ending(&self) -> bool {
        self.closing.as_ref().is_some_and(Closing::is_last)
    }

    fn work(&mut self) {
        let now = now();
        self.wake_at = now + IDLE;
        self.close_if_due(now);
        let mut effects = Vec::new();
        if let Some(member) = &mut self.member {
            member.tick(now, &mut effects);
        }
        self.execute(effects);
        self.check_polls(now);
        self.release_finished(now);
        self.send_heartbeat(now);
        self.fetch_offsets(now);
        self.ask_whether_spare(now);
        self.commit_due(now);
        // Without a membership, only a queued commit needs the coordinator.
        self.find_coordinator(now);
        self.continue_closing(now);
        if let Some(at) = self.member.as_ref().and_then(Member::wake_at) {
            // Without a coordinator, a due heartbeat waits for the next lookup.
            let at = if self.coordinator.is_some() { at } else { at.max(self.find_at) };
            self.wake_at = self.wake_at.min(at.max(now + TICK));
        }
    }

    fn handle_command(&mut self, command: GroupTaskCommand) {
        match command {
            GroupTaskCommand::Commit(commit) => self.commit_explicitly(commit),
            GroupTaskCommand::Close { for_good, reply } => {
                self.request_close(for_good, Some(reply));
            }
        }
    }

    fn handle_outcome(&mut self, outcome: Outcome) {
        match outcome {
            Outcome::Found(found) => self.coordinator_found(found),
            Outcome::Heartbeat { membership, answer } => self.heartbeat_ended(membership, answer),
            Outcome::Offsets { asked, answer } => self.offsets_fetched(&asked, answer),
            Outcome::StartFound { topic_partition, assignment, outcome } => {
                self.start_found(topic_partition, assignment, outcome);
            }
            Outcome::Committed { sent, answer } => self.committed(sent, answer),
            Outcome::Spare(spare) => self.spare = spare,
        }
    }

    fn execute(&mut self, effects: Vec<MemberEffect>) {
        for effect in effects {
            match effect {
                MemberEffect::Assign(targets) => self.begin(targets),
                MemberEffect::Revoke { partitions, until } => self.revoke(&partitions, until),
                MemberEffect::Drop { partitions, reason } => {
                    self.drop_partitions(&partitions, reason);
                }
                MemberEffect::Joined => {
                    self.update_status();
                    if let Some(joined) = self.joined.take() {
                        let _ = joined.send(Ok(()));
                    }
                }
                MemberEffect::Left => self.has_left(),
                MemberEffect::Fail(error) => self.fail(&error),
            }
        }
        self.update_open();
    }

    fn update_status(&self) {
        if let Some(member) = &self.member {
            let mut status = self.status.lock().unwrap_or_else(PoisonError::into_inner);
            member.id().clone_into(&mut status.member);
        }
    }

    fn set_last_error(&mut self, error: &CallError) {
        if matches!(error, CallError::Refused { .. }) {
            self.outage = None;
        } else {
            let operation = format!("read in group {}", self.group);
            let waits = self.router.waits();
            self.outage.get_or_insert_with(|| waits.add(&operation, now())).failed(error);
        }
        let mut status = self.status.lock().unwrap_or_else(PoisonError::into_inner);
        status.last_error = Some(error.clone());
    }

    /// Reports that the coordinator refused the member for good, and ends the stream.
    fn fail(&mut self, error: &thalweg_protocol::native::ApiError) {
        let last = self.status.lock().unwrap_or_else(PoisonError::into_inner).last_error.clone();
        let error = ConsumeError::Refused {
            detail: last.filter(|last| last.code() == Some(error.code)).and_then(|it| it.detail()),
            operation: format!("read in group {}", self.group),
            code: error.code,
            message: error.message.clone(),
        };
        match self.joined.take() {
            Some(joined) => drop(joined.send(Err(error))),
            None => self.shared.buffer().push_error(error),
        }
        self.shared.buffer().set_open(false);
    }

    fn notify(&self, event: &GroupEvent) {
        self.options.group.notify(event);
    }
}

/// The shortest wait, so that a deadline in the past does not cause a busy loop.
const TICK: Duration = Duration::from_millis(1);

#[cfg(test)]
mod tests;
