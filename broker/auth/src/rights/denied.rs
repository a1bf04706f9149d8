//! The error for a missing right.

use std::fmt;

use thalweg_protocol::access::{Operation, ResourceKind};

use super::resource::Resource;
use crate::identity::Principal;

/// A refused operation. Its text is the same whether the resource exists or not, and whether an ACL
/// denies the operation or none allows it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{principal} lacks the right {operation} on {resource}; {remedy}")]
pub struct Denied {
    principal: Principal,
    operation: Operation,
    kind: ResourceKind,
    resource: String,
    remedy: Remedy,
}

/// The way to get a missing right.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Remedy {
    #[error("an admin grants rights with `thalweg user grant` or `thalweg acl add`")]
    Grant,
    #[error("log in as a user that has this right")]
    LogIn,
    #[error("only `admin` and the users in `access.super_users` read internal topics")]
    SuperUser,
    #[error("only `admin` and the users in `access.super_users` copy the keys of passwords")]
    SuperUserForKeys,
    #[error("only `admin` and the users in `access.super_users` attach the store")]
    SuperUserForStore,
}

impl Denied {
    pub(super) fn new(
        principal: &Principal,
        operation: Operation,
        resource: Resource<'_>,
        remedy: Remedy,
    ) -> Self {
        let kind = resource.kind();
        let resource = resource.to_string();
        Self { principal: principal.clone(), operation, kind, resource, remedy }
    }

    pub const fn kind(&self) -> ResourceKind {
        self.kind
    }

    /// Replaces the name of the resource, which the caller does not know and must not learn.
    #[must_use]
    pub fn concealed_as(self, description: impl fmt::Display) -> Self {
        Self { resource: description.to_string(), ..self }
    }
}
