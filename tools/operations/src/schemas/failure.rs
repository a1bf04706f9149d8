//! The errors of a registry as failures.

use thalweg_client::{AdminError, ErrorCode};
use thalweg_registry_client::RegistryError;

use crate::{Failure, FailureKind};

const UNKNOWN_SUBJECT: u32 = 40401;

impl From<RegistryError> for Failure {
    fn from(error: RegistryError) -> Self {
        let (status, code, message) = match error {
            RegistryError::Cluster(error) => {
                return match error.downcast::<AdminError>() {
                    Ok(error) => (*error).into(),
                    Err(other) => Self::failed(other.to_string()),
                };
            }
            RegistryError::Refused { status, code, message } => (status, code, message),
            RegistryError::Unreachable(text) => {
                return Self::quoting(FailureKind::Unavailable, &text);
            }
            RegistryError::Unusable(text) => return Self::new(FailureKind::Invalid, text),
            RegistryError::Unexpected(text) => return Self::failed(text),
        };
        let kind = match status {
            401 => FailureKind::Refused(ErrorCode::AuthenticationFailed),
            403 => FailureKind::Refused(ErrorCode::NotAuthorized),
            404 => FailureKind::NotFound,
            409 => FailureKind::Conflict,
            400..500 => FailureKind::Invalid,
            _ => FailureKind::Unavailable,
        };
        let is_unknown_subject = code == Some(UNKNOWN_SUBJECT);
        let hint = is_unknown_subject.then_some("`thalweg schema list` shows the subjects");
        Self::quoting(kind, &message).with_hints(hint)
    }
}
