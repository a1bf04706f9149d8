//! `thalweg cluster broker`: one broker with its disks and its settings.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::cluster::{self, BrokerStatus};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use crate::complete;

/// Options of `thalweg cluster broker`.
#[derive(Debug, Args)]
pub(crate) struct BrokerArgs {
    /// The broker's number
    #[arg(value_name = "BROKER", value_parser = clap::value_parser!(i32).range(0..), add = ArgValueCandidates::new(complete::brokers))]
    id: i32,
    /// Also show settings that have their default value
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    connect: Connect,
}

impl BrokerArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let broker = cluster::describe_broker(&self.connect.client()?.admin(), self.id).await?;
        if console.is_json() {
            return console.json(&broker);
        }
        print_status(&broker.status, console)?;
        if let Some(problem) = &broker.problem {
            console.line(&format!("\n{problem}"))?;
        }
        if let Some(error) = &broker.settings_error {
            return Ok(console.line(&format!("\nthe settings are not shown: {error}"))?);
        }
        let mut table = Table::new(&["setting", "from", "~value"]);
        for setting in broker.settings.iter().filter(|it| self.all || !it.is_default()) {
            table.row([setting.key.clone(), setting.source.clone(), setting.readable_value()]);
        }
        console.line("")?;
        Ok(console.table(&table)?)
    }
}

fn print_status(status: &BrokerStatus, console: &mut Console) -> Result<(), Failure> {
    let BrokerStatus { broker, host, port, version, .. } = status;
    let draining = if status.draining == Some(true) { ", draining" } else { "" };
    console.line(&format!(
        "broker {broker} at {host}:{port}   {}{draining}   release {version}\n{}, of which {} lead",
        status.health.health,
        values::count(status.replicas, "replica"),
        values::grouped(status.leaders),
    ))?;
    if status.directories.is_empty() {
        return Ok(());
    }
    let mut table = Table::new(&["folder", "state", "#free", "#of", "#replicas"]);
    for directory in &status.directories {
        let free = values::size(directory.free_bytes);
        let total = values::size(directory.total_bytes);
        table.row([
            directory.path.clone(),
            directory.state.clone(),
            free,
            total,
            values::grouped(directory.replicas),
        ]);
    }
    console.line("")?;
    Ok(console.table(&table)?)
}
