//! Gives the port's own refusals the form of the schema registry's errors, because its clients fail
//! on any other form.

use axum::Json;
use axum::body::to_bytes;
use axum::extract::{Request, State};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};

use crate::server::http_api::HttpPort;

/// Only the responses of the registry's routes have this in their media type.
const REGISTRY_MEDIA_TYPE: &str = "schemaregistry";

const REFUSAL_BYTES_MAX: usize = 64 * 1024;

#[derive(Serialize, Deserialize)]
struct Refusal {
    #[serde(skip_deserializing)]
    error_code: u16,
    message: String,
}

pub(super) async fn as_registry_errors(
    State(port): State<HttpPort>,
    request: Request,
    next: Next,
) -> Response {
    let is_for_registry =
        port == HttpPort::Registry || request.uri().path().split('/').nth(1) == Some("registry");
    let response = next.run(request).await;
    let media_type = response.headers().get(CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let is_of_routes =
        media_type.is_some_and(|media_type| media_type.contains(REGISTRY_MEDIA_TYPE));
    if !is_for_registry || is_of_routes || response.status().as_u16() < 400 {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let body = to_bytes(body, REFUSAL_BYTES_MAX).await.unwrap_or_default();
    let message = Json::<Refusal>::from_bytes(&body)
        .map_or_else(|_| String::from_utf8_lossy(&body).trim().to_owned(), |it| it.0.message);
    parts.headers.remove(CONTENT_TYPE);
    parts.headers.remove(CONTENT_LENGTH);
    let error_code = parts.status.as_u16();
    (parts, Json(Refusal { error_code, message })).into_response()
}
