//! The facts that a router needs from the program that serves it: a broker, or `thalweg console`.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use thalweg_client::ClientBuilder;
use thalweg_registry_client::Decoder;
use tokio_util::sync::CancellationToken;

use crate::credentials::RequestCredentials;
use crate::error::HttpError;
use crate::prefix::PathPrefix;
use crate::rights::CallerRights;

pub struct Options {
    pub access: Access,
    /// With [`Access::Logins`], the provider at which people may log in.
    pub provider: Option<Arc<dyn Provider>>,
    /// If changes are refused, the sentence that says how to allow them.
    pub read_only: Option<&'static str>,
    /// Whether only this machine is served: no request may name another address or pass a proxy.
    pub is_local: bool,
    /// The names that the header `Host` may have, besides `localhost` and IP addresses.
    pub hosts: Vec<String>,
    /// The origins of other pages that may use the API.
    pub origins: Vec<String>,
    /// If empty, a proxy's header may name the prefix.
    pub path_prefix: PathPrefix,
    /// The address by which the cluster lists the serving broker; `None` for another program.
    pub broker_address: Option<String>,
    pub commands: CommandOptions,
    /// `None` lets each caller decode with the cluster's registry, and with the caller's rights.
    pub decoder: Option<Decoder>,
    /// Ends streams and background tasks.
    pub stopping: CancellationToken,
}

/// The options with which the commands that pages show reach the same cluster as the console.
#[derive(Clone, Debug, Default)]
pub struct CommandOptions {
    /// The value of `--broker`.
    pub broker: String,
    /// The words for TLS, and for the login if all callers share it.
    pub security: Vec<String>,
    /// The words for the schema registry, which commands that read records get.
    pub registry: Vec<String>,
}

/// The way in which a request gets its client.
pub enum Access {
    /// Everybody uses this client.
    Open(ClientBuilder),
    /// Everybody who knows the token uses this client.
    Token { token: String, client: ClientBuilder },
    /// [`HttpConnection::logins`] checks the credentials of each request, and the client logs in
    /// with the same credentials.
    Logins,
}

/// The connection of a request. The serving program adds it to each request as an extension.
#[derive(Clone)]
pub struct HttpConnection {
    pub address: IpAddr,
    pub is_encrypted: bool,
    /// Needed with [`Access::Logins`].
    pub logins: Option<Arc<dyn Logins>>,
    /// Needed if the serving program limits its requests.
    pub waits: Option<Arc<dyn Waits>>,
    /// Without it, each request that publishes or reads has its topic described.
    pub metadata: Option<Arc<dyn LocalMetadata>>,
}

/// The metadata of the broker that serves the request. That broker must be the only bootstrap
/// address of the callers' clients.
pub trait LocalMetadata: Send + Sync {
    /// Changes with each change of a topic, a setting or a right. `None` if the metadata may be out
    /// of date.
    fn version(&self) -> Option<u64>;
}

/// Counts the waits of workers, for jobs or for their turns to acknowledge, apart from all other
/// requests.
pub trait Waits: Send + Sync {
    /// Counts this request as a wait from now on. The error says which limit was reached.
    fn begin(&self) -> Result<(), String>;
}

/// Checks credentials, and limits the failures of the connection's address.
pub trait Logins: Send + Sync {
    fn check(
        &self,
        credentials: Option<RequestCredentials>,
    ) -> BoxFuture<'_, Result<CheckedLogin, HttpError>>;

    /// The name in the connection's client certificate, which is no login for these routes.
    fn certificate_user(&self) -> Option<&str>;
}

/// Reaches an OIDC provider as the console's client. An error with the status 401 is the provider's
/// refusal.
pub trait Provider: Send + Sync {
    fn issuer(&self) -> &str;

    fn client_id(&self) -> &str;

    /// The address of the provider's login page, with these parameters and those of the client.
    fn login_url<'a>(
        &'a self,
        parameters: &'a [(&'a str, &'a str)],
    ) -> BoxFuture<'a, Result<String, HttpError>>;

    /// The response of the token endpoint to a code or a refresh token.
    fn tokens<'a>(
        &'a self,
        grant: &'a [(&'a str, &'a str)],
    ) -> BoxFuture<'a, Result<Bytes, HttpError>>;
}

/// The result of a successful check.
pub struct CheckedLogin {
    /// `None` for a caller who is admitted without credentials.
    pub user: Option<String>,
    /// The options of this user's client, still without the credentials.
    pub client: ClientBuilder,
    /// The words with which a command logs this user in with a password.
    pub password_options: Vec<String>,
    pub rights: Arc<dyn CallerRights>,
}
