//! `thalweg cluster moves`: shows the moves and drains that are under way, or waits for their end.

use std::time::Duration;

use clap::Args;
use thalweg_client::admin::{BalancerState, DescribedMove, Moves};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::cluster::{
    self, MoveList, balancer_summary, blocked_move_lines, describe_drain,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use super::watch::{Remaining, WaitLimit};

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

impl MovesArgs {
    pub(in crate::cluster) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let moves = if self.wait {
            self.limit.watch(&admin, console, |moves, state| Ok(remaining(moves, state))).await?
        } else {
            cluster::moves(&admin).await?
        };
        if console.is_json() { console.json(&MoveList::of(&moves)) } else { show(&moves, console) }
    }
}

fn remaining(moves: &Moves, balancer: &BalancerState) -> Option<Remaining> {
    if moves.moves.is_empty() && balancer.is_settled {
        return None;
    }
    let mut remaining = Remaining::of(&moves.moves);
    remaining.replicas += u64::from(balancer.queued);
    remaining.waits_for = remaining.waits_for.or_else(|| balancer.pause.clone());
    Some(remaining)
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
    for line in moves.drains.iter().map(describe_drain).chain(blocked_move_lines(moves)) {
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
