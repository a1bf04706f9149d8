//! Passes the REST API of the schema registry on to the brokers, with the caller's client.
//!
//! The broker that leads `_schemas` knows the routes. So they are not in the table from which the
//! OpenAPI document is made.

use axum::Extension;
use axum::http::header::{ACCEPT, CONTENT_TYPE, USER_AGENT};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use serde_json::json;
use thalweg_protocol::native::CallRegistryRequest;

use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::RawBody;
use crate::prefix::PathPrefix;

/// The root of the registry on a port that also serves the API and the console.
pub(crate) const REGISTRY_PREFIX: &str = "/registry";

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";

/// The header of clients that ignore unknown fields in responses. The request to the broker carries
/// no HTTP headers, so the absence of this header is passed on as a parameter of the query.
const ACCEPTS_UNKNOWN: &str = "confluent-accept-unknown-properties";
const REFUSES_UNKNOWN: &str = "acceptUnknownProperties=false";

/// A Java client without that header may not notice that the registry has normalized its schema.
const IS_EARLIER_JAVA: &str = "&earlierJavaClient=true";

/// Confluent's codes for the refusals that do not come from the registry itself.
const FORBIDDEN: u16 = 40301;
const TOO_LARGE: u16 = 42209;
const TIMED_OUT: u16 = 50002;

/// The method, and the path from the registry's root with its query. Each request to the registry
/// has it as an extension.
#[derive(Clone)]
pub(crate) struct RegistryTarget {
    method: Method,
    path: String,
}

impl RegistryTarget {
    /// `None` if the request is not below `prefix`.
    pub(crate) fn of(method: &Method, uri: &Uri, prefix: &str) -> Option<Self> {
        let path = uri.path_and_query().map_or("/", |it| it.as_str()).strip_prefix(prefix)?;
        let is_below = prefix.is_empty() || path.is_empty() || path.starts_with(['/', '?']);
        let method = if method == Method::HEAD { Method::GET } else { method.clone() };
        is_below.then(|| Self { method, path: path.to_owned() })
    }

    pub(crate) fn may_change(&self) -> bool {
        CallRegistryRequest::may_change(self.method.as_str(), &self.path)
    }
}

pub(crate) async fn call(
    caller: Caller,
    Extension(target): Extension<RegistryTarget>,
    headers: HeaderMap,
    body: RawBody,
) -> Result<Response, HttpError> {
    let RegistryTarget { method, mut path } = target;
    let accepts = headers.get(ACCEPTS_UNKNOWN);
    if !accepts.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true")) {
        path.push(if path.contains('?') { '&' } else { '?' });
        path.push_str(REFUSES_UNKNOWN);
        if headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Java/")) {
            path.push_str(IS_EARLIER_JAVA);
        }
    }
    let admin = caller.client().admin();
    let response = admin.call_registry(method.as_str(), &path, body.bytes).await;
    let response = match response.map_err(HttpError::from) {
        Ok(response) => response,
        // Clients repeat a call after the status 500.
        Err(error) if error.status.is_server_error() => {
            return Ok(refusal(StatusCode::INTERNAL_SERVER_ERROR, TIMED_OUT, &error.message));
        }
        Err(error) => return Err(error),
    };
    let status = StatusCode::from_u16(response.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    Ok((status, [(CONTENT_TYPE, MEDIA_TYPE)], response.body).into_response())
}

/// Whether the request has a media type that only clients of the registry use.
pub(crate) fn is_from_client(request: &Parts) -> bool {
    let names_registry = |name| {
        let media_types = request.headers.get(name).and_then(|value| value.to_str().ok());
        media_types.is_some_and(|types| types.contains("vnd.schemaregistry"))
    };
    [ACCEPT, CONTENT_TYPE].into_iter().any(names_registry)
}

pub(crate) fn misdirected(path: &str, prefix: &PathPrefix) -> HttpError {
    HttpError::not_found(format!(
        "{prefix}{path} is no path of the schema registry; on this port, the registry's URL must end with \
         {prefix}{REGISTRY_PREFIX}"
    ))
}

/// An error of the HTTP side, in the registry's form.
pub(crate) fn present(error: &HttpError) -> Response {
    match error.status {
        StatusCode::FORBIDDEN => refusal(error.status, FORBIDDEN, &error.message),
        StatusCode::PAYLOAD_TOO_LARGE => refusal(
            StatusCode::UNPROCESSABLE_ENTITY,
            TOO_LARGE,
            "the body is larger than any schema may be",
        ),
        status => refusal(status, status.as_u16(), &error.message),
    }
}

fn refusal(status: StatusCode, error_code: u16, message: &str) -> Response {
    let body = json!({ "error_code": error_code, "message": message });
    (status, [(CONTENT_TYPE, MEDIA_TYPE)], body.to_string()).into_response()
}
