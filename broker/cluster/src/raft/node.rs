//! A running node of `openraft`, and whether it leads.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::storage::RaftStateMachine;
use openraft::{Config, Raft, ServerState, SnapshotPolicy};
use thalweg_runtime::{Clock, Monotonic};
use tokio::sync::Notify;

use super::inbox::Inbox;
use super::leadership::HANG_PAUSE;
use super::log_store::RaftLog;
use super::network::{VoterLink, VoterNetwork};
use super::node_state::NodeState;
use super::state_machine::{CommittedEntries, CopyWrites};
use super::types::{Types, Vote, failure, voters};
use crate::metadata::voters::{VoterId, Voters};

/// The interval of the leader's messages to the other voters, and of checks whether it still leads.
pub(super) const HEARTBEAT: Duration = Duration::from_millis(200);

/// The time for which a leader waits for a majority that does not answer.
const UNFOLLOWED_MAX: Duration = Duration::from_secs(2);

/// The interval at which a node that stops checks whether its log is synced.
const SYNC_POLL: Duration = Duration::from_millis(5);

pub(super) struct RaftNode {
    pub(super) voter: VoterId,
    pub(super) raft: Raft<Types, CommittedEntries>,
    pub(super) inbox: Inbox,
    pub(super) network: VoterNetwork,
    pub(super) state: Arc<NodeState>,
    /// Notified when the other voters must be told that this node has stepped down.
    pub(super) stepped_down: Notify,
    /// The writes of committed entries to this broker's copy of the metadata.
    copy_writes: Arc<CopyWrites>,
}

impl RaftNode {
    pub(super) async fn start(
        log: RaftLog,
        mut committed: CommittedEntries,
        link: Arc<dyn VoterLink>,
        clock: Arc<dyn Clock>,
        entries_kept: u64,
    ) -> io::Result<Self> {
        let voter = log.voter();
        let copy_writes = committed.writes();
        log.end_leadership().await?;
        log.catch_up(committed.applied_state().await?.0).await?;
        let state = Arc::new(NodeState::new(log.clone(), clock));
        let network = VoterNetwork::new(link).reporting_to(Arc::clone(&state));
        let config = Arc::new(config(entries_kept));
        let raft = Raft::new(voter, config, network.clone(), log, committed).await;
        let raft = raft.map_err(io::Error::other)?;
        let inbox = Inbox::new(raft.clone()).reporting_to(Arc::clone(&state));
        Ok(Self { voter, raft, inbox, network, state, stepped_down: Notify::new(), copy_writes })
    }

    pub(super) async fn stop(&self) {
        let log = self.state.take_log();
        // On a full disk, Raft would wait for space instead of stopping.
        if let Some(log) = &log {
            log.fail_if_full();
        }
        drop(self.raft.shutdown().await);
        // Raft does not wait for the sync of its last entries, and the file may be opened again.
        while log.as_ref().is_some_and(RaftLog::is_writing) {
            tokio::time::sleep(SYNC_POLL).await;
        }
    }

    /// The vote with which this node leads the voters, as far as it knows.
    ///
    /// The log has that vote from the moment of the win. The metrics show the win only after two
    /// more syncs, in which the other voters would begin the next election.
    pub(super) fn leading_vote(&self) -> Option<Vote> {
        let state = self.raft.metrics().borrow_watched().state;
        let is_voter = !matches!(state, ServerState::Learner | ServerState::Shutdown);
        let is_own = |vote: &Vote| vote.committed && vote.leader_id.voted_for == self.voter;
        self.state.log(RaftLog::vote)?.filter(|vote| is_own(vote) && is_voter && self.may_lead())
    }

    /// Whether this node leads the voters, as far as it knows.
    pub(super) fn leads(&self) -> bool {
        self.leading_vote().is_some()
    }

    /// Whether this node leads the voters and a majority has answered it recently.
    pub(super) fn leads_majority(&self) -> bool {
        let voters = self.voters();
        let now = self.state.now();
        self.leads() && self.state.leadership().is_followed(self.voter, &voters, now)
    }

    /// Whether this node may lead. A node that may not sends no heartbeats, so that the others
    /// elect another leader. It still votes and stores entries, unless Raft has failed.
    pub(super) fn may_lead(&self) -> bool {
        failure(&self.raft).is_none()
            && !self.copy_writes.is_full()
            && self.state.leadership().may_lead()
    }

    /// Waits for `work`, unless this node stops leading or loses its majority.
    pub(super) async fn while_leading<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        let mut followed = self.state.now();
        loop {
            if let Ok(done) = tokio::time::timeout(HEARTBEAT, &mut work).await {
                return Some(done);
            }
            if self.leads_majority() {
                followed = self.state.now();
            } else if !self.leads() || self.state.now().since(followed) >= UNFOLLOWED_MAX {
                return None;
            }
        }
    }

    /// Stops leading, and holds no election during `pause`. Does nothing if there is no other
    /// voter.
    pub(super) fn step_down(&self, pause: Duration) {
        self.pause(pause, self.leads());
    }

    fn pause(&self, pause: Duration, leads: bool) {
        if self.voters().all().iter().any(|voter| *voter != self.voter) {
            self.state.leadership().step_down(self.state.now(), pause, leads);
            self.stepped_down.notify_one();
        }
    }

    /// Ends a pause that is over, and steps down if the disk hangs. Call this regularly.
    pub(super) fn review(&self) {
        let now = self.state.now();
        let voters = self.voters();
        let leads = self.leads();
        let last_led = self.state.elections().last_message();
        self.state.leadership().review_pause(now, last_led);
        let writing_for = self.writing_for(now);
        let hangs = self.state.leadership().review_disk(writing_for, &voters);
        if hangs && leads {
            tracing::warn!(
                ?writing_for,
                "the disk with the metadata hangs: this broker resigns as the controller; check the disk of the first data folder"
            );
            self.pause(HANG_PAUSE, leads);
        }
    }

    /// For how long the oldest write of Raft's log or of a committed entry has been running.
    pub(super) fn writing_for(&self, now: Monotonic) -> Duration {
        let log = self.state.log(|log| log.writing_for(now)).unwrap_or_default();
        log.max(self.copy_writes.running_for(now))
    }

    /// The voters that Raft counts: those in the last entry that names any, even if it is not
    /// committed yet.
    pub(super) fn voters(&self) -> Voters {
        let named = Arc::clone(&self.raft.metrics().borrow_watched().membership_config);
        named.log_id().map_or_default(|by| voters(&by, named.membership()))
    }

    /// The voters without this one.
    pub(super) fn others(&self) -> Vec<VoterId> {
        self.voters().all().into_iter().filter(|voter| *voter != self.voter).collect()
    }
}

/// `campaign` sends heartbeats and holds elections, and `network` has the timeouts.
fn config(entries_kept: u64) -> Config {
    Config {
        cluster_name: "metadata".to_owned(),
        enable_heartbeat: false,
        // Sets how long a leader that has left the voters goes on sending entries to them.
        heartbeat_interval: 1_000,
        enable_elect: false,
        enable_leader_restore: Some(false),
        election_timeout_min: 30_000,
        // Sets the lease of `openraft`. A leader refuses changes unless a majority has answered a
        // request of at most this age, so it must exceed every round trip. Voters would refuse
        // candidates for as long, but `inbox` ends that after the short lease of `elections`.
        election_timeout_max: 60_000,
        // A voter that was restored from a backup needs entries again that it had confirmed.
        allow_log_reversion: Some(true),
        // A copy of the metadata that stalls must not stop this voter's votes and appends. The
        // queue holds only ranges of entries that the log has anyway.
        enable_unbounded_state_machine_buffer: Some(true),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(entries_kept),
        max_in_snapshot_log_to_keep: entries_kept,
        ..Config::default()
    }
}

#[cfg(test)]
mod tests;
