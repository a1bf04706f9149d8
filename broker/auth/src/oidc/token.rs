//! Decides whether a token is valid, and for which user.

use std::time::Duration;

use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::{Algorithm, Validation, decode, decode_header};
use serde_json::{Map, Value};
use thalweg_base::config::OidcConfig;
use thalweg_protocol::TimestampMs;
use thalweg_protocol::access::check_user_name;

use super::key_set::KeySet;
use super::signatures::ensure_provider;

/// Clients compute with the lifetime of a session in nanoseconds, or pass it to timers of 32 bits, which would overflow.
const LIFETIME_MAX: Duration = Duration::from_hours(24 * 7);

type Claims = Map<String, Value>;

/// A token is refused. The text is also for the client: it has no value of a setting and no part of the token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("the token is not a JWT that is signed with RS256, PS256 or ES256")]
    Form,
    #[error("the token's key is not among the keys of the broker's oidc.issuer")]
    UnknownKey,
    #[error("the token's signature is wrong")]
    Signature,
    #[error("the token's `iss` is not the broker's oidc.issuer")]
    Issuer,
    #[error("the token's `aud` is not in the broker's oidc.audience")]
    Audience,
    #[error("the token has expired, or has no `exp`; get a new token")]
    Expired,
    #[error("the token is not valid yet; compare the clocks of broker and issuer")]
    Early,
    #[error(
        "the token's claim that the broker's oidc.claim names is missing, or is no valid user name; admin, ANONYMOUS and * are reserved"
    )]
    User,
    /// The token may be valid: the client should try again.
    #[error(
        "the token cannot be checked, because the broker could not get the keys of its oidc.issuer"
    )]
    KeysUnavailable,
    #[error(
        "the token's key is unknown so far; the broker asks its oidc.issuer again within 10 s, so repeat the login"
    )]
    KeyNotFetched,
}

/// The meaning of a valid token.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Bearer {
    pub(crate) user: String,
    /// At least a millisecond: to Kafka's clients, zero means forever.
    pub(crate) lifetime: Duration,
}

/// The demands on a token.
#[derive(Debug)]
pub(super) struct TokenRules {
    validation: Validation,
    user_claim: String,
    clock_skew: Duration,
}

impl TokenRules {
    pub(super) fn new(issuer: &str, config: &OidcConfig) -> Self {
        ensure_provider();
        let audience: Vec<&str> = config.audience.iter().map(|name| &**name).collect();
        let mut validation = Validation::default();
        validation.set_issuer(&[issuer]);
        validation.set_audience(&audience);
        // Otherwise a token without these claims would pass.
        validation.set_required_spec_claims(&["iss", "aud"]);
        // The library would read the system's clock, and the session needs the remaining time anyway.
        validation.validate_exp = false;
        let user_claim = String::from(&*config.claim);
        Self { validation, user_claim, clock_skew: config.clock_skew_ms.duration() }
    }

    pub(super) fn check(
        &self,
        token: &str,
        keys: &KeySet,
        now: TimestampMs,
    ) -> Result<Bearer, TokenError> {
        let claims = self.signed_claims(token, keys)?;
        let lifetime = self.lifetime(&claims, now)?;
        let user = claims.get(&self.user_claim).and_then(Value::as_str);
        let user = user.filter(|user| check_user_name(user).is_ok()).ok_or(TokenError::User)?;
        Ok(Bearer { user: user.to_owned(), lifetime })
    }

    /// Checks signature, issuer and audience.
    fn signed_claims(&self, token: &str, keys: &KeySet) -> Result<Claims, TokenError> {
        let header = decode_header(token).map_err(|_| TokenError::Form)?;
        if !matches!(header.alg, Algorithm::RS256 | Algorithm::PS256 | Algorithm::ES256) {
            return Err(TokenError::Form);
        }
        let validation = Validation { algorithms: vec![header.alg], ..self.validation.clone() };
        let mut error = TokenError::UnknownKey;
        for key in keys.candidates(header.kid.as_deref(), header.alg) {
            match decode::<Claims>(token, key, &validation).map_err(|error| cause(&error)) {
                Err(TokenError::Signature) => error = TokenError::Signature,
                decoded => return decoded.map(|token| token.claims),
            }
        }
        Err(error)
    }

    fn lifetime(&self, claims: &Claims, now: TimestampMs) -> Result<Duration, TokenError> {
        let now = Duration::from_millis(u64::try_from(now.get()).unwrap_or_default());
        let time = |seconds: &Value| Duration::try_from_secs_f64(seconds.as_f64()?).ok();
        if let Some(start) = claims.get("nbf")
            && time(start).is_none_or(|start| start > now + self.clock_skew)
        {
            return Err(TokenError::Early);
        }
        let end = claims.get("exp").and_then(time).ok_or(TokenError::Expired)?;
        let lifetime = end.saturating_add(self.clock_skew).saturating_sub(now);
        if lifetime.as_millis() == 0 {
            return Err(TokenError::Expired);
        }
        Ok(lifetime.min(LIFETIME_MAX))
    }
}

fn cause(error: &Error) -> TokenError {
    match error.kind() {
        ErrorKind::InvalidSignature => TokenError::Signature,
        ErrorKind::InvalidIssuer => TokenError::Issuer,
        ErrorKind::InvalidAudience => TokenError::Audience,
        ErrorKind::MissingRequiredClaim(claim) | ErrorKind::InvalidClaimFormat(claim) => {
            if claim == "iss" { TokenError::Issuer } else { TokenError::Audience }
        }
        _ => TokenError::Form,
    }
}
