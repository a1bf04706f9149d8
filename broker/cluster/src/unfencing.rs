//! Decides when a broker asks the controller to unfence it, and whether it reports its logs. Pure.

use std::time::Duration;

use crate::controller::ReplicaReport;
use crate::metadata::image::Broker;
use crate::request::ControllerRequest;

/// The requests of one start of a broker whose logs are open.
#[derive(Debug, Default)]
pub struct Unfencing {
    /// Whether the controller has accepted the first report, or needed none.
    pub has_reported: bool,
}

impl Unfencing {
    /// The timeout of one request.
    pub const TIMEOUT: Duration = Duration::from_secs(10);

    /// The pause after a request that failed.
    pub const PAUSE: Duration = Duration::from_millis(250);

    /// The request that is due for this start. `known` comes from an image that was applied to the
    /// logs, because a log that is still led may grow. `reports` lists the logs to report; its
    /// argument is true for the first report of this start.
    pub fn due(
        &mut self,
        known: &Broker,
        reports: impl FnOnce(bool) -> Vec<ReplicaReport>,
    ) -> Option<ControllerRequest> {
        let is_first = !self.has_reported;
        let is_fenced = known.fenced && !known.stopping;
        // A single broker was never fenced, but the metadata may be older than its logs, so report
        // them once anyway.
        let replicas = if is_first || is_fenced { reports(is_first) } else { Vec::new() };
        if !is_fenced && replicas.is_empty() {
            self.has_reported = true;
            return None;
        }
        let broker = known.id;
        let broker_epoch = known.epoch;
        Some(ControllerRequest::ChangeFence { broker, broker_epoch, fenced: false, replicas })
    }

    /// Notes that the controller has executed the request.
    pub const fn accepted(&mut self) {
        self.has_reported = true;
    }
}
