//! Our own tables, which need no catalog.
//!
//! The file `metadata/version-hint.text`, the *pointer*, names the metadata of the current version.
//! A commit replaces it, on the condition that it is unchanged.

use iceberg::spec::TableMetadata;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_tiering::{Condition, ObjectListing};

use super::error::TableError;
use super::folder::StoreFolder;
use super::names::{ChangeId, DATA_FOLDER, METADATA_FOLDER, METADATA_SUFFIX, version_of};
use super::version::TableVersion;

pub(super) const POINTER: &str = "metadata/version-hint.text";

const BACKUP_MANIFEST: &str = "manifest.json";
const TIERING_FOLDER: &str = "catalog";

/// `None` without a pointer. Reads only the pointer if it still names the `known` version.
pub(super) async fn load(
    folder: &StoreFolder,
    known: Option<&TableVersion>,
) -> Result<Option<TableVersion>, TableError> {
    let mut missing = None;
    loop {
        let pointer = match folder.get(POINTER).await {
            Err(error) if error.is_missing() => return Ok(None),
            found => found?,
        };
        let name = format!("{}{METADATA_SUFFIX}", String::from_utf8_lossy(&pointer.bytes).trim());
        let Some(number) = version_of(&name) else {
            return Err(TableError::in_use(
                folder.location(),
                "it has the table of another program",
            ));
        };
        let key = format!("{METADATA_FOLDER}/{name}");
        let metadata_location = folder.path(&key);
        let unchanged = Condition::Unchanged(pointer.version);
        if let Some(known) = known.filter(|it| it.metadata_location == metadata_location) {
            return Ok(Some(TableVersion { unchanged, ..known.clone() }));
        }
        let file = match folder.get(&key).await {
            // Another exporter may have committed meanwhile, and deleted the file.
            Err(error) if error.is_missing() && missing.as_ref() != Some(&key) => {
                missing = Some(key);
                continue;
            }
            found => found?,
        };
        let metadata: TableMetadata = serde_json::from_slice(&file.bytes)
            .map_err(|error| TableError::damaged(&metadata_location, error))?;
        if metadata.location() != folder.location() {
            let problem = format!(
                "has a table that was written as {}; name it in that way, and do not move it, because Iceberg's paths are absolute",
                metadata.location()
            );
            return Err(TableError::invalid(folder.location(), problem));
        }
        let version =
            TableVersion { number, metadata: metadata.into(), metadata_location, unchanged };
        return version.checked().map(Some);
    }
}

/// Stores the metadata, and replaces the pointer. `None` if the store refuses the condition.
pub(super) async fn commit(
    folder: &StoreFolder,
    change: &ChangeId,
    metadata: TableMetadata,
    mut condition: Condition,
) -> Result<Option<TableVersion>, TableError> {
    let name = change.new_name();
    let text = serde_json::to_vec(&metadata).map_err(iceberg::Error::from)?;
    let key = format!("{METADATA_FOLDER}/{name}{METADATA_SUFFIX}");
    let metadata_location = folder.put(&key, text.into()).await?;
    if planted(Defect::UnconditionalPointer) {
        condition = Condition::Always;
    }
    // A line break after the name would break DuckDB and pyiceberg.
    let pointer = folder.put_if(POINTER, name.into(), condition).await?;
    Ok(pointer.map(|pointer| TableVersion {
        number: change.version,
        metadata: metadata.into(),
        metadata_location,
        unchanged: Condition::Unchanged(pointer),
    }))
}

/// Refuses a folder for tables that belongs to a backup, to tiered topics or to one table.
pub(super) async fn check_top(top: &StoreFolder) -> Result<(), TableError> {
    let refused = |cause| Err(TableError::in_use(top.location(), cause));
    if top.list("").await?.objects.iter().any(|object| object.name == BACKUP_MANIFEST) {
        return refused("it has a backup");
    }
    // The table of a topic with one of these names has only folders there.
    if !top.list(TIERING_FOLDER).await?.objects.is_empty() {
        return refused("it is the store of tiered topics");
    }
    let metadata = top.list(METADATA_FOLDER).await?.objects;
    if metadata.iter().any(|object| object.name.ends_with(METADATA_SUFFIX)) {
        return refused("it is one table, and not the folder above tables");
    }
    Ok(())
}

/// Refuses a folder without a pointer, unless it has only the files of an interrupted creation.
pub(super) async fn check_unused(folder: &StoreFolder) -> Result<(), TableError> {
    let top = folder.list("").await?;
    let listings = [folder.list(DATA_FOLDER).await?, folder.list(METADATA_FOLDER).await?];
    let objects = || listings.iter().flat_map(|listing| &listing.objects);
    if objects().any(|object| version_of(&object.name) > Some(1)) {
        let problem = format!(
            "has a table that has lost its {POINTER}; restore that file from a copy of the store, or export to another place"
        );
        return Err(TableError::invalid(folder.location(), problem));
    }
    let is_flat = |listing: &ObjectListing| listing.folders.is_empty();
    let is_unused = top.objects.is_empty()
        && top.folders.iter().all(|name| name == DATA_FOLDER || name == METADATA_FOLDER)
        && listings.iter().all(is_flat)
        && objects().all(|object| version_of(&object.name).is_some());
    if !is_unused {
        return Err(TableError::in_use(folder.location(), "it has other files"));
    }
    Ok(())
}
