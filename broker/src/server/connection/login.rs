//! The login of one connection, and the end of its session.
//!
//! Sees each frame before it is decoded. Answers the requests of a login, and lets others pass only
//! with a valid session. Never uses the socket: responses take the connection's usual path, so they
//! keep their order.
//!
//! ```text
//! no session -> session: a mechanism succeeds; or, if a certificate or anonymous access suffices,
//!                        any other request arrives
//! session    -> session: a new token of the same user, between other requests
//! any        -> closing: a login fails or is late; the password ends; a request arrives or a
//!                        wait ends after the token has expired
//! ```
//!
//! Until a required login succeeds, the limits of a handshake still apply: newer connections may
//! evict this connection, it has a deadline, and its frames must be small.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use thalweg_auth::{
    Attempt, ConnectedClient, LoginContext, LoginError, LoginSession, LoginStep, Rights,
    UserConnection,
};
use thalweg_protocol::ErrorCode;
use thalweg_protocol::frame::HANDSHAKE_BYTES_MAX;
use thalweg_runtime::Monotonic;
use thalweg_service::api::{Failure, Services};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::frontend::{Frontend, IncomingRequest, LoginRequest, LoginResponder, LoginRole};
use crate::server::capacity::limits::ConnectionLimits;
use crate::server::closed::Closed;

/// The maximum length of a frame that may contain a bearer token, which may list many groups.
const TOKEN_FRAME_BYTES_MAX: usize = 32 * 1024;

/// `ApiVersions` requests before a login. A client asks again if its first version is unknown.
const VERSIONS_REQUESTS_MAX: usize = 4;

/// The time for the responses of a connection that is closing. A user who changes their own
/// password needs that response.
const CLOSING_MAX: Duration = Duration::from_secs(2);

const EXPIRED: &str = "the token has expired, and the client has not logged in again";
const REVOKED: &str = "the user's password was changed, or the user was removed";
const FORMER_ENDED: &str = "the client has the user's former password, which has ended";

pub(super) struct Login {
    services: Arc<Services>,
    context: LoginContext,
    frontend: Frontend,
    /// Without mechanisms, the frontends answer the requests of a login, as on a broker without
    /// security.
    has_mechanisms: bool,
    /// The time for one step of a login.
    step_max: Duration,
    attempt: Option<Attempt>,
    /// Whether the frames are the tokens of `attempt`, without a header.
    has_bare_tokens: bool,
    versions_requests: usize,
    user: Option<User>,
    /// Ends the current state: the wait for a login, the session, or the time for closing.
    end: BoxFuture<'static, Closed>,
    closing: Option<Closed>,
    stop: CancellationToken,
}

/// A client that has been admitted.
struct User {
    session: LoginSession,
    _counted: Option<UserConnection>,
    _listed: Option<ConnectedClient>,
}

/// The fate of a frame.
pub(super) enum Screened {
    Passed(Bytes),
    Answered(Box<IncomingRequest>),
    /// The connection is closing.
    Dropped,
}

impl Login {
    pub(super) fn new(
        services: &Arc<Services>,
        context: LoginContext,
        frontend: Frontend,
        limits: &ConnectionLimits,
        stop: CancellationToken,
    ) -> Self {
        let within = limits.handshake_max;
        let end = if context.must_log_in() {
            let slot = limits.handshakes.occupy(context.address);
            let deadline = sleep(within);
            let evicted_or_late = async move {
                tokio::select! {
                    () = slot.evicted() => Closed::MadeRoom,
                    () = deadline => Closed::LoginLate(within),
                }
            };
            evicted_or_late.boxed()
        } else {
            std::future::pending().boxed()
        };
        Self {
            services: Arc::clone(services),
            has_mechanisms: context.has_mechanisms(),
            context,
            frontend,
            step_max: within,
            attempt: None,
            has_bare_tokens: false,
            versions_requests: 0,
            user: None,
            end,
            closing: None,
            stop,
        }
    }

    /// The caller's rights, once it is known.
    pub(super) fn rights(&self) -> Option<Rights> {
        Some(self.services.auth.authorizer.rights(self.context.identity(self.session()?)))
    }

    /// The limit for frames while the client must still log in.
    pub(super) fn frame_bytes_max(&self) -> Option<usize> {
        let is_awaited = self.user.is_none() && self.context.must_log_in();
        let takes_token = self.context.may_send_token();
        is_awaited.then_some(if takes_token { TOKEN_FRAME_BYTES_MAX } else { HANDSHAKE_BYTES_MAX })
    }

    /// Whether a frame may begin without [`Self::screen`]. This is all that an ordinary request
    /// costs.
    pub(super) fn lets_pass(&self, frame: &[u8], arrived: Monotonic) -> bool {
        self.session().is_some_and(|session| !session.has_expired(arrived))
            && self.role(frame) != LoginRole::Login
    }

    /// Decides about a frame that [`Self::lets_pass`] has held back.
    pub(super) async fn screen(&mut self, frame: Bytes) -> Screened {
        let (responder, screened) = match self.role(&frame) {
            LoginRole::Login => match self.decode(frame) {
                Ok((request, responder)) => {
                    let step = self.answer(request).await;
                    let accept =
                        |step: LoginStep| responder.accept(&step, &self.context.mechanisms());
                    (Some(responder), step.map(accept).map(Box::new).map(Screened::Answered))
                }
                Err(reason) => (None, Err(Closed::Protocol(self.frontend, reason))),
            },
            role => (
                LoginResponder::for_other(self.frontend, frame.clone()),
                self.admit_other(role).map(|()| Screened::Passed(frame)),
            ),
        };
        screened.unwrap_or_else(|closed| {
            let response = responder.and_then(|responder| self.refusal(responder, &closed));
            self.close(closed);
            response.map(Box::new).map_or(Screened::Dropped, Screened::Answered)
        })
    }

    /// Waits until the connection has to begin closing, or fails when its time for that is over.
    /// Cancel safe.
    pub(super) async fn watch(&mut self) -> Result<(), Closed> {
        let closed = self.end.as_mut().await;
        if let Some(cause) = self.closing.take() {
            return Err(cause);
        }
        self.close(closed);
        Ok(())
    }

    /// Begins closing if the session has ended, and returns whether the connection is closing.
    pub(super) fn close_if_ended(&mut self, now: Monotonic) -> bool {
        if !self.is_closing() {
            let has_expired = self.session().is_some_and(|session| session.has_expired(now));
            // A password may have changed since the last call of `watch`.
            let ended = if has_expired {
                Some(Closed::SessionEnded(EXPIRED))
            } else {
                self.end.as_mut().now_or_never()
            };
            if let Some(closed) = ended {
                self.close(closed);
            }
        }
        self.is_closing()
    }

    /// Whether no more requests may begin.
    pub(super) const fn is_closing(&self) -> bool {
        self.closing.is_some()
    }

    /// The reason to close the connection, whose responses have all been sent.
    pub(super) const fn take_closing(&mut self) -> Option<Closed> {
        self.closing.take()
    }

    /// Records in the audit log that the broker has ended the session.
    pub(super) fn audit_end(&self, cause: &Closed) {
        if let Some(session) = self.session() {
            self.services.auth.authenticator.ended(&self.context, session, &cause.to_string());
        }
    }

    pub(super) fn session(&self) -> Option<&LoginSession> {
        self.user.as_ref().map(|user| &user.session)
    }

    fn role(&self, frame: &[u8]) -> LoginRole {
        match LoginRole::of(self.frontend, frame) {
            _ if self.has_bare_tokens => LoginRole::Login,
            LoginRole::Login if !self.has_mechanisms => LoginRole::Other,
            role => role,
        }
    }

    fn decode(&self, frame: Bytes) -> Result<(LoginRequest, LoginResponder), String> {
        // Also if the login is optional and large frames arrive: an attempt keeps copies of its
        // tokens, outside of any budget.
        if frame.len() > TOKEN_FRAME_BYTES_MAX {
            let bytes = frame.len();
            return Err(format!(
                "a login of {bytes} bytes; at most {TOKEN_FRAME_BYTES_MAX} are taken"
            ));
        }
        if self.has_bare_tokens {
            return Ok(LoginRequest::bare(&frame));
        }
        LoginRequest::decode(self.frontend, frame)
    }

    /// Decides about a request that is not part of a login, without a valid session.
    fn admit_other(&mut self, role: LoginRole) -> Result<(), Closed> {
        if self.user.is_some() {
            return Err(Closed::SessionEnded(EXPIRED));
        }
        if self.attempt.is_some() {
            return Err(LoginError::OutOfTurn.into());
        }
        if role == LoginRole::Versions && self.versions_requests < VERSIONS_REQUESTS_MAX {
            self.versions_requests += 1;
            return Ok(());
        }
        let session = self.services.auth.authenticator.without_mechanism(&self.context)?;
        self.admit(session)
    }

    async fn answer(&mut self, request: LoginRequest) -> Result<LoginStep, Closed> {
        let (mut attempt, token) = match (request, self.attempt.take()) {
            (LoginRequest::Mechanism { name, has_bare_tokens }, None) => {
                self.attempt = Some(self.begin(&name)?);
                self.has_bare_tokens = has_bare_tokens;
                return Ok(LoginStep { token: Vec::new(), session: None });
            }
            (LoginRequest::Token { mechanism: Some(name), token }, None) => {
                (self.begin(&name)?, token)
            }
            (LoginRequest::Token { mechanism, token }, Some(attempt))
                if mechanism.as_deref().is_none_or(|name| name == attempt.mechanism().name()) =>
            {
                (attempt, token)
            }
            _ => return Err(LoginError::OutOfTurn.into()),
        };
        let step = tokio::select! {
            biased;
            step = attempt.step(token.expose()) => step?,
            closed = self.end.as_mut() => return Err(closed),
            () = sleep(self.step_max) => return Err(Closed::LoginLate(self.step_max)),
            () = self.stop.cancelled() => return Err(Closed::Stopping),
        };
        match &step.session {
            Some(session) => self.admit(session.clone())?,
            None => self.attempt = Some(attempt),
        }
        Ok(step)
    }

    fn begin(&self, mechanism: &str) -> Result<Attempt, LoginError> {
        let authenticator = &self.services.auth.authenticator;
        let images = self.services.metadata.subscribe();
        Attempt::begin(authenticator, &self.context, images, mechanism, self.session())
    }

    fn admit(&mut self, session: LoginSession) -> Result<(), Closed> {
        self.has_bare_tokens = false;
        if let Some(user) = &mut self.user {
            user.session = session;
            return Ok(());
        }
        let authenticator = Arc::clone(&self.services.auth.authenticator);
        let has_quotas = self.services.config.manages_access();
        let image = self.services.metadata.image();
        let count = || authenticator.count_connection(&self.context, &session, &image);
        let counted = has_quotas.then(count).transpose()?;
        let listed = self.services.auth.status.connected(self.context.key(&session));
        self.user = Some(User { session: session.clone(), _counted: counted, _listed: listed });
        let images = self.services.metadata.subscribe();
        let watches = Arc::clone(&self.services.watches);
        let revoked = async move {
            authenticator.revoked(&session, images, &watches).await;
            let is_former = session.uses_former_password();
            Closed::SessionEnded(if is_former { FORMER_ENDED } else { REVOKED })
        };
        self.end = revoked.boxed();
        Ok(())
    }

    /// The last response. A session ends without one: clients repeat the request on a new
    /// connection.
    fn refusal(&self, responder: LoginResponder, closed: &Closed) -> Option<IncomingRequest> {
        match closed {
            Closed::Login(error) => responder.refuse(error, &self.context.mechanisms()),
            Closed::UserConnectionsMax(error) => {
                responder.fail(Failure::new(ErrorCode::TooManyConnections, error.to_string()))
            }
            _ => None,
        }
    }

    fn close(&mut self, closed: Closed) {
        if matches!(closed, Closed::SessionEnded(_)) {
            self.audit_end(&closed);
        }
        // Only the timer matters: `watch` returns the cause in `closing`.
        self.end = sleep(CLOSING_MAX).map(|()| Closed::Stopping).boxed();
        self.closing = Some(closed);
    }
}
