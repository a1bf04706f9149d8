//! Finds the cause in a server's response and in an error of `object_store`.
//!
//! The texts of both may contain keys, signatures and URLs with tokens, so they are never shown.

use std::error::Error;
use std::io::{self, ErrorKind};

use hyper::StatusCode;

use crate::store::StoreErrorKind;

#[derive(Clone, Debug, thiserror::Error)]
#[error("{detail}")]
pub(super) struct BackendFailure {
    pub(super) cause: StoreErrorKind,
    pub(super) detail: String,
    /// The host and port whose response was a refusal.
    pub(super) responder: Option<String>,
}

impl BackendFailure {
    pub(super) fn new(cause: StoreErrorKind, detail: impl Into<String>) -> Self {
        Self { cause, detail: detail.into(), responder: None }
    }

    /// The failure that our own code has passed through `object_store`, if there is one.
    pub(super) fn within(error: &object_store::Error) -> Option<&Self> {
        causes(error).find_map(|cause| cause.downcast_ref())
    }

    /// The failure of the only request in a batch of Azure, whose own status is always a success.
    pub(super) fn in_batch(body: &[u8]) -> Option<Self> {
        let text = String::from_utf8_lossy(body);
        let status_line = text.lines().find_map(|line| line.strip_prefix("HTTP/1.1 "))?;
        let status: StatusCode = status_line.split(' ').next()?.parse().ok()?;
        (!status.is_success()).then(|| Self::of_response(status, body))
    }

    pub(super) fn of_response(status: StatusCode, body: &[u8]) -> Self {
        let body = String::from_utf8_lossy(body);
        let code = body.split_once("<Code>").and_then(|(_, rest)| rest.split_once("</Code>"));
        let is_word = |code: &&str| {
            code.len() <= 64
                && code
                    .chars()
                    .all(|character| character.is_ascii_alphanumeric() || character == '.')
        };
        let code = code.map(|(code, _)| code).filter(is_word).unwrap_or_default();
        let cause = match (status.as_u16(), code) {
            (_, "NoSuchBucket" | "InvalidBucketName" | "ContainerNotFound") => {
                StoreErrorKind::NoBucket
            }
            (301 | 307, _) | (_, "AuthorizationHeaderMalformed") => StoreErrorKind::WrongRegion,
            (429 | 503, _) | (_, "KMS.ThrottlingException") => StoreErrorKind::Throttled,
            (400..500, _) if code.starts_with("KMS.") => StoreErrorKind::KeyUnusable,
            (507, _) | (_, "QuotaExceeded" | "XMinioAdminBucketQuotaExceeded") => {
                StoreErrorKind::Full
            }
            (_, "InvalidObjectState" | "BlobArchived" | "BlobBeingRehydrated") => {
                StoreErrorKind::Archived
            }
            (_, "ExpiredToken" | "TokenRefreshRequired") => StoreErrorKind::Expired,
            (401 | 403 | 407, _) | (_, "InvalidToken" | "BlobImmutableDueToPolicy") => {
                StoreErrorKind::Denied
            }
            (404, _) => StoreErrorKind::Missing,
            // S3 has not judged the condition, because another write overlapped.
            (409, "ConditionalRequestConflict") => StoreErrorKind::Failed,
            (409 | 412, _) => StoreErrorKind::Conflict,
            (416, _) => StoreErrorKind::Short,
            (408, _) | (_, "RequestTimeout") => StoreErrorKind::TimedOut,
            // As for a conditional write that the store has not implemented.
            (501, _) => StoreErrorKind::Rejected,
            (500.., _) => StoreErrorKind::Failed,
            _ => StoreErrorKind::Rejected,
        };
        Self::new(cause, format!("status {} {code}", status.as_u16()).trim_end())
    }
}

impl From<&io::Error> for BackendFailure {
    fn from(error: &io::Error) -> Self {
        let cause = match error.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => StoreErrorKind::Full,
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => StoreErrorKind::Denied,
            ErrorKind::Unsupported => StoreErrorKind::Rejected,
            _ => StoreErrorKind::Failed,
        };
        Self::new(cause, error.to_string())
    }
}

impl From<object_store::Error> for BackendFailure {
    fn from(error: object_store::Error) -> Self {
        use object_store::Error::{AlreadyExists, InvalidPath, NotFound, Precondition};
        if let Some(failure) = Self::within(&error) {
            return failure.clone();
        }
        match &error {
            NotFound { .. } => Self::new(StoreErrorKind::Missing, ""),
            AlreadyExists { .. } | Precondition { .. } => Self::new(StoreErrorKind::Conflict, ""),
            InvalidPath { .. } => Self::new(StoreErrorKind::Rejected, "a name is not valid"),
            _ => match causes(&error).find_map(|it| it.downcast_ref::<io::Error>()) {
                Some(error) => error.into(),
                None => Self::new(StoreErrorKind::Failed, "the response is not valid"),
            },
        }
    }
}

/// An error, its source, the source of that error, and so on.
fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}
