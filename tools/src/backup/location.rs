//! The options that say where a backup is.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use thalweg_command::store::{StoreArgs, refused};
use thalweg_operations::failure::Failure;
use thalweg_tiering::Backend;

use super::bucket::Bucket;
use super::disk::Disk;
use super::folder::BackupFolder;
use super::manifest::Manifest;

/// A folder, or a URL with the settings of its store.
#[derive(Debug, Args)]
pub(super) struct Location {
    #[arg(
        value_name = "FOLDER|URL",
        help = "The backup: a folder, or s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///FOLDER"
    )]
    folder: PathBuf,
    #[command(flatten)]
    store: StoreArgs,
}

impl Location {
    /// Opens a backup for another run, or begins a backup. `timeout` limits an outage of its store.
    pub(super) fn open_to_write(
        &self,
        timeout: Option<Duration>,
    ) -> Result<(BackupFolder, Option<Manifest>), Failure> {
        match self.store()? {
            Some((url, store)) => {
                Bucket::open_to_write(url, store, timeout).map(BackupFolder::with)
            }
            None => Disk::open_to_write(&self.folder).map(BackupFolder::with),
        }
    }

    /// Opens a complete backup.
    pub(super) fn open_to_read(&self) -> Result<(BackupFolder, Manifest), Failure> {
        match self.store()? {
            Some((url, store)) => Bucket::open_to_read(url, store).map(BackupFolder::with),
            None => Disk::open_to_read(&self.folder).map(BackupFolder::with),
        }
    }

    /// The URL and its store; `None` for a folder. A URL that passes has no secret, and may be
    /// shown.
    fn store(&self) -> Result<Option<(&str, Backend)>, Failure> {
        let Some(url) = self.store.url_in(&self.folder)? else { return Ok(None) };
        let opened = Backend::open(&self.store.options(url));
        Ok(Some((url, opened.map_err(|error| refused(&error, "the URL of the backup"))?)))
    }
}
