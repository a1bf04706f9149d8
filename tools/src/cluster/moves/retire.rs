//! `thalweg cluster retire`: drains brokers and removes them, in one command for programs that
//! shrink a cluster.

use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::{Admin, BrokerId};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::cluster::drain_warnings;
use thalweg_operations::failure::Failure;
use thalweg_operations::values;
use tokio::net::lookup_host;
use tokio::time::timeout;

use super::drain::remaining;
use super::watch::WaitLimit;
use crate::complete;

/// The time to resolve `--broker-host`. Without an answer, the broker may exist.
const LOOKUP_MAX: Duration = Duration::from_secs(30);

/// Options of `thalweg cluster retire`.
#[derive(Debug, Args)]
#[command(
    after_help = "The same as `thalweg cluster drain` and then `thalweg cluster remove`. Interrupting the command does not end \
    the drains; running it again completes the work."
)]
pub(crate) struct RetireArgs {
    /// The broker; it exits once it is removed
    #[arg(value_name = "BROKER", value_parser = clap::value_parser!(i32).range(0..), add = ArgValueCandidates::new(complete::brokers))]
    id: i32,
    /// Retire every broker with this or a higher number, and succeed if there is none
    #[arg(long)]
    and_higher: bool,
    /// The highest number that a broker can have; if BROKER is higher, the command succeeds without
    /// a connection
    #[arg(long, value_name = "NUMBER", env = "THALWEG_HIGHEST_BROKER", requires = "and_higher", value_parser = clap::value_parser!(i32).range(0..))]
    highest: Option<i32>,
    /// The host name that BROKER has if it exists; if the name resolves, --highest is ignored
    #[arg(long, value_name = "HOST", env = "THALWEG_BROKER_HOST", requires = "and_higher")]
    broker_host: Option<String>,
    #[command(flatten)]
    limit: WaitLimit,
    #[command(flatten)]
    connect: Connect,
}

/// The result as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Retired {
    /// The brokers that were drained and removed.
    removed: Vec<i32>,
}

impl RetireArgs {
    pub(in crate::cluster) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        if self.highest.is_some_and(|highest| highest < self.id) && !self.host_may_exist().await {
            return self.show(&[], console);
        }
        let admin = self.connect.client()?.admin();
        let brokers = self.brokers(&admin).await?;
        let warnings = drain_warnings(&admin, &brokers).await;
        start_drains(&admin, &brokers).await?;
        for warning in &warnings {
            console.note(warning);
        }
        for &broker in &brokers {
            console.note(&format!("draining broker {broker}"));
            self.limit
                .watch(&admin, console, |moves, state| remaining(broker, moves, state))
                .await?;
        }
        for &broker in &brokers {
            if !admin.remove_broker(broker, false).await?.removed {
                return Err(Failure::failed(format!(
                    "broker {broker} is not removed, because it has records that no other broker has: run the command again"
                )));
            }
        }
        self.show(&brokers, console)
    }

    async fn host_may_exist(&self) -> bool {
        let Some(host) = &self.broker_host else { return false };
        let lookup = timeout(LOOKUP_MAX, lookup_host((host.as_str(), 0))).await;
        !matches!(lookup, Ok(Err(_)))
    }

    async fn brokers(&self, admin: &Admin) -> Result<Vec<BrokerId>, Failure> {
        if !self.and_higher {
            return Ok(vec![BrokerId::new(self.id)]);
        }
        let all = admin.overview().await?.cluster.brokers;
        Ok(all.iter().map(|broker| broker.id).filter(|id| id.get() >= self.id).collect())
    }

    fn show(&self, removed: &[BrokerId], console: &mut Console) -> Result<(), Failure> {
        if console.is_json() {
            return console.json(&Retired { removed: values::broker_numbers(removed) });
        }
        if removed.is_empty() {
            console.line(&format!("no broker has the number {} or a higher number", self.id))?;
        }
        for broker in removed {
            console.line(&format!("broker {broker} is drained and removed"))?;
        }
        Ok(())
    }
}

/// Starts all drains at once, so that no replica moves to a broker that leaves, too. If the
/// controller refuses a drain, cancels the drains that this call has started.
async fn start_drains(admin: &Admin, brokers: &[BrokerId]) -> Result<(), Failure> {
    if brokers.is_empty() {
        return Ok(());
    }
    let running = admin.describe_moves().await?.drains;
    let mut started = Vec::new();
    // The newest brokers are the least likely to be voters, whose drain changes the quorum even if
    // it is cancelled.
    for &broker in brokers.iter().rev() {
        if let Err(refusal) = admin.drain_broker(broker).await {
            for broker in started {
                admin.cancel_drain(broker).await?;
            }
            return Err(refusal.into());
        }
        if running.iter().all(|drain| drain.broker != broker) {
            started.push(broker);
        }
    }
    Ok(())
}
