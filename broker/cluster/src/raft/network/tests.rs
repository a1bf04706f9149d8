//! Three Raft nodes in one process exchange encoded messages. Time is simulated.

mod store;

use std::collections::{BTreeSet, HashMap};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use openraft::{Config, Raft, SnapshotPolicy};
use thalweg_protocol::{BrokerId, ErrorCode};

use self::store::{CHANGE_BYTES, MemoryLog, MemoryMachine, change};
use super::*;
use crate::raft::Inbox;
use crate::raft::messages::VoterRequest;

/// The time for any step, by the simulated clock.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Passes the messages of all nodes.
#[derive(Debug, Default)]
struct Switch {
    inboxes: Mutex<HashMap<VoterId, Arc<Inbox<MemoryMachine>>>>,
    /// The node that no other one can reach.
    away: Mutex<Option<VoterId>>,
    /// The number of pieces of snapshots.
    pieces: AtomicUsize,
    /// The size of the largest request.
    bytes_max: AtomicUsize,
}

/// The connection of one node.
#[derive(Debug)]
struct Port {
    of: VoterId,
    switch: Arc<Switch>,
}

struct Node {
    id: VoterId,
    raft: Raft<Types, MemoryMachine>,
    machine: MemoryMachine,
}

impl VoterLink for Port {
    fn send(
        &self,
        to: VoterId,
        message: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, PeerError>> {
        let peer = to.to_string();
        let api = "a test";
        let switch = Arc::clone(&self.switch);
        let away = *switch.away.lock().unwrap();
        Box::pin(async move {
            if away.is_some_and(|away| away == self.of || away == to) {
                return Err(PeerError::Unreachable { peer, reason: "it is away".to_owned() });
            }
            switch.bytes_max.fetch_max(message.len(), Ordering::Relaxed);
            if let Ok(VoterRequest::SendSnapshot { .. }) = decode(message.clone(), "request") {
                switch.pieces.fetch_add(1, Ordering::Relaxed);
            }
            let inbox = switch.inboxes.lock().unwrap().get(&to).cloned();
            let inbox = inbox.ok_or_else(|| PeerError::NoAddress { peer: peer.clone() })?;
            match tokio::time::timeout(timeout, inbox.receive(message)).await {
                Ok(Ok(response)) => Ok(response),
                Ok(Err(error)) => {
                    let code = ErrorCode::Internal;
                    let message = error.to_string();
                    Err(PeerError::Refused { peer, api, code, message })
                }
                Err(_elapsed) => Err(PeerError::TimedOut { peer, api, within: timeout }),
            }
        })
    }
}

fn voter(number: i32) -> VoterId {
    VoterId { broker: BrokerId::new(number), number: 7 }
}

impl Switch {
    /// Cuts a node off. It holds no election meanwhile, which would end the leader's term when it
    /// returns.
    fn take_away(&self, node: &Node) {
        node.raft.runtime_config().elect(false);
        *self.away.lock().unwrap() = Some(node.id);
    }
}

async fn start(id: VoterId, switch: &Arc<Switch>) -> Node {
    let config = Config {
        heartbeat_interval: 100,
        election_timeout_min: 300,
        election_timeout_max: 600,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        ..Config::default()
    };
    let network = VoterNetwork::new(Arc::new(Port { of: id, switch: Arc::clone(switch) }));
    let machine = MemoryMachine::default();
    let started =
        Raft::new(id, Arc::new(config), network, MemoryLog::default(), machine.clone()).await;
    let raft = started.unwrap();
    let inbox = Arc::new(Inbox::new(raft.clone()));
    switch.inboxes.lock().unwrap().insert(id, inbox);
    Node { id, raft, machine }
}

/// Starts three voters, of which one has been elected.
async fn cluster() -> (Arc<Switch>, Vec<Node>) {
    let switch = Arc::new(Switch::default());
    let mut nodes = Vec::new();
    for number in 1..=3 {
        nodes.push(start(voter(number), &switch).await);
    }
    let voters: BTreeSet<_> = nodes.iter().map(|node| node.id).collect();
    nodes[0].raft.initialize(voters).await.unwrap();
    leader(&nodes).await;
    (switch, nodes)
}

async fn leader(nodes: &[Node]) -> &Node {
    let wait = nodes[0].raft.wait(Some(TIMEOUT));
    let metrics = wait.metrics(|metrics| metrics.current_leader.is_some(), "a leader").await;
    let leader = metrics.unwrap().current_leader.unwrap();
    nodes.iter().find(|node| node.id == leader).unwrap()
}

/// Commits a change and returns its Raft index.
async fn write(leader: &Node, number: u32) -> u64 {
    leader.raft.client_write(change(number)).await.unwrap().log_id.index
}

/// Waits until a node has applied an entry.
async fn applied(node: &Node, index: u64) {
    let wait = node.raft.wait(Some(TIMEOUT));
    wait.applied_index_at_least(Some(index), "the change").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn three_voters_elect_a_leader_and_commit() {
    let (_, nodes) = cluster().await;
    let leader = leader(&nodes).await;
    let last = write(leader, 1).await;
    for node in &nodes {
        applied(node, last).await;
        assert_eq!(node.machine.changes(), [1], "{}", node.id);
    }
}

#[tokio::test(start_paused = true)]
async fn returned_voter_gets_snapshot_in_pieces() {
    let (switch, nodes) = cluster().await;
    let leader = leader(&nodes).await;
    let away = nodes.iter().find(|node| node.id != leader.id).unwrap();
    switch.take_away(away);
    let mut last = 0;
    for number in 0..30 {
        last = write(leader, number).await;
    }
    leader.raft.trigger().snapshot().await.unwrap();
    let wait = leader.raft.wait(Some(TIMEOUT));
    let purged = |log: &openraft::RaftMetrics<_>| log.purged.is_some_and(|id| id.index == last);
    wait.metrics(purged, "the log ends with the snapshot").await.unwrap();
    assert_eq!(switch.pieces.load(Ordering::Relaxed), 0);
    *switch.away.lock().unwrap() = None;
    applied(away, last).await;
    assert_eq!(away.machine.changes(), (0..30).collect::<Vec<_>>());
    assert_eq!(switch.pieces.load(Ordering::Relaxed), 3, "30 changes of 100 KiB have 3 MiB");
    // The log continues after the snapshot.
    let last = write(leader, 30).await;
    applied(away, last).await;
}

#[tokio::test(start_paused = true)]
async fn returned_voter_gets_entries_in_small_requests() {
    let (switch, nodes) = cluster().await;
    let leader = leader(&nodes).await;
    let away = nodes.iter().find(|node| node.id != leader.id).unwrap();
    switch.take_away(away);
    let mut last = 0;
    for number in 0..10 {
        last = write(leader, number).await;
    }
    *switch.away.lock().unwrap() = None;
    let before = Instant::now();
    applied(away, last).await;
    assert!(before.elapsed() < Duration::from_secs(1), "found after {:?}", before.elapsed());
    assert_eq!(away.machine.changes(), (0..10).collect::<Vec<_>>());
    let largest = switch.bytes_max.load(Ordering::Relaxed);
    assert!((2 * CHANGE_BYTES..ENTRIES_BYTES_MAX).contains(&largest), "{largest} bytes");
}

#[test]
fn pauses_for_unreachable_voter_grow_up_to_a_bound() {
    let link = Arc::new(Port { of: voter(1), switch: Arc::default() });
    let remote = VoterNetwork::new(link).remote(voter(2));
    let pauses: Vec<_> = remote.backoff().unwrap().take(6).map(|pause| pause.as_millis()).collect();
    assert_eq!(pauses, [50, 100, 200, 400, 500, 500]);
}

#[test]
fn only_a_timeout_is_followed_by_no_pause() {
    let of = |error: &PeerError| failure::<RPCError<Types>>(error);
    let peer = "broker 2".to_owned();
    let api = "a test";
    let late = PeerError::TimedOut { peer: peer.clone(), api, within: TIMEOUT };
    assert!(matches!(of(&late), RPCError::Network(_)));
    let refused = PeerError::Unreachable { peer, reason: "connection refused".to_owned() };
    assert!(matches!(of(&refused), RPCError::Unreachable(_)));
}
