//! `thalweg remote status`: the store as each broker sees it, and the tiered topics.

use std::time::Duration;

use clap::Args;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::remote::{self, StoreStatus};
use thalweg_operations::values;

const HOUR_MS: u64 = 3_600_000;

/// Options of `thalweg remote status`.
#[derive(Debug, Args)]
pub(crate) struct RemoteStatusArgs {
    #[command(flatten)]
    connect: Connect,
}

impl RemoteStatusArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let status = remote::status(&self.connect.client()?.admin()).await?;
        if console.is_json() {
            return console.json(&status);
        }
        console.table(&brokers(&status))?;
        console.line("")?;
        if !status.topics.is_empty() {
            console.table(&topics(&status))?;
            console.line("")?;
        } else if status.hidden_topics == 0 {
            console.line("no topic is tiered; a topic needs remote.storage.enable=true")?;
        }
        if let Some(catalog) = &status.catalog {
            console.line(&format!("catalog: written {} ago", age(catalog.age_ms)))?;
        }
        if let Some(sweep) = &status.sweep {
            let deleted = values::count(sweep.deleted_objects, "object");
            console.line(&format!("sweep: deleted {deleted} {} ago", age(sweep.age_ms)))?;
        }
        if let Some(left) = status.hold_ms {
            // A hold of seven days must not begin as six days.
            let left = if left > HOUR_MS { left.next_multiple_of(HOUR_MS) } else { left };
            console.line(&format!(
                "hold: after the take-over, no object is deleted for another {}, except this cluster's outdated catalogs and schemas",
                age(left)
            ))?;
        }
        for (kind, lines) in [("problem", &status.problems), ("note", &status.notes)] {
            for line in lines {
                console.line(&format!("{kind}: {line}"))?;
            }
        }
        Ok(())
    }
}

fn brokers(status: &StoreStatus) -> Table {
    let mut table = Table::new(&["#broker", "state", "store"]);
    for broker in &status.brokers {
        table.row([
            broker.broker.to_string(),
            broker.state.clone(),
            broker.url.as_deref().unwrap_or("-").to_owned(),
        ]);
    }
    table
}

fn topics(status: &StoreStatus) -> Table {
    let mut table = Table::new(&[
        "topic",
        "#partitions",
        "#local size",
        "#remote size",
        "#backlog",
        "#waiting",
    ]);
    for topic in &status.topics {
        table.row([
            topic.topic.clone(),
            topic.partitions.to_string(),
            values::size(topic.log_bytes),
            topic.remote_bytes.map_or_else(|| "-".to_owned(), values::size),
            values::size(topic.backlog_bytes),
            age(topic.backlog_ms),
        ]);
    }
    table
}

pub(super) fn age(ms: u64) -> String {
    values::age(Duration::from_millis(ms))
}
