//! The options for a schema registry, and the warnings about records that cannot be decoded.

use std::collections::HashSet;
use std::path::PathBuf;

use clap::Args;
use thalweg_broker::config::BrokerConfig;
use thalweg_client::ConsumedRecord;
use thalweg_operations::failure::Failure;
use thalweg_operations::read::{Encoding, Parts};
use thalweg_operations::values::printable;
use thalweg_schemas::{DecodeError, DecodedRecord, Decoder, RegistryOptions, SchemaId};

use crate::shown_options::file_option;
use crate::stderr::note;

/// The most warnings of one command. Binary values may seem to have any number of schemas.
const WARNINGS_MAX: usize = 10;

/// The options of a client command. Their variables are those of the broker's settings.
#[derive(Debug, Args)]
pub(crate) struct RegistryArgs {
    /// Decode Avro, Protobuf and JSON Schema records into JSON, with the schemas of this registry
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

    /// Without a URL, the decoder decodes nothing.
    pub(crate) fn decoder(&self) -> Result<Decoder, Failure> {
        let Some(url) = self.url.clone() else { return Ok(Decoder::default()) };
        let (login_file, ca_file) = (self.login_file.clone(), self.ca_file.clone());
        Decoder::new(&RegistryOptions { url, login_file, ca_file })
            .map_err(|error| Failure::usage(error.to_string()))
    }
}

/// Decodes the records that a command prints, and warns once for each schema that fails, leaves a field raw or
/// allows two readings.
pub(crate) struct WarningDecoder {
    decoder: Decoder,
    encoding: Encoding,
    parts: Parts,
    /// The schemas with a warning, and whether the part was decoded nevertheless.
    warned: HashSet<(SchemaId, bool)>,
}

impl WarningDecoder {
    pub(crate) fn new(decoder: Decoder, encoding: Encoding) -> Self {
        Self { decoder, encoding, parts: Parts::ALL, warned: HashSet::new() }
    }

    /// Leaves the parts that are not printed undecoded.
    pub(crate) fn only(self, parts: Parts) -> Self {
        Self { parts, ..self }
    }

    /// Fails if the registry is unavailable: bytes in the place of all JSON would break a pipeline.
    pub(crate) async fn decode(
        &mut self,
        record: &ConsumedRecord,
    ) -> Result<DecodedRecord, Failure> {
        let decoded = self.encoding.decode_parts(&self.decoder, record, self.parts).await;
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
                    return Err(Failure::failed(printable(&error.to_string())));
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
