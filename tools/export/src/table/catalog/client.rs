//! Sends requests to a foreign catalog: logs in, and turns responses into values and errors.

use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use reqwest::redirect::Policy;
use reqwest::{Certificate, Client, RequestBuilder, StatusCode, Url};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use thalweg_operations::Failure;
use thalweg_operations::values::printable;
use tokio::sync::Mutex;

use super::options::{CatalogLogin, CatalogOptions, checked_url};
use crate::table::error::TableError;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// The statuses for a token that is wrong or has expired.
const LOGIN_REFUSALS: [u16; 2] = [401, 419];

const MESSAGE_CHARACTERS_MAX: usize = 300;

pub(super) struct CatalogClient {
    pub(super) http: Client,
    /// Has no secret, and no slash at the end.
    pub(super) url: String,
    credentials_file: Option<PathBuf>,
    allows_cleartext: bool,
    /// `None` before the first login.
    token: Mutex<Option<String>>,
}

pub(super) struct Response {
    pub(super) status: StatusCode,
    body: Bytes,
    /// The token of the request, which an error might repeat.
    token: Option<String>,
}

#[derive(Deserialize)]
struct IssuedToken {
    access_token: String,
}

impl CatalogClient {
    pub(super) fn new(
        url: &str,
        options: &CatalogOptions,
        allows_cleartext: bool,
    ) -> Result<Self, Failure> {
        let url = checked_url(url, allows_cleartext)
            .map_err(|problem| Failure::usage(format!("--catalog: {problem}")))?;
        let credentials_file = options.catalog_credentials_file.clone();
        if let Some(path) = &credentials_file {
            CatalogLogin::read(path, allows_cleartext)?;
        }
        // A redirection or a proxy from the environment would take the login to another host.
        let mut http =
            Client::builder().timeout(REQUEST_TIMEOUT).redirect(Policy::none()).no_proxy();
        if let Some(path) = &options.catalog_ca_file {
            let wrong = |problem: &dyn std::fmt::Display| {
                Failure::usage(format!("--catalog-ca-file: {}: {problem}", path.display()))
            };
            let text = std::fs::read(path).map_err(|error| wrong(&error))?;
            let found = Certificate::from_pem_bundle(&text).ok().filter(|it| !it.is_empty());
            let found = found.ok_or_else(|| wrong(&"expected certificates in the format PEM"))?;
            http = found.into_iter().fold(http, reqwest::ClientBuilder::add_root_certificate);
            http = http.tls_built_in_root_certs(false);
        }
        Ok(Self {
            http: http.build().map_err(|error| Failure::failed(causes(&error)))?,
            url: url.as_str().trim_end_matches('/').to_owned(),
            credentials_file,
            allows_cleartext,
            token: Mutex::default(),
        })
    }

    /// Repeats the request once with a new token, if the catalog refuses the old token.
    pub(super) async fn send(&self, request: RequestBuilder) -> Result<Response, TableError> {
        let again = request.try_clone();
        let response = self.exchange(request, self.token(None).await?).await?;
        match (again, &response.token) {
            (Some(again), Some(refused)) if LOGIN_REFUSALS.contains(&response.status.as_u16()) => {
                self.exchange(again, self.token(Some(refused)).await?).await
            }
            _ => Ok(response),
        }
    }

    /// Reads the file at each login, so that another program can renew a token in it.
    async fn token(&self, refused: Option<&String>) -> Result<Option<String>, TableError> {
        let Some(path) = &self.credentials_file else { return Ok(None) };
        let mut token = self.token.lock().await;
        if token.is_none() || token.as_ref() == refused {
            let login = CatalogLogin::read(path, self.allows_cleartext);
            *token = Some(self.log_in(login.map_err(TableError::Options)?).await?);
        }
        Ok(token.clone())
    }

    async fn log_in(&self, login: CatalogLogin) -> Result<String, TableError> {
        let (server, form) = match login {
            CatalogLogin::Token(token) => return Ok(token),
            CatalogLogin::Client { server, form } => (server, form),
        };
        let server = server.map_or_else(|| format!("{}/v1/oauth/tokens", self.url), Url::into);
        let Response { status, body, .. } =
            self.exchange(self.http.post(&server).form(&form), None).await?;
        // No message quotes this response, which may contain the token or the secret.
        let issued = serde_json::from_slice::<IssuedToken>(&body).map_err(|_| {
            let problem = format!(
                "needs a token, but {server} gives none ({status}); check --catalog-credentials-file"
            );
            self.error(problem, is_transient(status))
        })?;
        Ok(issued.access_token)
    }

    async fn exchange(
        &self,
        mut request: RequestBuilder,
        token: Option<String>,
    ) -> Result<Response, TableError> {
        if let Some(token) = &token {
            request = request.bearer_auth(token);
        }
        let failed = |error: reqwest::Error| {
            let is_transient = !error.is_builder();
            let problem = format!("cannot be reached ({})", causes(&error.without_url()));
            self.error(problem, is_transient)
        };
        let response = request.send().await.map_err(failed)?;
        let status = response.status();
        Ok(Response { status, body: response.bytes().await.map_err(failed)?, token })
    }

    /// The value of a successful response. `action` completes "does not …".
    pub(super) fn parse<T: DeserializeOwned>(
        &self,
        action: &str,
        response: &Response,
    ) -> Result<T, TableError> {
        self.check(action, response)?;
        serde_json::from_slice(&response.body).map_err(|error| {
            let problem = format!("does not {action}: its response is not Iceberg's ({error})");
            self.error(problem, false)
        })
    }

    pub(super) fn check(&self, action: &str, response: &Response) -> Result<(), TableError> {
        let status = response.status;
        if status.is_success() {
            return Ok(());
        }
        let explanation = if LOGIN_REFUSALS.contains(&status.as_u16()) {
            "; give it a valid login with --catalog-credentials-file".to_owned()
        } else {
            response.message().map_or_default(|message| format!(": {message}"))
        };
        Err(self.error(format!("does not {action} ({status}){explanation}"), is_transient(status)))
    }

    pub(super) fn error(&self, problem: String, is_transient: bool) -> TableError {
        TableError::Catalog { url: self.url.clone(), problem, is_transient }
    }
}

impl Response {
    fn message(&self) -> Option<String> {
        let body: serde_json::Value = serde_json::from_slice(&self.body).ok()?;
        let mut message = body["error"]["message"].as_str()?.to_owned();
        if let Some(token) = &self.token {
            message = message.replace(token, "TOKEN");
        }
        Some(printable(&message).chars().take(MESSAGE_CHARACTERS_MAX).collect())
    }
}

fn is_transient(status: StatusCode) -> bool {
    matches!(status.as_u16(), 408 | 429 | 500 | 502..=504)
}

fn causes(error: &(dyn Error + 'static)) -> String {
    let chain = std::iter::successors(Some(error), |&error| error.source());
    chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
