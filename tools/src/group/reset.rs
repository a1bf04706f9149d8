//! `thalweg group reset`: shows the new offsets of a group; with `--execute` it commits them.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use clap_complete::ArgValueCandidates;
use thalweg_client::StartAt;
use thalweg_client::admin::ResetTo;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{self, ResetPlan, ResetTarget, TopicScope, moment, offset, shift};
use thalweg_operations::read::StartFrom;
use thalweg_operations::values::{self, grouped};
use thalweg_units::timestamp;

use super::file;
use crate::complete;

/// Options of `thalweg group reset`.
#[derive(Debug, Args)]
#[command(
    after_help = "Without --execute nothing is changed. The group must have no members when it is."
)]
pub(crate) struct ResetArgs {
    /// The group
    #[arg(add = ArgValueCandidates::new(complete::groups))]
    group: String,
    #[command(flatten)]
    position: NewPosition,
    /// Reset only this topic, or some of its partitions: events, events:0,3; may be given several
    /// times (default: all partitions that the group reads)
    #[arg(long = "topic", value_name = "TOPIC[:PARTITION,…]")]
    topics: Vec<TopicScope>,
    /// Commit the new offsets; without this option they are only shown
    #[arg(long, alias = "yes", conflicts_with = "dry_run")]
    execute: bool,
    /// Only show the changes, which is the default
    #[arg(long, visible_alias = "validate")]
    dry_run: bool,
    /// Write the present offsets to this file, from which --from-file can restore them; - is
    /// standard output
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    export: Option<PathBuf>,
    #[command(flatten)]
    connect: Connect,
}

/// The options for the new position, of which exactly one must be given.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct NewPosition {
    /// The new position: beginning, end, an offset, a time (2018-02-01T12:30:00Z, @milliseconds),
    /// how long ago (1h), or a number of records to move by (-100, +1)
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, value_parser = groups::reset_position)]
    to: Option<ResetTo>,
    /// To the first record that the log still has
    #[arg(long)]
    to_earliest: bool,
    /// To the end of the log, after the last record
    #[arg(long)]
    to_latest: bool,
    /// To this offset
    #[arg(long, value_name = "OFFSET", value_parser = parse_offset, allow_hyphen_values = true)]
    to_offset: Option<StartAt>,
    /// To the first record with this timestamp or a later one: 2018-02-01T12:30:00Z, 2018-02-01,
    /// @milliseconds
    #[arg(long, value_name = "MOMENT", value_parser = parse_moment, allow_hyphen_values = true)]
    to_time: Option<StartAt>,
    /// To the first record that is not older than this: 1h, 7d
    #[arg(long, value_name = "TIME", value_parser = parse_age, allow_hyphen_values = true)]
    by_duration: Option<StartAt>,
    /// By this number of records: forward, or back if it is negative
    #[arg(long, value_name = "RECORDS", allow_hyphen_values = true, value_parser = shift)]
    shift_by: Option<i64>,
    /// To the offsets in this file, with lines of topic,partition,offset; - is standard input
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    from_file: Option<PathBuf>,
}

impl NewPosition {
    /// The position that applies to all partitions; `None` if a file specifies one for each.
    fn everywhere(&self) -> Option<ResetTo> {
        let earliest = self.to_earliest.then_some(StartAt::Earliest);
        let latest = self.to_latest.then_some(StartAt::Latest);
        let position = earliest.or(latest).or(self.to_offset).or(self.to_time).or(self.by_duration);
        self.to.or(position.map(ResetTo::At)).or(self.shift_by.map(ResetTo::By))
    }
}

fn parse_offset(text: &str) -> Result<StartAt, String> {
    or_any_position(text, offset(text).map(StartAt::Offset).map_err(|problem| problem.to_string()))
}

fn parse_moment(text: &str) -> Result<StartAt, String> {
    or_any_position(text, moment(text).map(StartAt::Time))
}

fn parse_age(text: &str) -> Result<StartAt, String> {
    or_any_position(text, values::past(text).map(StartAt::Ago))
}

/// Lets the options of Kafka's tool take each spelling of a position. Only a bare number has the
/// meaning that its option gives it.
fn or_any_position(text: &str, parsed: Result<StartAt, String>) -> Result<StartAt, String> {
    parsed.or_else(|problem| match text.parse() {
        Ok(StartFrom(StartAt::Offset(_))) | Err(_) => Err(problem),
        Ok(StartFrom(position)) => Ok(position),
    })
}

impl ResetArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let mut planned =
            groups::plan_reset(&admin, &self.group, &self.topics, self.target()?).await?;
        for warning in &planned.warnings {
            console.note(warning);
        }
        let plan = &mut planned.result;
        if self.execute {
            plan.check_idle()?;
        }
        if let Some(path) = &self.export {
            file::keep_earlier(path, &plan.former, console);
            file::export(path, &plan.former, console)?;
        }
        if self.execute {
            plan.execute(&admin).await?;
        }
        let plan = &planned.result;
        if console.is_json() {
            console.json(&planned)?;
        } else {
            console.table(&table(plan))?;
        }
        // Print the table first, since the note refers to it.
        console.flush()?;
        if let Some(moment) = plan.moment {
            let moment = timestamp::print(moment);
            console.note(&format!("note: these are the first records from {moment} on"));
        }
        if plan.is_queue {
            console.note(&plan.effect());
        }
        if self.execute {
            console.note(&format!(
                "committed the new offsets of group {} in {}",
                values::printable(&plan.group),
                values::count(plan.partitions.len(), "partition")
            ));
        } else {
            console.note("nothing was changed: add --execute to set these offsets");
            if !plan.members.is_empty() {
                console.note(&format!(
                    "but not while the group has members, as it has now: {}",
                    values::printable(&groups::listed(&plan.members))
                ));
            }
        }
        Ok(())
    }

    fn target(&self) -> Result<ResetTarget, Failure> {
        if let Some(to) = self.position.everywhere() {
            return Ok(ResetTarget::Everywhere(to));
        }
        let path = self.position.from_file.clone().unwrap_or_default();
        let offsets = file::read(&path)?;
        let has_line = |scope: &TopicScope| {
            offsets.keys().any(|(topic, partition)| scope.contains(topic, *partition))
        };
        if !self.topics.is_empty() && !self.topics.iter().any(has_line) {
            let path = path.display();
            return Err(Failure::failed(format!("{path} has no line for what --topic names")));
        }
        Ok(ResetTarget::Offsets(offsets))
    }
}

fn table(plan: &ResetPlan) -> Table {
    let heads =
        ["topic", "#partition", "#before", "#after", "#change", "#log start", "#end", "~note"];
    let mut table = Table::new(&heads);
    for partition in &plan.partitions {
        let change = |before: i64| {
            let change = partition.after - before;
            format!("{}{}", if change > 0 { "+" } else { "" }, grouped(change))
        };
        table.row([
            partition.topic.clone(),
            partition.partition.to_string(),
            partition.before.map_or_else(|| "-".to_owned(), |before| before.to_string()),
            partition.after.to_string(),
            partition.before.map_or_else(|| "-".to_owned(), change),
            partition.log_start.to_string(),
            partition.high_watermark.to_string(),
            partition.note.clone().unwrap_or_default(),
        ]);
    }
    table
}
