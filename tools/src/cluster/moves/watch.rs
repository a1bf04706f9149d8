//! Waits for the end of moves. Shows a progress bar on a terminal, and a line from time to time
//! elsewhere.

use std::time::Duration;

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use thalweg_client::Admin;
use thalweg_client::admin::{BalancerState, DescribedMove, Moves};
use thalweg_command::console::Console;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

/// The pause between two requests.
const PAUSE: Duration = Duration::from_millis(250);

/// The time until the first line on standard error, and between later lines.
const FIRST_LINE: Duration = Duration::from_secs(2);
const LINE_INTERVAL: Duration = Duration::from_secs(10);

/// The share of the bar for a replica, in addition to its size, so that the bar also advances with
/// empty replicas.
const REPLICA_BYTES: u64 = 1 << 20;

/// The option that limits the wait.
#[derive(Clone, Copy, Debug, Args)]
pub(super) struct WaitLimit {
    /// Fail if the wait takes longer; the moves go on
    #[arg(long, value_name = "TIME", default_value = "24h", value_parser = thalweg_command::wait::parse)]
    wait_max: Duration,
}

/// The work that a command still waits for.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Remaining {
    pub(super) replicas: u64,
    pub(super) bytes: u64,
    pub(super) bytes_per_second: u64,
    /// The reason why some of the work makes no progress.
    pub(super) waits_for: Option<String>,
}

impl Remaining {
    pub(super) fn of<'a>(moves: impl IntoIterator<Item = &'a DescribedMove>) -> Self {
        let mut remaining = Self::default();
        for moving in moves {
            let added = moving.to.iter().filter(|broker| !moving.from.contains(broker)).count();
            remaining.replicas += u64::try_from(added).unwrap_or(u64::MAX).max(1);
            remaining.bytes = remaining.bytes.saturating_add(moving.remaining_bytes);
            remaining.bytes_per_second =
                remaining.bytes_per_second.saturating_add(moving.bytes_per_second);
            if let (None, Some(reason)) = (&remaining.waits_for, &moving.waits_for) {
                remaining.waits_for =
                    Some(format!("{}:{}: {reason}", moving.topic, moving.partition));
            }
        }
        remaining
    }

    const fn weight(&self) -> u64 {
        self.bytes.saturating_add(self.replicas.saturating_mul(REPLICA_BYTES))
    }

    fn describe(&self) -> String {
        let left =
            format!("{}, {}", values::count(self.replicas, "replica"), values::size(self.bytes));
        match self.bytes.checked_div(self.bytes_per_second) {
            Some(seconds) => format!(
                "{left} left, {}/s, about {}",
                values::size(self.bytes_per_second),
                values::span(Duration::from_secs(seconds.max(1)))
            ),
            None => format!("{left} left"),
        }
    }
}

impl WaitLimit {
    /// Describes the moves until `remaining` returns `None`, and returns the last description.
    /// `remaining` sees only descriptions that the controller has confirmed.
    pub(super) async fn watch(
        self,
        admin: &Admin,
        console: &mut Console,
        remaining: impl Fn(&Moves, &BalancerState) -> Result<Option<Remaining>, Failure>,
    ) -> Result<Moves, Failure> {
        console.flush()?;
        let started = Started::now();
        let mut display = Display::new(console);
        loop {
            let moves = admin.describe_moves().await.map_err(|error| gave_up(error.into()))?;
            let state = match &moves.balancer {
                Some(balancer) => match remaining(&moves, balancer)? {
                    Some(remaining) => display.advance(&remaining),
                    None => return Ok(moves),
                },
                // The cluster's metadata version has no moves, so there is nothing to wait for.
                None if moves.balance.is_none() => return Ok(moves),
                None => State::without_controller(),
            };
            self.tell(&mut display, &state, started.elapsed(), console).map_err(gave_up)?;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Asks `remaining` until it returns `None`. `list` is the command that shows the moves.
    pub(super) async fn poll(
        self,
        console: &mut Console,
        list: &str,
        remaining: impl AsyncFn() -> Result<Option<Remaining>, Failure>,
    ) -> Result<(), Failure> {
        console.flush()?;
        let started = Started::now();
        let mut display = Display::new(console);
        while let Some(remaining) = remaining().await? {
            let state = display.advance(&remaining);
            let told = self.tell(&mut display, &state, started.elapsed(), console);
            told.map_err(|failure| with_note(failure, list))?;
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Shows the state, or fails with it at the limit.
    fn tell(
        self,
        display: &mut Display,
        state: &State,
        waited: Duration,
        console: &Console,
    ) -> Result<(), Failure> {
        if waited >= self.wait_max {
            let text = format!("not done after {}: {}", values::span(waited), state.line());
            return Err(Failure::failed(text));
        }
        display.tell(state, waited, console);
        Ok(())
    }
}

fn gave_up(failure: Failure) -> Failure {
    with_note(failure, "thalweg cluster moves")
}

fn with_note(failure: Failure, list: &str) -> Failure {
    failure.with_postscript(format!("  note: the moves go on; `{list}` shows them"))
}

/// The state of the work, for people.
struct State {
    progress: String,
    waits_for: Option<String>,
}

impl State {
    fn without_controller() -> Self {
        let waits_for = Some("the controller does not answer".to_owned());
        Self { progress: "progress unknown".to_owned(), waits_for }
    }

    fn line(&self) -> String {
        match &self.waits_for {
            Some(waits_for) => format!("{}; waiting: {waits_for}", self.progress),
            None => self.progress.clone(),
        }
    }
}

/// The progress on standard error. The bar disappears when this is dropped.
struct Display {
    /// Hidden unless standard error is a terminal.
    bar: ProgressBar,
    /// The largest weight of the remaining work so far.
    total: u64,
    /// The reason for waiting in the last line.
    told: Option<String>,
    next_line: Duration,
}

impl Display {
    fn new(console: &Console) -> Self {
        let bar =
            if console.errors_are_terminal() { ProgressBar::new(1) } else { ProgressBar::hidden() };
        if let Ok(style) = ProgressStyle::with_template("{wide_bar} {percent:>3}%  {msg}") {
            bar.set_style(style);
        }
        Self { bar, total: 1, told: None, next_line: FIRST_LINE }
    }

    fn advance(&mut self, remaining: &Remaining) -> State {
        self.total = self.total.max(remaining.weight());
        self.bar.set_length(self.total);
        self.bar.set_position(self.total - remaining.weight());
        self.bar.set_message(remaining.describe());
        State { progress: remaining.describe(), waits_for: remaining.waits_for.clone() }
    }

    /// Writes a line if one is due. Beside a bar, only a new reason for waiting is worth a line.
    fn tell(&mut self, state: &State, waited: Duration, console: &Console) {
        let is_news = state.waits_for.is_some() && state.waits_for != self.told;
        if waited >= self.next_line && (is_news || !console.errors_are_terminal()) {
            self.bar.suspend(|| console.note(&state.line()));
            self.told.clone_from(&state.waits_for);
            self.next_line = waited + LINE_INTERVAL;
        }
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
