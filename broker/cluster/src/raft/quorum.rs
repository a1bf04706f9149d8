//! This broker's part in the quorum: none, a node that waits until it may vote, or a voter.
//!
//! The quorum is the group of brokers that keep the metadata by Raft; its leader is the controller.
//! A *node* is this broker's instance of `openraft`. The broker's [copy](super::log_file) of the
//! committed entries results in its [image](crate::Image).

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use openraft::{EmptyNode, LinearizerOption, RaftMetrics, ReadPolicy};
use thalweg_protocol::{BrokerId, TimestampMs};
use thalweg_runtime::{Clock, run_blocking};
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::fs::FileSystem;
use tokio::sync::watch;

use super::campaign;
use super::elections::SupportRequest;
use super::log_store::RaftLog;
use super::network::VoterLink;
use super::node::{HEARTBEAT, RaftNode};
use super::state_machine::CommittedEntries;
use super::types::{Applied, ProposedChange, Types, failure};
use crate::log::file_log::FileMetadataLog;
use crate::log::metadata_log::{MetadataLog, MetadataLogError, Proposal};
use crate::metadata::entry_id::{LastEntry, Term};
use crate::metadata::image::Image;
use crate::metadata::record::VotersChanged;
use crate::metadata::voters::{VoterId, Voters};
use crate::peers::BrokerLink;

/// The time for a majority that answers to store an entry, which may be large and have a slow link
/// ahead of it. Meanwhile the metadata thread does nothing else. Proposing the change again would
/// only add another entry behind the first one.
const COMMIT_MAX: Duration = Duration::from_mins(15);

/// The time for a majority to confirm the leader, and for the leader to apply the entries that are
/// committed.
const CONFIRM_MAX: Duration = Duration::from_secs(5);

/// The time for new voters to receive all entries. The change is then tried again.
const CHANGE_MAX: Duration = Duration::from_secs(30);

pub struct QuorumOptions {
    pub broker: BrokerId,
    pub files: Arc<dyn FileSystem>,
    /// The folder of the metadata.
    pub folder: PathBuf,
    /// The committed entries. Locked while the disk writes, so never by async code.
    /// A panic leaves nothing half changed: after a failed write the log refuses every further one.
    pub copy: Arc<Mutex<FileMetadataLog>>,
    /// The image that results from them.
    pub images: watch::Receiver<Arc<Image>>,
    /// Carries the messages of Raft.
    pub link: Arc<dyn VoterLink>,
    pub calls: Arc<dyn BrokerLink>,
    pub clock: Arc<dyn Clock>,
    /// Entries that are kept for voters that were away; more are replaced by a snapshot.
    pub entries_kept: u64,
}

/// Cheap to clone.
#[derive(Clone)]
pub struct Quorum {
    shared: Arc<Shared>,
}

struct Shared {
    options: QuorumOptions,
    /// The running node, if this broker has one.
    node: watch::Sender<Option<Arc<RaftNode>>>,
    /// Locked while the node is created.
    creating: tokio::sync::Mutex<()>,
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
        let node = watch::Sender::new(None);
        let creating = tokio::sync::Mutex::default();
        Self { shared: Arc::new(Shared { options, node, creating }) }
    }

    /// Starts this broker's node if it had one.
    pub fn resume(&self) -> BoxFuture<'_, Result<(), QuorumError>> {
        Box::pin(async move {
            let options = &self.shared.options;
            let image = self.image();
            let files = Arc::clone(&options.files);
            let folder = options.folder.clone();
            if let Some(log) = run_blocking(move || RaftLog::open(&files, &folder)).await? {
                let raised = log.raise_term(image.term()).await;
                raised.map_err(|error| QuorumError::Raft(error.to_string()))?;
                return self.start(log).await;
            }
            let mut voter = image.voters().only();
            if planted(Defect::BlankVoterVotes) {
                voter = image.voters().of(options.broker).or(voter);
            }
            match voter {
                // This broker stopped between the two steps of `become_first_voter`. Nobody has
                // voted yet.
                Some(voter) if voter.broker == options.broker => self.create(voter).await,
                _ => Ok(()),
            }
        })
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

    /// Makes this broker ready to vote: creates a node at the position of its copy, unless it has
    /// one.
    pub async fn prepare(&self) -> Result<VoterId, QuorumError> {
        let _creating = self.shared.creating.lock().await;
        if let Some(voter) = self.voter() {
            return Ok(voter);
        }
        let voter = VoterId { broker: self.shared.options.broker, number: fastrand::u64(1..) };
        self.create(voter).await?;
        Ok(voter)
    }

    /// On the broker that keeps the metadata alone: makes it the only voter of a quorum, to which
    /// others can be added.
    pub async fn become_first_voter(&self) -> Result<(), QuorumError> {
        let _creating = self.shared.creating.lock().await;
        let broker = self.shared.options.broker;
        // A node that is there was prepared for another controller, and has never voted.
        let number = self.voter().map_or_else(|| fastrand::u64(1..), |voter| voter.number);
        let voter = VoterId { broker, number };
        let copy = Arc::clone(&self.shared.options.copy);
        let voter = run_blocking(move || {
            let mut copy = copy.locked();
            let image = copy.image();
            if image.voters().is_quorum() {
                // An earlier attempt has failed after this step.
                return Ok(image.voters().only().filter(|voter| voter.broker == broker));
            }
            let voters = Voters {
                named_by: image.index().next(),
                term: Term::FIRST,
                groups: vec![vec![voter]],
                learners: Vec::new(),
            };
            let records = [VotersChanged { voters }.into()];
            let proposal = Proposal {
                planned_on: image.changed(),
                time: TimestampMs::NONE,
                records: &records,
            };
            copy.propose(proposal).map(|_| Some(voter))
        });
        match voter.await? {
            Some(voter) => self.create(voter).await,
            None => Err(MetadataLogError::NotLeader.into()),
        }
    }

    /// Replaces the voters. Brokers that are new receive all entries first. Only the leader can do
    /// this.
    pub async fn change_voters(&self, wanted: BTreeSet<VoterId>) -> Result<(), QuorumError> {
        let changed = tokio::time::timeout(CHANGE_MAX, self.change_all(wanted)).await;
        changed
            .unwrap_or_else(|_| Err(QuorumError::Raft(format!("not complete in {CHANGE_MAX:?}"))))
    }

    async fn change_all(&self, wanted: BTreeSet<VoterId>) -> Result<(), QuorumError> {
        let Some(node) = self.node() else { return Err(MetadataLogError::NotLeader.into()) };
        let known = node.voters();
        // A leader that has removed itself steps down only after a delay. Meanwhile Raft would let
        // it return as a learner, and lead without a vote.
        if !known.all().contains(&node.voter) {
            return Err(MetadataLogError::NotLeader.into());
        }
        for voter in wanted.iter().filter(|it| !known.all().contains(it)) {
            if !known.learners.contains(voter) {
                let added = node.raft.add_learner(*voter, EmptyNode {}, false).await;
                added.map_err(|error| QuorumError::Raft(error.to_string()))?;
            }
            // A voter that lacks entries, or cannot be reached, would count towards the majority.
            let last = node.raft.metrics().borrow_watched().last_log_index;
            let has_all = |metrics: &RaftMetrics<Types>| {
                let sent = metrics.replication.as_ref().and_then(|all| all.get(voter));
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
        self.node().is_some_and(|node| node.leads())
    }

    /// Whether this broker leads the voters and a majority has answered it recently.
    pub fn leads_majority(&self) -> bool {
        self.node().is_some_and(|node| node.leads_majority())
    }

    /// Waits until this broker leads the voters, or until it no longer does.
    pub async fn until_leading(&self, leads: bool) {
        let node = self.started_node().await;
        let mut role = node.raft.server_metrics();
        while node.leads() != leads {
            tokio::select! {
                Ok(()) = role.changed() => {}
                // Raft knows nothing of pauses.
                () = tokio::time::sleep(HEARTBEAT) => {}
            }
        }
    }

    /// Asks a majority of the voters whether this broker still leads them. Afterwards its image
    /// includes every entry that was committed before the call.
    pub async fn confirm(&self) -> Result<(), MetadataLogError> {
        if !self.is_in_charge() {
            return Ok(());
        }
        if planted(Defect::AnswerUnconfirmed) {
            return self.leads().then_some(()).ok_or(MetadataLogError::NotLeader);
        }
        let node = self.node().filter(|node| node.leads()).ok_or(MetadataLogError::NotLeader)?;
        // Only answers to new heartbeats count, so that nothing depends on clocks or leases.
        let anew = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(CONFIRM_MAX);
        let confirmed = tokio::time::timeout(CONFIRM_MAX, node.raft.ensure_linearizable(anew));
        match node.while_leading(confirmed).await {
            Some(Ok(Ok(_))) => Ok(()),
            _ => Err(MetadataLogError::NotLeader),
        }
    }

    /// Commits a change. Returns once this broker's image includes it.
    pub(super) async fn commit(&self, change: ProposedChange) -> Result<Applied, MetadataLogError> {
        let Some(node) = self.node().filter(|node| node.leads()) else {
            return Err(MetadataLogError::NotLeader);
        };
        let write = async {
            // Raft refuses changes until a majority has answered its leader. This waits for that,
            // and returns at once while the lease of `openraft` runs.
            let within_lease = LinearizerOption::new(None, true);
            let _answered = node.raft.get_read_linearizer(within_lease).await.ok()?;
            node.raft.client_write(change).await.ok()
        };
        match node.while_leading(tokio::time::timeout(COMMIT_MAX, write)).await {
            Some(Ok(Some(committed))) => Ok(committed.data),
            _ => Err(MetadataLogError::Unconfirmed),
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

    /// Whether this broker is the voter `to`, and supports the election of a candidate whose log
    /// ends with `last`.
    pub fn supports_election(&self, to: VoterId, last: LastEntry) -> bool {
        let Some(node) = self.node().filter(|node| node.voter == to) else { return false };
        let Some(own) = node.state.log(RaftLog::last).filter(|_| !node.leads_majority()) else {
            return false;
        };
        let request = SupportRequest { own, theirs: last, turn: self.turn(to) };
        node.state.elections().support(node.state.now(), request, fastrand::f64())
    }

    /// Whether the leader of the voters has sent a message recently, or is this broker.
    pub fn has_leader(&self) -> bool {
        self.node().is_some_and(|node| !node.state.elections().is_silent(node.state.now()))
    }

    /// Whether this broker is writing metadata to its disk at this moment.
    pub fn is_storing(&self) -> bool {
        let is_writing = |node: Arc<RaftNode>| !node.writing_for(node.state.now()).is_zero();
        self.shared.options.copy.try_lock().is_err() || self.node().is_some_and(is_writing)
    }

    /// Stops leading for good, and tells the other voters. This broker still votes.
    pub async fn resign(&self) {
        let Some(node) = self.node() else { return };
        node.state.leadership().resign();
        campaign::tell_resigned(&node, self.shared.options.calls.as_ref()).await;
    }

    /// Stops leading at once, has the other voters told, and holds no election during `pause`. This
    /// broker still votes and stores entries. The pause ends early if no voter leads for some
    /// seconds; if none was elected, this broker then leads on in the same term. Does nothing on a
    /// sole voter.
    pub fn step_down(&self, pause: Duration) {
        if let Some(node) = self.node() {
            node.step_down(pause);
        }
    }

    /// The time since the last message of the leader that this broker has replaced. Zero if that is
    /// unknown, or if that leader has resigned or is known to have ended.
    pub fn leader_silence(&self) -> Duration {
        let silence =
            |node: Arc<RaftNode>| node.state.leadership().leader_silence(node.state.now());
        self.node().map_or_default(silence)
    }

    /// Notes that the controller has ended or resigned, so that an election need not wait.
    pub fn controller_ended(&self) {
        if let Some(node) = self.node() {
            node.state.leader_ended(self.turn(node.voter));
        }
    }

    /// The place of `own` among the voters that may succeed the controller.
    fn turn(&self, own: VoterId) -> u32 {
        let image = self.image();
        let voters = image.voters().all();
        let others = voters.iter().filter(|voter| voter.broker != image.controller());
        u32::try_from(others.take_while(|voter| **voter != own).count()).unwrap_or(u32::MAX)
    }

    /// Sends the leader's heartbeats, and holds elections when they are due. Runs as long as the
    /// broker.
    pub async fn hold_elections(&self) {
        let node = self.started_node().await;
        campaign::run(&node, self.shared.options.calls.as_ref()).await;
    }

    /// The reason for which the node has stopped, if it has.
    pub(super) fn failure(&self) -> Option<String> {
        failure(&self.node()?.raft).map(|fatal| fatal.to_string())
    }

    /// Stops the node, so that the others elect another leader.
    pub async fn stop(&self) {
        if let Some(node) = self.node() {
            node.stop().await;
        }
    }

    fn image(&self) -> Arc<Image> {
        Arc::clone(&self.shared.options.images.borrow())
    }

    pub(super) fn copy(&self) -> MutexGuard<'_, FileMetadataLog> {
        self.shared.options.copy.locked()
    }

    async fn create(&self, voter: VoterId) -> Result<(), QuorumError> {
        if self.node().is_some() {
            return Ok(());
        }
        let Shared { options, .. } = self.shared.as_ref();
        let files = Arc::clone(&options.files);
        let folder = options.folder.clone();
        let copy = Arc::clone(&options.copy);
        let log = run_blocking(move || {
            let last = copy.locked().last();
            RaftLog::create(&files, &folder, voter, last)
        });
        self.start(log.await?).await
    }

    async fn start(&self, log: RaftLog) -> Result<(), QuorumError> {
        let options = &self.shared.options;
        let link = Arc::clone(&options.link);
        let committed = CommittedEntries::new(Arc::clone(&options.copy));
        let clock = Arc::clone(&options.clock);
        let node = RaftNode::start(log, committed, link, clock, options.entries_kept).await;
        let node = node.map_err(|error| QuorumError::Raft(error.to_string()))?;
        self.shared.node.send_replace(Some(Arc::new(node)));
        Ok(())
    }

    fn node(&self) -> Option<Arc<RaftNode>> {
        self.shared.node.borrow().clone()
    }

    /// Waits until this broker has a node. It keeps that one until it stops.
    async fn started_node(&self) -> Arc<RaftNode> {
        let mut nodes = self.shared.node.subscribe();
        let started = nodes.wait_for(Option::is_some).await.ok().and_then(|node| node.clone());
        started.expect("the quorum owns the sender")
    }
}

impl fmt::Debug for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Quorum").field("voter", &self.voter()).finish_non_exhaustive()
    }
}
