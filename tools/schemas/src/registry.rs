//! Fetches a schema and its references through the REST API of Confluent's Schema Registry.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use thalweg_download::{DownloadError, Request, Url};
use thalweg_schema_formats::{Import, SchemaFormat, SchemaId, Source, cause};
use thalweg_tls::{FileError, KeyFile, Trust};

use crate::error::DecodeError;

/// The most schemas that one schema refers to, directly or not.
const IMPORTS_MAX: usize = 100;

/// The largest size of a schema together with its imports.
const SOURCE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The characters that are escaped in a subject's name.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The address of a registry, and the files for connecting to it.
#[derive(Clone, Debug, Default)]
pub struct RegistryOptions {
    /// The URL below which `/schemas/ids/ID` lies.
    pub url: String,
    /// A file with `USER:PASSWORD`, or with a bearer token.
    pub login_file: Option<PathBuf>,
    /// The CAs for HTTPS. The default is the system's CAs.
    pub ca_file: Option<PathBuf>,
}

/// A mistake in [`RegistryOptions`]. No message repeats the URL, which might contain a password.
#[derive(Debug, thiserror::Error)]
pub enum OptionsError {
    #[error("expected the schema registry's URL, such as http://localhost:8081, without a query")]
    Url,
    #[error("the schema registry's URL contains a login; put USER:PASSWORD into a login file")]
    LoginInUrl,
    #[error("the schema registry has a CA file, so its URL must begin with https://")]
    CaWithoutTls,
    #[error("{}: expected USER:PASSWORD or a token for the schema registry", .0.display())]
    Login(PathBuf),
    #[error("cannot use a file for the schema registry: {0}")]
    File(#[from] FileError),
}

pub(crate) struct Registry {
    /// Has no slash at its end.
    pub(crate) url: String,
    authorization: Option<String>,
    trust: Option<Trust>,
}

/// The response for a schema id, and for a version of a subject.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    schema: String,
    schema_type: Option<SchemaFormat>,
    references: Option<Vec<Reference>>,
}

#[derive(Deserialize)]
struct Reference {
    name: String,
    subject: String,
    version: i32,
}

impl Registry {
    pub(crate) fn new(options: &RegistryOptions) -> Result<Self, OptionsError> {
        let url = options.url.trim().trim_end_matches('/');
        if url.contains('@') {
            return Err(OptionsError::LoginInUrl);
        }
        let parsed = Url::parse(url).filter(|_| !url.contains(['?', '#']));
        let trust = match (parsed.ok_or(OptionsError::Url)?.is_https(), &options.ca_file) {
            (true, Some(file)) => Some(Trust::read(file, None)?),
            (true, None) => Some(Trust::system()?),
            (false, Some(_)) => return Err(OptionsError::CaWithoutTls),
            (false, None) => None,
        };
        let authorization = options.login_file.as_deref().map(authorization).transpose()?;
        Ok(Self { url: url.to_owned(), authorization, trust })
    }

    /// Fetches a schema, and its references depth first. The caller sets the deadline.
    ///
    /// As in Confluent's clients, the first reference with a name decides its version, and versions
    /// that were soft-deleted still count.
    pub(crate) async fn fetch(&self, id: SchemaId) -> Result<Source, DecodeError> {
        let root = self.get(id, &format!("schemas/ids/{id}")).await?;
        let format = root.schema_type.unwrap_or_default();
        let mut bytes = root.schema.len();
        let mut source = Source { format, text: root.schema, imports: Vec::new() };
        if format == SchemaFormat::Json {
            // The payload is JSON already.
            return Ok(source);
        }
        let mut seen = HashSet::new();
        let mut path = vec![(None, root.references.unwrap_or_default().into_iter())];
        while let Some((import, mut references)) = path.pop() {
            let Some(reference) = references.next() else {
                source.imports.extend(import);
                continue;
            };
            path.push((import, references));
            if !seen.insert(reference.name.clone()) {
                continue;
            }
            let Reference { name, subject, version } = reference;
            let subject = utf8_percent_encode(&subject, RESERVED).to_string();
            let location = format!("subjects/{subject}/versions/{version}?deleted=true");
            let document = self.get(id, &location).await?;
            bytes += document.schema.len();
            if seen.len() > IMPORTS_MAX || bytes > SOURCE_BYTES_MAX {
                let cause = format!(
                    "it refers to more than {IMPORTS_MAX} schemas or {SOURCE_BYTES_MAX} bytes"
                );
                return Err(DecodeError::BadSchema { schema: id, cause });
            }
            let import = Import { name, text: document.schema };
            path.push((Some(import), document.references.unwrap_or_default().into_iter()));
        }
        Ok(source)
    }

    async fn get(&self, schema: SchemaId, path: &str) -> Result<Document, DecodeError> {
        let unusable = |cause| DecodeError::BadSchema { schema, cause };
        let url = Url::parse(&format!("{}/{path}", self.url));
        let url = url.ok_or_else(|| unusable("the name of a subject is too long".to_owned()))?;
        let request = Request {
            url: &url,
            accept: "application/vnd.schemaregistry.v1+json, application/json",
            authorization: self.authorization.as_deref(),
            trust: self.trust.as_ref(),
        };
        let body = request.get().await.map_err(|error| self.explain(schema, &url, &error))?;
        serde_json::from_slice(&body).map_err(|error| {
            let cause = format!("{url} did not return a schema: {}", cause(error));
            DecodeError::Missing { schema, cause }
        })
    }

    fn explain(&self, schema: SchemaId, url: &Url, error: &DownloadError) -> DecodeError {
        let status = match error {
            DownloadError::Status(status) => Some(status.as_u16()),
            _ => None,
        };
        let hint = match status {
            Some(300..=399) => "; redirects are not followed, so use the final URL",
            Some(401 | 403) if self.authorization.is_none() => "; name a login file",
            Some(401 | 403) => "; check the login file and the user's rights",
            Some(404) => "; check that the producer uses this registry",
            _ if error.is_about_certificate() => "; name the registry's CA file",
            _ => "",
        };
        let cause = format!("{url}: {error}{hint}");
        if matches!(status, Some(400 | 403 | 404 | 422)) {
            DecodeError::Missing { schema, cause }
        } else {
            DecodeError::Unavailable { cause }
        }
    }
}

/// The value of the header `Authorization`. A token never contains a colon.
fn authorization(file: &Path) -> Result<String, OptionsError> {
    let login = KeyFile::read(file)?.password()?;
    if login.contains(':') {
        Ok(format!("Basic {}", STANDARD.encode(login)))
    } else if !login.is_empty() && login.bytes().all(|byte| byte.is_ascii_graphic()) {
        Ok(format!("Bearer {login}"))
    } else {
        Err(OptionsError::Login(file.to_owned()))
    }
}
