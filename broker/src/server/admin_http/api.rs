//! Passes requests to the routes of the HTTP API and the console, and limits their number.

use std::net::IpAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::handler::Handler;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, any_service};
use axum::{Json, Router};
use http_body_util::BodyExt;
use serde::Serialize;

use super::access::HttpAccess;
use super::caller::HttpCaller;
use super::guarded::HttpPeer;
use crate::metrics::{HttpMetrics, UnderWay};
use crate::server::capacity::admission::{Admission, Refused};

/// Requests at a time, with those whose responses are still streamed. Further requests get the status 503.
const REQUESTS_MAX: usize = 256;

/// The share of one address. Generous, because all callers behind a proxy have its address.
const ADDRESS_REQUESTS_MAX: usize = 192;

/// The routes that the program has supplied.
pub(super) struct Api {
    routes: MethodRouter,
    /// The paths that the broker serves itself.
    own_paths: [&'static str; 4],
    access: Arc<HttpAccess>,
    admission: Arc<Admission>,
    metrics: Arc<HttpMetrics>,
}

impl Api {
    pub(super) fn new(
        routes: Router,
        own_paths: [&'static str; 4],
        access: Arc<HttpAccess>,
        metrics: Arc<HttpMetrics>,
    ) -> Self {
        // Local callers all have the same address.
        let share = if access.is_api_local { REQUESTS_MAX } else { ADDRESS_REQUESTS_MAX };
        let admission = Admission::new(REQUESTS_MAX, share);
        Self { routes: any_service(routes), own_paths, access, admission, metrics }
    }

    async fn respond(&self, peer: &HttpPeer, mut request: Request) -> Response {
        if self.access.services().is_none() {
            return unavailable("unavailable", "the broker is starting; /readyz says more");
        }
        let address = peer.address.ip().to_canonical();
        let permit = match self.admission.admit(address) {
            Ok(permit) => permit,
            Err(refused) => return overloaded(refused, address),
        };
        // A stream must neither be evicted nor keep health checks out, so it leaves the slots of connections.
        let held = (permit, peer.vacate_slot(), UnderWay::new(&self.metrics.requests_in_flight));
        request.extensions_mut().insert(HttpCaller::new(Arc::clone(&self.access), peer));
        let response = peer.while_busy(Handler::call(self.routes.clone(), request, ())).await;
        // The closure lives as long as the body. Unlike other adapters, this one keeps the body's length.
        response.map(|body| {
            Body::new(body.map_err(move |error| {
                let _held = &held;
                error
            }))
        })
    }
}

pub(super) async fn pass_to_api(
    State(api): State<Option<Arc<Api>>>,
    ConnectInfo(peer): ConnectInfo<HttpPeer>,
    request: Request,
    next: Next,
) -> Response {
    let Some(api) = api.filter(|api| !api.own_paths.contains(&request.uri().path())) else {
        return next.run(request).await;
    };
    let response = api.respond(&peer, request).await;
    api.metrics.responded(response.status().as_u16());
    response
}

fn overloaded(refused: Refused, address: IpAddr) -> Response {
    let requests = match refused {
        Refused::Total(count) => format!("{count} requests and streams"),
        Refused::Address(count) => format!("{count} requests and streams from {address}"),
    };
    unavailable("overloaded", &format!("{requests} are in flight; try again"))
}

/// Has the form of the API's own errors.
fn unavailable(error: &str, message: &str) -> Response {
    #[derive(Serialize)]
    struct Refusal<'a> {
        error: &'a str,
        message: &'a str,
        retriable: bool,
    }
    (StatusCode::SERVICE_UNAVAILABLE, Json(Refusal { error, message, retriable: true }))
        .into_response()
}
