//! The timers of a node. The leader sends heartbeats. Any other voter holds an election when
//! `elections` finds one due and a majority supports it.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use openraft::async_runtime::WatchReceiver;
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};
use tokio::time::{Instant, MissedTickBehavior, timeout_at};

use super::log_store::RaftLog;
use super::node::{HEARTBEAT, RaftNode};
use crate::metadata::entry_id::Term;
use crate::metadata::voters::{VoterId, Voters};
use crate::peers::{BrokerLink, ClusterCall, ClusterReply};

/// The time for another voter to say whether it supports an election. The connection may have to be
/// opened first.
const SUPPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// The least time for the remaining answers after a voter has refused its support.
const AFTER_REFUSAL: Duration = Duration::from_millis(200);

/// The time for telling the other voters that the leader has resigned.
const TELL_MAX: Duration = Duration::from_millis(200);

/// Runs as long as the broker.
pub(super) async fn run(node: &RaftNode, calls: &dyn BrokerLink) {
    tokio::join!(send_heartbeats(node, calls), hold_elections(node, calls));
}

/// Tells the other voters that this node no longer leads. A voter that is not reached notices the
/// silence later.
pub(super) async fn tell_resigned(node: &RaftNode, calls: &dyn BrokerLink) {
    let tell = |to: VoterId| calls.call_broker(to.broker, ClusterCall::Resigned, TELL_MAX);
    join_all(node.others().into_iter().map(tell)).await;
}

async fn send_heartbeats(node: &RaftNode, calls: &dyn BrokerLink) {
    let mut ticks = tokio::time::interval(HEARTBEAT);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // Bounded by the timeouts of the messages.
    let mut messages = FuturesUnordered::new();
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = node.stepped_down.notified() => {}
            Some(()) = messages.next() => continue,
        }
        node.review();
        if let Some(vote) = node.leading_vote() {
            // The heartbeats of `openraft` find the entries that a voter lacks. But each waits for
            // the answer to the last one, and both nodes may be waiting for their disks.
            drop(node.raft.trigger().heartbeat().await);
            let keep_alive = |voter| node.network.keep_alive(voter, vote).boxed();
            messages.extend(node.others().into_iter().map(keep_alive));
        } else if node.state.leadership().must_notify(node.state.now()) {
            messages.push(tell_resigned(node, calls).boxed());
        }
        if node.leads_majority() {
            node.state.leader_replaced();
        }
    }
}

async fn hold_elections(node: &RaftNode, calls: &dyn BrokerLink) {
    let mut role = node.raft.server_metrics();
    loop {
        let voters = node.voters();
        let left = next_election(node, &voters).map(|due| due.since(node.state.now()));
        if left == Some(Duration::ZERO) {
            hold_election(node, &voters, calls).await;
            continue;
        }
        tokio::select! {
            () = tokio::time::sleep(left.unwrap_or(HEARTBEAT).min(HEARTBEAT)) => {}
            // Both may bring an election forward.
            () = node.state.hastened.notified() => {}
            Ok(()) = role.changed() => {}
        }
    }
}

/// The time of this node's next election; `None` if it leads, or must not.
fn next_election(node: &RaftNode, voters: &Voters) -> Option<Monotonic> {
    // The write may be that of a vote, and another election would make that vote useless.
    let is_writing = node.state.log(RaftLog::is_writing)?;
    if is_writing || node.leads() || !node.may_lead() || !voters.all().contains(&node.voter) {
        return None;
    }
    let elections = node.state.elections();
    // Without other voters there is no leader to wait for.
    Some(if voters.only().is_some() { elections.not_before() } else { elections.due() })
}

async fn hold_election(node: &RaftNode, voters: &Voters, calls: &dyn BrokerLink) {
    let state = &node.state;
    state.elections().asked(state.now());
    let is_supported = is_supported(node, voters, calls).await;
    // Meanwhile this node may have supported another candidate, or the leader may be back.
    if next_election(node, voters).is_none_or(|due| due > state.now()) {
        return;
    }
    if is_supported {
        tracing::info!("no controller answers: asking the voters to elect this broker");
        let vote = state.log(RaftLog::vote).flatten();
        let term = Term::new(vote.map_or(0, |vote| vote.leader_id.term));
        state.elections().began_election(state.now(), term, node.others().len(), fastrand::f64());
        state.leadership().began_election();
        let asks_for_support = false;
        drop(node.raft.trigger().elect(asks_for_support).await);
    } else {
        state.elections().unsupported(state.now(), fastrand::f64());
    }
}

/// Asks the other voters before the election. A voter that was cut off would otherwise raise the
/// term again and again, and depose the leader when it is back.
async fn is_supported(node: &RaftNode, voters: &Voters, calls: &dyn BrokerLink) -> bool {
    if planted(Defect::ElectWithoutSupport) {
        return true;
    }
    let Some(last) = node.state.log(RaftLog::last) else { return false };
    let ask = |voter: VoterId| async move {
        let call = ClusterCall::SupportElection { to: voter, last };
        (voter, calls.call_broker(voter.broker, call, SUPPORT_TIMEOUT).await)
    };
    let mut answers: FuturesUnordered<_> = node.others().into_iter().map(ask).collect();
    let mut supporters = BTreeSet::from([node.voter]);
    let began = Instant::now();
    let mut deadline = began + SUPPORT_TIMEOUT;
    // The silent leader is among those that are asked, so do not wait for all.
    while !voters.is_majority(|voter| supporters.contains(voter)) {
        match timeout_at(deadline, answers.next()).await {
            Ok(Some((voter, Ok(ClusterReply::Election(true))))) => {
                supporters.insert(voter);
            }
            // A refusal shortens the wait for the remaining answers.
            Ok(Some((_, Ok(_)))) => {
                deadline = deadline.min(Instant::now() + began.elapsed().max(AFTER_REFUSAL));
            }
            Ok(Some((_, Err(_)))) => {}
            Ok(None) | Err(_) => return false,
        }
    }
    true
}
