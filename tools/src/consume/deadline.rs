//! The time limits of `thalweg consume`: `--deadline` and `--exit-when-idle`.
//!
//! At the deadline, the command ends in order: it flushes its output, commits, and leaves its
//! group. A full pipe or a silent broker can block each of these steps. So a thread ends the
//! process if it still runs a little later.

use std::future::{Future, pending};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::thread;
use std::time::Duration;

use thalweg_client::Client;
use thalweg_command::runtime::Runtime;
use thalweg_command::stderr::note;
use thalweg_operations::failure::{Failure, reason};
use thalweg_operations::values;
use tokio::time::{Instant, Sleep, sleep, sleep_until};

/// The same code as that of the program `timeout`.
const EXIT_CODE: u8 = 124;

/// The time after the deadline for an orderly end.
const GRACE: Duration = Duration::from_millis(900);

/// The time for the last message, because standard error may be a full pipe, too.
const MESSAGE_WAIT: Duration = Duration::from_millis(100);

/// The moment at which the command ends, whatever it is doing.
#[derive(Debug)]
pub(super) struct Deadline {
    /// `None` without `--deadline`.
    at: Option<Instant>,
    time_max: Duration,
    /// Knows why a request is waiting.
    client: Client,
}

impl Deadline {
    /// Begins to count. The limit stays in force until the process ends.
    pub(super) fn start(time_max: Option<Duration>, client: &Client) -> Result<Self, Failure> {
        let at = time_max.and_then(|time| Instant::now().checked_add(time));
        if let Some(end) = at.and_then(|at| at.checked_add(GRACE)) {
            let failed = |error| Failure::failed(format!("cannot watch the deadline: {error}"));
            let runtime = Runtime::without_threads().map_err(failed)?;
            let watch = move || runtime.block_on(end_process_at(end));
            thread::Builder::new().name("deadline".to_owned()).spawn(watch).map_err(failed)?;
        }
        Ok(Self { at, time_max: time_max.unwrap_or_default(), client: client.clone() })
    }

    /// Fails if the deadline has passed. A loop that never has to wait must call this.
    pub(super) fn check(&self) -> Result<(), Failure> {
        if self.at.is_some_and(|at| Instant::now() >= at) { Err(self.report()) } else { Ok(()) }
    }

    /// Completes at the deadline.
    pub(super) async fn passed(&self) -> Failure {
        match self.at {
            Some(at) => sleep_until(at).await,
            None => pending().await,
        }
        self.report()
    }

    /// Drops `work` at the deadline.
    pub(super) async fn limit<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        tokio::select! {
            biased;
            result = work => result,
            failure = self.passed() => Err(failure),
        }
    }

    fn report(&self) -> Failure {
        let cause = blocker(&self.client).map_or_default(|cause| format!(": {cause}"));
        note(&format!(
            "error: the --deadline of {} has passed{cause}",
            values::time(self.time_max)
        ));
        Failure::Logged(EXIT_CODE)
    }
}

/// The last error of a request that the client is still repeating.
fn blocker(client: &Client) -> Option<String> {
    client.waiting()?.last.as_ref().map(reason)
}

async fn end_process_at(end: Instant) {
    sleep_until(end).await;
    let tell = || {
        note(
            "error: the output or a broker blocks the end after the --deadline; \
             the last line may be incomplete, and a group may read records again",
        );
    };
    drop(thread::Builder::new().spawn(tell));
    sleep(MESSAGE_WAIT).await;
    // `std::process::exit` would flush standard output, which may block.
    signal_hook::low_level::exit(EXIT_CODE.into());
}

/// Measures how long the command has waited for a record. The time for writing does not count.
#[derive(Debug)]
pub(super) struct IdleTimer {
    /// `None` without `--exit-when-idle`.
    time_max: Option<Duration>,
    /// Set by the first poll of a wait.
    timer: Option<Pin<Box<Sleep>>>,
    client: Client,
}

impl IdleTimer {
    pub(super) fn new(time_max: Option<Duration>, client: &Client) -> Self {
        Self { time_max, timer: None, client: client.clone() }
    }

    /// Ends the present wait.
    pub(super) fn reset(&mut self) {
        self.timer = None;
    }

    /// Ready when the wait has lasted too long. Poll it only after the output was flushed. Fails
    /// during an outage, in which the silence does not show that all records were read.
    pub(super) fn poll_elapsed(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        let Some(time_max) = self.time_max else { return Poll::Pending };
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(time_max)));
        timer.as_mut().poll(context).map(|()| match blocker(&self.client) {
            Some(cause) => Err(Failure::failed(format!("records may be left unread: {cause}"))),
            None => Ok(()),
        })
    }
}
