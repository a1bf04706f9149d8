//! Progress for people: a progress bar, and a message when delivery stalls.

use std::convert::Infallible;
use std::future::pending;
use std::pin::pin;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use thalweg_client::{Producer, ProducerStats};
use thalweg_command::stderr;
use thalweg_operations::clock::Started;
use thalweg_operations::values;
use tokio::time::{Interval, MissedTickBehavior, interval, sleep};

use super::piece::LinePosition;
use super::timeout::Reminder;

/// The interval between two checks of the number of delivered records.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Time without a delivery after which a message is printed; it is repeated each time this time has
/// doubled.
const NOTICE_AFTER: Duration = Duration::from_secs(2);

/// How the user can follow the progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Audience {
    /// Not at all: standard error is not a terminal.
    Nobody,
    /// With a progress bar.
    Watching,
    /// With short messages: a progress bar would overwrite the line that the user is typing.
    Typing,
}

/// Shows the progress of a producer.
pub(super) struct ProduceProgress {
    audience: Audience,
    /// Hidden unless the audience is `Watching`.
    bar: ProgressBar,
    /// `None` in a transaction, which has the only access to its producer.
    producer: Option<Producer>,
    checks: Interval,
    delivered: u64,
    /// The time of the last observed delivery.
    last_delivery: Started,
    /// The time without a delivery at which the next message is due.
    tell_after: Duration,
    /// `None` without a given `--timeout`, and after its note.
    reminder: Option<Reminder>,
}

impl ProduceProgress {
    /// Starts the display. `bytes` is the total size of the input, if it is known.
    pub(super) fn new(
        bytes: Option<u64>,
        audience: Audience,
        producer: Option<Producer>,
        reminder: Option<Reminder>,
    ) -> Self {
        const KNOWN: &str = "{wide_bar} {percent:>3}%  {binary_bytes_per_sec}  {msg}  {eta} left";
        const UNKNOWN: &str = "{spinner} {binary_bytes}  {binary_bytes_per_sec}  {msg}";
        let (bar, template) = match bytes {
            _ if audience != Audience::Watching => (ProgressBar::hidden(), UNKNOWN),
            Some(bytes) => (ProgressBar::new(bytes), KNOWN),
            None => (ProgressBar::new_spinner(), UNKNOWN),
        };
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        let mut checks = interval(CHECK_INTERVAL);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let last_delivery = Started::now();
        let tell_after = NOTICE_AFTER;
        Self { audience, bar, producer, checks, delivered: 0, last_delivery, tell_after, reminder }
    }

    /// Adds to the number of bytes read.
    pub(super) fn advance(&self, read_bytes: u64) {
        self.bar.inc(read_bytes);
    }

    /// Confirms to a typing user that all records so far are delivered.
    pub(super) fn all_delivered(&self, records: u64) {
        if self.audience == Audience::Typing {
            stderr::note(&format!("{} delivered", values::grouped(records)));
        }
    }

    /// Awaits `waiting`, and meanwhile updates the display. `oldest` is the first record without a
    /// receipt.
    pub(super) async fn during<T>(
        &mut self,
        oldest: Option<LinePosition>,
        waiting: impl Future<Output = T>,
    ) -> T {
        let mut waiting = pin!(waiting);
        loop {
            tokio::select! {
                biased;
                done = &mut waiting => return done,
                _ = self.checks.tick() => self.look(oldest),
            }
        }
    }

    fn look(&mut self, oldest: Option<LinePosition>) {
        if let Some(note) = self.reminder.as_mut().and_then(|it| it.look(oldest)) {
            self.reminder = None;
            self.note(&note);
        }
        let Some(producer) = &self.producer else { return };
        let stats = producer.stats();
        self.bar.set_message(message(&stats));
        if stats.records > self.delivered || stats.buffered_bytes == 0 {
            self.delivered = stats.records;
            self.last_delivery = Started::now();
            self.tell_after = NOTICE_AFTER;
        }
        let waited = self.last_delivery.elapsed();
        if waited >= self.tell_after
            && let Some(error) = producer.last_error()
        {
            self.tell_after = waited * 2;
            let waited = values::age(waited);
            self.note(&format!("still trying after {waited}: {error}"));
        }
    }

    /// Writes a line to standard error, above the bar.
    pub(super) fn note(&self, text: &str) {
        self.bar.suspend(|| stderr::note(text));
    }

    /// A future that writes a line once it has been awaited for a while, and never ends.
    pub(super) fn late_note(&self, text: &'static str) -> impl Future<Output = Infallible> + use<> {
        let bar = self.bar.clone();
        async move {
            sleep(NOTICE_AFTER).await;
            bar.suspend(|| stderr::note(text));
            pending().await
        }
    }

    /// Removes the progress bar.
    pub(super) fn finish(&self) {
        self.bar.finish_and_clear();
    }
}

/// Short enough for a line of 80 columns with a bar and the rate.
fn message(stats: &ProducerStats) -> String {
    format!(
        "{} delivered, {} waiting",
        values::grouped(stats.records),
        values::size(stats.buffered_bytes),
    )
}

/// Describes how often batches were retried.
pub(super) fn retries(count: u64) -> String {
    match count {
        1 => "1 retry".to_owned(),
        count => format!("{} retries", values::grouped(count)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A wrapped line would leave its copies on the screen.
    #[test]
    fn progress_fits_80_columns() {
        let mut stats = ProducerStats::default();
        stats.records = 1_234_567_890;
        stats.buffered_bytes = 64 << 20;
        let others = " 100%  1023.99 MiB/s    59m left";
        assert!(message(&stats).len() + others.len() <= 80 - 5, "{}", message(&stats));
    }
}
