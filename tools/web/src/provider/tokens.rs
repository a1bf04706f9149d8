//! The response of a provider's token endpoint.

use std::time::Duration;

use axum::http::StatusCode;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::Value;

use crate::error::HttpError;

/// Not `Debug`, so that no log can show a token.
pub(crate) struct Tokens {
    /// Unlike an access token, it is a JWT with every provider.
    pub(super) id_token: String,
    pub(super) refresh_token: Option<String>,
    pub(super) subject: String,
    pub(super) nonce: Option<String>,
    /// That of the ID token.
    pub(super) lifetime: Duration,
}

#[derive(Deserialize)]
struct Response {
    id_token: String,
    refresh_token: Option<String>,
}

#[derive(Deserialize)]
struct Claims {
    sub: String,
    aud: Value,
    iat: f64,
    exp: f64,
    nonce: Option<String>,
}

impl Tokens {
    pub(super) fn parse(json: &[u8], client_id: &str) -> Result<Self, HttpError> {
        let Response { id_token, refresh_token } = serde_json::from_slice(json).map_err(|_| {
            unusable("the provider has sent no ID token; allow the scope `openid` for the console's client")
        })?;
        let Claims { sub, aud, iat, exp, nonce } = claims(&id_token).ok_or_else(|| {
            unusable(
                "the provider's ID token is not a signed JWT with `sub`, `aud`, `iat` and `exp`",
            )
        })?;
        let audience = aud.as_array().map_or(std::slice::from_ref(&aud), Vec::as_slice);
        if !audience.iter().any(|name| name.as_str() == Some(client_id)) {
            return Err(unusable(
                "the `aud` of the provider's ID token is not the broker's oidc.console_client_id",
            ));
        }
        let lifetime = Duration::try_from_secs_f64(exp - iat).unwrap_or_default();
        Ok(Self { id_token, refresh_token, subject: sub, nonce, lifetime })
    }
}

fn claims(token: &str) -> Option<Claims> {
    serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?).ok()
}

fn unusable(message: &str) -> HttpError {
    HttpError::new(StatusCode::BAD_GATEWAY, "failed", message)
}
