//! Decides which callers get an answer. Every path needs the right to describe the cluster, unless
//! it is exempted here.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::StatusCode;
use axum::http::header::{AUTHORIZATION, HOST, WWW_AUTHENTICATE};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use thalweg_auth::{
    HttpCredentials, LoginContext, LoginError, LoginSession, Resource, log_in_over_http,
};
use thalweg_config::{AccessMode, BrokerConfig, HttpApiMode, known_host, unknown_host_message};
use thalweg_protocol::access::Operation;
use thalweg_service::api::Services;
use tokio::sync::SetOnce;

use super::guarded::HttpPeer;
use crate::server::listener_context::ClientService;
use crate::server::login_policy::LoginPolicy;

/// Stands for the client id in the audit log.
const CLIENT_ID: &str = "http";

const LOGIN_MAX: Duration = Duration::from_secs(10);

/// The rules of the HTTP port.
pub(in crate::server) struct HttpAccess {
    pub(super) mode: AccessMode,
    has_open_metrics: bool,
    pub(super) is_api_local: bool,
    policy: LoginPolicy,
    /// The names that the header `Host` may have. `None` beyond loopback, where monitors use names
    /// that the broker does not know.
    hosts: Option<Vec<String>>,
    /// Set when the broker has started, and with that knows its users and ACLs.
    started: Arc<SetOnce<ClientService>>,
}

/// Marks a request for `/readyz` that gets only the state: the reasons name directories, topics and
/// brokers.
#[derive(Clone, Copy, Debug)]
pub(super) struct WithoutReasons;

pub(super) async fn check_access(
    State(access): State<Arc<HttpAccess>>,
    ConnectInfo(peer): ConnectInfo<HttpPeer>,
    mut request: Request,
    next: Next,
) -> Response {
    if let Some(refusal) = access.refusal_of_host(&request) {
        return refusal.into_response();
    }
    let authorization = request
        .headers()
        .get(AUTHORIZATION)
        .map(|header| HttpCredentials::from_header(header.as_bytes()));
    let caller = AdminPortCaller { login_context: access.login_context(&peer), authorization };
    // The name under which the caller's right is checked; `None` if the path needs no right.
    let name = match request.uri().path() {
        _ if access.mode == AccessMode::Open => None,
        "/healthz" => None,
        "/readyz" => {
            if !access.shows_reasons(&caller).await {
                request.extensions_mut().insert(WithoutReasons);
            }
            None
        }
        "/metrics" => (!access.has_open_metrics).then_some("GET /metrics"),
        "/can-stop" => Some("GET /can-stop"),
        _ => Some("HTTP"),
    };
    if let Some(name) = name
        && let Err(refusal) = access.require(&caller, name).await
    {
        return refusal.into_response();
    }
    next.run(request).await
}

impl HttpAccess {
    pub(in crate::server) fn new(
        config: &BrokerConfig,
        bound: IpAddr,
        started: Arc<SetOnce<ClientService>>,
    ) -> Self {
        Self {
            mode: config.access.mode(),
            has_open_metrics: config.access.open_metrics,
            is_api_local: config.http_api == HttpApiMode::Local,
            policy: LoginPolicy::new(config, config.http_logins(), bound),
            hosts: bound.to_canonical().is_loopback().then(|| own_hosts(config)),
            started,
        }
    }

    /// Keeps a web page from reading a loopback address through the user's browser, which always
    /// sends the header.
    fn refusal_of_host(&self, request: &Request) -> Option<HttpRefusal> {
        let names = self.hosts.as_deref()?;
        let host = String::from_utf8_lossy(request.headers().get(HOST)?.as_bytes());
        let refusal = || HttpRefusal::new(StatusCode::FORBIDDEN, unknown_host_message(&host));
        known_host(&host, names).is_none().then(refusal)
    }

    pub(super) fn login_context(&self, peer: &HttpPeer) -> LoginContext {
        self.policy.login_context(peer.address, CLIENT_ID, &peer.channel())
    }

    /// `None` until the broker has started.
    pub(super) fn services(&self) -> Option<&Services> {
        self.started.get().map(|started| &*started.services)
    }

    async fn require(
        &self,
        caller: &AdminPortCaller,
        request: &'static str,
    ) -> Result<(), HttpRefusal> {
        let Some(services) = self.services() else {
            let starting = "the broker is starting, and cannot check logins yet";
            let refusal = HttpRefusal::new(StatusCode::SERVICE_UNAVAILABLE, starting);
            return if self.mode == AccessMode::Enforce { Err(refusal) } else { Ok(()) };
        };
        let session = caller.log_in(services).await?;
        let _listed = services.auth.status.connected(caller.login_context.key(&session));
        let rights = services.auth.authorizer.rights(caller.login_context.identity(&session));
        let image = services.metadata.image();
        let allowed = rights.require(&image, request, Operation::Describe, Resource::Cluster);
        allowed.map_err(|denied| HttpRefusal::new(StatusCode::FORBIDDEN, denied))
    }

    /// Probes come without a login every few seconds. That is neither a failed login nor a denial.
    async fn shows_reasons(&self, caller: &AdminPortCaller) -> bool {
        if self.mode != AccessMode::Enforce {
            return true;
        }
        let Some(services) = self.services() else { return false };
        if caller.authorization.is_none() && caller.login_context.must_log_in() {
            return false;
        }
        caller.log_in(services).await.is_ok_and(|session| {
            let rights = services.auth.authorizer.rights(caller.login_context.identity(&session));
            rights.allows(&services.metadata.image(), Operation::Describe, Resource::Cluster)
        })
    }
}

/// The names that the operator has given to this broker.
fn own_hosts(config: &BrokerConfig) -> Vec<String> {
    let advertised = config.listeners.iter().map(|listener| listener.advertised_at(0).host);
    let bound = config.http_address.iter().map(|address| address.host.clone());
    config.http_hosts.iter().map(|host| host.0.clone()).chain(advertised).chain(bound).collect()
}

pub(super) struct AdminPortCaller {
    pub(super) login_context: LoginContext,
    pub(super) authorization: Option<HttpCredentials>,
}

impl AdminPortCaller {
    pub(super) async fn log_in(&self, services: &Services) -> Result<LoginSession, HttpRefusal> {
        let authenticator = &services.auth.authenticator;
        let images = services.metadata.subscribe();
        let login = log_in_over_http(
            authenticator,
            &self.login_context,
            images,
            self.authorization.as_ref(),
        );
        let late = "too many logins are waiting; try again";
        let login = tokio::time::timeout(LOGIN_MAX, login).await;
        Ok(login.map_err(|_elapsed| HttpRefusal::new(StatusCode::TOO_MANY_REQUESTS, late))??)
    }
}

/// The reason why a caller of the HTTP port is not admitted.
#[derive(Debug)]
pub struct HttpRefusal {
    pub status: StatusCode,
    pub message: String,
}

impl HttpRefusal {
    pub(super) fn new(status: StatusCode, cause: impl std::fmt::Display) -> Self {
        Self { status, message: cause.to_string() }
    }
}

/// Replaces the texts that name SASL, or the settings of Kafka's clients.
impl From<LoginError> for HttpRefusal {
    fn from(error: LoginError) -> Self {
        match error {
            _ if error.is_temporary() => Self::new(StatusCode::SERVICE_UNAVAILABLE, error),
            LoginError::Required => Self::new(
                StatusCode::UNAUTHORIZED,
                "this broker requires a login: Basic, Bearer or a client certificate; access.open_metrics exempts /metrics",
            ),
            LoginError::Mechanism { .. } => Self::new(
                StatusCode::UNAUTHORIZED,
                "this broker has no oidc.issuer and takes no tokens; use a user name and a password",
            ),
            LoginError::Password => Self::new(
                StatusCode::UNAUTHORIZED,
                "wrong user name or password; an admin can set a new password",
            ),
            LoginError::Sasl(_) => Self::new(
                StatusCode::UNAUTHORIZED,
                "a login needs both a user name and a password, or else a token without spaces",
            ),
            // Without a challenge, which would make a browser ask for the password again.
            LoginError::Cleartext(_) => Self::new(
                StatusCode::FORBIDDEN,
                "a password or token needs HTTPS, or access.allow_cleartext on the broker",
            ),
            _ => Self::new(StatusCode::UNAUTHORIZED, error),
        }
    }
}

impl IntoResponse for HttpRefusal {
    fn into_response(self) -> Response {
        let challenge = [(WWW_AUTHENTICATE, r#"Basic realm="thalweg", charset="UTF-8""#)];
        let challenge = (self.status == StatusCode::UNAUTHORIZED).then_some(challenge);
        (self.status, challenge, self.message + "\n").into_response()
    }
}
