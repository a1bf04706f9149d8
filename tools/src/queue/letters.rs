//! `thalweg queue letters` lists the dead letters of a queue, and `redrive` runs their jobs again.

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use thalweg_client::{Client, TimestampMs};
use thalweg_command::console::Console;
use thalweg_command::signals::EndSignals;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::{
    self, LetterFilter, ListedLetter, Redrive, RedriveProgress, RedriveReport, RedriveRequest,
};
use thalweg_operations::{MemoryBudget, values};
use thalweg_units::timestamp;
use thalweg_verdicts::Code;
use thalweg_verdicts::table::redrive;

use super::target::QueueNameArgs;
use crate::accept::{Accept, HasCodes};

const TEMPLATE: &str = "{msg} {wide_bar} {percent:>3}%  {eta} left";

/// Options of `thalweg queue letters`.
#[derive(Debug, Args)]
#[command(
    after_help = "A letter stays in its topic after a redrive. `thalweg consume` and `thalweg find` show the values of letters."
)]
pub(crate) struct LettersArgs {
    /// The most letters to list, up to 10,000 (default: 100)
    #[arg(short = 'n', long, value_name = "COUNT", value_parser = values::whole::<usize>, allow_negative_numbers = true)]
    limit: Option<usize>,
    /// Only the letters whose reason contains this text, in upper or lower case
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    #[command(flatten)]
    target: QueueNameArgs,
}

/// Options of `thalweg queue redrive`.
#[derive(Debug, Args)]
#[command(
    after_help = "Each job gets further attempts, and runs from its original record. Other readers of the topic therefore see \
    no record twice. In an ordered queue, the job becomes the next job of its key.\n\n\
    You can interrupt and repeat the command, because the queue remembers which letters were redriven."
)]
pub(crate) struct RedriveArgs {
    /// Redrive all letters that the queue has now
    #[arg(long, conflicts_with = "letters")]
    all: bool,
    /// Also redrive a job that may have run since it died, as after `thalweg group reset`; the job
    /// may then run twice
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    accept: Accept<Self>,
    /// Count the letters and their jobs, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: QueueNameArgs,
    /// Up to 1,000 letters or ranges: 0/17 is the letter at offset 17 in partition 0 of the
    /// dead-letter topic, 0/17-42 is a range, and 0/17- includes all later letters
    #[arg(value_name = "LETTER", required_unless_present = "all", help_heading = None)]
    letters: Vec<String>,
}

impl LettersArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let QueueNameArgs { group, connect } = &self.target;
        let filter = LetterFilter { reason: self.reason.clone(), limit: self.limit };
        let listing = queues::list_letters(&connect.client()?, group, &filter).await?;
        if console.is_json() {
            console.json(&listing)?;
        } else if listing.letters.is_empty() {
            let topic = &listing.dead_letter_topic;
            let chosen = if filter.reason.is_some() { " with such a reason" } else { "" };
            console.note(&format!("found no letter of this queue{chosen} in topic {topic}"));
        } else {
            console.table(&table(&listing.letters))?;
        }
        console.flush()?;
        for note in &listing.notes {
            console.note(&format!("note: {note}"));
        }
        Ok(())
    }
}

fn table(letters: &[ListedLetter]) -> Table {
    let mut table = Table::new(&["letter", "?time", "job", "key", "#attempts", "~reason"]);
    for letter in letters {
        let redriven = if letter.redriven == Some(true) { "redriven; " } else { "" };
        table.row([
            letter.letter.clone(),
            timestamp::print(TimestampMs::new(letter.timestamp)),
            letter.job.clone(),
            letter.key.key.clone().unwrap_or_else(|| "-".to_owned()),
            letter.attempts.to_string(),
            format!("{redriven}{}", letter.reason),
        ]);
    }
    table
}

impl HasCodes for RedriveArgs {
    const CODES: &'static [&'static Code] = redrive::ALL;
}

impl RedriveArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let client = self.target.connect.client()?;
        let bar =
            if console.errors_are_terminal() { ProgressBar::new(1) } else { ProgressBar::hidden() };
        if let Ok(style) = ProgressStyle::with_template(TEMPLATE) {
            bar.set_style(style);
        }
        let report = self.redrive(&client, &bar).await;
        bar.finish_and_clear();
        show(&report?, console)
    }

    async fn redrive(self, client: &Client, bar: &ProgressBar) -> Result<RedriveReport, Failure> {
        let advance = |progress: RedriveProgress| {
            bar.set_length(progress.total);
            bar.set_position(progress.done);
        };
        let accept = self.accept.codes().into_iter().map(str::to_owned).collect();
        let request =
            RedriveRequest { letters: self.letters, all: self.all, force: self.force, accept };
        let budget = MemoryBudget::default();
        bar.set_message("reading letters");
        let mut redrive =
            Redrive::plan(client, &self.target.group, &request, &budget, advance).await?;
        if !self.dry_run {
            bar.reset();
            bar.set_message("redriving jobs");
            let admin = client.admin();
            // An interrupted redrive still reports, because a repetition does not name the stranded
            // letters again.
            let mut signals = EndSignals::watch()?;
            tokio::select! {
                biased;
                () = redrive.execute(&admin, advance) => {}
                _ = signals.next() => {}
            }
        }
        redrive.finish()
    }
}

fn show(report: &RedriveReport, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        console.json(report)?;
    } else {
        for line in &report.summary {
            if report.commands.contains(line) {
                show_command(line, console)?;
            } else {
                console.heading(line)?;
            }
        }
        for stranded in &report.stranded {
            console.heading(&stranded.message)?;
            for command in &stranded.commands {
                show_command(command, console)?;
            }
        }
    }
    console.flush()?;
    report.check()
}

/// Indents the command, and keeps it on one line: a wrapped command could not be copied.
fn show_command(command: &str, console: &mut Console) -> Result<(), Failure> {
    writeln!(console.out(), "  {}", values::printable(command))?;
    Ok(())
}
