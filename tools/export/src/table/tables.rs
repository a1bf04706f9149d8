//! The place that has the tables of an export: opens and creates them.

use std::collections::HashMap;
use std::sync::Arc;

use iceberg::spec::{
    FormatVersion, PartitionSpec, Schema, SortOrder, TableMetadataBuilder, TableProperties,
};
use thalweg_command::store::StoreArgs;
use thalweg_operations::Failure;
use thalweg_tiering::{Condition, Store};
use thalweg_verdicts::table::export;
use tokio::sync::OnceCell;

use super::catalog::{CatalogOptions, ForeignCatalog};
use super::error::TableError;
use super::folder::StoreFolder;
use super::handle::Table;
use super::names::ChangeId;
use super::pointer;
use super::version::{COMMIT_PROPERTY, TableVersion};

/// The metadata of our own tables names so many earlier versions.
const EARLIER_VERSIONS: usize = 10;

/// A folder, a prefix in a bucket, or a namespace in a foreign catalog. Cheap to clone.
#[derive(Clone)]
pub struct Tables(Place);

#[derive(Clone)]
enum Place {
    /// `checked` is set once the folder has passed the checks for writing.
    Own {
        top: StoreFolder,
        checked: Arc<OnceCell<()>>,
    },
    Foreign {
        catalog: Arc<ForeignCatalog>,
        store: Arc<StoreArgs>,
    },
}

impl Tables {
    /// Checks the options, but sends no request. Needs Tokio's runtime.
    pub fn new(
        to: Option<&str>,
        store: &StoreArgs,
        catalog: &CatalogOptions,
    ) -> Result<Self, Failure> {
        match (to, &catalog.catalog) {
            (Some(url), None) => Ok(Self::own(StoreFolder::open(url, "--to", store)?)),
            (None, Some(url)) => {
                let catalog = ForeignCatalog::new(url, catalog, store.allows_cleartext())?;
                Ok(Self(Place::Foreign { catalog: catalog.into(), store: store.clone().into() }))
            }
            _ => Err(Failure::usage("expected either --to or --catalog")),
        }
    }

    /// Tables in any store, whose paths begin with `url`.
    pub fn on(store: Arc<dyn Store>, url: &str) -> Self {
        Self::own(StoreFolder::new(store, url))
    }

    fn own(top: StoreFolder) -> Self {
        Self(Place::Own { top, checked: Arc::default() })
    }

    pub const fn is_foreign(&self) -> bool {
        matches!(self.0, Place::Foreign { .. })
    }

    pub fn shown(&self) -> String {
        match &self.0 {
            Place::Own { top, .. } => top.location().to_owned(),
            Place::Foreign { catalog, .. } => catalog.shown(),
        }
    }

    /// The sorted names that may be those of tables.
    pub async fn names(&self) -> Result<Vec<String>, TableError> {
        match &self.0 {
            Place::Own { top, .. } => Ok(top.list("").await?.folders),
            Place::Foreign { catalog, .. } => catalog.names().await,
        }
    }

    /// `None` if there is no such table. Needs no right to write.
    pub async fn open(&self, name: &str) -> Result<Option<Table>, TableError> {
        let found = match &self.0 {
            Place::Own { top, .. } => pointer::load(&top.child(name), None).await?,
            Place::Foreign { catalog, .. } => catalog.load(name).await?,
        };
        found.map(|version| self.table(name, version)).transpose()
    }

    /// Like [`open`](Self::open), but first refuses a place that is unsafe for commits.
    pub async fn open_to_write(&self, name: &str) -> Result<Option<Table>, TableError> {
        let mut table = self.open(name).await?;
        let Place::Own { top, checked } = &self.0 else {
            if let Some(table) = &table {
                check_store_of_catalog(table).await?;
            }
            return Ok(table);
        };
        if table.is_none()
            && let Err(error) = pointer::check_unused(&top.child(name)).await
        {
            // The files may be those of another exporter, which has just created the table.
            table = Some(self.open(name).await?.ok_or(error)?);
        }
        checked.get_or_try_init(|| check_own_store(top)).await?;
        Ok(table)
    }

    /// Creates an empty table, or opens the table that exists by now. Iceberg gives the columns of
    /// a new table new ids, so rows must follow [`Table::schema`].
    pub async fn create(
        &self,
        name: &str,
        schema: Schema,
        mut properties: HashMap<String, String>,
    ) -> Result<Table, TableError> {
        if let Some(table) = self.open_to_write(name).await? {
            return Ok(table);
        }
        let change = ChangeId::new(1);
        properties.insert(COMMIT_PROPERTY.to_owned(), change.text.clone());
        match &self.0 {
            Place::Own { top, .. } => {
                create_own(&top.child(name), &change, schema, properties).await?;
            }
            Place::Foreign { catalog, .. } => catalog.create(name, schema, properties).await?,
        }
        self.open_to_write(name).await?.ok_or_else(|| TableError::Contended(self.shown()))
    }

    fn table(&self, name: &str, version: TableVersion) -> Result<Table, TableError> {
        Ok(match &self.0 {
            Place::Own { top, .. } => Table::new(name, top.child(name), None, version),
            Place::Foreign { catalog, store } => {
                let folder = StoreFolder::at(version.metadata.location(), store)?;
                Table::new(name, folder, Some(Arc::clone(catalog)), version)
            }
        })
    }
}

async fn create_own(
    folder: &StoreFolder,
    change: &ChangeId,
    schema: Schema,
    mut properties: HashMap<String, String>,
) -> Result<(), TableError> {
    let earlier_versions = TableProperties::PROPERTY_METADATA_PREVIOUS_VERSIONS_MAX;
    properties.insert(earlier_versions.to_owned(), EARLIER_VERSIONS.to_string());
    let builder = TableMetadataBuilder::new(
        schema,
        PartitionSpec::unpartition_spec(),
        SortOrder::unsorted_order(),
        folder.location().to_owned(),
        FormatVersion::V2,
        properties,
    )?;
    pointer::commit(folder, change, builder.build()?.metadata, Condition::Absent).await.map(drop)
}

async fn check_own_store(top: &StoreFolder) -> Result<(), TableError> {
    pointer::check_top(top).await?;
    if top.honours_conditions().await? {
        return Ok(());
    }
    let place = top.location().to_owned();
    Err(TableError::Refused { code: export::NO_CONDITIONS, place, cause: String::new() })
}

/// The same location may exist on another machine, endpoint or account. Rows that went there would
/// be committed, but no reader would find them. Once there is a snapshot, each commit reads it.
async fn check_store_of_catalog(table: &Table) -> Result<(), TableError> {
    let path = table.metadata_location();
    if table.metadata().current_snapshot().is_some() || !path.starts_with(table.location()) {
        return Ok(());
    }
    match table.read(path).await {
        Err(error) if error.is_missing() => Err(TableError::invalid(
            path,
            "exists for the catalog, but not for the exporter; let the options --store-… name the catalog's store",
        )),
        found => found.map(drop),
    }
}
