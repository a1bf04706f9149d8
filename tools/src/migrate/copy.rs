//! `thalweg migrate` without a command: runs a copier, and shows its progress.
//!
//! The copier follows the source until a signal arrives; with `--once` it ends when it has caught
//! up.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::signals::EndSignals;
use thalweg_command::table::Table;
use thalweg_config::Address;
use thalweg_migration::{Choice, Copier, CopyOptions, Preview, Scope};
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_operations::migration::{CopyState, MigrationStatus};
use thalweg_operations::values;
use thalweg_verdicts::Code;
use thalweg_verdicts::table::copy;
use tokio::time::sleep;

use super::metrics::{self, Observed};
use super::options::{ScopeArgs, SourceArgs, with_copiers};
use super::progress::{REDRAW, StatusLine};
use super::status;
use crate::accept::{Accept, HasCodes};

/// The interval of the progress in a log or as JSON.
const LOG_INTERVAL: Duration = Duration::from_mins(1);

/// Options of a copier.
#[derive(Debug, Args)]
pub(super) struct CopyArgs {
    #[command(flatten)]
    scope: ScopeArgs,
    /// Catch up, copy the offsets of groups, and end; the exit code is 1 if a topic is not copied
    #[arg(long)]
    once: bool,
    /// Show what would be copied, and change nothing
    #[arg(long, conflicts_with = "once")]
    dry_run: bool,
    /// Keep applying the source's changes of ACLs and quotas, as a standby needs; otherwise they
    /// are copied only before the first mirror
    #[arg(long)]
    follow_access: bool,
    #[command(flatten)]
    accept: Accept<Self>,
    /// Fetch at most this much per second, such as 20MiB
    #[arg(long, value_name = "SIZE", value_parser = rate)]
    rate: Option<u64>,
    /// Serve /metrics and /healthz at this address
    #[arg(long, value_name = "HOST:PORT")]
    metrics: Option<Address>,
    /// For tests: the bytes that may always wait for their upload in a tiered partition
    #[arg(long, hide = true)]
    unsaved_bytes_min: Option<u64>,
    #[command(flatten)]
    connect: Connect,
    #[command(flatten)]
    source: SourceArgs,
}

fn rate(text: &str) -> Result<u64, String> {
    match values::bytes(text.strip_suffix("/s").unwrap_or(text))? {
        bytes @ 1_024.. => Ok(bytes as u64),
        _ => {
            Err("expected at least 1KiB per second; write it with a unit, such as 20MiB".to_owned())
        }
    }
}

impl HasCodes for CopyArgs {
    const CODES: &'static [&'static Code] = copy::ALL;
}

impl CopyArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let source = self.source.connect(self.connect.timeout, "").await?;
        let admin = self.connect.client()?.admin();
        let choice = Choice { rate: self.rate, ..self.scope.into_choice() };
        let options = CopyOptions {
            scope: if self.once {
                with_copiers(choice, &admin, &source).await?
            } else {
                Scope::only(choice)
            },
            is_continuous: !self.once,
            follows_access: self.follow_access,
            unsaved_bytes_min: self
                .unsaved_bytes_min
                .unwrap_or(CopyOptions::default().unsaved_bytes_min),
            accepted: self.accept.codes(),
        };
        if self.dry_run {
            return print_preview(
                &thalweg_migration::preview(&admin, &source, &options).await?,
                console,
            );
        }
        let observed = Observed::default();
        if let Some(address) = &self.metrics {
            metrics::serve(address, Arc::clone(&observed)).await?;
        }
        let line = StatusLine::new(console);
        let started = Started::now();
        let copier = Copier::start(admin, source, options, line.notes()).await?;
        let copier = observed.get_or_init(|| copier);
        let mut signals = EndSignals::watch()?;
        if !self.once {
            let topics = values::count(copier.status().topics.len(), "topic");
            line.notes().note(&format!(
                "following {topics}; stop with Ctrl-C, and start again at any time"
            ));
        }
        let work = async {
            if self.once {
                copier.catch_up().await
            } else {
                copier.follow().await.map(|()| Vec::new())
            }
        };
        let unmirrored = tokio::select! {
            unmirrored = work => unmirrored.map(Some),
            shown = show(copier, &line, !self.once, console) => shown.map(|()| None),
            _ = signals.next() => Ok(None),
        };
        let reported = copier.stop().await;
        drop(line);
        match unmirrored? {
            Some(unmirrored) => finish(copier, &unmirrored, started, console).and(reported),
            None if self.once => Err(Failure::failed("interrupted; the next run continues here")),
            None => Ok(()),
        }
    }
}

/// Shows the progress for ever.
async fn show(
    copier: &Copier,
    line: &StatusLine,
    is_following: bool,
    console: &mut Console,
) -> Result<(), Failure> {
    let mut logged = Started::now();
    let mut sample = (Started::now(), 0);
    loop {
        sleep(2 * REDRAW).await;
        let is_due = logged.elapsed() >= LOG_INTERVAL;
        let bytes = copier.copied_bytes();
        if !is_due && !console.errors_are_terminal() {
            continue;
        }
        let status = copier.status();
        let text = summary(&status, values::rate(bytes - sample.1, sample.0.elapsed()));
        sample = (Started::now(), bytes);
        if is_due {
            logged = Started::now();
            if console.is_json() && is_following {
                console.json(&status)?;
                console.flush()?;
            } else if !console.errors_are_terminal() {
                console.note(&text);
            }
        }
        line.show(text);
    }
}

/// Such as `7 topics, 2 copying, 5 following; 1,200 records behind; 8.1 MiB/s; 3 min left`.
fn summary(status: &MigrationStatus, bytes_per_second: u64) -> String {
    let mut states = BTreeMap::<CopyState, usize>::new();
    for topic in &status.topics {
        *states.entry(topic.state).or_default() += 1;
    }
    let states = states.iter().rev().map(|(state, count)| format!("{count} {}", state.name()));
    let topics = values::count(status.topics.len(), "topic");
    let lag: i64 = status.topics.iter().filter_map(|it| it.lag_records).sum();
    let mut parts = vec![
        std::iter::once(topics).chain(states).collect::<Vec<_>>().join(", "),
        format!("{} behind", values::count(lag, "record")),
        format!("{}/s", values::size(bytes_per_second)),
    ];
    let remaining_ms = status.topics.iter().filter_map(|it| it.remaining_ms).max();
    parts.extend(remaining_ms.map(|ms| format!("{} left", status::time(Some(ms)))));
    parts.join("; ")
}

/// Prints the result of `--once`. `unmirrored` are the topics without a mirror.
fn finish(
    copier: &Copier,
    unmirrored: &[String],
    started: Started,
    console: &mut Console,
) -> Result<(), Failure> {
    let status = copier.status();
    status::print(&status, console)?;
    console.flush()?;
    console.note(&format!(
        "copied {} in {}",
        values::size(copier.copied_bytes()),
        values::span(started.elapsed())
    ));
    let failing =
        status.topics.iter().filter(|it| it.problem.is_some()).map(|it| it.topic.as_str());
    let names: Vec<_> = failing.chain(unmirrored.iter().map(String::as_str)).collect();
    match names[..] {
        [] => copier.differing_groups().first().map_or(Ok(()), |group| {
            Err(Failure::failed(format!(
                "the offsets or settings of group {group} are not copied; the reason is above"
            )))
        }),
        [name] => Err(Failure::failed(format!("topic {name} is not copied; the reason is above"))),
        [name, ..] => Err(Failure::failed(format!(
            "topic {name} and {} are not copied; the reasons are above",
            values::count(names.len() - 1, "other topic")
        ))),
    }
}

/// The output of `--dry-run`.
fn print_preview(preview: &Preview, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(preview);
    }
    let mut table =
        Table::new(&["topic", "#partitions", "#records", "#?size", "action", "~settings"]);
    for topic in &preview.topics {
        let settings: Vec<_> =
            topic.settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
        table.row([
            topic.topic.clone(),
            values::grouped(topic.partitions),
            values::grouped(topic.records),
            topic.bytes.map_or_else(|| "-".to_owned(), values::size),
            topic.action.to_owned(),
            settings.join(" "),
        ]);
    }
    console.table(&table)?;
    for topic in &preview.topics {
        if let Some(reason) = &topic.reason {
            console.line(&format!("topic {} is left alone: {reason}", topic.topic))?;
        }
    }
    console.line(&format!(
        "also: the offsets of {}, {} and {}",
        values::count(preview.groups.len(), "group"),
        values::count(preview.acls, "ACL"),
        values::count(preview.quotas, "quota")
    ))?;
    console.flush()?;
    for warning in &preview.warnings {
        console.note(&format!("warning: {warning}"));
    }
    console.note("nothing was changed; without --dry-run, the copying begins");
    Ok(())
}
