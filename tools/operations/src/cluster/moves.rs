//! The moves of replicas and the drains of brokers that are under way.

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{DescribedDrain, DescribedMove, Moves};
use thalweg_client::{Admin, BrokerId};

use super::balancer::ShownBalancer;
use crate::failure::Failure;
use crate::values;

/// The moves and drains that are under way.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct MoveList {
    /// `on`, `heal` or `off`.
    pub balance: Option<String>,
    pub moves: Vec<ShownMove>,
    /// A broker without replicas and vote is drained.
    pub drains: Vec<ShownDrain>,
    /// Null if the controller does not answer.
    pub balancer: Option<ShownBalancer>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownMove {
    pub topic: String,
    pub partition: i32,
    pub from: Vec<i32>,
    /// The brokers after the move; equal to `from` if it was cancelled.
    pub to: Vec<i32>,
    /// `manual`, `factor`, `grow`, `heal`, `drain`, `rack`, `disk` or `balance`.
    pub reason: String,
    /// This field and the next two count all new replicas, and are 0 while unknown.
    pub total_bytes: u64,
    pub remaining_bytes: u64,
    pub bytes_per_second: u64,
    /// The time that copying takes at the current rate.
    pub remaining_ms: Option<u64>,
    /// The reason why the move makes no progress.
    pub waits_for: Option<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownDrain {
    pub broker: i32,
    /// The number of replicas that the broker still has.
    pub replicas: u32,
    pub log_bytes: Option<u64>,
    pub voter: bool,
}

/// Asks a broker whose metadata is current.
pub async fn moves(admin: &Admin) -> Result<Moves, Failure> {
    Ok(admin.overview().await?.admin.describe_moves().await?)
}

impl MoveList {
    pub fn of(moves: &Moves) -> Self {
        let drain = |drain: &DescribedDrain| ShownDrain {
            broker: drain.broker.get(),
            replicas: drain.replicas,
            log_bytes: drain.log_bytes,
            voter: drain.is_voter,
        };
        Self {
            balance: moves.balance.clone(),
            moves: moves.moves.iter().map(shown_move).collect(),
            drains: moves.drains.iter().map(drain).collect(),
            balancer: moves.balancer.as_ref().map(ShownBalancer::of),
        }
    }
}

fn shown_move(moving: &DescribedMove) -> ShownMove {
    ShownMove {
        topic: moving.topic.clone(),
        partition: moving.partition.get(),
        from: values::broker_numbers(&moving.from),
        to: values::broker_numbers(&moving.to),
        reason: moving.reason.clone(),
        total_bytes: moving.total_bytes,
        remaining_bytes: moving.remaining_bytes,
        bytes_per_second: moving.bytes_per_second,
        remaining_ms: moving.remaining_ms,
        waits_for: moving.waits_for.clone(),
    }
}

/// One line about the state of a drain.
pub fn describe_drain(drain: &DescribedDrain) -> String {
    let DescribedDrain { broker, replicas, log_bytes, is_voter } = *drain;
    let left = match (replicas, log_bytes) {
        (0, _) if !is_voter => return drained(broker),
        (0, _) => "only its vote".to_owned(),
        (_, Some(bytes)) => {
            format!("{}, {}", values::count(replicas, "replica"), values::size(bytes))
        }
        (_, None) => values::count(replicas, "replica"),
    };
    format!("broker {broker} is draining: {left} left")
}

pub fn drained(broker: BrokerId) -> String {
    format!("broker {broker} is drained; `thalweg cluster remove {broker}` retires it")
}
