//! Reports this broker's disks, replicas, sync times and the brokers that it cannot reach to the controller, and compares the
//! clocks of the two.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{BrokerId, TimestampMs};

use crate::base::{Clock, Readiness};
use crate::cluster::{
    ClusterCall, ClusterReply, ControllerLink, ControllerService, Image, MetadataHandle,
    OPERATIONS_SINCE, Usage, find_unreachable,
};
use crate::metrics::HealthMetrics;
use crate::partition::Table;
use crate::replication::measure_usage;

/// The interval of the reports, and the timeout of each.
const INTERVAL: Duration = Duration::from_secs(2);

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
        let mut clocks_differ = false;
        while newest.wait_for(is_wanted).await.is_ok() {
            let pause = tokio::time::sleep(INTERVAL);
            if let Some(difference) = self.report().await {
                let controller = self.metadata.image().controller();
                clocks_differ = self.show_clock(difference, controller, clocks_differ);
            }
            pause.await;
        }
    }

    /// Returns the least difference between this broker's clock and the controller's.
    async fn report(&self) -> Option<Duration> {
        let unreachable = find_unreachable(&self.service).await;
        let measured = measure_usage(&self.table, &self.metadata.image(), self.incarnation);
        let usage = Usage { unreachable, ..measured };
        let sent = self.clock.wall();
        match self.controller.call(ClusterCall::ReportUsage(usage), INTERVAL).await {
            Ok(ClusterReply::Time(theirs)) => Some(difference(sent, theirs, self.clock.wall())),
            _ => None,
        }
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

/// How far `theirs` lies outside of the time between `sent` and `received`.
fn difference(sent: TimestampMs, theirs: TimestampMs, received: TimestampMs) -> Duration {
    let (early, late) =
        (sent.get().saturating_sub(theirs.get()), theirs.get().saturating_sub(received.get()));
    Duration::from_millis(u64::try_from(early.max(late)).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trip_is_no_difference_of_clocks() {
        let between = |theirs| {
            let [sent, theirs, received] = [10_000, theirs, 11_500].map(TimestampMs::new);
            difference(sent, theirs, received).as_millis()
        };
        assert_eq!([4_000, 10_000, 11_500, 18_500].map(between), [6_000, 0, 0, 7_000]);
    }
}
