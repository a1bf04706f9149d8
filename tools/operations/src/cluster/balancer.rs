//! The state of the balancer, as `cluster status` and `cluster moves` show it.

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{BalancerState, BlockedMove, Moves};

/// The activity of the balancer, and the things that it cannot do.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownBalancer {
    /// A summary for people.
    pub activity: String,
    /// Whether nothing moves, is queued or pauses.
    pub settled: bool,
    /// An estimate of the moves and elections that wait for their turn.
    pub queued: u32,
    /// The reason why the balancer does not even out the brokers for now.
    pub pause: Option<String>,
    /// The difference between the brokers with the most and the fewest replicas.
    pub replica_skew: u32,
    /// The same for leaders.
    pub leader_skew: u32,
    /// The moves that the balancer cannot make.
    pub blocked_moves: Vec<ShownBlockedMove>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownBlockedMove {
    /// The reason that these moves would have.
    pub reason: String,
    pub partitions: u32,
    /// Whether copies are missing, a drain cannot end, or a disk fills up.
    pub urgent: bool,
    /// The cause and the remedy.
    pub message: String,
    /// One of the partitions, such as `events:0`.
    pub example: Option<String>,
}

impl ShownBalancer {
    pub fn of(state: &BalancerState) -> Self {
        let blocked = |blocked: &BlockedMove| ShownBlockedMove {
            reason: blocked.reason.clone(),
            partitions: blocked.partitions,
            urgent: blocked.is_urgent,
            message: blocked.message.clone(),
            example: blocked.example.clone(),
        };
        Self {
            activity: state.activity.clone(),
            settled: state.is_settled,
            queued: state.queued,
            pause: state.pause.clone(),
            replica_skew: state.replica_skew,
            leader_skew: state.leader_skew,
            blocked_moves: state.blocked_moves.iter().map(blocked).collect(),
        }
    }
}

/// One line about the balancer's activity; `None` if the metadata version has no balancer.
pub fn balancer_summary(moves: &Moves) -> Option<String> {
    let balance = moves.balance.as_ref()?;
    let activity = moves.balancer.as_ref().map(|state| state.activity.as_str());
    let activity = activity.unwrap_or("unknown, because the controller does not answer");
    Some(format!("balancer (balance={balance}): {activity}"))
}

/// One line for each thing that the balancer cannot do.
pub fn blocked_move_lines(moves: &Moves) -> impl Iterator<Item = String> {
    moves.balancer.iter().flat_map(|state| &state.blocked_moves).map(|blocked| {
        let kind = if blocked.is_urgent { "warning" } else { "note" };
        format!("{kind}: {}", describe_blocked_move(blocked))
    })
}

pub fn describe_blocked_move(blocked: &BlockedMove) -> String {
    match &blocked.example {
        Some(example) => format!("{} (example: {example})", blocked.message),
        None => blocked.message.clone(),
    }
}
