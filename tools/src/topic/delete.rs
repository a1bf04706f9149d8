//! `thalweg topic delete` and `delete-records`. They ask for confirmation; scripts pass `--yes`.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::Offset;
use thalweg_operations::cluster::FullDisks;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics;
use thalweg_operations::values;

use super::alter::done;
use crate::complete;
use crate::confirm::confirm;
use crate::connect::Connect;
use crate::console::Console;
use crate::table::Table;

const NOTHING_FREED: &str = "note: nothing was freed. Deleted records take space until their whole \
                             segment is deleted, or the disk is full";

/// Options of `thalweg topic delete`.
#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    /// The topic's name
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    name: String,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg topic delete-records`.
#[derive(Debug, Args)]
pub(crate) struct DeleteRecordsArgs {
    /// The topic's name
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    name: String,
    /// The offset of the first record to keep, or "end" to delete all records
    #[arg(long, value_name = "OFFSET", value_parser = topics::before, allow_negative_numbers = true)]
    before: Offset,
    /// The partition (default: all of them)
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    partition: Option<i32>,
    /// Do not ask for confirmation; needed with "end" in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

impl DeleteArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        if !self.yes {
            // Report a misspelt name before asking for confirmation.
            let partitions = admin.describe_topic(&self.name).await?.partitions;
            let records: i64 =
                partitions.iter().map(|it| it.high_watermark.since(it.log_start)).sum();
            let what = format!("topic {} with its {}", self.name, values::count(records, "record"));
            confirm(console, &what, "topic", &self.name)?;
        }
        done(console, &topics::delete(&admin, &self.name).await?)
    }
}

impl DeleteRecordsArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let plan = topics::plan_deletion(&admin, &self.name, self.partition, self.before).await?;
        // Only "end" needs a confirmation; an explicit offset is deliberate.
        if self.before == Offset::NONE && !self.yes {
            let what = format!("all records of topic {}", self.name);
            confirm(console, &what, "topic", &self.name)?;
        }
        let full_disks = FullDisks::of_topic(&admin, &self.name).await;
        let starts = topics::delete_records(&admin, &self.name, plan).await?;
        if full_disks.is_empty() && starts.iter().all(|it| it.freed_bytes == Some(0)) {
            console.note(NOTHING_FREED);
        }
        for warning in full_disks.not_freed(&admin).await {
            console.note(&warning);
        }
        if console.is_json() {
            return console.json(&starts);
        }
        let mut table = Table::new(&["#partition", "#log start"]);
        for start in starts {
            table.row([start.partition.to_string(), start.log_start.to_string()]);
        }
        Ok(console.table(&table)?)
    }
}
