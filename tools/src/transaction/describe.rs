//! `thalweg transaction describe`.

use std::io;

use clap::Args;
use clap_complete::ArgValueCandidates;
use futures_util::future::join_all;
use thalweg_client::{Admin, Offset, OffsetQuery, TimestampMs};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::failure::Failure;
use thalweg_operations::transactions::{ReadableEnds, ShownTransaction, TransactionPartition};
use thalweg_operations::values;
use thalweg_units::timestamp;

use crate::complete;

/// Options of `thalweg transaction describe`.
#[derive(Debug, Args)]
pub(crate) struct DescribeArgs {
    /// The transactional id
    #[arg(add = ArgValueCandidates::new(complete::transactions))]
    id: String,
    #[command(flatten)]
    connect: Connect,
}

impl DescribeArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let described = admin.describe_transaction(&self.id).await?;
        let mut shown = ShownTransaction::new(described, wall_clock());
        let found = join_all(shown.partitions.iter().map(|it| ends(&admin, it))).await;
        for (partition, ends) in shown.partitions.iter_mut().zip(found) {
            partition.ends = Some(ends);
        }
        if console.is_json() { console.json(&shown) } else { Ok(print(&shown, console)?) }
    }
}

/// A partition without a leader may be the reason why the transaction does not end, so it does not
/// fail the command.
async fn ends(admin: &Admin, at: &TransactionPartition) -> ReadableEnds {
    let Ok(stable) = admin.last_stable_offset(&at.topic, at.partition).await else {
        return ReadableEnds::default();
    };
    let latest = admin.list_offset(&at.topic, at.partition, OffsetQuery::Latest).await;
    ReadableEnds {
        last_stable_offset: Some(stable.get()),
        high_watermark: latest.ok().map(|it| it.offset).map(Offset::get),
    }
}

fn print(shown: &ShownTransaction, console: &mut Console) -> io::Result<()> {
    console.line(&format!("transactional id {}: {}", shown.id(), shown.state))?;
    let producer = shown.producer;
    let epoch = shown.producer_epoch;
    let timeout = shown.timeout();
    console.line(&format!("producer {producer} with epoch {epoch}, timeout {timeout}"))?;
    if let Some(start) = shown.started_at {
        let start = timestamp::print(TimestampMs::new(start));
        console.line(&format!("began {} ago, at {start}", shown.age()))?;
    }
    if shown.partitions.is_empty() {
        return Ok(());
    }
    let mut table =
        Table::new(&["topic", "#partition", "#last stable", "#?high watermark", "#held back"]);
    for partition in &shown.partitions {
        let ReadableEnds { last_stable_offset: stable, high_watermark: end } =
            partition.ends.unwrap_or_default();
        let held_back = end.zip(stable).map(|(end, stable)| (end - stable).max(0));
        let numbers =
            [stable, end, held_back].map(|number| number.map_or("?".to_owned(), values::grouped));
        table.row(
            [partition.topic.clone(), partition.partition.to_string()].into_iter().chain(numbers),
        );
    }
    console.line("")?;
    console.table(&table)
}
