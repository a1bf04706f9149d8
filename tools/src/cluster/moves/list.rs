//! `thalweg cluster moves`: shows the moves and drains that are under way, or waits for their end.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use thalweg_client::{BalancerState, DescribedDrain, DescribedMove, Moves};

use super::balancer::{ShownBalancer, balancer_summary, obstacle_lines};
use super::drain::describe_drain;
use super::watch::{Remaining, WaitLimit};
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::table::Table;
use crate::values;

/// Options of `thalweg cluster moves`.
#[derive(Debug, Args)]
#[command(mut_arg("wait_max", |option| option.requires("wait")))]
pub(crate) struct MovesArgs {
    /// First wait until no move is left, and the balancer has done all that it can
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    limit: WaitLimit,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Serialize)]
struct Shown<'a> {
    balance: Option<&'a str>,
    moves: Vec<ShownMove<'a>>,
    drains: Vec<ShownDrain>,
    balancer: Option<ShownBalancer<'a>>,
}

#[derive(Serialize)]
struct ShownMove<'a> {
    topic: &'a str,
    partition: i32,
    from: Vec<i32>,
    to: Vec<i32>,
    reason: &'a str,
    total_bytes: u64,
    remaining_bytes: u64,
    bytes_per_second: u64,
    remaining_ms: Option<u64>,
    waits_for: Option<&'a str>,
}

#[derive(Serialize)]
struct ShownDrain {
    broker: i32,
    replicas: u32,
    log_bytes: Option<u64>,
    voter: bool,
}

impl MovesArgs {
    pub(in crate::cluster) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let moves = if self.wait {
            self.limit.watch(&admin, console, |moves, state| Ok(remaining(moves, state))).await?
        } else {
            admin.survey().await?.admin.describe_moves().await?
        };
        if console.is_json() { console.json(&shown(&moves)) } else { show(&moves, console) }
    }
}

fn remaining(moves: &Moves, balancer: &BalancerState) -> Option<Remaining> {
    if moves.moves.is_empty() && balancer.is_settled {
        return None;
    }
    let mut remaining = Remaining::of(&moves.moves);
    remaining.replicas += u64::from(balancer.queued);
    remaining.hindrance = remaining.hindrance.or_else(|| balancer.pause.clone());
    Some(remaining)
}

fn shown(moves: &Moves) -> Shown<'_> {
    let drain = |drain: &DescribedDrain| ShownDrain {
        broker: drain.broker.get(),
        replicas: drain.replicas,
        log_bytes: drain.log_bytes,
        voter: drain.is_voter,
    };
    Shown {
        balance: moves.balance.as_deref(),
        moves: moves.moves.iter().map(shown_move).collect(),
        drains: moves.drains.iter().map(drain).collect(),
        balancer: moves.balancer.as_ref().map(ShownBalancer::of),
    }
}

fn shown_move(moving: &DescribedMove) -> ShownMove<'_> {
    ShownMove {
        topic: &moving.topic,
        partition: moving.partition.get(),
        from: values::broker_numbers(&moving.from),
        to: values::broker_numbers(&moving.to),
        reason: &moving.reason,
        total_bytes: moving.total_bytes,
        remaining_bytes: moving.remaining_bytes,
        bytes_per_second: moving.bytes_per_second,
        remaining_ms: moving.remaining_ms,
        waits_for: moving.waits_for.as_deref(),
    }
}

fn show(moves: &Moves, console: &mut Console) -> Result<(), Failure> {
    let Some(summary) = balancer_summary(moves) else {
        return Ok(console.line(
            "no moves: they need a higher metadata version; see `thalweg cluster upgrade --help`",
        )?);
    };
    if moves.moves.is_empty() {
        console.line("no moves")?;
    } else {
        console.table(&table(&moves.moves))?;
        console.line("")?;
    }
    console.line(&summary)?;
    for line in moves.drains.iter().map(describe_drain).chain(obstacle_lines(moves)) {
        console.line(&line)?;
    }
    Ok(())
}

fn table(moves: &[DescribedMove]) -> Table {
    let heads =
        ["partition", "from", "to", "reason", "#left", "#?of", "#?rate", "#needs", "~waiting"];
    let mut table = Table::new(&heads);
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    for moving in moves {
        let size = |bytes| or_dash((moving.total_bytes > 0).then(|| values::size(bytes)));
        let rate = Some(moving.bytes_per_second).filter(|rate| *rate > 0);
        let reason = if moving.from == moving.to { "cancelled" } else { &moving.reason };
        table.row([
            format!("{}:{}", moving.topic, moving.partition),
            values::brokers(&moving.from),
            values::brokers(&moving.to),
            reason.to_owned(),
            size(moving.remaining_bytes),
            size(moving.total_bytes),
            or_dash(rate.map(|rate| format!("{}/s", values::size(rate)))),
            or_dash(moving.remaining_ms.map(|ms| values::age(Duration::from_millis(ms)))),
            moving.waits_for.clone().unwrap_or_default(),
        ]);
    }
    table
}
