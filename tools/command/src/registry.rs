//! The options that name a schema registry.

use std::path::PathBuf;

use clap::Args;
use thalweg_client::Client;
use thalweg_config::BrokerConfig;
use thalweg_operations::failure::Failure;
use thalweg_registry_client::{Decoder, RegistryOptions};

use crate::shown_options::file_option;

/// The options of a client command. Their variables are those of the broker's settings.
#[derive(Debug, Args)]
pub struct RegistryArgs {
    /// The registry with whose schemas Avro, Protobuf and JSON Schema records are decoded into
    /// JSON: a URL, cluster or off (default: the cluster's, but values and keys that are printed
    /// into a pipe or a file keep their bytes)
    #[arg(id = "schema_registry", long = "schema-registry", value_name = "URL")]
    #[arg(env = "THALWEG_SCHEMA_REGISTRY__URL", hide_env_values = true)]
    url: Option<String>,

    /// A file with USER:PASSWORD or a bearer token for the registry
    #[arg(id = "schema_registry_login_file", long = "schema-registry-login-file")]
    #[arg(value_name = "FILE", env = "THALWEG_SCHEMA_REGISTRY__LOGIN_FILE")]
    #[arg(requires = "schema_registry")]
    login_file: Option<PathBuf>,

    /// The CAs that have signed the registry's certificate (default: the CAs of the system)
    #[arg(id = "schema_registry_ca_file", long = "schema-registry-ca-file")]
    #[arg(value_name = "FILE", env = "THALWEG_SCHEMA_REGISTRY__CA_FILE")]
    #[arg(requires = "schema_registry")]
    ca_file: Option<PathBuf>,
}

impl RegistryArgs {
    /// The settings of a broker.
    pub fn of(config: &BrokerConfig) -> Self {
        let settings = config.schema_registry.clone();
        let url = settings.url.map(|url| url.0);
        Self { url, login_file: settings.login_file, ca_file: settings.ca_file }
    }

    /// The words that stand for these options on a command line.
    pub fn words(&self) -> Vec<String> {
        let Some(url) = self.url.clone() else { return Vec::new() };
        let login = file_option("--schema-registry-login-file", self.login_file.as_deref());
        let ca = file_option("--schema-registry-ca-file", self.ca_file.as_deref());
        [vec!["--schema-registry".to_owned(), url], login, ca].concat()
    }

    /// `None` for the cluster's registry, which needs a client.
    pub fn named_decoder(&self) -> Result<Option<Decoder>, Failure> {
        let url = match self.url.as_deref() {
            None | Some("cluster") => return Ok(None),
            Some("off") => return Ok(Some(Decoder::default())),
            Some(url) => url.to_owned(),
        };
        let login_file = self.login_file.clone();
        let ca_file = self.ca_file.clone();
        let decoder = Decoder::new(&RegistryOptions { url, login_file, ca_file });
        decoder.map(Some).map_err(|error| Failure::usage(error.to_string()))
    }

    pub fn decoder(&self, client: &Client) -> Result<Decoder, Failure> {
        Ok(self.named_decoder()?.unwrap_or_else(|| Decoder::of_cluster(client.admin())))
    }

    pub fn is_off(&self) -> bool {
        self.url.as_deref() == Some("off")
    }

    pub const fn is_given(&self) -> bool {
        self.url.is_some()
    }
}
