//! This broker's part in the quorum: none, a node that waits until it may vote, or a voter.

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use openraft::{Config, EmptyNode, Raft, RaftMetrics, ServerState, SnapshotPolicy};
use thalweg_protocol::{BrokerId, TimestampMs};
use thalweg_storage::fs::FileSystem;
use tokio::sync::watch;
use tokio::time::MissedTickBehavior;

use super::elections::{Elections, LEASE, SILENCE_MAX};
use super::inbox::Inbox;
use super::log_store::RaftLog;
use super::network::{Network, VoterLink};
use super::state_machine::CommittedEntries;
use super::types::{Applied, Change, Types, voters};
use crate::base::Clock;
use crate::cluster::file_log::FileMetadataLog;
use crate::cluster::image::{Image, Term};
use crate::cluster::metadata_log::{MetadataLog, MetadataLogError, Proposal};
use crate::cluster::peers::{BrokerLink, ClusterCall, ClusterReply};
use crate::cluster::record::VotersChanged;
use crate::cluster::voters::{VoterId, Voters};

/// The interval of the leader's messages to the other voters.
const HEARTBEAT: Duration = Duration::from_millis(100);

/// The interval in which a voter checks whether an election is due.
const TICK: Duration = Duration::from_millis(25);

/// The time for another voter to say whether it supports an election.
const SUPPORT_TIMEOUT: Duration = Duration::from_millis(200);

/// The time for a majority to store an entry. Meanwhile the metadata thread does nothing else.
const COMMIT_MAX: Duration = Duration::from_secs(2);

/// The time for new voters to receive all entries. The change is then tried again.
const CHANGE_MAX: Duration = Duration::from_secs(30);

/// Entries that are kept for voters that were away; more are replaced by a snapshot.
const ENTRIES_KEPT: u64 = 1_000;

pub struct QuorumOptions {
    pub broker: BrokerId,
    pub files: Arc<dyn FileSystem>,
    /// The folder of the metadata.
    pub folder: PathBuf,
    /// The committed entries. Locked while the disk writes, so never by async code.
    pub copy: Arc<Mutex<FileMetadataLog>>,
    /// The image that results from them.
    pub images: watch::Receiver<Arc<Image>>,
    /// Carries the messages of Raft.
    pub link: Arc<dyn VoterLink>,
    pub calls: Arc<dyn BrokerLink>,
    pub clock: Arc<dyn Clock>,
}

/// Cheap to clone.
#[derive(Clone)]
pub struct Quorum {
    shared: Arc<Shared>,
}

struct Shared {
    options: QuorumOptions,
    /// The running node, if this broker has one.
    node: watch::Sender<Option<Arc<Node>>>,
    /// Locked while the node is created.
    creating: tokio::sync::Mutex<()>,
}

struct Node {
    voter: VoterId,
    raft: Raft<Types>,
    /// Another handle to the log of `raft`, until the node stops.
    log: Mutex<Option<RaftLog>>,
    inbox: Inbox,
    elections: Arc<Mutex<Elections>>,
    /// Whether committed entries wait for space on the disk. Another voter should lead then.
    is_full: Arc<AtomicBool>,
}

/// Why this broker could not change the voters.
#[derive(Debug, thiserror::Error)]
pub enum QuorumError {
    #[error(transparent)]
    Log(#[from] MetadataLogError),
    #[error("the voters were not changed: {0}")]
    Raft(String),
}

impl Quorum {
    /// Creates the quorum without a node. [`Self::resume`] starts the one that this broker had.
    pub fn new(options: QuorumOptions) -> Self {
        let (node, creating) = (watch::Sender::new(None), tokio::sync::Mutex::default());
        Self { shared: Arc::new(Shared { options, node, creating }) }
    }

    /// Starts this broker's node if it had one.
    pub async fn resume(&self) -> Result<(), QuorumError> {
        let (options, image) = (&self.shared.options, self.image());
        let (files, folder) = (Arc::clone(&options.files), options.folder.clone());
        match blocking(move || RaftLog::open(&files, &folder)).await? {
            Some(log) => self.start(log).await,
            None => match image.voters().only() {
                // This broker stopped between the two steps of `become_first_voter`. Nobody has voted yet.
                Some(voter) if voter.broker == options.broker => self.create(voter).await,
                _ => Ok(()),
            },
        }
    }

    /// Whether a majority of voters keeps the metadata, and not one broker alone.
    pub fn is_in_charge(&self) -> bool {
        self.image().voters().is_quorum()
    }

    pub fn broker(&self) -> BrokerId {
        self.shared.options.broker
    }

    /// This broker's identity as a voter, if it has a node.
    pub fn voter(&self) -> Option<VoterId> {
        self.node().map(|node| node.voter)
    }

    /// Makes this broker ready to vote: creates a node at the position of its copy, unless it has one.
    pub async fn prepare(&self) -> Result<VoterId, QuorumError> {
        let _creating = self.shared.creating.lock().await;
        if let Some(voter) = self.voter() {
            return Ok(voter);
        }
        let voter = VoterId { broker: self.shared.options.broker, number: fastrand::u64(1..) };
        self.create(voter).await?;
        Ok(voter)
    }

    /// On the broker that keeps the metadata alone: makes it the only voter of a quorum, to which others can be added.
    pub async fn become_first_voter(&self) -> Result<(), QuorumError> {
        let _creating = self.shared.creating.lock().await;
        let broker = self.shared.options.broker;
        // A node that is there was prepared for another controller, and has never voted.
        let number = self.voter().map_or_else(|| fastrand::u64(1..), |voter| voter.number);
        let voter = VoterId { broker, number };
        let copy = Arc::clone(&self.shared.options.copy);
        let voter = blocking(move || {
            let mut copy = lock(&copy);
            let image = copy.image();
            if image.voters().is_quorum() {
                // An earlier attempt has failed after this step.
                return Ok(image.voters().only().filter(|voter| voter.broker == broker));
            }
            let (named_by, term) = (image.index().next(), Term::FIRST);
            let voters = Voters { named_by, term, groups: vec![vec![voter]], learners: Vec::new() };
            let (planned_on, time) = (image.changed(), TimestampMs::NONE);
            let records = [VotersChanged { voters }.into()];
            copy.propose(Proposal { planned_on, time, records: &records }).map(|_| Some(voter))
        });
        match voter.await? {
            Some(voter) => self.create(voter).await,
            None => Err(MetadataLogError::NotLeader.into()),
        }
    }

    /// Replaces the voters. Brokers that are new receive all entries first. Only the leader can do this.
    pub async fn change_voters(&self, wanted: BTreeSet<VoterId>) -> Result<(), QuorumError> {
        let changed = tokio::time::timeout(CHANGE_MAX, self.change_all(wanted)).await;
        changed
            .unwrap_or_else(|_| Err(QuorumError::Raft(format!("not complete in {CHANGE_MAX:?}"))))
    }

    async fn change_all(&self, wanted: BTreeSet<VoterId>) -> Result<(), QuorumError> {
        let Some(node) = self.node() else { return Err(MetadataLogError::NotLeader.into()) };
        let known = node.voters();
        for voter in wanted.iter().filter(|it| !known.all().contains(it)) {
            if !known.learners.contains(voter) {
                let added = node.raft.add_learner(*voter, EmptyNode {}, false).await;
                added.map_err(|error| QuorumError::Raft(error.to_string()))?;
            }
            // A voter that lacks entries, or cannot be reached, would count towards the majority.
            let last = node.raft.metrics().borrow().last_log_index;
            let has_all = |it: &RaftMetrics<VoterId, EmptyNode>| {
                let sent = it.replication.as_ref().and_then(|all| all.get(voter));
                sent.is_some_and(|id| id.as_ref().map(|id| id.index) >= last)
            };
            let copied = node.raft.wait(None).metrics(has_all, "a new voter has all entries").await;
            copied.map_err(|error| QuorumError::Raft(error.to_string()))?;
        }
        let changed = node.raft.change_membership(wanted, false).await;
        changed.map_err(|error| QuorumError::Raft(error.to_string()))?;
        Ok(())
    }

    /// Whether this broker leads the voters, as far as it knows.
    pub fn leads(&self) -> bool {
        self.node().is_some_and(|node| {
            node.raft.metrics().borrow().state == ServerState::Leader && !node.is_full()
        })
    }

    /// Whether this broker leads the voters and a majority has answered it recently. After a restart, a former leader starts
    /// in the leader state, even if it was replaced.
    pub fn leads_majority(&self) -> bool {
        let Some(node) = self.node() else { return false };
        let is_alone = node.voters().only() == Some(node.voter);
        let metrics = node.raft.metrics();
        let metrics = metrics.borrow();
        let answered = metrics.millis_since_quorum_ack.map(Duration::from_millis);
        metrics.state == ServerState::Leader
            && !node.is_full()
            && (is_alone || answered.is_some_and(|ago| ago < SILENCE_MAX))
    }

    /// Waits until this broker leads the voters, or until it no longer does.
    pub async fn until_leading(&self, leads: bool) {
        let mut nodes = self.shared.node.subscribe();
        // This channel never closes while the broker runs.
        drop(nodes.wait_for(Option::is_some).await);
        if let Some(node) = self.node() {
            let mut metrics = node.raft.metrics();
            let is_changed = |it: &RaftMetrics<_, _>| (it.state == ServerState::Leader) == leads;
            let has_failed = metrics.wait_for(is_changed).await.is_err();
            if has_failed && leads {
                // The node has failed, and leads no more.
                std::future::pending::<()>().await;
            }
        }
    }

    /// Asks a majority of the voters whether this broker still leads them. Afterwards its image includes every entry that was
    /// committed before the call.
    pub async fn confirm(&self) -> Result<(), MetadataLogError> {
        if !self.is_in_charge() {
            return Ok(());
        }
        let node = self.node().filter(|_| self.leads()).ok_or(MetadataLogError::NotLeader)?;
        match tokio::time::timeout(COMMIT_MAX, node.raft.ensure_linearizable()).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(MetadataLogError::NotLeader),
        }
    }

    /// Commits a change. Returns once this broker's image includes it.
    pub(super) async fn commit(&self, change: Change) -> Result<Applied, MetadataLogError> {
        let Some(node) = self.node().filter(|_| self.leads()) else {
            return Err(MetadataLogError::NotLeader);
        };
        // A leader without a majority would wait until it is back.
        match tokio::time::timeout(COMMIT_MAX, node.raft.client_write(change)).await {
            Ok(Ok(committed)) => Ok(committed.data),
            Ok(Err(_)) | Err(_) => Err(MetadataLogError::Unconfirmed),
        }
    }

    /// Hands a message of another voter to this broker's node, and returns its answer.
    pub async fn receive(&self, to: VoterId, message: Bytes) -> Result<Bytes, String> {
        let Some(node) = self.node().filter(|node| node.voter == to) else {
            return Err(format!(
                "{to} has no node with this number: its metadata folder is another one"
            ));
        };
        node.inbox.receive(message).await.map_err(|error| error.to_string())
    }

    /// Whether this broker's node supports the election of another voter.
    pub fn supports_election(&self) -> bool {
        self.node().is_some_and(|node| lock(&node.elections).is_open(self.now()))
    }

    /// Whether the leader of the voters has sent a message recently, or is this broker.
    pub fn hears_leader(&self) -> bool {
        self.node().is_some_and(|node| !lock(&node.elections).is_silent(self.now()))
    }

    /// Notes that the process of the controller has ended, so that an election need not wait.
    pub fn controller_ended(&self) {
        let Some(node) = self.node() else { return };
        let image = self.image();
        let voters = image.voters().all();
        let others = voters.iter().filter(|voter| voter.broker != image.controller());
        let turn = others.take_while(|voter| **voter != node.voter).count();
        lock(&node.elections).ended(self.now(), u32::try_from(turn).unwrap_or(u32::MAX));
    }

    /// Holds elections when they are due. Runs as long as the broker.
    pub async fn hold_elections(&self) {
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let mut nodes = self.shared.node.subscribe();
            if nodes.wait_for(Option::is_some).await.is_err() {
                return;
            }
            ticks.tick().await;
            let Some(node) = self.node() else { continue };
            node.raft.runtime_config().heartbeat(!node.is_full());
            if node.is_full() {
                continue;
            }
            if self.leads_majority() {
                lock(&node.elections).heard(self.now());
                continue;
            }
            let voters = node.voters();
            if !self.leads()
                && voters.all().contains(&node.voter)
                && self.is_election_due(&node, &voters)
            {
                if self.is_supported(&node, &voters).await {
                    tracing::info!("no controller answers: asking the voters to elect this broker");
                    drop(node.raft.trigger().elect().await);
                }
                lock(&node.elections).attempted(self.now(), fastrand::f64());
            }
        }
    }

    fn is_election_due(&self, node: &Node, voters: &Voters) -> bool {
        let (elections, now) = (lock(&node.elections), self.now());
        // Without other voters there is no leader to wait for.
        if voters.only().is_some() { elections.may_start(now) } else { elections.is_due(now) }
    }

    /// Asks the other voters before the election. A voter that was cut off would otherwise raise the term again and again, and
    /// depose the leader when it is back.
    async fn is_supported(&self, node: &Node, voters: &Voters) -> bool {
        let others = voters.all().into_iter().filter(|voter| *voter != node.voter);
        let ask = |voter: VoterId| async move {
            let call = ClusterCall::SupportElection { to: voter };
            let calls = &self.shared.options.calls;
            let answer = calls.call_broker(voter.broker, call, SUPPORT_TIMEOUT).await;
            matches!(answer, Ok(ClusterReply::Election(true))).then_some(voter)
        };
        let answers = join_all(others.map(ask)).await;
        let supporters: BTreeSet<VoterId> =
            answers.into_iter().flatten().chain([node.voter]).collect();
        let has_majority = |group: &Vec<VoterId>| {
            2 * group.iter().filter(|voter| supporters.contains(voter)).count() > group.len()
        };
        voters.groups.iter().all(has_majority)
    }

    /// The reason for which the node has stopped, if it has.
    pub(super) fn failure(&self) -> Option<String> {
        let node = self.node()?;
        let failed = node.raft.metrics().borrow().running_state.clone();
        failed.err().map(|fatal| fatal.to_string())
    }

    /// Stops the node, so that the others elect another leader.
    pub async fn stop(&self) {
        if let Some(node) = self.node() {
            let log = lock(&node.log).take();
            // On a full disk, Raft would wait for space instead of stopping.
            if let Some(log) = &log {
                log.fail_if_full();
            }
            drop(node.raft.shutdown().await);
        }
    }

    fn image(&self) -> Arc<Image> {
        Arc::clone(&self.shared.options.images.borrow())
    }

    pub(super) fn copy(&self) -> MutexGuard<'_, FileMetadataLog> {
        lock(&self.shared.options.copy)
    }

    async fn create(&self, voter: VoterId) -> Result<(), QuorumError> {
        if self.node().is_some() {
            return Ok(());
        }
        let Shared { options, .. } = self.shared.as_ref();
        let (files, folder) = (Arc::clone(&options.files), options.folder.clone());
        let copy = Arc::clone(&options.copy);
        let log = blocking(move || {
            let last = lock(&copy).last();
            RaftLog::create(&files, &folder, voter, last)
        });
        self.start(log.await?).await
    }

    async fn start(&self, log: RaftLog) -> Result<(), QuorumError> {
        let options = &self.shared.options;
        let (voter, handle) = (log.voter(), Mutex::new(Some(log.clone())));
        let network = Network::new(Arc::clone(&options.link));
        let committed = CommittedEntries::new(Arc::clone(&options.copy));
        let is_full = committed.is_full();
        let raft = Raft::new(voter, Arc::new(config()), network, log, committed).await;
        let raft = raft.map_err(|error| QuorumError::Raft(error.to_string()))?;
        let elections = Arc::new(Mutex::new(Elections::new(self.now(), fastrand::f64())));
        let (heard, clock) = (Arc::clone(&elections), Arc::clone(&options.clock));
        let inbox =
            Inbox::new(raft.clone()).reporting_leader(move || lock(&heard).heard(clock.now()));
        self.shared.node.send_replace(Some(Arc::new(Node {
            voter,
            raft,
            log: handle,
            inbox,
            elections,
            is_full,
        })));
        Ok(())
    }

    fn node(&self) -> Option<Arc<Node>> {
        self.shared.node.borrow().clone()
    }

    fn now(&self) -> crate::base::Monotonic {
        self.shared.options.clock.now()
    }
}

impl Node {
    fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// The voters that Raft counts: those in the last entry that names any, even if it is not committed yet.
    fn voters(&self) -> Voters {
        let named = Arc::clone(&self.raft.metrics().borrow().membership_config);
        named.log_id().map(|by| voters(&by, named.membership())).unwrap_or_default()
    }
}

/// `hold_elections` decides about elections, so `openraft` holds none by itself.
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
    // A panic leaves nothing half changed: after a failed write the log refuses every further one.
    value.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs work that waits for a disk outside the async workers.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, MetadataLogError> + Send + 'static,
) -> Result<T, MetadataLogError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|panic| Err(MetadataLogError::Failed { first: panic.to_string() }))
}

impl fmt::Debug for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Quorum").field("voter", &self.voter()).finish_non_exhaustive()
    }
}
