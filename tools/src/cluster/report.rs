//! `thalweg cluster report`: writes what the report of a bug needs into one file.

use std::env::consts::{ARCH, OS};
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::cluster::{BugReport, MissingPart};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;
use thalweg_units::timestamp;

use crate::private_file;

/// Options of `thalweg cluster report`.
#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// A file that does not exist yet, or - for standard output (default: thalweg-report-TIME.json)
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct WrittenReport<'a> {
    file: String,
    bytes: u64,
    /// The parts that could not be collected.
    missing: &'a [MissingPart],
}

impl ReportArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let file = self.file.unwrap_or_else(default_file);
        let is_printed = file == Path::new("-");
        if !is_printed && file.symlink_metadata().is_ok() {
            let text = format!("{} exists already; remove it, or name a new file", file.display());
            return Err(Failure::failed(text));
        }
        let tool = format!("thalweg {} on {OS} {ARCH}", env!("RELEASE"));
        let report = BugReport::collect(&self.connect.client()?.admin(), tool).await;
        let content = report.to_json()?;
        for alike in report.missing.chunk_by(|one, next| one.reason == next.reason) {
            let parts: Vec<_> = alike.iter().map(|missing| missing.part.as_str()).collect();
            let reason = alike.first().map_or("", |missing| &missing.reason);
            console.note(&format!("warning: the report lacks {}: {reason}", parts.join(", ")));
        }
        if is_printed {
            console.bytes(content.as_bytes())?;
        } else {
            private_file::create_if_missing(&file, &content)?;
            let file = file.display().to_string();
            let bytes = content.len() as u64;
            show(&WrittenReport { file, bytes, missing: &report.missing }, console)?;
        }
        if report.has_answers() {
            return Ok(());
        }
        Err(Failure::failed("the report has only these errors, and nothing of the cluster")
            .with_hint(
                "if the brokers do not start, send their logs and configuration files, \
                 without passwords",
            ))
    }
}

/// Such as `thalweg-report-20260131-120000.json`, in UTC.
fn default_file() -> PathBuf {
    let time = timestamp::print(wall_clock());
    let digits: String = time.chars().filter(char::is_ascii_digit).take(14).collect();
    let (day, second) = digits.split_at(digits.len().min(8));
    PathBuf::from(format!("thalweg-report-{day}-{second}.json"))
}

fn show(written: &WrittenReport<'_>, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(written);
    }
    let file = values::printable(&written.file);
    console.line(&format!("wrote {file} ({})", values::size(written.bytes)))?;
    console.note(
        "note: it has no record and no secret, but the names of topics, groups, users and machines; \
         add the logs of the brokers to it",
    );
    Ok(())
}
