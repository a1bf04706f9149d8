//! Logins over HTTP: Basic is checked as PLAIN, and Bearer as OAUTHBEARER.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use thalweg_sasl::ClientLogin;

use super::applicant::Applicant;
use super::attempt::Attempt;
use super::authenticator::Authenticator;
use super::credentials::Images;
use super::error::LoginError;
use super::session::Session;

/// The session for one request with this header `Authorization`. May wait, as [`Attempt::step`] does.
pub async fn log_in_over_http(
    authenticator: &Arc<Authenticator>,
    applicant: &Applicant,
    images: Images,
    authorization: Option<&[u8]>,
) -> Result<Session, LoginError> {
    let Some(header) = authorization else { return authenticator.without_mechanism(applicant) };
    let (client, token) = parse(header).ok_or(LoginError::Header)?;
    let mechanism = client.mechanism().name();
    let mut attempt = Attempt::begin(authenticator, applicant, images, mechanism, None)?;
    attempt.step(&token).await?.session.ok_or(LoginError::OutOfTurn)
}

fn parse(header: &[u8]) -> Option<(ClientLogin, Vec<u8>)> {
    let (scheme, value) = std::str::from_utf8(header).ok()?.split_once(' ')?;
    match scheme.to_ascii_lowercase().as_str() {
        "bearer" => Some(ClientLogin::bearer(value.trim())),
        "basic" => {
            let pair = String::from_utf8(BASE64_STANDARD.decode(value.trim()).ok()?).ok()?;
            pair.split_once(':').map(|(user, password)| ClientLogin::plain(user, password))
        }
        _ => None,
    }
}
