//! The body of a request, within bounds of size, memory and time.

use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::extract::{FromRequest, Request};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use bytes::Bytes;
use futures_util::StreamExt;
use serde::de::DeserializeOwned;
use thalweg_operations::{Failure, FailureKind, MemoryBudget, Reservation};

use super::parameters;
use crate::caller::Caller;
use crate::error::HttpError;
use crate::web::Web;

struct Limits {
    bytes_max: usize,
    /// The time for the whole body to arrive.
    arrival_max: Duration,
}

const LIMITS: Limits = Limits { bytes_max: 16 * 1024 * 1024, arrival_max: Duration::from_mins(2) };

/// The limits before a login, so that unauthenticated clients cannot use up the memory for bodies.
const UNAUTHENTICATED_LIMITS: Limits =
    Limits { bytes_max: 64 * 1024, arrival_max: Duration::from_secs(10) };

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// A body as it was sent.
pub(crate) struct RawBody {
    /// Counts against the memory for all bodies until its last slice is dropped.
    pub(crate) bytes: Bytes,
    /// In lower case, and without parameters.
    pub(crate) media_type: Option<String>,
}

impl RawBody {
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, HttpError> {
        serde_json::from_slice(json_text(&self.bytes)?).map_err(|error| json_refusal(&error))
    }

    pub(crate) fn form<T: DeserializeOwned>(&self) -> Result<T, HttpError> {
        parameters::parse(&self.bytes)
    }
}

impl FromRequest<Web> for RawBody {
    type Rejection = HttpError;

    async fn from_request(request: Request, web: &Web) -> Result<Self, HttpError> {
        let (parts, body) = request.into_parts();
        if parts.headers.get(CONTENT_ENCODING).is_some_and(|encoding| encoding != "identity") {
            let message = "a body must not have a Content-Encoding; send it uncompressed";
            let status = StatusCode::UNSUPPORTED_MEDIA_TYPE;
            return Err(HttpError::new(status, "unsupported_media_type", message));
        }
        let media_type = parts.headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok());
        let media_type = media_type.and_then(|it| it.split(';').next());
        let media_type = media_type.map(|it| it.trim().to_ascii_lowercase());
        let has_caller = parts.extensions.get::<Caller>().is_some();
        let Limits { bytes_max, arrival_max } =
            if has_caller { LIMITS } else { UNAUTHENTICATED_LIMITS };
        let received =
            tokio::time::timeout(arrival_max, receive(body, bytes_max, web.body_budget()));
        let bytes = received.await.map_err(|_elapsed| {
            let message = format!("the body has not arrived within {} s", arrival_max.as_secs());
            HttpError::new(StatusCode::REQUEST_TIMEOUT, "request_timeout", message)
        })??;
        Ok(Self { bytes, media_type })
    }
}

/// Bytes that count against a budget until they are dropped.
pub(crate) struct Budgeted {
    pub(crate) bytes: Vec<u8>,
    pub(crate) memory: Reservation,
}

impl AsRef<[u8]> for Budgeted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Charges bytes when they arrive, so that a request that only announces a large body takes nothing
/// from others.
async fn receive(body: Body, bytes_max: usize, budget: &MemoryBudget) -> Result<Bytes, HttpError> {
    let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
    if announced > bytes_max {
        return Err(too_large(bytes_max));
    }
    let mut received = Budgeted { bytes: Vec::new(), memory: budget.reservation() };
    let mut chunks = body.into_data_stream();
    while let Some(chunk) = chunks.next().await {
        let chunk =
            chunk.map_err(|error| HttpError::invalid(format!("cannot read the body: {error}")))?;
        let bytes = received.bytes.len() + chunk.len();
        if bytes > bytes_max {
            return Err(too_large(bytes_max));
        }
        if !received.memory.try_resize(bytes) {
            let message = "other requests use all memory for bodies; try again";
            return Err(Failure::new(FailureKind::Overloaded, message).into());
        }
        received.bytes.extend_from_slice(&chunk);
    }
    Ok(Bytes::from_owner(received))
}

fn too_large(bytes_max: usize) -> HttpError {
    let message = format!(
        "the body has more than the {bytes_max} bytes that this request may have; split it into several requests"
    );
    HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, "body_too_large", message)
}

/// A body in JSON, whatever its media type says: `curl -d` names the type of a form. An empty body
/// stands for `{}`.
pub(crate) struct JsonBody<T>(pub(crate) T);

impl<T: DeserializeOwned> FromRequest<Web> for JsonBody<T> {
    type Rejection = HttpError;

    async fn from_request(request: Request, web: &Web) -> Result<Self, HttpError> {
        RawBody::from_request(request, web).await?.json().map(Self)
    }
}

fn json_text(body: &[u8]) -> Result<&[u8], HttpError> {
    let text = body.strip_prefix(BYTE_ORDER_MARK).unwrap_or(body);
    match text.trim_ascii_start().first() {
        None => Ok(b"{}".as_slice()),
        // Serde would also fill the fields of a struct from an array.
        Some(b'[') => Err(HttpError::invalid("the body is a JSON array; expected an object")),
        Some(_) => Ok(text),
    }
}

fn json_refusal(error: &serde_json::Error) -> HttpError {
    let problem = if error.is_data() { "does not fit this request" } else { "is not JSON" };
    HttpError::invalid(format!("the body {problem}: {error}"))
}

/// The fields of a form, by the rules for a query.
pub(crate) struct Form<T>(pub(crate) T);

impl<T: DeserializeOwned> FromRequest<Web> for Form<T> {
    type Rejection = HttpError;

    async fn from_request(request: Request, web: &Web) -> Result<Self, HttpError> {
        RawBody::from_request(request, web).await?.form().map(Self)
    }
}
