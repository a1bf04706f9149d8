//! The options that say where a backup is.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use thalweg_operations::failure::Failure;
use thalweg_tiering::{Backend, OpenError, StoreOptions};

use super::bucket::Bucket;
use super::disk::Disk;
use super::folder::BackupFolder;
use super::manifest::Manifest;

const HEADING: &str = "Store of a URL";

/// A folder, or a URL with the settings of its store.
#[derive(Debug, Args)]
pub(super) struct Location {
    #[arg(
        value_name = "FOLDER|URL",
        help = "The backup: a folder, or s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///FOLDER"
    )]
    folder: PathBuf,
    /// The server of the bucket (default: the cloud's own server)
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    store_endpoint: Option<String>,
    /// The region of the bucket
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    store_region: Option<String>,
    /// The CAs that have signed the server's certificate (default: those of the system)
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    store_ca_file: Option<PathBuf>,
    /// The keys for the bucket, in lines such as `AWS_ACCESS_KEY_ID=...`
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    store_credentials_file: Option<PathBuf>,
    /// Take credentials from the environment and from the cloud's metadata service
    #[arg(long, help_heading = HEADING)]
    store_cloud_identity: bool,
    /// Allow an endpoint without TLS on another machine
    #[arg(long, help_heading = HEADING)]
    store_allow_cleartext: bool,
    /// Put the name of an S3 bucket into the host name, and not into the path
    #[arg(long, help_heading = HEADING)]
    store_bucket_in_host: bool,
    /// Reach the bucket through this HTTP proxy
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    store_proxy: Option<String>,
    /// Ask S3 for this encryption in each write: `AES256`, `aws:kms` or `aws:kms:dsse`
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    store_encryption: Option<String>,
    /// The key for `aws:kms`
    #[arg(long, value_name = "ID", help_heading = HEADING)]
    store_kms_key: Option<String>,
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
        let url = self.folder.to_str().filter(|text| is_url(text));
        let options = StoreOptions {
            url: url.unwrap_or_default().to_owned(),
            endpoint: self.store_endpoint.clone(),
            region: self.store_region.clone(),
            ca_file: self.store_ca_file.clone(),
            credentials_file: self.store_credentials_file.clone(),
            cloud_identity: self.store_cloud_identity,
            allow_cleartext: self.store_allow_cleartext,
            bucket_in_host: self.store_bucket_in_host,
            encryption: self.store_encryption.clone(),
            kms_key: self.store_kms_key.clone(),
            proxy: self.store_proxy.clone(),
            skips_syncs: false,
        };
        match url {
            Some(url) => Ok(Some((url, Backend::open(&options).map_err(|it| refused(&it))?))),
            None if options == StoreOptions::default() => Ok(None),
            None => Err(Failure::usage(
                "the options --store-… need a URL such as s3://BUCKET/PREFIX in place of the folder",
            )),
        }
    }
}

fn is_url(text: &str) -> bool {
    text.split_once("://").is_some_and(|(scheme, _)| !scheme.contains('/'))
}

fn refused(error: &OpenError) -> Failure {
    let spelled = |option: &str| format!("--store-{}", option.replace('_', "-"));
    let switch = error.switch.map_or_default(|name| format!(" with {}", spelled(name)));
    Failure::usage(match error.option {
        "url" => format!("the URL of the backup: {error}"),
        option => format!("{}: {error}{switch}", spelled(option)),
    })
}
