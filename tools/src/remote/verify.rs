//! `thalweg remote verify`: has the leaders check their objects, with a progress bar on a terminal.

use std::collections::BTreeSet;

use clap::Args;
use clap_complete::ArgValueCandidates;
use indicatif::{ProgressBar, ProgressStyle};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::remote::{self, Verification, VerifyProgress};
use thalweg_operations::values;

use crate::complete;

const TEMPLATE: &str = "{wide_bar} {percent:>3}%  {eta} left";

/// Options of `thalweg remote verify`.
#[derive(Debug, Args)]
// One step may read a whole object from a slow store.
#[command(mut_arg("timeout", |timeout| timeout.default_value_if("records", "true", "1min")))]
pub(crate) struct RemoteVerifyArgs {
    /// The topic (default: all tiered topics)
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    topic: Option<String>,
    /// Read and check every byte, and not only the trailer of each object; a step may then take
    /// 1min, or --timeout
    #[arg(long)]
    records: bool,
    #[command(flatten)]
    connect: Connect,
}

impl RemoteVerifyArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        // Without the notes about slow answers, which the steps would cause all the time.
        let admin = self.connect.builder()?.build()?.admin();
        let bar =
            if console.errors_are_terminal() { ProgressBar::new(1) } else { ProgressBar::hidden() };
        if let Ok(style) = ProgressStyle::with_template(TEMPLATE) {
            bar.set_style(style);
        }
        let advance = |step: VerifyProgress| {
            bar.set_length(step.offsets_total);
            bar.inc(step.offsets);
        };
        let verification =
            remote::verify(&admin, self.topic.as_deref(), self.records, advance).await;
        bar.finish_and_clear();
        let verification = verification?;
        let shown = self.show(&verification, console);
        // The exit code must say no even if nobody reads the output.
        if verification.ok { shown } else { Err(Failure::Logged(1)) }
    }

    fn show(&self, verification: &Verification, console: &mut Console) -> Result<(), Failure> {
        if console.is_json() {
            return console.json(verification);
        }
        // An object may have several damaged ranges.
        let keys: BTreeSet<_> = verification.damaged.iter().map(|range| &range.key).collect();
        let part = if self.records { "all bytes" } else { "the trailers" };
        console.line(&format!(
            "checked {part} of {} ({}) in {}: {} damaged or missing",
            values::count(verification.objects, "object"),
            values::size(verification.bytes),
            values::count(verification.partitions, "partition"),
            values::grouped(keys.len()),
        ))?;
        if let Some(count) = verification.catalogs {
            let damaged = verification.catalog_problems.len();
            let catalogs = values::count(count, "catalog");
            let checked = format!("checked the schemas, if there are any, and {catalogs}");
            console.line(&format!("{checked}: {damaged} damaged"))?;
        }
        for finding in verification.findings() {
            console.line(&finding)?;
        }
        Ok(())
    }
}
