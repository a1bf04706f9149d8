//! Checks the credentials of the callers of the HTTP API and the console.
//!
//! A client in this process then logs in with the same credentials. This check comes first, because
//! it sees the caller's own connection: failures are limited and audited by the caller's address,
//! and a password needs TLS.

use std::net::IpAddr;
use std::sync::Arc;

use axum::http::StatusCode;
use futures_util::future::BoxFuture;
use thalweg_auth::{HttpCredentials, LoginContext, Principal, Rights};
use thalweg_cluster::{AclSubject, Image, MetadataIndex};
use thalweg_protocol::access::ScramHash;

use super::access::{AdminPortCaller, HttpAccess, HttpRefusal};
use super::guarded::HttpPeer;
use super::permits::Ticket;

/// The connection of a request. Each request to the program's routes has it as an extension.
#[derive(Clone)]
pub struct HttpCaller {
    access: Arc<HttpAccess>,
    login_context: LoginContext,
    ticket: Arc<Ticket>,
}

/// A caller who is admitted.
pub struct HttpLogin {
    /// `None` for a caller who is admitted without credentials.
    pub user: Option<HttpUser>,
    pub rights: Rights,
    /// The metadata at the time of the login, which has the ACLs for `rights`.
    pub image: Arc<Image>,
}

/// A caller who has logged in.
#[derive(Debug)]
pub struct HttpUser {
    pub name: String,
    /// A hash for which the user's password is stored, if the user has a password.
    pub hash: ScramHash,
}

impl HttpCaller {
    pub(super) fn new(access: Arc<HttpAccess>, peer: &HttpPeer, ticket: Arc<Ticket>) -> Self {
        Self { login_context: access.login_context(peer), access, ticket }
    }

    pub const fn address(&self) -> IpAddr {
        self.login_context.address
    }

    pub const fn is_encrypted(&self) -> bool {
        self.login_context.is_encrypted
    }

    /// The name in the verified certificate of the connection.
    pub fn certificate_user(&self) -> Option<&str> {
        self.login_context.certificate_user.as_deref()
    }

    /// The last change of the metadata that this broker knows. `None` if the broker may have missed
    /// later changes.
    pub fn metadata_changed(&self) -> Option<MetadataIndex> {
        let services = self.access.services()?;
        services.lease.is_current().then(|| services.metadata.image().changed())
    }

    /// Exchanges the permit of an admitted request for the permit of a worker that waits for jobs.
    /// The error says which limit was reached.
    pub fn begin_wait(&self) -> Result<(), String> {
        self.ticket.begin_wait()
    }

    /// Checks the credentials, and takes the permit for the request.
    ///
    /// Boxed, so that it is compiled once, and not for each caller.
    pub fn log_in(
        &self,
        authorization: Option<HttpCredentials>,
    ) -> BoxFuture<'_, Result<HttpLogin, HttpRefusal>> {
        Box::pin(self.check_and_admit(authorization))
    }

    async fn check_and_admit(
        &self,
        authorization: Option<HttpCredentials>,
    ) -> Result<HttpLogin, HttpRefusal> {
        let starting =
            || HttpRefusal::new(StatusCode::SERVICE_UNAVAILABLE, "the broker is starting");
        let services = self.access.services().ok_or_else(starting)?;
        let login_context = &self.login_context;
        // A browser's first request has no credentials. That is not a failed login.
        if authorization.is_none()
            && (login_context.must_log_in() || login_context.certificate_user.is_some())
        {
            return Err(HttpRefusal::new(
                StatusCode::UNAUTHORIZED,
                "this broker requires a login: a user and password (Basic) or a token (Bearer); a client certificate alone \
                 cannot be passed on to other brokers",
            ));
        }
        let session = AdminPortCaller { login_context: login_context.clone(), authorization }
            .log_in(services)
            .await?;
        let _listed = services.auth.status.connected(login_context.key(&session));
        let principal = session.principal();
        let image = services.metadata.image();
        let name = principal.name();
        let rights = services.auth.authorizer.rights(login_context.identity(&session));
        if rights.is_restricted() {
            refuse_host_acls(&image, rights.identity().subject())?;
        }
        let is_anonymous = *principal == Principal::Anonymous;
        let admitted = self.ticket.admit(is_anonymous);
        admitted.map_err(|reason| HttpRefusal::new(StatusCode::SERVICE_UNAVAILABLE, reason))?;
        let lacks_sha_512 = image.access().user(name).is_some_and(|user| {
            let former = user.former_password(services.clock.wall());
            match former.filter(|_| session.uses_former_password()) {
                Some(former) => former.credential(ScramHash::Sha512).is_none(),
                None => user.credential(ScramHash::Sha512).is_none(),
            }
        });
        let hash = if lacks_sha_512 { ScramHash::Sha256 } else { ScramHash::Sha512 };
        let user = (!is_anonymous).then(|| HttpUser { name: name.to_owned(), hash });
        Ok(HttpLogin { user, rights, image })
    }
}

/// The brokers would compare such an ACL with the address of this broker, and so grant rights that
/// the caller does not have.
fn refuse_host_acls(image: &Image, subject: AclSubject<'_>) -> Result<(), HttpRefusal> {
    if !image.access().acls().depend_on_host(subject) {
        return Ok(());
    }
    let user = subject.user;
    Err(HttpRefusal::new(
        StatusCode::FORBIDDEN,
        format!(
            "the rights of user {user:?} depend on the client's host, which a broker cannot pass on; run \
             `thalweg console` on your machine instead"
        ),
    ))
}
