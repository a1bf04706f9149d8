//! Joins a broker with the HTTP API and the console. Neither package knows the other.
//!
//! The web package reaches the cluster as an ordinary client. This file builds the options of these
//! clients, and implements the package's traits `Logins` (checking credentials), `Waits` (counting
//! long waits apart from other requests) and `LocalMetadata` with the broker's `HttpCaller`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::map_request;
use futures_util::future::BoxFuture;
use thalweg_auth::{HttpCredentials, Resource, Rights};
use thalweg_broker::{HttpApi, HttpCaller, HttpLogin, HttpPort, HttpRefusal};
use thalweg_client::{Client, ClientBuilder, PasswordMechanism};
use thalweg_cluster::{Image, MetadataIndex};
use thalweg_config::{AccessMode, Address, BrokerConfig, HttpApiMode, TlsMode};
use thalweg_operations::failure::Failure;
use thalweg_protocol::access::{HTTP_CLIENT_ID, Operation, ResourceKind, ScramHash};
use thalweg_registry_client::Decoder;
use thalweg_web::{
    Access, AclResource, CallerRights, CheckedLogin, HttpConnection, HttpError, LocalMetadata,
    Logins, Options, PathPrefix, RequestCredentials, Waits,
};

use super::{commands, provider};

/// The default of the commands' `--timeout`.
const API_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn routes(
    config: &BrokerConfig,
    api: &HttpApi,
    decoder: Option<Decoder>,
) -> Result<Router, Failure> {
    let clients = Arc::new(Clients {
        anonymous: client(config, api, false),
        logged_in: client(config, api, true),
        admin_password_file: config.access.admin_password_file.clone(),
    });
    // The registry's own port is for producers on other machines, whatever `http_api` says.
    let mode = if api.port() == HttpPort::Registry { HttpApiMode::Write } else { config.http_api };
    let options = Options {
        access: match config.access.mode() {
            AccessMode::Open => Access::Open(clients.anonymous.clone()),
            AccessMode::Report | AccessMode::Enforce => Access::Logins,
        },
        provider: provider::of(&config.oidc, api),
        read_only: (mode == HttpApiMode::Read)
            .then_some("set the broker's http_api to \"write\" to allow them"),
        is_local: mode == HttpApiMode::Local,
        hosts: hosts(config, api, mode),
        origins: config.http_origins.iter().map(|origin| origin.0.clone()).collect(),
        path_prefix: path_prefix(config).map_err(Failure::usage)?,
        broker_address: api.advertised().first().map(Address::to_string),
        commands: commands::options(config, api),
        decoder,
        stopping: api.stopping(),
    };
    let describe = move |request: Request| std::future::ready(with_connection(request, &clients));
    let router = match api.port() {
        HttpPort::Main => thalweg_web::router(options)?,
        HttpPort::Registry => thalweg_web::registry_router(options)?,
    };
    Ok(router.layer(map_request(describe)))
}

/// The options of the clients of all callers.
struct Clients {
    anonymous: ClientBuilder,
    /// Must get a password or token.
    logged_in: ClientBuilder,
    admin_password_file: Option<PathBuf>,
}

fn client(config: &BrokerConfig, api: &HttpApi, logs_in: bool) -> ClientBuilder {
    let bootstrap: Vec<String> = api.advertised().iter().take(1).map(Address::to_string).collect();
    let api = api.clone();
    let dial = move |address: String| {
        let api = api.clone();
        async move { api.connect(&address, logs_in).await }
    };
    let client = Client::builder().bootstrap(bootstrap).client_name(HTTP_CLIENT_ID).dialer(dial);
    client.allow_cleartext(config.access.allow_cleartext).api_timeout(API_TIMEOUT)
}

fn path_prefix(config: &BrokerConfig) -> Result<PathPrefix, String> {
    let path = config.http_path_prefix.as_deref().unwrap_or_default();
    path.parse().map_err(|problem| format!("http_path_prefix: {problem}"))
}

/// The names that the operator has given to this broker.
fn hosts(config: &BrokerConfig, api: &HttpApi, mode: HttpApiMode) -> Vec<String> {
    let own =
        api.advertised().iter().chain(&config.http_address).chain(&config.schema_registry.listen);
    let own = own.filter(|_| mode != HttpApiMode::Local).map(|it| it.host.clone());
    config.http_hosts.iter().map(|host| host.0.clone()).chain(own).collect()
}

fn with_connection(mut request: Request, clients: &Arc<Clients>) -> Request {
    if let Some(caller) = request.extensions_mut().remove::<HttpCaller>() {
        let address = caller.address();
        let is_encrypted = caller.is_encrypted();
        let waits: Arc<dyn Waits> = Arc::new(BrokerWaits(caller.clone()));
        let metadata: Arc<dyn LocalMetadata> = Arc::new(BrokerMetadata(caller.clone()));
        let logins: Arc<dyn Logins> =
            Arc::new(BrokerLogins { caller, clients: Arc::clone(clients) });
        let connection = HttpConnection {
            address,
            is_encrypted,
            logins: Some(logins),
            waits: Some(waits),
            metadata: Some(metadata),
        };
        request.extensions_mut().insert(connection);
    }
    request
}

struct BrokerWaits(HttpCaller);

impl Waits for BrokerWaits {
    fn begin(&self) -> Result<(), String> {
        self.0.begin_wait()
    }
}

struct BrokerMetadata(HttpCaller);

impl LocalMetadata for BrokerMetadata {
    fn version(&self) -> Option<u64> {
        self.0.metadata_changed().map(MetadataIndex::get)
    }
}

struct BrokerLogins {
    caller: HttpCaller,
    clients: Arc<Clients>,
}

impl Logins for BrokerLogins {
    fn check(
        &self,
        credentials: Option<RequestCredentials>,
    ) -> BoxFuture<'_, Result<CheckedLogin, HttpError>> {
        let has_password = matches!(credentials, Some(RequestCredentials::Password { .. }));
        let authorization = credentials.map(|credentials| match credentials {
            RequestCredentials::Password { user, password } => {
                HttpCredentials::Password { user, password }
            }
            RequestCredentials::Token(token) => HttpCredentials::Token(token),
        });
        Box::pin(async move {
            let HttpLogin { user, rights, image } =
                self.caller.log_in(authorization).await.map_err(to_error)?;
            let rights = Arc::new(BrokerRights { rights, image });
            let Some(user) = user else {
                let client = self.clients.anonymous.clone();
                return Ok(CheckedLogin {
                    user: None,
                    client,
                    password_options: Vec::new(),
                    rights,
                });
            };
            let mechanism = match user.hash {
                ScramHash::Sha256 if has_password => PasswordMechanism::ScramSha256,
                ScramHash::Sha256 | ScramHash::Sha512 => PasswordMechanism::ScramSha512,
            };
            let client = self.clients.logged_in.clone().mechanism(mechanism);
            let admin_password_file = self.clients.admin_password_file.as_deref();
            let password_options = commands::login(&user.name, user.hash, admin_password_file);
            Ok(CheckedLogin { user: Some(user.name), client, password_options, rights })
        })
    }

    fn certificate_user(&self) -> Option<&str> {
        self.caller.certificate_user()
    }
}

struct BrokerRights {
    rights: Rights,
    image: Arc<Image>,
}

impl CallerRights for BrokerRights {
    fn allows(&self, operation: Operation, resource: AclResource<'_>) -> bool {
        let Self { rights, image } = self;
        match resource {
            AclResource::Cluster => rights.allows(image, operation, Resource::Cluster),
            AclResource::Access => rights.allows_for_access(image, operation),
            AclResource::Topic(name) => rights.allows(image, operation, Resource::Topic(name)),
            AclResource::AnyTopic => rights.allows_on_any(image, operation, ResourceKind::Topic),
            AclResource::Group(name) => rights.allows(image, operation, Resource::Group(name)),
            AclResource::AnyGroup => rights.allows_on_any(image, operation, ResourceKind::Group),
        }
    }
}

fn to_error(refusal: HttpRefusal) -> HttpError {
    let name = match refusal.status {
        StatusCode::UNAUTHORIZED => "authentication_failed",
        StatusCode::FORBIDDEN => "not_authorized",
        StatusCode::TOO_MANY_REQUESTS => "too_many_logins",
        _ => "unavailable",
    };
    HttpError::new(refusal.status, name, refusal.message)
}

/// The address of the console for a browser on this machine, or the reason why there is none.
pub(super) fn url(config: &BrokerConfig, bound: Option<SocketAddr>) -> Result<String, String> {
    let bound = bound.ok_or("http_address is \"off\"")?;
    if let Some(reason) = config.http_api_refusal() {
        return Err(reason);
    }
    let scheme = if config.tls.mode() == TlsMode::Off { "http" } else { "https" };
    Ok(format!("{scheme}://{}{}/", crate::web_console::reachable(bound), path_prefix(config)?))
}
