//! Reports the defaults in this broker's configuration to the controller, so that no other broker
//! deletes records that this broker would keep, and so that the controller can hold the former
//! values of defaults that keep less.

use std::time::Duration;

use thalweg_cluster::{MetadataError, MetadataHandle, request};
use thalweg_config::Defaults;
use thalweg_protocol::{BrokerEpoch, BrokerId};
use thalweg_runtime::Outage;

use super::parts::BrokerParts;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The pause before a failed report is repeated.
const RETRY: Duration = Duration::from_secs(1);

struct Reporter {
    broker: BrokerId,
    broker_epoch: BrokerEpoch,
    defaults: Defaults,
    metadata: MetadataHandle,
}

impl BrokerParts {
    /// Tries the report before the logs are opened. If the controller does not answer, a task
    /// makes the report later.
    pub(super) fn report_defaults(&self) {
        let reporter = Reporter {
            broker: self.membership.broker,
            broker_epoch: self.membership.epoch,
            defaults: Defaults::of_broker(&self.listening.config),
            metadata: self.membership.metadata.clone(),
        };
        if self.listening.control.block_on(reporter.report()).is_err() {
            self.spawn("defaults", reporter.report_when_possible());
        }
    }
}

impl Reporter {
    async fn report(&self) -> Result<(), MetadataError> {
        let Self { broker, broker_epoch, .. } = *self;
        if self.metadata.image().settings().defaults(broker) != self.defaults {
            let defaults = self.defaults.entries();
            let report = request::ReportDefaults { broker, broker_epoch, defaults };
            self.metadata.execute(report, REQUEST_TIMEOUT).await?;
        }
        for warning in self.metadata.image().settings().warnings_of_defaults() {
            tracing::warn!("{warning}");
        }
        Ok(())
    }

    async fn report_when_possible(self) {
        let outage = Outage::default();
        while let Err(error) = self.report().await {
            thalweg_runtime::warn_or_debug!(outage.failed(), %error, "cannot report the defaults for topics; trying again");
            tokio::time::sleep(RETRY).await;
        }
    }
}
