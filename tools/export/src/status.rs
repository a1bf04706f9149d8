//! `thalweg export status`: the size, the lag and the gaps of tables.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use thalweg_client::{Client, ErrorCode, StartAt};
use thalweg_command::console::Console;
use thalweg_operations::values::{self, grouped};
use thalweg_operations::{Failure, FailureKind};

use crate::destination::ChosenTables;
use crate::positions::{Positions, TableGap};
use crate::run::{ends_early, high_watermarks, partition_ranges};
use crate::table::{Table, Totals};

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    tables: ChosenTables,
}

#[derive(Serialize)]
struct TableStatus {
    topic: String,
    rows: u64,
    files: u64,
    bytes: u64,
    /// The offsets that are not exported yet. Null if `note` says why that is unknown.
    lag: Option<i64>,
    note: Option<&'static str>,
    history: i32,
    metadata: String,
    partitions: Vec<ExportedPartition>,
    gaps: Vec<TableGap>,
}

#[derive(Serialize)]
struct ExportedPartition {
    partition: i32,
    position: i64,
    lag: Option<i64>,
}

impl StatusArgs {
    pub(crate) async fn run(self, client: &Client, console: &mut Console) -> Result<(), Failure> {
        let mut all = Vec::new();
        // The tables are shown without a cluster, too, and only the first of them waits for it.
        let mut outage = None;
        let visited = self.tables.visit(async |table| {
            let positions = Positions::of(&table)?;
            let mut ends = Err("the cluster has not answered");
            if outage.is_none() {
                match log_ends(client, table.name(), &positions).await {
                    Ok(found) => ends = found,
                    Err(failure) if failure.kind().is_retriable() => outage = Some(failure),
                    Err(failure) => return Err(failure),
                }
            }
            all.push(TableStatus::new(&table, positions, &ends));
            Ok(())
        });
        let visited = visited.await;
        print(&all, console)?;
        visited.and(outage.map_or(Ok(()), Err))
    }
}

/// The high watermark of each partition, or the reason why they do not apply to the table.
type LogEnds = Result<BTreeMap<i32, i64>, &'static str>;

async fn log_ends(client: &Client, topic: &str, positions: &Positions) -> Result<LogEnds, Failure> {
    let described = match client.admin().describe_topic_metadata(topic).await.map_err(Failure::from)
    {
        Err(failure) if failure.kind() == FailureKind::Refused(ErrorCode::UnknownTopic) => {
            return Ok(Err("the topic does not exist"));
        }
        described => described?,
    };
    if described.id.to_string() != positions.topic_id {
        return Ok(Err("the topic has another id"));
    }
    let ranges = partition_ranges(client, &described, StartAt::Earliest).await?;
    let ends = high_watermarks(&ranges);
    Ok(match ends_early(topic, &positions.topic_id, positions, &ends) {
        Some(_) => Err("the log has another history"),
        None => Ok(ends),
    })
}

/// The offsets that a table has yet to export. `None` if its topic is gone or has another history.
pub(crate) async fn lag(client: &Client, table: &Table) -> Result<Option<i64>, Failure> {
    let positions = Positions::of(table)?;
    let ends = log_ends(client, table.name(), &positions).await?;
    Ok(TableStatus::new(table, positions, &ends).lag)
}

impl TableStatus {
    fn new(table: &Table, positions: Positions, ends: &LogEnds) -> Self {
        let known: Vec<_> = match ends {
            Ok(ends) => ends.iter().map(|(&partition, &end)| (partition, Some(end))).collect(),
            Err(_) => positions.partitions.keys().map(|&partition| (partition, None)).collect(),
        };
        let exported = |(partition, end): (i32, Option<i64>)| {
            let position = positions.position(partition).next;
            ExportedPartition { partition, position, lag: end.map(|end| end - position) }
        };
        let partitions: Vec<_> = known.into_iter().map(exported).collect();
        let Totals { rows, files, bytes } = table.totals();
        Self {
            topic: table.name().to_owned(),
            rows,
            files,
            bytes,
            lag: partitions.iter().map(|partition| partition.lag).sum(),
            note: ends.as_ref().err().copied(),
            history: positions.history,
            metadata: table.metadata_location().to_owned(),
            partitions,
            gaps: positions.gaps,
        }
    }
}

fn print(all: &[TableStatus], console: &mut Console) -> Result<(), Failure> {
    if console.is_json() || all.is_empty() {
        return all.iter().try_for_each(|status| console.json(status));
    }
    let heads = ["topic", "#rows", "#files", "#size", "#lag", "#gaps", "~note"];
    let mut shown = thalweg_command::table::Table::new(&heads);
    for status in all {
        shown.row([
            status.topic.clone(),
            grouped(status.rows),
            grouped(status.files),
            values::size(status.bytes),
            status.lag.map_or_else(|| "-".to_owned(), grouped),
            grouped(status.gaps.len()),
            status.note.unwrap_or_default().to_owned(),
        ]);
    }
    console.table(&shown)?;
    console.line("")?;
    for status in all {
        console.heading(&format!("metadata: {}", status.metadata))?;
        status.gaps.iter().try_for_each(|gap| console.heading(&gap.describe(&status.topic)))?;
    }
    Ok(console.flush()?)
}
