//! The requests that list, load, create and change the tables of one namespace.

use std::collections::HashMap;

use iceberg::spec::{MAIN_BRANCH, Schema, TableMetadata};
use iceberg::{NamespaceIdent, TableIdent, TableRequirement, TableUpdate};
use iceberg_catalog_rest::{
    CommitTableRequest, CommitTableResponse, CreateNamespaceRequest, CreateTableRequest,
    ListTablesResponse, LoadTableResult,
};
use reqwest::{StatusCode, Url};
use serde::Serialize;
use thalweg_operations::Failure;
use thalweg_tiering::Condition;
use tokio::sync::OnceCell;

use super::client::{CatalogClient, Response};
use super::options::CatalogOptions;
use crate::table::error::TableError;
use crate::table::version::TableVersion;

pub(in crate::table) struct ForeignCatalog {
    client: CatalogClient,
    namespace: NamespaceIdent,
    warehouse: Option<String>,
    /// The route of all namespaces, which depends on the catalog's configuration.
    namespaces: OnceCell<Url>,
}

impl ForeignCatalog {
    pub(in crate::table) fn new(
        url: &str,
        options: &CatalogOptions,
        allows_cleartext: bool,
    ) -> Result<Self, Failure> {
        let levels = options.namespace().split('.');
        let has_names = levels.clone().all(|level| !level.is_empty());
        let Some(namespace) = NamespaceIdent::from_strs(levels).ok().filter(|_| has_names) else {
            return Err(Failure::usage("--catalog-namespace: expected a name such as lake.topics"));
        };
        Ok(Self {
            client: CatalogClient::new(url, options, allows_cleartext)?,
            namespace,
            warehouse: options.catalog_warehouse.clone(),
            namespaces: OnceCell::new(),
        })
    }

    pub(in crate::table) fn shown(&self) -> String {
        format!("namespace {} of {}", self.namespace.join("."), self.client.url)
    }

    pub(in crate::table) async fn names(&self) -> Result<Vec<String>, TableError> {
        let mut names = Vec::new();
        let mut request = self.client.http.get(self.tables(None).await?);
        loop {
            let response = self.client.send(request).await?;
            if response.status == StatusCode::NOT_FOUND {
                break;
            }
            let page: ListTablesResponse = self.client.parse("list its tables", &response)?;
            names.extend(page.identifiers.into_iter().map(|table| table.name));
            let Some(token) = page.next_page_token.filter(|it| !it.is_empty()) else { break };
            request = self.client.http.get(self.tables(None).await?).query(&[("pageToken", token)]);
        }
        names.sort_unstable();
        Ok(names)
    }

    pub(in crate::table) async fn load(
        &self,
        name: &str,
    ) -> Result<Option<TableVersion>, TableError> {
        let request = self.client.http.get(self.tables(Some(name)).await?);
        let response = self.client.send(request).await?;
        if response.status == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        let table: LoadTableResult = self.client.parse(&format!("load table {name}"), &response)?;
        version(table.metadata, table.metadata_location.unwrap_or_default()).map(Some)
    }

    /// Also creates a missing namespace. An existing table is no error.
    pub(in crate::table) async fn create(
        &self,
        name: &str,
        schema: Schema,
        mut properties: HashMap<String, String>,
    ) -> Result<(), TableError> {
        properties.insert("format-version".to_owned(), "2".to_owned());
        let table = CreateTableRequest {
            name: name.to_owned(),
            location: None,
            schema,
            partition_spec: None,
            write_order: None,
            stage_create: Some(false),
            properties,
        };
        let mut response = self.post(self.tables(None).await?, &table).await?;
        if response.status == StatusCode::NOT_FOUND {
            let namespace = self.namespace.clone();
            let request = CreateNamespaceRequest { namespace, properties: HashMap::new() };
            let created = self.post(self.namespaces().await?, &request).await?;
            self.check_created(&format!("namespace {}", self.namespace.join(".")), &created)?;
            response = self.post(self.tables(None).await?, &table).await?;
        }
        self.check_created(&format!("table {name}"), &response)
    }

    fn check_created(&self, subject: &str, response: &Response) -> Result<(), TableError> {
        if response.status == StatusCode::CONFLICT {
            return Ok(());
        }
        self.client.check(&format!("create {subject}"), response)
    }

    /// `None` if the table's snapshot or columns are no longer those of `base`.
    pub(in crate::table) async fn commit(
        &self,
        name: &str,
        base: &TableMetadata,
        updates: Vec<TableUpdate>,
    ) -> Result<Option<TableVersion>, TableError> {
        let requirements = vec![
            TableRequirement::UuidMatch { uuid: base.uuid() },
            TableRequirement::RefSnapshotIdMatch {
                r#ref: MAIN_BRANCH.to_owned(),
                snapshot_id: base.current_snapshot_id(),
            },
            TableRequirement::CurrentSchemaIdMatch { current_schema_id: base.current_schema_id() },
            TableRequirement::LastAssignedFieldIdMatch {
                last_assigned_field_id: base.last_column_id(),
            },
        ];
        let identifier = Some(TableIdent::new(self.namespace.clone(), name.to_owned()));
        let request = CommitTableRequest { identifier, requirements, updates };
        let response = self.post(self.tables(Some(name)).await?, &request).await?;
        if response.status == StatusCode::CONFLICT {
            return Ok(None);
        }
        let action = format!("confirm the commit to table {name}");
        let table: CommitTableResponse = self.client.parse(&action, &response)?;
        version(table.metadata, table.metadata_location).map(Some)
    }

    async fn post(&self, url: Url, body: &(impl Serialize + Sync)) -> Result<Response, TableError> {
        self.client.send(self.client.http.post(url).json(body)).await
    }

    /// The route of the namespace's tables, or of one table.
    async fn tables(&self, name: Option<&str>) -> Result<Url, TableError> {
        let mut url = self.namespaces().await?;
        let namespace = self.namespace.to_url_string();
        let parts = [namespace.as_str(), "tables"].into_iter().chain(name);
        url.path_segments_mut().expect("a URL of HTTP has a path").extend(parts);
        Ok(url)
    }

    async fn namespaces(&self) -> Result<Url, TableError> {
        self.namespaces.get_or_try_init(|| self.find_namespaces()).await.cloned()
    }

    /// Takes only the prefix from the configuration. Another address might be without TLS.
    async fn find_namespaces(&self) -> Result<Url, TableError> {
        let url = &self.client.url;
        let mut request = self.client.http.get(format!("{url}/v1/config"));
        if let Some(warehouse) = &self.warehouse {
            request = request.query(&[("warehouse", warehouse)]);
        }
        let response = self.client.send(request).await?;
        let config: serde_json::Value = self.client.parse("give its configuration", &response)?;
        let prefix = ["overrides", "defaults"].iter().find_map(|it| config[it]["prefix"].as_str());
        let prefix = prefix.filter(|it| !it.is_empty()).map_or_default(|it| format!("{it}/"));
        Url::parse(&format!("{url}/v1/{prefix}namespaces"))
            .map_err(|error| self.client.error(format!("has an unusable prefix ({error})"), false))
    }
}

fn version(metadata: TableMetadata, metadata_location: String) -> Result<TableVersion, TableError> {
    let number = metadata.last_sequence_number().unsigned_abs();
    let unchanged = Condition::Absent;
    TableVersion { number, metadata: metadata.into(), metadata_location, unchanged }.checked()
}
