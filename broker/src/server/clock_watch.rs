//! Drives the broker's [`GuardedClock`]: compares it with the other brokers, reports when it is
//! untrusted, and stores its state.
//!
//! A wrong clock would delete records too early. So a clock is
//! [untrusted](thalweg_runtime::ClockDistrust) while it has jumped, differs from the other brokers,
//! is not confirmed yet, or has advanced far during a stop. That delays expiry by age, or pauses it
//! if no time is confirmed. Any other clock is *trusted*.

mod file;
mod schedule;

use std::mem::discriminant;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use thalweg_cluster::{ControllerService, read_clocks};
use thalweg_metrics::HealthMetrics;
use thalweg_problems::{ProblemKind, Readiness};
use thalweg_protocol::BrokerId;
use thalweg_runtime::{
    CLOCK_DIFFERENCE_MAX, Clock, ClockDistrust, GuardedClock, Monotonic, PeerTime, PeerTimes,
    run_blocking,
};
use thalweg_storage::LogDir;
use tokio::sync::Notify;

use self::file::ClockFile;
use self::schedule::Schedule;

/// The interval of the comparisons.
const INTERVAL: Duration = Duration::from_secs(2);

/// The time in which a jump is noticed, and the interval of the comparisons while the clock is
/// untrusted.
const TICK: Duration = Duration::from_millis(500);

/// The time for the other brokers to confirm the clock after a start. Until then, an unconfirmed
/// clock is not reported.
const START_MAX: Duration = Duration::from_secs(30);

/// The pause after a failed write of the state.
const STORE_AGAIN: Duration = Duration::from_mins(1);

/// A larger difference fails the check of the cluster: the operator has to look at the clock before
/// a jump is adopted.
const HARMLESS_DIFFERENCE_MAX: Duration = Duration::from_mins(5);

/// The part of the readiness.
const CLOCK: &str = "clock";

pub(super) struct ClockWatchOptions {
    pub(super) broker: BrokerId,
    pub(super) clock: Arc<GuardedClock>,
    pub(super) service: Arc<ControllerService>,
    /// All log directories. The first has the stored state.
    pub(super) dirs: Vec<Arc<LogDir>>,
    pub(super) readiness: Readiness,
    pub(super) metrics: Arc<HealthMetrics>,
}

pub(super) struct ClockWatch {
    options: ClockWatchOptions,
    file: ClockFile,
    is_unsaved: Notify,
    differs_from_controller: AtomicBool,
}

/// The reason why the clock is untrusted, with the effect on expiry.
#[derive(Clone, Copy)]
struct Report {
    distrust: ClockDistrust,
    is_paused: bool,
}

impl Report {
    fn kind(self) -> ProblemKind {
        let is_small = self.distrust.size().is_some_and(|size| size <= HARMLESS_DIFFERENCE_MAX);
        if (is_small || self.distrust.is_holiday()) && !self.is_paused {
            ProblemKind::ExpiryDelayed
        } else {
            ProblemKind::ExpiryPaused
        }
    }

    fn text(self) -> String {
        let effect = if self.is_paused {
            "nothing expires by age"
        } else {
            "expiry by age follows the earlier time"
        };
        format!("{}, so {effect}", self.distrust)
    }
}

impl ClockWatch {
    /// Continues from the stored state. Blocks on the disk.
    pub(super) fn open(options: ClockWatchOptions) -> Self {
        let file = ClockFile::open(Arc::clone(
            options.dirs.first().expect("a broker has a log directory"),
        ));
        if let Some(stored) = file.stored() {
            options.clock.restore(&stored);
        }
        Self {
            options,
            file,
            is_unsaved: Notify::new(),
            differs_from_controller: AtomicBool::new(false),
        }
    }

    /// Shows the difference to the time of the controller.
    pub(super) fn controller_answered(&self, controller: BrokerId, time: PeerTime) {
        let ClockWatchOptions { clock, metrics, .. } = &self.options;
        let difference = time.difference(clock.uptime(), clock.wall());
        metrics.clock_difference.set(difference);
        let differs = difference >= CLOCK_DIFFERENCE_MAX;
        if !self.differs_from_controller.swap(differs, Ordering::Relaxed) && differs {
            tracing::warn!(
                "the clock differs by {} s from that of the controller, broker {controller}; synchronise the clocks with NTP",
                difference.as_secs()
            );
        }
    }

    /// Asks the other brokers for their time at the start, before the state is saved again. Takes
    /// at most a second.
    pub(super) async fn compare(&self) {
        self.options.clock.compared(&self.read(|_| true).await);
    }

    /// Accepts a long stop without its wait if producers are refused for lack of space, because the
    /// records that have become due during the stop may be all that can free the disk.
    fn end_wait_for_space(&self) {
        let ClockWatchOptions { broker, clock, service, dirs, .. } = &self.options;
        let Some(distrust @ ClockDistrust::LongStop { .. }) = clock.distrust() else { return };
        let image = service.image();
        let has_flood = image.space_stops(*broker).iter().any(|it| it.flooding_topic().is_some());
        if (has_flood || dirs.iter().any(|dir| dir.is_full())) && clock.resume() == Ok(true) {
            tracing::warn!(
                "{distrust}; that time counts for retention now, because a disk is full"
            );
        }
    }

    /// Asks all brokers, unless the clock is trusted, the schedule allows a shortcut, and the
    /// voters confirm the time. Only the answers of all brokers change the clock's state.
    async fn compare_regularly(&self, schedule: &mut Schedule) {
        let ClockWatchOptions { clock, service, .. } = &self.options;
        let image = service.image();
        let brokers = image.live_brokers().count();
        if clock.distrust().is_none() && !schedule.asks_all(brokers, clock.now()) {
            let voters = image.voting_brokers();
            if clock.is_confirmed_by(&self.read(|broker| voters.contains(&broker)).await) {
                return;
            }
        }
        let times = self.read(|_| true).await;
        clock.compared(&times);
        schedule.asked_all(brokers, clock.is_confirmed_by(&times), clock.now());
    }

    async fn read(&self, is_asked: impl Fn(BrokerId) -> bool) -> PeerTimes {
        let ClockWatchOptions { clock, service, .. } = &self.options;
        read_clocks(service, is_asked, |peers| clock.is_confirmed_by(peers)).await
    }

    /// Stores the state if it has changed. Returns false after an error. Blocks on the disk.
    pub(super) fn save(&self) -> bool {
        let saved = self.file.update(|| self.options.clock.observe());
        saved
            .inspect_err(|error| tracing::warn!(%error, "the state of the clock is not stored"))
            .is_ok()
    }

    /// Runs as long as the broker. A disk that hangs does not hold up the comparisons.
    pub(super) async fn run(self: Arc<Self>) {
        tokio::join!(self.watch(), Arc::clone(&self).keep_saved());
    }

    async fn watch(&self) {
        let clock = &self.options.clock;
        let started = clock.now();
        let mut compared = Monotonic::ZERO;
        let mut schedule = Schedule::default();
        let mut shown: Option<Report> = None;
        loop {
            self.end_wait_for_space();
            let is_starting = shown.is_none() && clock.now().since(started) < START_MAX;
            let report = clock
                .distrust()
                .filter(|distrust| !distrust.is_weekend())
                .filter(|distrust| !is_starting || *distrust != ClockDistrust::Unconfirmed)
                .map(|distrust| Report { distrust, is_paused: clock.expiry_time().is_none() });
            self.show(report, shown);
            shown = report;
            tokio::time::sleep(TICK).await;
            if self.file.is_outdated_by(&clock.observe()) {
                self.is_unsaved.notify_one();
            }
            if clock.distrust().is_some() || clock.now().since(compared) >= INTERVAL {
                compared = clock.now();
                self.compare_regularly(&mut schedule).await;
            }
        }
    }

    async fn keep_saved(self: Arc<Self>) {
        loop {
            self.is_unsaved.notified().await;
            let this = Arc::clone(&self);
            if !run_blocking(move || this.save()).await {
                tokio::time::sleep(STORE_AGAIN).await;
            }
        }
    }

    /// Logs only a change of the reason or of its effect.
    fn show(&self, report: Option<Report>, before: Option<Report>) {
        let ClockWatchOptions { broker, readiness, metrics, .. } = &self.options;
        let gist =
            |report: Report| (discriminant(&report.distrust), report.is_paused, report.kind());
        let is_news = report.map(gist) != before.map(gist);
        let is_problem = report.map(Report::kind) == Some(ProblemKind::ExpiryPaused);
        metrics.expiry_paused.set(u8::from(is_problem));
        let Some(report) = report else {
            if is_news {
                tracing::info!("the clock is trusted again: expiry by age follows it");
                readiness.ready(CLOCK);
            }
            return;
        };
        if is_news {
            let text = format!("{}; {}", report.text(), remedy(report.distrust, *broker));
            if report.distrust.is_holiday() {
                tracing::info!("{text}");
            } else {
                tracing::warn!("{text}");
            }
        }
        readiness.report(CLOCK, report.kind(), report.text());
    }
}

fn remedy(distrust: ClockDistrust, broker: BrokerId) -> String {
    match distrust {
        ClockDistrust::Differs { .. } => "synchronise the clocks with NTP".to_owned(),
        ClockDistrust::Unconfirmed | ClockDistrust::Jumped { .. } => format!(
            "the clock is accepted when other brokers confirm it, or after 24 hours. If it is wrong, correct it before then; \
             to accept it now, run `thalweg cluster resume-expiry {broker}`"
        ),
        ClockDistrust::LongStop { .. } => format!(
            "the clock is accepted after {} h of running, or when a disk is full. If it is wrong, correct it before then; \
             to accept it now, run `thalweg cluster resume-expiry {broker}`",
            distrust.wait().as_secs() / 3_600
        ),
    }
}
