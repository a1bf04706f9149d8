//! Finds the cause in a server's response and in an error of `object_store`.
//!
//! The texts of both may contain keys, signatures and URLs with tokens, so they are never shown.

use std::error::Error;
use std::io::{self, ErrorKind};

use hyper::StatusCode;

use crate::store::Cause;

#[derive(Clone, Debug, thiserror::Error)]
#[error("{detail}")]
pub(super) struct Failure {
    pub(super) cause: Cause,
    pub(super) detail: String,
}

impl Failure {
    pub(super) fn new(cause: Cause, detail: impl Into<String>) -> Self {
        Self { cause, detail: detail.into() }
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
            (_, "NoSuchBucket" | "InvalidBucketName" | "ContainerNotFound") => Cause::NoBucket,
            (301 | 307, _) | (_, "AuthorizationHeaderMalformed") => Cause::WrongRegion,
            (429 | 503, _) | (_, "KMS.ThrottlingException") => Cause::Throttled,
            (400..500, _) if code.starts_with("KMS.") => Cause::KeyUnusable,
            (507, _) | (_, "QuotaExceeded" | "XMinioAdminBucketQuotaExceeded") => Cause::Full,
            (_, "InvalidObjectState" | "BlobArchived" | "BlobBeingRehydrated") => Cause::Archived,
            (401 | 403 | 407, _)
            | (_, "ExpiredToken" | "InvalidToken" | "BlobImmutableDueToPolicy") => Cause::Denied,
            (404, _) => Cause::Missing,
            (409 | 412, _) => Cause::Conflict,
            (416, _) => Cause::Short,
            (408, _) | (_, "RequestTimeout") => Cause::TimedOut,
            (500.., _) => Cause::Failed,
            _ => Cause::Rejected,
        };
        Self::new(cause, format!("status {} {code}", status.as_u16()).trim_end())
    }
}

impl From<&io::Error> for Failure {
    fn from(error: &io::Error) -> Self {
        let cause = match error.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Cause::Full,
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => Cause::Denied,
            _ => Cause::Failed,
        };
        Self::new(cause, error.to_string())
    }
}

impl From<object_store::Error> for Failure {
    fn from(error: object_store::Error) -> Self {
        use object_store::Error::{AlreadyExists, InvalidPath, NotFound, Precondition};
        let outermost: &(dyn Error + 'static) = &error;
        let chain = || std::iter::successors(Some(outermost), |&error| error.source());
        if let Some(failure) = chain().find_map(|it| it.downcast_ref::<Self>()) {
            return failure.clone();
        }
        match &error {
            NotFound { .. } => Self::new(Cause::Missing, ""),
            AlreadyExists { .. } | Precondition { .. } => Self::new(Cause::Conflict, ""),
            InvalidPath { .. } => Self::new(Cause::Rejected, "a name is not valid"),
            _ => match chain().find_map(|it| it.downcast_ref::<io::Error>()) {
                Some(error) => error.into(),
                None => Self::new(Cause::Failed, "the response is not valid"),
            },
        }
    }
}
