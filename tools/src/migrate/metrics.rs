//! The HTTP port of a copier, for Prometheus and for health checks.

use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HOST};
use axum::middleware::map_request_with_state;
use axum::routing::get;
use thalweg_command::runtime::spawn;
use thalweg_command::stderr::note;
use thalweg_config::{Address, known_host};
use thalweg_migration::Copier;
use thalweg_operations::failure::Failure;
use tokio::net::TcpListener;

/// The copier, once it has started.
pub(super) type Observed = Arc<OnceLock<Copier>>;

/// Serves in the background. Health checks pass while the first mirrors are still being created,
/// but scrapes fail: a copier that never gets through its start must count as missing.
pub(super) async fn serve(address: &Address, copier: Observed) -> Result<(), Failure> {
    let bound = TcpListener::bind((address.host.as_str(), address.port)).await;
    let (listener, bound) = bound
        .and_then(|listener| listener.local_addr().map(|at| (listener, at)))
        .map_err(|error| {
            Failure::failed(format!("cannot listen on {address}: {error}"))
                .with_hint("--metrics HOST:PORT names another address")
        })?;
    note(&format!("serving metrics at http://{bound}/metrics"));
    let text = move || {
        let text = copier
            .get()
            .map(|copier| ([(CONTENT_TYPE, thalweg_metrics::CONTENT_TYPE)], copier.metrics()));
        std::future::ready(
            text.ok_or((StatusCode::SERVICE_UNAVAILABLE, "the copier is starting\n")),
        )
    };
    let mut router = Router::new().route("/metrics", get(text)).route("/healthz", get("ok\n"));
    if bound.ip().to_canonical().is_loopback() {
        router = router.layer(map_request_with_state(address.host.clone(), check_host));
    }
    spawn(axum::serve(listener, router).into_future());
    Ok(())
}

/// Keeps a web page from reading the names of topics through the user's browser.
async fn check_host(
    State(own): State<String>,
    request: Request,
) -> Result<Request, (StatusCode, &'static str)> {
    let host = request.headers().get(HOST).map(|host| host.to_str().unwrap_or_default());
    if host.is_some_and(|host| known_host(host, &[own]).is_none()) {
        return Err((StatusCode::FORBIDDEN, "unknown host; use an IP address or localhost\n"));
    }
    Ok(request)
}
