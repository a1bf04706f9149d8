//! `thalweg work`: takes jobs from a queue, runs a command for each, and reports the results to the
//! queue.
//!
//! After the first signal the worker takes no more jobs, and waits for the running commands. The
//! second signal terminates them. Other cases:
//!
//! - If a command cannot start, or the reader of standard output is gone, the worker takes no more
//!   jobs, returns those that fail for this reason, and ends.
//! - If the queue is paused or has no topic, a partition is damaged, or the user lacks the right on
//!   some topics, it warns within about 10 s, and runs the jobs that it can get. Without the right
//!   on any topic, it ends with exit code 1.
//! - `--exit-when-idle` ends it with exit code 0; with 1 if it has never reached the queue, or a
//!   job has waited that long for the registry.

use std::ffi::OsString;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use rustix::process::{Resource, getrlimit};
use thalweg_client::{AdminError, Client, ErrorCode, Job, WorkerBuilder};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::registry::RegistryArgs;
use thalweg_command::runtime::runtime;
use thalweg_command::signals::EndSignals;
use thalweg_operations::failure::Failure;
use thalweg_operations::values;
use thalweg_registry_client::DecodedRecord;
use thalweg_runtime::raise_open_files_max;
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;

use super::decode::JobDecoder;
use super::idle_warnings::IdleWarnings;
use super::join::join;
use super::process::{JobCommand, ProcessEnd, TERMINATION_GRACE, name_of};
use crate::complete;
use crate::schema_registry::KeptBytesNote;

const TIME_LIMIT_MAX: Duration = Duration::from_hours(30 * 24);

/// The open files for a command: its input, a pipe, and the handle of its process.
const FILES_PER_JOB: u64 = 3;

/// The open files for connections, the runtime, and commands that are starting.
const OTHER_FILES: u64 = 64;

/// After the second signal, the wait for the confirmation of a job, and then for leaving the queue.
const ABORTED_WAIT_MAX: Duration = Duration::from_secs(5);

const REGISTRY_HELP: &str = "The registry with whose schemas Avro, Protobuf and JSON Schema records are decoded into JSON: a \
    URL, or cluster (default: the command gets the bytes)";

/// Options of `thalweg work`.
#[derive(Debug, Args)]
#[command(
    after_help = "The command gets the record's value on standard input, and the variables THALWEG_KEY, \
    THALWEG_KEY_BASE64, THALWEG_QUEUE, THALWEG_TOPIC, THALWEG_PARTITION, THALWEG_OFFSET, THALWEG_TIMESTAMP and \
    THALWEG_ATTEMPT. A header such as trace-id is in THALWEG_HEADER_TRACE_ID, and all headers are in \
    THALWEG_HEADERS, as JSON.\n\n\
    Exit code 0 accepts the record, and 65 makes it a dead letter. After any other end it is tried again."
)]
// A command expects one form of input, which a variable for other commands must not change.
#[command(
    mut_arg("schema_registry", |arg| arg.env(None).help(REGISTRY_HELP)),
    mut_arg("schema_registry_login_file", |arg| arg.env(None)),
    mut_arg("schema_registry_ca_file", |arg| arg.env(None))
)]
pub(crate) struct WorkArgs {
    /// The queue, which `thalweg queue create` has created
    #[arg(add = ArgValueCandidates::new(complete::groups))]
    group: String,

    /// The most commands that run at a time
    #[arg(short, long, value_name = "COUNT", default_value = "1", value_parser = clap::value_parser!(u16).range(1..=10_000), allow_negative_numbers = true)]
    jobs: u16,

    /// End after this number of jobs, whatever their results are
    #[arg(short = 'n', long, value_name = "COUNT", value_parser = values::whole::<usize>, allow_negative_numbers = true)]
    count: Option<usize>,

    /// End when no command has run for this time, such as 30s
    #[arg(long, value_name = "TIME", value_parser = positive_time)]
    exit_when_idle: Option<Duration>,

    /// Terminate a command after this time, which counts as a failed attempt
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = positive_time)]
    time_limit: Duration,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    connect: Connect,

    /// The program and its arguments; no shell interprets them
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

fn positive_time(text: &str) -> Result<Duration, String> {
    let time = values::duration_with_unit(text)?;
    if time.is_zero() || time > TIME_LIMIT_MAX {
        return Err("expected a time from 1ms to 30d".to_owned());
    }
    Ok(time)
}

/// The steps from a job to its result.
struct Handler {
    input: JobInput,
    command: JobCommand,
}

/// The form in which the command gets a record that has a schema.
enum JobInput {
    Json(JobDecoder),
    Bytes(KeptBytesNote),
}

/// The running jobs, and the results of the ended jobs.
#[derive(Default)]
struct WorkerState {
    running: JoinSet<Report>,
    stops: Stops,
    has_signal: bool,
    accepted: u64,
    released: u64,
    rejected: u64,
    /// Jobs whose results the queue has not taken.
    lost: u64,
    /// The first error that ends the worker.
    failure: Option<Failure>,
}

/// The stages of the shutdown, by which the main loop and the tasks of the jobs notify each other.
#[derive(Clone, Default)]
struct Stops {
    /// Cancelled by a job that finds that no command can succeed.
    close_requested: CancellationToken,
    /// Cancelled when the worker locks no more jobs.
    closed: CancellationToken,
    /// Cancelled by the first signal or error. Ends the waits of jobs for the schema registry.
    ending: CancellationToken,
    /// Cancelled to terminate all commands.
    abort: CancellationToken,
}

/// The end of one job.
struct Report {
    /// The record and the attempt, for messages.
    name: String,
    ending: ProcessEnd,
    /// The reason why the queue has not confirmed the result.
    unconfirmed: Option<String>,
}

impl WorkArgs {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let command = JobCommand::new(&self.group, &self.command, self.time_limit)?;
        ensure_open_files(self.jobs)?;
        let runtime = runtime()?;
        let result = runtime.block_on(self.work(command, console));
        // A write to standard error may still wait for its reader.
        runtime.shutdown_background();
        result
    }

    fn input(&self, client: &Client, console: &Console) -> Result<JobInput, Failure> {
        let decoder = self.registry.decoder(client)?;
        Ok(if self.registry.is_given() {
            JobInput::Json(JobDecoder::new(decoder, self.exit_when_idle))
        } else {
            JobInput::Bytes(KeptBytesNote::new(decoder, "the command", console))
        })
    }

    fn worker(&self, client: &Client) -> WorkerBuilder {
        // The wait for a schema is no part of the time limit.
        let held_max = if self.registry.is_given() { TIME_LIMIT_MAX } else { self.time_limit };
        let builder = client.worker(&self.group).concurrency(self.jobs.into());
        let builder = builder.jobs_max(self.count.unwrap_or(usize::MAX));
        builder.renew_for(held_max + 2 * TERMINATION_GRACE)
    }

    async fn work(&self, command: JobCommand, console: &mut Console) -> Result<(), Failure> {
        let client = self.connect.client()?;
        let admin = client.admin();
        let handler = Arc::new(Handler { input: self.input(&client, console)?, command });
        let builder = self.worker(&client);
        let mut signals = EndSignals::watch()?;
        let (mut worker, details) = tokio::select! {
            joined = Box::pin(join(&admin, &self.group, &builder, self.exit_when_idle)) => joined?,
            _ = signals.next() => return Ok(()),
        };
        let mut idle_warnings = IdleWarnings::new(&self.group);
        idle_warnings.update(&details);
        let mut watching = pin!(idle_warnings.watch(admin, &self.group));
        let mut state = WorkerState::default();
        if console.errors_are_terminal() {
            let queue = values::printable(&self.group);
            console.note(&format!("working on queue {queue}; Ctrl-C ends"));
        }
        let mut is_signalled = false;
        while state.failure.is_none() {
            let idle_max = self.exit_when_idle.filter(|_| state.running.is_empty());
            tokio::select! {
                biased;
                _ = signals.next() => {
                    is_signalled = true;
                    break;
                }
                () = state.stops.close_requested.cancelled() => break,
                error = poll_fn(|context| console.poll_closed(context)) => state.fail(error.into()),
                Some(report) = state.running.join_next() => state.count(report, console),
                job = worker.next() => match job {
                    Some(Ok(job)) => {
                        state.running.spawn(run_job(job, Arc::clone(&handler), state.stops.clone()));
                    }
                    Some(Err(error)) => state.fail(error.into()),
                    None => break,
                },
                () = tokio::time::sleep(idle_max.unwrap_or_default()), if idle_max.is_some() => break,
                never = &mut watching => match never {},
            }
        }
        // Close before the note about the signal, so that no job is locked after that note.
        let closing = worker.close();
        if is_signalled {
            state.on_signal(console);
        }
        state.end(closing, signals, console).await
    }
}

/// Raises the limit of open files only if `jobs` needs that, because the commands inherit it.
fn ensure_open_files(jobs: u16) -> Result<(), Failure> {
    let needed = u64::from(jobs) * FILES_PER_JOB + OTHER_FILES;
    let insufficient_limit = || getrlimit(Resource::Nofile).current.filter(|limit| *limit < needed);
    if insufficient_limit().is_some() {
        // After an error the limit is still too low.
        _ = raise_open_files_max();
    }
    let Some(limit) = insufficient_limit() else { return Ok(()) };
    Err(Failure::usage(format!(
        "--jobs {jobs} needs {needed} open files, but the limit is {limit}"
    ))
    .with_hint("lower --jobs, or raise the hard limit (`ulimit -Hn`, or LimitNOFILE of systemd)"))
}

impl Stops {
    /// Completes when the wait for a broker must end.
    async fn given_up(&self) {
        self.abort.cancelled().await;
        tokio::time::sleep(ABORTED_WAIT_MAX).await;
    }
}

impl WorkerState {
    /// Waits for the running commands, and leaves the queue. The second signal terminates the
    /// commands.
    async fn end(
        mut self,
        closing: impl Future<Output = Result<(), AdminError>>,
        mut signals: EndSignals,
        console: &Console,
    ) -> Result<(), Failure> {
        self.stops.closed.cancel();
        while !self.running.is_empty() {
            tokio::select! {
                Some(report) = self.running.join_next() => self.count(report, console),
                _ = signals.next() => self.on_signal(console),
            }
        }
        let Self { accepted, released, rejected, lost, .. } = self;
        let lost = if lost > 0 { format!(", {lost} lost or unconfirmed") } else { String::new() };
        console.note(&format!("{accepted} accepted, {released} failed, {rejected} rejected{lost}"));
        let not_left = tokio::select! {
            closed = closing => closed.err().map(|error| error.to_string()),
            _ = signals.next() => Some("interrupted".to_owned()),
            () = self.stops.given_up() => Some("no broker has answered".to_owned()),
        };
        if let Some(why) = not_left {
            console.note(&format!(
                "note: the worker stays a member of the queue until its session ends: {why}"
            ));
        }
        self.failure.map_or(Ok(()), Err)
    }

    fn on_signal(&mut self, console: &Console) {
        self.stops.ending.cancel();
        if std::mem::replace(&mut self.has_signal, true) {
            self.stops.abort.cancel();
        } else if !self.running.is_empty() {
            let jobs = values::count(self.running.len(), "running job");
            console.note(&format!("waiting for {jobs}; a second signal terminates all"));
        }
    }

    fn count(&mut self, report: Result<Report, JoinError>, console: &Console) {
        let Report { name, ending, unconfirmed } = match report {
            Ok(report) => report,
            Err(error) => {
                return self.fail(Failure::from_error(error));
            }
        };
        let (counter, text) = match (ending, unconfirmed) {
            (ProcessEnd::NotStarted(text), _) => return self.fail(Failure::failed(text)),
            (ProcessEnd::OutputClosed, _) => return self.fail(Failure::OutputClosed),
            (ProcessEnd::LockLost, _) => {
                (&mut self.lost, "has lost its lock, so its command was terminated".to_owned())
            }
            (_, Some(why)) => (&mut self.lost, format!("may run again: {why}")),
            (ProcessEnd::Returned, None) => return console.note(&format!("{name} is returned")),
            (ProcessEnd::Succeeded, None) => {
                self.accepted += 1;
                return;
            }
            (ProcessEnd::Failed(why), None) => (&mut self.released, format!("has failed: {why}")),
            (ProcessEnd::Rejected(why), None) => {
                (&mut self.rejected, format!("is rejected: {why}"))
            }
        };
        *counter += 1;
        console.note(&format!("{name} {text}"));
    }

    fn fail(&mut self, failure: Failure) {
        self.stops.ending.cancel();
        self.failure.get_or_insert(failure);
    }
}

impl Handler {
    async fn run(&self, job: &Job, stops: &Stops) -> ProcessEnd {
        let decoded = match &self.input {
            JobInput::Json(decoder) => tokio::select! {
                decoded = decoder.decode(job.record(), &stops.ending) => decoded,
                () = job.lost() => Err(ProcessEnd::LockLost),
                () = stops.abort.cancelled() => Err(ProcessEnd::Returned),
            },
            JobInput::Bytes(kept_bytes) => {
                stops.ending.run_until_cancelled(kept_bytes.check(job.record())).await;
                Ok(DecodedRecord::NONE)
            }
        };
        match decoded {
            Ok(decoded) => self.command.run(job, &decoded, &stops.abort).await,
            Err(ending) => ending,
        }
    }
}

async fn run_job(job: Job, handler: Arc<Handler>, stops: Stops) -> Report {
    let name = name_of(&job);
    let ending = handler.run(&job, &stops).await;
    let confirmation = match &ending {
        ProcessEnd::Succeeded => job.accept(),
        ProcessEnd::Failed(why) => job.release(why),
        ProcessEnd::Rejected(why) => job.reject(why),
        ProcessEnd::LockLost => job.release("the worker has lost the lock"),
        ProcessEnd::NotStarted(_) | ProcessEnd::Returned | ProcessEnd::OutputClosed => {
            // Return the job only after the worker has stopped taking jobs. Otherwise the request
            // that returns the record would lock it again, which uses another attempt.
            stops.close_requested.cancel();
            stops.closed.cancelled().await;
            job.put_back()
        }
    };
    let unconfirmed = tokio::select! {
        confirmed = confirmation => confirmed.err().map(|error| match error.code() {
            Some(ErrorCode::LockLost) => "its lock was lost".to_owned(),
            _ => error.to_string(),
        }),
        () = stops.given_up() => Some("no broker has confirmed its result".to_owned()),
    };
    Report { name, ending, unconfirmed }
}
