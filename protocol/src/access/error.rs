//! The reasons why a user name, a credential, an ACL or a quota is invalid.

use crate::ErrorCode;

/// An invalid value. The message says what is allowed, and never contains a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AccessError {
    /// The name belongs to the broker: `admin`, `ANONYMOUS` or `*`.
    #[error("the user name {0:?} is reserved; choose another name")]
    ReservedUser(String),
    /// A user's name, or a part of a SCRAM credential.
    #[error("{0}")]
    Credential(String),
    /// A part of an ACL.
    #[error("{0}")]
    Acl(String),
    /// The entity or the value of a quota.
    #[error("{0}")]
    Quota(String),
}

impl AccessError {
    /// The code of a request that has this value.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::ReservedUser(_) | Self::Credential(_) => ErrorCode::InvalidCredential,
            Self::Acl(_) | Self::Quota(_) => ErrorCode::InvalidRequest,
        }
    }
}
