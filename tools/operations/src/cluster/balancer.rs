//! The state of the balancer, as `cluster status` and `cluster moves` show it.

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{BalancerState, Moves, Obstacle};

/// The activity of the balancer, and the things that it cannot do.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownBalancer {
    pub activity: String,
    pub settled: bool,
    pub queued: u32,
    pub pause: Option<String>,
    pub replica_skew: u32,
    pub leader_skew: u32,
    pub obstacles: Vec<ShownObstacle>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownObstacle {
    pub reason: String,
    pub partitions: u32,
    pub urgent: bool,
    pub message: String,
    pub example: Option<String>,
}

impl ShownBalancer {
    pub fn of(state: &BalancerState) -> Self {
        let obstacle = |obstacle: &Obstacle| ShownObstacle {
            reason: obstacle.reason.clone(),
            partitions: obstacle.partitions,
            urgent: obstacle.is_urgent,
            message: obstacle.message.clone(),
            example: obstacle.example.clone(),
        };
        Self {
            activity: state.activity.clone(),
            settled: state.is_settled,
            queued: state.queued,
            pause: state.pause.clone(),
            replica_skew: state.replica_skew,
            leader_skew: state.leader_skew,
            obstacles: state.obstacles.iter().map(obstacle).collect(),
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
pub fn obstacle_lines(moves: &Moves) -> impl Iterator<Item = String> {
    moves.balancer.iter().flat_map(|state| &state.obstacles).map(|obstacle| {
        let kind = if obstacle.is_urgent { "warning" } else { "note" };
        format!("{kind}: {}", describe_obstacle(obstacle))
    })
}

pub fn describe_obstacle(obstacle: &Obstacle) -> String {
    match &obstacle.example {
        Some(example) => format!("{} (example: {example})", obstacle.message),
        None => obstacle.message.clone(),
    }
}
