//! The options for a schema registry, and the warnings about records that cannot be decoded.

use std::collections::HashSet;
use std::path::PathBuf;

use clap::Args;
use thalweg_broker::config::BrokerConfig;
use thalweg_client::{Client, ConsumedRecord};
use thalweg_operations::failure::Failure;
use thalweg_operations::read::Encoding;
use thalweg_operations::values::printable;
use thalweg_schemas::{DecodeError, DecodedRecord, Decoder, RegistryOptions, SchemaKey};

use crate::console::Console;
use crate::shown_options::file_option;
use crate::stderr::note;

/// The most warnings of one command. Binary values may seem to have any number of schemas.
const WARNINGS_MAX: usize = 10;

/// The options of a client command. Their variables are those of the broker's settings.
#[derive(Debug, Args)]
pub(crate) struct RegistryArgs {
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
    pub(crate) fn of(config: &BrokerConfig) -> Self {
        let settings = config.schema_registry.clone();
        let url = settings.url.map(|url| url.0);
        Self { url, login_file: settings.login_file, ca_file: settings.ca_file }
    }

    /// The words that stand for these options on a command line.
    pub(crate) fn words(&self) -> Vec<String> {
        let Some(url) = self.url.clone() else { return Vec::new() };
        let login = file_option("--schema-registry-login-file", self.login_file.as_deref());
        let ca = file_option("--schema-registry-ca-file", self.ca_file.as_deref());
        [vec!["--schema-registry".to_owned(), url], login, ca].concat()
    }

    /// `None` for the cluster's registry, which needs a client.
    pub(crate) fn named_decoder(&self) -> Result<Option<Decoder>, Failure> {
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

    pub(crate) fn decoder(&self, client: &Client) -> Result<Decoder, Failure> {
        Ok(self.named_decoder()?.unwrap_or_else(|| Decoder::of_cluster(client.admin())))
    }

    pub(crate) const fn is_given(&self) -> bool {
        self.url.is_some()
    }

    /// Whether formats that print exact bytes get JSON instead. A program that has not asked for
    /// that may be copying records.
    pub(crate) const fn decodes_raw_output(&self, console: &Console, encoding: Encoding) -> bool {
        self.is_given() || matches!(encoding, Encoding::Readable) || console.is_terminal()
    }
}

/// Decodes the records that a command prints, and warns once for each schema that fails, leaves a
/// field raw or allows two readings.
pub(crate) struct WarningDecoder {
    decoder: Decoder,
    encoding: Encoding,
    /// The schemas with a warning, and whether the part was decoded nevertheless.
    warned: HashSet<(SchemaKey, bool)>,
}

impl WarningDecoder {
    pub(crate) fn new(decoder: Decoder, encoding: Encoding) -> Self {
        Self { decoder, encoding, warned: HashSet::new() }
    }

    /// Fails if the registry is unavailable: bytes in the place of all JSON would break a pipeline.
    pub(crate) async fn decode(
        &mut self,
        record: &ConsumedRecord,
    ) -> Result<DecodedRecord, Failure> {
        let decoded = self.encoding.decode(&self.decoder, record).await;
        for (name, part) in [("key", &decoded.key), ("value", &decoded.value)] {
            let Some(part) = part else { continue };
            let problem = match (&part.json, part.annotations.raw_fields.first()) {
                (Ok(json), None) => {
                    let Some(other) = &part.annotations.other_reading else { continue };
                    format!(
                        "is printed as {json}, but means {other} if Apicurio's serializer has written it; later records \
                         of schema {} may have two readings too",
                        part.schema
                    )
                }
                (Err(error @ DecodeError::Unavailable { .. }), _) => {
                    let hint = "`--schema-registry off` prints the bytes";
                    let error = printable(&error.to_string());
                    return Err(Failure::failed(format!("{error}\n  hint: {hint}")));
                }
                (Err(error), _) => {
                    format!("is printed as bytes, and later records may be too: {error}")
                }
                (Ok(_), Some(path)) => format!(
                    "has a field that is printed raw, and later records may have too: {path} does not fit schema {}",
                    part.schema
                ),
            };
            if self.warned.len() < WARNINGS_MAX
                && self.warned.insert((part.schema, part.json.is_ok()))
            {
                let ConsumedRecord { topic, partition, offset, .. } = record;
                note(&format!(
                    "warning: the {name} at {topic}:{partition} offset {offset} {}",
                    printable(&problem)
                ));
            }
        }
        Ok(decoded)
    }
}
