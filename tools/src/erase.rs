//! `thalweg erase`: finds the records, asks, follows the brokers, and prints the report.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::{ArgGroup, Args};
use indicatif::ProgressBar;
use thalweg_client::{Client, TimestampMs};
use thalweg_command::confirm::{agree, as_previewed, ask};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::registry::RegistryArgs;
use thalweg_command::runtime::runtime;
use thalweg_command::signals::EndSignals;
use thalweg_command::table::Table;
use thalweg_operations::clock::Started;
use thalweg_operations::erase::{
    ChosenRecords, Erasure, ErasurePlan, ErasureReport, ErasureRequest, ErasureResult,
    PartitionState, PositionRange,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::find::FindProgress;
use thalweg_operations::values::{self, count, printable};
use thalweg_units::timestamp;
use thalweg_verdicts::table::erase;
use thalweg_verdicts::{Code, Handling, Verdict};

use crate::accept::{Accept, HasCodes};
use crate::find::{Conditions, SearchedTopics};

/// The pause between two requests for the progress.
const ASK_AGAIN: Duration = Duration::from_millis(250);

/// The least time that the command gives its first requests, whatever `--wait` says.
const FIRST_STEP_MIN: Duration = Duration::from_mins(2);

/// The time between two lines of progress, if standard error is no terminal.
const NOTE_INTERVAL: Duration = Duration::from_secs(30);

/// Options of `thalweg erase`.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("condition").required(true).multiple(true),
    override_usage = "thalweg erase [OPTIONS] <TOPIC|--pattern <REGEX>> <CONDITION|POSITION>...",
    after_help = "A record must meet all conditions, as in `thalweg find`. Records of open and aborted transactions count, too.\n\
    The exit code is 0 only if the erasure is complete: every broker and the store have confirmed it. The same command checks again.\n\
    Backups, standbys and dead-letter topics keep their copies; the report says what to do there."
)]
pub(crate) struct EraseArgs {
    #[command(flatten)]
    topics: SearchedTopics,

    /// Instead of conditions: a partition and its offsets, such as 2/4711 or 2/4711-4720
    #[arg(value_name = "POSITION", group = "condition", conflicts_with = "Conditions")]
    positions: Vec<PositionRange>,

    #[command(flatten)]
    conditions: Conditions,

    /// Only search, and show what would be erased
    #[arg(long)]
    dry_run: bool,

    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,

    /// How long to wait for the brokers; they go on without the command
    #[arg(long, value_name = "TIME", default_value = "10min", value_parser = thalweg_command::wait::parse)]
    wait: Duration,

    #[command(flatten)]
    accept: Accept<Self>,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    connect: Connect,
}

impl HasCodes for EraseArgs {
    const CODES: &'static [&'static Code] = erase::ALL;
}

impl EraseArgs {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        let erased = runtime.block_on(self.erase(console));
        runtime.shutdown_background();
        let (mut report, refusal) = erased?;
        if console.is_json() {
            console.json(&report)?;
        } else {
            // The refusal follows, so no note repeats it.
            let refused = refusal.as_ref().map_or_default(Failure::codes);
            report.findings.retain(|finding| !refused.contains(finding.code));
            print(&report, console)?;
        }
        console.flush()?;
        if let Some(refusal) = refusal {
            return Err(refusal);
        }
        let open: BTreeSet<_> = report.open_findings().map(|finding| finding.code).collect();
        if open.is_empty() {
            return Ok(());
        }
        let verb = if self.dry_run { "would not be" } else { "is not" };
        Err(Failure::failed(format!("the erasure {verb} complete")).with_codes(open))
    }

    /// A dry run returns its refusal beside its report.
    async fn erase(&self, console: &Console) -> Result<(ErasureReport, Option<Failure>), Failure> {
        let client = self.connect.client()?;
        let records = if self.positions.is_empty() {
            ChosenRecords::Matching(Box::new(
                self.conditions.request(self.registry.decoder(&client)?)?,
            ))
        } else {
            ChosenRecords::At(self.positions.clone())
        };
        let has_no_schemas = self.registry.is_off();
        let request = ErasureRequest { topics: self.topics.chosen(), records, has_no_schemas };
        let mut plan = search(&client, &request, console).await?;
        if self.dry_run {
            show_hints(&plan, console);
            show_preview(&plan, console);
            return Ok((ErasureReport::of_dry_run(&plan), self.check(&plan, true).err()));
        }
        if self.yes || !plan.needs_consent() {
            self.check(&plan, false)?;
        } else {
            let first = plan.clone();
            let again = || async {
                if plan.is_current(&client.admin()).await? {
                    return Ok(plan.clone());
                }
                search(&client, &request, console).await
            };
            plan = as_previewed(console, first, again, |it| self.confirm(it, console)).await?;
        }
        show_hints(&plan, console);
        let report = self.follow(Erasure::new(&client, &plan), console).await?;
        Ok((report, None))
    }

    /// Fails with the refusals of the plan.
    fn check(&self, plan: &ErasurePlan, accepts_large_share: bool) -> Result<(), Failure> {
        let given = self.accept.with_options(&[(erase::LARGE_SHARE.name, accepts_large_share)]);
        let refusing = plan.verdict.clone().into_iter().filter(|it| it.code.handling.refuses());
        let refusing = refusing.filter(|finding| !finding.code.is_accepted(&given));
        let ruling = refusing.collect::<Verdict>().rule(&given);
        if ruling.refusals.is_empty() {
            return Ok(());
        }
        let verb = if self.dry_run { "would be" } else { "was" };
        let text = format!("nothing {verb} erased, because {}", ruling.refusals.join("\n  "));
        Err(Failure::failed(text).with_codes(ruling.codes))
    }

    /// Asks once for all records, and again for each topic that loses a large share.
    fn confirm(&self, plan: &ErasurePlan, console: &Console) -> Result<(), Failure> {
        self.check(plan, true)?;
        show_preview(plan, console);
        for finding in
            plan.verdict.findings().iter().filter(|it| it.code.handling == Handling::Report)
        {
            console.note(&format!("warning: {}", finding.message()));
        }
        ask(console, &format!("Erase {}, for good?", count(plan.records(), "record")))?;
        if erase::LARGE_SHARE.is_accepted(&self.accept.codes()) {
            return Ok(());
        }
        for finding in plan.verdict.findings().iter().filter(|it| it.code == erase::LARGE_SHARE) {
            let topic = finding.subject.to_string();
            let consequence = format!("That is more than a tenth of topic {topic}.");
            agree(console, &consequence, "topic", &topic)?;
        }
        Ok(())
    }

    /// Returns the report once nothing is left to wait for, the time is over, or a signal arrives.
    async fn follow(
        &self,
        mut erasure: Erasure<'_>,
        console: &Console,
    ) -> Result<ErasureReport, Failure> {
        let mut signals = EndSignals::watch()?;
        let spinner = spinner(console);
        let started = Started::now();
        let mut noted = started;
        let mut time_left = self.wait.max(FIRST_STEP_MIN);
        loop {
            let goes_on = tokio::select! {
                goes_on = tokio::time::timeout(time_left, erasure.advance()) => goes_on == Ok(true),
                _ = signals.next() => false,
            };
            time_left = self.wait.saturating_sub(started.elapsed());
            let report = erasure.report();
            if !goes_on || time_left.is_zero() {
                spinner.finish_and_clear();
                return Ok(report);
            }
            let progress = progress(&report);
            if spinner.is_hidden() && noted.elapsed() >= NOTE_INTERVAL {
                console.note(&progress);
                noted = Started::now();
            }
            spinner.set_message(progress);
            tokio::time::sleep(ASK_AGAIN).await;
        }
    }
}

fn show_hints(plan: &ErasurePlan, console: &Console) {
    for hint in &plan.hints {
        console.note(&format!("note: {}", printable(hint)));
    }
}

fn show_preview(plan: &ErasurePlan, console: &Console) {
    for sentence in plan.sentences() {
        console.note(&sentence);
    }
}

fn spinner(console: &Console) -> ProgressBar {
    if console.errors_are_terminal() { ProgressBar::new_spinner() } else { ProgressBar::hidden() }
}

async fn search(
    client: &Client,
    request: &ErasureRequest,
    console: &Console,
) -> Result<ErasurePlan, Failure> {
    let spinner = spinner(console);
    let show = |topic: &str, progress: FindProgress| {
        spinner.set_message(format!("searching {topic}: {progress}"));
    };
    let plan = ErasurePlan::search(client, request, &show).await;
    spinner.finish_and_clear();
    plan
}

/// The number of unfinished partitions, and the first thing that the erasure waits for.
fn progress(report: &ErasureReport) -> String {
    let partitions = report.topics.iter().flat_map(|topic| &topic.partitions);
    let left = partitions.filter(|it| it.state != PartitionState::Erased).count();
    let first = report.open_findings().next().map_or("", |finding| finding.message.as_str());
    format!("{} left: {first}", count(left, "partition"))
}

fn print(report: &ErasureReport, console: &mut Console) -> Result<(), Failure> {
    let is_dry_run = report.result == ErasureResult::DryRun;
    let mut table = Table::new(&["topic", "#partition", "#records", "state", "~positions"]);
    for topic in &report.topics {
        for partition in &topic.partitions {
            let state = match partition.state {
                PartitionState::Erased => "erased",
                PartitionState::Ordered => "ordered",
                PartitionState::NotOrdered if is_dry_run => "found",
                PartitionState::NotOrdered => "not ordered",
            };
            let positions = if partition.positions.is_empty() {
                "-".to_owned()
            } else {
                values::names(partition.positions.iter().cloned())
            };
            table.row([
                topic.topic.clone(),
                partition.partition.to_string(),
                values::grouped(partition.records),
                state.to_owned(),
                positions,
            ]);
        }
    }
    if report.topics.iter().any(|topic| !topic.partitions.is_empty()) {
        console.table(&table)?;
    }
    for finding in &report.findings {
        let label = if finding.prevents_complete { "open" } else { "note" };
        console.line(&format!("{label}: {}", finding.message))?;
    }
    let result = match report.result {
        ErasureResult::Complete => "complete: erased",
        ErasureResult::Incomplete => "incomplete: found",
        ErasureResult::DryRun => "dry run: would erase",
    };
    Ok(console.line(&format!(
        "{result} {} in {} of cluster {}, as of {}",
        count(report.records, "record"),
        count(report.topics_with_records(), "topic"),
        report.cluster,
        timestamp::print(TimestampMs::new(report.searched_at)),
    ))?)
}
