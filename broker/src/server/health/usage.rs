//! Reports this broker's disks, replicas, sync times and the brokers that it cannot reach to the controller, and compares the
//! clocks of the two.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{BrokerId, TimestampMs};

use crate::base::{Clock, Readiness};
use crate::cluster::{
    ClusterCall, ClusterReply, ControllerLink, ControllerService, Image, MetadataHandle,
    MetadataIndex, OPERATIONS_SINCE, Usage, find_unreachable,
};
use crate::metrics::HealthMetrics;
use crate::partition::Table;
use crate::replication::{measure_usage, sync_median};

/// The interval of the reports, and the timeout of each.
const INTERVAL: Duration = Duration::from_secs(2);

/// The number of reports in a row that an idle broker omits. Each costs time for every replica.
const OMITTED_MAX: u8 = 4;

/// The difference between two clocks from which it is reported.
const CLOCK_DIFFERENCE_MAX: Duration = Duration::from_secs(5);

/// The part of the readiness.
const CLOCK: &str = "clock";

pub(in crate::server) struct UsageReporter {
    pub(in crate::server) incarnation: u64,
    pub(in crate::server) table: Arc<Table>,
    pub(in crate::server) metadata: MetadataHandle,
    pub(in crate::server) service: Arc<ControllerService>,
    pub(in crate::server) controller: Arc<dyn ControllerLink>,
    pub(in crate::server) readiness: Readiness,
    pub(in crate::server) metrics: Arc<HealthMetrics>,
    pub(in crate::server) clock: Arc<dyn Clock>,
}

impl UsageReporter {
    /// Runs as long as the broker. Reports only while there are other brokers, and all of them know the call.
    pub(in crate::server) async fn run(&self) {
        let mut newest = self.metadata.subscribe();
        let is_wanted = |image: &Arc<Image>| {
            image.brokers().len() > 1 && image.metadata_version() >= OPERATIONS_SINCE
        };
        let (mut schedule, mut clocks_differ) = (Schedule::default(), false);
        while newest.wait_for(is_wanted).await.is_ok() {
            let pause = tokio::time::sleep(INTERVAL);
            if let Some(difference) = self.report(&mut schedule).await {
                let controller = self.metadata.image().controller();
                clocks_differ = self.show_clock(difference, controller, clocks_differ);
            }
            pause.await;
        }
    }

    /// Sends a report if one is due. Returns the least difference between this broker's clock and the controller's.
    async fn report(&self, schedule: &mut Schedule) -> Option<Duration> {
        let unreachable = find_unreachable(&self.service).await;
        let image = self.metadata.image();
        let is_quiet = unreachable.is_empty() && sync_median(&self.table).is_none();
        if schedule.omits(image.changed(), is_quiet) {
            return None;
        }
        let usage = Usage { unreachable, ..measure_usage(&self.table, &image, self.incarnation) };
        let log_bytes = usage.disks.iter().map(|disk| disk.log_bytes).sum();
        let state = (is_quiet && image.moves().next().is_none())
            .then_some(QuietState { changed: image.changed(), log_bytes });
        let sent = self.clock.wall();
        let reply = self.controller.call(ClusterCall::ReportUsage(usage), INTERVAL).await;
        let Ok(ClusterReply::Time(theirs)) = reply else { return None };
        schedule.reported(state);
        Some(difference(sent, theirs, self.clock.wall()))
    }

    /// Returns whether the clocks differ.
    fn show_clock(&self, difference: Duration, controller: BrokerId, did_differ: bool) -> bool {
        self.metrics.clock_difference.set(difference);
        if difference < CLOCK_DIFFERENCE_MAX {
            self.readiness.ready(CLOCK);
            return false;
        }
        let problem = format!(
            "the clock differs by {} s from that of the controller, broker {controller}; timestamps and retention \
             depend on the clocks, so synchronise them with NTP",
            difference.as_secs()
        );
        if !did_differ {
            tracing::warn!("{problem}");
        }
        self.readiness.limited(CLOCK, problem);
        true
    }
}

/// Omits most reports of an idle broker: a broker whose last two reports show the same quiet state.
#[derive(Debug, Default)]
struct Schedule {
    /// The state in the last report that has arrived.
    last: Option<QuietState>,
    omissions_left: u8,
}

/// The state of a broker that has few syncs and reaches all others, while no partition moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct QuietState {
    /// The last change of the metadata, which may have named another controller.
    changed: MetadataIndex,
    log_bytes: u64,
}

impl Schedule {
    fn omits(&mut self, changed: MetadataIndex, is_quiet: bool) -> bool {
        let is_idle = is_quiet && self.last.is_some_and(|last| last.changed == changed);
        let left = self.omissions_left.checked_sub(1).filter(|_| is_idle);
        self.omissions_left = left.unwrap_or(0);
        left.is_some()
    }

    fn reported(&mut self, state: Option<QuietState>) {
        if state.is_some() && state == self.last {
            self.omissions_left = OMITTED_MAX;
        }
        self.last = state;
    }
}

/// How far `theirs` lies outside of the time between `sent` and `received`.
fn difference(sent: TimestampMs, theirs: TimestampMs, received: TimestampMs) -> Duration {
    let (early, late) =
        (sent.get().saturating_sub(theirs.get()), theirs.get().saturating_sub(received.get()));
    Duration::from_millis(u64::try_from(early.max(late)).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is one interval: nothing happens (`.`), the logs grow (`g`), the metadata changes (`m`), the broker syncs
    /// (`s`), or a report would be lost (`l`). The result has an `R` for each report.
    fn reports(events: &str) -> String {
        let mut schedule = Schedule::default();
        let mut state = QuietState { changed: MetadataIndex::ZERO, log_bytes: 0 };
        let interval = |event| {
            match event {
                'g' => state.log_bytes += 1,
                'm' => state.changed = state.changed.next(),
                _ => {}
            }
            let is_quiet = event != 's';
            if schedule.omits(state.changed, is_quiet) {
                return ' ';
            }
            if event != 'l' {
                schedule.reported(is_quiet.then_some(state));
            }
            'R'
        };
        events.chars().map(interval).collect()
    }

    #[test]
    fn only_an_idle_broker_omits_reports() {
        assert_eq!(reports("............"), "RR    R    R");
        assert_eq!(reports("ggg...g.g..."), "RRRR    RR  ");
        assert_eq!(reports("...m...ss..."), "RR RR  RRRR ");
        assert_eq!(reports("......ll...."), "RR    RRR   ");
    }

    #[test]
    fn round_trip_is_no_difference_of_clocks() {
        let between = |theirs| {
            let [sent, theirs, received] = [10_000, theirs, 11_500].map(TimestampMs::new);
            difference(sent, theirs, received).as_millis()
        };
        assert_eq!([4_000, 10_000, 11_500, 18_500].map(between), [6_000, 0, 0, 7_000]);
    }
}
