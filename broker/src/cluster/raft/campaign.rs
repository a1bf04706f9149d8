//! The timers of a node. The leader sends heartbeats. Any other voter holds an election when `elections` finds one due and a
//! majority supports it.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use thalweg_storage::defects::{Defect, planted};

use super::node::Node;
use crate::base::Monotonic;
use crate::cluster::peers::{BrokerLink, ClusterCall, ClusterReply};
use crate::cluster::voters::{VoterId, Voters};

/// The interval of the leader's messages to the other voters.
const HEARTBEAT: Duration = Duration::from_millis(200);

/// The time for another voter to say whether it supports an election.
const SUPPORT_TIMEOUT: Duration = Duration::from_millis(200);

/// Runs as long as the broker.
pub(super) async fn run(node: &Node, calls: &dyn BrokerLink) {
    let mut role = node.raft.server_metrics();
    loop {
        if node.leads() {
            drop(node.raft.trigger().heartbeat().await);
        }
        if node.leads_majority() {
            node.elections().leader_seen(node.now());
        }
        let voters = node.voters();
        let left = next_election(node, &voters).map(|due| due.since(node.now()));
        if left == Some(Duration::ZERO) {
            hold_election(node, &voters, calls).await;
            continue;
        }
        tokio::select! {
            () = tokio::time::sleep(left.unwrap_or(HEARTBEAT).min(HEARTBEAT)) => {}
            // Both may bring an election forward.
            () = node.until_leader_ended() => {}
            Ok(()) = role.changed() => {}
        }
    }
}

/// The time of this node's next election; `None` if it leads, or must not.
fn next_election(node: &Node, voters: &Voters) -> Option<Monotonic> {
    if node.leads() || !node.may_lead() || !voters.all().contains(&node.voter) {
        return None;
    }
    let elections = node.elections();
    // Without other voters there is no leader to wait for.
    Some(if voters.only().is_some() { elections.not_before() } else { elections.due() })
}

async fn hold_election(node: &Node, voters: &Voters, calls: &dyn BrokerLink) {
    let is_supported =
        planted(Defect::ElectWithoutSupport) || is_supported(node, voters, calls).await;
    // Meanwhile this node may have voted for another candidate, or the leader may be back.
    if next_election(node, voters).is_none_or(|due| due > node.now()) {
        return;
    }
    if is_supported {
        tracing::info!("no controller answers: asking the voters to elect this broker");
        drop(node.raft.trigger().elect().await);
        node.elections().attempted(node.now(), fastrand::f64());
    } else {
        node.elections().unsupported(node.now(), fastrand::f64());
    }
}

/// Asks the other voters before the election. A voter that was cut off would otherwise raise the term again and again, and
/// depose the leader when it is back.
async fn is_supported(node: &Node, voters: &Voters, calls: &dyn BrokerLink) -> bool {
    let Some(last) = node.last() else { return false };
    let others = voters.all().into_iter().filter(|voter| *voter != node.voter);
    let ask = |voter: VoterId| async move {
        let call = ClusterCall::SupportElection { to: voter, last };
        let answer = calls.call_broker(voter.broker, call, SUPPORT_TIMEOUT).await;
        matches!(answer, Ok(ClusterReply::Election(true))).then_some(voter)
    };
    let mut answers: FuturesUnordered<_> = others.map(ask).collect();
    let mut supporters = BTreeSet::from([node.voter]);
    // The silent leader is among those that are asked, so do not wait for all.
    while !voters.is_majority(|voter| supporters.contains(voter)) {
        let Some(answer) = answers.next().await else { return false };
        supporters.extend(answer);
    }
    true
}
