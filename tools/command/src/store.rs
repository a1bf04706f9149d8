//! The options that reach the store of a URL.

use std::path::{Path, PathBuf};

use clap::Args;
use thalweg_operations::failure::Failure;
use thalweg_tiering::{OpenError, StoreOptions};

const HEADING: &str = "Store of a URL";

/// The options `--store-…`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[expect(clippy::struct_field_names, reason = "the fields name the options")]
pub struct StoreArgs {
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

impl StoreArgs {
    pub const fn allows_cleartext(&self) -> bool {
        self.store_allow_cleartext
    }

    /// The URL that `location` is; `None` for a folder, which takes none of these options.
    pub fn url_in<'a>(&self, location: &'a Path) -> Result<Option<&'a str>, Failure> {
        let url = location.to_str().filter(|text| is_url(text));
        if url.is_none() && *self != Self::default() {
            return Err(Failure::usage(
                "the options --store-… need a URL such as s3://BUCKET/PREFIX in place of the folder",
            ));
        }
        Ok(url)
    }

    pub fn options(&self, url: &str) -> StoreOptions {
        StoreOptions {
            url: url.to_owned(),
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
        }
    }
}

fn is_url(text: &str) -> bool {
    text.split_once("://").is_some_and(|(scheme, _)| !scheme.contains('/'))
}

/// Names the wrong option as the command line spells it, and the URL as `url_name`.
pub fn refused(error: &OpenError, url_name: &str) -> Failure {
    let spelled = |option: &str| format!("--store-{}", option.replace('_', "-"));
    let switch = error.switch.map_or_default(|name| format!(" with {}", spelled(name)));
    Failure::usage(match error.option {
        "url" => format!("{url_name}: {error}"),
        option => format!("{}: {error}{switch}", spelled(option)),
    })
}
