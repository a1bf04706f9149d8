//! The one form of all errors: a status, a name for programs and a message for people.

use std::borrow::Cow;
use std::collections::BTreeSet;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use thalweg_operations::{Failure, Wording, wording};

/// The reason why a request has failed.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Error")]
pub struct HttpError {
    #[serde(skip)]
    pub(crate) status: StatusCode,
    /// The name of the cause, such as `unknown_topic`.
    pub(crate) error: Cow<'static, str>,
    /// The cause and its remedy, in the words of the console's forms.
    #[serde(skip)]
    pub(crate) message: String,
    /// The cause and its remedy, for people.
    #[serde(rename = "message", serialize_with = "with_requests")]
    pub(crate) api_message: String,
    /// Whether the same request may succeed later, and cannot take effect twice.
    pub(crate) retriable: bool,
    /// The codes of the refusals; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) codes: BTreeSet<&'static str>,
}

/// The reader of JSON may have no command line.
fn with_requests<S: Serializer>(message: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&wording::with_requests(message))
}

impl HttpError {
    pub fn new(status: StatusCode, error: &'static str, message: impl Into<String>) -> Self {
        let retriable =
            matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE);
        let message = message.into();
        Self {
            status,
            error: error.into(),
            api_message: message.clone(),
            message,
            retriable,
            codes: BTreeSet::new(),
        }
    }

    pub(crate) fn invalid(message: impl Into<Wording>) -> Self {
        let wording = message.into();
        let error = Self::new(StatusCode::BAD_REQUEST, "invalid_request", wording.for_http());
        Self { message: wording.for_console(), ..error }
    }

    /// The refusal of a change that has losses, for a request without `yes`.
    pub(crate) fn consent_required(losses: &[String]) -> Self {
        let losses = wording::with_parameters(&losses.join(" "));
        let message =
            format!("nothing was changed; to go on, add `yes=true`. After this change: {losses}");
        Self::new(StatusCode::CONFLICT, "consent_required", message)
    }

    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, "not_found", message)
    }

    pub(crate) fn unauthorized(message: impl Into<String>) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "authentication_failed", message)
    }
}

impl<E: Into<Failure>> From<E> for HttpError {
    fn from(error: E) -> Self {
        let failure: Failure = error.into();
        let kind = failure.kind();
        let codes = failure.codes();
        let wording = failure.into_wording();
        Self {
            status: StatusCode::from_u16(kind.status())
                .unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
            error: kind.name().into(),
            codes,
            message: wording.for_console(),
            api_message: wording.for_http(),
            retriable: kind.is_retriable(),
        }
    }
}

/// The response keeps the error as an extension, so that the router can turn it into a page.
impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        (self.status, Extension(self.clone()), Json(self)).into_response()
    }
}
