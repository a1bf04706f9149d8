//! `thalweg migrate status`: the state of the mirrors, as copiers have reported it.

use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::migration::{self, MigrationFinding, MigrationStatus};
use thalweg_operations::values;
use thalweg_verdicts::table::verify::SKIPPED_OFFSETS;

use crate::complete;

/// Options of `thalweg migrate status`.
#[derive(Debug, Args)]
pub(super) struct MigrateStatusArgs {
    /// The mirrors to show (default: all)
    #[arg(value_name = "TOPIC", add = ArgValueCandidates::new(complete::topics))]
    topics: Vec<String>,
    #[command(flatten)]
    connect: Connect,
}

impl MigrateStatusArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        print(&migration::status(&self.connect.client()?.admin(), &self.topics).await?, console)
    }
}

pub(super) fn print(status: &MigrationStatus, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(status);
    }
    if status.topics.is_empty() {
        console.line("no topic is a mirror; `thalweg migrate --from HOST:PORT` creates mirrors")?;
    } else {
        print_mirrors(status, console)?;
    }
    // The remarks of a mirror have counted its skipped offsets.
    let is_printed = |finding: &MigrationFinding| {
        finding.code.as_deref() == Some(SKIPPED_OFFSETS.name)
            && status.topics.iter().any(|it| it.topic == finding.name && it.skipped_records > 0)
    };
    let mut findings = status.findings.clone();
    findings.retain(|finding| !is_printed(finding));
    print_findings(&findings, console)
}

pub(super) fn print_findings(
    findings: &[MigrationFinding],
    console: &mut Console,
) -> Result<(), Failure> {
    for finding in findings {
        let label = if finding.is_difference { "difference" } else { "note" };
        console.heading(&format!("{label}: {}", finding.message))?;
    }
    Ok(())
}

fn print_mirrors(status: &MigrationStatus, console: &mut Console) -> Result<(), Failure> {
    let mut table = Table::new(&["topic", "state", "#lag", "#delay", "#?remaining", "#?reported"]);
    for topic in &status.topics {
        table.row([
            topic.topic.clone(),
            topic.state.name().to_owned(),
            topic.lag_records.map_or_else(|| "-".to_owned(), values::grouped),
            time(topic.lag_ms),
            time(topic.remaining_ms),
            topic
                .report_age_ms
                .map_or_else(|| "never".to_owned(), |ms| format!("{} ago", time(Some(ms)))),
        ]);
    }
    console.table(&table)?;
    for topic in &status.topics {
        for remark in topic.remarks() {
            console.heading(&format!("{}: {remark}", topic.topic))?;
        }
    }
    Ok(())
}

pub(super) fn time(ms: Option<i64>) -> String {
    ms.map_or_else(|| "-".to_owned(), |ms| values::age(Duration::from_millis(ms.unsigned_abs())))
}
