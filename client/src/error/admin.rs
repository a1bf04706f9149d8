//! Errors of administrative operations.

use std::time::Duration;

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::ApiError;

use super::{CallError, ConfigError, RefusalDetail};

/// An error of an [`Admin`](crate::Admin) operation.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AdminError {
    /// No broker responded successfully before the deadline.
    #[error("{operation}: no response within {waited_ms} ms: {last}")]
    Unreachable {
        /// The failed operation.
        operation: String,
        /// The number of attempts.
        attempts: u32,
        /// The time since the start of the operation, in milliseconds.
        waited_ms: u64,
        /// The last error.
        last: CallError,
    },
    /// The broker refused the request, and retrying would not help.
    #[error("{operation}: {message} ({code})")]
    Refused {
        /// The failed operation.
        operation: String,
        /// The broker's error code.
        code: ErrorCode,
        /// The broker's message.
        message: String,
        /// The fact that the code does not tell, if there is one.
        detail: Option<RefusalDetail>,
    },
    /// The arguments are invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
}

impl AdminError {
    /// Whether the same operation may succeed later. It may have taken effect nevertheless.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Unreachable { last, .. } => last.is_temporary(),
            Self::Refused { code, .. } => code.is_retriable(),
            Self::Config(_) => false,
        }
    }

    /// The fact that the error code does not tell, if there is one.
    pub fn detail(&self) -> Option<RefusalDetail> {
        match self {
            Self::Refused { detail, .. } => detail.clone(),
            Self::Unreachable { last, .. } => last.detail(),
            Self::Config(_) => None,
        }
    }

    /// The error of an operation that ends with the failed call `last`.
    pub(crate) fn after(operation: &str, attempts: u32, waited: Duration, last: CallError) -> Self {
        if let CallError::Config(error) = last {
            return Self::Config(error);
        }
        let operation = operation.to_owned();
        if let Some(ApiError { code, message }) = last.final_refusal() {
            return Self::Refused { operation, code, message, detail: last.detail() };
        }
        let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
        Self::Unreachable { operation, attempts, waited_ms, last }
    }

    /// A refusal without a detail.
    pub(crate) fn refused(operation: &str, error: ApiError) -> Self {
        let ApiError { code, message } = error;
        Self::Refused { operation: operation.to_owned(), code, message, detail: None }
    }

    /// Names the topic in a refusal with the code `UnknownTopic`.
    pub(crate) fn about_topic(mut self, topic: &str) -> Self {
        if let Self::Refused { code: ErrorCode::UnknownTopic, detail, .. } = &mut self {
            *detail = Some(RefusalDetail::UnknownTopic(topic.to_owned()));
        }
        self
    }

    /// The broker's error code, if a broker refused the operation.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::Unreachable { last, .. } => last.code(),
            Self::Config(_) => None,
        }
    }
}
