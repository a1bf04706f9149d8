//! `thalweg cluster disks`: the topics on each disk, by size or by growth.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::cluster::{self, DiskOrder, ShownDisk};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use crate::complete;

/// Options of `thalweg cluster disks`.
#[derive(Debug, Args)]
pub(crate) struct DisksArgs {
    /// Only the disks of the broker with this number
    #[arg(value_name = "BROKER", value_parser = clap::value_parser!(i32).range(0..), add = ArgValueCandidates::new(complete::brokers))]
    id: Option<i32>,
    /// The order of each disk's topics
    #[arg(long, value_enum, default_value_t)]
    sort: DiskOrder,
    /// List all topics instead of the first ten, as JSON always does
    #[arg(long)]
    all: bool,
    /// List the partitions on each disk instead, the largest first
    #[arg(long, conflicts_with_all = ["sort", "all"])]
    partitions: bool,
    #[command(flatten)]
    connect: Connect,
}

impl DisksArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let list = cluster::disks(&self.connect.client()?.admin(), self.id, self.sort).await?;
        if console.is_json() {
            return console.json(&list);
        }
        for (index, disk) in list.disks.iter().enumerate() {
            if index > 0 {
                console.line("")?;
            }
            let ShownDisk { broker, state, .. } = disk;
            let path = values::printable(&disk.path);
            let drain = if disk.draining { ", draining" } else { "" };
            console.heading(&format!(
                "{path} on broker {broker}: {state}{drain}, {}",
                disk.describe_space()
            ))?;
            if self.partitions {
                show_partitions(disk, console)?;
            } else if !disk.parts.is_empty() {
                console.table_indented(&self.table(disk), 2)?;
            }
        }
        for warning in &list.warnings {
            console.note(&format!("warning: {warning}"));
        }
        Ok(())
    }

    fn table(&self, disk: &ShownDisk) -> Table {
        let heads = ["topic", "#size", "#share", "#?replicas", "#last 2 min", "#last 30 min"];
        let mut table = Table::new(&heads);
        for part in disk.rows(self.all) {
            let label = match (&part.topic, part.remark()) {
                (Some(topic), Some(remark)) => format!("{topic} ({remark})"),
                (Some(topic), None) => topic.clone(),
                (None, _) => format!("({})", part.label()),
            };
            let dash = || "-".to_owned();
            let replicas = if part.replicas > 0 { values::grouped(part.replicas) } else { dash() };
            let [short, long] = part.describe_growth().unwrap_or_else(|| [dash(), dash()]);
            let share = part.describe_share(disk.total_bytes);
            table.row([label, values::size(part.disk_bytes), share, replicas, short, long]);
        }
        table
    }
}

fn show_partitions(disk: &ShownDisk, console: &mut Console) -> Result<(), Failure> {
    let replicas = disk.replicas();
    if replicas.is_empty() {
        return Ok(());
    }
    let mut table = Table::new(&["partition", "#size"]);
    for (topic, size) in replicas {
        table.row([format!("{topic}:{}", size.partition), values::size(size.log_bytes)]);
    }
    console.table_indented(&table, 2)?;
    Ok(())
}
