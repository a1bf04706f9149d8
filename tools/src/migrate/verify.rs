//! `thalweg migrate verify`: compares the mirrors with their source.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use clap::Args;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_migration::{Verified, VerifyProgress, verify};
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::{self, count};
use thalweg_verdicts::Code;
use thalweg_verdicts::table;
use tokio::time::sleep;

use super::options::{ScopeArgs, SourceArgs, with_copiers};
use super::progress::{REDRAW, StatusLine};
use super::status::print_findings;
use crate::accept::{Accept, HasCodes};

/// The interval of the progress in a log.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

/// Options of `thalweg migrate verify`.
#[derive(Debug, Args)]
#[command(after_help = "It reads both clusters, and may run beside a copier. Without --topic and \
    --exclude, it uses the options of the continuous copiers.")]
pub(super) struct MigrateVerifyArgs {
    #[command(flatten)]
    scope: ScopeArgs,
    #[command(flatten)]
    accept: Accept<Self>,
    #[command(flatten)]
    connect: Connect,
    #[command(flatten)]
    source: SourceArgs,
}

impl HasCodes for MigrateVerifyArgs {
    const CODES: &'static [&'static Code] = table::verify::ALL;
}

impl MigrateVerifyArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let source = self.source.connect(self.connect.timeout, "").await?;
        let admin = self.connect.client()?.admin();
        let scope = with_copiers(self.scope.into_choice(), &admin, &source).await?;
        let accepted = self.accept.codes();
        let progress = VerifyProgress::default();
        let verified = tokio::select! {
            verified = verify(&admin, &source, &scope, &accepted, &progress) => verified?,
            never = show(&progress, console) => match never {},
        };
        if console.is_json() {
            console.json(&verified)?;
        } else if verified.difference.is_none() {
            print(&verified, console)?;
        } else {
            print_findings(&verified.findings, console)?;
        }
        let verb = if verified.is_acceptable { "are not proven equal" } else { "differ" };
        verified.difference.map_or(Ok(()), |difference| {
            Err(Failure::failed(format!("the clusters {verb}: {difference}")))
        })
    }
}

async fn show(progress: &VerifyProgress, console: &Console) -> std::convert::Infallible {
    let line = StatusLine::new(console);
    let mut logged = Started::now();
    let get = |figure: &AtomicU64| figure.load(Ordering::Relaxed);
    loop {
        sleep(REDRAW).await;
        let done = get(&progress.partitions_done);
        let all = count(get(&progress.partitions), "partition");
        let text =
            format!("compared {done} of {all}; read {}", values::size(get(&progress.read_bytes)));
        if !console.errors_are_terminal() && logged.elapsed() >= LOG_INTERVAL {
            logged = Started::now();
            console.note(&text);
        }
        line.show(text);
    }
}

fn print(verified: &Verified, console: &mut Console) -> Result<(), Failure> {
    console.line(&format!(
        "equal: {} with {}, {} and {}; {}; {}",
        count(verified.topics, "topic"),
        count(verified.partitions, "partition"),
        count(verified.records, "record"),
        count(verified.keys, "compacted key"),
        count(verified.groups, "group"),
        count(verified.acls, "ACL")
    ))?;
    if verified.lag_records > 0 {
        console
            .line(&format!("note: not copied yet: {}", count(verified.lag_records, "record")))?;
    }
    for note in &verified.notes {
        console.heading(&format!("note: {note}"))?;
    }
    Ok(())
}
