//! Restores the registry's schemas from the store while that is being attached, so that the records
//! of the tiered topics can be decoded as soon as they are readable.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_tiering::Store;

use super::store::store_failed;
use crate::api::registry::{create_topic, leadership};
use crate::api::{Failure, Services};
use crate::cluster::{Catalog, Refusal};
use crate::coordinator::RegistryError;
use crate::tiering::{StoredSchemas, schemas_key};

const OTHER_REGISTRY_WARNING: &str = "the cluster of the catalog had schemas, but the store has none. Its records are decoded \
    with this cluster's schemas of the same ids, which is wrong unless you have imported them from that cluster";

/// The part of the schemas in an attachment.
#[derive(Debug, Default)]
pub(super) struct Restoration {
    /// The number of versions that the registry lacked.
    pub(super) versions: usize,
    pub(super) warnings: Vec<String>,
}

/// Fails with a retriable error unless this broker leads `_schemas`, so that the client asks the
/// other brokers.
pub(super) async fn restore_schemas(
    services: &Services,
    store: &dyn Store,
    catalog: &Catalog,
    validate_only: bool,
    timeout: Duration,
) -> Result<Restoration, Failure> {
    let StoredSchemas { registry, damaged } =
        StoredSchemas::read(store, catalog).await.map_err(|it| store_failed(&it))?;
    let damaged = damaged.iter().map(|(name, reason)| {
        format!(
            "/{} cannot be used, so the newest schemas may be missing: {reason}",
            schemas_key(*name)
        )
    });
    let mut restoration = Restoration { versions: 0, warnings: damaged.collect() };
    let mut images = services.metadata.subscribe();
    let topic = images.borrow().topic_named(SCHEMAS_TOPIC).cloned();
    let Some(stored) = registry.map(Arc::new) else {
        let former = catalog.image().topic_named(SCHEMAS_TOPIC);
        if former.zip(topic).is_some_and(|(former, own)| former.id != own.id) {
            restoration.warnings.push(OTHER_REGISTRY_WARNING.to_owned());
        }
        return Ok(restoration);
    };
    match topic {
        Some(topic) if !topic.is_registry() || topic.is_mirror() => {
            let warning = "the schemas in the store are not restored, because _schemas is a mirror or belongs to another registry";
            restoration.warnings.push(warning.to_owned());
            return Ok(restoration);
        }
        Some(_) => {}
        None if validate_only => {
            return Ok(Restoration { versions: stored.version_count(), ..restoration });
        }
        None => create_topic(services, timeout).await?,
    }
    // The wait fails only if the broker stops. The check below then fails.
    drop(images.wait_for(|image| image.topic_named(SCHEMAS_TOPIC).is_some()).await);
    let (leadership, facts) = leadership(services, &services.metadata.image()).await?;
    let restored = services.registry.restore(leadership, stored, facts, validate_only).await;
    restoration.versions = restored.map_err(refusal)?;
    Ok(restoration)
}

fn refusal(error: RegistryError) -> Failure {
    let RegistryError::Conflict(conflict) = error else { return error.into() };
    let reason = format!(
        "its records would be decoded with other schemas: {conflict}. Attach a cluster without schemas, or first delete this \
         cluster's version permanently with `thalweg schema delete`"
    );
    Refusal::Attach { reason }.into()
}
