//! Authenticates requests, and begins and ends the sessions of the console.
//!
//! A `Visitor` is the unchecked sender of a request. The check turns it into a `Caller`, which has
//! a client with the sender's rights. Depending on `Access`, that needs nothing, the one token of
//! `thalweg console`, or a login. The `Proof` of a login is a password or token, from the header
//! `Authorization` or else from the cookie's session. The *provider* is an OIDC provider.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::header::{AUTHORIZATION, HOST};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode};
use subtle::ConstantTimeEq;
use thalweg_client::Client;
use thalweg_operations::topics::TopicLookup;

use super::client::{Caller, CallerId};
use super::cookie::{Cookie, is_forwarded_https};
use super::proof::Proof;
use crate::clock;
use crate::credentials::{RequestCredentials, random_token};
use crate::error::HttpError;
use crate::options::{Access, HttpConnection, Provider};
use crate::prefix::PathPrefix;
use crate::provider::{Callback, PendingLogin, RenewedToken};
use crate::web::Web;

/// The sender of a request, who may not be logged in.
pub(crate) struct Visitor {
    web: Web,
    connection: HttpConnection,
    authorization: Option<HeaderValue>,
    cookie: Cookie,
    /// Holds a [`PendingLogin`].
    login_cookie: Cookie,
    /// The console's scheme, host and path prefix, as the browser sees them.
    base_url: String,
}

impl Visitor {
    pub(crate) fn of(parts: &Parts, web: &Web) -> Result<Self, HttpError> {
        let connection = parts.extensions.get::<HttpConnection>().ok_or_else(incomplete_setup)?;
        let is_https = connection.is_encrypted || is_forwarded_https(&parts.headers);
        let host = parts.headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        let prefix = PathPrefix::of(parts);
        Ok(Self {
            web: web.clone(),
            connection: connection.clone(),
            authorization: parts.headers.get(AUTHORIZATION).cloned(),
            cookie: Cookie::read("thalweg", &parts.headers, is_https, &prefix),
            login_cookie: Cookie::read("thalweg-login", &parts.headers, is_https, &prefix),
            base_url: format!("{}://{host}{prefix}", if is_https { "https" } else { "http" }),
        })
    }

    /// Begins a session. Returns the value of the header `Set-Cookie`.
    pub(crate) async fn log_in(
        &self,
        credentials: RequestCredentials,
    ) -> Result<HeaderValue, HttpError> {
        match (&self.web.options().access, credentials) {
            (Access::Open(_), _) => Err(HttpError::invalid(
                "this broker has no logins, because access.mode is \"open\"",
            )),
            (Access::Token { token, .. }, RequestCredentials::Token(given))
                if is_equal(token, &given) =>
            {
                Ok(self.cookie.set(token))
            }
            (Access::Token { .. }, _) => Err(missing_token()),
            (Access::Logins, credentials) => self.begin_session(Proof::Given(credentials)).await,
        }
    }

    /// Returns the provider's login page, and the value of the header `Set-Cookie`.
    pub(crate) async fn leave_for_provider(
        &self,
        next: &str,
    ) -> Result<(String, HeaderValue), HttpError> {
        let login = PendingLogin::new(next)?;
        let url = login.url(self.provider()?.as_ref(), &self.base_url).await?;
        Ok((url, self.login_cookie.set_for(&login.to_cookie(), PendingLogin::AGE_MAX)))
    }

    /// The login to which the callback belongs, and the value of the header `Set-Cookie` that ends
    /// that login.
    pub(crate) fn pending_login(
        &self,
        callback: &Callback,
    ) -> Result<(PendingLogin, HeaderValue), HttpError> {
        let login = PendingLogin::resume(self.login_cookie.value.as_deref(), callback)?;
        Ok((login, self.login_cookie.clear()))
    }

    /// Begins a session with the provider's token. Returns the value of the header `Set-Cookie`.
    pub(crate) async fn return_from_provider(
        &self,
        login: &PendingLogin,
        callback: &Callback,
    ) -> Result<HeaderValue, HttpError> {
        let provider = self.provider()?;
        let tokens = login.redeem(provider.as_ref(), &self.base_url, callback).await?;
        let token = Arc::new(RenewedToken::new(Arc::clone(provider), tokens));
        self.begin_session(Proof::Renewed(CallerId::of(&[&random_token()?]), token)).await
    }

    fn provider(&self) -> Result<&Arc<dyn Provider>, HttpError> {
        self.web.provider().ok_or_else(|| {
            HttpError::not_found(
                "this console has no login at a provider; see the broker's oidc.console_client_id",
            )
        })
    }

    async fn begin_session(&self, proof: Proof) -> Result<HeaderValue, HttpError> {
        let id = random_token()?;
        let caller = self.check(Some(proof.clone())).await?;
        let cookie = self.cookie.set(&id);
        self.web.sessions().begin(id, caller.user().unwrap_or_default(), proof, clock::now());
        self.web.callers().note_session(caller.id());
        // The new cookie replaces that of the browser's former session.
        self.log_out();
        Ok(cookie)
    }

    /// Equal for the requests of one session, also after that session has ended.
    pub(crate) fn session_id(&self) -> Option<CallerId> {
        let cookie = self.cookie.value.as_ref().filter(|_| self.authorization.is_none())?;
        (!cookie.is_empty()).then(|| CallerId::of(&["session", cookie]))
    }

    /// The name in the browser's client certificate.
    pub(crate) fn certificate_user(&self) -> Option<&str> {
        self.connection.logins.as_ref()?.certificate_user()
    }

    /// Describes topics for this request, with one of the caller's clients.
    pub(crate) fn topics(&self, caller: &Caller, client: &Client) -> TopicLookup {
        let version = self.connection.metadata.as_ref().and_then(|metadata| metadata.version());
        TopicLookup::new(client, caller.cached(), version)
    }

    /// The user of the session, without a check of the credentials.
    pub(crate) fn session_user(&self) -> Option<String> {
        self.web.sessions().user(self.cookie.value.as_ref()?)
    }

    /// Ends the session. Returns the value of the header `Set-Cookie`.
    pub(crate) fn log_out(&self) -> HeaderValue {
        if let Some(session) = self.session_id() {
            self.web.form_results().remove(session);
        }
        self.end_session();
        self.cookie.clear()
    }

    fn end_session(&self) {
        if let Some(id) = &self.cookie.value {
            self.web.sessions().end(id);
            self.web.callers().drop_logged_out(self.web.sessions());
        }
    }

    async fn caller(&self) -> Result<Caller, HttpError> {
        match &self.web.options().access {
            Access::Token { token, .. } if !self.presents_token(token) => Err(missing_token()),
            Access::Open(_) | Access::Token { .. } => {
                self.web.anonymous().ok_or_else(incomplete_setup)
            }
            Access::Logins => {
                let id = self.cookie.value.as_ref().filter(|_| self.authorization.is_none());
                let session = id.and_then(|id| self.web.sessions().resume(id, clock::now()));
                let (stored_proof, session_ended) = session.unzip();
                let checked = self.check(self.proof_in_header()?.or(stored_proof)).await;
                // End the session, or an open page would repeat the refused password every few
                // seconds.
                if checked.as_ref().is_err_and(|error| error.status == StatusCode::UNAUTHORIZED) {
                    self.end_session();
                }
                let caller = checked?;
                if let Some(ended) = &session_ended {
                    self.web.callers().note_session(caller.id());
                    // After a logout during the check, the check has cached the caller anew.
                    if ended.is_cancelled() {
                        self.end_session();
                    }
                }
                Ok(caller.in_session(session_ended))
            }
        }
    }

    fn presents_token(&self, token: &str) -> bool {
        match self.authorization.as_ref().and_then(RequestCredentials::parse) {
            Some(RequestCredentials::Token(given)) => is_equal(token, &given),
            _ => self.cookie.value.as_ref().is_some_and(|given| is_equal(token, given)),
        }
    }

    /// The credentials in the header `Authorization`.
    fn proof_in_header(&self) -> Result<Option<Proof>, HttpError> {
        let Some(header) = &self.authorization else { return Ok(None) };
        let credentials = RequestCredentials::parse(header).ok_or_else(|| {
            HttpError::unauthorized(
                "expected Basic with USER:PASSWORD in Base64, or Bearer with a token, in the header Authorization",
            )
        })?;
        Ok(Some(Proof::Given(credentials)))
    }

    async fn check(&self, proof: Option<Proof>) -> Result<Caller, HttpError> {
        let logins = self.connection.logins.as_ref().ok_or_else(incomplete_setup)?;
        let credentials = match &proof {
            Some(proof) => Some(proof.credentials().await?),
            None => None,
        };
        let login = logins.check(credentials).await?;
        let id = proof.as_ref().map_or_default(Proof::caller_id);
        let caller = self.web.callers().get_or_create(id, clock::now(), || {
            let Some(proof) = proof else {
                return Ok(Caller::new(id, login.user, Vec::new(), login.client)?);
            };
            // The options with which this user would log in on the command line.
            let options = if proof.is_password() {
                login.password_options
            } else {
                ["--token-file", "/path/to/token"].map(str::to_owned).into()
            };
            Ok(Caller::new(id, login.user, options, proof.apply(login.client))?)
        })?;
        Ok(caller.with_rights(login.rights))
    }
}

fn is_equal(secret: &str, given: &str) -> bool {
    secret.as_bytes().ct_eq(given.as_bytes()).into()
}

fn missing_token() -> HttpError {
    HttpError::unauthorized(
        "the token is missing or wrong: open the link that `thalweg console` has printed, or send its token as \
         `Authorization: Bearer TOKEN`",
    )
}

fn incomplete_setup() -> HttpError {
    let message = "the serving program has not described the connection of this request";
    HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "failed", message)
}

impl FromRequestParts<Web> for Visitor {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, web: &Web) -> Result<Self, HttpError> {
        Self::of(parts, web)
    }
}

/// Leaves the caller in the request's extensions, so that a request is checked once.
impl FromRequestParts<Web> for Caller {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, web: &Web) -> Result<Self, HttpError> {
        if let Some(caller) = parts.extensions.get::<Self>() {
            return Ok(caller.clone());
        }
        let visitor = Visitor::of(parts, web)?;
        let caller = visitor.caller().await?;
        parts.extensions.insert(caller.clone());
        Ok(caller)
    }
}
