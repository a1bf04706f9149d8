//! Reads from a registry over HTTP or HTTPS.

use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use thalweg_download::{DownloadError, Request, Url};
use thalweg_tls::{FileError, KeyFile, Trust};
use tokio::time::timeout;

use crate::error::RegistryError;

const RESPONSE_MAX: Duration = Duration::from_secs(30);

/// A list of subjects or versions may be far larger than a schema.
const BODY_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Without this header, hosted registries leave out the guid.
const HEADERS: [(&str, &str); 1] = [("confluent-accept-unknown-properties", "true")];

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

pub(crate) struct Remote {
    /// Has no slash at its end.
    pub(crate) url: String,
    authorization: Option<String>,
    trust: Option<Trust>,
}

impl Remote {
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

    pub(crate) async fn get(&self, path: &str) -> Result<Bytes, RegistryError> {
        let url = Url::parse(&format!("{}{path}", self.url));
        let too_long = || RegistryError::Unusable("the name of a subject is too long".to_owned());
        let url = url.ok_or_else(too_long)?;
        let request = Request {
            url: &url,
            accept: "application/vnd.schemaregistry.v1+json, application/json",
            authorization: self.authorization.as_deref(),
            trust: self.trust.as_ref(),
        };
        let response = timeout(RESPONSE_MAX, request.get_with(&HEADERS, BODY_BYTES_MAX))
            .await
            .map_err(|_elapsed| {
                RegistryError::Unreachable(format!("{url}: no response within {RESPONSE_MAX:?}"))
            })?;
        response.map_err(|error| self.explain(&url, &error))
    }

    fn explain(&self, url: &Url, error: &DownloadError) -> RegistryError {
        let status = match error {
            DownloadError::Status(status) => Some(status.as_u16()),
            _ => None,
        };
        let hint = match status {
            Some(300..=399) => "; redirects are not followed, so use the final URL",
            Some(401 | 403) if self.authorization.is_none() => "; name a login file",
            Some(401 | 403) => "; check the login file and the user's rights",
            Some(404) if !self.url.ends_with("/registry") => {
                "; on a broker's HTTP port, the registry's URL must end with /registry"
            }
            _ if error.is_about_certificate() => "; name the registry's CA file",
            _ => "",
        };
        let message = format!("{url}: {error}{hint}");
        match status {
            Some(status) => RegistryError::Refused { status, code: None, message },
            None => RegistryError::Unreachable(message),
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
