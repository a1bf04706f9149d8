//! The result of a login.

use std::sync::Arc;
use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_protocol::access::ScramCredential;

use crate::identity::Principal;

/// A client whose user is known.
#[derive(Clone, Debug)]
pub struct Session {
    pub(super) principal: Principal,
    pub(super) basis: Basis,
}

/// The evidence for a session, which decides how the session ends.
#[derive(Clone, Debug)]
pub(super) enum Basis {
    /// No login, or a certificate, which the TLS layer watches.
    Connection,
    /// Valid while the user has this credential.
    Password(ScramCredential),
    Token {
        begin: Monotonic,
        lifetime: Duration,
        groups: Arc<[String]>,
    },
}

impl Session {
    pub const fn principal(&self) -> &Principal {
        &self.principal
    }

    /// The groups of its token, as ACLs name them.
    pub fn groups(&self) -> Arc<[String]> {
        match &self.basis {
            Basis::Token { groups, .. } => Arc::clone(groups),
            Basis::Connection | Basis::Password(_) => Arc::default(),
        }
    }

    /// The time from the login until the client has to log in again. Only with a token; at least a
    /// millisecond.
    pub const fn lifetime(&self) -> Option<Duration> {
        match self.basis {
            Basis::Token { lifetime, .. } => Some(lifetime),
            Basis::Connection | Basis::Password(_) => None,
        }
    }

    pub fn has_expired(&self, now: Monotonic) -> bool {
        matches!(self.basis, Basis::Token { begin, lifetime, .. } if now >= begin.plus(lifetime))
    }
}
