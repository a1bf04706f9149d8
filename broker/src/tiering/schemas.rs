//! The copies of the schema registry in the store.
//!
//! The leader of `_schemas` stores a copy under the name of a catalog once that catalog is begun, unless
//! the newest copy is still right. Producers register a schema before they use its id, so the copy has
//! the schemas of all records in the catalog. The controller waits for it.

use bytes::Bytes;
use thalweg_registry::Registry;
use thalweg_remote::{Cause, Condition, Part, Store, StoreError};
use thalweg_storage::object::SCHEMAS_FOLDER;

use super::catalogs::names_in;
use crate::cluster::{CatalogName, ControllerRequest, Image, Ownership};
use crate::partition::Table;

/// The request that the leader of `_schemas` owes the controller, if this broker is that leader. Submit it once the store has the
/// schemas.
pub fn schemas_confirmation(
    table: &Table,
    image: &Image,
) -> Option<(CatalogName, ControllerRequest)> {
    let entry = image.stored_registry()?.partitions.first().filter(|it| it.leader == table.me())?;
    let name = image.tiering().known_catalogs().last()?;
    Some((name, ControllerRequest::ConfirmSchemas { name, leader_epoch: entry.leader_epoch }))
}

/// Whether the cluster may store schemas. During a take-over, the newest catalog is still that of the former owner.
pub(super) fn may_store(image: &Image, ownership: Ownership) -> bool {
    let claim = image.tiering().claim();
    ownership == Ownership::Owner || (claim.take_over.is_some() && !claim.begun.is_empty())
}

pub(crate) fn schemas_key(name: CatalogName) -> String {
    format!("{SCHEMAS_FOLDER}/{name}")
}

/// Stores `copy` under `name` and reads it back, unless the newest copy equals it.
pub(super) async fn store_schemas(
    store: &dyn Store,
    name: CatalogName,
    copy: Bytes,
) -> Result<(), StoreError> {
    let newest =
        names_in(store, SCHEMAS_FOLDER).await?.pop().filter(|newest| newest.era() == name.era());
    if let Some(newest) = newest
        && store.get(&schemas_key(newest), Part::All).await?.bytes == copy
    {
        return Ok(());
    }
    let key = schemas_key(name);
    store.put(&key, copy.clone(), Condition::Always).await?;
    super::catalogs::check_stored(store, &key, &copy).await
}

/// The newest intact copy.
#[derive(Debug, Default)]
pub(crate) struct StoredSchemas {
    pub(crate) registry: Option<Registry>,
    /// The newer copies, each with the reason why it cannot be used.
    pub(crate) damaged: Vec<(CatalogName, String)>,
}

impl StoredSchemas {
    pub(crate) async fn read(store: &dyn Store) -> Result<Self, StoreError> {
        let mut found = Self::default();
        for name in names_in(store, SCHEMAS_FOLDER).await?.into_iter().rev() {
            let bytes = match store.get(&schemas_key(name), Part::All).await {
                Err(error) if error.cause == Cause::Missing => continue,
                content => content?.bytes,
            };
            match crate::base::run_blocking(move || Registry::from_copy(&bytes)).await {
                Ok(registry) => return Ok(Self { registry: Some(registry), ..found }),
                Err(reason) => found.damaged.push((name, reason)),
            }
        }
        Ok(found)
    }
}
