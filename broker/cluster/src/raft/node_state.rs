//! The state that the timers of a node share with the code that sends and receives its messages.
//!
//! Nothing here waits for the task of `openraft`, which stands still while it syncs a vote.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use thalweg_runtime::{Clock, Monotonic};
use thalweg_safeguards::MutexExt;
use tokio::sync::Notify;

use super::elections::Elections;
use super::leadership::QuorumLeadership;
use super::log_store::RaftLog;
use super::types::Vote;
use crate::metadata::entry_id::Term;
use crate::metadata::voters::VoterId;

#[derive(Debug)]
pub(super) struct NodeState {
    /// Another handle to the log of `openraft`, until the node stops.
    log: Mutex<Option<RaftLog>>,
    /// No step leaves this value or the next half changed, not even after a panic.
    elections: Mutex<Elections>,
    leadership: Mutex<QuorumLeadership>,
    /// Notified when the next election may be due earlier.
    pub(super) hastened: Notify,
    clock: Arc<dyn Clock>,
}

impl NodeState {
    pub(super) fn new(log: RaftLog, clock: Arc<dyn Clock>) -> Self {
        Self {
            log: Mutex::new(Some(log)),
            elections: Mutex::new(Elections::new(clock.now(), fastrand::f64())),
            leadership: Mutex::default(),
            hastened: Notify::new(),
            clock,
        }
    }

    /// Reads from the log, without waiting for its disk; `None` once the node has stopped.
    pub(super) fn log<T>(&self, read: impl FnOnce(&RaftLog) -> T) -> Option<T> {
        self.log.locked().as_ref().map(read)
    }

    pub(super) fn take_log(&self) -> Option<RaftLog> {
        self.log.locked().take()
    }

    pub(super) fn elections(&self) -> MutexGuard<'_, Elections> {
        self.elections.locked()
    }

    pub(super) fn leadership(&self) -> MutexGuard<'_, QuorumLeadership> {
        self.leadership.locked()
    }

    pub(super) fn now(&self) -> Monotonic {
        self.clock.now()
    }

    /// This voter's vote, unless the lease of its leader still runs.
    pub(super) fn expired_vote(&self) -> Option<Vote> {
        let is_leased = self.elections().is_leased(self.now());
        self.log(RaftLog::vote)?.filter(|_| !is_leased)
    }

    /// Notes a message of the leader.
    pub(super) fn leader_seen(&self) {
        self.elections().leader_seen(self.now());
        self.leadership().leader_seen(self.now());
    }

    /// Notes that this voter or the one that it has voted for leads now, or is about to.
    pub(super) fn leader_replaced(&self) {
        self.elections().leader_seen(self.now());
        self.leadership().forget_leader();
    }

    /// Notes that the leader has ended or resigned. `turn` is this voter's place among those that
    /// are left.
    pub(super) fn leader_ended(&self, turn: u32) {
        self.elections().leader_ended(self.now(), turn);
        self.leadership().forget_leader();
        self.hastened.notify_one();
    }

    /// Notes that `voter` has accepted a request. `stored_in` is the time of an answer that needed
    /// a sync.
    pub(super) fn followed(&self, voter: VoterId, stored_in: Option<Duration>) {
        self.leadership().followed(voter, self.now(), stored_in);
    }

    /// Notes that a request for a vote in `term` was answered, or has failed.
    pub(super) fn vote_ended(&self, term: Term) {
        self.elections().vote_ended(self.now(), term, fastrand::f64());
        self.hastened.notify_one();
    }
}
