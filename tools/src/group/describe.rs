//! `thalweg group describe`: members, owners, committed offsets, and how far behind the group is.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueHint};
use clap_complete::ArgValueCandidates;
use thalweg_client::TimestampMs;
use thalweg_client::admin::DescribedGroup;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{
    self, GroupDescription, Inspected, Names, behind, committed, owns, subscribed,
};
use thalweg_operations::monitor::Status;
use thalweg_operations::values::{self, grouped};
use thalweg_units::timestamp;

use super::kinds::Kinds;
use super::{describe_queue, file};
use crate::complete;

/// Options of `thalweg group describe`.
#[derive(Debug, Args)]
#[command(
    after_help = "LAG is how many records are not committed yet, BEHIND how old the next of them is by its \
    timestamp. A queue shows its unfinished records by their states, and its settings. UNWRITTEN counts the \
    records whose dead letters are not written yet, and OLDEST DUE is the longest wait of a job for a worker."
)]
pub(crate) struct DescribeArgs {
    /// The groups
    #[arg(required = true, value_name = "GROUP", add = ArgValueCandidates::new(complete::groups))]
    groups: Vec<String>,
    /// Write the committed offsets to this file, as lines of topic,partition,offset; - is standard
    /// output
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    export: Option<PathBuf>,
    #[command(flatten)]
    connect: Connect,
}

impl DescribeArgs {
    pub(crate) async fn run(self, kinds: Kinds, console: &mut Console) -> Result<(), Failure> {
        if self.export.is_some() && self.groups.len() > 1 {
            return Err(Failure::usage("--export writes the offsets of one group: name only one"));
        }
        let admin = self.connect.client()?.admin();
        for (place, name) in self.groups.iter().enumerate() {
            kinds.check(&admin, name).await?;
            let inspected = groups::inspect(&admin, name).await?;
            if let Some(path) = &self.export {
                file::export(path, &committed(&inspected.group), console)?;
                let figures = &inspected.diagnosed;
                if let Some(note) =
                    groups::hidden_note(figures.hidden_topics, figures.queue.is_some())
                {
                    console.note(&format!("warning: {note}"));
                }
                if path == Path::new("-") {
                    continue;
                }
            }
            if let Some(Err(reason)) = &inspected.settings {
                console.note(&format!("note: {}", values::printable(reason)));
            }
            if console.is_json() {
                console.json(&GroupDescription::of(inspected))?;
                continue;
            }
            if place > 0 {
                console.line("")?;
            }
            if inspected.diagnosed.queue.is_some() {
                describe_queue::print(&inspected, console)?;
            } else {
                print(&inspected, console)?;
            }
            print_verdict(&inspected, console)?;
        }
        Ok(())
    }
}

fn print(inspected: &Inspected, console: &mut Console) -> Result<(), Failure> {
    let group = &inspected.group;
    console.heading(&format!(
        "group {}   {}   kind {}   assignor {}   epoch {}",
        group.group,
        groups::state(group.state),
        groups::kind(group.kind),
        if group.assignor.is_empty() { "-" } else { &group.assignor },
        group.epoch,
    ))?;
    console.line(&format!(
        "rebalances {}   stall {}   offsets committed in the last minute {}\n",
        grouped(group.rebalances),
        values::age(Duration::from_millis(group.stall_ms)),
        grouped(group.commits_per_minute),
    ))?;
    let names = Names::of(group);
    if !group.members.is_empty() {
        console.table(&members(group, &names))?;
        console.line("")?;
    }
    if inspected.diagnosed.status != Status::Coordinating {
        console.table(&partitions(inspected, &names))?;
    }
    Ok(())
}

fn print_verdict(
    Inspected { lag, diagnosed, .. }: &Inspected,
    console: &mut Console,
) -> Result<(), Failure> {
    match diagnosed.status {
        Status::HiddenTopics => console.line("\nlag not known")?,
        Status::Coordinating => {}
        _ => console.line(&format!("\n{lag}"))?,
    }
    console.heading(&format!("{}.", diagnosed.diagnosis))?;
    if let Some(advice) = diagnosed.advice() {
        console.line(&advice)?;
    }
    for remark in diagnosed.remarks() {
        console.line(&remark)?;
    }
    Ok(())
}

fn partitions(inspected: &Inspected, names: &Names) -> Table {
    let heads = [
        "topic",
        "#partition",
        "#committed",
        "#end",
        "#lag",
        "#behind",
        "owner",
        "committed at",
        "~note",
    ];
    let mut table = Table::new(&heads);
    let number = |number: i64| if number < 0 { "-".to_owned() } else { number.to_string() };
    let offsets = inspected.group.offsets.iter().flat_map(|topic| &topic.partitions);
    for (offset, shown) in offsets.zip(inspected.partitions()) {
        let topic = if shown.topic.is_empty() { "(deleted)" } else { &shown.topic };
        let finding =
            if shown.is_former { "no longer read".to_owned() } else { shown.findings.note() };
        let mut notes = vec![finding, offset.metadata.clone()];
        notes.retain(|note| !note.is_empty());
        table.row([
            topic.to_owned(),
            offset.partition.to_string(),
            number(offset.committed.get()),
            number(offset.high_watermark.get()),
            number(offset.lag_records),
            behind(offset.lag_ms),
            names.name(&offset.owner).to_owned(),
            timestamp::print(offset.commit_time),
            notes.join("; "),
        ]);
        table.shorten("committed at", &ago(offset.commit_time));
    }
    table
}

fn members(group: &DescribedGroup, names: &Names) -> Table {
    let heads = [
        "member",
        "instance",
        "client",
        "host",
        "#?epoch",
        "#last heartbeat",
        "subscribed",
        "owns",
    ];
    let mut table = Table::new(&heads);
    for member in &group.members {
        let heartbeat = Duration::from_millis(member.heartbeat_age_ms);
        table.row([
            names.name(&member.member).to_owned(),
            member.instance.clone().unwrap_or_else(|| "-".to_owned()),
            member.client_name.clone(),
            member.host.clone(),
            member.epoch.to_string(),
            format!("{} ago", values::age(heartbeat)),
            subscribed(&member.subscription),
            owns(member),
        ]);
    }
    table
}

/// Formats the time since `moment`.
fn ago(moment: TimestampMs) -> String {
    match moment {
        TimestampMs::NONE => "-".to_owned(),
        moment => format!("{} ago", behind((wall_clock().get() - moment.get()).max(0))),
    }
}
