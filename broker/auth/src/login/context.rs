//! A client before its login, and the ways in which it may log in. Pure.

use std::net::IpAddr;
use std::sync::Arc;

use thalweg_config::{LoginMethod, Logins};
use thalweg_protocol::access::check_user_name;
use thalweg_sasl::Mechanism;

use super::error::LoginError;
use super::session::LoginSession;
use crate::audit::{AuditEvent, AuditOutcome};
use crate::identity::{CallerIdentity, Principal};
use crate::status::ClientKey;

/// The maximum of RFC 4422. Longer names are truncated, because they appear in logs.
const MECHANISM_CHARS_MAX: usize = 20;

/// The facts about a client that decide how it may log in.
#[derive(Clone, Debug)]
pub struct LoginContext {
    /// Canonical, see [`CallerIdentity::address`].
    pub address: IpAddr,
    pub client_id: Arc<str>,
    /// Those of its listener.
    pub logins: Logins,
    pub is_encrypted: bool,
    /// Whether secrets may travel: with TLS, on a loopback listener, or by
    /// `access.allow_cleartext`.
    pub is_confidential: bool,
    /// Whether it is this broker's own client, which acts for a caller of the HTTP API.
    pub is_within_process: bool,
    /// The name in its verified certificate.
    pub certificate_user: Option<String>,
}

impl LoginContext {
    /// The names of the mechanisms that the client may use.
    pub fn mechanisms(&self) -> Vec<&'static str> {
        let is_offered = |mechanism: &Mechanism| {
            self.logins.contains(login_of(*mechanism))
                && (self.is_confidential || !mechanism.sends_secret())
        };
        Mechanism::ALL.into_iter().filter(is_offered).map(Mechanism::name).collect()
    }

    /// Whether the listener has a mechanism, if perhaps not for this client.
    pub fn has_mechanisms(&self) -> bool {
        Mechanism::ALL.into_iter().any(|mechanism| self.logins.contains(login_of(mechanism)))
    }

    pub const fn may_send_token(&self) -> bool {
        self.is_confidential && self.logins.contains(LoginMethod::OauthBearer)
    }

    /// Whether the client gets nothing without a mechanism.
    pub fn must_log_in(&self) -> bool {
        self.implicit_principal().is_err()
    }

    pub fn identity(&self, session: &LoginSession) -> CallerIdentity {
        let identity =
            CallerIdentity::new(session.principal.clone(), self.address, &self.client_id);
        CallerIdentity { groups: session.groups(), ..identity }
    }

    /// The entry for this client in the broker's status.
    pub fn key(&self, session: &LoginSession) -> ClientKey {
        ClientKey {
            address: self.address,
            principal: session.principal.to_string(),
            client_id: self.client_id.to_string(),
            is_plain: !self.is_encrypted,
            is_broker: false,
            is_anonymous: session.principal == Principal::Anonymous,
        }
    }

    /// The principal of a client that uses no mechanism.
    pub fn implicit_principal(&self) -> Result<Principal, LoginError> {
        match &self.certificate_user {
            Some(user) if self.logins.contains(LoginMethod::Certificate) => {
                check_user_name(user).map_err(|_| LoginError::CertificateName)?;
                Ok(Principal::User(user.as_str().into()))
            }
            _ if self.logins.contains(LoginMethod::Anonymous) => Ok(Principal::Anonymous),
            _ => Err(LoginError::Required),
        }
    }

    pub(super) fn choose(&self, name: &str) -> Result<Mechanism, LoginError> {
        let offered = self.mechanisms();
        match Mechanism::from_name(name) {
            Some(mechanism) if offered.contains(&mechanism.name()) => Ok(mechanism),
            Some(mechanism) if self.logins.contains(login_of(mechanism)) => {
                Err(LoginError::Cleartext(mechanism))
            }
            _ => {
                let asked = name.chars().take(MECHANISM_CHARS_MAX).collect();
                Err(LoginError::Mechanism { asked, offered })
            }
        }
    }

    /// An event about this client for the audit log.
    pub(super) fn event(&self, outcome: AuditOutcome) -> AuditEvent<'_> {
        let address = Some(self.address);
        let client_id = &*self.client_id;
        AuditEvent { address, client_id, ..AuditEvent::new(outcome) }
    }
}

/// The name of a mechanism in settings and metrics.
pub(super) const fn login_of(mechanism: Mechanism) -> LoginMethod {
    match mechanism {
        Mechanism::ScramSha512 => LoginMethod::ScramSha512,
        Mechanism::ScramSha256 => LoginMethod::ScramSha256,
        Mechanism::Plain => LoginMethod::Plain,
        Mechanism::OAuthBearer => LoginMethod::OauthBearer,
    }
}
