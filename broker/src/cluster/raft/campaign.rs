//! Holds an election when `elections` finds one due and a majority of the voters supports it.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::MissedTickBehavior;

use super::node::Node;
use crate::cluster::peers::{BrokerLink, ClusterCall, ClusterReply};
use crate::cluster::voters::{VoterId, Voters};

/// The interval in which a voter checks whether an election is due.
const TICK: Duration = Duration::from_millis(25);

/// The time for another voter to say whether it supports an election.
const SUPPORT_TIMEOUT: Duration = Duration::from_millis(200);

/// Runs as long as the broker.
pub(super) async fn run(node: &Node, calls: &dyn BrokerLink) {
    let mut ticks = tokio::time::interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        node.raft.runtime_config().heartbeat(!node.is_full());
        if node.is_full() {
            continue;
        }
        if node.leads_majority() {
            node.elections().leader_seen(node.now());
            continue;
        }
        let voters = node.voters();
        if !node.leads() && voters.all().contains(&node.voter) && is_due(node, &voters) {
            if is_supported(node, &voters, calls).await {
                tracing::info!("no controller answers: asking the voters to elect this broker");
                drop(node.raft.trigger().elect().await);
            }
            node.elections().attempted(node.now(), fastrand::f64());
        }
    }
}

fn is_due(node: &Node, voters: &Voters) -> bool {
    let (elections, now) = (node.elections(), node.now());
    // Without other voters there is no leader to wait for.
    if voters.only().is_some() { elections.may_start(now) } else { elections.is_due(now) }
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
    let answers = join_all(others.map(ask)).await;
    let supporters: BTreeSet<VoterId> = answers.into_iter().flatten().chain([node.voter]).collect();
    let has_majority = |group: &Vec<VoterId>| {
        2 * group.iter().filter(|voter| supporters.contains(voter)).count() > group.len()
    };
    voters.groups.iter().all(has_majority)
}
