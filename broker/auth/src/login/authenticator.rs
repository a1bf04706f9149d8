//! The parts that all logins of a broker share.

use std::sync::Arc;

use thalweg_cluster::{Image, ImageWatches};
use thalweg_config::LoginMethod;
use thalweg_metrics::{LoginOutcome, SecurityMetrics};
use thalweg_protocol::access::TOKEN_GROUP_PREFIX;
use thalweg_runtime::Clock;

use super::backoff::Backoff;
use super::connections::{TooManyConnections, UserConnection, UserConnections};
use super::context::LoginContext;
use super::credentials::{Images, LoginCredentials};
use super::error::LoginError;
use super::passwords::Passwords;
use super::session::{Basis, LoginSession};
use crate::audit::{Audit, AuditEvent, AuditOutcome};
use crate::identity::Principal;
use crate::oidc::{ConsoleClient, Issuer};
use crate::options::AuthOptions;
use crate::reload::Reloader;

/// Admits the clients of one broker.
pub struct Authenticator {
    pub(super) credentials: LoginCredentials,
    pub(super) passwords: Passwords,
    pub(super) issuer: Option<Issuer>,
    /// Whether ACLs for `Group:NAME` stand for the groups of tokens.
    has_groups: bool,
    pub(super) backoff: Backoff,
    connections: Arc<UserConnections>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) metrics: Arc<SecurityMetrics>,
    audit: Audit,
}

impl Authenticator {
    /// Reads the admin's password and the issuer's keys. The error names the setting.
    pub(crate) fn start(
        options: &AuthOptions,
        reloader: &Reloader,
        audit: Audit,
    ) -> Result<Self, String> {
        let AuthOptions { config, clock, metrics, runtime, .. } = options;
        Ok(Self {
            credentials: LoginCredentials::new(&config.access, reloader, Arc::clone(clock))?,
            passwords: Passwords::new(Arc::clone(clock), Arc::clone(metrics)),
            issuer: Issuer::start(options, reloader)?,
            has_groups: config.oidc.groups_claim.is_some(),
            backoff: Backoff::new(runtime.clone(), Arc::clone(metrics)),
            connections: Arc::default(),
            clock: Arc::clone(clock),
            metrics: Arc::clone(metrics),
            audit,
        })
    }

    /// `None` unless the console logs people in at the issuer.
    pub fn console_client(&self) -> Option<&ConsoleClient> {
        self.issuer.as_ref()?.console_client()
    }

    /// The session of a client that begins its requests without a mechanism: by its certificate, or
    /// anonymous.
    pub fn without_mechanism(
        &self,
        login_context: &LoginContext,
    ) -> Result<LoginSession, LoginError> {
        let principal = login_context.implicit_principal();
        let principal =
            principal.and_then(|principal| self.refuse_group_name(&principal).map(|()| principal));
        let principal = principal.inspect_err(|error| {
            let is_certificate = *error != LoginError::Required;
            let login =
                if is_certificate { LoginMethod::Certificate } else { LoginMethod::Anonymous };
            self.failed(login_context, Some(login), None, &error.to_string());
        })?;
        let session = LoginSession { principal, basis: Basis::Connection };
        if session.principal == Principal::Anonymous {
            self.metrics.login(LoginMethod::Anonymous, LoginOutcome::Succeeded);
        } else {
            self.succeeded(login_context, LoginMethod::Certificate, &session);
        }
        Ok(session)
    }

    /// A user with the name of a group would have the group's rights without being a member.
    pub(super) fn refuse_group_name(&self, principal: &Principal) -> Result<(), LoginError> {
        let is_group = self.has_groups && principal.name().starts_with(TOKEN_GROUP_PREFIX);
        if is_group { Err(LoginError::GroupName) } else { Ok(()) }
    }

    /// Counts a connection for its user, unless the user's quota is reached.
    pub fn count_connection(
        &self,
        login_context: &LoginContext,
        session: &LoginSession,
        image: &Image,
    ) -> Result<UserConnection, TooManyConnections> {
        self.connections.open(&session.principal, login_context, image)
    }

    /// Waits until the password of `session` no longer works, and meanwhile notes in the session
    /// whether that is a former password. Never ends for other sessions.
    pub async fn revoked(
        &self,
        session: &LoginSession,
        images: Images,
        watches: &Arc<ImageWatches>,
    ) {
        match &session.basis {
            Basis::Password(credential, flag) => {
                let user = session.principal.name();
                self.credentials.ended(user, credential, flag, images, watches).await;
            }
            Basis::Connection | Basis::Token { .. } => std::future::pending().await,
        }
    }

    /// Records that the broker has ended a session.
    pub fn ended(&self, login_context: &LoginContext, session: &LoginSession, cause: &str) {
        let principal = &session.principal.to_string();
        let event = login_context.event(AuditOutcome::SessionEnded);
        self.audit.record(&AuditEvent { principal, detail: cause, ..event });
    }

    pub(super) fn succeeded(
        &self,
        login_context: &LoginContext,
        login: LoginMethod,
        session: &LoginSession,
    ) {
        self.metrics.login(login, LoginOutcome::Succeeded);
        let principal = &session.principal.to_string();
        let groups = session.groups().join(", ");
        let detail = if session.uses_former_password() { "former password" } else { &groups };
        let event = login_context.event(AuditOutcome::LoggedIn);
        self.audit.record(&AuditEvent { principal, request: login.name(), detail, ..event });
    }

    /// Records a failed login. `principal` must exist: an unknown name may be a password in the
    /// wrong field.
    pub(super) fn failed(
        &self,
        login_context: &LoginContext,
        login: Option<LoginMethod>,
        principal: Option<&Principal>,
        cause: &str,
    ) {
        if let Some(login) = login {
            self.metrics.login(login, LoginOutcome::Failed);
        }
        self.audit.record(&AuditEvent {
            principal: &principal.map_or_default(Principal::to_string),
            request: login.map_or("", LoginMethod::name),
            detail: cause,
            ..login_context.event(AuditOutcome::LoginFailed)
        });
    }
}

impl std::fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authenticator").finish_non_exhaustive()
    }
}
