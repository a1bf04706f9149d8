//! `thalweg cluster drain`: moves all replicas away from a broker, so that it can be removed
//! without giving up a copy.

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::admin::{BalancerState, Moves};
use thalweg_client::{Admin, BrokerId};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::cluster::{check_drain, describe_blocked_move, drain_warnings, drained};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use super::watch::{Remaining, WaitLimit};
use crate::complete;

/// Options of `thalweg cluster drain`.
#[derive(Debug, Args)]
#[command(
    after_help = "The broker keeps running, and gives up each replica only once its new copy is in sync. Interrupting the \
    command does not end the drain; running it again shows the progress again. `thalweg cluster remove` then retires the broker."
)]
pub(crate) struct DrainArgs {
    /// The broker that is to be retired
    #[arg(value_name = "BROKER", value_parser = clap::value_parser!(i32).range(0..), add = ArgValueCandidates::new(complete::brokers))]
    id: i32,
    /// End the drain, so that the broker may get replicas again
    #[arg(long, conflicts_with_all = ["dry_run", "no_wait", "wait_max"])]
    cancel: bool,
    /// Only check whether the other brokers can take its replicas, and have room for them
    #[arg(long, visible_alias = "validate", conflicts_with_all = ["no_wait", "wait_max"])]
    dry_run: bool,
    /// Start the drain, and do not wait for its end
    #[arg(long, conflicts_with = "wait_max")]
    no_wait: bool,
    #[command(flatten)]
    limit: WaitLimit,
    #[command(flatten)]
    connect: Connect,
}

/// The result as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct DrainReport {
    broker: i32,
    /// `drained`, `draining`, `cancelled` or `could drain`.
    done: &'static str,
    /// The number of replicas that the broker has.
    replicas: u32,
    /// The racks whose loss would stop writes after the drain.
    warnings: Vec<String>,
}

impl DrainArgs {
    pub(in crate::cluster) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let broker = BrokerId::new(self.id);
        let mut replicas = count_replicas(&admin, broker).await?;
        let counted = values::count(replicas, "replica");
        let warnings = self.start(&admin, broker).await?;
        for warning in &warnings {
            console.note(warning);
        }
        let (done, line) = if self.cancel {
            ("cancelled", format!("broker {broker} is not draining, and may get replicas again"))
        } else if self.dry_run {
            ("could drain", format!("could drain broker {broker}: {counted} would move"))
        } else if self.no_wait {
            let hint = "`thalweg cluster moves` shows the progress";
            ("draining", format!("broker {broker} is draining: {counted} to move; {hint}"))
        } else {
            console.note(&format!("draining broker {broker}: {counted} to move"));
            self.limit
                .watch(&admin, console, |moves, state| remaining(broker, moves, state))
                .await?;
            replicas = 0;
            ("drained", drained(broker))
        };
        if console.is_json() {
            return console.json(&DrainReport { broker: broker.get(), done, replicas, warnings });
        }
        Ok(console.line(&line)?)
    }

    /// Starts, cancels or checks the drain. Returns the warnings about its result.
    async fn start(&self, admin: &Admin, broker: BrokerId) -> Result<Vec<String>, Failure> {
        if self.cancel {
            admin.cancel_drain(broker).await?;
            return Ok(Vec::new());
        }
        if self.dry_run {
            return check_drain(admin, broker).await;
        }
        let warnings = drain_warnings(admin, &[broker]).await;
        admin.drain_broker(broker).await?;
        Ok(warnings)
    }
}

/// 0 for an unknown broker, which the controller refuses.
async fn count_replicas(admin: &Admin, broker: BrokerId) -> Result<u32, Failure> {
    let brokers = admin.overview().await?.cluster.brokers;
    Ok(brokers.iter().find(|it| it.id == broker).map_or(0, |it| it.replicas))
}

/// The work until the broker is drained; `None` if it is.
pub(super) fn remaining(
    broker: BrokerId,
    moves: &Moves,
    balancer: &BalancerState,
) -> Result<Option<Remaining>, Failure> {
    let Some(drain) = moves.drains.iter().find(|drain| drain.broker == broker) else {
        return Err(Failure::failed(format!(
            "broker {broker} is not draining any more: somebody has cancelled the drain, or removed the broker"
        )));
    };
    if drain.replicas == 0 {
        let waits_for = Some(format!("broker {broker} is still a voter"));
        return Ok(drain.is_voter.then_some(Remaining { waits_for, ..Remaining::default() }));
    }
    let leaving = || {
        moves
            .moves
            .iter()
            .filter(|moving| moving.from.contains(&broker) && !moving.to.contains(&broker))
    };
    let copied =
        leaving().map(|moving| moving.total_bytes.saturating_sub(moving.remaining_bytes)).sum();
    let moving = Remaining::of(leaving());
    // A move that targets this broker must end before the drain can move that replica away.
    let earlier = Remaining::of(moves.moves.iter().filter(|it| it.to.contains(&broker)));
    let blocked = balancer.blocked_moves.iter().find(|blocked| blocked.reason == "drain");
    Ok(Some(Remaining {
        replicas: drain.replicas.into(),
        // Queued replicas have no move yet, so only the broker's own report includes their size.
        bytes: drain.log_bytes.unwrap_or(0).saturating_sub(copied).max(moving.bytes),
        bytes_per_second: moving.bytes_per_second,
        waits_for: blocked.map(describe_blocked_move).or(moving.waits_for).or(earlier.waits_for),
    }))
}

#[cfg(test)]
mod tests {
    use thalweg_client::PartitionIndex;
    use thalweg_client::admin::{DescribedDrain, DescribedMove};

    use super::*;

    const DRAINED: BrokerId = BrokerId::new(1);

    fn moving(from: i32, remaining_bytes: u64) -> DescribedMove {
        DescribedMove {
            topic: "events".to_owned(),
            partition: PartitionIndex::new(0),
            from: vec![BrokerId::new(from)],
            to: vec![BrokerId::new(4)],
            reason: "drain".to_owned(),
            total_bytes: 1_000,
            remaining_bytes,
            bytes_per_second: 50,
            remaining_ms: None,
            waits_for: None,
        }
    }

    fn check(replicas: u32, is_voter: bool, moves: Vec<DescribedMove>) -> Option<Remaining> {
        let drain = DescribedDrain { broker: DRAINED, replicas, log_bytes: Some(5_000), is_voter };
        let balancer = BalancerState {
            activity: String::new(),
            is_settled: false,
            queued: 0,
            pause: None,
            replica_skew: 0,
            leader_skew: 0,
            blocked_moves: Vec::new(),
        };
        let moves = Moves { balance: None, moves, drains: vec![drain], balancer: None };
        remaining(DRAINED, &moves, &balancer).unwrap()
    }

    #[test]
    fn progress_counts_queued_replicas_and_copied_bytes() {
        let found = check(5, false, vec![moving(1, 400), moving(2, 100)]);
        let expected =
            Remaining { replicas: 5, bytes: 4_400, bytes_per_second: 50, waits_for: None };
        assert_eq!(found, Some(expected));
    }

    #[test]
    fn drain_names_the_move_for_which_it_waits() {
        let to = vec![DRAINED, BrokerId::new(4)];
        let waits_for = Some("broker 4 is down".to_owned());
        let found = check(1, false, vec![DescribedMove { to, waits_for, ..moving(1, 400) }]);
        assert_eq!(found.unwrap().waits_for.unwrap(), "events:0: broker 4 is down");
    }

    #[test]
    fn drain_ends_only_without_the_vote() {
        let waits_for = check(0, true, Vec::new()).unwrap().waits_for.unwrap();
        assert_eq!(waits_for, "broker 1 is still a voter");
        assert_eq!(check(0, false, Vec::new()), None);
    }
}
