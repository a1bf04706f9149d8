//! Holds up the start of a broker whose metadata needs the migration, as [`migration_step`]
//! decides. The broker has not registered or voted yet, so its former release can start again.

use std::time::Duration;

use futures_util::future::join_all;
use thalweg_cluster::{
    Image, METADATA_VERSION_MIN, MigrationError, MigrationStep, PeerAnswers, migration_step,
};
use thalweg_config::Address;
use thalweg_protocol::BrokerId;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use tokio::time::Instant;

use super::error::StartError;
use super::listening::{Listening, RECOVERING};
use crate::server::peers::answers_of;

/// The pause before the other brokers are asked again.
const PAUSE: Duration = Duration::from_millis(500);

impl Listening {
    /// Returns once this broker, whose id is `own`, may go on with `image`. Waits without limit.
    pub(super) async fn wait_until_migratable(
        &self,
        image: &Image,
        own: BrokerId,
    ) -> Result<(), StartError> {
        let Some(found) = image.unmigrated_version() else { return Ok(()) };
        if image.broker(own).is_none() {
            // A new broker's copy may be outdated. It renews the copy, and waits, when it joins.
            return Ok(());
        }
        let may_raise = self.config.upgrade_delay_ms.is_some();
        let warnings = LogRateLimiter::default();
        let mut silent_since = Instant::now();
        loop {
            let silence = silent_since.elapsed();
            let answers = self.ask_for_releases(image).await;
            let reason = match migration_step(image, own, may_raise, &answers, silence) {
                MigrationStep::Start => break,
                MigrationStep::Refuse(error) => return Err(error.into()),
                MigrationStep::Wait(reason) => reason,
            };
            if !matches!(reason, MigrationError::SilentPeer { .. }) {
                silent_since = Instant::now();
            }
            let reason = reason.to_string();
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

    /// The answers of each registered broker, and those at the addresses in `join`.
    async fn ask_for_releases(&self, image: &Image) -> Vec<PeerAnswers> {
        if image.brokers().len() == 1 {
            // The data may come from another machine, where its former address is in use again.
            return Vec::new();
        }
        let mut peers = vec![(BrokerId::NONE, self.config.join.clone())];
        for broker in image.brokers() {
            let addresses =
                broker.endpoints.iter().map(|at| Address::new(at.host.as_str(), at.port));
            peers.push((broker.id, addresses.collect()));
        }
        let security = self.brokers.security();
        join_all(peers.iter().map(|(id, addresses)| answers_of(*id, addresses, security))).await
    }
}
