//! Reports this broker's disks, replicas, sync times and the brokers that it cannot reach to the
//! controller, and passes on the controller's time.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{
    BrokerUsage, ClusterCall, ClusterReply, ControllerLink, ControllerService, Image,
    MetadataHandle, MetadataIndex, ProbeTurns, SAFE_DEFAULTS_SINCE, find_unreachable,
};
use thalweg_partition::PartitionTable;
use thalweg_runtime::{Clock, PeerTime, run_blocking};
use thalweg_service::replication::{measure_usage, sync_median};

use crate::server::clock_watch::ClockWatch;

/// The interval of the reports, and the timeout of each.
const INTERVAL: Duration = Duration::from_secs(2);

/// The number of reports in a row that an idle broker omits. Each costs time for every replica.
const OMITTED_MAX: u8 = 4;

pub(in crate::server) struct UsageReporter {
    pub(in crate::server) incarnation: u64,
    pub(in crate::server) table: Arc<PartitionTable>,
    pub(in crate::server) metadata: MetadataHandle,
    pub(in crate::server) service: Arc<ControllerService>,
    pub(in crate::server) controller: Arc<dyn ControllerLink>,
    pub(in crate::server) clock_watch: Arc<ClockWatch>,
    pub(in crate::server) clock: Arc<dyn Clock>,
}

impl UsageReporter {
    /// Runs as long as the broker. Reports only while there are other brokers.
    pub(in crate::server) async fn run(&self) {
        let mut newest = self.metadata.subscribe();
        let is_wanted = |image: &Arc<Image>| image.brokers().len() > 1;
        let mut schedule = Schedule::default();
        let mut turns = ProbeTurns::new(self.table.me());
        while newest.wait_for(is_wanted).await.is_ok() {
            let pause = tokio::time::sleep(INTERVAL);
            if let Some(time) = self.report(&mut schedule, &mut turns).await {
                self.clock_watch.controller_answered(self.metadata.image().controller(), time);
            }
            pause.await;
        }
    }

    /// Visits every replica, so not on the thread for control.
    async fn measure(&self, image: Arc<Image>) -> BrokerUsage {
        let table = Arc::clone(&self.table);
        let incarnation = self.incarnation;
        run_blocking(move || measure_usage(&table, &image, incarnation)).await
    }

    /// Sends a report if one is due. Returns the controller's time.
    async fn report(&self, schedule: &mut Schedule, turns: &mut ProbeTurns) -> Option<PeerTime> {
        let began = self.clock.now();
        let unreachable = find_unreachable(&self.service, turns).await;
        let took = self.clock.now().since(began);
        let image = self.metadata.image();
        let probe_time = (image.metadata_version() >= SAFE_DEFAULTS_SINCE).then_some(took);
        let is_quiet = unreachable.is_empty() && sync_median(&self.table).is_none();
        if schedule.omits(image.changed(), is_quiet) {
            return None;
        }
        let usage =
            BrokerUsage { unreachable, probe_time, ..self.measure(Arc::clone(&image)).await };
        let log_bytes = usage.disks.iter().map(|disk| disk.log_bytes).sum();
        let state = (is_quiet && image.moves().next().is_none())
            .then_some(QuietState { changed: image.changed(), log_bytes });
        let sent = self.clock.uptime();
        let reply = self.controller.call(ClusterCall::ReportUsage(usage), INTERVAL).await;
        let Ok(ClusterReply::Time(time)) = reply else { return None };
        schedule.reported(state);
        Some(PeerTime { sent, received: self.clock.uptime(), time })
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
    /// Whether to omit this report. If so, uses up one of the allowed omissions.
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is one interval: nothing happens (`.`), the logs grow (`g`), the metadata
    /// changes (`m`), the broker syncs (`s`), or a report would be lost (`l`). The result has an
    /// `R` for each report.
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
}
