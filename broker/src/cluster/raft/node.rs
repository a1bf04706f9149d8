//! A running node of `openraft`, with the state of its elections.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::error::Fatal;
use openraft::{Config, Raft, ServerState, SnapshotPolicy, StorageIOError};
use tokio::sync::Notify;

use super::elections::{Elections, LEASE, SILENCE_MAX};
use super::inbox::Inbox;
use super::log_store::RaftLog;
use super::network::Network;
use super::state_machine::CommittedEntries;
use super::types::{StorageError, Types, voters};
use crate::base::{Clock, Monotonic};
use crate::cluster::entry_id::LastEntry;
use crate::cluster::voters::{VoterId, Voters};

/// The time for another voter to store entries and answer. Afterwards they are sent again.
const APPEND_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Node {
    pub(super) voter: VoterId,
    pub(super) raft: Raft<Types>,
    pub(super) inbox: Inbox,
    /// Another handle to the log of `raft`, until the node stops.
    log: Mutex<Option<RaftLog>>,
    elections: Arc<Mutex<Elections>>,
    leader_ended: Notify,
    /// Whether committed entries wait for space on the disk.
    is_full: Arc<AtomicBool>,
    /// Whether the broker is about to stop.
    has_resigned: AtomicBool,
    clock: Arc<dyn Clock>,
}

impl Node {
    pub(super) async fn start(
        log: RaftLog,
        committed: CommittedEntries,
        network: Network,
        clock: Arc<dyn Clock>,
        entries_kept: u64,
    ) -> Result<Self, Fatal<VoterId>> {
        let (voter, is_full) = (log.voter(), committed.is_full());
        let ended = log.end_leadership().await;
        ended.map_err(|error| StorageError::from(StorageIOError::write_vote(error)))?;
        let raft =
            Raft::new(voter, Arc::new(config(entries_kept)), network, log.clone(), committed)
                .await?;
        let elections = Arc::new(Mutex::new(Elections::new(clock.now(), fastrand::f64())));
        let on_leader = {
            let (elections, clock) = (Arc::clone(&elections), Arc::clone(&clock));
            move || lock(&elections).leader_seen(clock.now())
        };
        let inbox = Inbox::new(raft.clone()).reporting_leader(on_leader);
        let (log, leader_ended) = (Mutex::new(Some(log)), Notify::new());
        let has_resigned = AtomicBool::new(false);
        Ok(Self { voter, raft, inbox, log, elections, leader_ended, is_full, has_resigned, clock })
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
        self.raft.metrics().borrow().state == ServerState::Leader && self.may_lead()
    }

    /// Whether this node leads the voters and a majority has answered it recently.
    pub(super) fn leads_majority(&self) -> bool {
        let is_alone = self.voters().only() == Some(self.voter);
        let answered = self.raft.metrics().borrow().millis_since_quorum_ack;
        let is_answered = answered.is_some_and(|ago| Duration::from_millis(ago) < SILENCE_MAX);
        self.leads() && (is_alone || is_answered)
    }

    /// Whether this node may lead. One that may not still votes and stores entries, but sends no heartbeats, so that the others
    /// elect another leader.
    pub(super) fn may_lead(&self) -> bool {
        !self.is_full.load(Ordering::Relaxed) && !self.has_resigned.load(Ordering::Relaxed)
    }

    pub(super) fn resign(&self) {
        self.has_resigned.store(true, Ordering::Relaxed);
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

    /// Notes that the leader has ended or resigned. `turn` is this voter's place among those that are left.
    pub(super) fn leader_ended(&self, turn: u32) {
        self.elections().leader_ended(self.now(), turn);
        self.leader_ended.notify_one();
    }

    pub(super) async fn until_leader_ended(&self) {
        self.leader_ended.notified().await;
    }

    pub(super) fn elections(&self) -> MutexGuard<'_, Elections> {
        lock(&self.elections)
    }

    pub(super) fn now(&self) -> Monotonic {
        self.clock.now()
    }
}

/// `campaign` sends heartbeats and holds elections, so the intervals of `openraft` serve only as its timeouts. That is why the
/// one for heartbeats may be the longer one, which `Config::validate` would refuse.
fn config(entries_kept: u64) -> Config {
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    Config {
        cluster_name: "metadata".to_owned(),
        enable_heartbeat: false,
        heartbeat_interval: ms(APPEND_TIMEOUT),
        enable_elect: false,
        // The timeout of a request for a vote, which has to be below the lease.
        election_timeout_min: ms(LEASE) - 1,
        election_timeout_max: ms(LEASE),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(entries_kept),
        max_in_snapshot_log_to_keep: entries_kept,
        ..Config::default()
    }
}

fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    // No step leaves these values half changed, not even after a panic.
    value.lock().unwrap_or_else(PoisonError::into_inner)
}
