//! A login between the redirect to the provider and the browser's return.
//!
//! The browser keeps the login in a cookie, and the server keeps nothing. So logins that nobody
//! finishes take no memory and displace no other login. State, nonce and PKCE's verifier are
//! derived from the cookie's secret, which binds them to that browser.

use std::collections::HashMap;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use super::tokens::Tokens;
use crate::credentials::random_token;
use crate::error::HttpError;
use crate::link;
use crate::options::Provider;

/// Browsers drop a cookie beyond 4 KiB. After a longer address, the login leads to the first page.
const NEXT_BYTES_MAX: usize = 2048;

/// Not `Debug`, so that no log can show the secret.
pub(crate) struct PendingLogin {
    secret: String,
    /// The page of this site that has asked for the login.
    pub(crate) next: String,
}

/// The parameters with which the provider sends the browser back. Providers add further parameters
/// of their own.
pub(crate) struct Callback(HashMap<String, String>);

impl Callback {
    pub(crate) const PATH: &str = "/login/callback";

    pub(crate) fn parse(query: &str) -> Self {
        Self(form_urlencoded::parse(query.as_bytes()).into_owned().collect())
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    fn code(&self) -> Result<&str, HttpError> {
        if let Some(error) = self.get("error") {
            let detail = self.get("error_description").map(|text| format!(" ({text})"));
            let detail = detail.unwrap_or_default();
            let message = format!("the provider has refused the login: {error}{detail}");
            return Err(HttpError::unauthorized(message));
        }
        self.get("code")
            .ok_or_else(|| HttpError::invalid("the provider has sent no code; log in again"))
    }
}

impl PendingLogin {
    /// The time for a person to log in at the provider.
    pub(crate) const AGE_MAX: Duration = Duration::from_mins(15);

    pub(crate) fn new(next: &str) -> Result<Self, HttpError> {
        let next = if next.len() <= NEXT_BYTES_MAX { link::local(next) } else { "/" };
        Ok(Self { secret: random_token()?, next: next.to_owned() })
    }

    pub(crate) fn to_cookie(&self) -> String {
        format!("{}.{}", self.secret, BASE64_URL_SAFE_NO_PAD.encode(&self.next))
    }

    /// The login in the browser's cookie, if the callback belongs to that login.
    pub(crate) fn resume(cookie: Option<&str>, callback: &Callback) -> Result<Self, HttpError> {
        let Some((secret, next)) = cookie.and_then(|cookie| cookie.split_once('.')) else {
            return Err(HttpError::invalid(format!(
                "this browser has no login under way: it has ended, is older than {} minutes, or cookies are blocked; log in again",
                Self::AGE_MAX.as_secs() / 60
            )));
        };
        let next = BASE64_URL_SAFE_NO_PAD.decode(next).unwrap_or_default();
        let next = link::local(str::from_utf8(&next).unwrap_or_default()).to_owned();
        let login = Self { secret: secret.to_owned(), next };
        let state = callback.get("state").unwrap_or_default();
        if bool::from(login.derive("state").as_bytes().ct_eq(state.as_bytes())) {
            return Ok(login);
        }
        Err(HttpError::invalid(
            "the provider's answer is not for the latest login that this browser has begun; log in again",
        ))
    }

    /// The provider's login page. `base_url` is the console's, as the browser sees it.
    pub(crate) async fn url(
        &self,
        provider: &dyn Provider,
        base_url: &str,
    ) -> Result<String, HttpError> {
        let state = self.derive("state");
        let nonce = self.derive("nonce");
        let challenge = hash(&self.derive("verifier"));
        let redirect = redirect_uri(base_url);
        let parameters = [
            ("response_type", "code"),
            ("redirect_uri", &redirect),
            ("state", &state),
            ("nonce", &nonce),
            ("code_challenge", &challenge),
            ("code_challenge_method", "S256"),
        ];
        provider.login_url(&parameters).await
    }

    /// Trades the callback's code for tokens.
    pub(crate) async fn redeem(
        &self,
        provider: &dyn Provider,
        base_url: &str,
        callback: &Callback,
    ) -> Result<Tokens, HttpError> {
        let verifier = self.derive("verifier");
        let redirect = redirect_uri(base_url);
        let grant = [
            ("grant_type", "authorization_code"),
            ("code", callback.code()?),
            ("redirect_uri", &redirect),
            ("code_verifier", &verifier),
        ];
        let tokens = Tokens::parse(&provider.tokens(&grant).await?, provider.client_id())?;
        if tokens.nonce != Some(self.derive("nonce")) {
            return Err(HttpError::unauthorized(
                "the provider's ID token has the `nonce` of another login; log in again",
            ));
        }
        Ok(tokens)
    }

    /// No result reveals the secret or the result for another purpose.
    fn derive(&self, purpose: &str) -> String {
        hash(&format!("{purpose}:{}", self.secret))
    }
}

fn redirect_uri(base_url: &str) -> String {
    format!("{base_url}{}", Callback::PATH)
}

/// PKCE's method `S256`.
fn hash(text: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(text))
}
