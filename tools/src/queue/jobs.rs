//! `thalweg queue jobs`, `retry` and `skip`.

use clap::{ArgGroup, Args};
use clap_complete::ArgValueCandidates;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::{
    self, ChangedJobs, JobChoice, JobFilter, JobStateName, ListedJob, SkipRequest,
};
use thalweg_operations::values;

use super::target::QueueNameArgs;
use crate::complete;

/// Options of `thalweg queue jobs`.
#[derive(Debug, Args)]
#[command(
    after_help = "BLOCKS is the number of later jobs of the same key that wait for the job. The jobs that block the most \
    come first. Jobs that only wait for a worker, or behind their key, are not listed."
)]
pub(crate) struct JobsArgs {
    /// Only the jobs in this topic
    #[arg(short, long, add = ArgValueCandidates::new(complete::topics))]
    topic: Option<String>,
    /// Only the jobs in this partition
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    partition: Option<i32>,
    /// Only the jobs in this state
    #[arg(long, value_enum)]
    state: Option<JobStateName>,
    /// Only the jobs behind which other jobs wait
    #[arg(long)]
    blocking: bool,
    /// Only the jobs with this key
    #[arg(short, long)]
    key: Option<String>,
    /// The most jobs to list, up to 10,000 (default: 100)
    #[arg(short = 'n', long, value_name = "COUNT", value_parser = values::whole::<usize>, allow_negative_numbers = true)]
    limit: Option<usize>,
    #[command(flatten)]
    target: QueueNameArgs,
}

/// Options of `thalweg queue retry`.
#[derive(Debug, Args)]
pub(crate) struct RetryArgs {
    #[command(flatten)]
    chosen: Chosen,
}

/// Options of `thalweg queue skip`.
#[derive(Debug, Args)]
#[command(
    after_help = "`thalweg queue redrive` runs a skipped job after all. A repetition with --key may skip the next job of \
    that key."
)]
pub(crate) struct SkipArgs {
    /// Drop the jobs for good; a queue without a dead-letter topic skips jobs only with this option
    #[arg(long, alias = "no-dead-letters")]
    no_dead_letter: bool,
    /// Also take a locked job from its worker, which may still be running it
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    chosen: Chosen,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("choice").args(["jobs", "key"])))]
struct Chosen {
    /// Instead of positions: the locked, delayed or blocking job of this key
    #[arg(short, long)]
    key: Option<String>,
    /// The topic of the key, or of positions without a topic
    #[arg(short, long, add = ArgValueCandidates::new(complete::topics))]
    topic: Option<String>,
    #[command(flatten)]
    target: QueueNameArgs,
    /// The jobs as `thalweg queue jobs` prints them, such as mails:0/17; with only one topic also
    /// 0/17
    #[arg(value_name = "JOB", required_unless_present = "key", help_heading = None)]
    jobs: Vec<String>,
}

impl JobsArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Self { topic, partition, state, blocking, key, limit, target } = self;
        let filter = JobFilter { topic, partition, state, blocking, key, limit };
        let listing = queues::list_jobs(&target.connect.client()?, &target.group, &filter).await?;
        if console.is_json() {
            console.json(&listing)?;
        } else if !listing.jobs.is_empty() {
            console.table(&table(&listing.jobs))?;
        } else if listing.gap.is_none() {
            console.note(
                "found no such job: locked, delayed, dead, redriven and blocking jobs are listed",
            );
        }
        console.flush()?;
        if listing.paused {
            console.note("note: the queue is paused");
        }
        for note in &listing.notes {
            console.note(&format!("note: {note}"));
        }
        listing.check()
    }
}

fn table(jobs: &[ListedJob]) -> Table {
    let mut table = Table::new(&["job", "key", "state", "#attempts", "#blocks", "time", "~note"]);
    let now = wall_clock();
    for job in jobs {
        let redriven = job.redriven.then_some("redriven");
        let notes = [redriven, job.last_error.as_deref(), job.key.key_note.as_deref()];
        table.row([
            job.job.clone(),
            job.key.key.clone().unwrap_or_else(|| "-".to_owned()),
            job.state.name().to_owned(),
            job.attempts.to_string(),
            job.blocked_text(),
            job.timing(now),
            notes.into_iter().flatten().collect::<Vec<_>>().join("; "),
        ]);
    }
    table
}

impl RetryArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Chosen { key, topic, target, jobs } = self.chosen;
        let choice = JobChoice { jobs, key, topic };
        show(&queues::retry(&target.connect.client()?, &target.group, &choice).await?, console)
    }
}

impl SkipArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Self { no_dead_letter, force, chosen: Chosen { key, topic, target, jobs } } = self;
        let request = SkipRequest { no_dead_letter, force, choice: JobChoice { jobs, key, topic } };
        show(&queues::skip(&target.connect.client()?, &target.group, &request).await?, console)
    }
}

fn show(changed: &ChangedJobs, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        console.json(changed)?;
    } else {
        for job in changed.jobs.iter().filter(|job| job.fulfilled) {
            console.line(&job.message.to_string())?;
        }
    }
    console.flush()?;
    for note in &changed.notes {
        console.note(&format!("note: {note}"));
    }
    changed.check()
}
