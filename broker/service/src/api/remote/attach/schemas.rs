//! Restores the registry's schemas from the store while that is being attached, so that the records
//! of the tiered topics can be decoded as soon as they are readable.
//!
//! Both steps fail with a retriable error if another broker leads `_schemas`, so that the client
//! asks that broker.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::Catalog;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_registry::Registry;
use thalweg_tiering::Store;

use super::facts::{SchemaBlocker, SchemaFacts};
use crate::api::registry::{create_topic, leadership};
use crate::api::remote::store::store_failed;
use crate::api::{Failure, Services};
use crate::coordinator::RegistryError;
use crate::tiering::StoredSchemas;

/// Compares the schemas in the store with those of this cluster. Changes nothing.
pub(super) async fn check_schemas(
    services: &Services,
    store: &dyn Store,
    catalog: &Catalog,
) -> Result<SchemaFacts, Failure> {
    let StoredSchemas { registry, damaged } =
        StoredSchemas::read(store, catalog).await.map_err(|error| store_failed(&error))?;
    let mut schemas = SchemaFacts { damaged, ..SchemaFacts::default() };
    let image = services.metadata.image();
    let topic = image.topic_named(SCHEMAS_TOPIC);
    let Some(stored) = registry.map(Arc::new) else {
        let former = catalog.image().topic_named(SCHEMAS_TOPIC);
        let is_other = former.zip(topic).is_some_and(|(former, own)| former.id != own.id);
        schemas.blocker = is_other.then_some(SchemaBlocker::OtherRegistry);
        return Ok(schemas);
    };
    match topic {
        None => schemas.missing_versions = stored.version_count(),
        Some(topic) if !topic.is_registry() || topic.is_mirror() => {
            schemas.blocker = Some(SchemaBlocker::ForeignTopic);
        }
        Some(_) => {
            let (leadership, facts) = leadership(services, &image).await?;
            match services.registry.restore(leadership, Arc::clone(&stored), facts, true).await {
                Ok(versions) => schemas.missing_versions = versions,
                Err(RegistryError::Conflict(conflict)) => {
                    schemas.blocker = Some(SchemaBlocker::Conflict(conflict));
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
    schemas.restorable = schemas.blocker.is_none().then_some(stored);
    Ok(schemas)
}

/// Returns the number of versions that the registry lacked.
pub(super) async fn restore_schemas(
    services: &Services,
    stored: Arc<Registry>,
    timeout: Duration,
) -> Result<usize, Failure> {
    let mut images = services.metadata.subscribe();
    let has_topic = images.borrow().topic_named(SCHEMAS_TOPIC).is_some();
    if !has_topic {
        create_topic(services, timeout).await?;
    }
    // The wait fails only if the broker stops. The check below then fails.
    drop(images.wait_for(|image| image.topic_named(SCHEMAS_TOPIC).is_some()).await);
    let (leadership, facts) = leadership(services, &services.metadata.image()).await?;
    Ok(services.registry.restore(leadership, stored, facts, false).await?)
}
