//! The options that say where the tables are, and which of them a command looks at.

use std::collections::BTreeSet;
use std::fs;
use std::path::{self, Component, Path, PathBuf};

use clap::Args;
use thalweg_command::stderr::note;
use thalweg_command::store::StoreArgs;
use thalweg_operations::topics::TopicRegex;
use thalweg_operations::values::{self, printable};
use thalweg_operations::{Failure, FailureKind};

use crate::table::{CatalogOptions, Table, TableError, Tables};

/// The tables that a command looks at.
#[derive(Debug, Args)]
pub(crate) struct ChosenTables {
    /// The topics (default: all that have a table)
    #[arg(value_name = "TOPIC", conflicts_with = "pattern")]
    topics: Vec<String>,
    /// The topics whose whole name matches this regular expression
    #[arg(long, value_name = "REGEX")]
    pattern: Option<TopicRegex>,
    #[command(flatten)]
    destination: DestinationArgs,
}

/// A folder or a URL with the settings of its store, or a catalog.
#[derive(Debug, Args)]
pub(crate) struct DestinationArgs {
    #[arg(
        long,
        value_name = "FOLDER|URL",
        help = "The place of the tables, each under the name of its topic: a folder, or \
                s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///FOLDER"
    )]
    #[arg(required_unless_present = "catalog", conflicts_with = "catalog")]
    to: Option<PathBuf>,
    #[command(flatten)]
    store: StoreArgs,
    #[command(flatten)]
    catalog: CatalogOptions,
}

impl DestinationArgs {
    /// Sends no request yet.
    pub(crate) fn open(&self) -> Result<Tables, Failure> {
        let url = match self.folder()? {
            Some(folder) => Some(format!("file://{}", absolute(folder)?.display())),
            None => self.to.as_ref().map(|url| url.display().to_string()),
        };
        Tables::new(url.as_deref(), &self.store, &self.catalog)
    }

    /// Also creates a missing folder. The folder of a URL is never created: it may be a mount.
    pub(crate) fn create(&self) -> Result<Tables, Failure> {
        if let Some(folder) = self.folder()? {
            fs::create_dir_all(folder).map_err(|error| {
                Failure::failed(format!("cannot create {}: {error}", folder.display()))
            })?;
        }
        self.open()
    }

    /// The last part of the folder or URL, or the namespace in the catalog.
    pub(crate) fn name(&self) -> String {
        let Some(to) = &self.to else { return self.catalog.namespace().to_owned() };
        let absolute = path::absolute(to).unwrap_or_default();
        absolute.file_name().map_or_else(|| "tables".to_owned(), |name| name.display().to_string())
    }

    fn folder(&self) -> Result<Option<&Path>, Failure> {
        let Some(to) = &self.to else { return Ok(None) };
        Ok(self.store.url_in(to)?.is_none().then_some(to.as_path()))
    }
}

/// Keeps symbolic links if it can, so that a folder and its URL name the same tables.
fn absolute(folder: &Path) -> Result<PathBuf, Failure> {
    let has_parent = folder.components().any(|part| part == Component::ParentDir);
    let absolute = if has_parent { fs::canonicalize(folder) } else { path::absolute(folder) };
    absolute.map_err(|error| Failure::failed(format!("cannot open {}: {error}", folder.display())))
}

impl ChosenTables {
    /// Calls `visit` with one table after the other, at least once. Goes on after a failure, which
    /// it prints unless that is the only table.
    pub(crate) async fn visit(
        &self,
        mut visit: impl AsyncFnMut(Table) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let tables = self.destination.open()?;
        let missing = |what: &str| {
            Failure::new(FailureKind::NotFound, format!("{} has no {what}", tables.shown()))
                .with_hint("`thalweg export run` writes tables")
        };
        let is_named = !self.topics.is_empty();
        let mut names = if is_named { self.topics.clone() } else { tables.names().await? };
        names.retain(|name| self.pattern.as_ref().is_none_or(|pattern| pattern.matches(name)));
        let mut outcome = Err(missing(self.pattern.as_ref().map_or("table", |_| "such table")));
        let mut failed = Vec::new();
        let mut codes = BTreeSet::new();
        for name in &names {
            outcome = match tables.open(name).await {
                Ok(Some(table)) => visit(table).await,
                Ok(None) if is_named => Err(missing(&format!("table {}", printable(name)))),
                Ok(None) | Err(TableError::Refused { .. }) if !is_named => continue,
                opened => opened.map(drop).map_err(Failure::from),
            };
            if let Err(failure @ Failure::Failed(..)) = &outcome
                && names.len() > 1
            {
                note(&format!("error: {}", failure.clone().into_advised_text()));
                codes.extend(failure.codes());
                failed.push(name.clone());
            } else {
                outcome.clone()?;
            }
        }
        if failed.is_empty() {
            return outcome;
        }
        let failed = values::names(failed.into_iter());
        Err(Failure::failed(format!("see the errors about {failed}")).with_codes(codes))
    }
}
