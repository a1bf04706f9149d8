//! Holds up the start of a broker whose metadata needs the migration, as [`migration_step`]
//! decides. The broker has not registered or voted yet, so its former release can start again.

use std::time::Duration;

use thalweg_cluster::{Image, METADATA_VERSION_MIN, MigrationStep, migration_step};
use thalweg_config::Address;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;

use super::error::StartError;
use super::listening::{Listening, RECOVERING};
use crate::server::peers::releases_at;

/// The pause before the other brokers are asked again.
const PAUSE: Duration = Duration::from_millis(500);

impl Listening {
    /// Returns once this broker may go on with `image`. Waits without limit.
    pub(super) async fn wait_until_migratable(&self, image: &Image) -> Result<(), StartError> {
        let Some(found) = image.unmigrated_version() else { return Ok(()) };
        let endpoints = image.brokers().flat_map(|broker| &broker.endpoints);
        let registered = endpoints.map(|at| Address::new(at.host.as_str(), at.port));
        let mut addresses: Vec<_> = registered.chain(self.config.join.iter().cloned()).collect();
        if image.brokers().len() == 1 {
            // The data may come from another machine, where its former address is in use again.
            addresses.clear();
        }
        let may_raise = self.config.upgrade_delay_ms.is_some();
        let warnings = LogRateLimiter::default();
        loop {
            let peers = releases_at(&addresses, self.brokers.security()).await;
            let reason = match migration_step(image, may_raise, &peers) {
                MigrationStep::Start => break,
                MigrationStep::Refuse(error) => return Err(error.into()),
                MigrationStep::Wait(reason) => reason.to_string(),
            };
            self.readiness.not_ready("start", reason.clone());
            if warnings.is_new(&reason, self.clock.now()) {
                tracing::warn!("{reason}");
            }
            tokio::time::sleep(PAUSE).await;
        }
        self.readiness.not_ready("start", RECOVERING);
        tracing::info!(
            "migrating the metadata from version {found} to {METADATA_VERSION_MIN}; `thalweg cluster \
             set` lists the features that stay off, such as `share_disks`"
        );
        Ok(())
    }
}
