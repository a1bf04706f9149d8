//! A request before its credentials are checked, and the check.

use axum::extract::FromRequestParts;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode};
use subtle::ConstantTimeEq;

use super::cache::CallerId;
use super::client::Caller;
use super::cookie::Cookie;
use super::credentials::{Credentials, random_token};
use crate::clock;
use crate::error::HttpError;
use crate::options::{Access, Connection};
use crate::web::Web;

/// The sender of a request, who may not be logged in.
pub(crate) struct Visitor {
    web: Web,
    connection: Connection,
    authorization: Option<HeaderValue>,
    cookie: Cookie,
}

impl Visitor {
    pub(crate) fn of(parts: &Parts, web: &Web) -> Result<Self, HttpError> {
        let connection = parts.extensions.get::<Connection>().ok_or_else(incomplete_setup)?;
        Ok(Self {
            web: web.clone(),
            connection: connection.clone(),
            authorization: parts.headers.get(AUTHORIZATION).cloned(),
            cookie: Cookie::read(&parts.headers, connection.is_encrypted),
        })
    }

    /// Begins a session. Returns the value of the header `Set-Cookie`.
    pub(crate) async fn log_in(&self, credentials: Credentials) -> Result<HeaderValue, HttpError> {
        match (&self.web.options().access, credentials) {
            (Access::Open(_), _) => Err(HttpError::invalid(
                "this broker has no logins, because access.mode is \"open\"",
            )),
            (Access::Token { token, .. }, Credentials::Token(given)) if is_equal(token, &given) => {
                Ok(self.cookie.set(token))
            }
            (Access::Token { .. }, _) => Err(missing_token()),
            (Access::Logins, credentials) => {
                let (authorization, id) = (credentials.to_header()?, random_token()?);
                self.check(Some(authorization.clone())).await?;
                self.end_session();
                let cookie = self.cookie.set(&id);
                self.web.sessions().begin(id, authorization, clock::now());
                Ok(cookie)
            }
        }
    }

    /// Ends the session. Returns the value of the header `Set-Cookie`.
    pub(crate) fn log_out(&self) -> HeaderValue {
        self.end_session();
        self.cookie.clear()
    }

    fn end_session(&self) {
        if let Some(id) = &self.cookie.value {
            self.web.sessions().end(id);
        }
    }

    async fn caller(&self) -> Result<Caller, HttpError> {
        match &self.web.options().access {
            Access::Token { token, .. } if !self.knows(token) => Err(missing_token()),
            Access::Open(_) | Access::Token { .. } => {
                self.web.anonymous().ok_or_else(incomplete_setup)
            }
            Access::Logins => {
                let id = self.cookie.value.as_ref().filter(|_| self.authorization.is_none());
                let session = id.and_then(|id| self.web.sessions().resume(id, clock::now()));
                let (stored, ended) = session.unzip();
                let checked = self.check(self.authorization.clone().or(stored)).await;
                // An open page would repeat a former password every few seconds.
                if checked.as_ref().is_err_and(|error| error.status == StatusCode::UNAUTHORIZED) {
                    self.end_session();
                }
                Ok(checked?.in_session(ended))
            }
        }
    }

    fn knows(&self, token: &str) -> bool {
        match self.authorization.as_ref().and_then(Credentials::parse) {
            Some(Credentials::Token(given)) => is_equal(token, &given),
            _ => self.cookie.value.as_ref().is_some_and(|given| is_equal(token, given)),
        }
    }

    async fn check(&self, authorization: Option<HeaderValue>) -> Result<Caller, HttpError> {
        let logins = self.connection.logins.as_ref().ok_or_else(incomplete_setup)?;
        let login = logins.check(authorization.clone()).await?;
        let id = CallerId::of(authorization.as_ref());
        self.web.callers().get_or_create(id, clock::now(), || {
            let malformed = || HttpError::unauthorized("the header Authorization is malformed");
            let Some(header) = &authorization else {
                return Ok(Caller::new(login.user, Vec::new(), login.client)?);
            };
            let credentials = Credentials::parse(header).ok_or_else(malformed)?;
            let options = match credentials {
                Credentials::Password { .. } => login.password_options,
                Credentials::Token(_) => {
                    ["--token-file", "/path/to/token"].map(str::to_owned).into()
                }
            };
            Ok(Caller::new(login.user, options, credentials.apply(login.client))?)
        })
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
