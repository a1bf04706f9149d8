//! An open table: its current version, its files, and the loop that finds the outcome of a commit.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use iceberg::spec::{
    DataFile, MAIN_BRANCH, ManifestFile, Operation, Schema, SchemaRef, Snapshot, TableMetadata,
};
use parquet::arrow::arrow_reader::ParquetRecordBatchReader;
use thalweg_tiering::ObjectListing;
use tokio::sync::OnceCell;

use super::catalog::ForeignCatalog;
use super::change::{Change, Commit};
use super::decoding::batches;
use super::error::TableError;
use super::folder::StoreFolder;
use super::manifests::{TableFile, read_files, read_list};
use super::names::{DATA_FOLDER, DATA_SUFFIX, METADATA_FOLDER, file_name, version_of};
use super::snapshot::{TOTAL_BYTES, TOTAL_FILES, TOTAL_ROWS, total};
use super::version::{COMMIT_PROPERTY, SEQUENCE_PROPERTY, TableVersion};
use super::{pointer, snapshot};

/// A commit is repeated if the owner of a foreign catalog has changed the table meanwhile.
const ATTEMPTS_MAX: usize = 10;

pub struct Table {
    name: String,
    folder: StoreFolder,
    /// `None` for a table of our own.
    catalog: Option<Arc<ForeignCatalog>>,
    current: TableVersion,
    /// The manifests of the current snapshot.
    manifests: OnceCell<Vec<ManifestFile>>,
}

/// The size of a table's current snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Totals {
    pub rows: u64,
    pub files: u64,
    pub bytes: u64,
}

impl Table {
    pub(super) fn new(
        name: &str,
        folder: StoreFolder,
        catalog: Option<Arc<ForeignCatalog>>,
        current: TableVersion,
    ) -> Self {
        Self { name: name.to_owned(), folder, catalog, current, manifests: OnceCell::new() }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub const fn is_foreign(&self) -> bool {
        self.catalog.is_some()
    }

    pub fn location(&self) -> &str {
        self.folder.location()
    }

    pub const fn version(&self) -> u64 {
        self.current.number
    }

    pub fn metadata(&self) -> &TableMetadata {
        &self.current.metadata
    }

    pub fn metadata_location(&self) -> &str {
        &self.current.metadata_location
    }

    pub fn schema(&self) -> &SchemaRef {
        self.metadata().current_schema()
    }

    pub fn properties(&self) -> &HashMap<String, String> {
        self.metadata().properties()
    }

    /// Takes the figures from the snapshot's summary. A figure that another program has left out
    /// is 0.
    pub fn totals(&self) -> Totals {
        let total = |name| total(self.metadata(), name).unwrap_or(0);
        Totals { rows: total(TOTAL_ROWS), files: total(TOTAL_FILES), bytes: total(TOTAL_BYTES) }
    }

    /// Loads the newest version. Returns whether an exporter has committed meanwhile, or the
    /// columns have changed. Rows that were read for the earlier version must then be dropped.
    pub async fn refresh(&mut self) -> Result<bool, TableError> {
        let newest = match &self.catalog {
            Some(catalog) => catalog.load(&self.name).await?,
            None => pointer::load(&self.folder, Some(&self.current)).await?,
        };
        let is_same_table = |newest: &TableVersion| {
            newest.metadata.uuid() == self.metadata().uuid()
                && newest.metadata.location() == self.metadata().location()
        };
        let Some(newest) = newest.filter(is_same_table) else {
            let problem = "was deleted, replaced or moved while it was in use; start again";
            return Err(TableError::invalid(self.location(), problem));
        };
        let has_changed = newest.base() != self.current.base();
        self.advance(newest);
        Ok(has_changed)
    }

    fn advance(&mut self, newest: TableVersion) {
        if newest.metadata.current_snapshot_id() != self.metadata().current_snapshot_id() {
            self.manifests = OnceCell::new();
        }
        self.current = newest;
    }

    /// Begins a change of the current version.
    pub fn change(&self, operation: Operation) -> Change {
        Change::new(&self.current, operation)
    }

    /// Stores a Parquet file for a change. `describe` gets the file's path.
    pub async fn add_file(
        &self,
        change: &mut Change,
        bytes: Bytes,
        describe: impl FnOnce(String) -> DataFile + Send,
    ) -> Result<(), TableError> {
        let path = self.folder.put(&change.id.new_key(DATA_FOLDER, DATA_SUFFIX), bytes).await?;
        change.added.push(describe(path));
        Ok(())
    }

    /// After an error, the change may still take effect, even much later. It is safe to call this
    /// again with the same change, and to begin another change: only one of them can succeed.
    pub async fn commit(&mut self, change: &Change) -> Result<Commit, TableError> {
        let mut attempts = 0;
        let outcome = loop {
            if let Some(outcome) = change.outcome_in(&self.current) {
                break outcome;
            }
            if attempts == ATTEMPTS_MAX {
                return Err(TableError::Contended(self.location().to_owned()));
            }
            attempts += 1;
            let before = self.metadata_location().to_owned();
            match self.attempt(change).await {
                Ok(Some(next)) => self.advance(next),
                // Even a refusal may come from an earlier request of ours that has succeeded.
                Ok(None) => drop(self.refresh().await?),
                // A newer version may be our own, or may explain the error.
                Err(error) => {
                    if self.refresh().await.is_err() || self.metadata_location() == before {
                        return Err(error);
                    }
                }
            }
        };
        if outcome == Commit::Conflict && !self.is_foreign() && self.has_lost(change) {
            // After an error, the next maintenance deletes the rest.
            drop(self.delete_files_of(change).await);
        }
        Ok(outcome)
    }

    /// `None` if the table is no longer at our version.
    async fn attempt(&self, change: &Change) -> Result<Option<TableVersion>, TableError> {
        let metadata = self.metadata();
        let mut properties = change.properties.clone();
        properties.insert(COMMIT_PROPERTY.to_owned(), change.id.text.clone());
        if self.is_foreign() {
            properties
                .insert(SEQUENCE_PROPERTY.to_owned(), metadata.next_sequence_number().to_string());
        }
        let mut builder = metadata.clone().into_builder(Some(self.metadata_location().to_owned()));
        builder = builder.set_properties(properties)?;
        let mut schema = SchemaRef::clone(self.schema());
        if let Some(next) = change.schema.as_ref().filter(|it| it.as_struct() != schema.as_struct())
        {
            let id = next_schema_id(metadata, next);
            schema = next.clone().into_builder().with_schema_id(id).build()?.into();
            builder = builder.add_current_schema(Schema::clone(&schema))?;
        }
        let schema_id = schema.schema_id();
        // A catalog cannot compare properties, so there a new snapshot must guard them.
        if change.has_files() || self.is_foreign() {
            let manifests = self.manifests().await?;
            let next = snapshot::write(&self.folder, metadata, manifests, schema, change).await?;
            builder = builder.set_branch_snapshot(next, MAIN_BRANCH)?;
        }
        if !change.expired.is_empty() {
            builder = builder.remove_snapshots(&change.expired);
            builder = builder.remove_schemas(&unused_schemas(metadata, change, schema_id))?;
        }
        let next = builder.build()?;
        if let Some(catalog) = &self.catalog {
            return catalog.commit(&self.name, metadata, next.changes).await;
        }
        let unchanged = self.current.unchanged.clone();
        pointer::commit(&self.folder, &change.id, next.metadata, unchanged).await
    }

    /// Whether another change has become the version that this change was to become.
    fn has_lost(&self, change: &Change) -> bool {
        let earlier = self.metadata().metadata_log().iter().map(|it| it.metadata_file.as_str());
        let mut names = earlier.chain([self.metadata_location()]).map(file_name);
        names.any(|name| {
            version_of(name) == Some(change.id.version) && !name.starts_with(&change.id.text)
        })
    }

    /// The winner may be an erasure, whose values are in these files.
    async fn delete_files_of(&self, change: &Change) -> Result<(), TableError> {
        for folder in [DATA_FOLDER, METADATA_FOLDER] {
            for object in self.list(folder).await?.objects {
                if object.name.starts_with(&change.id.text) {
                    self.delete(folder, &object.name).await?;
                }
            }
        }
        Ok(())
    }

    /// The manifests of the current snapshot.
    pub async fn manifests(&self) -> Result<Vec<ManifestFile>, TableError> {
        let Some(snapshot) = self.metadata().current_snapshot() else { return Ok(Vec::new()) };
        self.manifests.get_or_try_init(|| self.manifests_of(snapshot)).await.cloned()
    }

    pub async fn manifests_of(&self, snapshot: &Snapshot) -> Result<Vec<ManifestFile>, TableError> {
        read_list(&self.folder, snapshot).await
    }

    pub async fn files_of(&self, manifest: &ManifestFile) -> Result<Vec<TableFile>, TableError> {
        read_files(&self.folder, manifest).await
    }

    /// The current data files, in the order of their commits. Reads every manifest.
    pub async fn files(&self) -> Result<Vec<TableFile>, TableError> {
        let mut files = Vec::new();
        for manifest in self.manifests().await? {
            files.extend(self.files_of(&manifest).await?);
        }
        files.sort_by_key(|file| file.sequence_number);
        Ok(files)
    }

    /// Reads a whole file by its absolute path.
    pub async fn read(&self, path: &str) -> Result<Bytes, TableError> {
        self.folder.read(path).await
    }

    /// The rows of a file, with the columns that it was written with. They include rows that the
    /// owner of a foreign catalog has only marked as deleted.
    pub async fn rows(&self, file: &TableFile) -> Result<ParquetRecordBatchReader, TableError> {
        let path = file.data.file_path();
        batches(self.read(path).await?, None).map_err(|error| TableError::damaged(path, error))
    }

    pub async fn list(&self, folder: &str) -> Result<ObjectListing, TableError> {
        self.folder.list(folder).await
    }

    pub async fn delete(&self, folder: &str, name: &str) -> Result<(), TableError> {
        self.folder.delete(&format!("{folder}/{name}")).await
    }
}

/// The id that Iceberg gives to a schema when it is added.
fn next_schema_id(metadata: &TableMetadata, schema: &Schema) -> i32 {
    let equal = metadata.schemas_iter().find(|known| known.as_struct() == schema.as_struct());
    let highest = metadata.schemas_iter().map(|known| known.schema_id()).max();
    equal.map_or(highest.unwrap_or(0) + 1, |known| known.schema_id())
}

/// The schemas that neither the table nor any snapshot has after a change.
fn unused_schemas(metadata: &TableMetadata, change: &Change, current_id: i32) -> Vec<i32> {
    let kept = metadata.snapshots().filter(|it| !change.expired.contains(&it.snapshot_id()));
    let used: HashSet<i32> = kept.filter_map(|it| it.schema_id()).chain([current_id]).collect();
    metadata.schemas_iter().map(|it| it.schema_id()).filter(|id| !used.contains(id)).collect()
}
