//! Serves `/healthz`, `/readyz`, `/can-stop` and `/metrics` over HTTP, and passes other paths to
//! the HTTP API.
//!
//! The port of `schema_registry.listen` passes all paths on.
//!
//! Owns one port, by default on the loopback address. Its own paths change nothing, and everybody
//! who can reach the address may see their data, unless `access.mode` demands a login. Limits
//! connections, their idle time and concurrent renderings, so that clients cannot exhaust the
//! broker.

mod access;
mod api;
mod caller;
mod can_stop;
mod encryption;
mod guarded;
mod permits;
mod registry_errors;
mod rendering;

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Query, State};
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Json, Router, middleware};
use serde::{Deserialize, Serialize};
use tokio::sync::SetOnce;
use tokio_util::sync::CancellationToken;

pub(super) use self::access::HttpAccess;
pub use self::access::HttpRefusal;
use self::access::{WithoutReasons, check_access};
use self::api::{Api, pass_to_api};
pub use self::caller::{HttpCaller, HttpLogin, HttpUser};
use self::encryption::require_tls;
use self::guarded::{Guarded, HttpPeer, protect_slot};
use self::registry_errors::as_registry_errors;
use self::rendering::Rendering;
use super::capacity::limits::ConnectionLimits;
use super::http_api::HttpPort;
use super::listener_context::ClientService;
use super::tls::TlsAcceptor;
use thalweg_config::TlsMode;
use thalweg_metrics::Metrics;
pub(super) use thalweg_problems::Readiness;
use thalweg_runtime::transport::PortListener;

/// A connection on which no byte moves for this time is closed. It is also the time for the head of
/// a request.
const IDLE_MAX: Duration = Duration::from_secs(30);

pub(super) struct AdminSources {
    readiness: Readiness,
    metrics: Arc<Metrics>,
    /// Set when the broker has started.
    started: Arc<SetOnce<ClientService>>,
    rendering: Rendering,
    /// The routes of the HTTP API and the console, and the limits of the clients with which they
    /// share the descriptors.
    pub(super) api: Option<(Router, Arc<ConnectionLimits>)>,
    /// The setting that keeps these routes from being served.
    pub(super) api_refusal: Option<String>,
    pub(super) port: HttpPort,
}

impl AdminSources {
    pub(super) fn new(
        readiness: Readiness,
        metrics: Arc<Metrics>,
        started: Arc<SetOnce<ClientService>>,
    ) -> Self {
        Self {
            readiness,
            metrics,
            started,
            rendering: Rendering::default(),
            api: None,
            api_refusal: None,
            port: HttpPort::Main,
        }
    }
}

/// Serves requests until `stop`, then finishes those that have begun.
pub(super) async fn serve(
    listener: PortListener,
    tls: TlsAcceptor,
    access: HttpAccess,
    sources: AdminSources,
    stop: CancellationToken,
) {
    serve_within(listener, tls, access, sources, stop, IDLE_MAX).await;
}

async fn serve_within(
    listener: PortListener,
    tls: TlsAcceptor,
    access: HttpAccess,
    sources: AdminSources,
    stop: CancellationToken,
    idle_max: Duration,
) {
    let main_api = sources.api.as_ref().filter(|_| sources.port == HttpPort::Main);
    let pool_descriptors = main_api.map_or(0, |(_, limits)| limits.pool_descriptors);
    let router = router(sources, tls.mode(), Arc::new(access));
    let router = router.into_make_service_with_connect_info::<HttpPeer>();
    let guarded = Guarded::new(listener, tls, idle_max, pool_descriptors);
    let server = axum::serve(guarded, router).with_graceful_shutdown(stop.cancelled_owned());
    if let Err(error) = server.await {
        tracing::error!(%error, "the HTTP server ended");
    }
}

fn router(mut sources: AdminSources, tls: TlsMode, access: Arc<HttpAccess>) -> Router {
    let routes = [
        ("/can-stop", get(answer_can_stop)),
        ("/healthz", get(alive)),
        ("/readyz", get(answer_ready)),
        ("/metrics", get(render)),
    ];
    let paths = routes.each_ref().map(|(path, _)| *path);
    let [others @ .., last] = paths;
    let mut unknown = format!("not found; there are {} and {last}\n", others.join(", "));
    if let Some(reason) = &sources.api_refusal {
        // Writing to a String cannot fail.
        let _ = writeln!(unknown, "the HTTP API and the console are not served: {reason}");
    }
    let metrics = Arc::clone(&sources.metrics.http);
    let own_paths = if sources.port == HttpPort::Main { paths.to_vec() } else { Vec::new() };
    let api = sources.api.take().map(|(routes, limits)| {
        Arc::new(Api::new(routes, own_paths, Arc::clone(&access), &limits, metrics))
    });
    routes
        .into_iter()
        .fold(Router::new(), |router, (path, handler)| router.route(path, handler))
        .fallback((StatusCode::NOT_FOUND, unknown))
        .layer(middleware::from_fn_with_state(access, check_access))
        .layer(middleware::from_fn(protect_slot))
        .layer(middleware::from_fn_with_state(api, pass_to_api))
        .layer(middleware::from_fn_with_state(tls, require_tls))
        .layer(middleware::from_fn_with_state(sources.port, as_registry_errors))
        .with_state(Arc::new(sources))
}

#[derive(Debug, Deserialize)]
struct Format {
    format: Option<String>,
}

impl Format {
    /// Whether the client wants JSON: by `?format=json` or by the header `Accept`.
    fn json(&self, headers: &HeaderMap) -> bool {
        let accepted = headers.get(ACCEPT).and_then(|value| value.to_str().ok());
        self.format.as_deref() == Some("json")
            || accepted.is_some_and(|types| types.contains("application/json"))
    }
}

#[derive(Debug, Serialize)]
struct Answer {
    ready: bool,
    reasons: Vec<Reason>,
    /// Problems that do not make the broker unready.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    problems: Vec<Reason>,
}

#[derive(Debug, Serialize)]
struct Reason {
    part: String,
    reason: String,
}

async fn alive() -> &'static str {
    "alive\n"
}

async fn answer_ready(
    State(sources): State<Arc<AdminSources>>,
    Query(wanted): Query<Format>,
    without_reasons: Option<Extension<WithoutReasons>>,
    headers: HeaderMap,
) -> Response {
    let reasons = sources.readiness.reasons();
    let problems = sources.readiness.problems();
    let ready = reasons.is_empty();
    let (reasons, problems) =
        if without_reasons.is_some() { (Vec::new(), Vec::new()) } else { (reasons, problems) };
    let status = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    if wanted.json(&headers) {
        let listed = |parts: Vec<(String, String)>| {
            parts.into_iter().map(|(part, reason)| Reason { part, reason }).collect()
        };
        let body = Answer { ready, reasons: listed(reasons), problems: listed(problems) };
        return (status, Json(body)).into_response();
    }
    let mut text = if ready { "ready\n" } else { "not ready\n" }.to_owned();
    for (part, reason) in reasons.into_iter().chain(problems) {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{part}: {reason}");
    }
    (status, text).into_response()
}

async fn answer_can_stop(
    State(sources): State<Arc<AdminSources>>,
    Query(wanted): Query<Format>,
    headers: HeaderMap,
) -> Response {
    let result = match sources.started.get() {
        Some(it) => it.services.checker.check(Some(it.identity.broker), &|_| true).await,
        None => can_stop::starting(),
    };
    can_stop::respond(&result, wanted.json(&headers))
}

async fn render(State(sources): State<Arc<AdminSources>>) -> Response {
    sources.metrics.broker.ready.set(u8::from(sources.readiness.is_ready()));
    let metrics = Arc::clone(&sources.metrics);
    match sources.rendering.text(move || metrics.render()).await {
        Some(text) => ([(CONTENT_TYPE, thalweg_metrics::CONTENT_TYPE)], text).into_response(),
        None => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

#[cfg(test)]
mod tests;
