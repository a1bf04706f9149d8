//! Finds the cluster of a broker without one at the addresses of `join`, or forms a new one with the brokers there.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::ClusterId;
use tokio::sync::watch;

use super::error::StartError;
use super::join::{JOIN_PATIENCE, Joining};
use super::listening::RECOVERING;
use super::supervision::supervised;
use crate::api::peers::CallServer;
use crate::base::Monotonic;
use crate::cluster::{
    BlankBroker, Forming, FormingStep, IdentityError, Image, JoinError, StartRole, continue_alone,
};
use crate::server::peers::BlankService;

/// The pause before the addresses are asked again.
const PAUSE: Duration = Duration::from_millis(250);

/// The interval in which the reason for waiting is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// A new reason is logged once it has lasted for this time. Reasons change quickly while the brokers find each other.
const NEW_REASON_MIN: Duration = Duration::from_secs(1);

impl Joining<'_> {
    /// Completes the choice of a role if it depends on the brokers at the addresses of `join`.
    pub(super) fn role_among_listed(
        &self,
        role: Result<StartRole, IdentityError>,
        image: &Image,
    ) -> Result<StartRole, StartError> {
        let config = &self.listening.config;
        let is_blank = self.directories.iter().all(|dir| dir.identity().cluster.is_none());
        match role {
            Ok(StartRole::Observer(_)) if image.is_empty() && is_blank => {
                let may_form = config.cluster_id.is_none() && config.join.len() > 1;
                self.listening.control.block_on(self.find_cluster(may_form))
            }
            Err(IdentityError::FormedAlone { .. }) => {
                let listed = self.listening.control.block_on(self.links.listed_brokers());
                Ok(continue_alone(image, &listed)?)
            }
            role => Ok(role?),
        }
    }

    /// Joins or forms a cluster as [`Forming`] decides; without `may_form` joins at once.
    async fn find_cluster(&self, may_form: bool) -> Result<StartRole, StartError> {
        let config = &self.listening.config;
        let join = StartRole::Observer(config.cluster_id.unwrap_or(ClusterId::NONE));
        if !may_form {
            self.tell(BlankBroker::OnlyJoins);
            return Ok(join);
        }
        let incarnation = self.listening.brokers.incarnation();
        let mut forming = Forming::new(incarnation, config.join.iter().map(ToString::to_string));
        let plan = self.tell(forming.plan().clone());
        let began = self.listening.clock.now();
        let mut log = WaitingLog::new(began);
        loop {
            let listed = self.links.listed_brokers().await;
            let now = self.listening.clock.now();
            let step = forming.step(&listed, now);
            // The others must know the decision before it has an effect.
            plan.send_replace(forming.plan().clone());
            let problem = match step {
                FormingStep::Join(place) => {
                    self.links.join_at(place);
                    return Ok(join);
                }
                FormingStep::Form => {
                    tracing::info!(brokers = listed.len(), "forming a cluster");
                    self.listening.readiness.not_ready("start", RECOVERING);
                    return Ok(StartRole::Controller(ClusterId::random()));
                }
                FormingStep::Refuse(error) => return Err(error.into()),
                FormingStep::Wait(waiting) => waiting.to_string(),
            };
            let within = now.since(began);
            if !forming.is_listed() && within >= JOIN_PATIENCE {
                return Err(JoinError::NoAnswer { problem, within: JOIN_PATIENCE }.into());
            }
            let reason = format!("waiting for a cluster: {problem}");
            if log.is_due(&reason, now) {
                tracing::warn!("{reason}");
            }
            self.listening.readiness.not_ready("start", reason);
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Tells `plan` and its later values to other brokers without a cluster, until this one belongs to a cluster.
    fn tell(&self, plan: BlankBroker) -> watch::Sender<BlankBroker> {
        let plan = watch::Sender::new(plan);
        let server = CallServer::new(
            Arc::new(BlankService(plan.subscribe())),
            self.listening.control.handle().clone(),
            supervised(&self.listening.metrics),
            self.listening.stop.clone(),
        );
        self.listening.brokers.serve_without_cluster(Arc::new(server));
        plan
    }
}

/// Decides when the reason for waiting is logged.
#[derive(Debug)]
struct WaitingLog {
    reason: String,
    /// The time since which the reason is the same.
    since: Monotonic,
    is_logged: bool,
    /// The time of the last line, or the beginning.
    logged_at: Monotonic,
}

impl WaitingLog {
    const fn new(now: Monotonic) -> Self {
        Self { reason: String::new(), since: now, is_logged: false, logged_at: now }
    }

    /// Whether to log `reason` now. If so, it counts as logged.
    fn is_due(&mut self, reason: &str, now: Monotonic) -> bool {
        if self.reason != reason {
            (self.reason, self.since, self.is_logged) = (reason.to_owned(), now, false);
        }
        let is_new = !self.is_logged && now.since(self.since) >= NEW_REASON_MIN;
        let is_due = is_new || now.since(self.logged_at) >= LOG_INTERVAL;
        if is_due {
            (self.is_logged, self.logged_at) = (true, now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lasting_reasons_are_logged_every_five_seconds() {
        let mut log = WaitingLog::new(Monotonic::ZERO);
        let mut due = |reason: &str, ms| log.is_due(reason, Monotonic::from_ms(ms));
        assert!(!due("a", 0) && !due("b", 900) && !due("b", 1_800) && due("b", 1_900));
        assert!(!due("b", 6_800) && due("b", 6_900));
        assert!(!due("a", 7_000) && due("a", 8_000));
        // The reasons alternate.
        assert!(!due("b", 12_900) && due("a", 13_000));
    }
}
