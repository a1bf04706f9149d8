//! `thalweg cluster rebuild`: has a broker copy its lost replicas from their leaders again.

use clap::Args;
use serde::Serialize;
use thalweg_client::BrokerId;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::count;

/// Options of `thalweg cluster rebuild`.
#[derive(Debug, Args)]
pub(crate) struct RebuildArgs {
    /// The broker that has lost replicas; it must be running
    #[arg(value_name = "BROKER")]
    id: i32,
    #[command(flatten)]
    connect: Connect,
}

/// The result as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct RebuildJson {
    broker: i32,
    /// The number of replicas that the broker copies.
    replicas: u32,
    /// The number of replicas without another copy.
    without_copy: u32,
}

impl RebuildArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let broker = self.id;
        let ordered = admin.rebuild_replicas(BrokerId::new(broker)).await?;
        let replicas = ordered.replicas;
        let without_copy = ordered.without_copy;
        if console.is_json() {
            return console.json(&RebuildJson { broker, replicas, without_copy });
        }
        if (replicas, without_copy) == (0, 0) {
            return Ok(console.line(&format!("broker {broker} has lost no replica"))?);
        }
        console.line(&format!("broker {broker} copies {}", count(replicas, "replica")))?;
        if without_copy > 0 {
            console.line(&format!(
                "{} without another copy: bring the old disk or folder back, or delete the topic",
                count(without_copy, "replica")
            ))?;
        }
        Ok(())
    }
}
