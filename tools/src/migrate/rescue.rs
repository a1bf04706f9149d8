//! `thalweg migrate rescue`: appends the records of a forgotten producer to the promoted topic.

use std::collections::BTreeMap;

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::Offset;
use thalweg_command::confirm::ask;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::signals::EndSignals;
use thalweg_command::table::Table;
use thalweg_migration::{RescueOptions, Rescued, rescue};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_verdicts::Code;
use thalweg_verdicts::table;

use super::options::SourceArgs;
use crate::accept::{Accept, HasCodes};
use crate::complete;

/// Options of `thalweg migrate rescue`.
#[derive(Debug, Args)]
#[command(
    after_help = "The records keep their partitions, keys, headers and timestamps. They get new \
    offsets, behind the records that were written here. Each is appended once, also if the command is repeated."
)]
pub(super) struct RescueArgs {
    /// The promoted topic
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    topic: String,
    /// Count the records, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Go on although records would be processed twice, misread or deleted, or replace newer values
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    accept: Accept<Self>,
    /// Leave out the source's records below this offset for good; repeat it for other partitions
    #[arg(long, value_name = "PARTITION/OFFSET", value_parser = parse_position)]
    skip_to: Vec<(usize, Offset)>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
    #[command(flatten)]
    source: SourceArgs,
}

impl HasCodes for RescueArgs {
    const CODES: &'static [&'static Code] = table::rescue::ALL;
}

impl RescueArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        if self.topic == SCHEMAS_TOPIC && !self.skip_to.is_empty() {
            return Err(Failure::usage("--skip-to does not apply to _schemas"));
        }
        let skips: BTreeMap<_, _> = self.skip_to.iter().copied().collect();
        if skips.len() < self.skip_to.len() {
            return Err(Failure::usage("--skip-to names a partition twice"));
        }
        let source = self.source.connect(self.connect.timeout, "").await?;
        let admin = self.connect.client()?.admin();
        let given = self.accept.with_options(&[("--force", self.force)]);
        let options = RescueOptions { is_dry_run: self.dry_run, given, skips };
        let mut shown = 0;
        let mut confirm = |planned: &Rescued| {
            warn(console, planned, 0);
            shown = planned.warnings.len();
            if !self.yes {
                let question = format!(
                    "The rescued records follow the newer records of {}. Rescue {}?",
                    planned.topic,
                    total(planned)
                );
                ask(console, &question)?;
            }
            if self.topic == SCHEMAS_TOPIC {
                // An interruption would leave the registry in the mode IMPORT. The handlers stay
                // until the process ends, so this short rescue finishes despite a signal.
                EndSignals::watch()?;
            }
            Ok(())
        };
        let rescued = rescue(&admin, &source, &self.topic, options, &mut confirm).await?;
        if console.is_json() {
            return console.json(&rescued);
        }
        let mut table = Table::new(&["#partition", "#first", "#last", "#records"]);
        for range in &rescued.partitions {
            let offsets =
                [range.partition.into(), range.start, range.end - 1].map(|it: i64| it.to_string());
            table.row(offsets.into_iter().chain([values::grouped(range.records)]));
        }
        if !rescued.partitions.is_empty() {
            console.table(&table)?;
        }
        let records = total(&rescued);
        console.line(&format!(
            "{} {records}",
            if self.dry_run { "would rescue" } else { "rescued" }
        ))?;
        warn(console, &rescued, shown);
        Ok(())
    }
}

fn parse_position(text: &str) -> Result<(usize, Offset), &'static str> {
    let position = text.split_once('/').and_then(|(partition, offset)| {
        let offset = offset.parse::<i64>().ok().filter(|offset| *offset >= 0)?;
        Some((partition.parse::<usize>().ok()?, Offset::new(offset)))
    });
    position.ok_or("expected a partition and an offset, such as 0/42")
}

fn total(rescued: &Rescued) -> String {
    values::count(rescued.partitions.iter().map(|it| it.records).sum::<u64>(), "record")
}

/// Prints the warnings after those that are `shown` already.
fn warn(console: &Console, rescued: &Rescued, shown: usize) {
    for warning in rescued.warnings.iter().skip(shown) {
        console.note(&format!("warning: {warning}"));
    }
}
