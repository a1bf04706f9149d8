//! A running node of `openraft`, with the state of its elections.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::error::Fatal;
use openraft::{Config, Raft, ServerState, SnapshotPolicy};

use super::elections::{Elections, LEASE, SILENCE_MAX};
use super::inbox::Inbox;
use super::log_store::RaftLog;
use super::network::Network;
use super::state_machine::CommittedEntries;
use super::types::{Types, voters};
use crate::base::{Clock, Monotonic};
use crate::cluster::entry_id::LastEntry;
use crate::cluster::voters::{VoterId, Voters};

/// The interval of the leader's messages to the other voters.
const HEARTBEAT: Duration = Duration::from_millis(100);

/// Entries that are kept for voters that were away; more are replaced by a snapshot.
const ENTRIES_KEPT: u64 = 1_000;

pub(super) struct Node {
    pub(super) voter: VoterId,
    pub(super) raft: Raft<Types>,
    pub(super) inbox: Inbox,
    /// Another handle to the log of `raft`, until the node stops.
    log: Mutex<Option<RaftLog>>,
    elections: Arc<Mutex<Elections>>,
    /// Whether committed entries wait for space on the disk. Another voter should lead then.
    is_full: Arc<AtomicBool>,
    clock: Arc<dyn Clock>,
}

impl Node {
    pub(super) async fn start(
        log: RaftLog,
        committed: CommittedEntries,
        network: Network,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, Fatal<VoterId>> {
        let (voter, is_full) = (log.voter(), committed.is_full());
        let raft = Raft::new(voter, Arc::new(config()), network, log.clone(), committed).await?;
        let elections = Arc::new(Mutex::new(Elections::new(clock.now(), fastrand::f64())));
        let on_leader = {
            let (elections, clock) = (Arc::clone(&elections), Arc::clone(&clock));
            move || lock(&elections).leader_seen(clock.now())
        };
        let inbox = Inbox::new(raft.clone()).reporting_leader(on_leader);
        Ok(Self { voter, raft, inbox, log: Mutex::new(Some(log)), elections, is_full, clock })
    }

    pub(super) async fn stop(&self) {
        let log = lock(&self.log).take();
        // On a full disk, Raft would wait for space instead of stopping.
        if let Some(log) = &log {
            log.fail_if_full();
        }
        drop(self.raft.shutdown().await);
    }

    /// Whether this node leads the voters, as far as it knows.
    pub(super) fn leads(&self) -> bool {
        self.raft.metrics().borrow().state == ServerState::Leader && !self.is_full()
    }

    /// Whether this node leads the voters and a majority has answered it recently.
    pub(super) fn leads_majority(&self) -> bool {
        let is_alone = self.voters().only() == Some(self.voter);
        let answered = self.raft.metrics().borrow().millis_since_quorum_ack;
        let is_answered = answered.is_some_and(|ago| Duration::from_millis(ago) < SILENCE_MAX);
        self.leads() && (is_alone || is_answered)
    }

    pub(super) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// The voters that Raft counts: those in the last entry that names any, even if it is not committed yet.
    pub(super) fn voters(&self) -> Voters {
        let named = Arc::clone(&self.raft.metrics().borrow().membership_config);
        named.log_id().map(|by| voters(&by, named.membership())).unwrap_or_default()
    }

    /// The end of the log; `None` once the node has stopped.
    pub(super) fn last(&self) -> Option<LastEntry> {
        lock(&self.log).as_ref().map(RaftLog::last)
    }

    pub(super) fn elections(&self) -> MutexGuard<'_, Elections> {
        lock(&self.elections)
    }

    pub(super) fn now(&self) -> Monotonic {
        self.clock.now()
    }
}

/// `campaign` decides about elections, so `openraft` holds none by itself.
fn config() -> Config {
    let lease = u64::try_from(LEASE.as_millis()).unwrap_or(u64::MAX);
    Config {
        cluster_name: "metadata".to_owned(),
        heartbeat_interval: u64::try_from(HEARTBEAT.as_millis()).unwrap_or(u64::MAX),
        election_timeout_min: lease - 1,
        election_timeout_max: lease,
        enable_elect: false,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(ENTRIES_KEPT),
        max_in_snapshot_log_to_keep: ENTRIES_KEPT,
        ..Config::default()
    }
}

fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    // No step leaves these values half changed, not even after a panic.
    value.lock().unwrap_or_else(PoisonError::into_inner)
}
