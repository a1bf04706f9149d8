//! The console as a client of the issuer: its id and secret, and the issuer's endpoints.
//!
//! Knows no browser and trusts no token. The console binds each login to its browser, and then logs
//! in with the token as any other client does.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use form_urlencoded::{Serializer, byte_serialize};
use serde::Deserialize;
use thalweg_download::Url;
use thalweg_runtime::{Clock, Monotonic};
use thalweg_tls::KeyFile;
use tokio::sync::{Mutex, Semaphore, watch};

use super::download::{Download, https_url, within_deadline};
use crate::options::AuthOptions;
use crate::reload::Reloader;

/// The time for which a discovery or its failure is reused: anybody can begin a login.
const DISCOVERY_AGE_MAX: Duration = Duration::from_secs(10);

/// Requests for tokens at a time, of logins and of renewals each. Further requests wait, within
/// their deadline.
const REQUESTS_MAX: usize = 16;

/// The reason why the issuer has given no login page or no tokens.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProviderError {
    #[error("the broker cannot use its oidc.issuer: {0}")]
    Unavailable(String),
    #[error("the provider has refused the login: {0}")]
    Refused(String),
}

/// The client `oidc.console_client_id`.
pub struct ConsoleClient {
    id: String,
    secret: Option<watch::Receiver<Arc<String>>>,
    scope: String,
    download: Download,
    discovered: Mutex<Option<Discovered>>,
    permits: Permits,
    clock: Arc<dyn Clock>,
}

/// Anybody can cause the request of a login, and such requests must not delay the renewals of
/// sessions.
struct Permits {
    logins: Semaphore,
    renewals: Semaphore,
}

impl Permits {
    fn new() -> Self {
        Self { logins: Semaphore::new(REQUESTS_MAX), renewals: Semaphore::new(REQUESTS_MAX) }
    }

    fn of(&self, grant: &[(&str, &str)]) -> &Semaphore {
        if grant.contains(&("grant_type", "refresh_token")) { &self.renewals } else { &self.logins }
    }
}

struct Discovered {
    endpoints: Result<Endpoints, String>,
    until: Monotonic,
}

#[derive(Clone)]
struct Endpoints {
    authorization: Url,
    token: Url,
    /// Whether the secret goes into the header `Authorization`, and not into the form.
    takes_basic: bool,
}

/// The error of a token endpoint (RFC 6749, section 5.2).
#[derive(Deserialize)]
struct Refusal {
    error: String,
    error_description: Option<String>,
}

impl ConsoleClient {
    pub(super) fn new(
        id: &str,
        download: Download,
        options: &AuthOptions,
        reloader: &Reloader,
    ) -> Result<Self, String> {
        let config = &options.config.oidc;
        let secret = config.console_secret_file.clone().map(|file| {
            let files = vec![file.clone()];
            reloader.watch("the console's client secret", files, move || read_secret(&file))
        });
        let mut scopes = vec!["openid"];
        scopes.extend(config.console_scopes.iter().map(|it| &**it).filter(|it| *it != "openid"));
        Ok(Self {
            id: id.to_owned(),
            secret: secret.transpose()?,
            scope: scopes.join(" "),
            download,
            discovered: Mutex::default(),
            permits: Permits::new(),
            clock: Arc::clone(&options.clock),
        })
    }

    /// The address of the issuer's login page, with these parameters and those of the client.
    pub async fn login_url(&self, parameters: &[(&str, &str)]) -> Result<String, ProviderError> {
        let page = self.endpoints().await?.authorization.to_string();
        let client = [("client_id", self.id.as_str()), ("scope", self.scope.as_str())];
        let separator = if page.contains('?') { '&' } else { '?' };
        Ok(format!("{page}{separator}{}", encode(&[parameters, &client].concat())))
    }

    /// Trades a code or a refresh token for the issuer's JSON with new tokens.
    pub async fn tokens(&self, grant: &[(&str, &str)]) -> Result<Bytes, ProviderError> {
        let Endpoints { token: url, takes_basic, .. } = self.endpoints().await?;
        let id = self.id.as_str();
        let mut form = grant.to_vec();
        let mut authorization = None;
        let secret = self.secret.as_ref().map(|secret| Arc::clone(&secret.borrow()));
        match secret.as_deref() {
            None => form.push(("client_id", id)),
            Some(secret) if takes_basic => authorization = Some(basic(id, secret)),
            Some(secret) => form.extend([("client_id", id), ("client_secret", secret.as_str())]),
        }
        let body = within_deadline(async {
            let _permit = self.permits.of(grant).acquire().await;
            self.download.post(&url, authorization.as_deref(), encode(&form)).await
        });
        let body =
            body.await.map_err(|error| ProviderError::Unavailable(format!("{url}: {error}")))?;
        match serde_json::from_slice::<Refusal>(&body) {
            Ok(refusal) => Err(refusal.explain()),
            Err(_) => Ok(body),
        }
    }

    async fn endpoints(&self) -> Result<Endpoints, ProviderError> {
        let mut discovered = self.discovered.lock().await;
        if let Some(recent) = discovered.as_ref().filter(|it| self.clock.now() < it.until) {
            return recent.endpoints.clone().map_err(ProviderError::Unavailable);
        }
        let endpoints = within_deadline(self.discover()).await;
        if let Err(error) = &endpoints {
            tracing::warn!(%error, "cannot discover the console's login at oidc.issuer");
        }
        let until = self.clock.now().plus(DISCOVERY_AGE_MAX);
        *discovered = Some(Discovered { endpoints: endpoints.clone(), until });
        endpoints.map_err(ProviderError::Unavailable)
    }

    async fn discover(&self) -> Result<Endpoints, String> {
        let discovery = self.download.discover().await?;
        let endpoint = |name: &str, url: Option<String>| {
            https_url(&url.unwrap_or_default())
                .map_err(|error| format!("`{name}` of its discovery document: {error}"))
        };
        let methods = discovery.token_endpoint_auth_methods_supported;
        Ok(Endpoints {
            authorization: endpoint("authorization_endpoint", discovery.authorization_endpoint)?,
            token: endpoint("token_endpoint", discovery.token_endpoint)?,
            takes_basic: methods.is_none_or(|all| all.iter().any(|it| it == "client_secret_basic")),
        })
    }
}

impl Refusal {
    fn explain(self) -> ProviderError {
        let detail = self.error_description.map_or_default(|text| format!(" ({text})"));
        let cause = format!("{}{detail}", self.error);
        match self.error.as_str() {
            "invalid_client" | "unauthorized_client" => ProviderError::Refused(format!(
                "{cause}; compare the broker's oidc.console_client_id and oidc.console_secret_file with the provider's client"
            )),
            _ => ProviderError::Refused(cause),
        }
    }
}

fn encode(pairs: &[(&str, &str)]) -> String {
    Serializer::new(String::new()).extend_pairs(pairs).finish()
}

/// Unlike other users of Basic, OAuth first encodes both parts as in a form (RFC 6749, section
/// 2.3.1).
fn basic(id: &str, secret: &str) -> String {
    let [id, secret] = [id, secret].map(|text| byte_serialize(text.as_bytes()).collect::<String>());
    format!("Basic {}", BASE64_STANDARD.encode(format!("{id}:{secret}")))
}

fn read_secret(file: &Path) -> Result<String, String> {
    let content =
        KeyFile::read(file).map_err(|error| format!("oidc.console_secret_file: {error}"))?;
    match content.text().trim() {
        "" => Err(format!("oidc.console_secret_file: {} is empty", file.display())),
        secret => Ok(secret.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logins_take_no_permits_of_renewals() {
        let permits = Permits::new();
        let logins = permits.of(&[("grant_type", "authorization_code"), ("code", "refresh_token")]);
        logins.forget_permits(REQUESTS_MAX);
        assert_eq!(logins.available_permits(), 0);
        let renewals = permits.of(&[("grant_type", "refresh_token"), ("refresh_token", "a")]);
        assert_eq!(renewals.available_permits(), REQUESTS_MAX);
    }
}
