//! A folder in a store, and the absolute paths by which Iceberg's metadata names its files.

use std::sync::Arc;

use bytes::Bytes;
use thalweg_command::store::{StoreArgs, refused};
use thalweg_operations::Failure;
use thalweg_tiering::{
    Backend, Condition, ObjectContent, ObjectListing, ObjectRange, ObjectVersion, Store,
    StoreClient, StoreError, StoreErrorKind, StoreTimeouts, test_conditions,
};
use tokio::runtime::Handle;

use super::error::TableError;

/// The folder of one table, or of several. Keys are relative to it.
#[derive(Clone)]
pub(super) struct StoreFolder {
    store: Arc<dyn Store>,
    /// Empty, or ends with a slash.
    prefix: String,
    /// The form that readers of Iceberg open, without a slash at the end.
    location: String,
}

impl StoreFolder {
    pub(super) fn new(store: Arc<dyn Store>, location: &str) -> Self {
        Self { store, prefix: String::new(), location: location.trim_end_matches('/').to_owned() }
    }

    /// Opens a URL in the store's own form, which messages call `url_name`. Sends no request.
    pub(super) fn open(url: &str, url_name: &str, options: &StoreArgs) -> Result<Self, Failure> {
        let backend = Backend::open(&options.options(url)).map_err(|it| refused(&it, url_name))?;
        // The store decodes and resolves these, but readers take paths literally.
        if url.contains(['%', '\\']) || url.split('/').any(|part| part == "." || part == "..") {
            let problem = "expected a path without `%`, `\\`, `.` and `..`";
            return Err(Failure::usage(format!("{url_name}: {problem}")));
        }
        let location = match url.strip_prefix("az://") {
            Some(rest) => {
                let account = backend.azure_account().map_err(Failure::from_error)?;
                let (container, path) = rest.split_once('/').unwrap_or((rest, ""));
                format!("abfss://{container}@{account}.dfs.core.windows.net/{path}")
            }
            None => url.to_owned(),
        };
        let timeouts = StoreTimeouts::default();
        let client = StoreClient::on(Handle::current(), Arc::new(backend), timeouts, None);
        Ok(Self::new(Arc::new(client), &location))
    }

    /// Opens the location that a catalog has given to a table.
    pub(super) fn at(location: &str, options: &StoreArgs) -> Result<Self, TableError> {
        let name = format!("the table's location {location}");
        let folder = Self::open(&store_url(location), &name, options);
        let store = folder.map_err(TableError::Options)?.store;
        Ok(Self::new(store, location))
    }

    pub(super) fn child(&self, name: &str) -> Self {
        let prefix = format!("{}{name}/", self.prefix);
        Self { store: Arc::clone(&self.store), prefix, location: self.path(name) }
    }

    pub(super) fn location(&self) -> &str {
        &self.location
    }

    pub(super) fn path(&self, key: &str) -> String {
        format!("{}/{key}", self.location)
    }

    /// `None` for a path outside this folder.
    pub(super) fn key(&self, path: &str) -> Option<String> {
        store_url(path).strip_prefix(&store_url(&self.path(""))).map(str::to_owned)
    }

    pub(super) async fn read(&self, path: &str) -> Result<Bytes, TableError> {
        let Some(key) = self.key(path) else {
            let problem = format!("lies outside {}, where the exporter reads", self.location);
            return Err(TableError::invalid(path, problem));
        };
        Ok(self.get(&key).await?.bytes)
    }

    pub(super) async fn get(&self, key: &str) -> Result<ObjectContent, TableError> {
        let found = self.store.get(&self.in_store(key), ObjectRange::All).await;
        found.map_err(|error| self.error(error))
    }

    /// Stores a file with a new name, and returns its path.
    pub(super) async fn put(&self, key: &str, bytes: Bytes) -> Result<String, TableError> {
        let stored = self.store.put(&self.in_store(key), bytes, Condition::Always).await;
        stored.map(|_| self.path(key)).map_err(|error| self.error(error))
    }

    /// `None` if the condition does not hold.
    pub(super) async fn put_if(
        &self,
        key: &str,
        bytes: Bytes,
        condition: Condition,
    ) -> Result<Option<ObjectVersion>, TableError> {
        match self.store.put(&self.in_store(key), bytes, condition).await {
            Err(error) if error.cause == StoreErrorKind::Conflict => Ok(None),
            stored => stored.map(Some).map_err(|error| self.error(error)),
        }
    }

    pub(super) async fn list(&self, folder: &str) -> Result<ObjectListing, TableError> {
        let listed = self.store.list(self.in_store(folder).trim_end_matches('/')).await;
        listed.map_err(|error| self.error(error))
    }

    pub(super) async fn delete(&self, key: &str) -> Result<(), TableError> {
        self.store.delete(&self.in_store(key)).await.map_err(|error| self.error(error))
    }

    pub(super) async fn honours_conditions(&self) -> Result<bool, TableError> {
        test_conditions(&*self.store).await.map_err(|error| self.error(error))
    }

    fn in_store(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }

    fn error(&self, mut error: StoreError) -> TableError {
        if let Some(key) = error.key.strip_prefix(&self.prefix) {
            error.key = key.to_owned();
        }
        TableError::Store { url: self.location.clone(), error }
    }
}

/// Turns the forms of a path that Iceberg's writers use into the store's own form.
pub(super) fn store_url(path: &str) -> String {
    let (scheme, rest) =
        if path.starts_with('/') { None } else { path.split_once(':') }.unwrap_or(("file", path));
    let rest = rest.trim_start_matches('/');
    match scheme {
        "file" => format!("file:///{rest}"),
        "s3a" | "s3n" => format!("s3://{rest}"),
        "abfs" | "abfss" | "wasb" | "wasbs" => {
            let (authority, rest) = rest.split_once('/').unwrap_or((rest, ""));
            let container = authority.split_once('@').map_or(authority, |(name, _)| name);
            format!("az://{container}/{rest}")
        }
        _ => path.to_owned(),
    }
}
