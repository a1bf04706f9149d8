//! The state of the balancer, as `cluster status` and `cluster moves` show it.

use serde::Serialize;
use thalweg_client::{BalancerState, Moves, Obstacle};

/// The state in JSON.
#[derive(Serialize)]
pub(in crate::cluster) struct ShownBalancer<'a> {
    activity: &'a str,
    settled: bool,
    queued: u32,
    pause: Option<&'a str>,
    replica_skew: u32,
    leader_skew: u32,
    obstacles: Vec<ShownObstacle<'a>>,
}

#[derive(Serialize)]
struct ShownObstacle<'a> {
    reason: &'a str,
    partitions: u32,
    urgent: bool,
    message: &'a str,
    example: Option<&'a str>,
}

impl<'a> ShownBalancer<'a> {
    pub(in crate::cluster) fn of(state: &'a BalancerState) -> Self {
        let obstacle = |obstacle: &'a Obstacle| ShownObstacle {
            reason: &obstacle.reason,
            partitions: obstacle.partitions,
            urgent: obstacle.is_urgent,
            message: &obstacle.message,
            example: obstacle.example.as_deref(),
        };
        Self {
            activity: &state.activity,
            settled: state.is_settled,
            queued: state.queued,
            pause: state.pause.as_deref(),
            replica_skew: state.replica_skew,
            leader_skew: state.leader_skew,
            obstacles: state.obstacles.iter().map(obstacle).collect(),
        }
    }
}

/// One line about the balancer's activity; `None` if the metadata version has no balancer.
pub(in crate::cluster) fn balancer_summary(moves: &Moves) -> Option<String> {
    let balance = moves.balance.as_ref()?;
    let activity = moves.balancer.as_ref().map(|state| state.activity.as_str());
    let activity = activity.unwrap_or("unknown, because the controller does not answer");
    Some(format!("balancer (balance={balance}): {activity}"))
}

/// One line for each thing that the balancer cannot do.
pub(in crate::cluster) fn obstacle_lines(moves: &Moves) -> impl Iterator<Item = String> {
    moves.balancer.iter().flat_map(|state| &state.obstacles).map(|obstacle| {
        let kind = if obstacle.is_urgent { "warning" } else { "note" };
        format!("{kind}: {}", describe_obstacle(obstacle))
    })
}

pub(super) fn describe_obstacle(obstacle: &Obstacle) -> String {
    match &obstacle.example {
        Some(example) => format!("{} (example: {example})", obstacle.message),
        None => obstacle.message.clone(),
    }
}
