//! Records events, and writes their lines in the background.

use std::io;
use std::mem;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_config::BrokerConfig;
use thalweg_metrics::{Metrics, SecurityMetrics};
use thalweg_runtime::{Clock, SystemClock, run_blocking};
use thalweg_safeguards::MutexExt;
use tokio::sync::Notify;
use tokio::time::{Instant, interval_at};

use super::event::{AuditEntry, AuditEvent, AuditOutcome};
use super::file::AuditFile;
use super::repeats::{Counting, EventRepetition, Repeats};
use crate::status::Status;

/// Equal logins, denials and attempts within this time share a line.
const PERIOD: Duration = Duration::from_mins(1);

/// Lines that wait for the file. Further changes go to the broker's log, and further logins and
/// denials are dropped.
pub(super) const QUEUE_LINES_MAX: usize = 10_000;

/// The audit log of one broker. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Audit(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// `None`: the lines go to the broker's log.
    file: Option<AuditFile>,
    repeats: Mutex<Repeats>,
    queue: Mutex<Vec<String>>,
    queued: Notify,
    /// Whether the last write has failed. Locked during a write, which keeps the lines in order.
    is_failing: Mutex<bool>,
    status: Arc<Status>,
    clock: Arc<dyn Clock>,
    metrics: Arc<SecurityMetrics>,
}

impl Audit {
    /// Creates the file if it is missing, so that a wrong path stops the start.
    pub(crate) fn open(
        file: Option<AuditFile>,
        status: Arc<Status>,
        clock: Arc<dyn Clock>,
        metrics: Arc<SecurityMetrics>,
    ) -> io::Result<Self> {
        file.iter().try_for_each(|file| file.append(&[]))?;
        Ok(Self::new(file, status, clock, metrics))
    }

    fn new(
        file: Option<AuditFile>,
        status: Arc<Status>,
        clock: Arc<dyn Clock>,
        metrics: Arc<SecurityMetrics>,
    ) -> Self {
        let repeats = Mutex::default();
        let queue = Mutex::default();
        let is_failing = Mutex::default();
        let queued = Notify::new();
        Self(Arc::new(Shared { file, repeats, queue, queued, is_failing, status, clock, metrics }))
    }

    /// An audit log for tests, whose lines stay in its queue.
    pub fn capturing() -> (Self, AuditCapture) {
        let metrics = Arc::clone(&Metrics::new(&BrokerConfig::default()).security);
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let status = Status::new(Arc::clone(&clock), Arc::clone(&metrics));
        let audit = Self::new(Some(AuditFile::default()), status, clock, metrics);
        (audit.clone(), AuditCapture(audit))
    }

    /// Gives each change a line, and counts the repeats of other events.
    pub fn record(&self, event: &AuditEvent<'_>) {
        let counting = if event.outcome.is_change() { Counting::Never } else { Counting::Equal };
        self.record_counted(event, counting);
    }

    pub(crate) fn record_counted(&self, event: &AuditEvent<'_>, counting: Counting) {
        let Shared { repeats, status, clock, metrics, .. } = &*self.0;
        match event.outcome {
            AuditOutcome::Denied => metrics.denied.increment(1),
            AuditOutcome::WouldDeny => {
                metrics.would_deny.increment(1);
                status.would_deny(event.principal, event.address, event.operation, event.resource);
            }
            _ => {}
        }
        let entry = AuditEntry::of(event);
        let must_be_written = event.outcome.is_change() || counting == Counting::Never;
        let seen = repeats.locked().count(&entry, counting);
        match seen {
            EventRepetition::Repeat => {}
            // The period has too many different events. Clients can cause similar changes at any
            // rate, so those are dropped, too.
            EventRepetition::Surplus if !must_be_written || counting == Counting::Similar => {
                metrics.audit_dropped.increment(1);
            }
            EventRepetition::First | EventRepetition::Surplus => {
                // The content of a change stays whole, so that long names cannot hide a part of it.
                let entry = if must_be_written { entry.with_detail(event.detail) } else { entry };
                let line = entry.line(clock.wall(), None);
                if self.0.file.is_none() && event.has_former_values() {
                    log_change(&line);
                } else {
                    self.enqueue(line, must_be_written);
                }
            }
        }
    }

    /// Writes everything that was recorded, with the counts of repeats. Blocks.
    pub fn flush(&self) {
        // The queue is emptied first, to have room for the counts.
        self.write();
        let repeated = self.0.repeats.locked().end_period();
        let now = self.0.clock.wall();
        for (entry, repeats) in repeated {
            self.enqueue(entry.line(now, Some(repeats)), entry.outcome.is_change());
        }
        self.write();
    }

    /// Writes lines as they are recorded, and the counts of repeats after each period.
    pub(crate) async fn run(self) {
        let mut periods = interval_at(Instant::now() + PERIOD, PERIOD);
        loop {
            let audit = self.clone();
            tokio::select! {
                () = self.0.queued.notified() => run_blocking(move || audit.write()).await,
                _ = periods.tick() => run_blocking(move || audit.flush()).await,
            }
        }
    }

    fn enqueue(&self, line: String, must_be_written: bool) {
        if self.0.file.is_none() {
            tracing::info!(target: "audit", "{line}");
            return;
        }
        let mut queue = self.0.queue.locked();
        if queue.len() < QUEUE_LINES_MAX {
            queue.push(line);
            self.0.queued.notify_one();
        } else if must_be_written {
            drop(queue);
            self.0.metrics.audit_write_failures.increment(1);
            divert(&line);
        } else {
            self.0.metrics.audit_dropped.increment(1);
        }
    }

    fn write(&self) {
        let mut is_failing = self.0.is_failing.locked();
        let lines = mem::take(&mut *self.0.queue.locked());
        let Some(file) = self.0.file.as_ref().filter(|_| !lines.is_empty()) else { return };
        let written = file.append(&lines);
        if let Err(error) = &written {
            if !*is_failing {
                let file = file.path.display();
                tracing::error!(%file, %error, "cannot write audit.file; its lines go to this log meanwhile");
            }
            self.0.metrics.audit_write_failures.increment(lines.len() as u64);
            for line in &lines {
                divert(line);
            }
        }
        *is_failing = written.is_err();
    }
}

/// Logs a change whose former values an undo needs. If the level hides the audit log, the line gets
/// a target that is enabled by itself.
fn log_change(line: &str) {
    if tracing::enabled!(target: "audit", tracing::Level::INFO) {
        tracing::info!(target: "audit", "{line}");
    } else {
        tracing::info!(target: "audit::change", "{line}");
    }
}

/// Logs a line that the file could not take. It is a warning, so that `log.level = "warn"` does not
/// lose it.
fn divert(line: &str) {
    tracing::warn!(target: "audit", "{line}");
}

/// The lines of [`Audit::capturing`].
#[derive(Debug)]
pub struct AuditCapture(Audit);

impl AuditCapture {
    pub fn lines(&self) -> Vec<serde_json::Value> {
        self.0.0.queue.locked().iter().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }
}
