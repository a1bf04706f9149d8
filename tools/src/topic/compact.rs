//! `thalweg topic compact`: starts a compaction on every replica, and waits until all are complete.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::admin::CompactionStatus;
use thalweg_client::{Admin, BrokerId, DescribedTopic};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use crate::complete;

/// The interval at which the progress of the compaction is requested.
const ASK_AGAIN: Duration = Duration::from_millis(200);

/// Options of `thalweg topic compact`.
#[derive(Debug, Args)]
pub(crate) struct CompactArgs {
    /// The topic's name
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    name: String,
    /// The partition (default: all of them)
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    partition: Option<i32>,
    /// Return at once, without waiting for the compaction
    #[arg(long, conflicts_with = "status")]
    no_wait: bool,
    /// Start no compaction, only show the state of the topic
    #[arg(long)]
    status: bool,
    #[command(flatten)]
    connect: Connect,
}

/// The compaction state of one partition. The figures are those of its leader.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct CompactionRow {
    partition: i32,
    /// Whether a requested run has not ended yet on some replica.
    waits: bool,
    /// The successful runs since the broker started.
    runs: u64,
    /// Everything below this offset is compacted.
    cleaned_end: i64,
    /// The size of the closed segments that are compacted.
    clean_bytes: u64,
    /// The size of the other closed segments.
    dirty_bytes: u64,
    /// The size of the segments that the last run replaced.
    before_bytes: u64,
    /// The size of their replacements.
    after_bytes: u64,
    /// The reason why the last run failed on some replica.
    failure: Option<String>,
    /// The queue that has held the last run back on some replica, with the offset and the remedy.
    hold: Option<String>,
    /// The brokers whose replicas were left out, because they are not in sync or did not answer.
    skipped_brokers: Vec<i32>,
}

impl CompactionRow {
    fn new(partition: i32, status: CompactionStatus) -> Self {
        Self {
            partition,
            waits: status.waits,
            runs: status.runs,
            cleaned_end: status.cleaned_end.get(),
            clean_bytes: status.clean_bytes,
            dirty_bytes: status.dirty_bytes,
            before_bytes: status.before_bytes,
            after_bytes: status.after_bytes,
            failure: status.failure,
            hold: status.hold,
            skipped_brokers: Vec::new(),
        }
    }

    /// The reason why the last run has left work undone.
    fn blocker(&self) -> Option<&str> {
        self.failure.as_deref().or(self.hold.as_deref())
    }
}

/// Asks the replicas of a topic.
struct ReplicaCompactions {
    admin: Admin,
    topic: DescribedTopic,
    /// The error of each follower that has failed to answer. It is not asked again.
    failed_brokers: BTreeMap<BrokerId, String>,
}

impl ReplicaCompactions {
    /// The state of a partition; with `starts_runs`, after a request for a run on each replica.
    async fn ask(&mut self, partition: i32, starts_runs: bool) -> Result<CompactionRow, Failure> {
        let name = self.topic.name.as_str();
        let status = if starts_runs {
            self.admin.compact(name, partition).await?
        } else {
            self.admin.compaction_status(name, partition).await?
        };
        let mut row = CompactionRow::new(partition, status);
        let described = self.topic.partitions.iter().find(|it| it.partition.get() == partition);
        let Some(described) = described.cloned() else { return Ok(row) };
        for broker in described.replicas.into_iter().filter(|it| *it != described.leader) {
            let is_asked =
                described.isr.contains(&broker) && !self.failed_brokers.contains_key(&broker);
            let status = if is_asked {
                self.ask_follower(partition, broker, starts_runs).await
            } else {
                None
            };
            let Some(status) = status else {
                row.skipped_brokers.push(broker.get());
                continue;
            };
            row.waits |= status.waits;
            let failure = status.failure.map(|failure| format!("broker {broker}: {failure}"));
            row.failure = row.failure.or(failure);
            row.hold = row.hold.or(status.hold);
        }
        Ok(row)
    }

    async fn ask_follower(
        &mut self,
        partition: i32,
        broker: BrokerId,
        starts_run: bool,
    ) -> Option<CompactionStatus> {
        let topic = self.topic.id;
        let status = if starts_run {
            self.admin.compact_replica(topic, partition, broker).await
        } else {
            self.admin.replica_compaction_status(topic, partition, broker).await
        };
        status.map_err(|error| self.failed_brokers.insert(broker, error.to_string())).ok()
    }

    fn note_skipped(&self, console: &Console, rows: &[CompactionRow]) {
        let skipped: BTreeSet<i32> =
            rows.iter().flat_map(|row| row.skipped_brokers.clone()).collect();
        for broker in skipped {
            let error = self.failed_brokers.get(&BrokerId::new(broker));
            let reason = error.map_or("it has replicas that are not in sync", String::as_str);
            console.note(&format!(
                "note: left out broker {broker}, which may keep older values until its own next \
                 run: {reason}"
            ));
        }
    }
}

impl CompactArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let topic = admin.describe_topic(&self.name).await?;
        let partitions: Vec<i32> = match self.partition {
            Some(partition) => vec![partition],
            None => topic.partitions.iter().map(|it| it.partition.get()).collect(),
        };
        let mut replicas = ReplicaCompactions { admin, topic, failed_brokers: BTreeMap::new() };
        let mut rows = Vec::new();
        for partition in partitions {
            rows.push(replicas.ask(partition, !self.status).await?);
        }
        let awaits_runs = !self.no_wait && !self.status;
        if awaits_runs {
            for row in &mut rows {
                while row.waits {
                    tokio::time::sleep(ASK_AGAIN).await;
                    *row = replicas.ask(row.partition, false).await?;
                }
            }
        }
        show(console, &rows)?;
        replicas.note_skipped(console, &rows);
        check_complete(&rows, awaits_runs)
    }
}

/// A hold is no fault, so it fails only a command that has waited for a complete run.
fn check_complete(rows: &[CompactionRow], awaits_runs: bool) -> Result<(), Failure> {
    let counted = rows.iter().filter(|row| awaits_runs || row.failure.is_some());
    let failed: Vec<_> = counted.filter_map(|row| Some((row.partition, row.blocker()?))).collect();
    let Some((partition, blocker)) = failed.first() else { return Ok(()) };
    Err(Failure::failed(format!(
        "{} of {} partitions were not compacted completely; partition {partition}: {blocker}",
        failed.len(),
        rows.len()
    )))
}

fn show(console: &mut Console, rows: &[CompactionRow]) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(&rows);
    }
    let mut table = Table::new(&[
        "#partition",
        "#cleaned to",
        "#clean",
        "#dirty",
        "#before",
        "#after",
        "~state",
    ]);
    for row in rows {
        let state = match &row.failure {
            Some(failure) => failure.clone(),
            None if row.waits => "waits".to_owned(),
            None => row.hold.clone().unwrap_or_default(),
        };
        table.row([
            row.partition.to_string(),
            row.cleaned_end.to_string(),
            values::size(row.clean_bytes),
            values::size(row.dirty_bytes),
            values::size(row.before_bytes),
            values::size(row.after_bytes),
            state,
        ]);
    }
    Ok(console.table(&table)?)
}
